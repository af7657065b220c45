"""Replication where it meets DeleteRecords, compaction, transactions, throttles, deleted topics and a full disk."""
import glob
import json
import os
import shutil
import subprocess

import pytest
from confluent_kafka import Producer

from harness import health
from harness.cluster import wait_for
from harness.full_disk import fill
from harness.logins import librdkafka
from harness.records import numbered, read, read_messages, send
from harness.replicas import COMPACTED, SETTINGS, assign, call, compact_away, move, stored_batches
from harness.replicated import ReplicatedCluster
from harness.timing import scaled

OFFSET_OUT_OF_RANGE, NOT_LEADER_OR_FOLLOWER, REQUEST_TIMED_OUT = 1, 6, 7


@pytest.fixture(name="cluster")
def cluster_fixture(replicated):
    return replicated(brokers=3, settings=SETTINGS)


def delete_records(cluster, topic, offset):
    def deleted():
        response = call(cluster.leader(topic), "DeleteRecords", 1, timeout_ms=5000,
                        topics=[{"name": topic, "partitions": [{"partition_index": 0, "offset": offset}]}])
        return response["topics"][0]["partitions"][0]["low_watermark"] == offset
    wait_for("DeleteRecords", deleted, 60)


def list_offset(cluster, topic, timestamp, isolation_level=0):
    response = call(cluster.leader(topic), "ListOffsets", 2, replica_id=-1, isolation_level=isolation_level,
                    topics=[{"name": topic, "partitions": [{"partition_index": 0, "timestamp": timestamp}]}])
    return response["topics"][0]["partitions"][0]["offset"]


def transactional(cluster):
    producer = Producer({**librdkafka(cluster.bootstrap), "transactional.id": "app"})
    producer.init_transactions(scaled(60))
    return producer


def test_replicas_begin_at_a_log_start_inside_a_batch(cluster):
    for topic, replicas in ("away", [1, 2, 3]), ("moved", [1, 2]):
        cluster.create_topic(topic)
        move(cluster, topic, replicas)
    cluster.brokers[3].stop()
    for topic in "away", "moved":
        assert not any(send(cluster, topic, numbered(0, 100), **{"linger.ms": 500, "batch.num.messages": 100}))
        assert 50 not in stored_batches(cluster.brokers[1], topic)
        delete_records(cluster, topic, 50)
    cluster.brokers[3].start()
    for topic, replicas in ("away", [3, 1, 2]), ("moved", [3, 1]):
        move(cluster, topic, replicas)
        wait_for("the log start", lambda topic=topic: list_offset(cluster, topic, -2) == 50)
        assert read(cluster, topic) == {0: [b"%d" % n for n in range(50, 100)]}
    assert cluster.brokers[3].log().count("replica restarts at") <= 8


def test_deleted_keys_and_aborted_records_do_not_return_with_a_follower(cluster):
    cluster.create_topic("t", configs={**COMPACTED, "delete.retention.ms": 100})
    move(cluster, "t", [1, 2, 3])
    producer = transactional(cluster)
    assert not any(send(cluster, "t", [(b"deleted", b"v")]))
    producer.begin_transaction()
    producer.produce("t", b"v", b"aborted", partition=0)
    assert producer.flush(60) == 0
    cluster.brokers[3].stop()
    shutil.copytree(cluster.brokers[3].log_dir, f"{cluster.dir}/copy")
    cluster.brokers[3].start()          # nothing is purged while it is away, so it will return with that copy
    producer.abort_transaction(60)
    wait_for("the marker", lambda: list_offset(cluster, "t", -1) == 3, 60)
    assert not any(send(cluster, "t", [(b"deleted", None)]))
    producer.begin_transaction()
    for _ in range(5):      # compaction keeps the headers of a producer's last five batches, and their markers
        producer.produce("t", b"v", b"committed", partition=0)
        assert producer.flush(60) == 0
    producer.commit_transaction(60)
    compact_away(cluster, "t", range(4))
    cluster.brokers[1].stop()           # what it has purged is not forgotten
    cluster.brokers[1].start()
    cluster.brokers[3].stop()
    cluster.brokers[3].wipe()
    shutil.move(f"{cluster.dir}/copy", cluster.brokers[3].log_dir)
    shutil.rmtree(cluster.brokers[3].run_dir, ignore_errors=True)
    cluster.brokers[3].start()
    move(cluster, "t", [3, 1, 2])
    state = {m.key(): m.value() for m in read_messages(cluster, "t")[0]}
    assert {key for key, value in state.items() if value} == {b"committed", b"filler"}


def test_a_tombstone_stays_until_every_replica_has_lost_the_value(cluster):
    """A consumer reads the value from broker 3, which has not compacted, and goes on at the leader."""
    cluster.create_topic("t", configs={**COMPACTED, "delete.retention.ms": 100})
    move(cluster, "t", [1, 2, 3])
    assert not any(send(cluster, "t", [(b"deleted", b"v")]) + send(cluster, "t", [(b"other", b"v")]))
    late = cluster.brokers[3]
    late.stop()
    late.settings["log.cleaner.backoff.ms"] = 3_600_000
    late.start()
    cluster.wait_in_sync("t")
    assert not any(send(cluster, "t", [(b"deleted", None)]))
    compact_away(cluster, "t", [0])

    def find_warning():
        assert not any(send(cluster, "t", [(b"filler", b"v")]))
        return next((p for p in health.report(cluster)["details"] if p["code"] == "tombstones_kept"), None)
    assert "t-0 keeps its tombstones, because broker 3" in wait_for("a warning", find_warning, 90)["message"]
    assert 0 in wait_for("the follower's log", lambda: stored_batches(late, "t"))
    for broker in cluster.brokers[1], cluster.brokers[2]:
        assert 2 in wait_for("the log", lambda broker=broker: stored_batches(broker, "t"))

    late.stop()                         # a replica that is down counts too
    for _ in range(10):
        find_warning()
    assert 2 in wait_for("the log", lambda: stored_batches(cluster.brokers[1], "t"))
    late.settings["log.cleaner.backoff.ms"] = 100
    late.start()
    compact_away(cluster, "t", [2])
    assert 0 not in wait_for("the follower's log", lambda: stored_batches(late, "t"))
    health.wait_until_gone(cluster, "tombstones_kept")


def test_a_replica_that_was_moved_away_while_its_broker_was_down_can_come_back(cluster):
    cluster.create_topic("t")
    move(cluster, "t", [1, 2, 3])
    assert not any(send(cluster, "t", numbered(0, 10)))
    broker = cluster.brokers[3]
    broker.stop()
    move(cluster, "t", [1, 2])
    broker.start()
    for stray in wait_for("the replica is set aside", lambda: glob.glob(f"{broker.log_dir}/*-stray")):
        shutil.rmtree(stray)
    broker.stop()
    broker.start()
    move(cluster, "t", [3, 1, 2])
    assert read(cluster, "t") == {0: [b"%d" % n for n in range(10)]}
    assert "damaged" not in broker.log() and not glob.glob(f"{broker.log_dir}/*-damaged")


def test_a_follower_returns_to_a_leader_that_was_filled_from_a_compacted_log(cluster):
    cluster.create_topic("t", configs={**COMPACTED, "min.insync.replicas": 1})
    move(cluster, "t", [1, 2, 3])
    assert not any(send(cluster, "t", [(b"first", b"v")]))
    move(cluster, "t", [2, 1, 3])
    for _ in range(2):
        assert not any(send(cluster, "t", [(b"filler", b"v")]))
    cluster.brokers[3].stop()
    assert not any(send(cluster, "t", [(b"filler", b"v")]))
    compact_away(cluster, "t", range(1, 4))
    cluster.brokers[1].stop()
    cluster.brokers[1].wipe()
    cluster.brokers[1].start()
    wait_for("broker 1 is in sync", lambda: 1 in cluster.partitions("t", cluster.brokers[2])[0]["isr"], 60)
    cluster.brokers[2].stop()
    cluster.brokers[3].start()
    wait_for("broker 3 is in sync", lambda: sorted(cluster.partitions("t")[0]["isr"]) == [1, 3], 60)
    assert "cannot be stored" not in cluster.brokers[3].log()


def test_transactions_meet_deleted_records_and_a_throttled_change_of_the_replication_factor(cluster):
    cluster.create_topic("t", replicas=1, configs={"min.insync.replicas": 2,
                                                   "follower.replication.throttled.replicas": "*"})
    leader = cluster.leader("t")
    producer = transactional(cluster)
    producer.begin_transaction()
    for value in b"deleted", b"kept":
        producer.produce("t", value, partition=0)
        assert producer.flush(60) == 0
    delete_records(cluster, "t", 1)
    assert list_offset(cluster, "t", -1, isolation_level=1) == 1
    producer.commit_transaction(60)
    wait_for("the committed record", lambda: read(cluster, "t") == {0: [b"kept"]}, 60)

    assert not any(send(cluster, "t", [(None, bytes(100000))] * 50))
    cluster.moldau("configs", "set", "--broker-defaults", "follower.replication.throttled.rate=1")
    others = [i for i in cluster.brokers if i != leader.id]
    assign(cluster, "t", [leader.id, *others])
    for _ in range(3):
        producer.begin_transaction()
        producer.produce("t", b"during", partition=0)
        producer.commit_transaction(60)
    assert cluster.partitions("t")[0]["isr"] == [leader.id]

    def problems():
        return json.loads(cluster.moldau("health", "--output", "json", check=False).stdout)["problems"]
    follower = cluster.brokers[others[0]]
    wait_for("a line of health", lambda: any(f"t-0 on broker {follower.id} has made no progress" in line
                                             and "it is throttled" in line for line in problems()), 60)
    assert "replica_stalled" in health.codes(cluster)
    assert follower.metrics()["moldau_replication_stalled_replicas"] == 1
    assert "a replica is not in sync and makes no progress" in follower.log()
    cluster.moldau("configs", "reset", "--broker-defaults", "follower.replication.throttled.rate")
    cluster.wait_in_sync("t", 40)       # less than what was owed at the old rate
    wait_for("no stalled replica", lambda: follower.metrics()["moldau_replication_stalled_replicas"] == 0)


def test_a_topic_that_is_deleted_while_a_broker_is_stopped_leaves_its_disk(cluster):
    for topic in "gone", "again":
        cluster.create_topic(topic)
        assert not any(send(cluster, topic, numbered(0, 10)))
    broker = cluster.brokers[3]
    broker.stop()
    for topic in "gone", "again":
        cluster.moldau("topics", "delete", topic)
    cluster.create_topic("again", replicas=2)
    assign(cluster, "again", [1, 2, 3])
    broker.start()
    cluster.wait_in_sync("again")
    wait_for("only the new topic is left",
             lambda: [os.path.basename(d) for d in glob.glob(f"{broker.log_dir}/[ag]*")] == ["again-0"], 60)
    assert "were set aside" not in broker.log()


def test_a_broker_with_a_full_disk_gives_way_and_returns(tmp_path):
    cluster = ReplicatedCluster(3, settings={**SETTINGS, "replica.lag.time.max.ms": 600000})
    broker = cluster.brokers[2]
    broker.log_dir = broker.settings["log.dirs"] = str(tmp_path)
    if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=96m", "tmpfs", tmp_path], check=False).returncode != 0:
        cluster.kill_all()
        pytest.skip("no tmpfs can be mounted here")
    try:
        cluster.start()
        for topic, replicas in ("led", [2, 1, 3]), ("followed", [1, 2, 3]):
            cluster.create_topic(topic)
            move(cluster, topic, replicas)
        filler = fill(tmp_path)
        for topic in "led", "followed":
            assert not any(send(cluster, topic, [(None, bytes(100000))] * 5, **{"enable.idempotence": True}))
            wait_for("it leaves the ISR", lambda topic=topic: sorted(cluster.partitions(topic)[0]["isr"]) == [1, 3])
        assert broker.metrics()["moldau_disk_full"] == 1
        assert "the disk of broker 2 is full" in cluster.moldau("health", check=False).stdout
        filler.unlink()
        move(cluster, "led", [2, 1, 3])
        cluster.wait_in_sync("followed")
        assert len(read(cluster, "led")[0]) == 5
        cluster.finish()
    finally:
        cluster.kill_all()
        subprocess.run(["umount", "-l", tmp_path], check=True)


def test_a_new_leader_deletes_records_only_once_it_knows_its_high_watermark(replicated):
    cluster = replicated(brokers=3)
    cluster.create_topic("t")
    move(cluster, "t", [1, 2, 3])
    assign(cluster, "t", [2, 1, 3])
    assert not any(send(cluster, "t", [(b"key", b"value")] * 3))
    # Broker 2 has not been told the high watermark yet, and as the leader it cannot raise it without broker 3.
    cluster.brokers[3].freeze()
    call(cluster.brokers[1], "ElectLeaders", 1, topic_partitions=None, timeout_ms=5000)

    def delete(offset, timeout_ms):
        response = call(cluster.leader("t"), "DeleteRecords", 1, timeout_ms=timeout_ms,
                        topics=[{"name": "t", "partitions": [{"partition_index": 0, "offset": offset}]}])
        result = response["topics"][0]["partitions"][0]
        return None if result["error_code"] == NOT_LEADER_OR_FOLLOWER else result

    for offset in -1, 3:
        result = wait_for("a leader responds", lambda offset=offset: delete(offset, 100))
        assert result["error_code"] == REQUEST_TIMED_OUT or result["low_watermark"] == 3, result
    cluster.brokers[3].thaw()
    assert wait_for("a leader responds", lambda: delete(-1, 30000))["low_watermark"] == 3
    assert wait_for("a leader responds", lambda: delete(4, 30000))["error_code"] == OFFSET_OUT_OF_RANGE
