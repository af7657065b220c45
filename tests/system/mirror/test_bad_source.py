"""A source that sends malformed batches, loses records, freezes or is replaced."""
import contextlib
import json
import struct
import time

import pytest

from harness import health
from harness.cluster import wait_for
from harness.kafka_schema import Connection
from harness.logins import librdkafka
from harness.mirror.mirrors import (
    EARLIEST,
    LATEST,
    Mirror,
    batches,
    call_leader,
    fill,
    list_offset,
    read_committed,
    serve_broker,
    setting,
    source_config,
    unique,
)
from harness.mirror.scripted_source import CONTROL, TRANSACTIONAL, ScriptedSource, batch, plain, record
from harness.txnwire import crc32c

OLD_MESSAGE = struct.pack(">qiIbbii", 2, 15, 0, 0, 0, -1, 1) + b"v"
NO_AUTHORIZER = "--accept", "broker_setting:authorizer.class.name"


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
    refused = mirror.command("promote", *NO_AUTHORIZER, "--timeout", "1", check=False)
    assert refused.returncode == 1 and "diverged" in refused.stderr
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
    source.log[5] = plain(5, b"after a hole")
    start(mirror, source)
    source.thawed.clear()
    local = unique("local")
    target.create_topic(local)
    fill(target, local, [b"served"])
    wait_for("the partition waits", lambda: "does not respond" in (mirror.partition(source.topic)["reason"] or ""))
    assert mirror.topic(source.topic)["lag"] is mirror.describe()["lag"] is None
    assert ["Lag", "unknown"] in [line.split() for line in mirror.command("describe").stdout.splitlines()]
    source.log[9] = plain(9, b"after another")
    source.thawed.set()
    mirror.wait_failed(source.topic, "tombstones")
    assert list_offset(target, source.topic, LATEST) == 6


def test_the_shortest_lag_may_hide_a_tombstone(source, target, mirror):
    source.settings.update({"cleanup.policy": "compact", "delete.retention.ms": "0"})
    start(mirror, source)
    source.log[2] = plain(2, b"without a hole")
    mirror.wait_copied(source.topic, 3)
    source.log[4] = plain(4, b"after a hole")
    mirror.wait_failed(source.topic, "tombstones")
    assert list_offset(target, source.topic, LATEST) == 3


def test_a_copied_tombstone_leaves_its_deadline_at_the_source(source, target, mirror):
    delete_horizon = 0x40
    tombstone = b"\x0e\0\0\0\x02k\x01\0"
    source.settings["cleanup.policy"] = "compact"
    source.log[2] = batch(2, [tombstone], attributes=delete_horizon)    # it has passed already
    start(mirror, source)
    covered = batches(target, source.topic)[2]
    assert covered[5:] == bytes(2) + source.log[2][23:] and covered[1:5] == struct.pack(">I", crc32c(covered[5:]))
    assert mirror.json("verify", *NO_AUTHORIZER)["partitions"][0]["state"] == "equal"

    # A replica of the source that has not compacted yet has the batch as it was produced. That is no divergence.
    produced = covered[5:11] + struct.pack(">q", struct.unpack_from(">q", covered, 11)[0] - 1) + covered[19:]
    source.log[2] = source.log[2][:17] + struct.pack(">I", crc32c(produced)) + produced
    assert mirror.json("verify", *NO_AUTHORIZER)["partitions"][0]["state"] == "equal"


def test_a_frozen_source_delays_no_deletion(source, target, mirror):
    start(mirror, source)
    source.thawed.clear()
    mirror.command("delete")
    fill(target, source.topic, [b"ours"])
    assert values(target, source.topic) == [b"first", b"second", b"ours"]


def test_a_promotion_waits_for_a_transaction_that_the_source_may_be_committing(source, target, mirror):
    source.log[2] = plain(2, b"committed", attributes=TRANSACTIONAL, producer=7)
    start(mirror, source)
    with Connection(target.bootstrap) as c:     # as an earlier release asks for it, without the check
        assert c.call("PromoteMirror", 0, name=mirror.name)["error_code"] == 0
    wait_for("the reason is shown", lambda: "open transaction" in (mirror.topic(source.topic)["reason"] or ""))
    source.log[3] = batch(3, [record(0, bytes(6), key=b"\0\0\0\1")], attributes=TRANSACTIONAL | CONTROL, producer=7)
    mirror.command("promote", *NO_AUTHORIZER)
    assert values(target, source.topic) == [b"first", b"second", b"committed"]


def test_another_cluster_at_the_address_and_an_old_one_are_refused(source, target, mirror):
    source.newest["Fetch"] = 11
    config = source_config(target, librdkafka(source.bootstrap))
    assert "2.8 or later" in mirror.command("create", "--source-config", config, check=False).stderr
    source.newest["Fetch"] = 12
    start(mirror, source)
    source.cluster_id = "another"
    mirror.command("alter", "--throttle", "1M")
    wait_for("it is noticed", lambda: "instead of scripted" in (mirror.partition(source.topic)["reason"] or ""))
    source.log[2] = plain(2, b"foreign")
    wait_for("the mirror is failing", lambda: mirror.describe()["state"] == "failing")
    assert ("mirror_failing", mirror.name) in [(p["code"], p["name"]) for p in health.report(target)["details"]]
    assert target.brokers[1].metrics()[f'moldau_mirror_survey_failing{{mirror="{mirror.name}"}}'] == 1
    assert list_offset(target, source.topic, LATEST) == 2


def test_a_lag_beyond_the_life_of_tombstones_is_remembered_by_the_next_copier(source, target, mirror):
    source.settings.update({"cleanup.policy": "compact", "delete.retention.ms": "1000"})
    source.withheld = 100
    mirror.create(source)
    wait_for("it is 6 s behind", lambda: (mirror.partition(source.topic).get("lag_seconds") or 0) >= 6)
    assert mirror.describe()["lag"] == 100
    assert target.brokers[1].metrics()[f'moldau_mirror_lag_seconds{{mirror="{mirror.name}"}}'] >= 6
    source.thawed.clear()
    mirror.command("alter", "--throttle", "1M")
    source.log[9] = plain(9, b"after a hole")
    source.thawed.set()
    mirror.wait_failed(source.topic, "tombstones")


def test_consumers_get_no_fillers(source, target, mirror):
    source.settings["cleanup.policy"] = "compact"
    source.log = {4: batch(4, [], last_delta=0, producer=7), 9: plain(9, b"x" * 600_000), 15: plain(15, b"y" * 600_000),
                  **{offset: plain(offset, b"z" * 300) for offset in range(20, 6000, 2)}}
    start(mirror, source)
    assert batches(target, source.topic, with_gaps=True) == {base: data[16:] for base, data in source.log.items()}
    source.log[6005] = plain(6005)
    mirror.wait_copied(source.topic, 6006)
    assert sorted(batches(target, source.topic, with_gaps=True)) == sorted(source.log)


def test_odd_batches_that_kafka_stores_are_copied_and_recovered(source, target, mirror):
    without_epoch = bytearray(plain(8, producer=7))
    without_epoch[51:57] = b"\xff" * 6
    without_epoch[17:21] = struct.pack(">I", crc32c(bytes(without_epoch[21:])))
    source.log.update({4: batch(2, [record(0, b"a"), record(0, b"b"), record(0, b"c")]),
                       6: batch(5, [record(1, b"d"), record(70, b"e")]), 7: plain(7, attributes=0x100),
                       8: bytes(without_epoch)})
    start(mirror, source)
    target.brokers[1].kill_role("storage")
    assert list(batches(target, source.topic).values()) == [data[16:] for data in source.log.values()]


def test_the_limit_of_timestamps_keeps_its_effect_under_its_new_names(source, target, mirror):
    source.settings.update({"message.timestamp.difference.max.ms": "5000", "message.timestamp.after.max.ms": "7"})
    start(mirror, source)
    limits = [setting(target, source.topic, f"message.timestamp.{way}.max.ms") for way in ("before", "after")]
    assert limits == ["5000", "7"]


def test_without_following_settings_a_topic_is_still_created_with_them(source, target, mirror):
    source.settings["cleanup.policy"] = "compact"
    with Connection(target.bootstrap) as c:
        created = c.call("CreateMirror", 0, name=mirror.name, include_topics=[".*"], copy_settings=False,
                         source=[{"name": "bootstrap.servers", "value": source.bootstrap.encode()}])
    assert created["error_code"] == 0 and setting(target, source.topic, "cleanup.policy") == "compact"


def test_the_throttle_time_of_the_source_is_waited_for_and_shown(source, mirror):
    start(mirror, source)
    times = []
    source.on_fetch = lambda _: times.append(time.monotonic()) or {"throttle_time_ms": 500}
    wait_for("three more requests", lambda: len(times) >= 3)
    assert times[2] - times[0] >= 1
    partition = mirror.partition(source.topic)
    assert partition["state"] == "mirroring" and partition["lag"] == 0 and "throttles" in partition["reason"]


def test_a_consumer_with_the_sources_epoch_goes_on_after_a_forced_promotion(source, target, mirror):
    source.epoch = 500
    start(mirror, source)
    source.thawed.clear()
    mirror.command("promote", "--force")
    fill(target, source.topic, [b"ours"])
    for epoch in 0, 500, 510:
        found = call_leader(target, source.topic, 0, "OffsetForLeaderEpoch", 4, replica_id=-1, topics=[
            {"topic": source.topic, "partitions": [{"partition": 0, "leader_epoch": epoch}]}])
        end = found["topics"][0]["partitions"][0]
        assert (end["leader_epoch"], end["end_offset"]) == (epoch, 2)


def test_no_promotion_on_the_word_of_a_leader_that_another_broker_knows_to_be_deposed(source, mirror):
    start(mirror, source)
    with contextlib.closing(ScriptedSource(source.topic)) as successor:
        successor.epoch = 1
        brokers = [{"node_id": i + 1, "host": "127.0.0.1", "port": s.port} for i, s in enumerate((source, successor))]
        for s in source, successor:
            s.on_metadata = lambda request, tell=s.on_metadata: {**tell(request), "brokers": brokers}
        refused = mirror.command("promote", *NO_AUTHORIZER, "--timeout", "2", check=False)
        assert refused.returncode == 1 and mirror.topic(source.topic)["state"] != "promoted"


def test_verify_tells_compaction_from_a_difference_and_check_names_a_hanging_transaction(source, target, mirror):
    source.settings["cleanup.policy"] = "compact"
    source.newest["ListTransactions"] = 0
    source.on_listtransactions = lambda _: {}
    source.log.update({2: plain(2, attributes=TRANSACTIONAL, producer=7), 3: plain(3)})
    start(mirror, source)
    checked = mirror.command("check", check=False)
    assert checked.returncode == 1 and "producer 7 from offset 2 on, which no coordinator" in checked.stdout

    def verify():
        found = json.loads(mirror.command("verify", "--output", "json", check=False).stdout)["partitions"][0]
        return found["state"], found["equal"], found["compacted"]
    assert verify() == ("equal", 4, 0)
    del source.log[0]
    assert verify() == ("equal", 3, 1)
    source.log[1] = plain(1, b"other")
    assert verify() == ("different", 0, 1)
    assert "At offset 1 the batches differ" in mirror.command("verify", check=False).stdout
