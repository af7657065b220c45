"""What the tests of mirrors share: the moldau mirror command, and logs and offsets as the protocol shows them."""
import json
import struct
import uuid
from pathlib import Path

import confluent_kafka

from harness.cluster import wait_for
from harness.kafka_schema import shared_connection
from harness.logins import librdkafka
from harness.replicated import ReplicatedCluster
from harness.secured import write_private
from harness.timing import scaled
from harness.txnwire import first_error

POLICY_VIOLATION = 44
GAP = 10 ** 9       # in the offsets, before the first new record of a copy that was cut off from its source
EARLIEST, LATEST, EARLIEST_LOCAL = -2, -1, -4
SMALL_INTERNAL_TOPICS = {"offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1}


def serve_broker(settings):
    """The body of a pytest fixture: a cluster of one broker."""
    cluster = ReplicatedCluster(brokers=1, settings={**SMALL_INTERNAL_TOPICS, **settings})
    try:
        yield cluster.start()
        cluster.finish()
    finally:
        cluster.kill_all()


def unique(prefix):
    return f"{prefix}-{uuid.uuid4().hex[:8]}"


def source_config(target, properties):
    return write_private(f"{target.dir}/{unique('source')}.properties",
                         "".join(f"{name}={value}\n" for name, value in properties.items()))


def source_on_the_wire(cluster):
    """The `source` of CreateMirror, which has the contents of files and no paths."""
    settings = librdkafka(cluster.bootstrap)
    if ca_file := settings.pop("ssl.ca.location", None):
        settings["ssl.truststore.certificates"] = Path(ca_file).read_text()
    return [{"name": name, "value": value.encode()} for name, value in settings.items()]


class Mirror:
    """A mirror of the topics and groups whose names begin with its own, so that tests can share two clusters."""

    def __init__(self, target, name):
        self.target, self.name = target, name

    def command(self, verb, *args, check=True):
        """Every secured cluster of the harness has the user admin, with the same password."""
        accepted = ("--accept", "password:admin") if verb in ("check", "verify", "promote") else ()
        return self.target.moldau("mirror", verb, self.name, *args, *accepted, check=check)

    def json(self, verb, *args):
        return json.loads(self.command(verb, *args, "--output", "json").stdout)

    def create(self, source, *args):
        properties = source if isinstance(source, dict) else librdkafka(source.bootstrap)
        return self.json("create", "--source-config", source_config(self.target, properties), "--topics",
                         f"{self.name}.*", "--groups", f"{self.name}.*", *args)

    def describe(self):
        return self.json("describe")

    def topic(self, name):
        return next((t for t in self.describe()["topics"] if t["name"] == name), None)

    def group(self, name):
        return next((g for g in self.describe()["groups"] if g["name"] == name), None)

    def partition(self, topic, index=0):
        found = self.topic(topic)
        return found["partitions"][index] if found and index < len(found["partitions"]) else {}

    def wait_copied(self, topic, end, index=0):
        def is_copied():
            partition = self.partition(topic, index)
            return partition.get("state") == "mirroring" and partition["local_end"] == end
        wait_for(f"{topic}-{index} is copied up to {end}", is_copied, 60)

    def wait_failed(self, topic, reason, index=0):
        def has_failed():
            partition = self.partition(topic, index)
            return partition.get("state") == "failed" and reason in partition["reason"]
        wait_for(f"{topic}-{index} fails with '{reason}'", has_failed, 60)


def call_leader(cluster, topic, partition, api, version, **values):
    """Repeats the request until the partition's leader takes it for its own."""
    def attempt():
        with shared_connection(cluster.serving()[0].address) as c:
            found = c.call("Metadata", 12, topics=[{"name": topic}], allow_auto_topic_creation=False)
        leaders = [p["leader_id"] for p in found["topics"][0]["partitions"] if p["partition_index"] == partition]
        leader = next((broker for broker in cluster.serving() if broker.id in leaders), None) if found else None
        if not leader:
            return None
        with shared_connection(leader.address) as c:
            response = c.call(api, version, **values)
        return response if response and first_error(response) not in (3, 5, 6, 74, 75, 78) else None
    return wait_for(f"the leader of {topic}-{partition} serves {api}", attempt)


def list_offset(cluster, topic, which, partition=0, committed=False):
    response = call_leader(cluster, topic, partition, "ListOffsets", 8, replica_id=-1, isolation_level=int(committed),
                           topics=[{"name": topic, "partitions": [{"partition_index": partition, "timestamp": which}]}])
    return response["topics"][0]["partitions"][0]["offset"]


def split_batches(data):
    """(base offset, last offset, leader epoch, all that follows the leader epoch) of each whole batch."""
    at = 0
    while at + 61 <= len(data):
        base, length, epoch = struct.unpack_from(">qii", data, at)
        if at + 12 + length > len(data):
            return
        yield base, base + struct.unpack_from(">i", data, at + 23)[0], epoch, data[at + 16:at + 12 + length]
        at += 12 + length


def is_gap(rest):
    return len(rest) == 45 and struct.unpack_from(">q", rest, 27)[0] < 0


def batches(cluster, topic, partition=0, with_gaps=False):
    """{base offset: what the checksum covers} of what a consumer is sent, without the batches that only fill gaps."""
    offset, end = (list_offset(cluster, topic, which, partition) for which in (EARLIEST, LATEST))
    found = {}
    while offset < end:
        response = call_leader(cluster, topic, partition, "Fetch", 12, max_bytes=1 << 24, topics=[
            {"topic": topic, "partitions": [{"partition": partition, "fetch_offset": offset,
                                             "partition_max_bytes": 1 << 24}]}])
        data = response["responses"][0]["partitions"][0]
        assert data["error_code"] == 0, data
        for base, last, _, rest in split_batches(data["records"]):
            offset = last + 1
            if with_gaps or not is_gap(rest):
                found[base] = rest
    return found


def produce(cluster, topic, values, partition=0, keys=None, **settings):
    """One batch for each value. Returns the error of each, or None."""
    errors = []
    producer = confluent_kafka.Producer({**librdkafka(cluster.bootstrap), "batch.num.messages": 1,
                                         "linger.ms": 0, **settings})
    for i, value in enumerate(values):
        producer.produce(topic, value, keys[i] if keys else None, partition=partition,
                         on_delivery=lambda error, _: errors.append(error))
    assert producer.flush(scaled(60)) == 0
    return errors


def fill(cluster, topic, values, **options):
    assert produce(cluster, topic, values, **options) == [None] * len(values)


def read_committed(cluster, topic, partition=0, start=confluent_kafka.OFFSET_BEGINNING):
    """[(offset, key, value)] up to the last stable offset."""
    consumer = confluent_kafka.Consumer({**librdkafka(cluster.bootstrap), "group.id": unique("reader"),
                                         "enable.partition.eof": True, "enable.auto.commit": False,
                                         "fetch.wait.max.ms": 10})
    consumer.assign([confluent_kafka.TopicPartition(topic, partition, start)])
    records = []
    while not (message := consumer.poll(scaled(60))).error():
        records.append((message.offset(), message.key(), message.value()))
    assert message.error().code() == confluent_kafka.KafkaError._PARTITION_EOF, message.error()
    consumer.close()
    return records


def call_coordinator(cluster, group, api, version, **values):
    def attempt():
        with shared_connection(cluster.serving()[0].address) as c:
            found = c.call("FindCoordinator", 3, key=group)
        broker = next((b for b in cluster.serving() if found and b.id == found["node_id"]), None)
        if not broker:
            return None
        with shared_connection(broker.address) as c:
            response = c.call(api, version, group_id=group, **values)
        return response if response and first_error(response) not in (3, 14, 15, 16) else None
    return wait_for(f"the coordinator of {group} serves {api}", attempt)


def commit(cluster, group, topic, offset, partition=0, **more):
    response = call_coordinator(cluster, group, "OffsetCommit", 8, topics=[
        {"name": topic, "partitions": [{"partition_index": partition, "committed_offset": offset, **more}]}])
    assert first_error(response) == 0, response


def committed(cluster, group, topic, partition=0):
    """The entry of OffsetFetch's response."""
    response = call_coordinator(cluster, group, "OffsetFetch", 7,
                                topics=[{"name": topic, "partition_indexes": [partition]}])
    return response["topics"][0]["partitions"][0]


def wait_committed(cluster, group, topic, offset, partition=0):
    wait_for(f"{group} is at {offset} in {topic}-{partition}",
             lambda: committed(cluster, group, topic, partition)["committed_offset"] == offset, 60)


def delete_records(cluster, topic, offset, partition=0):
    """Returns the error code."""
    return first_error(call_leader(cluster, topic, partition, "DeleteRecords", 2, timeout_ms=30000, topics=[
        {"name": topic, "partitions": [{"partition_index": partition, "offset": offset}]}]))


def setting(cluster, topic, name):
    with shared_connection(cluster.serving()[0].address) as c:
        response = c.call("DescribeConfigs", 4, resources=[
            {"resource_type": 2, "resource_name": topic, "configuration_keys": [name]}])
    return next((entry["value"] for entry in response["results"][0]["configs"]), None)


def alter_setting(cluster, topic, name, value):
    with shared_connection(cluster.serving()[0].address) as c:
        assert first_error(c.call("IncrementalAlterConfigs", 1, resources=[
            {"resource_type": 2, "resource_name": topic, "configs": [{"name": name, "value": str(value)}]}])) == 0
