"""A control plane that does not know the original restores a managed cluster with its settings
(docs/recovery/restoring-a-cluster.md)."""

import contextlib
import os
import shutil
import ssl
import time
from pathlib import Path

from harness.cluster import BUILD, wait_for
from harness.control.backups import SMALL, backup_id, clusters, fill, launch, wait_backed_up
from harness.control_plane import ControlPlane
from harness.identity_provider import IdentityProvider
from harness.isolated import isolated
from harness.kafka_schema import Connection
from harness.secured import bearer

DAY_MS = 86400000
TOPIC_AUTHORIZATION_FAILED = 29
SETTINGS = {"schema.registry.enable": "true", "offsets.retention.minutes": "43200", "message.max.bytes": "5000000"}


def moldau(plane, *arguments):
    done = plane.run(f"{BUILD}/moldau", *arguments, "--cluster", "shop")
    assert done.returncode == 0, done.stderr
    return done.stdout


def share_store():
    os.mkdir("bucket")
    Path("store.conf").write_text(f"rsm.config.storage.root={os.path.abspath('bucket')}\n")
    Path("key").write_text("k" * 32 + "\n")
    return "--tiered-storage", os.path.abspath("store.conf"), "--backup-key-file", os.path.abspath("key")


def describe_orders(plane, address, token):
    """The error code, or None while the broker lacks the provider's keys."""
    with Connection(address, ssl.create_default_context(cafile=f"{plane.dir}/ca.pem")) as connection:
        if connection.authenticate("OAUTHBEARER", bearer(token))["error_code"]:
            return None
        response = connection.call("Metadata", 12, topics=[{"name": "orders"}], allow_auto_topic_creation=False)
    return response["topics"][0]["error_code"]


@isolated
def test_the_restore_point_supplies_what_the_control_plane_lacks():
    options = share_store()
    with IdentityProvider() as provider:
        with ControlPlane(*options) as plane:
            old = launch(plane, "create", "shop", *SMALL, "--tiered", "--kafka-version", "3.6.0", "--backup", "400ms",
                         "--backup-retention", "30d", "--auth", "iam,scram,oauth", "--oauth-issuer", provider.issuer,
                         "--oauth-audience", "kafka", "--oauth-ca", provider.ca.certificate,
                         "--oauth-groups-claim", "roles")
            moldau(plane, "topics", "create", "orders")
            moldau(plane, "acls", "add", "--allow-principal", "Group:finance", "--producer", "--topic", "orders")
            secret = plane.client("secretsmanager").create_secret(
                Name="AmazonMSK_bob", SecretString='{"username": "bob", "password": "pw"}')
            plane.msk.batch_associate_scram_secret(ClusterArn=old.arn, SecretArnList=[secret["ARN"]])
            clusters(plane, "configure", "shop", *(f"--set={name}={value}" for name, value in SETTINGS.items()))
            clusters(plane, "set-storage", "shop", "1500")
            wait_backed_up(old)
            lost_id = backup_id(old)
        shutil.rmtree("data")

        with ControlPlane(*options) as plane:
            done = plane.clusters("restore", "shop", "--from", lost_id, "--force")
            assert done.returncode == 0 and "* The user bob is not restored" in done.stdout, done.stdout + done.stderr
            assert "bob" not in moldau(plane, "users", "list")
            new = clusters(plane, "describe", "shop")
            assert new["moldauBackupStatus"].items() >= {"intervalMs": 400, "retentionMs": 30 * DAY_MS}.items()
            assert (new["numberOfBrokerNodes"], new["storageMode"]) == (1, "TIERED")
            assert new["currentBrokerSoftwareInfo"]["kafkaVersion"] == "3.6.0"
            assert new["brokerNodeGroupInfo"]["storageInfo"]["ebsStorageInfo"]["volumeSize"] == 1500
            plan = clusters(plane, "configure", "shop", "/dev/null", "--dry-run")
            assert {row["setting"]: row["old"] for row in plan["settings"]}.items() >= SETTINGS.items()

            address = new["moldauBootstrapBrokerStringSaslOAuth"]
            member = provider.token("billing", roles=["finance"], groups=[])
            stranger = provider.token("stranger", roles=[], groups=["finance"])
            wait_for("a member logs in", lambda: describe_orders(plane, address, member) == 0)
            assert describe_orders(plane, address, stranger) == TOPIC_AUTHORIZATION_FAILED


@isolated
def test_a_call_that_names_no_retention_does_not_shorten_the_backup():
    options = share_store()
    with ControlPlane(*options) as plane:
        old = launch(plane, "create", "shop", *SMALL, "--backup", "400ms", "--backup-retention", "30d")
        old.create_topic("orders", 1)
        wait_backed_up(old)
        lost_id = backup_id(old)
    shutil.rmtree("data")

    with ControlPlane(*options) as plane:
        provisioned = {"numberOfBrokerNodes": 1, "brokerNodeGroupInfo": {"clientSubnets": ["a"]},
                       "clientAuthentication": {"unauthenticated": {"enabled": True}}}
        request = {"clusterName": "shop", "force": True, "provisioned": provisioned}
        assert plane.request("POST", f"/moldau/v1/backups/{lost_id}/restore", request)[0] == 200
        error = wait_for("the refusal", lambda: clusters(plane, "describe", "shop")["moldauRestore"].get("error"), 60)
        assert "backup.retention.ms is shorter" in error


@isolated
def test_a_clone_does_not_send_its_clients_to_the_original():
    with ControlPlane() as plane:
        old = launch(plane, "create", "shop", *SMALL, "--backup", "400ms")
        old.create_topic("orders", 1)
        clusters(plane, "configure", "shop", "--set", "custom.advertised.listeners=CLIENT://shop.test:9000+{broker_id}")
        wait_backed_up(old)
        address = launch(plane, "restore", "staging", "--from", "shop", "--clone").bootstrap()
        with Connection(address) as connection:
            (broker,) = connection.call("Metadata", 12, topics=[], allow_auto_topic_creation=False)["brokers"]
        assert f"{broker['host']}:{broker['port']}" == address


@isolated
def test_the_restore_points_of_a_successor_do_not_count_for_the_original():
    options = share_store()
    with ControlPlane(*options) as plane:
        old = fill(launch(plane, "create", "shop", *SMALL, "--backup", "400ms"))
        os.mkdir("elsewhere")
        with contextlib.chdir("elsewhere"), ControlPlane(*options, "--listen", "127.0.0.1:9081") as other:
            new = launch(other, "restore", "shop", "--from", backup_id(old), "--force")
            new.moldau("produce", "orders", stdin="four\n")
            wait_for("the original has stopped its backups",
                     lambda: clusters(plane, "describe", "shop")["moldauBackupStatus"]["isBehind"], 60)
            written_ms = time.time() * 1000
            old.moldau("produce", "orders", stdin="three\n")
            wait_backed_up(new)
            result = clusters(plane, "verify-backup", "shop")
            assert [(row["topic"], row["start"], row["end"]) for row in result["newer_records"]] == [("orders", 2, 3)]
            assert result["complete_ms"] < written_ms
            result = clusters(other, "verify-backup", "shop")
            assert result["newer_records"] == [] and result["complete_ms"] > written_ms
