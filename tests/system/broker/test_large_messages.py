"""What the size settings allow works with every codec: produce, fetch, search by time, and in __consumer_offsets."""
import os
import time

import pytest

from cluster import Cluster

ck = pytest.importorskip("confluent_kafka")
kafka = pytest.importorskip("kafka")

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
    assert p.flush(60) == 0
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
    group = kafka.protocol.group
    client = kafka.KafkaClient(bootstrap_servers=cluster.bootstrap, api_version=(2, 0, 0))

    def ask(request):
        node = client.least_loaded_node()
        while not client.ready(node):
            client.poll(timeout_ms=10)
        response = client.send(node, request)
        client.poll(future=response)
        return response.value

    def until_served(request):
        deadline = time.monotonic() + 30
        while (response := ask(request)).error_code in (14, 15, 16) and time.monotonic() < deadline:
            time.sleep(0.05)
        assert response.error_code == 0
        return response

    until_served(kafka.protocol.commit.GroupCoordinatorRequest[0]("large"))
    joined = until_served(group.JoinGroupRequest[1]("large", 60000, 60000, "", "connect", [("p", b"")]))
    member = ("large", joined.generation_id, joined.member_id)
    until_served(group.SyncGroupRequest[0](*member, [(joined.member_id, bytes(70 * MIB))]))
    cluster.kill9("groups")
    # A heartbeat succeeds while the groups are still being loaded.
    assert ("large", "connect") in until_served(kafka.protocol.admin.ListGroupsRequest[0]()).groups
    until_served(group.HeartbeatRequest[0](*member))
    client.close()
