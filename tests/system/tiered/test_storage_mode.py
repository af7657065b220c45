"""MSK's StorageMode, and what users see of a tiered topic."""

import json
import os
import subprocess
from pathlib import Path

from harness.cluster import BUILD, children, wait_for
from harness.control.operations import configure, refused, update
from harness.control.tiering import TWO_BROKERS, fill_tiered_topic, write_properties
from harness.control_plane import ControlPlane, create_request, refusal
from harness.isolated import isolated
from harness.tiered.fault_proxy import FaultProxy
from harness.tiered.s3_mock import KEY_ID, SECRET, S3Mock, s3_settings, without_key
from harness.timing import scaled


def processes_with_libcurl(cluster):
    found = children(cluster.pid("broker-1")).items()
    return [command.split()[2] for pid, command in found if "libcurl" in Path(f"/proc/{pid}/maps").read_text()]


def delete(cluster):
    cluster.plane.msk.delete_cluster(ClusterArn=cluster.arn)
    wait_for("the cluster is gone", lambda: not cluster.plane.msk.list_clusters()["ClusterInfoList"], 60)


@isolated
def test_a_local_cluster_becomes_tiered_in_the_embedded_store():
    with ControlPlane() as plane:
        often = configure(plane, "often", "log.retention.check.interval.ms=200")
        compact = configure(plane, "compact", "log.cleanup.policy=compact")
        request = create_request("c", StorageMode="TIERED", ConfigurationInfo=compact)
        assert refusal(plane.msk.create_cluster, **request)[::2] == (400, "storageMode")
        cluster = plane.create("c", ConfigurationInfo=often, **TWO_BROKERS)
        assert not any("--role tier" in command for command in children(cluster.pid("broker-1")).values())

        update(cluster, "update_storage", StorageMode="TIERED")
        assert cluster.info()["StorageMode"] == cluster.operations()[-1]["targetClusterInfo"]["storageMode"] == "TIERED"
        assert refused(cluster, "update_storage", StorageMode="LOCAL")[2] == "storageMode"
        assert refused(cluster, "update_cluster_configuration", ConfigurationInfo=compact)[2] == "configurationInfo"
        assert "134217728" in cluster.moldau("configs", "describe", "--broker", "1", "--all")
        fill_tiered_topic(cluster)
        assert processes_with_libcurl(cluster) == []
        delete(cluster)
        assert os.listdir(f"{plane.dir}/tier") == [".incoming"]


@isolated
def test_a_cluster_is_created_in_a_bucket_and_takes_its_objects_along():
    with S3Mock() as s3, FaultProxy(s3.port) as proxy:
        keys = write_properties("keys", {"aws_access_key_id": KEY_ID, "aws_secret_access_key": SECRET})
        settings = without_key(proxy.url, aws_credentials_file=os.path.abspath(keys)) | {"rsm.config.key.prefix": "p"}
        s3.write("p/another-cluster/object", b"")
        with ControlPlane("--tiered-storage", write_properties("tier.conf", settings)) as plane:
            often = configure(plane, "often", "log.retention.check.interval.ms=200")
            cluster = plane.create("c", StorageMode="TIERED", ConfigurationInfo=often, **TWO_BROKERS)
            fill_tiered_topic(cluster)
            assert processes_with_libcurl(cluster) == ["tier"] and len(s3.objects("p/")) > 2

            plane.stop()
            write_properties("tier.conf", settings | {"rsm.config.key.prefix": "moved"})
            assert "keeps its tiered storage elsewhere" in plane_output(plane.command, 1)
            write_properties("tier.conf", settings)
            plane.start()

            proxy.always["DELETE"] = "slow_down"
            plane.msk.delete_cluster(ClusterArn=cluster.arn)
            wait_for("the step says why it waits", lambda: "503 SlowDown" in json.dumps(cluster.operations()), 60)
            proxy.heal()
            prefix = next(key for key in s3.objects("p/") if key.endswith(".segment")).split("/")[1]
            wait_for("the cluster is gone", lambda: not plane.msk.list_clusters()["ClusterInfoList"], 60)
            assert s3.objects_of_clusters() == ["p/another-cluster/object"]
            s3.write(f"p/{prefix}/late", b"")
            wait_for("a late upload is removed", lambda: len(s3.objects_of_clusters()) == 1, 120)
            plane.kill()
            s3.write(f"p/{prefix}/later", b"")
            plane.start()
            wait_for("so is one after a restart", lambda: s3.objects_of_clusters() == ["p/another-cluster/object"], 120)


@isolated
def test_objects_that_another_cluster_may_own_are_not_deleted():
    def objects_of_new_cluster(name):
        before = set(os.listdir("bucket"))
        cluster = plane.create(name, StorageMode="TIERED", ConfigurationInfo=often, **TWO_BROKERS)
        fill_tiered_topic(cluster)
        (prefix,) = set(os.listdir("bucket")) - before - {".incoming", "control-plane"}
        return cluster, Path("bucket", prefix)

    os.mkdir("bucket")
    settings = {"rsm.config.storage.root": os.path.abspath("bucket")}
    with ControlPlane("--tiered-storage", write_properties("tier.conf", settings)) as plane:
        often = configure(plane, "often", "log.retention.check.interval.ms=200")
        cluster, objects = objects_of_new_cluster("taken-over")
        (objects / "owner" / f"{1000:016x}-{1:016x}.claim").write_text("of a copy")
        segments = set(objects.rglob("*.segment"))
        delete(cluster)
        assert segments and segments <= set(objects.rglob("*.segment"))

        cluster, objects = objects_of_new_cluster("swept")
        delete(cluster)
        assert not objects.exists()
        plane.stop()
        (objects / "owner").mkdir(parents=True)
        (objects / "owner" / f"{1:016x}-{1:016x}.claim").write_text("of a copy that fills the store again")
        plane.start()
        wait_for("the sweep ends", lambda: f"{objects.name}/ in directory:" in Path("log").read_text(), 30)
        assert len(list(objects.rglob("*.claim"))) == 1


def plane_output(command, status):
    result = subprocess.run(command, capture_output=True, text=True, timeout=scaled(60), check=False)
    assert result.returncode == status, result.stderr
    return result.stdout + result.stderr


def test_the_control_planes_file_is_checked(tmp_path):
    def check(settings, status):
        file = write_properties(tmp_path / "tier.conf", settings)
        return plane_output([f"{BUILD}/moldau-control", "-n", "--data-dir", tmp_path, "--tiered-storage", file], status)

    assert check({"rsm.config.storage.root": tmp_path}, 0) == "moldau-control: the settings are valid\n"
    assert "Create or mount" in check({"rsm.config.storage.root": tmp_path / "missing"}, 0)
    assert "absolute path" in check({"rsm.config.storage.root": "relative"}, 2)
    assert "log.dirs is not one of" in check({"log.dirs": "/"}, 2)
    assert "names no bucket or directory" in check({}, 2)
    with S3Mock() as s3:
        refusal_text = check(s3_settings(s3.url), 2)
    assert "use rsm.config.storage.aws.credentials.file" in refusal_text and SECRET not in refusal_text
