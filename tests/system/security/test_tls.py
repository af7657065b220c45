"""TLS listeners: stores, client certificates, versions, reloading, and settings that are refused."""
import os
import socket
import ssl
import subprocess

import kafka
import pytest

from harness import secured
from harness.authorization_table import batch
from harness.cluster import BUILD, run, wait_for
from harness.kafka_schema import Connection
from harness.secured import Authority, read, round_trip, write_private
from harness.timing import scaled


@pytest.fixture(scope="module")
def cluster():
    yield from secured.serve()


def served(connect):
    try:
        with connect() as c:
            return c.call("ApiVersions", 0) is not None
    except OSError:
        return False


def test_a_certificate_is_mapped_to_its_user(cluster):
    pem = cluster.ca.issue("billing", "/OU=Services/CN=Billing")
    cluster.grant("billing", "mapped")
    values = [os.urandom(size) for size in (1, 16383, 16384, 70000, 900000) * 4]
    round_trip(cluster.librdkafka("TLS", ssl_certificate_location=pem, ssl_key_location=pem), "mapped", values)


def test_a_slow_reader_gets_every_byte(cluster):
    cluster.create_topic("large")
    records = [batch(os.urandom(1000), 900) for _ in range(12)]
    with cluster.connect("TLS", cluster.ca.issue("admin", "/OU=Services/CN=admin")) as c:
        for one in records:
            c.call("Produce", 9, transactional_id=None, acks=-1, timeout_ms=30000,
                   topic_data=[{"name": "large", "partition_data": [{"records": one}]}])
        c.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)  # so that the broker's socket fills
        response = c.call("Fetch", 12, topics=[{"topic": "large", "partitions": [{"partition_max_bytes": 1 << 25}]}])
    fetched, at = response["responses"][0]["partitions"][0]["records"], 0
    for one in records:  # their sizes vary with the timestamps inside
        assert fetched[at + 16:at + len(one)] == one[16:]
        at += len(one)
    assert at == len(fetched)


def test_the_default_rule_gives_the_whole_subject(cluster):
    pem = cluster.ca.issue("other", "/O=Example/CN=other")
    cluster.grant("CN=other,O=Example", "subject")
    producer = kafka.KafkaProducer(bootstrap_servers=cluster.address("TLS"), security_protocol="SSL",
                                   ssl_context=cluster.ca.context(pem), api_version=(2, 5, 0))
    assert producer.send("subject", b"x").get(30).offset == 0
    producer.close()


def test_missing_and_foreign_certificates_are_refused(cluster):
    foreign = Authority(cluster.dir, "foreign").issue("intruder", "/OU=Services/CN=admin")
    assert not served(lambda: cluster.connect("TLS"))
    assert not served(lambda: cluster.connect("TLS", foreign))
    assert not served(lambda: Connection(cluster.address("TLS")))
    wait_for("the reasons are logged", lambda: all(reason in cluster.log() for reason in (
        "peer did not return a certificate", "unable to get local issuer", "it does not speak TLS")))
    assert served(lambda: cluster.connect("SCRAM")), "the unprefixed ssl.client.auth is not for SASL_SSL"


@pytest.mark.parametrize("options, accepted", [
    ("-tls1_3", True), ("-tls1_2", True), ("-tls1_1 -cipher ALL:@SECLEVEL=0", False),
    ("-tls1_2 -cipher ECDHE-ECDSA-AES128-SHA", False),
])
def test_versions_and_ciphers(cluster, options, accepted):
    result = subprocess.run(["openssl", "s_client", "-connect", cluster.address("SCRAM"), *options.split()],
                            stdin=subprocess.DEVNULL, capture_output=True, timeout=scaled(30), check=False)
    assert (result.returncode == 0) == accepted, result.stderr


def test_unfinished_handshakes_do_not_block_others(cluster):
    host, port = cluster.address("SCRAM").split(":")
    outgoing = ssl.MemoryBIO()
    with pytest.raises(ssl.SSLWantReadError):
        cluster.ca.context().wrap_bio(ssl.MemoryBIO(), outgoing, server_hostname=host).do_handshake()
    hello, sockets = outgoing.read(), [socket.create_connection((host, int(port)), 30) for _ in range(200)]
    for i, s in enumerate(sockets):
        s.sendall(hello if i % 2 else hello[:20])
        if i % 4 == 1:
            s.close()
    assert served(lambda: cluster.connect("SCRAM"))
    assert all(s.recv(1) == b"\x16" for s in sockets[3::4])
    for s in sockets:
        s.close()


def test_a_replaced_certificate_is_used_without_a_restart(cluster):
    def names():
        connections = [cluster.connect("SCRAM") for _ in range(4)]  # spread over both workers
        found = {c.socket.getpeercert()["subject"][0][0][1] for c in connections}
        for c in connections:
            c.socket.close()
        return found
    with cluster.connect("SCRAM") as established:
        write_private(cluster.common["ssl.keystore.location"], "-----BEGIN CERTIFICATE-----\nhalf")
        wait_for("the bad file is reported", lambda: "the previous certificates stay in use" in cluster.log())
        assert names() == {"broker"}
        cluster.ca.issue("broker", "/CN=renewed")
        cluster.moldau("configs", "set", "--broker", "1",  # as one does with Kafka; it is not needed
                       "listener.name.scram.ssl.keystore.location=" + cluster.common["ssl.keystore.location"])
        wait_for("the new certificate", lambda: names() == {"renewed"})
        assert established.call("ApiVersions", 0)["error_code"] == 0


def test_a_name_that_the_trust_store_revokes_gets_no_new_connection(cluster):
    revoked, other = (cluster.ca.issue(name, f"/OU=Services/CN={name}") for name in ("laptop", "laptop-2"))
    path = cluster.common["ssl.truststore.location"]
    assert served(lambda: cluster.connect("TLS", revoked))
    os.rename(write_private(f"{path}.new", read(path) + "Revoked-Name: laptop\n"), path)
    wait_for("all workers refuse it", lambda: not any(served(lambda: cluster.connect("TLS", revoked))
                                                      for _ in range(8)))
    assert served(lambda: cluster.connect("TLS", other))


def test_a_handshake_that_is_cut_off_is_no_refusal(cluster):
    """As when brokers are killed. The command goes on to the next address."""
    properties = cluster.properties("cut", {
        "security.protocol": "SSL", "ssl.truststore.location": cluster.ca.certificate,
        "ssl.keystore.location": cluster.ca.issue("cut", "/OU=Services/CN=admin")})
    with socket.create_server(("127.0.0.1", 0)) as dying:
        dying.settimeout(60)
        addresses = [f"127.0.0.1:{dying.getsockname()[1]}"] * 2 + [cluster.address("TLS")]
        with subprocess.Popen([f"{BUILD}/moldau", "topics", "list", "--bootstrap", ",".join(addresses),
                               "--command-config", properties], stdout=subprocess.DEVNULL) as command:
            for size in 65536, 1:       # with unread bytes, closing sends a reset
                with dying.accept()[0] as connection:
                    assert connection.recv(size)
            assert command.wait(60) == 0


def test_the_command_uses_pkcs12_and_checks_the_broker(cluster):
    cluster.ca.issue("tool", "/OU=Services/CN=admin")
    run("openssl", "pkcs12", "-export", "-in", f"{cluster.dir}/tool.pem", "-out", f"{cluster.dir}/tool.p12",
        "-passout", "pass:store-secret")
    values = {"security.protocol": "SSL", "ssl.keystore.location": f"{cluster.dir}/tool.p12",
              "ssl.keystore.password": "store-secret", "ssl.truststore.location": cluster.ca.certificate}
    good = cluster.properties("tool", values)
    assert cluster.command("TLS", good, "topics", "create", "by-tool").returncode == 0
    assert cluster.command("TLS", good, "produce", "by-tool", stdin="x" * 100000 + "\n").returncode == 0
    values["ssl.truststore.location"] = Authority(cluster.dir, "wrong").certificate
    result = cluster.command("TLS", cluster.properties("distrust", values), "topics", "list")
    assert result.returncode == 3 and "TLS failed" in result.stderr
    values["ssl.keystore.password"] = "wrong"
    result = cluster.command("TLS", cluster.properties("locked", values), "topics", "list")
    assert result.returncode == 2 and "password is wrong" in result.stderr


def check_settings(directory, settings):
    lines = {"node.id": 1, "log.dirs": f"{directory}/data", "listeners": "SSL://127.0.0.1:0", **settings}
    path = write_private(f"{directory}/server.properties", "".join(f"{k}={v}\n" for k, v in lines.items()))
    return subprocess.run([os.path.join(BUILD, "moldau-broker"), "-n", "-c", path], capture_output=True, text=True,
                          timeout=scaled(30), check=False)


def test_every_form_of_key_store(tmp_path):
    pem = Authority(tmp_path).issue("broker", "/CN=broker")
    run("openssl", "pkcs12", "-export", "-in", pem, "-out", f"{tmp_path}/broker.p12", "-passout", "pass:secret")
    encrypted = run("openssl", "pkcs8", "-topk8", "-in", pem, "-passout", "pass:secret")
    chain = read(f"{tmp_path}/broker.crt")
    for settings in (
        {"ssl.keystore.location": f"{tmp_path}/broker.p12", "ssl.keystore.password": "secret",
         "ssl.keystore.type": "JKS"},
        {"ssl.keystore.location": write_private(f"{tmp_path}/encrypted.pem", chain + encrypted),
         "ssl.key.password": "secret"},
        {"ssl.keystore.key": encrypted.replace("\n", " "), "ssl.key.password": "secret",
         "ssl.keystore.certificate.chain": chain.replace("\n", "\\\n")},
        {"listener.name.ssl.ssl.keystore.location": pem, "ssl.keystore.location": "/missing",
         "ssl.cipher.suites": "TLS_AES_256_GCM_SHA384,TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"},
    ):
        result = check_settings(tmp_path, settings)
        assert result.returncode == 0, (settings, result.stderr)


def test_an_obsolete_pkcs12_file_is_refused_with_a_command_that_converts_it(tmp_path):
    pem, old = Authority(tmp_path).issue("broker", "/CN=broker"), f"{tmp_path}/old.p12"
    run("openssl", "pkcs12", "-export", "-legacy", "-in", pem, "-out", old, "-passout", "pass:secret")
    advice = check_settings(tmp_path, {"ssl.keystore.location": old, "ssl.keystore.password": "secret"}).stderr
    command = advice[advice.index("openssl pkcs12"):advice.index("NEW.pem")].replace("FILE", old)
    run(*command.split(), f"{tmp_path}/new.pem", "-passin", "pass:secret")
    assert check_settings(tmp_path, {"ssl.keystore.location": f"{tmp_path}/new.pem"}).returncode == 0


def test_the_stores_of_keytool(tmp_path):
    stores = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../golden/keystores")
    jks = {"ssl.keystore.location": f"{stores}/broker.jks", "ssl.keystore.password": "store-secret",
           "ssl.key.password": "key-secret", "ssl.truststore.location": f"{stores}/trust.jks",
           "ssl.truststore.password": "trust-secret"}
    for name in ("ssl.keystore.password", "ssl.key.password", "ssl.truststore.password"):
        result = check_settings(tmp_path, {**jks, name: "wrong"})
        assert result.returncode == 2 and "password" in result.stderr, result.stderr
    settings = {f"listener.name.tls.{name}": value for name, value in jks.items()}
    for own in secured.serve(settings={**settings, "super.users": "User:admin;User:CN=broker"}):
        client = own.properties("jks", {"security.protocol": "SSL", "ssl.endpoint.identification.algorithm": "", **jks})
        result = own.command("TLS", client, "acls", "list")
        assert result.returncode == 0, result.stderr


SASL = {"listeners": "SASL_PLAINTEXT://127.0.0.1:0"}


@pytest.mark.parametrize("settings, words", [
    ({"ssl.keystore.location": ""}, "TLS needs a certificate"),
    ({"ssl.keystore.location": "/missing"}, "No such file"),
    ({"ssl.keystore.location": "{}/store.jceks"}, "keytool -importkeystore"),
    ({"ssl.keystore.location": "{}/broker.crt"}, "no private key"),
    ({"ssl.keystore.type": "PKCS11"}, "PKCS11 is not supported"),
    ({"ssl.client.auth": "required"}, "ssl.truststore.location"),
    ({"ssl.client.auth": "yes"}, "required, requested or none"),
    ({"ssl.enabled.protocols": "TLSv1.1"}, "TLSv1.2 or TLSv1.3"),
    ({"ssl.cipher.suites": "TLS_NOTHING"}, "TLS_NOTHING"),
    ({"ssl.principal.mapping.rules": "RULE:(/x/"}, "ssl.principal.mapping.rules"),
    ({"listener.name.ssl.principal.builder.class": "com.example.Builder"}, "com.example.Builder"),
    ({"authorizer.class.name": "com.example.Ranger"}, "com.example.Ranger"),
    (SASL | {"sasl.enabled.mechanisms": "GSSAPI"}, "GSSAPI is not supported"),
    (SASL | {"sasl.enabled.mechanisms": "OAUTHBEARER"}, "unsigned tokens"),
    (SASL | {"sasl.enabled.mechanisms": "AWS_MSK_IAM"}, "sasl.iam.cluster.arn"),
    (SASL | {"sasl.enabled.mechanisms": "PLAIN", "sasl.jaas.config": 'x required user_a="canary'}, "sasl.jaas.config"),
    (SASL | {"sasl.enabled.mechanisms": "PLAIN", "connections.max.reauth.ms": "soon"}, "connections.max.reauth.ms"),
])
def test_what_cannot_work_is_refused_by_name(tmp_path, settings, words):
    (tmp_path / "store.jceks").write_bytes(b"\xce\xce\xce\xce\0\0\0\2")
    settings = {"ssl.keystore.location": Authority(tmp_path).issue("broker", "/CN=broker"),
                **{k: v.replace("{}", str(tmp_path)) for k, v in settings.items()}}
    result = check_settings(tmp_path, settings)
    assert result.returncode == 2 and words in result.stderr and "canary" not in result.stderr, result.stderr


def test_unused_security_settings_are_not_checked(tmp_path):
    names = ("ssl.client.auth", "ssl.keystore.location", "ssl.keystore.type", "sasl.enabled.mechanisms",
             "sasl.jaas.config",
             "connections.max.reauth.ms", "allow.everyone.if.no.acl.found", "security.inter.broker.protocol",
             "listener.name.plaintext.ssl.client.auth", "connection.failed.authentication.delay.ms")
    result = check_settings(tmp_path, {"listeners": "PLAINTEXT://127.0.0.1:0", **dict.fromkeys(names, "nonsense")})
    assert result.returncode == 0, result.stderr
