"""Tiered partitions when leaders change, replicas are new, and the quorum goes back."""
import glob
import os
import re
import shutil
import struct
import time

import pytest

from harness.cluster import wait_for
from harness.health import wait_for_problem
from harness.kafka_schema import Connection, varint
from harness.tiered.replicas import SWEEPS, copy_quorum, move, restore_quorum
from harness.tiered.tiered_cluster import SEGMENT_BYTES
from harness.tiered.tiered_topic import EARLIEST, LAST_TIERED, LATEST, PER_SEGMENT, TieredTopic, alter_configs, value
from harness.txnwire import crc32c, first_error

REPLICATED_BYTES = "moldau_partition_append_bytes_total"
FOLLOWER_RATE = "follower.replication.throttled.rate"
BROKER_RESOURCE, INVALID_CONFIG = 4, 40


def produce_sequence(topic, producer_id, sequence, text):
    """One idempotent batch. Returns its offset."""
    record = b"\0\0\0\1" + varint(2 * len(text)) + text + b"\0"
    now = int(time.time() * 1000)
    covered = struct.pack(">hiqqqhii", 0, 0, now, now, producer_id, 0, sequence, 1) + varint(2 * len(record)) + record
    batch = struct.pack(">qiibI", 0, len(covered) + 9, -1, 2, crc32c(covered)) + covered

    def send():
        with Connection(topic.leader().address) as connection:
            response = connection.call("Produce", 9, transactional_id=None, acks=-1, timeout_ms=10000, topic_data=[
                {"name": topic.name, "partition_data": [{"index": 0, "records": batch}]}])
        return not first_error(response) and response["responses"][0]["partition_responses"]
    return wait_for("an acknowledgement", send)[0]["base_offset"]


def test_new_replicas_copy_only_the_tail_and_know_the_producers(tiered):
    cluster = tiered(brokers=3, settings=SWEEPS)
    topic = TieredTopic(cluster, replicas=1, configs={"local.retention.bytes": -2})
    assert produce_sequence(topic, 77, 0, value(0)) == 0
    topic.end = 1
    topic.produce(400).wait_uploaded()
    second, third = (broker for broker in cluster.brokers.values() if broker is not topic.leader())

    # The leader still has all on disk. The throttle keeps the replica from copying that before the store responds.
    topic.alter({"follower.replication.throttled.replicas": "*"})
    assert alter_configs(second, BROKER_RESOURCE, str(second.id), {FOLLOWER_RATE: 1_000_000})[0] == 0
    move(topic, [topic.leader().id, second.id])
    assert topic.segments(second)[0] > 400 - 2 * PER_SEGMENT and topic.segments(topic.leader())[0] == 0
    topic.alter({"local.retention.bytes": 1})
    topic.wait_offloaded([topic.leader(), second])
    move(topic, [third.id])
    assert third.metrics()[REPLICATED_BYTES] < 2 * SEGMENT_BYTES
    assert produce_sequence(topic, 77, 0, value(0)) == 0    # a retry of a batch that this broker never had
    assert topic.offset(LATEST) == topic.end
    topic.produce(150).wait_offloaded().assert_whole()


def test_leader_changes_and_restarts_keep_the_start_and_leave_no_overlap(tiered):
    """KAFKA-20732, 16511, 16890, 15351 and 15352. The limit is just above the log's size."""
    cluster = tiered(brokers=3, settings=SWEEPS)
    topic = TieredTopic(cluster, configs={"retention.bytes": 500 * 20_200, "local.retention.bytes": 3 * SEGMENT_BYTES})
    topic.produce(20)
    for _ in range(4):
        deposed = topic.leader()
        deposed.stop()
        topic.produce(30)
        deposed.wipe()                                      # so it rolls its segments at other offsets
        cluster.start().wait_in_sync(topic.name)
        topic.produce(90).wait_uploaded()
        assert topic.offset(EARLIEST) == 0
    topic.assert_whole()
    size = f'moldau_log_tier_bytes{{topic="{topic.name}",partition="0"}}'
    assert 0 < wait_for("the size", lambda: topic.leader().metrics().get(size)) < topic.end * 20_100

    oldest = topic.objects(".segment")[0]
    topic.delete_records(70)
    wait_for("the oldest object goes", lambda: not os.path.exists(oldest))
    for broker in cluster.brokers.values():
        broker.kill()
        shutil.rmtree(broker.run_dir)
    cluster.start().wait_in_sync(topic.name)
    topic.assert_whole(70)
    topic.alter({"retention.ms": 1})
    wait_for("all expires", lambda: topic.offset(EARLIEST) == topic.end and not topic.objects())


def test_the_tier_wins_an_unclean_election(tiered):
    """TIER-6, and without the store."""
    cluster = tiered(brokers=2, settings=SWEEPS)
    topic = TieredTopic(cluster, configs={"unclean.leader.election.enable": "true"}).produce(10)
    leader = topic.leader()
    stale = next(broker for broker in cluster.brokers.values() if broker is not leader)
    stale.stop()
    tier_end = topic.produce(200).wait_offloaded().offset(LAST_TIERED) + 1
    leader.kill()
    with cluster.store_away():
        stale.start()
        assert topic.offset(LATEST) == tier_end
        topic.end = tier_end
        topic.produce(5)
    cluster.start().wait_in_sync(topic.name)
    topic.produce(150).wait_offloaded(cluster.brokers.values()).assert_whole()


def test_a_quorum_from_an_old_copy_finds_the_newer_objects(tiered):
    """TIER-5: once with a manifest that is gone, and once from before the topic was tiered."""
    cluster = tiered(settings=SWEEPS)
    broker = cluster.brokers[1]
    topic = TieredTopic(cluster, configs={"remote.storage.enable": "false"})
    copy_quorum(cluster, "first")
    topic.alter({"remote.storage.enable": "true"})
    topic.produce(150).wait_offloaded()
    copy_quorum(cluster, "second")
    for copy in ("second", "first"):
        segments = topic.produce(150).wait_offloaded().objects(".segment")
        restore_quorum(cluster, copy)
        if copy == "first":
            wait_for_problem(cluster, "tier_not_enabled")
            assert topic.offset(EARLIEST) == 0
            topic.alter({"remote.storage.enable": "true"})
        topic.assert_whole()
        cluster.moldau("tier", "take-over")
        assert topic.objects(".segment") == segments
    assert broker.log().count("catalog was rebuilt") == 2
    topic.produce(150).wait_offloaded().assert_whole()


def test_a_quorum_from_a_time_with_tiering_turned_off_keeps_the_later_tier(tiered):
    cluster = tiered(settings=SWEEPS)
    topic = TieredTopic(cluster).produce(150).wait_offloaded()
    topic.alter({"remote.storage.enable": "false", "remote.log.delete.on.disable": "true"})
    wait_for("the tier is deleted", lambda: not topic.objects() and topic.offset(EARLIEST) > 0)
    start = topic.offset(EARLIEST)
    copy_quorum(cluster, "off")
    topic.alter({"remote.storage.enable": "true"})
    topic.produce(250).wait_offloaded()
    restore_quorum(cluster, "off")
    wait_for("the advice", lambda: "set remote.storage.enable=true again" in cluster.brokers[1].log())
    cluster.moldau("tier", "take-over")
    wait_for_problem(cluster, "tier_not_enabled")
    topic.alter({"remote.storage.enable": "true"})
    topic.assert_whole(start)


def test_a_lost_manifest_is_made_again_from_the_segments(tiered):
    cluster = tiered(settings=SWEEPS)
    topic = TieredTopic(cluster).produce(250).wait_offloaded()
    broker = topic.leader()
    wait_for("one manifest", lambda: len(topic.objects(".manifest")) == 1)
    os.truncate(topic.objects(".manifest")[0], 10)
    wait_for("the sweep finds it", lambda: "was rebuilt from the segments" in broker.log())

    broker.stop()
    for path in (*topic.objects(".manifest"), topic.objects(".segment")[0]):
        os.unlink(path)
    broker.start()
    message = wait_for_problem(cluster, "tier_records_unreadable")["message"]
    start = int(re.search(r"offsets 0 to (\d+)", message)[1]) + 1
    assert start <= PER_SEGMENT and topic.read(start)[0][0] == start
    topic.delete_records(start)
    topic.produce(100).wait_offloaded().assert_whole(start)


def test_missing_segment_files_cost_no_tiered_record(tiered):
    cluster = tiered(settings=SWEEPS)
    topic = TieredTopic(cluster).produce(150).wait_offloaded()
    broker, tier_end = topic.leader(), topic.offset(LAST_TIERED) + 1
    topic.alter({"remote.log.copy.disable": "true", "local.retention.bytes": -2})
    topic.produce(200)
    broker.stop()
    bases = topic.segments(broker)
    for path in (path for base in bases[:-2] for path in glob.glob(f"{broker.log_dir}/{topic.name}-0/{base:020}.*")):
        os.unlink(path)
    broker.start()
    assert f"{tier_end} to {bases[-2] - 1}" in wait_for_problem(cluster, "tier_records_unreadable")["message"]
    cluster.moldau("tier", "accept-loss", topic.name)
    assert [offset for offset, _ in topic.read(0)] == [*range(tier_end), *range(bases[-2], topic.end)]


@pytest.mark.parametrize("position", [0, 1, -1], ids=["oldest", "middle", "newest"])
def test_a_segment_that_is_missing_after_a_power_loss_is_copied_again(tiered, position):
    cluster = tiered(brokers=2, settings=SWEEPS)
    topic = TieredTopic(cluster, replicas=2).produce(150).wait_offloaded(cluster.brokers.values())
    # A segment that local retention is about to remove may be missing without any damage.
    wait_for("no tiered segment is on disk", lambda: topic.segments(topic.leader())[0] > topic.offset(LAST_TIERED), 60)
    topic.alter({"remote.log.copy.disable": "true", "local.retention.bytes": -2})
    topic.produce(160)
    broker = topic.leader()
    broker.lose_power()
    os.unlink(f"{broker.log_dir}/{topic.name}-0/{topic.segments(broker)[position]:020}.log")
    broker.start()
    wait_for("the replica is set aside", lambda: "damaged replica was set aside" in broker.log(), 60)
    cluster.wait_in_sync(topic.name)
    topic.leader().stop()
    assert topic.leader() is broker and topic.offset(EARLIEST) == 0
    assert topic.read(0) == [(offset, value(offset)) for offset in range(topic.end)]


def test_a_power_loss_during_local_retention_is_no_damage(tiered):
    """Retention has moved the local start past the oldest segment, which is missing after the power loss."""
    cluster = tiered(brokers=2, settings=SWEEPS)
    topic = TieredTopic(cluster, replicas=2, configs={"local.retention.bytes": -2}).produce(150).wait_uploaded()
    broker = topic.leader()
    folder = f"{broker.log_dir}/{topic.name}-0"
    broker.lose_power()
    oldest, following = topic.segments(broker)[:2]
    open(f"{folder}/{following:020}.tiered", "x").close()
    os.unlink(f"{folder}/{oldest:020}.log")
    broker.start()
    cluster.wait_in_sync(topic.name)
    topic.leader().stop()
    assert topic.leader() is broker and topic.offset(EARLIEST) == 0
    assert topic.read(0) == [(offset, value(offset)) for offset in range(topic.end)]
    assert "damaged replica was set aside" not in broker.log()


def test_a_broker_without_a_store_blocks_enabling_and_loses_nothing(tiered):
    cluster = tiered(brokers=2, settings=SWEEPS)
    topic = TieredTopic(cluster).produce(200).wait_offloaded(cluster.brokers.values())
    able = topic.leader()
    unable = next(broker for broker in cluster.brokers.values() if broker is not able)
    unable.stop()
    unable.settings["remote.log.storage.system.enable"] = "false"
    cluster.start().wait_in_sync(topic.name)
    with Connection(able.address) as connection:
        refusal = connection.call("CreateTopics", 7, timeout_ms=10000, topics=[
            {"name": "new", "num_partitions": 1, "replication_factor": 1,
             "configs": [{"name": "remote.storage.enable", "value": "true"}]}])["topics"][0]
    assert refusal["error_code"] == INVALID_CONFIG
    assert f"Broker {unable.id} has no tiered storage bucket" in refusal["error_message"]

    able.stop()
    topic.produce(150)
    assert topic.offset(EARLIEST) == 0
    assert unable.metrics()["moldau_tier_partitions_without_store"] == 1
    cluster.start().wait_in_sync(topic.name)
    unable.stop()
    topic.wait_offloaded().assert_whole()


def test_a_broker_with_another_store_keeps_its_segments(tiered):
    cluster = tiered(brokers=2, settings=SWEEPS)
    topic = TieredTopic(cluster)
    leader = topic.leader()
    other = next(broker for broker in cluster.brokers.values() if broker is not leader)
    other.stop()
    wait_for("the first claim", lambda: cluster.objects(".claim"))
    other.settings["rsm.config.key.prefix"] = "mistake/"
    cluster.start().wait_in_sync(topic.name)
    topic.produce(250).wait_offloaded()
    wait_for("the metric", lambda: other.metrics()["moldau_tier_partitions_without_store"] == 1)
    assert wait_for_problem(cluster, "tier_store_unclaimed")["number"] == other.id
    leader.kill()
    assert topic.segments(other)[0] == 0
    topic.assert_whole()


def test_the_leader_serves_the_zone_of_a_follower_that_has_lost_the_store(tiered):
    cluster = tiered(brokers=2)
    topic = TieredTopic(cluster)
    follower = next(broker for broker in cluster.brokers.values() if broker is not topic.leader())
    mount = follower.settings["rsm.config.storage.root"] = f"{cluster.dir}/mount"
    os.symlink(cluster.store, mount)
    follower.stop()
    cluster.start().wait_in_sync(topic.name)
    topic.produce(250).wait_offloaded(cluster.brokers.values())
    os.unlink(mount)
    records = topic.read(0, {"client.rack": follower.rack})
    assert records == [(offset, value(offset)) for offset in range(250)]
    assert follower.metrics()["kafka_server_brokertopicmetrics_remotefetcherrors_total"] > 0


def test_a_new_replica_starts_although_the_last_object_is_damaged(tiered):
    cluster = tiered(brokers=2)
    topic = TieredTopic(cluster).produce(3 * PER_SEGMENT).wait_offloaded(cluster.serving())
    end = topic.offset(LAST_TIERED) + 1
    wait_for("the leader cannot upload the last object again", lambda: topic.segments(topic.leader())[0] == end, 60)
    os.truncate(topic.objects(".segment")[-1], 1000)
    follower = next(broker for broker in cluster.serving() if broker is not topic.leader())
    follower.stop()
    follower.wipe()
    follower.start()
    cluster.wait_in_sync(topic.name)
    assert topic.segments(follower)[0] == end
    assert "the newest object in the bucket is damaged or missing" in follower.log()
