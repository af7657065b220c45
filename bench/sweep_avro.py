"""The peer of `moldau produce --value-schema` in bench/sweep: sends JSON lines as Avro, with fastavro.

usage: sweep_avro.py BOOTSTRAP TOPIC SCHEMA_FILE"""
import io
import json
import sys

import fastavro
from confluent_kafka import Producer


def main() -> int:
    bootstrap, topic, path = sys.argv[1:]
    schema = fastavro.schema.load_schema(path)
    producer = Producer({"bootstrap.servers": bootstrap, "queue.buffering.max.messages": 1_000_000})
    for line in sys.stdin.buffer:
        value = io.BytesIO()
        fastavro.schemaless_writer(value, schema, json.loads(line))
        producer.produce(topic, value.getvalue())
    return int(producer.flush(60) > 0)


if __name__ == "__main__":
    sys.exit(main())
