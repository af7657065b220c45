"""What goes to the store, and what leaves it and the disks. The tests share one broker."""
import os
import shutil
import time

import pytest
from confluent_kafka import Producer

from harness.cluster import wait_for
from harness.logins import librdkafka
from harness.tiered.tiered_cluster import SEGMENT_BYTES, TieredCluster
from harness.tiered.tiered_topic import (
    EARLIEST,
    EARLIEST_LOCAL,
    LAST_TIERED,
    PER_SEGMENT,
    VALUE_BYTES,
    TieredTopic,
    alter_configs,
    value,
)

BROKER_RESOURCE = 4
UPLOAD_LAG = "moldau_tier_upload_lag_seconds"
COPY_ERRORS = "kafka_server_brokertopicmetrics_remotecopyerrors_total"
COPY_RATE = "remote.log.manager.copy.max.bytes.per.second"


@pytest.fixture(scope="module")
def cluster():
    cluster = TieredCluster(settings={"remote.log.sweep.interval.ms": 500, "log.cleaner.backoff.ms": 100})
    try:
        yield cluster.start()
    finally:
        cluster.finish()


def test_segments_move_to_the_store_and_delete_records_removes_them(cluster):
    topic = TieredTopic(cluster).produce(300).wait_offloaded()
    topic.assert_whole()
    segments = len(topic.objects(".segment"))
    assert segments >= 5
    wait_for("one manifest", lambda: len(topic.objects(".manifest")) == 1)
    size = f'moldau_log_tier_bytes{{topic="{topic.name}",partition="0"}}'
    assert (topic.offset(LAST_TIERED) + 1) * VALUE_BYTES < topic.leader().metrics()[size] < 300 * VALUE_BYTES

    topic.delete_records(120)
    wait_for("two objects go", lambda: len(topic.objects(".segment")) == segments - 2)
    topic.assert_whole(120)
    topic.delete_records(topic.end)
    wait_for("all objects go", lambda: not topic.objects())
    topic.produce(200).wait_offloaded().assert_whole(300)


def test_the_size_limit_covers_both_tiers(cluster):
    topic = TieredTopic(cluster, configs={"retention.bytes": 3 * SEGMENT_BYTES}).produce(500).wait_offloaded()
    wait_for("the oldest objects go", lambda: len(topic.objects(".segment")) <= 4)
    wait_for("the log start follows", lambda: topic.end - topic.offset(EARLIEST) <= 4 * PER_SEGMENT)
    start = topic.offset(EARLIEST)
    assert (topic.end - start) * (VALUE_BYTES + 100) >= 3 * SEGMENT_BYTES
    topic.assert_whole(start)


def test_an_idle_partition_is_uploaded_and_expires(cluster):
    topic = TieredTopic(cluster, configs={"segment.ms": 300}).produce(3)
    wait_for("the upload", lambda: topic.offset(LAST_TIERED) == 2)
    topic.alter({"local.retention.ms": 1})
    wait_for("the records leave the disk", lambda: topic.offset(EARLIEST_LOCAL) == 3)
    topic.assert_whole()
    topic.alter({"retention.ms": 1})
    wait_for("they expire", lambda: topic.offset(EARLIEST) == 3 and not topic.objects())


def test_records_from_the_future_leave_the_disk(cluster):
    """KAFKA-20609"""
    topic = TieredTopic(cluster, configs={"local.retention.bytes": -2, "local.retention.ms": 1000})
    topic.produce(250, timestamp=int(time.time() + 1800) * 1000).wait_offloaded().assert_whole()


def test_retention_goes_on_while_the_store_is_away(cluster):
    """KAFKA-19952: the disk stays bounded, and nothing that is within the limit is lost."""
    topic = TieredTopic(cluster, configs={"retention.bytes": 4 * SEGMENT_BYTES}).produce(150).wait_offloaded()
    broker, errors = topic.leader(), topic.leader().metrics()[COPY_ERRORS]
    with cluster.store_away():
        topic.produce(500)
        wait_for("failures show", lambda: broker.metrics()[COPY_ERRORS] > errors and broker.metrics()[UPLOAD_LAG] > 0)
        wait_for("the disk is bounded", lambda: topic.segments(broker)[0] >= topic.end - 5 * PER_SEGMENT)
        start = topic.offset(EARLIEST)
        assert (topic.end - start) * (VALUE_BYTES + 100) >= 4 * SEGMENT_BYTES
        topic.assert_whole(start)
    topic.wait_offloaded().assert_whole(start)
    wait_for("the old objects go", lambda: len(topic.objects(".segment")) <= 5 and broker.metrics()[UPLOAD_LAG] == 0)


def test_stopping_uploads_and_disabling_leave_no_gap(cluster):
    topic = TieredTopic(cluster).produce(200).wait_offloaded()
    topic.alter({"remote.log.copy.disable": "true", "local.retention.bytes": -2})
    tiered = topic.offset(LAST_TIERED)
    topic.produce(150).assert_whole()
    assert topic.offset(LAST_TIERED) == tiered
    topic.alter({"remote.log.copy.disable": "false"})
    topic.wait_uploaded()

    local_start = topic.offset(EARLIEST_LOCAL)
    topic.alter({"remote.storage.enable": "false", "remote.log.msk.disable.policy": "Delete"})
    wait_for("the tier is deleted", lambda: not topic.objects())
    topic.assert_whole(local_start)
    topic.alter({"remote.storage.enable": "true", "local.retention.bytes": 1})
    topic.produce(100).wait_offloaded().assert_whole(local_start)


def test_an_old_topic_with_holes_is_copied(cluster):
    """aiven #707, KAFKA-15388"""
    topic = TieredTopic(cluster, configs={"remote.storage.enable": "false", "cleanup.policy": "compact",
                                          "min.cleanable.dirty.ratio": 0.01})
    producer = Producer({**librdkafka(cluster.bootstrap), "batch.num.messages": 1})
    for offset in range(300):
        producer.produce(topic.name, value(offset), key=str(offset if offset % 3 == 0 else "same"), partition=0)
    assert producer.flush(60) == 0
    topic.end = 300
    wait_for("compaction", lambda: len(topic.read(0)) < 200, 60)
    topic.alter({"cleanup.policy": "delete", "remote.storage.enable": "true"})
    records = topic.produce(200).wait_offloaded().read(0)
    assert {offset for offset, _ in records} >= {*range(0, 300, 3), *range(299, 500)}
    assert len(records) < 400 and all(text == value(offset) for offset, text in records)


def test_orphans_are_swept_and_other_objects_are_kept(cluster):
    """KAFKA-17062: as if puts had arrived late, for an old sequence and for the current one."""
    topic = TieredTopic(cluster).produce(200).wait_offloaded()
    wait_for("one manifest", lambda: len(topic.objects(".manifest")) == 1)
    before, manifest = topic.objects(), topic.objects(".manifest")[0]
    directory, sequence = os.path.dirname(manifest), int(os.path.basename(manifest)[:16], 16) + 1
    foreign = f"{directory}/notes.txt"
    for path in (foreign, f"{directory}/{0:016x}-{7:016x}.segment", f"{directory}/{sequence:016x}-{7:016x}.segment"):
        shutil.copyfile(manifest, path)
    wait_for("the sweep", lambda: topic.objects() == sorted([*before, foreign]))
    topic.produce(100).wait_offloaded().assert_whole()


def test_uploads_go_on_after_an_object_that_is_lost(cluster):
    topic = TieredTopic(cluster).produce(120).wait_offloaded()
    lost_until = topic.offset(LAST_TIERED) + 1
    wait_for("its records have left the disk", lambda: topic.segments(topic.leader())[0] >= lost_until)
    os.unlink(topic.objects(".segment")[-1])
    topic.produce(200).wait_offloaded()
    assert "the newest object in the bucket is damaged or missing" in topic.leader().log()
    topic.delete_records(lost_until)
    topic.assert_whole(lost_until)


def test_a_topic_that_is_deleted_while_the_store_is_away_leaves_it(cluster):
    """redpanda #10315"""
    old = TieredTopic(cluster).produce(200).wait_offloaded()
    with cluster.store_away():
        cluster.moldau("topics", "delete", old.name)
        new = TieredTopic(cluster, name=old.name)
    new.produce(180).wait_offloaded()
    wait_for("the old objects go", lambda: not old.objects())
    new.assert_whole()


def test_uploads_keep_to_their_rate_and_to_their_lag(cluster):
    topic = TieredTopic(cluster, configs={"remote.copy.lag.ms": 3600_000, "remote.copy.lag.bytes": 3 * SEGMENT_BYTES})
    broker = topic.leader()
    assert alter_configs(broker, BROKER_RESOURCE, "", {COPY_RATE: 1})[0] == 0
    topic.produce(400).assert_whole()
    assert topic.offset(LAST_TIERED) == -1
    assert alter_configs(broker, BROKER_RESOURCE, "", {COPY_RATE: 2**63 - 1})[0] == 0
    wait_for("the older segments are uploaded", lambda: topic.offset(LAST_TIERED) >= topic.end - 4 * PER_SEGMENT - 1)
    topic.assert_whole()
    assert (topic.end - topic.offset(LAST_TIERED)) * (VALUE_BYTES + 100) >= 3 * SEGMENT_BYTES
