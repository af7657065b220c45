"""A source that sends malformed batches, loses records, freezes or is replaced."""
import struct
import time

import pytest

from cluster import wait_for

from .mirrors import EARLIEST, LATEST, Mirror, fill, list_offset, read_committed, serve_broker, source_config, unique
from .scripted_source import CONTROL, TRANSACTIONAL, ScriptedSource, batch, plain, record

OLD_MESSAGE = struct.pack(">qiIbbii", 2, 15, 0, 0, 0, -1, 1) + b"v"


@pytest.fixture(scope="module")
def target():
    yield from serve_broker({})


@pytest.fixture
def source():
    made = ScriptedSource(unique("s"))
    made.log = {0: plain(0, b"first"), 1: plain(1, b"second")}
    yield made
    made.close()


@pytest.fixture
def mirror(source, target):
    made = Mirror(target, source.topic)
    yield made
    made.command("delete", check=False)


def start(mirror, source):
    mirror.create(source)
    mirror.wait_copied(source.topic, source.end())


def values(target, topic):
    return [value for _, _, value in read_committed(target, topic)]


def test_a_malformed_batch_stops_the_partition_until_the_source_is_mended(source, target, mirror):
    start(mirror, source)
    marker = record(0, bytes(6), key=b"\0\0\0\1")
    for bad, reason in [
        (plain(2)[:-1] + b"\1", "checksum"),
        (batch(2, [record(0, b"v")], count=2, last_delta=1), "malformed"),
        (plain(1 << 61), "impossible offset"),
        (batch(2, [marker], attributes=CONTROL), "malformed"),
        (OLD_MESSAGE, "message format 0 or 1"),
        (batch(2, [b"no gzip"], attributes=1), "malformed"),
    ]:
        source.log[2] = bad
        mirror.wait_failed(source.topic, reason)
        assert list_offset(target, source.topic, LATEST) == 2
    source.log[2] = plain(2, b"third")
    mirror.wait_copied(source.topic, 3)
    assert values(target, source.topic) == [b"first", b"second", b"third"]


def test_holes_and_offsets_above_32_bits_are_kept(source, target, mirror):
    base = 5 << 31
    source.start = base + 1
    source.log = {base + 2: batch(base, [record(i, b"%d" % i) for i in range(3)]),
                  base + 19: batch(base + 10, [record(4, b"kept")], last_delta=9),
                  base + 24: batch(base + 20, [], last_delta=4, producer=7), base + 30: plain(base + 30, b"last")}
    start(mirror, source)
    wait_for("the log starts inside its first batch", lambda: list_offset(target, source.topic, EARLIEST) == base + 1)
    assert [(offset - base, value) for offset, _, value in read_committed(target, source.topic)] == \
        [(1, b"1"), (2, b"2"), (14, b"kept"), (30, b"last")]


def test_a_new_process_notices_that_the_source_has_diverged(source, target, mirror):
    start(mirror, source)
    source.thawed.clear()
    target.brokers[1].kill_role("mirror")
    source.log = {0: source.log[0], 1: plain(1, b"other"), 2: plain(2, b"more")}
    source.thawed.set()
    mirror.wait_failed(source.topic, "diverged")
    wait_for("its lag is still known", lambda: mirror.partition(source.topic)["source_end"] == 3)
    assert values(target, source.topic) == [b"first", b"second"]
    assert mirror.command("promote", "--timeout", "1", check=False).returncode == 1
    wait_for("the promotion waits", lambda: "diverged" in (mirror.topic(source.topic)["reason"] or ""))
    mirror.command("promote", "--force")
    fill(target, source.topic, [b"ours"])


def test_a_source_that_has_lost_its_tail_is_not_followed(source, target, mirror):
    start(mirror, source)
    source.log = {}
    mirror.wait_failed(source.topic, "ends before")
    source.log = {offset: plain(offset, b"of a new topic without an id") for offset in range(3)}
    mirror.wait_failed(source.topic, "diverged")
    assert values(target, source.topic) == [b"first", b"second"]


def test_records_that_the_source_deleted_first_are_counted_and_leave_no_transaction_open(source, target, mirror):
    source.log[2] = plain(2, b"open", attributes=TRANSACTIONAL, producer=7)
    start(mirror, source)
    source.start, source.log = 10, {10: plain(10, b"later")}
    mirror.wait_copied(source.topic, 11)
    wait_for("the log start follows", lambda: list_offset(target, source.topic, EARLIEST) == 10)
    assert read_committed(target, source.topic) == [(10, b"k", b"later")]
    assert target.brokers[1].metrics()[f'moldau_mirror_lost_offsets_total{{mirror="{mirror.name}"}}'] == 7


def test_a_frozen_source_delays_nothing_here_and_a_compacted_topic_fails_afterwards(source, target, mirror):
    source.settings.update({"cleanup.policy": "compact", "delete.retention.ms": "1000"})
    start(mirror, source)
    source.log[5] = plain(5, b"after a hole")
    mirror.wait_copied(source.topic, 6)
    source.thawed.clear()
    frozen = time.monotonic()
    local = unique("local")
    target.create_topic(local)
    fill(target, local, [b"served"])
    wait_for("the partition waits", lambda: "does not respond" in (mirror.partition(source.topic)["reason"] or ""))
    assert mirror.topic(source.topic)["lag"] is mirror.describe()["lag"] is None
    assert ["Lag", "unknown"] in [line.split() for line in mirror.command("describe").stdout.splitlines()]
    time.sleep(max(0.0, frozen + 5.5 - time.monotonic()))  # no source is taken to remove tombstones within 5 s
    source.log[9] = plain(9, b"after another")
    source.thawed.set()
    mirror.wait_failed(source.topic, "tombstones")
    assert list_offset(target, source.topic, LATEST) == 6


def test_a_frozen_source_delays_no_deletion(source, target, mirror):
    start(mirror, source)
    source.thawed.clear()
    mirror.command("delete")
    fill(target, source.topic, [b"ours"])
    assert values(target, source.topic) == [b"first", b"second", b"ours"]


def test_a_promotion_waits_for_a_transaction_that_the_source_may_be_committing(source, target, mirror):
    source.log[2] = plain(2, b"committed", attributes=TRANSACTIONAL, producer=7)
    start(mirror, source)
    assert mirror.command("promote", "--timeout", "1", check=False).returncode == 1
    wait_for("the reason is shown", lambda: "open transaction" in (mirror.topic(source.topic)["reason"] or ""))
    source.log[3] = batch(3, [record(0, bytes(6), key=b"\0\0\0\1")], attributes=TRANSACTIONAL | CONTROL, producer=7)
    mirror.command("promote")
    assert values(target, source.topic) == [b"first", b"second", b"committed"]


def test_another_cluster_at_the_address_and_an_old_one_are_refused(source, target, mirror):
    source.newest["Fetch"] = 11
    config = source_config(target, {"bootstrap.servers": source.bootstrap})
    assert "2.8 or later" in mirror.command("create", "--source-config", config, check=False).stderr
    source.newest["Fetch"] = 12
    start(mirror, source)
    source.cluster_id = "another"
    mirror.command("alter", "--throttle", "1M")
    wait_for("it is noticed", lambda: "instead of scripted" in (mirror.partition(source.topic)["reason"] or ""))
    source.log[2] = plain(2, b"foreign")
    wait_for("the mirror is failing", lambda: mirror.describe()["state"] == "failing")
    assert target.brokers[1].metrics()[f'moldau_mirror_survey_failing{{mirror="{mirror.name}"}}'] == 1
    assert list_offset(target, source.topic, LATEST) == 2
