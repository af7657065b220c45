"""Kafka's command line tools as names of the moldau command. tests/interop/kafka-scripts compares them with Kafka's."""
import os
import re
import signal

import pytest

from harness.cluster import Cluster, free_port, wait_for
from harness.kafka_scripts import run_tool, start_tool
from harness.secured import AUTHORIZER, SecuredCluster, write_private


@pytest.fixture(scope="module")
def cluster():
    cluster = Cluster("--set", "group.initial.rebalance.delay.ms=0", "--set", f"authorizer.class.name={AUTHORIZER}",
                      "--set", "super.users=User:ANONYMOUS", workers=1).start()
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
    flags = "--property parse.key=true --property key.separator=: --property parse.headers=true"
    flags += " --property null.marker=-"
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
    tool("kafka-console-producer --topic steps", "1\r2\r\n3\r")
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


def test_offsets_are_shown_and_reset(tool):
    tool("kafka-console-producer --topic lag", "1\n2\n3\n")
    assert tool("kafka-get-offsets --topic lag").stdout == "lag:0:3\n"
    reset = "kafka-consumer-groups --reset-offsets --group lag --topic lag --to-offset 1"
    assert tool(reset).stdout.split()[-4:] == ["lag", "lag", "0", "1"]
    assert "lag" not in tool("kafka-consumer-groups --list").stdout.split()
    tool(reset + " --execute")
    rows = [row.split() for row in tool("kafka-consumer-groups --describe --all-groups").stdout.splitlines()]
    assert ["lag", "lag", "0", "1", "3", "2", "-", "-", "-"] in rows
    tool("kafka-consumer-groups --delete --group lag --dry-run", status=1)
    assert "was successful" in tool("kafka-consumer-groups --delete --group lag").stdout


def test_a_group_with_members_is_not_reset(cluster, tool):
    tool("kafka-console-producer --topic busy", "1\n")
    with start_tool("kafka-console-consumer --topic busy --group busy --from-beginning", cluster.bootstrap) as member:
        try:
            assert member.stdout.readline() == "1\n"
            refused = tool("kafka-consumer-groups --reset-offsets --group busy --topic busy --to-earliest --execute",
                           status=1)
            assert "the current state is Stable" in refused.stdout
        finally:
            member.terminate()
    tool("kafka-consumer-groups --delete --group busy")


def test_the_offsets_topic_is_never_deleted(tool):
    tool("kafka-console-consumer --topic first --group first --timeout-ms 0")
    tool("kafka-topics --delete --topic '__consumer.*'", status=1)
    tool("kafka-topics --delete --topic '__consumer.*|first'")
    assert tool("kafka-topics --list --topic '__consumer.*|first'").stdout == "__consumer_offsets\n"


def test_configs_and_quotas(tool):
    tool("kafka-topics --create --topic tuned")
    altered = tool("kafka-configs --alter --topic tuned --add-config cleanup.policy=[compact,delete],retention.ms=9000")
    assert altered.stdout == "Completed updating config for topic tuned.\n"
    lines = tool("kafka-configs --describe --entity-type topics --entity-name tuned").stdout.splitlines()
    assert [line.split()[0] for line in lines[1:]] == ["cleanup.policy=compact,delete", "retention.ms=9000"]
    tool("kafka-configs --alter --client app --add-config producer_byte_rate=10485760")
    assert tool("kafka-configs --describe --client app").stdout == \
        "Quota configs for client-id 'app' are producer_byte_rate=1.048576E7\n"
    tool("kafka-configs --alter --entity-type clients --entity-name '' --add-config producer_byte_rate=1", status=1)


def test_acls(tool):
    tool("kafka-acls --add --allow-principal User:alice --operation DescribeConfigs --topic acl")
    listed = ("Current ACLs for resource `ResourcePattern(resourceType=TOPIC, name=acl, patternType=LITERAL)`:\n"
              "\t(principal=User:alice, host=*, operation=DESCRIBE_CONFIGS, permissionType=ALLOW)\n\n")
    assert "--force" in tool("kafka-acls --remove --topic acl", status=1).stderr
    tool("kafka-acls --remove --topic acl", "n\n")
    assert tool("kafka-acls --list").stdout == listed
    tool("kafka-acls --remove --topic acl", "y\n")
    assert tool("kafka-acls --list").stdout == ""
    assert "never match" in tool("kafka-acls --add --deny-principal User:eve --topic 'pii-*'").stderr


def test_a_user_of_kafka_configs_logs_in_by_a_jaas_file():
    cluster = SecuredCluster(1)
    trust = {"ssl.truststore.type": "PEM", "ssl.truststore.location": cluster.ca.certificate}
    login = {"security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-512"}

    def as_admin(line):
        result = run_tool(f"{line} --command-config {cluster.admin_properties}", cluster.address("ADMIN"))
        assert result.returncode == 0, result

    def as_carol(line, password="a=b,c", properties=login | trust):
        jaas = write_private(f"{cluster.dir}/jaas.conf", "KafkaClient {\n org.apache.kafka.common.security.scram."
                             f'ScramLoginModule required\n username="carol" password="{password}";\n}};\n')
        return run_tool(f"{line} --command-config {cluster.properties('carol', properties)}", cluster.address("SCRAM"),
                        "hello\n", env=os.environ | {"KAFKA_OPTS": f"-Xmx1g -Djava.security.auth.login.config={jaas}"})
    try:
        cluster.start()
        as_admin("kafka-configs --alter --user carol --add-config 'SCRAM-SHA-512=[iterations=8192,password=a=b,c]'")
        as_admin("kafka-acls --add --allow-principal User:carol --producer --consumer --topic hers --group hers")
        assert as_carol("kafka-console-producer --topic hers").returncode == 0
        assert as_carol("kafka-console-consumer --topic hers --from-beginning --max-messages 1").stdout == "hello\n"
        for tool in "kafka-console-producer", "kafka-console-consumer", "kafka-topics --create":
            refused = as_carol(tool + " --topic other")
            assert refused.returncode == 1 and "TopicAuthorizationException" in refused.stderr, refused
        for refused in as_carol("kafka-topics --list", "wrong"), as_carol("kafka-topics --list", properties=login):
            assert refused.returncode == 1 and "Check the --command-config file" in refused.stderr, refused
    finally:
        cluster.finish()


def test_partitions_of_a_stopped_broker_are_reported(replicated):
    cluster = replicated(brokers=2, plaintext=True)
    address = cluster.brokers[1].address

    def describe(option):
        lines = run_tool(f"kafka-topics --describe --topic 'both|second' --{option}-partitions", address).stdout
        return [line.split("\t")[1:4:2] for line in lines.splitlines()]
    assert run_tool("kafka-topics --create --topic both --replica-assignment 1:2", address).returncode == 0
    assert run_tool("kafka-topics --create --topic second --replica-assignment 2", address).returncode == 0
    wait_for("all replicas are in sync", lambda: describe("under-replicated") == describe("unavailable") == [])
    cluster.brokers[2].stop()
    wait_for("the leader is gone", lambda: describe("unavailable") == [["Topic: second", "Leader: none"]])
    wait_for("the ISR shrinks", lambda: ["Topic: both", "Leader: 1"] in describe("under-replicated"))
    offsets = run_tool("kafka-get-offsets --topic 'both|second'", address)
    assert (offsets.returncode, offsets.stdout) == (1, "both:0:0\n") and "second-0" in offsets.stderr
    assert run_tool("cub kafka-ready 2 0", address).returncode == 1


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
