"""What leaves a backup on request, what never enters it, and which passwords come back (docs/operating/backup.md)."""

import subprocess

from harness.cluster import BUILD, wait_for
from harness.logins import librdkafka
from harness.mirror.mirrors import Mirror
from harness.tiered.backups import (
    FAST,
    KEY,
    beside,
    destroy,
    is_stored,
    outcome,
    produce,
    read,
    store_of,
    wait_backed_up,
    wait_erased,
)
from harness.tiered.restores import GOOD, now, with_bad_record
from harness.timing import scaled

NEW_KEY = "n" * 32


def login(cluster, user, password):
    return librdkafka(cluster.bootstrap) | {"sasl.username": user, "sasl.password": password}


def can_log_in(cluster, user, password):
    options = [word for name, value in login(cluster, user, password).items() for word in ("-X", f"{name}={value}")]
    command = [f"{BUILD}/moldau", "topics", "list", *options]
    return subprocess.run(command, capture_output=True, timeout=scaled(60), check=False).returncode == 0


def test_all_deleted_topics_of_a_name_are_erased_and_the_present_one_stays(tiered):
    cluster = tiered(settings=FAST)
    for value in b"erased first", b"erased second", b"present":
        if value != b"erased first":
            cluster.moldau("topics", "delete", "t")
        cluster.create_topic("t")
        produce(cluster, "t", [value])
        wait_backed_up(cluster)
        assert is_stored(cluster, value)
    cluster.moldau("backup", "delete", "--topic", "t")
    wait_erased(cluster, b"erased ")
    cluster.moldau("topics", "restore", "t", "--at", now(), "--as", "copy")
    assert read(cluster, "copy") == [(0, b"present")]


def test_the_old_records_of_a_topic_that_stays_are_erased(tiered):
    cluster = tiered(settings=FAST)
    for topic in "erased", "other":
        cluster.create_topic(topic)
        produce(cluster, topic, [f"record of {topic}".encode()])
    wait_backed_up(cluster)
    assert is_stored(cluster, b"record of erased")
    cluster.moldau("configs", "set", "--topic", "erased", "backup.enable=false")
    wait_backed_up(cluster)
    cluster.moldau("configs", "set", "--broker-defaults", "backup.retention.ms=1000")
    wait_erased(cluster, b"record of erased")
    assert is_stored(cluster, b"record of other") and read(cluster, "erased") == [(0, b"record of erased")]


def test_the_points_before_a_take_back_can_be_erased(tiered):
    cluster, right, _ = with_bad_record(tiered)
    cluster.moldau("topics", "restore", "orders", "--at", right, "--yes", "--keep-as", "kept")
    wait_backed_up(cluster)
    cluster.moldau("topics", "delete", "kept")
    cluster.moldau("topics", "restore", "orders", "--at", right, "--as", "earlier")
    cluster.moldau("backup", "delete", "--topic", "kept")
    cluster.moldau("backup", "delete", "--topic", "orders")
    wait_erased(cluster, b"bad payload")
    cluster.moldau("topics", "restore", "orders", "--at", now(), "--as", "later")
    assert read(cluster, "earlier") == read(cluster, "later") == GOOD


def test_the_login_of_a_mirror_is_in_no_object(tiered):
    source, target = tiered(), tiered(settings=FAST)
    source.create_topic("m-orders")
    produce(source, "m-orders", [b"mirrored"])
    mirror = Mirror(target, "m")
    mirror.create(source)
    mirror.wait_copied("m-orders", 1)
    wait_backed_up(target)
    assert is_stored(target, b"mirrored")
    assert not is_stored(target, librdkafka(source.bootstrap)["sasl.password"].encode())


def test_after_a_change_of_the_key_only_the_earlier_users_need_the_old_one(tiered, tmp_path):
    old, right, _ = with_bad_record(tiered)
    for user in "alice", "bob":
        old.moldau("users", "set", user, stdin="former-password\n")
    wait_backed_up(old)
    before = now()
    old.brokers[1].stop()
    old.brokers[1].settings["backup.secrets.key"] = NEW_KEY
    old.brokers[1].start()
    verify = "backup", "verify", *store_of(old), "--set", f"backup.secrets.key={NEW_KEY}"
    wait_for("a point with the new key", lambda: outcome(old, *verify)[0] == 0, 60)
    assert "not the key" in outcome(old, *verify, "--at", before)[1]
    assert "backup.key.1" in outcome(old, *verify, "--at", before)[1]
    for name, key in ("backup.key", NEW_KEY), ("backup.key.1", "x" * 32), ("backup.key.3", FAST["backup.secrets.key"]):
        (tmp_path / name).write_text(key + "\n")
    old.moldau(*verify[:-1], f"backup.secrets.key.file={tmp_path}/backup.key", "--at", before)
    old.moldau("topics", "restore", "orders", "--at", right, "--as", "copy")
    assert read(old, "copy") == GOOD
    destroy(old)

    new = beside(tiered, old, settings={"backup.secrets.key": NEW_KEY})
    new.moldau("users", "set", "bob", stdin="present-password\n")
    new.moldau("restore", *store_of(old), "--force", "--at", before, "--set", KEY)
    wait_for("the restored user", lambda: can_log_in(new, "alice", "former-password"), 60)
    assert can_log_in(new, "bob", "present-password") and not can_log_in(new, "bob", "former-password")
