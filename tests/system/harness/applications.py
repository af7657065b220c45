"""Producers and consumers that run in the background, healthy and faulty, for the incidents of groups."""
import json
import subprocess
import sys
import threading
import time

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

from harness.cluster import wait_for
from harness.logins import librdkafka
from harness.timing import scaled

BROKER_SETTINGS = {"group.stall.warning.ms": 10000, "group.min.session.timeout.ms": 1000,
                   "group.initial.rebalance.delay.ms": 0, "offsets.topic.num.partitions": 6,
                   "transaction.state.log.num.partitions": 3}
TOPICS = {"orders": 3, "clicks": 1, "payments": 1, "invoices": 1}
POISON_OFFSET = 39
SHORT_SESSION = {"session.timeout.ms": 3000, "heartbeat.interval.ms": 200}
CRASHING_MEMBER = """
import json, os, sys, confluent_kafka
consumer, assigned = confluent_kafka.Consumer(json.loads(sys.argv[1])), []
consumer.subscribe(["orders"], on_assign=lambda *_: assigned.append(True))
while not assigned:
    consumer.poll(0.1)
os._exit(1)
"""


class Applications:
    """Each runs in a thread until the block ends, or until stop() with its name."""

    def __init__(self, bootstrap):
        self.settings = {**librdkafka(bootstrap), "log_level": 0}
        self.running, self.failures, self.producers = {}, [], []

    def __enter__(self):
        return self

    def __exit__(self, failure, *_):
        self.stop(*self.running)
        assert failure or not self.failures, self.failures

    def start(self, name, work):
        def run():
            try:
                work(stopped)
            except Exception as error:
                self.failures.append((name, error))
        stopped = threading.Event()
        self.running[name] = stopped, threading.Thread(target=run, daemon=True)
        self.running[name][1].start()

    def stop(self, *names):
        for name in names:
            self.running[name][0].set()
        for name in names:
            self.running.pop(name)[1].join(scaled(90))

    def consumer_settings(self, client, **more):
        """The client billing-1 is in the group billing."""
        return {**self.settings, "group.id": client.rsplit("-", 1)[0], "client.id": client,
                "auto.offset.reset": "earliest", "enable.auto.offset.store": False, "auto.commit.interval.ms": 200,
                "heartbeat.interval.ms": 200, **more}

    def handle(self, client, topic, on_record, **more):
        def work(stopped):
            consumer = Consumer(self.consumer_settings(client, **more))
            consumer.subscribe([topic])
            while not stopped.is_set():
                record = consumer.poll(0.1)
                if record and not record.error():
                    try:
                        on_record(consumer, record, stopped)
                    except KafkaException:      # the partition was revoked meanwhile
                        continue
            consumer.close()
        self.start(client, work)

    def consume(self, client, topic, process=lambda _record, _stopped: True, **more):
        """A record's offset is committed if process() says so."""
        def on_record(consumer, record, stopped):
            if process(record, stopped):
                consumer.store_offsets(record)
        self.handle(client, topic, on_record, **more)

    def commit(self, group, topic, offset):
        consumer = Consumer(self.consumer_settings(f"{group}-1"))

        def attempt():
            try:
                return consumer.commit(offsets=[TopicPartition(topic, 0, offset)], asynchronous=False)
            except KafkaException:              # the coordinator is being created
                return False
        wait_for(f"{group} commits", attempt, 90)
        consumer.close()

    def write_transactions(self, transactional_id, topic, *endings):
        """Five records in each. An ending is commit, abort or open."""
        producer = Producer({**self.settings, "transactional.id": transactional_id, "transaction.timeout.ms": 900000})
        self.producers.append(producer)
        producer.init_transactions(scaled(90))
        for ending in endings:
            producer.begin_transaction()
            for _ in range(5):
                producer.produce(topic, b"entry")
            assert producer.flush(scaled(90)) == 0
            if ending != "open":
                getattr(producer, f"{ending}_transaction")(90)
        return producer

    def write_old(self, topic, values, age_s, key_of=lambda _value: "key"):
        producer = Producer({**self.settings, "linger.ms": 500})
        for value in values:
            producer.produce(topic, value, key=key_of(value), timestamp=int((time.time() - age_s) * 1000))
        assert producer.flush(scaled(90)) == 0

    def start_traffic(self):
        def work(stopped):
            producer = Producer(self.settings)
            number = 0
            while not stopped.wait(0.05):
                for partition in range(TOPICS["orders"]):
                    producer.produce("orders", f"order {number}", partition=partition)
                producer.produce("clicks", "click")
                producer.poll(0)
                number += 1
        self.start("traffic", work)

    def start_healthy(self):
        """Returns the names of their groups. Two of them have a lag that never shrinks."""
        self.consume("search-1", "orders")
        self.consume("search-2", "orders")
        self.commit("nightly", "clicks", 0)
        self.write_transactions("invoicing", "invoices", "commit", "abort")
        self.commit("audit", "invoices", 5)
        self.consume("audit-1", "invoices", **{"enable.auto.commit": False})
        return {"search", "nightly", "audit"}

    def start_poison_record(self):
        self.consume("billing-1", "orders",
                     lambda record, _: record.partition() != 1 or record.offset() < POISON_OFFSET)

    def start_slow_consumer(self):
        self.consume("analytics-1", "clicks", lambda _, stopped: not stopped.wait(0.4))

    def start_crashing_member(self):
        def work(stopped):
            settings = json.dumps(self.consumer_settings("shipping-2", **SHORT_SESSION))
            while not stopped.is_set():
                subprocess.run([sys.executable, "-c", CRASHING_MEMBER, settings], check=False, timeout=scaled(120))
                stopped.wait(4)
        self.consume("shipping-1", "orders")
        self.start("shipping-2", work)

    def start_short_poll_interval(self):
        self.consume("reports-1", "clicks", lambda _, stopped: stopped.wait(4.5), **SHORT_SESSION,
                     **{"max.poll.interval.ms": 3000})

    def start_hanging_transaction(self):
        producer = self.write_transactions("checkout-7", "payments", "commit", "open")
        self.consume("ledger-1", "payments")
        return producer

    def start_incidents(self):
        self.start_poison_record()
        self.start_slow_consumer()
        self.start_crashing_member()
        self.start_short_poll_interval()
        return self.start_hanging_transaction()


# The group of each incident, the code of its finding, and what that says.
INCIDENTS = {
    "billing": ("group_stalled", r"Partition 1 of orders has been at offset 39 for \d+ \w+; billing-1 on [\d.]+ is the "
                                 r"assigned consumer"),
    "analytics": ("group_falling_behind",
                  r"Partition 0 of clicks is \d+ \w+ behind .*; analytics-1 on [\d.]+ is the assigned consumer"),
    "shipping": ("group_rebalancing", r"cases, shipping-2 on [\d.]+ sent no heartbeat for 3 seconds"),
    "reports": ("group_rebalancing", r"cases, reports-1 on [\d.]+ .* exceeded its poll interval of 3 seconds"),
    "ledger": ("group_blocked", r"Partition 0 of payments waits at offset 6 for a transaction of producer \d+ that has "
                                r"been open for \d+ \w+\. Its transactional id is checkout-7\."),
}
