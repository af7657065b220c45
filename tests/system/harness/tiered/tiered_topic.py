"""One tiered partition whose records are their own offsets, and what tests ask about it."""
import copy
import glob
import os
import uuid

from confluent_kafka import Consumer, Producer, TopicPartition

from harness.cluster import wait_for
from harness.kafka_schema import shared_connection
from harness.logins import librdkafka
from harness.timing import scaled
from harness.txnwire import first_error

LATEST, EARLIEST, EARLIEST_LOCAL, LAST_TIERED = -1, -2, -4, -5
VALUE_BYTES = 20_000
PER_SEGMENT = 53                # records, at most
TOPIC_RESOURCE, SET = 2, 0


def value(offset, filler=b"x"):
    return (b"%d " % offset).ljust(VALUE_BYTES, filler)


def alter_configs(broker, resource, name, configs):
    """Returns the error code and its message."""
    changes = [{"name": key, "config_operation": SET, "value": str(text)} for key, text in configs.items()]
    with shared_connection(broker.address) as connection:
        result = connection.call("IncrementalAlterConfigs", 1, resources=[
            {"resource_type": resource, "resource_name": name, "configs": changes}])["responses"][0]
    return result["error_code"], result["error_message"]


class TieredTopic:
    def __init__(self, cluster, replicas=None, configs=None, name=None):
        self.cluster, self.name, self.end = cluster, name or uuid.uuid4().hex, 0
        cluster.create_tiered_topic(self.name, 1, replicas, configs)
        with shared_connection(self.leader().address) as connection:
            topic = connection.call("Metadata", 12, topics=[{"name": self.name}])["topics"][0]
        self.id = uuid.UUID(bytes=bytes(topic["topic_id"])).hex

    def seen_from(self, cluster, end):
        """The same topic in a copy of the cluster."""
        other = copy.copy(self)
        other.cluster, other.end = cluster, end
        return other

    def leader(self):
        return self.cluster.leader(self.name)

    def produce(self, count, timestamp=0, filler=b"x"):
        failures = []
        producer = Producer({**librdkafka(",".join(b.address for b in self.cluster.serving())), "log_level": 0,
                             "enable.idempotence": True, "batch.num.messages": 3})
        for offset in range(self.end, self.end + count):
            producer.produce(self.name, value(offset, filler), partition=0, timestamp=timestamp,
                             on_delivery=lambda error, _: error and failures.append(error))
        assert producer.flush(scaled(60)) == 0 and not failures
        self.end += count
        return self

    def offset(self, which):
        def ask():
            with shared_connection(self.leader().address) as connection:
                response = connection.call("ListOffsets", 9, replica_id=-1, topics=[{"name": self.name, "partitions": [
                    {"partition_index": 0, "current_leader_epoch": -1, "timestamp": which}]}])
            return not first_error(response) and response["topics"][0]["partitions"]
        return wait_for("an offset", ask)[0]["offset"]

    def segments(self, broker):
        """The base offsets of its local segments."""
        return sorted(int(os.path.basename(p)[:20]) for p in glob.glob(f"{broker.log_dir}/{self.name}-0/*.log"))

    def objects(self, suffix=""):
        return [path for path in self.cluster.objects(suffix) if f"/{self.id}/" in path]

    def wait_uploaded(self):
        wait_for("all closed segments are uploaded",
                 lambda: self.offset(LAST_TIERED) + 1 >= self.segments(self.leader())[-1], 60)
        return self

    def wait_offloaded(self, brokers=None):
        """Until only the last records are on disk. A follower may roll its segments elsewhere."""
        for broker in brokers or [self.leader()]:
            wait_for(f"broker {broker.id} keeps only the tail",
                     lambda b=broker: self.segments(b)[:1] >= [self.end - 2 * PER_SEGMENT], 60)
        return self.wait_uploaded()

    def alter(self, configs):
        assert alter_configs(self.leader(), TOPIC_RESOURCE, self.name, configs)[0] == 0

    def delete_records(self, offset):
        with shared_connection(self.leader().address) as connection:
            assert not first_error(connection.call("DeleteRecords", 2, timeout_ms=30000, topics=[
                {"name": self.name, "partitions": [{"partition_index": 0, "offset": offset}]}]))

    def read(self, start, settings=None):
        """The offsets and values from `start` to the end."""
        consumer = Consumer({**librdkafka(self.leader().address), "group.id": "unused", "log_level": 0,
                             "auto.offset.reset": "error", "enable.auto.commit": False, "fetch.wait.max.ms": 50,
                             "fetch.error.backoff.ms": 20, **(settings or {})})
        records = []

        def has_all():
            for message in consumer.consume(1000, 0.1):
                assert not message.error(), message.error()
                records.append((message.offset(), message.value()))
            return records and records[-1][0] >= self.end - 1
        try:
            consumer.assign([TopicPartition(self.name, 0, start)])
            wait_for("the last record", has_all, 60)
        finally:
            consumer.close()
        return records

    def assert_whole(self, start=0):
        assert self.offset(EARLIEST) == start
        records = self.read(start)
        assert [offset for offset, _ in records] == list(range(start, self.end))
        assert all(text == value(offset) for offset, text in records)
