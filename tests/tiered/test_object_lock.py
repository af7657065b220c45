"""Object Lock and delete markers, against MinIO (docs/operating/backup.md). Started by `run`."""

import concurrent.futures
import os
import subprocess
import time

import pytest
from botocore.exceptions import ClientError

from harness.cluster import BUILD, wait_for
from harness.health import codes, wait_for_problem, wait_until_gone
from harness.manual import TOP, shell_blocks
from harness.tiered import fault_proxy
from harness.tiered.backups import (
    FAST,
    as_json,
    committed,
    destroy,
    options_of,
    outcome,
    produce,
    read,
    wait_for_complete_point,
)
from harness.tiered.fault_proxy import FaultProxy
from harness.tiered.minio import Minio
from harness.tiered.s3_mock import BUCKET, s3_settings
from harness.tiered.tiered_cluster import TieredCluster

DAY_MS = 86400_000


@pytest.fixture
def s3():
    with Minio(os.environ["MOLDAU_MINIO"], locks_objects=True) as server:
        yield server


@pytest.fixture
def start():
    clusters = []

    def start_cluster(url, brokers=1):
        clusters.append(TieredCluster(brokers, settings=FAST | s3_settings(url) | {"rsm.config.key.prefix": "a/"}))
        return clusters[-1].start()

    yield start_cluster
    for cluster in clusters:
        cluster.finish()


def days_left(report):
    return round(((report["locked_until_ms"] or 0) - time.time() * 1000) / DAY_MS)


def fill(cluster, s3):
    cluster.create_topic("_schemas", 2, configs={"cleanup.policy": "compact"})
    cluster.create_tiered_topic("long")
    produce(cluster, "_schemas", [b"schema"], key=b"1")
    produce(cluster, "long", [b"%03d" % i * 7000 for i in range(120)])
    committed(cluster, "long", 5)
    wait_for("the uploads", lambda: sum(k.endswith(".segment") and "/backup/" not in k for k in s3.objects()) >= 2, 60)
    wait_for_complete_point(cluster)
    return {topic: read(cluster, topic) for topic in ("_schemas", "long")}


def test_the_newest_point_stays_locked_and_comes_back_from_behind_delete_markers(s3, start, tmp_path):
    """The shortest default is a day. When that is raised, all objects are as if most of their lock had passed."""
    store = s3_settings(s3.url) | {"rsm.config.key.prefix": "a/"}
    options = options_of(store)
    old = start(s3.url, brokers=2)
    expected = fill(old, s3)
    assert days_left(as_json(old, "backup", "verify", *options)) == 1
    s3.lock_new_objects(days=10)
    wait_for("longer locks", lambda: days_left(as_json(old, "backup", "status")) == 10, 60)
    assert days_left(as_json(old, "backup", "verify", *options)) == 10
    assert "Object Lock protects" in old.moldau("backup", "status").stdout and not codes(old)
    destroy(old)

    def has_lapsed(key):  # two days later
        retention = s3.client.get_object_retention(Bucket=BUCKET, Key=key)["Retention"]
        assert retention["Mode"] == "COMPLIANCE"
        return retention["RetainUntilDate"].timestamp() * 1000 < time.time() * 1000 + 2 * DAY_MS

    keys = list(s3.objects())
    lapsed = set(filter(has_lapsed, keys))
    assert lapsed and len(lapsed) < len(keys)
    for key in lapsed:
        s3.remove(key)
    time.sleep(2.5)  # so that --since leaves those out, which stands for their being gone for good
    since_ms, protected = int(time.time() * 1000) - 1000, set(keys) - lapsed
    padding = [f"a/00/{number}" for number in range(400)]  # for more than one page of versions
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda key: s3.write(key, b""), padding))
        list(pool.map(s3.remove, 2 * [*padding, *protected]))
    assert not s3.objects()
    version = s3.client.list_object_versions(Bucket=BUCKET, Prefix=min(protected))["Versions"][0]
    with pytest.raises(ClientError):
        s3.client.delete_object(Bucket=BUCKET, Key=version["Key"], VersionId=version["VersionId"])

    new = start(s3.url)
    assert "moldau backup undelete" in outcome(new, "restore", *options)[1]
    assert as_json(new, "backup", "undelete", *options, "--since", str(since_ms))["removed_markers"] >= len(padding)
    assert set(s3.objects()) == protected | set(padding)
    assert as_json(new, "backup", "undelete", *options, "--since", str(since_ms))["removed_markers"] == 0
    assert as_json(new, "backup", "verify", *options)["ok"]
    new.moldau("restore", *options, "--force")
    assert {topic: read(new, topic) for topic in expected} == expected and committed(new, "long") == 5

    wait_for_complete_point(new)
    destroy(new)
    for key in set(s3.objects()) - set(padding):
        s3.remove(key)
    (tmp_path / "broker.conf").write_text("".join(f"{name}={value}\n" for name, value in store.items()))
    (script,) = shell_blocks(TOP / "docs/operating/backup.md", "run by tests/tiered/test_object_lock.py")
    done = subprocess.run(["bash", "-e", "-c", script], cwd=tmp_path, capture_output=True, text=True, timeout=120,
                          env={"PATH": f"{BUILD}:/usr/bin:/bin"}, check=False)
    assert done.returncode == 0 and "is intact" in done.stdout, done.stdout + done.stderr


def test_overwritten_objects_come_back(s3, start):
    options = options_of(s3_settings(s3.url) | {"rsm.config.key.prefix": "a/"})
    old = start(s3.url)
    expected = fill(old, s3)
    destroy(old)
    keys = list(s3.objects())
    s3.write("a/notes/of-somebody-else", b"first")
    s3.write("a/notes/of-somebody-else", b"second")
    for key in keys:
        s3.write(key, os.urandom(100))
    with concurrent.futures.ThreadPoolExecutor(8) as pool:  # more than one page of versions of one key
        list(pool.map(lambda _: s3.write(keys[0], b"junk"), range(1010)))
    s3.remove(keys[-1])

    new = start(s3.url)
    undelete = "backup", "undelete", *options, "--since", "2d"
    assert as_json(new, *undelete)["reverted_objects"] == len(keys)
    assert as_json(new, *undelete)["reverted_objects"] == 0
    assert s3.client.get_object(Bucket=BUCKET, Key="a/notes/of-somebody-else")["Body"].read() == b"second"
    new.moldau("restore", *options, "--force")
    assert {topic: read(new, topic) for topic in expected} == expected


def test_locks_that_cannot_be_extended_are_a_problem(s3, start, monkeypatch):
    forward = fault_proxy.Handler.forward

    def forward_without_permission(self, head, body=None):
        """The request no longer has its signature, so MinIO refuses it."""
        if head.startswith(b"PUT") and b"?retention" in head:
            head = head.replace(b"Signature=", b"Signature=0")
        return forward(self, head, body)

    with FaultProxy(s3.port) as proxy:
        cluster = start(proxy.url)
        cluster.create_topic("t")
        produce(cluster, "t", [b"a"])
        wait_for("the locks", lambda: days_left(as_json(cluster, "backup", "status")) == 1, 60)
        with monkeypatch.context() as patch:
            patch.setattr(fault_proxy.Handler, "forward", forward_without_permission)
            s3.lock_new_objects(days=10)
            wait_for_problem(cluster, "backup_lock_lapsing")
            assert days_left(as_json(cluster, "backup", "status")) == 1
        wait_until_gone(cluster, "backup_lock_lapsing")
        wait_for("longer locks", lambda: days_left(as_json(cluster, "backup", "status")) == 10, 60)
