"""Sends each line of the input as a record, and prints the errors: topic_writer.py LIBRARY BOOTSTRAP TOPIC."""
import asyncio
import sys


def show(error: object) -> None:
    if error:
        print(repr(error), flush=True)


def write_with_confluent_kafka(bootstrap: str, topic: str) -> None:
    from confluent_kafka import KafkaException, Producer

    producer = Producer({"bootstrap.servers": bootstrap})
    for line in sys.stdin.buffer:
        try:
            producer.produce(topic, line.strip(), on_delivery=lambda error, _: show(error))
        except KafkaException as error:
            show(error)
        producer.flush()


def write_with_kafka_python(bootstrap: str, topic: str) -> None:
    from kafka import KafkaProducer
    from kafka.errors import KafkaError

    producer = KafkaProducer(bootstrap_servers=bootstrap)
    for line in sys.stdin.buffer:
        try:
            producer.send(topic, line.strip()).get()
        except KafkaError as error:
            show(error)


def write_with_aiokafka(bootstrap: str, topic: str) -> None:
    from aiokafka import AIOKafkaProducer
    from aiokafka.errors import KafkaError

    async def write() -> None:
        async with AIOKafkaProducer(bootstrap_servers=bootstrap) as producer:
            while line := await asyncio.to_thread(sys.stdin.buffer.readline):
                try:
                    await producer.send_and_wait(topic, line.strip())
                except KafkaError as error:
                    show(error)
    asyncio.run(write())


WRITERS = {"confluent-kafka": write_with_confluent_kafka, "kafka-python": write_with_kafka_python,
           "aiokafka": write_with_aiokafka}
WRITERS[sys.argv[1]](*sys.argv[2:])
