"""The peer of `moldau produce` and `moldau consume` with Protobuf or JSON Schema in bench/sweep.

usage: sweep_serde.py produce BOOTSTRAP TOPIC SCHEMA_FILE
       sweep_serde.py consume BOOTSTRAP TOPIC SCHEMA_FILE COUNT

It converts between JSON lines and records in Confluent's format. It needs no registry, and parses no .proto file."""
import json
import sys
from collections.abc import Callable
from pathlib import Path

from confluent_kafka import Consumer, Producer, TopicPartition

FRAME_BYTES = 5
Conversion = Callable[[bytes], bytes]

# ORDER_PROTO of sweep_schemas.py
ORDER_DESCRIPTOR = """name: "order.proto" syntax: "proto3" message_type { name: "Order"
    field { name: "id" number: 1 type: TYPE_INT32 } field { name: "customer" number: 2 type: TYPE_STRING }
    field { name: "price" number: 3 type: TYPE_DOUBLE } field { name: "status" number: 4 type: TYPE_STRING }
    field { name: "session" number: 5 type: TYPE_STRING }
    field { name: "products" number: 6 type: TYPE_STRING label: LABEL_REPEATED } }"""


def load_protobuf() -> tuple[Conversion, Conversion]:
    from google.protobuf import (descriptor_pb2, descriptor_pool, json_format,  # type: ignore[import]
                                 message_factory, text_format)

    pool = descriptor_pool.DescriptorPool()
    pool.Add(text_format.Parse(ORDER_DESCRIPTOR, descriptor_pb2.FileDescriptorProto()))
    order = message_factory.GetMessageClass(pool.FindMessageTypeByName("Order"))
    return (lambda line: b"\0" + order(**json.loads(line)).SerializeToString(),
            lambda data: json.dumps(json_format.MessageToDict(order.FromString(data[1:]))).encode())


def load_json(path: str) -> tuple[Conversion, Conversion]:
    """Unlike Moldau, it prints a record without checking that it is JSON."""
    def encode(line: bytes) -> bytes:
        validator.validate(json.loads(line))
        return line.rstrip()

    if sys.argv[1] == "produce":
        import jsonschema

        validator = jsonschema.Draft7Validator(json.loads(Path(path).read_text()))
    return encode, bytes


def produce(bootstrap: str, topic: str, encode: Conversion) -> int:
    producer = Producer({"bootstrap.servers": bootstrap, "queue.buffering.max.messages": 1_000_000})
    for line in sys.stdin.buffer:
        producer.produce(topic, bytes(FRAME_BYTES) + encode(line))
    return int(producer.flush(60) > 0)


def consume(bootstrap: str, topic: str, decode: Conversion, count: int) -> int:
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "unused", "enable.auto.commit": False,
                         "queued.min.messages": 1_000_000, "fetch.wait.max.ms": 10})
    consumer.assign([TopicPartition(topic, 0, 0)])
    while count > 0 and (messages := consumer.consume(min(count, 1000), 30)):
        sys.stdout.buffer.write(b"".join(decode(message.value()[FRAME_BYTES:]) + b"\n" for message in messages))
        count -= len(messages)
    return int(count > 0)


def main() -> int:
    action, bootstrap, topic, path, *count = sys.argv[1:]
    encode, decode = load_protobuf() if path.endswith(".proto") else load_json(path)
    if action == "produce":
        return produce(bootstrap, topic, encode)
    return consume(bootstrap, topic, decode, int(count[0]))


if __name__ == "__main__":
    sys.exit(main())
