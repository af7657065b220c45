"""`moldau groups` with partitions that lack a commit, and with the dead letters of Spring Kafka and Kafka Connect."""

import json
import struct

import pytest
from confluent_kafka import Producer

from harness.cluster import Cluster
from harness.groups import commit, describe


@pytest.fixture(scope="module")
def cluster():
    started = Cluster().start()
    yield started
    started.finish()


def produce(cluster, topic, *records):
    producer = Producer({"bootstrap.servers": cluster.bootstrap})
    for record in records:
        producer.produce(topic, **record)
    assert producer.flush(60) == 0


def spring_headers(prefix, group, offset):
    return [("trace", "t"), (f"{prefix}original-topic", "sales"), (f"{prefix}original-partition", struct.pack(">i", 1)),
            (f"{prefix}original-offset", struct.pack(">q", offset)), ("kafka_dlt-original-consumer-group", group),
            (f"{prefix}exception-cause-fqcn", "shop.NoStock"), (f"{prefix}exception-fqcn", "Wrapper")]


def test_describe_lists_partitions_without_a_commit_in_which_records_wait(cluster):
    cluster.moldau("topics", "create", "partly", "--partitions", "4")
    produce(cluster, "partly", *({"value": "x", "partition": n % 3} for n in range(60)))
    commit(cluster.bootstrap, "partial", "partly", {0: 6, 1: 500})
    offsets = describe(cluster, "partial")["partial"]["offsets"]
    assert [(o["partition"], o["committed_offset"], o["lag"]) for o in offsets] == [
        (0, 6, 14), (1, 500, 0), (2, -1, 20)]
    assert offsets[1]["status"] == "beyond_end"


def test_the_letters_of_spring_and_connect_are_listed_and_sent_again(cluster):
    def run(verb, group):
        return cluster.moldau("groups", verb, group, "--dead-letter-topic", "sales-dlt", "--output", "json")

    def listed(group):
        return [(x["source_topic"], x["source_partition"], x["source_offset"], x["reason"])
                for x in json.loads(run("dead-letters", group).stdout)]

    cluster.moldau("topics", "create", "sales", "--partitions", "2")
    cluster.moldau("topics", "create", "sales-dlt", "--partitions", "1")
    connect = {"topic": "sales", "partition": "0", "offset": "5", "connector.name": "sink", "stage": "VALUE_CONVERTER",
               "exception.class.name": "DataException"}
    produce(cluster, "sales-dlt",
            {"key": "a", "value": "1", "headers": spring_headers("kafka_dlt-", "billing", 17)},
            {"key": "b", "value": "2",
             "headers": [*spring_headers("kafka_", "billing", 18), ("retry_topic-attempts", "")]},
            {"key": "c", "value": "3", "headers": spring_headers("kafka_dlt-", "others", 19)},
            {"key": "d", "value": "4", "headers": {f"__connect.errors.{k}": v for k, v in connect.items()}},
            {"key": "e", "value": "without headers"})
    assert listed("billing") == [("sales", 1, 17, "shop.NoStock"), ("sales", 1, 18, "shop.NoStock")]
    assert listed("connect-sink") == [("sales", 0, 5, "DataException")]
    assert "their headers name no group: 1." in run("dead-letters", "billing").stderr

    refused = cluster.moldau("groups", "resend", "billing", "--dead-letter-topic", "sales-dlt", check=False)
    assert refused.returncode == 1 and "which the group does not read" in refused.stderr
    for group, sent in (("billing", 2), ("connect-sink", 1)):
        commit(cluster.bootstrap, group, "sales", {0: 0, 1: 0})
        assert json.loads(run("resend", group).stdout)["sent"] == sent
        assert listed(group) == []
    records = cluster.moldau("consume", "sales", "-o", "beginning", "-e", "-f", r"%p %k %v %h{%k=%v}\n").stdout
    assert sorted(records.splitlines()) == ["0 d 4 ", "1 a 1 trace=t", "1 b 2 trace=t"]
