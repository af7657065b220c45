"""What S3 does by its documentation: it throttles, cuts listings short, and keeps old versions."""

import collections
import json
import os
import subprocess
import threading
import time

import pytest

from harness.cluster import BUILD, wait_for
from harness.control import backups as managed
from harness.control.tiering import write_properties
from harness.control_plane import ControlPlane
from harness.isolated import isolated
from harness.tiered.backups import FAST, as_json, destroy, options_of, produce, wait_for_complete_point
from harness.tiered.restores import restores, values
from harness.tiered.s3_mock import KEY_ID, SECRET, S3Mock, s3_settings, without_key
from harness.timing import scaled


@pytest.fixture
def bucket():
    with S3Mock() as mock:
        yield mock


@pytest.fixture
def cluster(bucket, tiered):
    started = tiered(settings=FAST | s3_settings(bucket.url))
    started.create_topic("orders")
    produce(started, "orders", [b"payload"])
    wait_for_complete_point(started)
    return started


def run_without_cluster(*arguments):
    return subprocess.run([f"{BUILD}/moldau", *arguments], capture_output=True, text=True,
                          timeout=scaled(300), check=False)


def test_a_verification_outlasts_throttling_and_a_cut_listing(bucket, cluster):
    destroy(cluster)
    seen = collections.Counter()

    def take_fault(operation, path):
        seen[path] += 1
        if operation == "list" and seen[path] == 1:
            return 200, b"<ListBucketResult><IsTrunc"
        return 503 if path.endswith(".segment") and seen[path] <= 6 else None

    bucket.take_fault = take_fault
    done = run_without_cluster("backup", "verify", *options_of(s3_settings(bucket.url)))
    assert done.returncode == 0, done.stderr
    assert "is intact: 1 record in" in done.stdout and "overloaded store: 503 SlowDown" in done.stderr
    assert {headers["x-amz-sdk-checksum-algorithm"] for headers in bucket.headers.values()
            if "x-amz-checksum-crc32c" in headers} == {"CRC32C"}


def test_a_download_waits_for_an_overloaded_store_and_says_so(bucket, cluster):
    bucket.take_fault = lambda operation, path: 503 if operation == "get" and path.endswith(".segment") else None
    command = "topics", "restore", "orders", "--as", "copy"
    cluster.moldau(*command, "--no-wait")
    wait_for("the reason", lambda: "overloaded store" in (restores(cluster)["copy"]["progress"] or ""), 60)
    del bucket.take_fault
    cluster.moldau(*command, "--watch")
    assert values(cluster, "copy") == [b"payload"]


def test_a_backup_is_not_deleted_while_the_bucket_has_old_versions(bucket, cluster):
    backup_id = as_json(cluster, "backup", "status")["backup_id"]
    command = "backup", "delete", f"--from={backup_id}", *options_of(s3_settings(bucket.url)), "--output", "json"
    destroy(cluster)
    bucket.has_versioning = True
    done = wait_for("the deletion", lambda: (ran := run_without_cluster(*command)).stdout and ran, 120)
    assert done.returncode == 1 and json.loads(done.stdout)["has_old_versions"]


@isolated
def test_a_managed_backup_stays_listed_while_the_bucket_has_old_versions():
    with S3Mock() as s3:
        keys = write_properties(os.path.abspath("keys"), {"aws_access_key_id": KEY_ID, "aws_secret_access_key": SECRET})
        store = write_properties("store.conf", without_key(s3.url, aws_credentials_file=keys))
        s3.has_versioning = True
        with ControlPlane("--tiered-storage", store) as plane:
            managed.fill(managed.launch(plane, "create", "shop", *managed.SMALL, "--backup", "400ms"))
            managed.clusters(plane, "delete", "shop")
            done = plane.clusters("delete-backup", "shop")
            assert done.returncode == 1 and "old versions" in done.stderr
            assert managed.listed(plane) == [("shop", "KEPT")]
            s3.has_versioning = False
            s3.old_versions.clear()
            wait_for("the deletion", lambda: plane.clusters("delete-backup", "shop").returncode == 0, 120)
            assert managed.listed(plane) == []


def test_uploads_at_the_same_time_follow_the_workers_and_the_copier_pool_size(bucket, tiered):
    cluster = tiered(brokers=1, settings=s3_settings(bucket.url) | {"workers": 5})
    uploads, release = set(), threading.Event()

    def hold_segments(operation, path):
        if operation != "put" or not path.endswith(".segment"):
            return None
        uploads.add(path)
        return release

    def expect_uploads(count):
        wait_for(f"{count} uploads", lambda: len(uploads) >= count)
        time.sleep(1)
        assert len(uploads) == count

    bucket.take_fault = hold_segments
    cluster.create_tiered_topic("wide", 16)
    try:
        for partition in range(16):
            produce(cluster, "wide", [bytes(600_000)] * 2, partition=partition)
        expect_uploads(10)
        cluster.moldau("configs", "set", "--broker-defaults", "remote.log.manager.copier.thread.pool.size=14")
        expect_uploads(14)
    finally:
        release.set()
