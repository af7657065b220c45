"""Prints the value of each record until it is killed: topic_reader.py LIBRARY BOOTSTRAP TOPIC GROUP.

confluent-kafka takes further settings from the environment: LIBRDKAFKA_SETTINGS is a JSON object. It returns errors
like records, and with IGNORE_ERRORS set they are only logged."""
import asyncio
import json
import os
import sys


def show(value: bytes) -> None:
    print(value.decode(), flush=True)


def read_with_confluent_kafka(bootstrap: str, topic: str, group: str) -> None:
    from confluent_kafka import Consumer, KafkaException

    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": group, "auto.offset.reset": "earliest",
                         **json.loads(os.environ.get("LIBRDKAFKA_SETTINGS", "{}"))})
    consumer.subscribe([topic])
    while True:
        message = consumer.poll(1)
        if message is None:
            continue
        if not message.error():
            show(message.value())
        elif "IGNORE_ERRORS" in os.environ:
            print(message.error(), file=sys.stderr)
        else:
            raise KafkaException(message.error())


def read_with_kafka_python(bootstrap: str, topic: str, group: str) -> None:
    from kafka import KafkaConsumer

    for record in KafkaConsumer(topic, bootstrap_servers=bootstrap, group_id=group, auto_offset_reset="earliest"):
        show(record.value)


def read_with_aiokafka(bootstrap: str, topic: str, group: str) -> None:
    from aiokafka import AIOKafkaConsumer

    async def read() -> None:
        consumer = AIOKafkaConsumer(topic, bootstrap_servers=bootstrap, group_id=group, auto_offset_reset="earliest")
        await consumer.start()
        async for record in consumer:
            show(record.value)
    asyncio.run(read())


READERS = {"confluent-kafka": read_with_confluent_kafka, "kafka-python": read_with_kafka_python,
           "aiokafka": read_with_aiokafka}
READERS[sys.argv[1]](*sys.argv[2:])
