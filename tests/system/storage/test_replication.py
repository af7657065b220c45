"""Replication and failover, with librdkafka's default settings."""
import glob
import os
import signal
import time

from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition

from harness import health
from harness.cluster import children, wait_for
from harness.kafka_schema import Connection
from harness.logins import librdkafka
from harness.records import (
    SteadyProducer,
    metadata,
    numbered,
    read,
    read_messages,
    send,
    wait_for_equal_logs,
    wait_to_read,
)
from harness.timing import scaled


def wait_for_isr(cluster, topic, *brokers):
    wanted = sorted(broker.id for broker in brokers)
    wait_for(f"the ISR is {wanted}", lambda: [sorted(p["isr"]) for p in cluster.partitions(topic)] == [wanted])


def followers(cluster, leader):
    return [broker for broker in cluster.brokers.values() if broker is not leader]


def test_no_record_is_lost_when_brokers_are_killed_frozen_stopped_and_wiped(replicated):
    cluster = replicated(settings={"leader.imbalance.check.interval.seconds": 1})
    cluster.create_topic("t", partitions=6)
    producer = SteadyProducer(cluster, "t", 6)
    one, two, three = cluster.brokers.values()

    def lose_volume():
        three.kill()
        three.wipe()

    for fail, recover in [(one.kill, one.start), (two.freeze, two.thaw), (one.stop, one.start),
                          (lose_volume, three.start), (lambda: two.kill_role("fetcher"), lambda: None),
                          (lambda: two.kill_role("agent"), lambda: None)]:
        producer.wait_for_progress()
        fail()
        producer.wait_for_progress()
        recover()
        wait_for("all brokers are listed", lambda: all(cluster.partitions("t", b) for b in cluster.serving()))
        cluster.wait_in_sync("t")
    wait_for("preferred leaders", lambda: all(p["leader"] == p["replicas"][0] for p in cluster.partitions("t")))
    sent = producer.finish()
    wait_to_read(cluster, "t", sent)
    wait_for_equal_logs(cluster, "t", 6)


def test_a_stalled_fetcher_holds_up_only_its_own_partitions(replicated):
    cluster = replicated(brokers=2, settings={"num.replica.fetchers": 3, "process.hang.timeout.ms": 60000})
    cluster.create_topic("t", partitions=12, configs={"min.insync.replicas": 2})
    cluster.wait_in_sync("t")
    follower = cluster.brokers[2]
    followed = {i for i, p in enumerate(cluster.partitions("t")) if p["leader"] != follower.id}
    fetchers = [pid for pid, command in children(follower.process.pid).items() if "--role fetcher" in command]
    assert len(fetchers) == 3
    producer, acknowledged = Producer({**librdkafka(cluster.bootstrap), "enable.idempotence": True}), []

    def has_acknowledged(count):
        producer.poll(0.05)
        return len(acknowledged) >= count

    def log_bytes(partition):
        return sum(map(os.path.getsize, glob.glob(f"{follower.log_dir}/t-{partition}/*.log")))

    os.kill(fetchers[1], signal.SIGSTOP)
    try:
        for partition in followed:
            producer.produce("t", b"x", partition=partition, on_delivery=lambda error, _: acknowledged.append(error))
        wait_for("the other fetchers copy", lambda: producer.poll(0.05) >= 0 and any(map(log_bytes, followed)))
        assert not all(map(log_bytes, followed))
    finally:
        os.kill(fetchers[1], signal.SIGCONT)
    wait_for("all records are acknowledged", lambda: has_acknowledged(len(followed)), 60)
    assert not any(acknowledged)
    follower.kill_role("fetcher")
    steady = SteadyProducer(cluster, "t", 12)
    steady.wait_for_progress()
    steady.finish()
    wait_for_equal_logs(cluster, "t", 12)


def test_writes_stop_below_min_insync_replicas_and_only_an_eligible_replica_leads(replicated):
    cluster = replicated()
    cluster.create_topic("t")
    leader = cluster.leader("t")
    stale, eligible = followers(cluster, leader)
    stale.kill()
    wait_for_isr(cluster, "t", leader, eligible)
    assert send(cluster, "t", numbered(0, 100)) == [None] * 100
    eligible.kill()
    wait_for_isr(cluster, "t", leader)
    assert send(cluster, "t", numbered(0, 1), retries=0)[0].code() == KafkaError.NOT_ENOUGH_REPLICAS
    assert send(cluster, "t", [(None, b"never committed")], acks=1) == [None]
    leader.kill()
    stale.start()
    wait_for("no leader", lambda: [p["leader"] for p in cluster.partitions("t")] == [-1])
    eligible.start()
    wait_for_isr(cluster, "t", stale, eligible)
    assert send(cluster, "t", numbered(100, 200)) == [None] * 100
    leader.start()
    cluster.wait_in_sync("t")
    wait_for_equal_logs(cluster, "t")
    wait_for("the truncation is logged", lambda: "replica truncated" in leader.log())
    wait_to_read(cluster, "t", {0: [value for _, value in numbered(0, 200)]})


def test_an_empty_directory_is_not_taken_for_the_last_copy(replicated):
    cluster = replicated(brokers=1)
    broker = cluster.brokers[1]
    cluster.create_topic("t")
    assert send(cluster, "t", numbered(0, 10)) == [None] * 10
    broker.stop()
    os.rename(broker.log_dir, broker.log_dir + ".unmounted")
    broker.start()
    wait_for("the message", lambda: "moldau brokers accept-loss 1" in broker.log())
    assert f"log.dirs={broker.log_dir} " in broker.log()
    wait_for("no leader", lambda: [p["leader"] for p in cluster.partitions("t")] == [-1])
    assert health.wait_for_problem(cluster, "partition_copy_missing")["name"] == "t"
    broker.stop()
    broker.wipe()
    os.rename(broker.log_dir + ".unmounted", broker.log_dir)
    broker.start()
    cluster.leader("t")
    wait_to_read(cluster, "t", {0: [value for _, value in numbered(0, 10)]})


def test_an_isolated_leader_stops_acknowledging(replicated):
    cluster = replicated()
    cluster.create_topic("t")
    leader = cluster.leader("t")
    node = cluster.quorum.alive()[0]
    settings = {**librdkafka(leader.address), "acks": 1, "message.timeout.ms": 1000}
    node.kill()
    time.sleep(2)  # longer than the session timeout
    assert send(cluster, "t", numbered(0, 10)) == [None] * 10  # followers vouch for the leader
    assert len(metadata(leader)["brokers"]) == 3
    health.wait_for_metric(leader, "broker_without_quorum")
    for follower in followers(cluster, leader):
        follower.freeze()
    wait_for("a refusal", lambda: send(cluster, "t", numbered(0, 1), **settings)[0] is not None)
    # Its metadata may be out of date, and clients would keep asking it for as long as it responds.
    wait_for("Metadata is refused", lambda: metadata(leader) is None)
    with Connection(leader.address) as connection:      # so may its end offsets
        topics = [{"name": "t", "partitions": [{"partition_index": 0, "timestamp": -1}]}]
        assert connection.call("ListOffsets", 8, replica_id=-1, topics=topics) is None
    health.wait_for_metric(leader, "broker_isolated")
    node.start()
    for follower in followers(cluster, leader):
        follower.thaw()
    assert send(cluster, "t", numbered(10, 20)) == [None] * 10
    cluster.wait_in_sync("t")


def test_a_consumer_reads_from_the_follower_in_its_zone(replicated):
    cluster = replicated()
    cluster.create_topic("t")
    follower = followers(cluster, cluster.leader("t"))[0]
    consumer = Consumer({**librdkafka(cluster.bootstrap), "group.id": "g", "client.rack": follower.rack})
    consumer.assign([TopicPartition("t", 0, 0)])
    for n in range(5):
        assert send(cluster, "t", numbered(n, n + 1)) == [None]
        assert consumer.poll(30).value() == b"%d" % n
    consumer.close()
    assert sum(value for name, value in follower.metrics().items() if "bytesout" in name.lower().replace("_", "")) > 0


def test_a_new_replica_copies_a_compacted_log_and_one_whose_start_was_deleted(replicated):
    cluster = replicated(settings={"log.cleaner.backoff.ms": 100, "log.retention.check.interval.ms": 500})
    cluster.create_topic("compacted", configs={"cleanup.policy": "compact", "segment.ms": 100,
                                               "min.cleanable.dirty.ratio": 0.01})
    cluster.create_topic("short", configs={"segment.bytes": 1 << 20, "retention.bytes": 1 << 20})
    for batch in range(6):
        assert not any(send(cluster, "compacted", [(b"%d" % (batch % 2 * batch), b"%d" % batch)]))
    assert not any(send(cluster, "short", [(None, b"%d" % n + b"x" * 10_000) for n in range(500)]))
    wait_for("compaction", lambda: read(cluster, "compacted") == {0: [b"1", b"3", b"4", b"5"]}, 60)
    first_segment = f"short-0/{0:020}.log"
    wait_for("retention", lambda: all(not os.path.exists(f"{b.log_dir}/{first_segment}") for b in cluster.serving()))
    new = cluster.brokers[1]
    new.kill()
    new.wipe()
    new.start()
    cluster.wait_in_sync("compacted")
    cluster.wait_in_sync("short")
    for other in followers(cluster, new):
        other.stop()
    new.stop()  # so that what is read has been through a recovery
    new.start()
    assert cluster.leader("compacted") is new and cluster.leader("short") is new
    messages = read_messages(cluster, "compacted", **librdkafka(new.address))[0]
    assert [(m.offset(), m.value()) for m in messages] == [(1, b"1"), (3, b"3"), (4, b"4"), (5, b"5")]
    messages = read_messages(cluster, "short", **librdkafka(new.address))[0]
    assert messages[0].offset() > 0 and messages[-1].offset() == 499
    assert all(m.value().startswith(b"%dx" % m.offset()) for m in messages)


def test_committed_offsets_gain_replicas_and_survive_their_coordinator(replicated):
    cluster = replicated(brokers=1, settings={"offsets.topic.num.partitions": 3})
    cluster.create_topic("t")

    def member():
        return Consumer({**librdkafka(cluster.bootstrap), "group.id": "g", "enable.auto.commit": False})

    first = member()
    first.commit(offsets=[TopicPartition("t", 0, 7)], asynchronous=False)
    first.close()
    cluster.add_broker()
    cluster.add_broker()
    wait_for("three replicas", lambda: [len(p["isr"]) for p in cluster.partitions("__consumer_offsets")] == [3] * 3)
    cluster.brokers[1].kill()
    second = member()
    assert second.committed([TopicPartition("t", 0)], timeout=scaled(60))[0].offset == 7
    second.commit(offsets=[TopicPartition("t", 0, 8)], asynchronous=False)
    second.close()


def test_a_broker_that_is_briefly_away_stays_in_metadata(replicated):
    cluster = replicated()
    cluster.create_topic("t", partitions=3)
    away, other = cluster.brokers[1], cluster.brokers[2]

    def listed():
        with Connection(other.address) as connection:
            connection.call("ApiVersions", 3, client_software_name="librdkafka", client_software_version="2.0.2")
            return [broker["node_id"] for broker in connection.call("Metadata", 9, topics=[{"name": "t"}])["brokers"]]

    def leaders():
        return {p["leader_id"] for p in metadata(other)["topics"][0]["partitions"]}

    away.kill()
    wait_for("the others lead", lambda: leaders() <= {2, 3})
    assert listed() == [1, 2, 3] and metadata(other)["controller_id"] == 2
    assert [broker["node_id"] for broker in metadata(other)["brokers"]] == [2, 3], "only librdkafka needs it"
    with Connection(other.address) as connection:
        assert [broker["broker_id"] for broker in connection.call("DescribeCluster", 0)["brokers"]] == [2, 3]
    assert "broker 1 is down" in cluster.moldau("health", check=False).stdout
    assert "no running broker" in cluster.moldau("configs", "describe", "--broker", "1", check=False).stderr
    cluster.moldau("groups", "list", "--timeout", "3")
    other.kill_role("worker")
    wait_for("a new worker lists it too", lambda: (metadata(other) or {}).get("brokers") and listed() == [1, 2, 3])
    wait_for("it leaves the list", lambda: listed() == [2, 3], 60)
