"""The variables of containers that form one cluster, and clients for its topic "orders" of three partitions."""

from confluent_kafka import Consumer, Producer, TopicPartition

from harness.timing import scaled

SMALL = {"KAFKA_WORKERS": "1", "KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS": "3",
         "KAFKA_BROKER_SESSION_TIMEOUT_MS": str(int(scaled(4000)))}


def listeners(name):
    return {**SMALL, "KAFKA_ADVERTISED_LISTENERS": f"INSIDE://{name}:9092",
            "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "INSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT"}


def kraft(name, roles, voters):
    return {**listeners(name), "KAFKA_NODE_ID": name[-1], "KAFKA_PROCESS_ROLES": roles,
            "KAFKA_LISTENERS": "INSIDE://:9092,CONTROLLER://:9093", "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
            "KAFKA_CONTROLLER_QUORUM_VOTERS": ",".join(f"{voter[-1]}@{voter}:9093" for voter in voters)}


def with_zookeeper(name, connect="zookeeper:2181"):
    return {**listeners(name), "KAFKA_BROKER_ID": name[-1], "KAFKA_ZOOKEEPER_CONNECT": connect}


def produce(name, label):
    """Returns the values, which have all been acknowledged."""
    producer, errors = Producer({"bootstrap.servers": f"{name}:9092", "enable.idempotence": True}), []
    values = [f"{label}-{i}".encode() for i in range(30)]
    for i, value in enumerate(values):
        producer.produce("orders", value, partition=i % 3, on_delivery=lambda error, _: errors.append(error))
    assert producer.flush(scaled(60)) == 0 and not any(errors), errors
    return values


def consume(name):
    consumer = Consumer({"bootstrap.servers": f"{name}:9092", "group.id": "unused", "enable.auto.commit": False,
                         "enable.partition.eof": True})
    consumer.assign([TopicPartition("orders", partition, 0) for partition in range(3)])
    values, ended = [], set()
    while len(ended) < 3:
        message = consumer.poll(scaled(60))
        if message.error():
            ended.add(message.partition())
        else:
            values.append(message.value())
    consumer.close()
    return sorted(values)
