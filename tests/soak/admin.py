"""Random admin calls. During a fault they may fail, but only with errors that say so."""
import collections
import logging
import random
import threading
import traceback

from confluent_kafka import (
    Consumer,
    ElectionType,
    KafkaError,
    KafkaException,
    Producer,
    TopicPartition,
)
from confluent_kafka.admin import (
    AclBinding,
    AclBindingFilter,
    AdminClient,
    AlterConfigOpType,
    ConfigEntry,
    ConfigResource,
    NewPartitions,
    NewTopic,
    OffsetSpec,
)

from tiering import ARCHIVE
from workloads import BULK, INVOICES, ORDERS, PROFILES, TOPICS

TIMEOUT = {"request_timeout": 20}
SCRATCH_TOPICS = [f"scratch-{i}" for i in range(4)]
RESOURCE_GROUP = 32
NEVER = {KafkaError.UNKNOWN, KafkaError.INVALID_REQUEST, KafkaError.UNSUPPORTED_VERSION, KafkaError._BAD_MSG,
         KafkaError.OFFSET_OUT_OF_RANGE, KafkaError.INVALID_CONFIG, KafkaError.TOPIC_AUTHORIZATION_FAILED,
         KafkaError.GROUP_AUTHORIZATION_FAILED, KafkaError.CLUSTER_AUTHORIZATION_FAILED}


def results(futures):
    return [future.result() for future in futures.values()]


class Admin(threading.Thread):
    def __init__(self, cluster, workloads, seed):
        super().__init__(daemon=True)
        self.cluster, self.workloads, self.rng = cluster, workloads, random.Random(seed)
        self.settings = {**cluster.client_settings, "client.id": "admin", "logger": logging.getLogger("admin")}
        self.client = AdminClient(self.settings)
        self.producer = Producer({**self.settings, "message.timeout.ms": 5000})
        self.stopping = threading.Event()
        self.succeeded, self.failed = collections.Counter(), collections.Counter()

    def prepare(self):
        results(self.client.create_topics([
            NewTopic(t.name, len(t.partitions), 3, config={k: str(v) for k, v in t.config.items()}) for t in TOPICS]))
        self.call("IncrementalAlterConfigs", 1, resources=[{
            "resource_type": RESOURCE_GROUP, "resource_name": "queue",
            "configs": [{"name": "share.auto.offset.reset", "value": "earliest"}]}])

    def run(self):
        calls = [self.create_topic, self.delete_topic, self.add_partitions, self.write_scratch, self.alter_configs,
                 self.delete_records, self.delete_records, self.reassign, self.elect_leaders, self.describe_groups,
                 self.list_offsets, self.toggle_acl]
        while not self.stopping.wait(1):
            call = self.rng.choice(calls)
            try:
                self.attempt(call)
            except Exception:
                self.cluster.failures.append(f"admin, {call.__name__}: {traceback.format_exc()}")
            self.client.poll(0)

    def attempt(self, call):
        try:
            call()
            self.succeeded[call.__name__] += 1
        except (KafkaException, OSError) as e:
            logging.getLogger("admin").warning("%s: %s", call.__name__, e)
            assert isinstance(e, OSError) or e.args[0].code() not in NEVER, e
            self.failed[call.__name__] += 1
            self.client = AdminClient(self.settings)        # it would keep its old leaders and coordinators

    def call(self, api, version, **values):
        with self.cluster.connect(self.rng.choice(self.cluster.addresses)) as connection:
            response = connection.call(api, version, **values)
        if response is None:
            raise ConnectionError(api)
        for part in (response, *response.get("responses", [])):
            for item in (part, *part.get("partitions", [])):
                if item.get("error_code"):
                    raise KafkaException(KafkaError(item["error_code"], item["error_message"] or api))

    def scratch(self):
        return self.rng.choice(SCRATCH_TOPICS)

    def create_topic(self):
        results(self.client.create_topics([NewTopic(self.scratch(), self.rng.randint(1, 2), 3)], **TIMEOUT))

    def delete_topic(self):
        results(self.client.delete_topics([self.scratch()], **TIMEOUT))

    def add_partitions(self):
        results(self.client.create_partitions([NewPartitions(self.scratch(), self.rng.randint(2, 4))], **TIMEOUT))

    def write_scratch(self):
        self.producer.poll(0)
        self.producer.produce(self.scratch(), b"scratch")

    def alter_configs(self):
        name, values = self.rng.choice([("durability", ["quorum", "all"]), ("max.message.bytes", [1 << 20, 2 << 20]),
                                        ("compression.type", ["producer", "zstd", "uncompressed"]),
                                        ("index.interval.bytes", [512, 4096])])
        entry = ConfigEntry(name, str(self.rng.choice(values)), incremental_operation=AlterConfigOpType.SET)
        topic = self.rng.choice([ORDERS, INVOICES, PROFILES]).name
        results(self.client.incremental_alter_configs([ConfigResource("topic", topic, incremental_configs=[entry])],
                                                      **TIMEOUT))

    def delete_records(self):
        results(self.client.delete_records(self.workloads.deletable(), operation_timeout=10, **TIMEOUT))

    def reassign(self):
        """Onto the three brokers that the cluster always has."""
        topic = self.rng.choice([ORDERS, INVOICES, PROFILES, BULK, ARCHIVE])
        replicas = self.rng.sample([1, 2, 3], 3)
        self.call("AlterPartitionReassignments", 0, timeout_ms=15000, topics=[{"name": topic.name, "partitions": [
            {"partition_index": self.rng.choice(topic.partitions), "replicas": replicas}]}])

    def elect_leaders(self):
        self.client.elect_leaders(ElectionType.PREFERRED).result()

    def describe_groups(self):
        self.client.list_consumer_groups(**TIMEOUT).result()
        results(self.client.describe_consumer_groups(["classic", "consumer", "copier", "bank"], **TIMEOUT))
        group = self.rng.choice(self.workloads.groups)
        # Not list_consumer_group_offsets(): librdkafka 2.16's admin client crashes when the coordinator has moved.
        consumer = Consumer({**self.settings, "group.id": group.protocol, "enable.auto.commit": False})
        try:
            stored = consumer.committed([TopicPartition(ORDERS.name, p) for p in ORDERS.partitions], 20)
        finally:
            consumer.close()
        for p in stored:
            assert p.offset <= group.next[p.partition] + 1, f"{group.name} has committed {p}, which it has not read"

    def list_offsets(self):
        writer = self.rng.choice(list(self.workloads.writers.values()))
        partition = self.rng.choice(writer.topic.partitions)
        acknowledged = writer.next[partition]
        (end,) = results(self.client.list_offsets({TopicPartition(writer.topic.name, partition): OffsetSpec.latest()},
                                                  **TIMEOUT))
        assert end.offset >= acknowledged, (
            f"{writer.topic.name}-{partition} ends at {end.offset}, after {acknowledged} records were acknowledged")

    def toggle_acl(self):
        binding = "topic", f"secret-{self.rng.randrange(4)}", "literal", "User:other", "*", "read", "allow"
        if self.rng.random() < 0.5:
            results(self.client.create_acls([AclBinding(*binding)], **TIMEOUT))
        else:
            results(self.client.delete_acls([AclBindingFilter(*binding)], **TIMEOUT))
