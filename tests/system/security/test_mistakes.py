"""The usual mistakes with certificates, secrets and advertised addresses are named: by -n, by health, by commands."""
import json
import os
import re
import socketserver
import struct
import subprocess
import threading

import pytest

from harness import health
from harness.cluster import BUILD, free_port, run, wait_for
from harness.control_plane import with_clock_ahead
from harness.kafka_schema import APIS, Codec
from harness.replicated import ReplicatedCluster
from harness.secured import PLAIN_MODULE, Authority, read, write_private
from harness.timing import scaled

DAY_S = 86400
PROVIDER = "org.apache.kafka.common.config.provider.FileConfigProvider"


def issue_dated(ca, address, age_days, days):
    """A key and a certificate that was made so long ago."""
    pem = ca.issue(f"dated-{address}", "/CN=dated")
    certificate = run(*with_clock_ahead(-age_days * DAY_S), "openssl", "req", "-x509", "-new", "-key", pem, "-subj",
                      "/CN=dated", "-days", str(days), "-CA", ca.certificate, "-CAkey", ca.key,
                      "-addext", "basicConstraints=CA:FALSE", "-addext", f"subjectAltName=IP:{address}")
    return write_private(pem, read(pem.removesuffix("pem") + "key") + certificate)


def make_keystore(ca, mistake, address):
    if mistake == "name":
        return ca.issue(f"named-{address}", "/CN=broker", alt_names="DNS:kafka.example,IP:192.0.2.1")
    if mistake == "expiry":
        return issue_dated(ca, address, age_days=30, days=10)
    if mistake == "future":
        return issue_dated(ca, address, age_days=-30, days=365)
    issuer = Authority(ca.dir, f"other-{address}") if mistake == "ca" else ca
    return issuer.issue(f"broker-{address}", "/OU=moldau-quorum/CN=broker", [address])


def warnings_of(program, directory, settings, mode=0o600):
    """What -n prints beside its verdict, which must be that the settings are valid."""
    path = write_private(f"{directory}/{program}.conf", "".join(f"{k}={v}\n" for k, v in settings.items()))
    os.chmod(path, mode)
    result = subprocess.run([f"{BUILD}/moldau-{program}", "-n", "-c", path], capture_output=True, text=True,
                            timeout=scaled(60), check=False)
    assert result.returncode == 0, result
    return result.stderr.splitlines()


def broker_settings(ca, keystore):
    client = ca.issue("client", "/OU=moldau-system/CN=broker")
    return {"node.id": 1, "log.dirs": f"{ca.dir}/logs", "listeners": f"SSL://127.0.0.1:{free_port()}",
            "ssl.keystore.location": keystore, "ssl.truststore.location": ca.certificate,
            "quorum.tls.certificate": client, "quorum.tls.key": client, "quorum.tls.ca": ca.certificate}


def quorum_settings(ca, keystore):
    return {"node.id": 1, "data.dir": f"{ca.dir}/quorum", "listen": f"127.0.0.1:{free_port()}",
            "voters": f"1@127.0.0.1:{free_port()},2@127.0.0.2:{free_port()}",
            "tls.certificate": keystore, "tls.key": keystore, "tls.ca": ca.certificate}


@pytest.mark.parametrize("program", ["broker", "quorum"])
@pytest.mark.parametrize(("mistake", "words"), [
    (None, None),
    ("name", "is not for 127.0.0.1, so clients of that address will refuse it. It names kafka.example, 192.0.2.1."),
    ("expiry", "a certificate has expired: /CN=dated"),
    ("future", "is not valid yet"),
    ("ca", "will refuse its certificate (unable to get local issuer certificate)"),
])
def test_a_certificate_that_others_would_refuse_gets_one_warning(tmp_path, program, mistake, words):
    ca = Authority(str(tmp_path))
    settings_of = broker_settings if program == "broker" else quorum_settings
    said = warnings_of(program, tmp_path, settings_of(ca, make_keystore(ca, mistake, "127.0.0.1")))
    assert [words in line for line in said] == [True] * bool(mistake), said


def test_what_peers_do_not_check_gets_no_warning(tmp_path):
    ca = Authority(str(tmp_path))
    named = broker_settings(ca, make_keystore(ca, "name", "127.0.0.1"))
    assert not warnings_of("broker", tmp_path, {**named, "ssl.endpoint.identification.algorithm": ""})
    assert not warnings_of("broker", tmp_path, {**named, "advertised.listeners": "SSL://KAFKA.example:9094"})
    for_clients = broker_settings(ca, make_keystore(ca, "ca", "127.0.0.1"))
    for_clients["listeners"] += f",PLAINTEXT://127.0.0.1:{free_port()}"
    assert not warnings_of("broker", tmp_path, {**for_clients, "inter.broker.listener.name": "PLAINTEXT"})


def test_secrets_that_every_user_can_read_get_a_warning(tmp_path):
    def shared(name, text):
        os.chmod(write_private(f"{tmp_path}/{name}", text), 0o644)
        return f"{tmp_path}/{name}"

    def exposed(program, settings, mode):
        said = warnings_of(program, tmp_path, settings, mode)
        assert all("every user can read" in line and "canary" not in line for line in said), said
        return [os.path.basename(line.split()[5].rstrip(",")) for line in said]
    ca = Authority(str(tmp_path))
    keystore = make_keystore(ca, None, "127.0.0.1")
    broker, quorum = broker_settings(ca, keystore), quorum_settings(ca, keystore)
    assert exposed("broker", broker, 0o644) == exposed("quorum", quorum, 0o644) == []
    for name, value in [("ssl.key.password", "canary"), ("backup.secrets.key", "canary" * 8),
                        ("rsm.config.storage.aws.secret.access.key", "canary"),
                        ("listener.name.ssl.plain.sasl.jaas.config", f'{PLAIN_MODULE} user_a="canary";')]:
        assert exposed("broker", {**broker, name: value}, 0o644) == ["broker.conf"], name
        assert exposed("broker", {**broker, name: value}, 0o640) == [], name
    provided = {"config.providers": "file", "config.providers.file.class": PROVIDER,
                "ssl.key.password": f"${{file:{shared('provided', 'password=canary')}:password}}"}
    assert exposed("broker", {**broker, **provided}, 0o644) == ["provided"]
    key = shared("key", read(keystore))
    for name in "backup.secrets.key.file", "rsm.config.storage.aws.credentials.file", "ssl.keystore.location":
        assert exposed("broker", {**broker, name: key}, 0o600) == ["key"], name
    assert exposed("broker", {**broker, "quorum.tls.certificate": key, "quorum.tls.key": key}, 0o600) == ["key"]
    assert exposed("quorum", {**quorum, "tls.key": key, "tls.key.password": "canary"}, 0o644) == ["quorum.conf", "key"]


# ---- running clusters ----

@pytest.fixture
def pair():
    """Two brokers that have not been started."""
    cluster = ReplicatedCluster(brokers=2, settings={"offsets.topic.num.partitions": 2}, plaintext=True)
    try:
        yield cluster
        cluster.finish()
    finally:
        cluster.kill_all()


@pytest.mark.parametrize(("mistake", "words"), [
    ("name", "is not for this name or address"), ("expiry", "certificate has expired"),
    ("ca", "is not from a trusted CA"), ("listener", "the listener REPLICATION, which it does not have"),
])
def test_health_says_why_brokers_cannot_replicate(pair, mistake, words):
    ca, port = Authority(pair.dir), free_port()
    for broker in pair.brokers.values():
        name = "OTHER" if mistake == "listener" and broker.id == 2 else "REPLICATION"
        broker.settings["listeners"] += f",{name}://{broker.host}:{port}"
        broker.settings.update({
            "listener.security.protocol.map": f"PLAINTEXT:PLAINTEXT,{name}:SASL_SSL",
            "inter.broker.listener.name": name, "ssl.truststore.location": ca.certificate,
            "ssl.keystore.location": make_keystore(ca, mistake, broker.host)})
    pair.start().create_topic("t", partitions=2)

    def is_named():
        return any(p["code"] == "link_refused" and words in p["message"] for p in health.report(pair)["details"])
    wait_for("health gives the reason", is_named, 90)
    assert "link_broken" not in health.codes(pair)
    assert mistake == "listener" or re.search(r"warn.*listener REPLICATION: .*certificate", pair.brokers[1].log())


def test_health_names_a_login_that_fails(pair):
    """Broker 2 advertises, for replication, the port of a listener that takes no brokers."""
    ports = free_port(), free_port()
    for broker in pair.brokers.values():
        own, swapped = (f"PLAINTEXT://{broker.address},CLIENT://{broker.host}:{a},REPLICATION://{broker.host}:{b}"
                        for a, b in (ports, ports[::-1]))
        broker.settings.update({
            "listeners": own, "advertised.listeners": swapped if broker.id == 2 else own,
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CLIENT:SASL_PLAINTEXT,REPLICATION:SASL_PLAINTEXT",
            "inter.broker.listener.name": "REPLICATION", "sasl.enabled.mechanisms": "SCRAM-SHA-512"})
    pair.start().create_topic("t", partitions=2)
    message = health.wait_for_problem(pair, "link_refused")["message"]
    assert f"broker 1 cannot replicate from broker 2 at 127.0.0.2:{ports[0]}: the login failed" in message


def test_no_command_takes_one_broker_for_another(pair):
    """Both brokers advertise the same loopback address for LOCAL, as they would on two machines."""
    port = free_port()
    for broker in pair.brokers.values():
        broker.settings.update({
            "listeners": f"PLAINTEXT://{broker.address},LOCAL://{broker.host}:{port}",
            "advertised.listeners": f"PLAINTEXT://{broker.address},LOCAL://127.0.0.1:{port}",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,LOCAL:PLAINTEXT"})
    pair.start().create_topic("t", partitions=2)
    pair.wait_in_sync("t")
    for group in "ab":
        pair.moldau("groups", "reset", group, "--topic", "t", "--to-latest")
    remote = str([p["leader"] for p in pair.partitions("t")].index(2))

    def local(*args):
        return subprocess.run([f"{BUILD}/moldau", *args, "--bootstrap", f"127.0.0.1:{port}", "--timeout", "600"],
                              input="x\n", capture_output=True, text=True, timeout=scaled(60), check=False)
    reason = f"cannot query broker 2\n  its advertised address 127.0.0.1:{port} is also that of broker 1"
    for args in (["groups", "list"], ["transactions", "list"], ["health"], ["produce", "t", "-p", remote],
                 ["consume", "t", "-o", "beginning", "-e"], ["consume", "t", "--group", "c", "-e"]):
        result = local(*args)
        assert result.returncode != 0 and reason in result.stderr and "advertised.listeners" in result.stderr, result
    assert reason in local("topics", "describe", "t").stderr
    assert [p["code"] for p in json.loads(local("health", "--output", "json").stdout)["details"]] == [
        "broker_address_wrong"]
    assert local("topics", "create", "u").returncode == 0, "what needs only one broker still works"


def test_a_command_does_not_write_to_another_cluster_at_an_advertised_address(replicated):
    other, meant = replicated(brokers=1, plaintext=True), ReplicatedCluster(brokers=1, plaintext=True)
    try:
        meant.brokers[1].settings["advertised.listeners"] = f"PLAINTEXT://{other.brokers[1].address}"
        other.create_topic("t")
        meant.start().moldau("topics", "create", "t")
        result = meant.moldau("produce", "t", stdin="x\n", check=False)
        assert result.returncode != 0 and "leads to another broker or cluster" in result.stderr, result
        assert other.moldau("consume", "t", "-o", "beginning", "-e").stdout == ""
        meant.finish()
    finally:
        meant.kill_all()


class OldBroker(socketserver.StreamRequestHandler):
    """Cannot be asked who it is, as Kafka before 4.4. It lists the brokers of server.brokers, all at its own port."""

    def handle(self):
        port = self.server.server_address[1]
        served = {"ApiVersions": 0, "Metadata": 4, "ListGroups": 0}
        responses = {
            "ApiVersions": {"api_keys": [{"api_key": APIS[name].key, "max_version": v} for name, v in served.items()]},
            "Metadata": {"cluster_id": "old", "brokers": [
                {"node_id": i, "host": "127.0.0.1", "port": port} for i in self.server.brokers]},
            "ListGroups": {"groups": [{"group_id": "billing", "protocol_type": "consumer"}]}}
        while size := self.rfile.read(4):
            frame = self.rfile.read(struct.unpack(">I", size)[0])
            name = next(name for name in served if APIS[name].key == struct.unpack(">h", frame[:2])[0])
            response = frame[4:8] + Codec(APIS[name], "response", served[name]).encode(responses[name])
            self.wfile.write(struct.pack(">I", len(response)) + response)


@pytest.mark.parametrize("brokers", [[1], [1, 2]])
def test_of_old_brokers_a_shared_address_is_noticed(brokers):
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), OldBroker) as server:
        server.brokers = brokers
        threading.Thread(target=server.serve_forever, daemon=True).start()
        result = subprocess.run([f"{BUILD}/moldau", "groups", "list", "-b", f"127.0.0.1:{server.server_address[1]}"],
                                capture_output=True, text=True, timeout=scaled(60), check=False)
        server.shutdown()
    if len(brokers) == 1:
        assert result.returncode == 0 and "billing" in result.stdout, result
    else:
        assert result.returncode == 3 and "is also that of broker 2" in result.stderr, result
