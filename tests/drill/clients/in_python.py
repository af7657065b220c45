"""The drill's applications in Python, each on a thread. ../libraries.py describes the commands and the events.

A library is imported where it is used, because not every interpreter that runs this file has all of them.
"""
import asyncio
import contextlib
import functools
import logging
import os
import queue
import ssl
import sys
import threading
import time

POLL_S, CLOSE_S = 0.5, 10
PARTITIONS = 3
checkpoints = {}    # {(application, topic, partition): offset}; they outlast a stop


class Application(threading.Thread):
    def __init__(self, name, kind, topics, bootstrap, user=None, password=None, ca_file=None):
        super().__init__(name=name, daemon=True)
        self.kind, self.topics, self.bootstrap = kind, topics.split(","), bootstrap
        self.user, self.password, self.ca_file = user, password, ca_file
        self.unsent, self.stopping = queue.SimpleQueue(), False

    def report(self, event, *details):
        line = " ".join([event, self.name, *map(str, details)]).replace("\n", " ")
        os.write(sys.stdout.fileno(), f"{line[:1000]}\n".encode())

    def report_result(self, value, error=None):
        if error:
            self.report("failed", value, repr(error))
        else:
            self.report("acknowledged", value)

    @contextlib.contextmanager
    def sending(self, value):
        try:
            yield
        except Exception as error:
            self.report_result(value, error)

    @contextlib.contextmanager
    def reporting_errors(self):
        try:
            yield
        except Exception as error:
            self.report("error", repr(error))
            time.sleep(POLL_S)

    def next_record(self):
        """None if the application is to stop."""
        record = self.unsent.get()
        return None if self.stopping else record

    def run(self):
        with self.reporting_errors():
            if coroutine := getattr(self, self.kind)():
                asyncio.run(coroutine)
        self.report("ended")


class Librdkafka(Application):
    def settings(self):
        settings = {"client.id": self.name, "bootstrap.servers": self.bootstrap}
        if self.user:
            settings |= {"security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-512", "sasl.username": self.user,
                         "sasl.password": self.password, "ssl.ca.location": self.ca_file}
        return settings

    def producer(self, is_idempotent=False):
        from confluent_kafka import Producer
        producer = Producer(self.settings() | {"enable.idempotence": is_idempotent})

        def poll():
            while not self.stopping:
                with self.reporting_errors():
                    producer.poll(POLL_S)
        threading.Thread(target=poll, daemon=True).start()
        for topic, partition, value in iter(self.next_record, None):
            with self.sending(value):
                producer.produce(topic, value, partition=partition,
                                 on_delivery=lambda error, _, value=value: self.report_result(value, error))
        producer.flush(CLOSE_S)

    def idempotent(self):
        self.producer(is_idempotent=True)

    def consumer(self):
        from confluent_kafka import Consumer
        consumer = Consumer(self.settings() | {"group.id": self.name, "auto.offset.reset": "earliest"})
        consumer.subscribe(self.topics)
        self.consume(consumer)

    def checkpointing(self):
        """It keeps its own offsets, as Spark and Flink do."""
        from confluent_kafka import OFFSET_BEGINNING, Consumer, TopicPartition
        consumer = Consumer(self.settings() | {"group.id": self.name, "enable.auto.commit": False,
                                               "auto.offset.reset": "error"})
        consumer.assign([TopicPartition(topic, index, checkpoints.get((self.name, topic, index), OFFSET_BEGINNING))
                         for topic in self.topics for index in range(PARTITIONS)])
        self.consume(consumer)

    def consume(self, consumer):
        while not self.stopping:
            record = consumer.poll(POLL_S)
            if record is None:
                continue
            if record.error():
                self.report("error", record.error())
            else:
                self.report("received", record.value().decode(), record.offset())
                checkpoints[self.name, record.topic(), record.partition()] = record.offset() + 1
        consumer.close()


class KafkaPython(Application):
    def settings(self):
        settings = {"client_id": self.name, "bootstrap_servers": self.bootstrap.split(",")}
        if self.user:
            settings |= {"security_protocol": "SASL_SSL", "sasl_mechanism": "SCRAM-SHA-512",
                         "sasl_plain_username": self.user, "sasl_plain_password": self.password,
                         "ssl_context": ssl.create_default_context(cafile=self.ca_file)}
        return settings

    def report_records(self, by_partition):
        for records in by_partition.values():
            for record in records:
                self.report("received", record.value.decode(), record.offset)

    def producer(self):
        from kafka import KafkaProducer
        producer = KafkaProducer(**self.settings())
        for topic, partition, value in iter(self.next_record, None):
            with self.sending(value):
                future = producer.send(topic, value.encode(), partition=partition)
                future.add_callback(lambda _, value=value: self.report_result(value))
                future.add_errback(self.report_result, value)
        producer.close(CLOSE_S)

    def consumer(self):
        from kafka import KafkaConsumer
        consumer = KafkaConsumer(*self.topics, group_id=self.name, auto_offset_reset="earliest", **self.settings())
        while not self.stopping:
            with self.reporting_errors():
                self.report_records(consumer.poll(POLL_S * 1000))
        consumer.close()


class Aiokafka(KafkaPython):
    """It has kafka-python's settings and records."""

    def on_result(self, value, future):
        self.report_result(value, future.exception())

    async def producer(self):
        from aiokafka import AIOKafkaProducer
        async with AIOKafkaProducer(**self.settings()) as producer:
            while record := await asyncio.to_thread(self.next_record):
                topic, partition, value = record
                with self.sending(value):
                    future = await producer.send(topic, value.encode(), partition=partition)
                    future.add_done_callback(functools.partial(self.on_result, value))

    async def consumer(self):
        from aiokafka import AIOKafkaConsumer
        async with AIOKafkaConsumer(*self.topics, group_id=self.name, auto_offset_reset="earliest",
                                    **self.settings()) as consumer:
            while not self.stopping:
                with self.reporting_errors():
                    self.report_records(await consumer.getmany(timeout_ms=POLL_S * 1000))


def main():
    logging.basicConfig(format="%(asctime)s %(threadName)s %(name)s %(message)s")
    running = {}
    for command, name, *words in map(str.split, sys.stdin):
        if command == "start":
            library = {"kafka-python": KafkaPython, "aiokafka": Aiokafka}.get(name.split("_")[1], Librdkafka)
            running[name] = library(name, *words)
            running[name].start()
        elif command == "send":
            running[name].unsent.put((words[0], int(words[1]), words[2]))
        else:
            running[name].stopping = True
            running[name].unsent.put(None)
    os._exit(0)


main()
