"""What the size settings allow works with every codec: produce, fetch, search by time, and in __consumer_offsets."""
import os
import time

import pytest

from harness.cluster import Cluster, wait_for
from harness.kafka_schema import Connection
from harness.timing import scaled

ck = pytest.importorskip("confluent_kafka")

MIB = 1 << 20


@pytest.fixture(name="cluster", scope="module")
def cluster_fixture():
    c = Cluster("--set", f"message.max.bytes={100 * MIB}", "--set", "offsets.topic.compression.codec=3",
                "--set", "offsets.topic.num.partitions=1", "--set", "group.initial.rebalance.delay.ms=0",
                "--set", f"groups.memory.bytes={512 * MIB}").start()
    yield c
    c.finish()


def produce(cluster, topic, codec, value):
    """The delivery error, or None."""
    errors = []
    p = ck.Producer({"bootstrap.servers": cluster.bootstrap, "compression.type": codec, "message.max.bytes": 200 * MIB})
    p.produce(topic, value=value, timestamp=int(time.time() * 1000), on_delivery=lambda e, _: errors.append(e))
    assert p.flush(scaled(60)) == 0
    return errors[0]


@pytest.mark.parametrize("codec", ["none", "gzip", "snappy", "lz4", "zstd"])
def test_a_large_record_with_each_codec(cluster, codec):
    value = os.urandom(512).hex().encode() * (19 << 10)
    cluster.moldau("topics", "create", codec, "--partitions", "1")
    assert produce(cluster, codec, codec, value) is None
    c = ck.Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "none", "enable.auto.commit": False})
    assert c.offsets_for_times([ck.TopicPartition(codec, 0, 1)], 30)[0].offset == 0
    c.close()
    assert cluster.moldau("consume", codec, "--from-beginning", "--count", "1").stdout == value.decode() + "\n"


def test_the_limit_for_decompressed_records_can_be_reached(cluster):
    cluster.moldau("topics", "create", "zeros", "--partitions", "1", "--config", f"max.message.bytes={MIB}",
                   "--config", f"max.decompressed.message.bytes={70 * MIB}")
    assert produce(cluster, "zeros", "lz4", bytes(69 * MIB)) is None
    assert produce(cluster, "zeros", "lz4", bytes(71 * MIB)) is not None


def test_a_large_group_record_is_loaded_again(cluster):
    def until_served(api, version, **values):
        def ask():
            with Connection(cluster.bootstrap, timeout=scaled(300)) as connection:
                response = connection.call(api, version, **values)
            return response["error_code"] not in (14, 15, 16) and response
        response = wait_for(f"{api} is served", ask, 300)
        assert response["error_code"] == 0
        return response

    until_served("FindCoordinator", 0, key="large")
    joined = until_served("JoinGroup", 1, group_id="large", session_timeout_ms=600000, rebalance_timeout_ms=600000,
                          member_id="", protocol_type="connect", protocols=[{"name": "p", "metadata": b""}])
    member = {"group_id": "large", "generation_id": joined["generation_id"], "member_id": joined["member_id"]}
    assignment = {"member_id": joined["member_id"], "assignment": bytes(70 * MIB)}
    until_served("SyncGroup", 0, **member, assignments=[assignment])
    cluster.kill9("groups")
    # A heartbeat succeeds while the groups are still being loaded.
    assert "large" in [group["group_id"] for group in until_served("ListGroups", 0)["groups"]]
    until_served("Heartbeat", 0, **member)
