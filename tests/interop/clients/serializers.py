"""Records that confluent-kafka's serializers write are decoded by `moldau consume`, and those that `moldau produce`
encodes are read by its deserializers. Arguments: the command, the registry's URL, a broker."""

import json
import random
import subprocess
import sys
import tempfile
import uuid
from datetime import date, datetime, time, timedelta, UTC
from decimal import Decimal, getcontext
from importlib import import_module
from pathlib import Path

import confluent_kafka
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.error import SchemaRegistryError
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import DoubleSerializer, IntegerSerializer, MessageField, SerializationContext
from google.protobuf import json_format

MOLDAU, URL, BROKER = sys.argv[1:]
SCHEMAS = Path(__file__).resolve().parents[2] / "golden/schemas"
EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
BY_TOPIC = {"subject.name.strategy.type": "TOPIC"}
registry = SchemaRegistryClient({"url": URL})
getcontext().prec = 40


def moldau(*arguments, stdin=None):
    r = subprocess.run([MOLDAU, *arguments, "-b", BROKER], input=stdin, capture_output=True, text=True, timeout=120,
                       check=False)
    assert r.returncode == 0, r.stderr
    return r.stdout


def round_trip(name, serializer, deserializer, values, *options):
    """Returns what the command has decoded. Encoded by it again, that must be the same to the deserializer."""
    topic = f"{name}-{uuid.uuid4().hex[:8]}"
    context = SerializationContext(topic, MessageField.VALUE)
    moldau("topics", "create", topic, "-p", "1")
    producer = Producer({"bootstrap.servers": BROKER})
    for value in values:
        producer.produce(topic, serializer(value, context))
    assert producer.flush(60) == 0
    decoded = moldau("consume", topic, "-o", "beginning", "-e")
    moldau("produce", topic, "--value-schema", f"{topic}-value", *options, stdin=decoded)
    consumer = Consumer({"bootstrap.servers": BROKER, "group.id": topic})
    consumer.assign([TopicPartition(topic, 0, 0)])
    read = [deserializer(message.value(), context) for message in consumer.consume(2 * len(values), 60)]
    consumer.close()
    assert len(read) == 2 * len(values) and read[:len(values)] == read[len(values):], read
    return [json.loads(line) for line in decoded.split("\n")[:-1]]


def schema_with_reference(file, kind, name, other):
    subject = f"{name}-{uuid.uuid4().hex[:8]}"
    registry.register_schema(subject, Schema((SCHEMAS / other).read_text(), kind))
    return Schema((SCHEMAS / file).read_text(), kind, [SchemaReference(name, subject, 1)])


def random_order(rng, depth=0):
    """For the serializer, and as the command must print it."""
    def text():
        return "".join(rng.choices('az "\\\n\té€𝄞', k=rng.randrange(6)))

    address = {"city": text(), "zip": rng.choice([None, rng.randrange(-2**31, 2**31)])}
    label, pay = rng.choice([(None, None), ("string", text()), ("long", rng.getrandbits(62)),
                             ("shop.common.Address", address)])
    inner = random_order(rng, depth + 1) if depth < 2 and rng.random() < 0.4 else (None, None)
    order = {
        "id": rng.randrange(-2**63, 2**63), "state": rng.choice(["NEW", "PAID"]), "former": rng.choice([None, "PAID"]),
        "price": Decimal(rng.randrange(-10**rng.randrange(30), 10**rng.randrange(30))).scaleb(-2),
        "tax": Decimal(rng.randrange(-10**8 + 1, 10**8)).scaleb(-3),
        "day": date(1970, 1, 1) + timedelta(days=rng.randrange(-300000, 300000)),
        "slot": time(rng.randrange(24), rng.randrange(60), rng.randrange(60), rng.randrange(10**6)),
        "placed": EPOCH + timedelta(milliseconds=rng.randrange(-10**12, 4 * 10**12)),
        "weight": rng.randrange(-1000, 1000) / 8, "ratio": rng.random() * 10.0**rng.randrange(-30, 30),
        "gift": rng.random() < 0.5, "blob": rng.randbytes(rng.randrange(5)), "ship": rng.choice([None, address]),
        "pay": pay, "tags": {text(): [text() for _ in range(rng.randrange(3))] for _ in range(rng.randrange(3))},
        "replaces": inner[0],
    }
    return order, {
        **order, "price": f"{order['price']:f}", "tax": f"{order['tax']:f}", "day": order["day"].isoformat(),
        "slot": order["slot"].isoformat("microseconds"), "blob": order["blob"].decode("latin-1"),
        "placed": order["placed"].isoformat(timespec="milliseconds").replace("+00:00", "Z"),
        "pay": label and {label: pay}, "replaces": inner[1],
    }


def avro():
    schema = schema_with_reference("order.avsc", "AVRO", "shop.common.Address", "address.avsc")
    orders, expected = zip(*(random_order(random.Random(seed)) for seed in range(1000)), strict=True)
    decoded = round_trip("avro", AvroSerializer(registry, schema, conf=BY_TOPIC),
                         AvroDeserializer(registry, conf=BY_TOPIC), orders)
    for got, wanted in zip(decoded, expected, strict=True):
        assert got == wanted, (got, wanted)


def protobuf():
    with tempfile.TemporaryDirectory() as generated:
        subprocess.run([sys.executable, "-m", "grpc_tools.protoc", f"-I{SCHEMAS}", f"--python_out={generated}",
                        "order.proto", "money.proto"], check=True)
        sys.path.insert(0, generated)
        shop = import_module("order_pb2")
    examples = {
        "Customer": (shop.Customer, {"name": "Zoë"}),
        "Order.Line": (shop.Order.Line, {"sku": "", "sizes": [-1, 2]}),
        "shop.Order": (shop.Order, {
            "order_id": 7, "state": "PAID", "lines": [{"sku": "A-1", "sizes": [38]}], "tags": {"a": "b"},
            "total": {"currency": "EUR", "cents": "9007199254740993"}, "placed": "2026-12-27T10:30:00.250Z",
            "voucher": "AP8="}),
    }
    for name, (kind, example) in examples.items():
        decoded = round_trip("proto", ProtobufSerializer(kind, registry, BY_TOPIC), ProtobufDeserializer(kind),
                             [json_format.ParseDict(example, kind())], "--value-message", name)
        assert decoded == [example], decoded


def json_schema():
    schema = schema_with_reference("order.json", "JSON", "address.json", "address.json")
    orders = [{"id": 12345678901234567890, "ship": {"city": "Brno"}, "skus": ["A-1"], "note": 'a "b" \\'}, {"id": 1}]
    assert round_trip("json", JSONSerializer(schema, registry, conf=BY_TOPIC),
                      JSONDeserializer(None, schema_registry_client=registry, conf=BY_TOPIC), orders) == orders


def ids_in_headers():
    """A correction of the decoded text is read by the deserializer, still by the header."""
    conf = {**BY_TOPIC, "schema.id.serializer": header_schema_id_serializer}
    message_type = import_module("order_pb2").Order.Line
    schema = '{"type": "record", "name": "Line", "fields": [{"name": "sku", "type": "string"}]}'
    for serializer, deserializer, make in [
            (AvroSerializer(registry, schema, conf=conf), AvroDeserializer(registry, conf=BY_TOPIC), dict),
            (ProtobufSerializer(message_type, registry, conf), ProtobufDeserializer(message_type), message_type)]:
        topic = f"headers-{uuid.uuid4().hex[:8]}"
        moldau("topics", "create", topic, "-p", "1")
        producer, context = Producer({"bootstrap.servers": BROKER}), SerializationContext(topic, MessageField.VALUE, [])
        producer.produce(topic, serializer(make(sku="tea-500"), context), headers=context.headers)
        assert producer.flush(60) == 0
        line = json.loads(moldau("consume", topic, "-o", "beginning", "-e", "-f", "json"))
        assert line["value_decoded"]["sku"] == "tea-500" and "value_schema_guid" in line, line
        line["value_decoded"]["sku"] = "coffee-250"
        moldau("produce", topic, "-f", "json", stdin=json.dumps(line))
        consumer = Consumer({"bootstrap.servers": BROKER, "group.id": topic})
        consumer.assign([TopicPartition(topic, 0, 1)])
        message = consumer.poll(60)
        consumer.close()
        context = SerializationContext(topic, MessageField.VALUE, message.headers())
        assert deserializer(message.value(), context) == make(sku="coffee-250")


def numbers():
    topic = f"numbers-{uuid.uuid4().hex[:8]}"
    moldau("topics", "create", topic, "-p", "1")
    producer = Producer({"bootstrap.servers": BROKER})
    producer.produce(topic, DoubleSerializer()(19.99), IntegerSerializer()(-7))
    assert producer.flush(60) == 0
    types = ("--key-type", "int", "--value-type", "double")
    assert moldau("consume", topic, "--last", "1", "--keys", *types) == "-7\t19.99\n"


def defaults_and_evolution():
    """With no setting but the URL. A second client has no cache, so it looks the schemas up."""
    def make(*more, **conf):
        schema = json.dumps({"type": "record", "name": "User", "fields": [{"name": "id", "type": "int"}, *more]})
        return AvroSerializer(SchemaRegistryClient({"url": URL}), schema, conf=conf)

    context, email = SerializationContext("users", MessageField.VALUE), {"name": "email", "type": "string"}
    first = make()({"id": 1}, context)
    assert make(**{"auto.register.schemas": False})({"id": 1}, context) == first
    try:
        make(email)({"id": 2, "email": "a"}, context)
        raise AssertionError("an incompatible schema was accepted")
    except SchemaRegistryError as error:
        refusal = error
    assert refusal.http_status_code == 409 and "email" in refusal.error_message, refusal
    make({**email, "default": "none"})({"id": 2, "email": "a"}, context)
    latest = AvroDeserializer(SchemaRegistryClient({"url": URL}), conf={"use.latest.version": True})
    assert latest(first, context) == {"id": 1, "email": "none"}
    assert registry.get_versions("users-value") == registry.delete_subject("users-value") == [1, 2]


def protobuf_by_the_registrys_descriptor():
    kind, context = import_module("order_pb2").Order, SerializationContext("orders", MessageField.VALUE)
    order = kind(order_id=7, tags={"a": "b"})
    written = ProtobufSerializer(kind, registry)(order, context)
    for conf in {"auto.register.schemas": False}, {"auto.register.schemas": False, "use.latest.version": True}:
        assert ProtobufSerializer(kind, SchemaRegistryClient({"url": URL}), conf)(order, context) == written
    assert ProtobufDeserializer(kind, {}, SchemaRegistryClient({"url": URL}))(written, context) == order


print("version confluent-kafka", confluent_kafka.__version__)
failed = False
for step in (avro, protobuf, json_schema, ids_in_headers, numbers, defaults_and_evolution,
             protobuf_by_the_registrys_descriptor):
    try:
        step()
        print("ok", step.__name__)
    except Exception as error:
        print(f"not ok {step.__name__}: {error!r:.1500}")
        failed = True
sys.exit(failed)
