"""What clients notice that keep running through a restore (docs/recovery/restoring-a-topic.md)."""

import subprocess
import sys

import pytest
from confluent_kafka import Consumer

from harness.authorization_table import batch
from harness.client_bugs import CRASHING_VERSION, FIXED_VERSION, environment_with
from harness.cluster import wait_for
from harness.health import codes, wait_for_problem, wait_until_gone
from harness.kafka_schema import Connection
from harness.logins import librdkafka
from harness.sharewire import Member as ShareMember
from harness.tiered.backups import FAST, as_json, committed, produce, turn_backups_off, wait_backed_up
from harness.tiered.restores import (
    BACK,
    UNKNOWN_MEMBER_ID,
    UNKNOWN_TOPIC_ID,
    ask_for_epoch_end,
    delete_orders,
    describe,
    differences,
    epoch_end,
    hide_records,
    leader_epoch,
    now,
    put_back,
    set_share_start,
    topic_id,
    values,
    wait_done,
    wait_downloading,
    with_bad_record,
)

NOT_LEADER_OR_FOLLOWER = 6
LINE_PRODUCER = """
import sys
from confluent_kafka import Producer
producer = Producer(%r)
for line in sys.stdin:
    for _ in range(5):
        producer.list_topics("orders", 30), producer.list_topics(timeout=30)
    producer.produce("orders", line.strip(), partition=0)
    print(producer.flush(60), flush=True)
"""
# It is in no group, so nothing but the brokers' responses moves its position. It ends at the value "last".
PRINTING_CONSUMER = """
import time
from confluent_kafka import Consumer, TopicPartition
consumer = Consumer(%r | {"group.id": "unused", "enable.auto.commit": False, "auto.offset.reset": "earliest",
                          "topic.metadata.refresh.interval.ms": 500})
consumer.assign([TopicPartition("orders", 0, 0)])
value, deadline = None, time.monotonic() + 300
while value != "last" and time.monotonic() < deadline:
    message = consumer.poll(1)
    if message is not None and not message.error():
        print(value := message.value().decode(), flush=True)
"""


def connect(cluster, client_id, software, version):
    connection = Connection(cluster.bootstrap, client_id=client_id)
    connection.call("ApiVersions", 3, client_software_name=software, client_software_version=version)
    return connection


def send(connection, to_id):
    data = [{"topic_id": to_id, "partition_data": [{"index": 0, "records": batch(b"sent")}]}]
    response = connection.call("Produce", 13, acks=-1, timeout_ms=10000, topic_data=data)
    return response["responses"][0]["partition_responses"][0]["error_code"]


def commit_as_no_member(connection, offset):
    topics = [{"name": "orders", "partitions": [{"partition_index": 0, "committed_offset": offset}]}]
    return connection.call("OffsetCommit", 2, group_id="app", topics=topics)["topics"][0]["partitions"][0]["error_code"]


def fetch_position(connection):
    response = connection.call("OffsetFetch", 5, group_id="app", topics=[{"name": "orders", "partition_indexes": [0]}])
    return response["topics"][0]["partitions"][0]["committed_offset"]


def is_position_stable(connection):
    topics = [{"name": "orders", "partition_indexes": [0]}]
    response = connection.call("OffsetFetch", 7, group_id="app", topics=topics, require_stable=True)
    return response["topics"][0]["partitions"][0]["error_code"] == 0


def fetch_orders(cluster, version):
    topics = [{"topic": "orders", "partitions": [{"partition": 0, "fetch_offset": 2, "partition_max_bytes": 1000}]}]
    with Connection(cluster.bootstrap) as connection:
        response = connection.call("Fetch", version, max_wait_ms=100, min_bytes=1, topics=topics)
    return response["responses"][0]["partitions"][0]


def test_groups_read_their_other_topics_while_one_is_downloaded(tiered):
    cluster, _, _ = with_bad_record(tiered)
    cluster.create_topic("payments")
    produce(cluster, "payments", [b"paid"])
    committed(cluster, "orders", 2)
    delete_orders(cluster)
    hidden, seen = {}, {"app": [], "newcomer": []}
    hide_records(cluster, hidden)
    cluster.moldau("topics", "restore", "orders", "--no-wait")
    wait_downloading(cluster, "orders")
    settings = {**librdkafka(cluster.bootstrap), "auto.offset.reset": "earliest"}
    consumers = {group: Consumer({**settings, "group.id": group}) for group in seen}
    for consumer in consumers.values():
        consumer.subscribe(["orders", "payments"])

    def have_read(value):
        for group, consumer in consumers.items():
            seen[group] += [message.value() for message in consumer.consume(10, 0.1) if not message.error()]
        return all(value in got for got in seen.values())

    wait_for("the other topic", lambda: have_read(b"paid"), 60)
    # KafkaJS sends version 11, and discards a response in which any partition has an error.
    withheld = fetch_orders(cluster, 11)
    assert (withheld["error_code"], withheld["high_watermark"]) == (0, 3) and not withheld["records"]
    assert fetch_orders(cluster, 12)["error_code"] == NOT_LEADER_OR_FOLLOWER
    put_back(hidden)
    wait_done(cluster)
    wait_for("the restored topic", lambda: have_read(b"bad payload"), 60)
    for consumer in consumers.values():
        consumer.close()
    assert seen == {"app": [b"paid", b"bad payload"], "newcomer": [b"paid", b"payload", b"payload", b"bad payload"]}


@pytest.mark.parametrize(("own_offset", "expected"), [(3, 3), (4, 2)], ids=["within", "beyond"])
def test_a_commit_during_the_download_stands_unless_it_would_skip_records(tiered, own_offset, expected):
    cluster, _, _ = with_bad_record(tiered)
    committed(cluster, "orders", 2)
    delete_orders(cluster)
    hidden = {}
    hide_records(cluster, hidden)
    cluster.moldau("topics", "restore", "orders", "--no-wait")
    wait_downloading(cluster, "orders")
    with Connection(cluster.bootstrap) as consumer:
        wait_for("the restored position", lambda: fetch_position(consumer) == 2, 60)
        wait_for("the restore has checked it", lambda: is_position_stable(consumer), 60)
        assert commit_as_no_member(consumer, own_offset) == 0
        put_back(hidden)
        wait_done(cluster)
        assert fetch_position(consumer) == expected


def test_the_preview_names_the_clients_and_health_those_that_do_not_recover(tiered):
    cluster, right, _ = with_bad_record(tiered)
    former = topic_id(cluster, "orders")
    with connect(cluster, "billing", "apache-kafka-java", "4.1.0") as java:
        with connect(cluster, "shipping", "kgo", "1.22.3") as franz:
            assert send(java, former) == send(franz, former) == 0
            preview = cluster.moldau(*BACK, "--at", right, "--dry-run").stdout
            assert all(word in preview for word in ("billing", "apache-kafka-java 4.1.0", "127.0.0.1", "franz-go"))
            result = as_json(cluster, *BACK, "--at", right)
            writers = {client["client_id"] for client in result["clients"] if client["writes"]}
            assert writers == {"billing", "shipping"} and "clients_fail" in differences(result)
            assert send(java, former) == UNKNOWN_TOPIC_ID and "client_on_kept_topic" not in codes(cluster)
            assert send(franz, former) == UNKNOWN_TOPIC_ID
            assert "shipping at 127.0.0.1 (kgo 1.22.3)" in wait_for_problem(cluster, "client_on_kept_topic")["message"]
        wait_until_gone(cluster, "client_on_kept_topic")
        wait_for("a lasting refusal", lambda: send(java, former) and "client_on_kept_topic" in codes(cluster), 60)
    wait_until_gone(cluster, "client_on_kept_topic")


def test_readers_that_have_the_former_id_are_sent_to_the_metadata(tiered):
    cluster, right, _ = with_bad_record(tiered)
    set_share_start(cluster, "orders", 0)
    member = ShareMember(lambda: [cluster.bootstrap], "queue", "a", "orders")
    assert list(member.fetch(1)) == [0]

    def fetch(connection, topic):
        partition = {"current_leader_epoch": topic["partitions"][0]["leader_epoch"], "partition_max_bytes": 1000}
        response = connection.call("Fetch", 16, topics=[{"topic_id": topic["topic_id"], "partitions": [partition]}])
        return response["responses"][0]["partitions"][0]["error_code"]

    with Connection(cluster.bootstrap) as connection:
        former = describe(connection, "orders")
        clients = as_json(cluster, *BACK, "--at", right)["clients"]
        assert "test" in [client["client_id"] for client in clients if client["reads"]]
        assert fetch(connection, former) == UNKNOWN_TOPIC_ID
        wait_for("a fetch by the new name", lambda: fetch(connection, describe(connection, "kept")) == 0)
    assert member.call("ShareFetch", [], max_wait_ms=100, max_records=10)["error_code"] == UNKNOWN_TOPIC_ID


def test_no_position_from_before_the_exchange_is_committed_after_it(tiered):
    cluster, right, _ = with_bad_record(tiered)
    with Connection(cluster.bootstrap) as consumer, Connection(cluster.bootstrap) as administrator:
        assert fetch_position(consumer) == 3 and commit_as_no_member(administrator, 3) == 0
        cluster.moldau(*BACK, "--at", right)
        assert commit_as_no_member(consumer, 3) == UNKNOWN_MEMBER_ID
        topics = [{"name": "orders", "partitions": [{"partition_index": 0, "committed_offset": 3}]}]
        response = consumer.call("TxnOffsetCommit", 3, transactional_id="shop", group_id="app", topics=topics)
        assert response["topics"][0]["partitions"][0]["error_code"] == UNKNOWN_MEMBER_ID
        with Connection(cluster.bootstrap) as removed_member:
            removed_member.call("Heartbeat", 1, group_id="app", generation_id=1, member_id="removed")
            assert commit_as_no_member(removed_member, 3) == UNKNOWN_MEMBER_ID
        assert committed(cluster, "orders") == 1
        assert commit_as_no_member(administrator, 0) == 0
        assert fetch_position(consumer) == 0 and commit_as_no_member(consumer, 2) == 0


def test_a_new_connection_commits_no_position_with_a_leader_epoch_of_the_kept_topic(tiered):
    cluster, right, _ = with_bad_record(tiered)

    def epoch_of_first_record():
        topics = [{"topic": "orders", "partitions": [{"partition_max_bytes": 1000}]}]
        with Connection(cluster.bootstrap) as connection:
            records = wait_for("a record", lambda: connection.call("Fetch", 11, topics=topics)
                               ["responses"][0]["partitions"][0]["records"])
        return int.from_bytes(records[12:16], "big")

    def commit(software, offset, epoch):
        topics = [{"name": "orders", "partitions": [{"committed_offset": offset, "committed_leader_epoch": epoch}]}]
        with connect(cluster, "test", software, "4.1.0") as connection:
            response = connection.call("OffsetCommit", 8, group_id="app", topics=topics)
        return response["topics"][0]["partitions"][0]["error_code"]

    former_epoch = epoch_of_first_record()
    cluster.moldau(*BACK, "--at", right)
    for software in "apache-kafka-java", "librdkafka":
        assert commit(software, 3, former_epoch) == UNKNOWN_MEMBER_ID
    assert committed(cluster, "orders") == 1
    assert commit("apache-kafka-java", 2, epoch_of_first_record()) == 0
    assert commit("apache-kafka-java", 0, -1) == 0 and commit("sarama", 1, 0) == 0


@pytest.mark.parametrize("is_deleted", [False, True], ids=["taken back", "deleted"])
def test_a_running_consumer_gets_no_restored_record_again(tiered, is_deleted):
    environment = environment_with(FIXED_VERSION)
    cluster, right, _ = with_bad_record(tiered)
    with subprocess.Popen([sys.executable, "-c", PRINTING_CONSUMER % librdkafka(cluster.bootstrap)], env=environment,
                          stdout=subprocess.PIPE, text=True) as consumer:
        assert [consumer.stdout.readline() for _ in range(3)] == ["payload\n", "payload\n", "bad payload\n"]
        if is_deleted:
            delete_orders(cluster)
            cluster.moldau("topics", "restore", "orders")
        else:
            cluster.moldau(*BACK, "--at", right)
        produce(cluster, "orders", [b"new", b"last"])
        assert consumer.stdout.read().split() == ["new", "last"]


def test_a_former_leader_epoch_ends_where_the_two_topics_differ(tiered):
    cluster, right, _ = with_bad_record(tiered)
    first_epoch = leader_epoch(cluster)
    cluster.moldau(*BACK, "--at", right)
    produce(cluster, "orders", [b"new"] * 3)
    second_epoch = leader_epoch(cluster)
    assert (epoch_end(cluster, first_epoch), epoch_end(cluster, second_epoch)) == (2, 6)

    wait_backed_up(cluster)
    later = now()
    produce(cluster, "orders", [b"bad payload"])
    cluster.moldau("topics", "restore", "orders", "--yes", "--keep-as", "kept-2", "--at", later)
    third_epoch = leader_epoch(cluster)
    produce(cluster, "orders", [b"newer"])
    assert (epoch_end(cluster, second_epoch), epoch_end(cluster, third_epoch)) == (6, 8)
    # A consumer that has missed both take-backs has not read the records that were written between them.
    assert epoch_end(cluster, first_epoch) == 0


@pytest.mark.parametrize("is_deleted", [False, True], ids=["taken back", "deleted"])
def test_a_restore_that_is_repeated_before_the_next_point_skips_no_restored_record(tiered, is_deleted):
    cluster, earlier, later = with_bad_record(tiered)
    # From here on the epochs in the backup are ahead of the clock, which no longer tells two restores apart.
    cluster.moldau(*BACK, "--at", later)
    produce(cluster, "orders", [b"new"])
    wait_backed_up(cluster)
    cluster.moldau("configs", "set", "--broker-defaults", "backup.interval.ms=600000")
    cluster.moldau("topics", "restore", "orders", "--yes", "--keep-as", "kept-2", "--at", earlier)
    former_epoch = leader_epoch(cluster)
    if is_deleted:
        cluster.moldau("topics", "delete", "orders")
        cluster.moldau("topics", "restore", "orders", "--at", later)
    else:
        cluster.moldau("topics", "restore", "orders", "--yes", "--keep-as", "kept-3", "--at", later)
    assert values(cluster, "orders") == [b"payload"] * 2 + [b"bad payload"]
    assert epoch_end(cluster, former_epoch) == 0


@pytest.mark.parametrize("is_deleted", [False, True], ids=["taken back", "deleted"])
def test_a_consumer_of_a_restored_topic_that_got_no_point_skips_no_record_of_the_one_before(tiered, is_deleted):
    cluster, earlier, later = with_bad_record(tiered)
    cluster.moldau(*BACK, "--at", later)
    produce(cluster, "orders", [b"new"])
    wait_backed_up(cluster)
    backed_up_epoch = leader_epoch(cluster)
    if is_deleted:
        delete_orders(cluster)
    turn_backups_off(cluster)
    options = [] if is_deleted else ["--yes", "--keep-as", "kept-2"]
    cluster.moldau("topics", "restore", "orders", *options, "--at", earlier)
    unknown_epoch = leader_epoch(cluster)
    cluster.moldau("topics", "delete", "orders")
    cluster.moldau("topics", "restore", "orders")
    assert values(cluster, "orders") == [b"payload"] * 2 + [b"bad payload", b"new"]
    assert (epoch_end(cluster, unknown_epoch), epoch_end(cluster, backed_up_epoch)) == (0, 4)


def test_a_topic_keeps_its_origin_when_the_operation_is_forgotten(tiered):
    cluster, right, _ = with_bad_record(tiered)
    former_id, former_epoch = topic_id(cluster, "orders"), leader_epoch(cluster)
    with Connection(cluster.bootstrap) as consumer:
        assert fetch_position(consumer) == 3
        cluster.moldau(*BACK, "--at", right)
        # A name has one operation, so the next one replaces the record of the first.
        hide_records(cluster, {})
        cluster.moldau("topics", "restore", "orders", "--at", right, "--yes", "--keep-as", "other", "--no-wait")
        cluster.moldau("topics", "restore", "orders", "--cancel")
        cluster.moldau("topics", "add-partitions", "orders", "--partitions", "2")
        assert commit_as_no_member(consumer, 3) == UNKNOWN_MEMBER_ID
    assert epoch_end(cluster, former_epoch) == 2
    with Connection(cluster.bootstrap) as connection:
        assert fetch_position(connection) == 1 and commit_as_no_member(connection, 2) == 0
        topic, = connection.call("Metadata", 12, topics=[{"name": "orders"}], with_origins=True)["topics"]
    assert (topic["restored_from"], topic["restored_ends"], topic["gap_ends"]) == (former_id, [2], [3])


def test_a_consumer_of_a_compacted_topic_is_sent_to_the_start_by_a_take_back(tiered):
    cluster = tiered(settings=FAST)
    cluster.moldau("topics", "create", "orders", "--partitions", "1", "--config", "cleanup.policy=compact")
    cluster.moldau("produce", "orders", "--key-separator", "=", stdin="key=good\n")
    wait_backed_up(cluster)
    right, former_epoch = now(), leader_epoch(cluster)
    cluster.moldau("produce", "orders", "--key-separator", "=", stdin="key=bad\n")
    cluster.moldau(*BACK, "--at", right)
    assert values(cluster, "orders") == [b"good"] and epoch_end(cluster, former_epoch) == 0


@pytest.mark.parametrize("is_deleted", [False, True], ids=["taken back", "deleted"])
def test_a_position_in_a_topic_that_was_created_again_skips_no_restored_record(tiered, is_deleted):
    cluster, right, _ = with_bad_record(tiered)
    delete_orders(cluster)
    cluster.create_topic("orders")
    produce(cluster, "orders", [b"unrelated"])
    unrelated_epoch = leader_epoch(cluster)
    if is_deleted:
        cluster.moldau("topics", "delete", "orders")
        cluster.moldau("topics", "restore", "orders", "--at", right)
    else:
        cluster.moldau(*BACK, "--at", right)
    assert values(cluster, "orders") == [b"payload"] * 2 and epoch_end(cluster, unrelated_epoch) == 0


def test_no_position_is_validated_against_an_unfinished_download(tiered):
    cluster, _, _ = with_bad_record(tiered)
    former_epoch, hidden = leader_epoch(cluster), {}
    delete_orders(cluster)
    hide_records(cluster, hidden)
    cluster.moldau("topics", "restore", "orders", "--no-wait")
    wait_downloading(cluster, "orders")
    wait_for("a leader", lambda: fetch_orders(cluster, 11)["error_code"] == 0, 60)
    assert ask_for_epoch_end(cluster, former_epoch)["error_code"] == NOT_LEADER_OR_FOLLOWER
    put_back(hidden)
    assert epoch_end(cluster, former_epoch) == 3


def test_a_librdkafka_that_would_crash_on_the_new_id_first_gets_none(tiered):
    environment = environment_with(CRASHING_VERSION) | {"MALLOC_PERTURB_": "85",
                                                        "GLIBC_TUNABLES": "glibc.malloc.tcache_count=0"}
    cluster, right, _ = with_bad_record(tiered)
    with subprocess.Popen([sys.executable, "-c", LINE_PRODUCER % librdkafka(cluster.bootstrap)], env=environment,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as producer:
        print("before", file=producer.stdin, flush=True)
        assert producer.stdout.readline() == "0\n"
        cluster.moldau(*BACK, "--at", right)
        assert producer.communicate("after\n", 120)[0] == "0\n" and producer.returncode == 0
    assert values(cluster, "orders") == [b"payload", b"payload", b"after"]

    restored = topic_id(cluster, "orders")
    for software, version, would_crash in (("librdkafka", "2.3.0", False), ("librdkafka", "v2.4.0", True),
                                           ("confluent-kafka-python", "2.8.0-rdkafka-2.10.0", False),
                                           ("confluent-kafka-go", "2.8.0", True),
                                           ("apache-kafka-java", "2.8.0", False)):
        with connect(cluster, "test", software, version) as connection:
            ids = [describe(connection, "orders")["topic_id"] for _ in range(2)]
        assert ids == [bytes(16) if would_crash else restored, restored], (software, version)
