"""Backups of managed clusters: they outlive a deletion, and the control plane restores them
(docs/operating/backup.md)."""

import os
import re
import shutil
import time
from pathlib import Path

from harness.cluster import BUILD, wait_for
from harness.control.backups import (
    QUICK,
    SMALL,
    backup_id,
    clusters,
    directories,
    fill,
    launch,
    listed,
    read,
    wait_backed_up,
)
from harness.control.operations import configure
from harness.control.store import control, restore
from harness.control.tiering import RECORDS, TWO_BROKERS, fill_tiered_topic, write_properties
from harness.control_plane import ControlPlane, refusal
from harness.health import lose_only_copy
from harness.isolated import isolated
from harness.manual import examples
from harness.replicated import broker_count
from harness.tiered.backups import FAST, as_json, produce, wait_for_complete_point
from harness.tiered.s3_mock import KEY_ID, SECRET, S3Mock, without_key
from harness.tiered.tiered_cluster import TieredCluster


def failure(plane, *arguments, **variables):
    done = plane.clusters(*arguments, **variables)
    assert done.returncode != 0, done.stdout
    return done.stderr


def as_key(key):
    return {"AWS_ACCESS_KEY_ID": key["accessKeyId"], "AWS_SECRET_ACCESS_KEY": key["secretAccessKey"]}


@isolated
def test_a_backup_outlives_its_cluster_and_follows_the_restored_one():
    with ControlPlane() as plane:
        old = fill(launch(plane, "create", "shop", *SMALL, "--backup", "400ms"))
        first_id, objects = backup_id(old), directories(plane)
        key, command = Path(f"{plane.dir}/backup.key"), Path(f"/proc/{old.pid('broker-1')}/cmdline").read_text()
        assert key.stat().st_mode & 0o777 == 0o600 and key.read_text() not in command
        assert "shop uses this backup" in failure(plane, "restore", "twin", "--from", "shop")
        assert "shop uses this backup" in failure(plane, "delete-backup", "shop", "--force")
        scaling = clusters(plane, "set-autoscaling", "shop", "2000", "--target", "50")
        clusters(plane, "set-rebalancing-rules", "shop", "--exclude", "logs-*")
        assert "Its backup stays for 7 days" in plane.clusters("delete", "shop").stdout
        assert listed(plane) == [("shop", "AVAILABLE")] and directories(plane) == objects

        new = launch(plane, "restore", "shop", "--force", "--backup", "400ms", "--backup-retention", "1s")
        assert read(new) == "one\ntwo\n" and "alice" in new.moldau("users", "list")
        described = clusters(plane, "describe", "shop")
        assert described["moldauAutoScaling"] == scaling and scaling["maxVolumeSizeGB"] == 2000
        assert described["moldauRebalancingRules"]["excludedTopics"] == ["logs-*"]
        assert listed(plane) == [("shop", "LIVE")] and backup_id(new) == first_id and directories(plane) == objects
        new.moldau("restore", "--set", f"rsm.config.storage.root={plane.dir}/tier", "--topic", "orders", "--as", "copy")
        assert read(new, topic="copy") == "one\ntwo\n"
        clusters(plane, "delete", "shop")
        wait_for("the expiry", lambda: not listed(plane))
        assert directories(plane) == [] and os.listdir(f"{plane.dir}/restores") == []


@isolated
def test_a_verification_and_a_dry_run_find_one_changed_byte():
    with ControlPlane() as plane:
        fill(launch(plane, "create", "shop", *SMALL, "--backup", "400ms"), "first order\nsecond order\n")
        assert "is intact: 2 records" in plane.clusters("verify-backup", "shop").stdout
        clusters(plane, "delete", "shop")
        assert clusters(plane, "restore", "shop", "--dry-run")["verified"]
        for piece in Path(plane.dir, "tier").rglob("*.segment"):
            piece.write_bytes(piece.read_bytes().replace(b"second order", b"second ordeR"))
        assert "orders-0" in failure(plane, "verify-backup", "shop")
        assert "missing or damaged" in failure(plane, "restore", "shop", "--dry-run")


@isolated
def test_a_verification_names_the_age_and_the_records_beyond_the_point():
    with ControlPlane() as plane:
        shop = fill(launch(plane, "create", "shop", *SMALL, "--backup", "400ms"))
        assert clusters(plane, "verify-backup", "shop", "--max-age", "1h")["newer_records"] == []
        point = "--at", str(clusters(plane, "verify-backup", "shop")["time_ms"])
        shop.moldau("produce", "orders", stdin="three\nfour\nfive\n")
        (newer,) = clusters(plane, "verify-backup", "shop", *point)["newer_records"]
        assert (newer["topic"], newer["start"], newer["end"]) == ("orders", 2, 5)
        for command in ["verify-backup"], ["restore", "--dry-run"]:
            said = plane.clusters(*command, "shop", *point).stdout
            assert "may be missing" in said and "volumes/broker-1/orders-0" in said
        assert "not a duration" in failure(plane, "verify-backup", "shop", "--max-age", "600")
        assert "newer records are deleted" in plane.clusters("delete", "shop", "--force").stderr
        assert "older than --max-age" in failure(plane, "verify-backup", "shop", "--max-age", "1ms")


@isolated
def test_a_cluster_whose_backup_is_behind_is_deleted_only_by_force():
    with ControlPlane() as plane:
        shop = fill(launch(plane, "create", "shop", *SMALL, "--backup", "400ms"))
        os.rename(f"{plane.dir}/tier", f"{plane.dir}/unmounted")
        shop.moldau("produce", "orders", stdin="three\n")
        wait_for("a late backup", lambda: clusters(plane, "describe", "shop")["moldauBackupStatus"]["isBehind"], 60)
        assert "its backup is behind" in failure(plane, "delete", "shop", "--timeout", "1")
        assert read(shop, 3) == "one\ntwo\nthree\n"
        plane.msk.delete_cluster(ClusterArn=shop.arn)
        wait_for("the reason", lambda: "restore point waits for" in plane.clusters("describe", "shop").stdout)
        clusters(plane, "delete", "shop", "--force")
        assert listed(plane) == [("shop", "AVAILABLE")]


@isolated
def test_a_deletion_makes_a_last_point_and_earlier_ones_stay():
    with ControlPlane() as plane:
        shop = fill(launch(plane, "create", "shop", *SMALL, "--backup", "400ms"))
        clusters(plane, "set-backup", "shop", "1h")
        before = str(int(time.time() * 1000))
        shop.moldau("users", "delete", "alice")
        shop.moldau("produce", "orders", stdin="three\n")
        plane.msk.delete_cluster(ClusterArn=shop.arn)
        wait_for("the deletion", lambda: listed(plane) == [("shop", "AVAILABLE")], 60)
        assert clusters(plane, "restore", "shop", "--dry-run")["topics"][0]["partitions"][0]["end"] == 3

        key = Path(f"{plane.dir}/backup.key")
        key.rename("key")
        assert "backup.key, is missing" in failure(plane, "restore", "shop", "--force") and not key.exists()
        Path("key").rename(key)
        new = launch(plane, "restore", "shop", "--force", "--at", before, "--restore-revoked-access")
        assert "alice" in new.moldau("users", "list")
        new.moldau("produce", "orders", stdin="four\n")
        assert read(new, 3) == "one\ntwo\nfour\n"


@isolated
def test_backups_are_turned_on_and_off_and_deleted_at_once():
    with ControlPlane("--backup-interval-ms", "500") as plane:
        assert "at least 200 ms" in failure(plane, "create", "c", "--backup", "199ms")
        assert "not a duration" in failure(plane, "create", "c", "--backup", "60000")
        fill(launch(plane, "create", "default", *SMALL))
        clusters(plane, "delete", "default")
        assert listed(plane) == [("default", "AVAILABLE")]
        clusters(plane, "delete-backup", "default")
        assert listed(plane) == [] and directories(plane) == []

        later = launch(plane, "create", "later", *SMALL, "--backup", "off")
        assert "off already" in failure(plane, "set-backup", "later", "off")
        clusters(plane, "set-backup", "later", "1h")
        pid = later.pid("broker-1")
        clusters(plane, "set-backup", "later", "300ms")
        fill(later)
        assert "interval 0.3 s, age" in plane.clusters("describe", "later").stdout and later.pid("broker-1") == pid
        clusters(plane, "set-backup", "later", "off")
        clusters(plane, "delete", "later")
        assert listed(plane) == [] and directories(plane) == []

        by_hand = launch(plane, "create", "by-hand", *SMALL, "--tiered", "--backup", "off")
        by_hand.moldau("configs", "set", "--broker-defaults", "backup.interval.ms=300")
        wait_for("the backup is noticed", lambda: listed(plane))
        assert "broker defaults have" in failure(plane, "set-backup", "by-hand", "off")
        fill(by_hand)
        clusters(plane, "delete", "by-hand")
        assert listed(plane) == [("by-hand", "AVAILABLE")] and len(directories(plane)) == 1


@isolated
def test_a_backup_is_reached_only_with_the_right_to_its_cluster():
    with ControlPlane() as plane:
        theirs = fill(launch(plane, "create", "theirs", *SMALL, "--backup", "400ms"), "secret\nplans\n")
        their_id = backup_id(theirs)
        plane.msk.tag_resource(ResourceArn=theirs.arn, Tags={"team": "a"})
        everything = {"Effect": "Allow", "Action": "kafka:*", "Resource": "*"}
        rights = {"Effect": "Allow", "Action": "moldau:*"}
        stranger = plane.create_key("stranger", [everything, rights | {"Resource": "arn:aws:kafka:*:*:cluster/mine/*"}])
        member = plane.create_key("member", [everything, rights | {
            "Resource": "*", "Condition": {"StringEquals": {"aws:ResourceTag/team": "a"}}}])
        mine = fill(launch(plane, "create", "mine", *SMALL, "--backup", "400ms", **as_key(stranger)))
        alias = their_id[:-1] + chr(ord(their_id[-1]) + 1)  # the last character has unused bits

        for state in "LIVE", "AVAILABLE":
            assert listed(plane, **as_key(stranger)) == [("mine", "LIVE")]
            assert listed(plane, **as_key(member)) == [("theirs", state)]
            for path in f"/moldau/v1/backups/{their_id}", f"/moldau/v1/backups/{alias}":
                assert plane.request("GET", path, key=stranger)[0] == 403
                assert plane.request("DELETE", path, key=stranger)[0] == 403
                request = {"clusterName": "mine2", "clone": True}
                assert plane.request("POST", f"{path}/restore", request, stranger)[0] == 403
            if state == "LIVE":
                off = {"currentVersion": theirs.info()["CurrentVersion"], "intervalMs": 0}
                assert plane.request("PUT", f"/v1/clusters/{theirs.quoted_arn}/backup", off, stranger)[0] == 403
                clone = launch(plane, "restore", "clone", "--from", "theirs", "--clone", "--backup", "off",
                               **as_key(member))
                assert read(clone) == "secret\nplans\n"
                clusters(plane, "delete", "theirs")

        for cluster in mine, clone:
            done = plane.run(f"{BUILD}/moldau", "restore", "--set", f"rsm.config.storage.root={plane.dir}/tier",
                             f"--from={their_id}", "--topic", "orders", "--as", "x", "--bootstrap", cluster.bootstrap())
            assert "only single topics of its own" in done.stderr
        clusters(plane, "delete", "clone")
        assert read(launch(plane, "restore", "theirs", "--force", **as_key(member))) == "secret\nplans\n"


def run_example(plane, page, heading):
    (example,) = (example for example in examples(page, "run by tests/system/tiered/test_managed_backup.py")
                  if example.heading == heading)
    return example.run(env={**os.environ, **plane.env, "PATH": f"{BUILD}:/usr/bin:/bin"})


@isolated
def test_the_runbook_for_a_managed_cluster_and_a_restore_that_is_interrupted():
    with ControlPlane() as plane:
        quick = configure(plane, "quick", QUICK)
        old = plane.create("shop", StorageMode="TIERED", ConfigurationInfo=quick, **TWO_BROKERS)
        clusters(plane, "set-backup", "shop", "400ms")
        fill_tiered_topic(old)
        fill(old)
        plane.kill()
        old.kill_all()
        shutil.rmtree(f"{old.dir}/volumes")
        plane.start()
        run_example(plane, "recovery/restoring-a-cluster.md", "If its volumes are lost")
        run_example(plane, "recovery/restoring-a-cluster.md", "Deleting the old cluster")
        assert read(launch(plane, "describe", "shop-2"), 4000, "t") == RECORDS
        clusters(plane, "delete", "shop-2")
        clusters(plane, "delete-backup", "shop-2")
        new = launch(plane, "restore", "shop")
        assert read(new, 4000, "t") == RECORDS and read(new) == "one\ntwo\n"

        wait_backed_up(new)
        clusters(plane, "delete", "shop")
        third = launch(plane, "restore", "third", "--from", "shop", "--no-wait", "--zones", "x")
        wait_for("the restore runs", lambda: "making sure" in plane.clusters("describe", "third").stdout, 60)
        assert third.info()["State"] == "CREATING" and listed(plane) == [("shop", "RESTORING")]
        assert "third is being restored" in failure(plane, "restore", "fourth", "--from", "shop")
        assert "third is being restored" in failure(plane, "delete-backup", "shop", "--force")
        plane.kill()
        plane.start()
        third.wait()
        assert read(third, 4000, "t") == RECORDS and listed(plane) == [("third", "LIVE")]


@isolated
def test_the_commands_of_the_manual():
    with ControlPlane() as plane:
        run_example(plane, "operating/backup.md", "Managed clusters")
        clusters(plane, "set-backup", "shop", "400ms")
        fill(launch(plane, "describe", "shop"))
        clusters(plane, "delete", "shop")
        output = run_example(plane, "recovery/restoring-a-cluster.md", "If it was deleted")
        assert output.count("Time-based retention is paused") == 1
        assert read(launch(plane, "describe", "shop")) == "one\ntwo\n"


@isolated
def test_a_restore_that_fails_costs_no_backup_and_can_go_on():
    with ControlPlane() as plane:
        fill(launch(plane, "create", "shop", *SMALL, "--backup", "400ms"))
        clusters(plane, "delete", "shop")
        cancelled = launch(plane, "restore", "shop", "--no-wait")
        wait_for("the restore runs", lambda: "making sure" in plane.clusters("describe", "shop").stdout, 60)
        clusters(plane, "cancel", "shop")
        assert cancelled.info()["StateInfo"]["Code"] == "RESTORE_FAILED"
        clusters(plane, "delete", "shop")
        assert listed(plane) == [("shop", "AVAILABLE")]

        piece = next(p for p in Path(f"{plane.dir}/tier").rglob("*.segment") if b"two" in p.read_bytes())
        whole = piece.read_bytes()
        piece.write_bytes(whole.replace(b"two", b"owt"))
        assert "the restore is unfinished" in failure(plane, "restore", "shop", "--force")
        clusters(plane, "delete", "shop")
        assert "the restore is unfinished" in failure(plane, "restore", "shop", "--force")
        failed = launch(plane, "describe", "shop")
        assert failed.info()["State"] == "FAILED"
        assert refusal(lambda: plane.msk.get_bootstrap_brokers(ClusterArn=failed.arn))[0] == 400
        address = re.search(r"CLIENT://([\d.]+:\d+)", Path(f"/proc/{failed.pid('broker-1')}/cmdline").read_text())[1]
        assert broker_count(*address.split(":")) == 0, "the original's clients may have the same address"
        piece.write_bytes(whole)
        new = launch(plane, "restore", "shop")
        assert read(new) == "one\ntwo\n" and "StateInfo" not in new.info() and listed(plane) == [("shop", "LIVE")]
        assert new.bootstrap() == address


@isolated
def test_an_old_state_does_not_purge_what_a_cluster_that_it_lacks_uses():
    with ControlPlane() as plane:
        old = launch(plane, "create", "shop", *SMALL, "--tiered")
        assert control(plane, "--backup", "before-backups.json").returncode == 0
        clusters(plane, "set-backup", "shop", "400ms")
        fill(old)
        clusters(plane, "delete", "shop")
        assert control(plane, "--backup", "state.json").returncode == 0
        launch(plane, "restore", "heir", "--from", "shop", "--force")
        restore(plane, "before-backups.json")
        clusters(plane, "delete", "shop")
        restore(plane, "state.json")
        assert "may still use the backup" in failure(plane, "delete-backup", "shop")
        assert listed(plane) == [("shop", "KEPT")]
        assert clusters(plane, "restore", "shop", "--dry-run")["topics"][0]["name"] == "orders"
        plane.stop()
        control(plane, "--stop-clusters")
        plane.start()
        clusters(plane, "delete-backup", "shop", "--force")
        assert directories(plane) == []


@isolated
def test_a_new_control_plane_restores_from_the_bucket_and_the_key_alone():
    with S3Mock() as s3:
        keys = write_properties(os.path.abspath("keys"), {"aws_access_key_id": KEY_ID, "aws_secret_access_key": SECRET})
        store = write_properties("store.conf", without_key(s3.url, aws_credentials_file=keys))
        Path("key").write_text("k" * 32 + "\n")
        with ControlPlane("--tiered-storage", store, "--backup-key-file", "key") as plane:
            lost_id = backup_id(fill(launch(plane, "create", "shop", *SMALL, "--backup", "400ms")))
        shutil.rmtree("data")

        with ControlPlane("--tiered-storage", store) as plane:
            assert lost_id in plane.run(f"{BUILD}/moldau", "restore", "--config", store, "--dry-run").stdout
            refused = failure(plane, "restore", "shop", "--from", lost_id)
            assert "is missing" in refused
            Path(f"{plane.dir}/backup.key").write_text("x" * 32)
            assert "not the key" in failure(plane, "restore", "shop", "--from", lost_id)
            assert clusters(plane, "restore", lost_id, "--dry-run", "--without-users")["users_left_out"] == 1
            assert clusters(plane, "list") == []
            owner = plane.create_key("owner", [{"Effect": "Allow", "Action": "*", "Resource": "arn:*:*:*:*:cluster/*"}])
            assert plane.request("POST", f"/moldau/v1/backups/{lost_id}/restore", {"clusterName": "x"}, owner)[0] == 403
        with ControlPlane("--tiered-storage", store, "--backup-key-file", "key") as plane:
            secrets = plane.client("secretsmanager")
            new = launch(plane, "restore", "shop", "--from", lost_id, "--force", *SMALL, "--encryption", "both")
            assert read(new) == "one\ntwo\n" and "alice" in new.moldau("users", "list")
            clusters(plane, "set-security", "shop", "--auth", "scram,none", "--encryption", "both")
            secret = secrets.create_secret(Name="AmazonMSK_bob", SecretString='{"username":"bob","password":"pw"}')
            plane.msk.batch_associate_scram_secret(ClusterArn=new.arn, SecretArnList=[secret["ARN"]])
            clusters(plane, "delete", "shop")
            assert refusal(new.info)[0] == 404
            assert "bob" in launch(plane, "restore", "shop", "--force").moldau("users", "list")
            clusters(plane, "delete", "shop")
            clusters(plane, "delete-backup", "shop")
            assert s3.objects_of_clusters() == []


@isolated
def test_a_topic_comes_back_by_the_name_of_its_cluster_and_a_relative_time_keeps_its_point():
    with ControlPlane() as plane:
        shop = launch(plane, "create", "shop", *SMALL, "--backup", "400ms")
        fill(shop)
        shop.moldau("topics", "delete", "orders")
        for command in "backup points", "restore --topic orders":
            done = plane.run(f"{BUILD}/moldau", *command.split(), "--cluster", "shop")
            assert done.returncode == 0, done.stderr
        assert read(shop) == "one\ntwo\n"
        for command in "backup points", "restore --topic orders --as copy":
            done = plane.run(f"{BUILD}/moldau", *command.split(), "--cluster", "shop", "--from", "A" * 21 + "Q")
            assert done.returncode == 1 and "managed cluster" in done.stderr

        wait_backed_up(shop)
        pieces = {p: p.read_bytes() for p in Path(f"{plane.dir}/tier").rglob("*.segment") if b"two" in p.read_bytes()}
        for piece, whole in pieces.items():
            piece.write_bytes(whole.replace(b"two", b"owt"))
        clone = "restore", "clone", "--from", "shop", "--clone", "--at", "0s"
        assert "the restore is unfinished" in failure(plane, *clone)
        for piece, whole in pieces.items():
            piece.write_bytes(whole)
        shop.moldau("produce", "orders", stdin="later\n")
        wait_backed_up(shop)
        assert launch(plane, *clone).moldau("consume", "orders", "-o", "beginning", "-e") == "one\ntwo\n"


@isolated
def test_a_verification_names_the_last_point_before_a_loss():
    with ControlPlane() as plane:
        os.makedirs(store := f"{plane.dir}/tier", exist_ok=True)
        (key := Path(plane.dir, "backup.key")).write_text(FAST["backup.secrets.key"])
        key.chmod(0o600)
        cluster = TieredCluster(brokers=2, settings=FAST | {"rsm.config.storage.root": store, "min.insync.replicas": 1,
                                                            "offsets.topic.replication.factor": 2})
        try:
            cluster.start().create_topic("orders", replicas=1)
            produce(cluster, "orders", [b"lost"] * 3)
            wait_for_complete_point(cluster)
            owner = lose_only_copy(cluster, "orders")
            cluster.moldau("brokers", "accept-loss", str(owner.id))
            verify = "verify-backup", as_json(cluster, "backup", "status")["backup_id"]
            said = wait_for("the loss", lambda: re.search(r"The last one before the loss is --at (\d+)",
                                                          plane.clusters(*verify).stdout), 60)
            assert "is intact: 3 records" in plane.clusters(*verify, "--at", said[1]).stdout
        finally:
            cluster.kill_all()


@isolated
def test_a_point_whose_topic_was_erased_is_incomplete_and_not_damaged():
    with ControlPlane() as plane:
        shop = fill(launch(plane, "create", "shop", *SMALL, "--backup", "400ms"))
        point = "--at", str(clusters(plane, "verify-backup", "shop")["time_ms"])
        shop.moldau("topics", "delete", "orders")
        shop.moldau("backup", "delete", "--topic", "orders", "--erase")
        for command in ["verify-backup"], ["restore", "--dry-run"]:
            done = plane.clusters(*command, "shop", *point)
            said = done.stdout + done.stderr
            assert done.returncode == 1 and "is incomplete" in said and "damaged" not in said, said
