"""Moves and compacts the replicas of a ReplicatedCluster."""

import struct

from harness.cluster import wait_for
from harness.kafka_schema import shared_connection
from harness.records import log_bytes, send

SETTINGS = {"log.cleaner.backoff.ms": 100, "log.retention.check.interval.ms": 200, "offsets.topic.num.partitions": 3,
            "transaction.state.log.num.partitions": 3, "replica.lag.time.max.ms": 2000}
COMPACTED = {"cleanup.policy": "compact", "segment.ms": 100, "min.cleanable.dirty.ratio": 0.001}


def call(broker, api, version, **request):
    with shared_connection(broker.address) as connection:
        return connection.call(api, version, **request)


def assign(cluster, topic, replicas, partition=0):
    response = call(cluster.serving()[0], "AlterPartitionReassignments", 0, timeout_ms=20000,
                    topics=[{"name": topic, "partitions": [{"partition_index": partition, "replicas": replicas}]}])
    assert response["responses"][0]["partitions"][0]["error_code"] == 0


def move(cluster, topic, replicas):
    """Until exactly these are in sync, and the first one leads."""
    assign(cluster, topic, replicas)

    def done():
        call(cluster.serving()[0], "ElectLeaders", 1, topic_partitions=None, timeout_ms=5000)
        views = [cluster.partitions(topic, via)[0] for via in cluster.serving()]
        return all(p["leader"] == replicas[0] and p["replicas"] == replicas and sorted(p["isr"]) == sorted(replicas)
                   for p in views)
    wait_for(f"{topic} is on {replicas}", done, 60)


def stored_batches(broker, topic):
    """The base offsets of the batches that have records; None while compaction replaces files."""
    data, found = log_bytes(broker, topic), set()
    while data and len(data) >= 61:
        base, size, records = struct.unpack(">qi45xi", data[:61])
        found |= {base} if records else set()
        data = data[12 + size:]
    return None if data is None else found


def compact_away(cluster, topic, offsets):
    """Writes another key until the leader has no record at these offsets."""
    def gone():
        assert not any(send(cluster, topic, [(b"filler", b"v")]))
        stored = stored_batches(cluster.leader(topic), topic)
        return stored and not stored & set(offsets)
    wait_for("compaction", gone, 120)
