"""Writes and reads the records of a ReplicatedCluster, and compares its replicas' logs."""

import glob
import itertools
import threading
import time

from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition

from harness.cluster import wait_for
from harness.kafka_schema import shared_connection
from harness.logins import librdkafka
from harness.timing import scaled


class SteadyProducer:
    """An idempotent producer that sends ascending numbers to each partition until it is stopped."""

    def __init__(self, cluster, topic, partitions):
        self.producer = Producer({**librdkafka(cluster.bootstrap), "enable.idempotence": True})
        self.topic, self.partitions = topic, partitions
        self.acknowledged, self.errors = 0, []
        self.sent = {p: [] for p in range(partitions)}
        self.stopping = threading.Event()
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def delivered(self, error, _):
        self.acknowledged += 1
        if error:
            self.errors.append(error)

    def run(self):
        for n in itertools.count():
            if self.stopping.is_set():
                return
            self.sent[n % self.partitions].append(b"%d" % n)
            self.producer.produce(self.topic, b"%d" % n, partition=n % self.partitions, on_delivery=self.delivered)
            self.producer.poll(0)
            time.sleep(0.002)

    def wait_for_progress(self):
        """Waits until all that was sent so far, and some more, is acknowledged."""
        target = sum(map(len, self.sent.values())) + 20 * self.partitions
        wait_for("acknowledgements", lambda: self.acknowledged >= target, 60)

    def finish(self):
        self.stopping.set()
        self.thread.join()
        assert self.producer.flush(scaled(60)) == 0
        assert self.errors == []
        return self.sent


def metadata(broker):
    """None: the broker closes the connection."""
    with shared_connection(broker.address) as connection:
        return connection.call("Metadata", 12, topics=None)


def send(cluster, topic, records, **settings):
    """Sends (key, value) pairs to partition 0; returns the error of each."""
    producer, errors = Producer({**librdkafka(cluster.bootstrap), **settings}), []
    for key, value in records:
        producer.produce(topic, value, key, partition=0, on_delivery=lambda error, _: errors.append(error))
    assert producer.flush(scaled(60)) == 0
    return errors


def numbered(first, end):
    return [(None, b"%d" % n) for n in range(first, end)]


def read_messages(cluster, topic, partitions=1, **settings):
    consumer = Consumer({**librdkafka(cluster.bootstrap), "group.id": "reader", "enable.auto.commit": False,
                         "enable.partition.eof": True, "auto.offset.reset": "earliest", "check.crcs": True, **settings})
    consumer.assign([TopicPartition(topic, p, -2) for p in range(partitions)])
    found, ended, deadline = {p: [] for p in range(partitions)}, set(), time.monotonic() + 60
    while len(ended) < partitions:
        assert time.monotonic() < deadline, f"only partitions {ended} were read to their end"
        message = consumer.poll(1)
        if message is not None and message.error():
            assert message.error().code() == KafkaError._PARTITION_EOF, message.error()
            ended.add(message.partition())
        elif message is not None:
            found[message.partition()].append(message)
    consumer.close()
    return found


def read(cluster, topic, partitions=1, **settings):
    return {p: [m.value() for m in v] for p, v in read_messages(cluster, topic, partitions, **settings).items()}


def wait_to_read(cluster, topic, expected):
    """A new leader's high watermark may be behind for a moment, and then a consumer sees an earlier end."""
    wait_for(f"all of {topic} is read", lambda: read(cluster, topic, len(expected)) == expected, 60)


def log_bytes(broker, topic, partition=0):
    """The segments of a replica, joined; None while one of them is being removed."""
    data = b""
    for path in sorted(glob.glob(f"{broker.log_dir}/{topic}-{partition}/*.log")):
        try:
            with open(path, "rb") as f:
                data += f.read()
        except FileNotFoundError:
            return None
    return data


def wait_for_equal_logs(cluster, topic, partitions=1):
    for p in range(partitions):
        wait_for(f"the replicas of {topic}-{p} are equal",
                 lambda p=p: len({log_bytes(b, topic, p) for b in cluster.brokers.values()}) == 1)


def assert_acknowledged_offsets(partition, offsets):
    """`offsets` are those that an idempotent producer was told for a new partition, in order.

    librdkafka reports none for a batch that only a later batch's response acknowledges. That takes a failure, and
    concerns only the batches that were in flight. So the last record has an offset, and so have most of the others.
    """
    wrong = [(position, offset) for position, offset in enumerate(offsets) if offset not in (position, None)]
    assert not wrong, f"partition {partition}: (position, acknowledged offset) {wrong[:20]}"
    missing = offsets.count(None)
    assert missing < len(offsets) / 2, f"partition {partition}: {missing} of {len(offsets)} records have no offset"
    assert offsets[-1] is not None, f"partition {partition}: the last of {len(offsets)} records has no offset"
