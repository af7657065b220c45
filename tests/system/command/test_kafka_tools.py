"""Kafka's command line tools as names of the moldau command. tests/interop/kafka-scripts compares them with Kafka's."""
import re
import signal

import pytest

from harness.cluster import Cluster, free_port
from harness.kafka_scripts import run_tool, start_tool


@pytest.fixture(scope="module")
def cluster():
    cluster = Cluster("--set", "group.initial.rebalance.delay.ms=0", workers=1).start()
    yield cluster
    cluster.finish()


@pytest.fixture
def tool(cluster):
    def run(line, stdin="", status=0):
        result = run_tool(line, cluster.bootstrap, stdin)
        assert result.returncode == status, result
        return result
    return run


def test_topics(tool):
    create = "kafka-topics.sh --create --topic orders --partitions 2 --config retention.ms=86400000"
    assert tool(create).stdout == "Created topic orders.\n"
    assert "Topic 'orders' already exists." in tool(create, status=1).stdout
    assert tool(create + " --if-not-exists").stdout == ""
    tool("kafka-topics --alter --topic=orders --partitions=3")
    summary, *partitions = tool("/opt/kafka/bin/kafka-topics.sh --describe --topic 'ord.*'").stdout.splitlines()
    assert re.fullmatch(r"Topic: orders\tTopicId: \S{22}\tPartitionCount: 3\tReplicationFactor: 1\t"
                        r"Configs: .*retention.ms=86400000", summary)
    assert partitions[2] == "\tTopic: orders\tPartition: 2\tLeader: 1\tReplicas: 1\tIsr: 1\tElr: \tLastKnownElr: "
    tool("kafka-topics --delete --topic order", status=1)
    assert "orders" in tool("kafka-topics --list").stdout.split()
    tool("kafka-topics --delete --topic orders")
    assert "orders" not in tool("kafka-topics --list").stdout.split()


def test_records_keep_their_keys_headers_and_nulls(cluster, tool):
    flags = "--property parse.key=true --property key.separator=: --property parse.headers=true --property null.marker=-"
    produced = run_tool(f"kafka-console-producer --broker-list PLAINTEXT://{cluster.bootstrap} --topic made {flags}",
                        None, "a:1,b:-\tk:v:w\r\n-\t-:-\n")
    assert (produced.returncode, produced.stdout, produced.stderr) == (0, "", "")
    read = tool("kafka-console-consumer --topic made --from-beginning --timeout-ms 100 --property print.key=true "
                "--property print.headers=true --property print.offset=true")
    assert read.stdout == "Offset:0\ta:1,b:null\tk\tv:w\nOffset:1\tNO_HEADERS\tnull\tnull\n"
    assert read.stderr.endswith("Processed a total of 2 messages\n")


def test_a_refused_record_fails_the_producer(tool):
    tool("kafka-topics --create --topic small --config max.message.bytes=200")
    tool("kafka-console-producer --topic small", "x" * 300 + "\n", status=1)
    refused = tool("kafka-console-producer --topic small --reader-property parse.key=true", "k\tv\nbad\nk\tw\n", 1)
    assert "line 2" in refused.stderr
    assert tool("kafka-console-consumer --topic small --from-beginning --timeout-ms 100").stdout == "v\n"


def test_a_group_commits_only_what_was_printed(tool):
    tool("kafka-console-producer --topic steps", "1\n2\n3\n")
    read = "kafka-console-consumer --topic steps --group steps --from-beginning --max-messages 1"
    assert tool(read + " --consumer-property enable.auto.commit=false").stdout == "1\n"
    assert tool(read).stdout == "1\n"
    tool(read + " --value-deserializer org.apache.kafka.common.serialization.LongDeserializer", status=1)
    assert tool(read).stdout == "2\n"


def test_the_consumer_waits_for_a_topic_that_matches(cluster, tool):
    with start_tool("kafka-console-consumer --whitelist 'late-.*' --from-beginning", cluster.bootstrap) as consumer:
        try:
            tool("kafka-console-producer --topic late-1", "first\n")
            assert consumer.stdout.readline() == "first\n"
        finally:
            consumer.send_signal(signal.SIGTERM)
        assert consumer.stderr.read().endswith("Processed a total of 1 messages\n")
    assert consumer.returncode == 143


def test_health_checks(tool):
    assert "(id: 1 rack: null isFenced: false) -> (\n\tProduce(0): " in tool("kafka-broker-api-versions").stdout
    cluster_id = tool("kafka-cluster cluster-id").stdout.removeprefix("Cluster ID: ")
    assert tool("kafka-metadata-quorum describe --status").stdout.startswith(f"ClusterId:{' ' * 14}{cluster_id}")
    tool("cub kafka-ready 1 20")
    assert "Expected 2 brokers but found only 1" in tool("cub kafka-ready 2 0", status=1).stderr


def test_a_tool_waits_for_a_broker_that_is_starting():
    late = Cluster(workers=1)
    with start_tool("kafka-topics --create --topic early", late.bootstrap) as create:
        try:
            assert "waiting" in create.stderr.readline()
            late.start()
            assert create.stdout.read() == "Created topic early.\n"
        finally:
            create.kill()
            late.finish()


@pytest.mark.parametrize("line, message", [
    ("kafka-topics --zookeeper zk:2181 --list", "Use --bootstrap-server"),
    ("kafka-topics --list", "--bootstrap-server must be specified"),
    ("kafka-topics --bootstrap-server {} --list --bogus", "--bogus is not a recognized option"),
    ("kafka-topics --bootstrap-server {} --list --command-config /missing", "/missing"),
    ("kafka-console-consumer --bootstrap-server {} --topic t --formatter my.Formatter", "my.Formatter"),
    ("kafka-console-consumer --bootstrap-server {} --topic t --max-messages x", "--max-messages"),
    ("kafka-cluster unregister -b {}", '"unregister" is not supported'),
    ("kafka-broker-api-versions --bootstrap-server {}", "connection refused"),
    ("cub kafka-ready -b {} 1 0", "connection refused"),
])
def test_every_failure_has_the_status_1_and_names_its_cause(line, message):
    result = run_tool(line.format(f"127.0.0.1:{free_port()}"), None)
    assert (result.returncode, result.stdout) == (1, "") and message in result.stderr, result
