"""Access keys with policies for the control plane's APIs, and the audit log."""

import http.client
import json
import os
import subprocess
import time
from pathlib import Path

from harness.cluster import BUILD, wait_for
from harness.console import Page
from harness.control_plane import OFFLINE_AWS, ControlPlane, create_request, refusal
from harness.isolated import isolated
from harness.manual import examples
from harness.timing import scaled

DENIED = (403, "AccessDeniedException", None)


def client_of(plane, key, service="kafka"):
    return plane.client(service, aws_access_key_id=key["accessKeyId"], aws_secret_access_key=key["secretAccessKey"])


def access_keys(plane, *arguments, key=None):
    variables = key and {"AWS_ACCESS_KEY_ID": key["accessKeyId"], "AWS_SECRET_ACCESS_KEY": key["secretAccessKey"]}
    return plane.run(f"{BUILD}/moldau", "access-keys", *arguments, "--output", "json", **(variables or {}))


@isolated
def test_a_read_only_key_changes_nothing_and_reads_no_secret():
    with ControlPlane() as plane:
        cluster = plane.create("demo")
        plane.client("secretsmanager").create_secret(Name="one", SecretString="hidden")
        key = json.loads(access_keys(plane, "create", "viewer", "--read-only").stdout)
        msk = client_of(plane, key)
        assert [c["ClusterName"] for c in msk.list_clusters()["ClusterInfoList"]] == ["demo"]
        assert msk.get_bootstrap_brokers(ClusterArn=cluster.arn)["BootstrapBrokerString"] == cluster.bootstrap()
        assert refusal(msk.delete_cluster, ClusterArn=cluster.arn) == DENIED
        assert refusal(msk.create_cluster, **create_request("other")) == DENIED
        assert refusal(msk.reboot_broker, ClusterArn=cluster.arn, BrokerIds=["1"]) == DENIED
        assert refusal(client_of(plane, key, "secretsmanager").get_secret_value, SecretId="one") == DENIED
        assert "iam:CreateAccessKey" in access_keys(plane, "create", "admin", "--full-access", key=key).stderr
        assert client_of(plane, key, "sts").get_caller_identity()["Arn"] == key["arn"]
        listing = access_keys(plane, "list").stdout
        assert len(json.loads(listing)) == 2 and key["secretAccessKey"] not in listing

        assert access_keys(plane, "revoke", key["accessKeyId"]).returncode == 0
        plane.kill()
        plane.start()
        assert refusal(msk.list_clusters)[:2] == (403, "UnrecognizedClientException")
        assert refusal(client_of(plane, key, "sts").get_caller_identity)[:2] == (403, "UnrecognizedClientException")

        log = Path(f"{plane.dir}/audit.log")
        events = [(e.get("accessKeyId"), e.get("action"), e.get("resource"), e["result"])
                  for e in map(json.loads, log.read_text().splitlines())]
        assert (key["accessKeyId"], "kafka:DeleteCluster", cluster.arn, "AccessDeniedException") in events
        assert (plane.env["AWS_ACCESS_KEY_ID"], "iam:DeleteAccessKey", key["accessKeyId"], "OK") in events
        assert events[-2:] == [(key["accessKeyId"], action, None, "UnrecognizedClientException")
                               for action in ("kafka:ListClusters", "sts:GetCallerIdentity")]
        assert "kafka:GetBootstrapBrokers" in Path(f"{plane.dir}/audit-reads.log").read_text()
        assert os.stat(log).st_mode & 0o077 == 0 and "hidden" not in log.read_text()


@isolated
def test_a_deny_holds_for_the_second_resource_of_a_request():
    with ControlPlane("--max-brokers", "1") as plane:
        secrets = plane.client("secretsmanager")
        own, denied, guarded = (secrets.create_secret(
            Name=f"AmazonMSK_{name}", SecretString=json.dumps({"username": name, "password": "a-long-password"}))["ARN"]
            for name in ("own", "denied", "guarded"))
        key = plane.create_key("team", [
            {"Effect": "Allow", "Action": ["kafka:*", "moldau:*"], "Resource": "*"},
            {"Effect": "Deny", "Action": ["secretsmanager:*", "acm-pca:*"], "Resource": [denied, "arn:aws:acm-pca:*"]}])
        secrets.put_resource_policy(SecretId=guarded, ResourcePolicy=json.dumps({"Version": "2012-10-17", "Statement": [
            {"Effect": "Deny", "Principal": {"AWS": key["arn"]}, "Action": "secretsmanager:*", "Resource": "*"}]}))
        small = {"NumberOfBrokerNodes": 1, "EncryptionInfo": {"EncryptionInTransit": {"ClientBroker": "TLS"}},
                 "BrokerNodeGroupInfo": {"InstanceType": "kafka.m5.large", "ClientSubnets": ["a"]}}
        msk, authority = client_of(plane, key), "arn:aws:acm-pca:us-east-1:000000000000:certificate-authority/a"
        assert refusal(msk.create_cluster, **create_request("tls", **small, ClientAuthentication={
            "Tls": {"CertificateAuthorityArnList": [authority]}})) == DENIED
        cluster = plane.create("team", **small, ClientAuthentication={"Sasl": {"Scram": {"Enabled": True}}})
        for other in (denied, guarded):
            assert refusal(msk.batch_associate_scram_secret, ClusterArn=cluster.arn,
                           SecretArnList=[own, other]) == DENIED
        assert msk.list_scram_secrets(ClusterArn=cluster.arn)["SecretArnList"] == []
        msk.batch_associate_scram_secret(ClusterArn=cluster.arn, SecretArnList=[own])
        assert msk.list_scram_secrets(ClusterArn=cluster.arn)["SecretArnList"] == [own]
        assert refusal(msk.create_cluster, **create_request("more", **small))[::2] == (400, "numberOfBrokerNodes")


@isolated
def test_policies_name_resources_and_keys_expire():
    with ControlPlane() as plane:
        production = plane.create("production")
        key = plane.create_key("tester", [
            {"Effect": "Allow", "Action": "kafka:*", "Resource": "arn:aws:kafka:*:*:*/test-*"},
            {"Effect": "Deny", "Action": "kafka:TagResource", "Resource": "*"}])
        msk = client_of(plane, key)
        arn = msk.create_cluster(**create_request("test-1"))["ClusterArn"]
        assert refusal(msk.tag_resource, ResourceArn=arn, Tags={"a": "b"}) == DENIED
        assert refusal(msk.create_cluster, **create_request("production-2")) == DENIED
        assert refusal(msk.list_clusters) == DENIED
        for name in (production.arn, production.arn + "-missing"):
            assert refusal(msk.describe_cluster, ClusterArn=name) == DENIED
        operation = production.operations()[0]["operationArn"]
        assert refusal(msk.describe_cluster_operation, ClusterOperationArn=operation) == DENIED
        assert refusal(msk.describe_cluster_operation,
                       ClusterOperationArn=operation.replace("/production/", "/test-1/"))[0] == 404
        assert msk.delete_cluster(ClusterArn=arn)["State"] == "DELETING"

        Path("conditional.json").write_text(json.dumps(
            {"Statement": [{"Effect": "Allow", "Action": "*", "Resource": "*", "Condition": {"Is": {}}}]}))
        assert "Condition" in access_keys(plane, "create", "a", "--policy", "conditional.json").stderr
        assert access_keys(plane, "create", "a").returncode == 2
        brief = json.loads(access_keys(plane, "create", "brief", "--full-access", "--lifetime", "1").stdout)
        wait_for("the key expires", lambda: plane.request("GET", "/v1/clusters", key=brief)[0] == 403)
        assert {k["arn"]: k["status"] for k in json.loads(access_keys(plane, "list").stdout)}[brief["arn"]] == "EXPIRED"


@isolated
def test_an_administrator_with_iam_creates_an_application_with_scram():
    with ControlPlane() as plane:
        def moldau(*arguments):
            done = plane.run(f"{BUILD}/moldau", *arguments)
            assert done.returncode == 0, done.stderr
            return done.stdout

        moldau("clusters", "create", "shop", "--zones", "a", "--brokers", "1", "--auth", "iam,scram")
        moldau("topics", "create", "orders", "--cluster", "shop")
        properties = moldau("users", "create", "app", "--consume", "orders", "--cluster", "shop")
        assert ":9096" in properties and ":9098" not in properties
        Path("app.properties").write_text(properties)
        assert "orders" in moldau("topics", "list", "--command-config", "app.properties")


@isolated
def test_the_manual_works_when_it_is_followed_literally():
    blocks = examples("managed/security.md", "run by tests/system/control/test_control_keys.py")
    commands = "".join(example.script for example in blocks)
    checks = """
        moldau acls list --command-config alice.properties
        moldau clusters describe secure --output json > described.json
        moldau clusters set-security secure --auth iam
        . ./billing.env
        aws kafka get-bootstrap-brokers --cluster-arn "$ARN"
    """
    os.symlink(os.path.abspath(BUILD), "build")
    with ControlPlane(dev=True) as plane:
        r = subprocess.run(["bash", "-e", "-c", commands + checks], capture_output=True, text=True, timeout=scaled(500),
                           env={**OFFLINE_AWS, "PATH": "/usr/bin:/bin", "HOME": os.getcwd()}, check=False)
        assert r.returncode == 0, r.stderr
        for example in blocks:
            example.compare(r.stdout)
        for text in ("created orders", "User:alice", "hello\n", "assumed-role/billing/nightly",
                     "SECURITY: UPDATE_COMPLETE"):
            assert text in r.stdout
        assert "BootstrapBrokerStringSaslIam" in r.stdout and "BootstrapBrokerStringSaslScram" not in r.stdout
        assert "orders" not in plane.run(f"{BUILD}/moldau", "topics", "list").stdout
        described = json.loads(Path("described.json").read_text())
        assert described["moldau"]["caCertificate"] == Path("data/ca.pem").read_text()

        metrics = http.client.HTTPConnection(described["bootstrapBrokerStringSaslIam"].split(":")[0], 9404,
                                             timeout=scaled(30))
        metrics.request("GET", "/metrics")
        assert metrics.getresponse().status == 403
        page, since = Page(), int(time.time() * 1000)
        page.sign_in(accessKeyId=plane.env["AWS_ACCESS_KEY_ID"], secretAccessKey=plane.env["AWS_SECRET_ACCESS_KEY"])
        wait_for("the console has new samples", lambda: page.send(
            "POST", "/console/samples", {"cluster": "secure", "since": since}) and page.body["samples"]
            and page.body["brokers"], 60)
