"""Managed clusters with TLS, SCRAM, IAM and client certificates, as AWS and Kafka clients see them."""

import contextlib
import glob
import json
import os
import signal
import socket
import ssl
import time
from concurrent.futures import ThreadPoolExecutor, wait

from harness.cluster import BUILD, wait_for
from harness.control.security import (
    IAM,
    SCRAM,
    add_topic,
    add_user,
    bootstrap,
    can_log_in,
    client_settings,
    connect,
    create,
    open_ports,
    scram_settings,
)
from harness.control_plane import ControlPlane, refusal
from harness.isolated import isolated
from harness.kafka_schema import Connection
from harness.secured import Authority, bearer, iam_token, read, round_trip
from harness.x509 import strict_context

TOPIC_AUTHORIZATION_FAILED = 29


def update_security(cluster, **changes):
    msk = cluster.plane.msk
    arn = msk.update_security(ClusterArn=cluster.arn, CurrentVersion=cluster.info()["CurrentVersion"],
                              **changes)["ClusterOperationArn"]
    cluster.wait()
    operation = msk.describe_cluster_operation(ClusterOperationArn=arn)["ClusterOperationInfo"]
    assert (operation["OperationType"], operation["OperationState"]) == ("UPDATE_SECURITY", "UPDATE_COMPLETE")


def operation_types(cluster):
    return {op["operationType"] for op in cluster.operations()}


@isolated
def test_the_default_is_tls_and_the_inner_ports_need_the_clusters_own_credentials():
    with ControlPlane() as plane:
        cluster = create(plane)
        info = cluster.info()
        assert info["EncryptionInfo"] == {"EncryptionInTransit": {"ClientBroker": "TLS", "InCluster": True}}
        assert list(bootstrap(cluster)) == ["Tls"] and "ZookeeperConnectString" not in info
        assert open_ports() == {9094, 9093, 9404, 2888, 2182}
        add_topic(cluster, "orders")
        round_trip(client_settings(cluster, "Tls"), "orders")

        broker = bootstrap(cluster)["Tls"].split(":")[0]
        quorum = info["ZookeeperConnectStringTls"].split(":")[0]
        inner = strict_context(cafile=f"{cluster.dir}/tls/broker-1.ca.pem")
        with Connection(f"{broker}:9093", inner) as c:
            assert c.call("ApiVersions", 0) and c.call("Metadata", 12, topics=None) is None

        def read_tokens(*identity):
            options = ("--tls-ca", f"{cluster.dir}/tls/quorum-1.ca.pem", "--tls-certificate", *identity,
                       "--tls-key", *identity) if identity else ()
            return plane.run(f"{BUILD}/moldau", "quorum", "ls", "/tokens", "--quorum", f"{quorum}:9093",
                             "--timeout", "1", *options)
        assert "broker-key" in read_tokens(f"{cluster.dir}/tls/quorum-1.pem").stdout
        other = create(plane, "other")
        for identity in ((), (f"{cluster.dir}/tls/broker-1.server.pem",), (f"{other.dir}/tls/quorum-1.pem",)):
            result = read_tokens(*identity)
            assert result.returncode != 0 and "broker-key" not in result.stdout
        assert all(os.stat(path).st_mode & 0o077 == 0 for path in glob.glob(f"{cluster.dir}/tls/*"))
        assert "PRIVATE KEY" not in plane.clusters("describe", "demo", "--output", "json").stdout
        assert "refused" not in read(f"{other.dir}/logs/broker-1.log")
        assert operation_types(other) == {"CREATE"}


@isolated
def test_an_association_waits_for_the_first_value_of_its_secret():
    """Terraform sends both calls at once."""
    with ControlPlane() as plane, ThreadPoolExecutor() as pool:
        cluster = create(plane, ClientAuthentication={"Sasl": SCRAM})
        cluster.scram_address = bootstrap(cluster)["SaslScram"].split(",")[0]
        secrets = plane.client("secretsmanager")
        late, empty = (secrets.create_secret(Name=name)["ARN"] for name in ("late", "empty"))
        calls = [pool.submit(plane.msk.batch_associate_scram_secret, ClusterArn=cluster.arn, SecretArnList=[arn])
                 for arn in (late, empty)]
        assert not wait(calls, timeout=1).done
        secrets.put_secret_value(SecretId=late, SecretString='{"username": "alice", "password": "late"}')
        assert [[s["ErrorCode"] for s in call.result()["UnprocessedScramSecrets"]] for call in calls] == [
            [], ["InvalidSecretValue"]]
        assert plane.msk.list_scram_secrets(ClusterArn=cluster.arn)["SecretArnList"] == [late]
        wait_for("alice logs in", lambda: can_log_in(cluster, "alice", "late"))


@isolated
def test_scram_users_follow_their_secrets():
    with ControlPlane() as plane:
        cluster = create(plane, ClientAuthentication={"Sasl": SCRAM})
        assert list(bootstrap(cluster)) == ["SaslScram"] and open_ports() == {9096, 9093, 9404, 2888}
        cluster.scram_address = bootstrap(cluster)["SaslScram"].split(",")[0]
        secrets, msk = plane.client("secretsmanager"), plane.msk
        alice, bob = add_user(cluster, "alice", "first-password"), add_user(cluster, "bob", "bobs-password")
        wait_for("bob logs in", lambda: can_log_in(cluster, "bob", "bobs-password"))
        add_topic(cluster, "orders")
        round_trip(scram_settings(cluster, "alice", "first-password"), "orders")
        assert msk.list_scram_secrets(ClusterArn=cluster.arn)["SecretArnList"] == [alice, bob]

        twin = secrets.create_secret(Name="twin", SecretString='{"username": "bob", "password": "x"}')["ARN"]
        junk = secrets.create_secret(Name="junk", SecretString="text")["ARN"]
        response = msk.batch_associate_scram_secret(ClusterArn=cluster.arn, SecretArnList=[twin, junk, alice[:-1], bob])
        assert [s["ErrorCode"] for s in response["UnprocessedScramSecrets"]] == [
            "DuplicateUsername", "InvalidSecretValue", "InvalidSecretArn"]
        for value in ("text", '{"username": "bob", "password": "x"}'):
            code = refusal(secrets.put_secret_value, SecretId=alice, SecretString=value)[1]
            assert code == "InvalidParameterException"
        assert refusal(secrets.create_secret, Name="junk")[1] == "ResourceExistsException"

        value = '{"username": "alice", "password": "second-password"}'
        version = secrets.put_secret_value(SecretId="AmazonMSK_alice", SecretString=value)["VersionId"]
        assert secrets.get_secret_value(SecretId=alice)["SecretString"] == value
        assert secrets.describe_secret(SecretId=alice)["VersionIdsToStages"][version] == ["AWSCURRENT"]
        wait_for("the new password works", lambda: can_log_in(cluster, "alice", "second-password"))
        assert not can_log_in(cluster, "alice", "first-password")

        cluster.moldau("acls", "add", "--allow-principal", "User:alice", "--operation", "All", "--cluster-resource")
        plane.kill()
        assert can_log_in(cluster, "alice", "second-password")
        created = plane.run("sh", "-c", f"echo carols-password | '{BUILD}/moldau' users set carol --bootstrap "
                            f"{cluster.scram_address} --command-config client.properties")
        assert created.returncode == 0, created.stderr
        plane.start()
        plane.msk.batch_disassociate_scram_secret(ClusterArn=cluster.arn, SecretArnList=[alice])
        secrets.delete_secret(SecretId=bob)
        wait_for("bob is refused", lambda: not can_log_in(cluster, "bob", "bobs-password"))
        assert not can_log_in(cluster, "alice", "second-password")
        assert can_log_in(cluster, "carol", "carols-password")
        assert plane.msk.list_scram_secrets(ClusterArn=cluster.arn)["SecretArnList"] == []
        assert "DeletedDate" in secrets.describe_secret(SecretId=bob)
        for path in ["log", *glob.glob(f"{plane.dir}/audit*"), *glob.glob(f"{cluster.dir}/logs/*")]:
            assert "-password" not in read(path)


@isolated
def test_a_rotation_keeps_the_connections_and_a_disassociation_closes_them():
    """As in MSK, where a secret is rotated on a schedule, and applications learn the password later."""
    with ControlPlane() as plane:
        cluster = create(plane, ClientAuthentication={"Sasl": SCRAM})
        cluster.scram_address = bootstrap(cluster)["SaslScram"].split(",")[0]
        secret = add_user(cluster, "alice", "first")
        wait_for("alice logs in", lambda: can_log_in(cluster, "alice", "first"))
        with connect(cluster, "SaslScram") as application:
            application.login_with_scram("alice", "first")
            for password in "first", "second":
                plane.client("secretsmanager").put_secret_value(
                    SecretId=secret, SecretString=json.dumps({"username": "alice", "password": password}))
            wait_for("the new password works", lambda: can_log_in(cluster, "alice", "second"))
            assert application.call("ApiVersions", 0)
            plane.msk.batch_disassociate_scram_secret(ClusterArn=cluster.arn, SecretArnList=[secret])
            plane.msk.batch_associate_scram_secret(ClusterArn=cluster.arn, SecretArnList=[secret])
            wait_for("the connection is closed", lambda: not application.call("ApiVersions", 0))
        wait_for("alice logs in again", lambda: can_log_in(cluster, "alice", "second"))


@isolated
def test_iam_logins_follow_the_access_keys():
    def log_in(key):
        with connect(cluster, "SaslIam") as c:
            c.call("SaslHandshake", 1, mechanism="OAUTHBEARER")
            response = c.call("SaslAuthenticate", 2,
                              auth_bytes=bearer(iam_token(key["accessKeyId"], key["secretAccessKey"])))
            if response["error_code"] or response["auth_bytes"]:
                return None
            response = c.call("Metadata", 12, topics=[{"name": "orders"}, {"name": "salaries"}])
            return response and [topic["error_code"] for topic in response["topics"]]   # None: revoked meanwhile

    with ControlPlane() as plane:
        cluster = create(plane, ClientAuthentication={"Sasl": IAM})
        assert list(bootstrap(cluster)) == ["SaslIam"] and open_ports() == {9098, 9093, 9404, 2888}
        add_topic(cluster, "orders")
        token = iam_token(plane.env["AWS_ACCESS_KEY_ID"], plane.env["AWS_SECRET_ACCESS_KEY"])
        round_trip(client_settings(cluster, "SaslIam", sasl_mechanism="OAUTHBEARER",
                                   oauth_cb=lambda _: (token, time.time() + 600)), "orders")
        key = plane.create_key("billing", [{
            "Effect": "Allow", "Action": ["kafka-cluster:Connect", "kafka-cluster:DescribeTopic"],
            "Resource": [cluster.arn, cluster.arn.replace(":cluster/", ":topic/") + "/orders"]}])
        assert wait_for("the key logs in", lambda: log_in(key)) == [0, TOPIC_AUTHORIZATION_FAILED]

        add_topic(cluster, "salaries")
        topics = f"/v1/clusters/{cluster.quoted_arn}/topics"
        assert [t["topicName"] for t in plane.request("GET", topics, key=key)[1]["topics"]] == ["orders"]
        assert plane.request("GET", f"{topics}/orders/partitions", key=key)[0] == 200
        assert plane.request("GET", f"{topics}/salaries/partitions", key=key)[0] == 403
        assert plane.request("DELETE", f"{topics}/orders", key=key)[0] == 403

        assert plane.run(f"{BUILD}/moldau", "access-keys", "revoke", key["accessKeyId"]).returncode == 0
        wait_for("the key is refused", lambda: log_in(key) is None)


@isolated
def test_update_security_rolls_from_plaintext_to_client_certificates():
    with ControlPlane() as plane:
        cluster = plane.create("demo")
        add_topic(cluster, "orders")
        ours, theirs = Authority(os.getcwd(), "ours"), Authority(os.getcwd(), "theirs")
        alice, mallory = ours.issue("alice", "/CN=alice"), theirs.issue("mallory", "/CN=alice")
        for path in (alice, ours.key, f"{ours.dir}/alice.crt"):
            assert "one CA certificate" in plane.clusters("import-ca", path).stderr
        arn = plane.clusters("import-ca", ours.certificate).stdout.strip()
        certificates = {"Tls": {"Enabled": True, "CertificateAuthorityArnList": [arn]}}
        tls = {"EncryptionInTransit": {"ClientBroker": "TLS"}}

        def refused_parameter(**changes):
            return refusal(plane.msk.update_security, ClusterArn=cluster.arn,
                           CurrentVersion=cluster.info()["CurrentVersion"], **changes)[2]
        assert refused_parameter(ClientAuthentication=certificates) == "clientBroker"
        assert refused_parameter(EncryptionInfo={"EncryptionInTransit": {"InCluster": True}}) == "inCluster"
        assert refused_parameter(EncryptionInfo=tls, ClientAuthentication={
            "Tls": {"CertificateAuthorityArnList": [arn + "0"]}}) == "certificateAuthorityArnList"

        update_security(cluster, EncryptionInfo=tls, ClientAuthentication=certificates)
        assert list(bootstrap(cluster)) == ["Tls"] and open_ports() == {9094, 9093, 9404, 2888}
        round_trip(client_settings(cluster, "Tls", ssl_certificate_location=alice, ssl_key_location=alice), "orders")
        for pem in (None, mallory):
            with contextlib.suppress(ssl.SSLError), connect(cluster, "Tls", pem) as c:
                assert c.call("Metadata", 12, topics=None) is None
        assert refused_parameter(ClientAuthentication={"Tls": {"Enabled": False}}) == "clientAuthentication"
        assert not any(name.startswith("HEAL") for name in operation_types(cluster))


@isolated
def test_certificates_are_renewed_without_a_restart():
    def expiry(address):
        host, port = address.split(":")
        context = strict_context(cafile=f"{plane.dir}/ca.pem")
        with context.wrap_socket(socket.create_connection((host, port), 30), server_hostname=host) as s:
            return ssl.cert_time_to_seconds(s.getpeercert()["notAfter"])

    with ControlPlane("--certificate-lifetime-s", "15") as plane:
        cluster = create(plane)
        addresses = [*bootstrap(cluster)["Tls"].split(","), *cluster.info()["ZookeeperConnectStringTls"].split(",")]
        first, pids = max(map(expiry, addresses)), cluster.pids()
        wait_for("the first certificates have expired", lambda: time.time() > first + 1, 60)
        assert min(map(expiry, addresses)) > first and cluster.pids() == pids
        # Every node and the control plane must now connect with renewed certificates.
        for node in ("quorum-1", "quorum-2", "quorum-3", "broker-1"):
            cluster.signal(node, signal.SIGKILL)
            cluster.next_healing(node)
        add_topic(cluster, "orders")
        round_trip(client_settings(cluster, "Tls"), "orders")
