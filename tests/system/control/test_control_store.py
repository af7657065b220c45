"""The control plane's store: a full disk, a large state, and its backup. Also what else ages in a data directory."""

import base64
import contextlib
import hashlib
import json
import os
import shutil
import signal
import subprocess
import urllib.parse
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness.cluster import BUILD, wait_for
from harness.control.store import control, restore
from harness.control_plane import ControlPlane, ManagedCluster, create_request, refusal, with_clock_ahead
from harness.isolated import isolated, sh

ONE_BROKER = {"NumberOfBrokerNodes": 1,
              "BrokerNodeGroupInfo": {"InstanceType": "kafka.m5.large", "ClientSubnets": ["a"]}}


def fill_disk():
    with contextlib.suppress(OSError), open("data/filler", "ab", buffering=0) as filler:
        while True:
            filler.write(bytes(1 << 20))
    assert shutil.disk_usage("data").free == 0


@isolated
def test_on_a_full_disk_the_control_plane_starts_and_deletes_a_cluster():
    sh("mkdir data", "mount -t tmpfs -o size=200m tmpfs data")
    reserve = Path("data/control/store/reserve")
    with ControlPlane() as plane:
        wait_for("the reserve is taken", reserve.exists)
        cluster = plane.create("demo")
        cluster.create_topic("big", 1)
        cluster.moldau("produce", "big", stdin=("x" * 100000 + "\n") * 200)
        whole = reserve.stat().st_size
        plane.kill()
        fill_disk()
        with open("log", "ab") as log:      # start() would first delete aws.env, and so make room for it
            plane.process = subprocess.Popen(plane.command, stdout=log, stderr=log)
        wait_for("the API is served again", lambda: Path("log").read_text().count("serving the MSK API") == 2, 60)
        fill_disk()
        plane.msk.delete_cluster(ClusterArn=cluster.arn)
        wait_for("the cluster is gone", lambda: not plane.msk.list_clusters()["ClusterInfoList"], 60)
        assert not os.path.exists(cluster.dir)
        wait_for("its space is free", lambda: shutil.disk_usage("data").free > 20e6)
        os.unlink("data/filler")
        wait_for("the reserve is whole again", lambda: reserve.stat().st_size == whole)


@isolated
def test_the_store_takes_no_more_than_it_can_write_and_loads_more_than_one_response():
    properties = base64.b64encode(b"#" * 12000).decode()
    with ControlPlane() as plane:
        body = {"serverProperties": properties, "description": "\N{GRINNING FACE}" * 1024}
        status, created = plane.request("POST", "/v1/configurations", {
            **body, "name": "full", "kafkaVersions": ["3.6.0"] * 100})
        assert status == 200, created
        plane.kill()
        # Through the API, 33 MiB would take 1,700 calls, each of which rewrites a record.
        backup = json.loads(control(plane, "--backup", "-").stdout)
        (path, record), = ((p, r) for p, r in backup["records"].items() if "/configurations/" in p)
        record["revisions"] *= 49
        for number in range(35):
            backup["records"][f"{path}-{number}"] = {
                **record, "id": f"{record['id']}-{number}", "name": f"n{number}", "arn": f"{record['arn']}{number}"}
        record["kafkaVersions"] = ["\N{GRINNING FACE}" * 128] * 70
        shutil.rmtree(f"{plane.dir}/store")
        restored = control(plane, "--restore", "-", stdin=seal(backup))
        assert restored.returncode == 0, restored.stderr
        plane.start()
        assert len(plane.msk.list_configurations(MaxResults=100)["Configurations"]) == 36
        assert refusal(plane.msk.update_configuration, Arn=created["arn"], ServerProperties=b"#" * 12000,
                       Description=body["description"])[0] == 400

        # While the store is frozen, no more is taken than one batch can hold.
        def update(number):
            target = "/v1/configurations/" + urllib.parse.quote(f"{record['arn']}{number}", safe="")
            return plane.request("PUT", target, body)[0]
        store = int(Path(f"{plane.dir}/store/quorum.pid").read_text())
        os.kill(store, signal.SIGSTOP)
        with ThreadPoolExecutor(20) as pool:
            updates = [pool.submit(update, number) for number in range(20)]
            wait_for("all but five are refused", lambda: sum(u.done() for u in updates) >= 15)
            os.kill(store, signal.SIGCONT)
        wait_for("the store takes changes again", lambda: update(34) == 200, 60)


def seal(backup):
    text = json.dumps(backup["records"], separators=(",", ":"), sort_keys=True, ensure_ascii=False)
    return json.dumps({**backup, "sha256": hashlib.sha256(text.encode()).hexdigest()})


@isolated
def test_a_lost_store_is_restored_and_manages_the_running_clusters_again():
    with ControlPlane() as plane:
        cluster = plane.create("demo")
        cluster.create_topic("orders", 1)
        cluster.moldau("produce", "orders", stdin="kept\n")
        key = plane.create_key("reader", [{"Effect": "Allow", "Action": "kafka:List*", "Resource": "*"}])
        pids, env, ca = cluster.pids(), plane.env, Path(f"{plane.dir}/ca.pem").read_text()
        assert "clusters 1, access keys 2" in control(plane, "--backup", "backup.json").stderr
        assert os.stat("backup.json").st_mode & 0o777 == 0o600
        assert "stop it first" in control(plane, "--restore", "backup.json").stderr
        plane.kill()
        assert "the state store is in use" in control(plane, "--restore", "backup.json").stderr

        shutil.rmtree(f"{plane.dir}/store")
        assert "the state store is empty" in control(plane, "--backup", "backup.json").stderr
        refused = control(plane)
        assert refused.returncode == 1 and "but clusters exist" in refused.stderr and "--restore" in refused.stderr
        assert Path(f"{plane.dir}/ca.pem").read_text() == ca
        plane.command += ["--start-afresh", "true"]
        assert plane.start().env != env and not plane.msk.list_clusters()["ClusterInfoList"]
        assert refusal(plane.msk.create_cluster, **create_request("demo")) == (409, "ConflictException", "clusterName")
        plane.stop()
        text = Path("backup.json").read_text()
        for bad, fault in ((text[:-9], "incomplete"), ("[]", "not a moldau-control backup"),
                           (text.replace("demo", "Demo"), "damaged"),
                           (text.replace('"format":1', '"format":2', 1), "newer release")):
            refused = control(plane, "--restore", "-", stdin=bad)
            assert refused.returncode == 1 and fault in refused.stderr, refused.stderr
        restored = control(plane, "--restore", "backup.json")
        assert restored.returncode == 0 and restored.stderr.count("  access key ") == 2
        assert key["accessKeyId"] in restored.stderr and key["secretAccessKey"] not in restored.stderr

        assert plane.start().env == env and Path(f"{plane.dir}/ca.pem").read_text() == ca
        assert plane.request("GET", "/v1/clusters", key=key)[0] == 200
        assert cluster.wait().pids() == pids
        cluster.signal("broker-2", signal.SIGKILL)
        assert cluster.next_healing("broker-2")["moldau"]["storageReused"]
        assert cluster.moldau("consume", "orders", "--from-beginning", "--count", "1") == "kept\n"


@isolated
def test_an_interrupted_restore_leaves_a_state_that_still_counts_as_lost():
    with ControlPlane() as plane:
        plane.create("demo", **ONE_BROKER)
        plane.create_key("reader", [{"Effect": "Allow", "Action": "kafka:List*", "Resource": "*"}])
        ca, whole = Path(f"{plane.dir}/ca.pem").read_text(), control(plane, "--backup", "-").stdout
        plane.kill()
        shutil.rmtree(f"{plane.dir}/store")
        # The last batch has the clusters, the root key and the installation's CA.
        early = json.loads(whole)
        early["records"] = {path: record for path, record in early["records"].items()
                            if not ("/clusters/" in path or record.get("root") or record.get("identity"))}
        assert "clusters 0, access keys 1" in control(plane, "--restore", "-", stdin=seal(early)).stderr
        assert "but clusters exist" in control(plane).stderr
        assert control(plane, "--restore", "-", stdin=whole).returncode == 0
        assert len(plane.start().msk.list_clusters()["ClusterInfoList"]) == 1
        assert Path(f"{plane.dir}/ca.pem").read_text() == ca


@isolated
def test_an_older_file_brings_back_nothing_that_the_bucket_shows_as_revoked():
    os.mkdir("bucket")
    Path("tier.conf").write_text(f"rsm.config.storage.root={os.path.abspath('bucket')}\n")
    Path("key").write_text("k" * 32 + "\n")
    bucket = "--tiered-storage", os.path.abspath("tier.conf"), "--backup-key-file", os.path.abspath("key")
    policy = [{"Effect": "Allow", "Action": "kafka:List*", "Resource": "*"}]
    with ControlPlane(*bucket) as plane:
        def newest_copy():
            shutil.rmtree("trial", ignore_errors=True)
            return plane.run(f"{BUILD}/moldau-control", "--data-dir", "trial", *bucket, "--restore-from-bucket",
                             "auto").stderr

        arn = plane.create("demo", **ONE_BROKER, EncryptionInfo={"EncryptionInTransit": {"ClientBroker": "TLS"}},
                           ClientAuthentication={"Sasl": {"Scram": {"Enabled": True}}}).arn
        secret = plane.client("secretsmanager").create_secret(
            Name="app", SecretString='{"username": "app", "password": "leaked"}')["ARN"]
        plane.msk.batch_associate_scram_secret(ClusterArn=arn, SecretArnList=[secret])
        kept, revoked = plane.create_key("kept", policy), plane.create_key("revoked", policy)
        wait_for("a copy", lambda: "access keys 3" in newest_copy(), 60)
        assert control(plane, "--backup", "state.json").returncode == 0
        plane.client("secretsmanager").put_secret_value(
            SecretId=secret, SecretString='{"username": "app", "password": "replaced"}')
        plane.msk.batch_disassociate_scram_secret(ClusterArn=arn, SecretArnList=[secret])
        assert plane.run(f"{BUILD}/moldau", "access-keys", "revoke", revoked["accessKeyId"]).returncode == 0
        wait_for("a later copy", lambda: "access keys 2" in newest_copy(), 60)
        plane.stop()
        shutil.rmtree(f"{plane.dir}/store")
        assert control(plane, *bucket, "--restore", os.path.abspath("state.json")).returncode == 0
        plane.start()
        assert [plane.request("GET", "/v1/clusters", key=key)[0] for key in (kept, revoked)] == [200, 403]
        assert "replaced" in plane.client("secretsmanager").get_secret_value(SecretId=secret)["SecretString"]
        assert plane.msk.list_scram_secrets(ClusterArn=arn)["SecretArnList"] == []


@isolated
def test_the_state_is_backed_up_to_the_bucket_and_restored_from_there():
    def copies():
        return sorted(Path("bucket").glob("control-plane/*/*"))

    def restored_state(state="auto", **variables):
        """From an empty store, beside the one in use."""
        shutil.rmtree("trial", ignore_errors=True)
        return plane.run(f"{BUILD}/moldau-control", "--data-dir", "trial", *bucket, "--restore-from-bucket", state,
                         **variables).stderr
    os.mkdir("bucket")
    Path("tier.conf").write_text(f"rsm.config.storage.root={os.path.abspath('bucket')}\n")
    bucket = ["--tiered-storage", "tier.conf"]
    with ControlPlane(*bucket) as plane:
        assert "has no copy" in restored_state()
        cluster = plane.create("demo", **ONE_BROKER)
        plane.client("secretsmanager").create_secret(Name="one", SecretString="hidden")
        env, pids = plane.env, cluster.pids()
        root = {"MOLDAU_ACCESS_KEY": f"{env['AWS_ACCESS_KEY_ID']}:{env['AWS_SECRET_ACCESS_KEY']}"}
        wait_for("a copy", lambda: "clusters 1, access keys 1, secrets 1" in restored_state(**root), 60)
        assert not any(word in copy.read_bytes() for copy in copies() for word in (b"hidden", b"PRIVATE KEY"))
        assert "it needs the earlier root key" in restored_state()
        plane.kill()

        own = copies()[-1].parent
        shutil.copytree(own, own.with_name("another"))
        assert own.name in restored_state(**root)
        damaged = sorted(own.with_name("another").iterdir())[-1]
        for content, fault in ((damaged.read_bytes()[:-1], "cannot be decrypted"), (b"", "damaged")):
            damaged.write_bytes(content)
            refusal_text = restored_state("another", **root)
            assert fault in refusal_text and f"move control-plane/another/{damaged.name} out" in refusal_text

        shutil.rmtree(f"{plane.dir}/store")
        assert "--restore-from-bucket auto" in control(plane, *bucket).stderr
        assert plane.run(*plane.command, "--restore-from-bucket", own.name, **root).returncode == 0
        earlier = set(copies())
        assert plane.start().env == env and cluster.wait().pids() == pids
        new = wait_for("a copy", lambda: {c.parent for c in set(copies()) - earlier} - {own}, 60).pop()
        for number in range(1000, 1030):
            (new / f"{number:012}-AAAAAAAA").write_text("older")
        plane.client("secretsmanager").create_secret(Name="two", SecretString="hidden")
        wait_for("the oldest copies are deleted", lambda: len(list(new.iterdir())) == 20, 60)
        wait_for("the former id leads to it", lambda: "secrets 2" in restored_state(own.name, **root), 60)
        assert earlier <= set(copies()) and "secrets 1" in restored_state(f"only:{own.name}", **root)


@isolated
def test_a_rehearsal_displaces_no_copy_and_the_key_of_backups_opens_them():
    def restore_into(directory):
        shutil.rmtree(directory, ignore_errors=True)
        return plane.run(f"{BUILD}/moldau-control", "--data-dir", directory, *bucket, *key,
                         "--restore-from-bucket", "auto").stderr
    os.mkdir("bucket")
    Path("tier.conf").write_text(f"rsm.config.storage.root={os.path.abspath('bucket')}\n")
    bucket, key = ["--tiered-storage", "tier.conf"], ["--backup-key-file", "kept.key"]
    with ControlPlane(*bucket, "--backup-interval-ms", "60000") as plane:
        plane.create("demo", **ONE_BROKER)
        shutil.copy(f"{plane.dir}/backup.key", "kept.key")
        wait_for("a copy", lambda: "clusters 1" in restore_into("spare"), 60)
        assert Path("spare/backup.key").read_text() == Path("kept.key").read_text()
        own, = Path("bucket/control-plane").iterdir()
        with subprocess.Popen(["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh",
                               f"{BUILD}/moldau-control", "--data-dir", "spare", *bucket, *key]) as spare:
            try:
                wait_for("the spare has a copy", lambda: {c.parent for c in own.parent.glob("*/0*")} - {own}, 60)
                subprocess.run(["nsenter", "--net", "--target", str(spare.pid), "sh", "-c",
                                '. spare/aws.env && "$0" clusters delete demo', f"{BUILD}/moldau"], check=True)
                assert list(Path("/dev/shm").glob("moldau-*-1/lock")), "production's broker keeps its run.dir"
            finally:
                spare.terminate()
        wait_for("production has noticed", lambda: f"taking the state {own.name}" in restore_into("new"), 60)

        plane.client("secretsmanager").create_secret(Name="later", SecretString="hidden")
        wait_for("a newer copy", lambda: "secrets 1" in restore_into("new"), 60)
        plane.stop()
        for mark in own.glob("outlived-*"):     # as if it had been stopped during the rehearsal
            mark.unlink()
        refusal = restore_into("new")
        assert "as only:ID" in refusal and "with 1 cluster" in refusal and "restored the state" not in refusal


@isolated
def test_start_afresh_applies_to_one_loss():
    def lose_state():
        plane.stop()
        shutil.rmtree(f"{plane.dir}/store")
    with ControlPlane() as plane:
        plane.create("demo", **ONE_BROKER)
        lose_state()
        plane.command += ["--start-afresh", "true"]
        plane.start()
        lose_state()
        refused = control(plane, "--start-afresh", "true")
        assert refused.returncode == 1 and "was set before this loss" in refused.stderr
        assert "set start-afresh to true" in control(plane).stderr
        assert not plane.start().msk.list_clusters()["ClusterInfoList"]


def revoke_root_key(plane):
    assert plane.run(f"{BUILD}/moldau", "access-keys", "revoke", plane.env["AWS_ACCESS_KEY_ID"]).returncode == 0


@isolated
def test_a_state_without_access_keys_is_not_taken_for_a_lost_one():
    with ControlPlane() as plane:
        plane.create("demo", **ONE_BROKER)
        revoke_root_key(plane)
        plane.kill()
        assert len(plane.start().msk.list_clusters()["ClusterInfoList"]) == 1


@isolated
def test_health_says_when_the_state_is_not_backed_up():
    def health():
        return plane.run(f"{BUILD}/moldau", "health", "--output", "json", "--bootstrap", bootstrap).stdout
    os.mkdir("bucket")
    Path("tier.conf").write_text(f"rsm.config.storage.root={os.path.abspath('bucket')}\n")
    with ControlPlane("--tiered-storage", "tier.conf") as plane:
        bootstrap = plane.create("demo", **ONE_BROKER).bootstrap()
        revoke_root_key(plane)
        wait_for("health says so", lambda: "state_not_backed_up" in health(), 180)
        assert "the root key, which encrypts copies, is revoked" in health()
        plane.kill()
        plane.start()
        wait_for("health no longer says so", lambda: "state_not_backed_up" not in health(), 60)


def change(cluster, call, **arguments):
    version = cluster.info()["CurrentVersion"]
    call(ClusterArn=cluster.arn, CurrentVersion=version, **arguments)
    wait_for("the change", lambda: cluster.info()["CurrentVersion"] != version, 120)


@isolated
def test_an_older_store_takes_nothing_from_the_clusters_that_came_later():
    def configure(name, hours):
        arn = plane.msk.create_configuration(Name=name, ServerProperties=f"log.retention.hours={hours}")["Arn"]
        return {"Arn": arn, "Revision": 1}

    def delete(cluster):
        plane.msk.delete_cluster(ClusterArn=cluster.arn)
        wait_for("the deletion", lambda: not plane.msk.list_clusters()["ClusterInfoList"], 60)
    group = {"InstanceType": "kafka.m5.large", "ClientSubnets": ["a", "b"]}
    with ControlPlane() as plane:
        first = plane.create("demo", BrokerNodeGroupInfo=group, NumberOfBrokerNodes=2)
        control(plane, "--backup", "first.json")
        delete(first)
        cluster = plane.create("demo", BrokerNodeGroupInfo=group, NumberOfBrokerNodes=2,
                               ConfigurationInfo=configure("short", 1))
        control(plane, "--backup", "small.json")
        change(cluster, plane.msk.update_cluster_configuration, ConfigurationInfo=configure("long", 1000))
        change(cluster, plane.msk.update_broker_count, TargetNumberOfBrokerNodes=4)
        cluster.create_topic("orders", 1)
        cluster.moldau("produce", "orders", stdin="kept\n")
        pids = cluster.pids()

        restore(plane, "first.json")
        delete(first)
        restore(plane, "small.json")
        wait_for("all brokers are known", lambda: cluster.info()["NumberOfBrokerNodes"] == 4)
        change(cluster.wait(), plane.msk.update_broker_storage,
               TargetBrokerEBSVolumeInfo=[{"KafkaBrokerNodeId": "All", "VolumeSizeGB": 2000}])
        assert str(1000 * 3600000) in cluster.moldau("configs", "describe", "--topic", "orders", "--all")
        assert cluster.pids() == pids
        assert cluster.moldau("consume", "orders", "--from-beginning", "--count", "1") == "kept\n"
        cluster.signal("broker-4", signal.SIGKILL)
        assert cluster.next_healing("broker-4")["moldau"]["storageReused"]


@isolated
def test_a_cluster_serves_again_after_a_boot_with_the_clock_far_ahead():
    """The CAs are made with the wrong clock too."""
    plane = ControlPlane()
    right_command = plane.command
    ahead = with_clock_ahead(200 * 86400)
    plane.command = [*ahead, *right_command]
    with plane:
        created = plane.run(*ahead, f"{BUILD}/moldau", "clusters", "create", "demo", "--output", "json")
        assert created.returncode == 0, created.stderr
        plane.stop()
        assert control(plane, "--stop-clusters").returncode == 0
        plane.command = right_command
        cluster = ManagedCluster(plane.start(), json.loads(created.stdout)["clusterArn"])
        cluster.wait()
        cluster.create_topic("orders", 1)


@isolated
def test_expired_access_keys_give_way_to_new_ones():
    body = {"name": "a", "policy": json.dumps({"Statement": [{"Effect": "Allow", "Action": "*", "Resource": "*"}]})}
    with ControlPlane() as plane:
        _, brief = plane.request("POST", "/moldau/v1/access-keys", {**body, "lifetimeSeconds": 1})
        with ThreadPoolExecutor(16) as pool:
            assert set(pool.map(lambda n: plane.request("POST", "/moldau/v1/access-keys", {**body, "name": f"n{n}"})[0],
                                range(498))) == {200}
        wait_for("the key expires", lambda: plane.request("GET", "/v1/clusters", key=brief)[0] == 403)
        assert plane.request("POST", "/moldau/v1/access-keys", {**body, "name": "last"})[0] == 200
        assert plane.request("POST", "/moldau/v1/access-keys", {**body, "name": "more"})[0] == 400


@isolated
def test_dev_rotates_the_logs_of_nodes():
    large, small = Path("data/control/clusters/a/logs/broker-1.log"), Path("data/control/clusters/a/logs/broker-2.log")
    large.parent.mkdir(parents=True)
    small.write_text("kept\n")
    with large.open("ab", buffering=0) as node:
        node.write(b"line\n" * (4 << 20))
        with ControlPlane(dev=True):
            wait_for("the log is rotated", lambda: large.stat().st_size == 0)
            node.write(b"next\n")
    assert large.with_suffix(".log.1").stat().st_size == 20 << 20
    assert (large.read_text(), small.read_text()) == ("next\n", "kept\n")
