"""Transactions on one broker: librdkafka, late and repeated requests, and `moldau transactions`."""
import json
import struct

import pytest
from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient

from harness.cluster import Cluster, run, wait_for
from harness.timing import scaled
from harness.txnwire import Connection

INVALID_PRODUCER_EPOCH, INVALID_TXN_STATE, COORDINATOR_FENCED = 47, 48, 52
UNSTABLE_OFFSET_COMMIT, PRODUCER_FENCED, TRANSACTION_ABORTABLE = 88, 90, 120


@pytest.fixture(scope="module")
def broker():
    cluster = Cluster("--set", "transaction.state.log.num.partitions=3",
                      "--set", "offsets.topic.num.partitions=3").start()
    yield cluster
    cluster.finish()


@pytest.fixture
def topic(broker, request):
    name = request.node.name[5:40].replace("[", "").replace("]", "")
    broker.moldau("topics", "create", name, "--config", "segment.bytes=1048576")
    return name


def read(cluster, topic, isolation="read_committed"):
    return run("kcat", "-C", "-e", "-q", "-b", cluster.bootstrap, "-t", topic, "-X", "isolation.level=" + isolation,
               "-X", "fetch.wait.max.ms=10", "-X", "max.partition.fetch.bytes=200000").split()


def expect(cluster, topic, values):
    wait_for(f"{topic} has {values}", lambda: read(cluster, topic) == values)


def producer(cluster, name, **settings):
    p = Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": name, **settings})
    p.list_topics(timeout=scaled(30))
    p.init_transactions(scaled(30))
    return p


def write(p, topic, *values):
    p.list_topics(topic, timeout=scaled(30))
    p.begin_transaction()
    for value in values:
        p.produce(topic, value)
    assert p.flush(scaled(30)) == 0


def command(cluster, *args):
    return json.loads(cluster.moldau("transactions", *args, "--output", "json").stdout)


def test_librdkafka_survives_the_abort_of_a_transaction_that_never_began(broker, topic):
    """It aborts once it has sent AddPartitionsToTxn. Here that fails; in a failover it may be lost."""
    broker.moldau("topics", "create", topic + "-gone")
    p = producer(broker, topic)
    write(p, topic + "-gone", "first")
    p.commit_transaction(30)
    broker.moldau("topics", "delete", topic + "-gone")
    p.begin_transaction()
    p.produce(topic + "-gone", "never", partition=0)
    p.flush(1)
    p.abort_transaction(30)
    write(p, topic, "next")
    p.commit_transaction(30)
    expect(broker, topic, ["next"])
    assert "request=abort error=INVALID_TXN_STATE" in broker.tail(200)


def test_only_committed_records_are_read(broker, topic):
    first, second = producer(broker, topic + "1"), producer(broker, topic + "2")
    write(first, topic, "open")
    write(second, topic, "committed")
    second.commit_transaction(scaled(30))
    assert read(broker, topic) == []
    assert read(broker, topic, "read_uncommitted") == ["open", "committed"]
    first.abort_transaction(scaled(30))
    write(first, topic, "later")
    first.commit_transaction(scaled(30))
    expect(broker, topic, ["committed", "later"])


def test_aborts_across_segments_and_a_restart(broker, topic):
    long, short = producer(broker, topic + "1"), producer(broker, topic + "2")
    write(long, topic, "aborted-much-later")
    for i in range(40):
        write(short, topic, f"{i}:" + "x" * 100000)
        (short.commit_transaction if i % 3 == 0 else short.abort_transaction)(30)
    long.abort_transaction(30)
    del long, short
    wanted = [f"{i}:" + "x" * 100000 for i in range(0, 40, 3)]
    wait_for("the committed records", lambda: read(broker, topic) == wanted)
    broker.stop()
    broker.start()
    wait_for("the same records", lambda: read(broker, topic) == wanted)


def test_a_new_producer_fences_the_old_one(broker, topic):
    old = producer(broker, topic)
    write(old, topic, "old")
    new = producer(broker, topic)
    with pytest.raises(KafkaException) as refusal:
        old.commit_transaction(30)
    assert refusal.value.args[0].code() == KafkaError._FENCED
    write(new, topic, "new")
    new.commit_transaction(30)
    expect(broker, topic, ["new"])


def test_timeout_aborts_after_the_coordinator_restarts(broker, topic):
    raw = Connection(broker.bootstrap, topic)
    p = raw.init(timeout_ms=1500)
    assert raw.produce(12, p, 0, topic, b"abandoned") == 0
    broker.kill9("groups")
    broker.moldau("produce", topic, stdin="plain\n")
    expect(broker, topic, ["plain"])
    assert Connection(broker.bootstrap, topic).end(5, p, commit=True)[0] == PRODUCER_FENCED


def test_offsets_take_effect_with_the_commit(broker, topic):
    p = producer(broker, topic)
    consumer = Consumer({"bootstrap.servers": broker.bootstrap, "group.id": topic})
    for offset, commit in (5, True), (9, False):
        p.begin_transaction()
        p.send_offsets_to_transaction([TopicPartition(topic, 0, offset)], consumer.consumer_group_metadata(), 30)
        broker.kill9("groups")
        wait_for("the offset is pending",
                 lambda: Connection(broker.bootstrap).stable_offset(topic, topic) == (UNSTABLE_OFFSET_COMMIT, -1))
        (p.commit_transaction if commit else p.abort_transaction)(30)
        assert consumer.committed([TopicPartition(topic, 0)], 30)[0].offset == 5
    broker.kill9("groups")
    assert consumer.committed([TopicPartition(topic, 0)], 30)[0].offset == 5
    consumer.close()


def test_version_1_refuses_writes_outside_a_transaction(broker, topic):
    raw = Connection(broker.bootstrap, topic)
    p = raw.init()
    assert raw.produce(9, p, 0, topic, b"not-added") == INVALID_TXN_STATE
    assert raw.commit_offset(3, p, topic, topic, 1) == INVALID_TXN_STATE
    assert raw.add(p, topic) == 0
    assert raw.produce(9, p, 0, topic, b"added") == 0
    assert raw.end(3, p, commit=True)[0] == 0
    expect(broker, topic, ["added"])
    assert raw.produce(9, p, 0, topic, b"added") == 0, "a retry is recognized"
    assert raw.produce(11, p, 1, topic, b"late") == TRANSACTION_ABORTABLE
    assert read(broker, topic, "read_uncommitted") == ["added"]


def test_version_2_keeps_late_requests_out(broker, topic):
    raw = Connection(broker.bootstrap, topic)
    first = raw.init()
    assert raw.produce(12, first, 0, topic, b"aborted") == 0
    error, second = raw.end(5, first, commit=False)
    assert (error, second) == (0, (first[0], first[1] + 1))
    assert raw.produce(12, second, 0, topic, b"kept") == 0
    assert raw.commit_offset(5, second, topic, topic, 7) == 0

    assert raw.produce(12, first, 1, topic, b"late") == INVALID_PRODUCER_EPOCH
    assert raw.commit_offset(5, first, topic, topic, 3) == INVALID_PRODUCER_EPOCH
    assert raw.end(5, first, commit=False)[0] == PRODUCER_FENCED
    assert raw.marker(second, topic, commit=False, coordinator_epoch=1000) == INVALID_PRODUCER_EPOCH
    assert raw.marker((second[0], second[1] + 1), topic, commit=False, coordinator_epoch=-1) == COORDINATOR_FENCED

    assert raw.end(5, second, commit=True)[0] == 0
    expect(broker, topic, ["kept"])
    wait_for("the offset", lambda: raw.stable_offset(topic, topic) == (0, 7))


def test_pipelined_writes_keep_their_order(broker, topic):
    raw = Connection(broker.bootstrap, topic)
    p = raw.init()
    for sequence in range(5):
        raw.send("Produce", 12, raw.produce_request(p, sequence, topic, b"%d" % sequence))
    for offset in range(5):     # the error code and the base offset follow the topic and the partition
        assert struct.unpack_from(">hq", raw.receive_frame(), len(topic) + 12) == (0, offset)
    assert raw.end(5, p, commit=True)[0] == 0


def test_command_lists_describes_and_terminates(broker, topic):
    raw = Connection(broker.bootstrap, topic)
    p = raw.init()
    assert raw.produce(12, p, 0, topic, b"open") == 0
    assert [t["transactional_id"] for t in command(broker, "list", "--state", "Ongoing")] == [topic]
    [described] = command(broker, "describe", topic)
    assert (described["producer_id"], described["partitions"]) == (p[0], [{"topic": topic, "partition": 0}])
    assert f"{topic}-0" in broker.moldau("transactions", "describe", topic).stdout
    assert [x["start_offset"] for x in command(broker, "producers", topic)] == [0]
    assert command(broker, "hanging", "--older-than", "0") == []
    refused = broker.moldau("transactions", "abort", topic, "--partition", "0", "--start-offset", "0", check=False)
    assert refused.returncode == 1 and "not a hanging transaction" in refused.stderr

    broker.moldau("transactions", "terminate", topic)
    assert [x["start_offset"] for x in command(broker, "producers", topic)] == [-1]
    assert "TRANSACTIONAL_ID_NOT_FOUND" in broker.moldau("transactions", "describe", "none", check=False).stderr
    assert broker.moldau("transactions", "list", "--state", "Open", check=False).returncode == 2


def test_command_aborts_a_hanging_transaction(broker, topic):
    raw = Connection(broker.bootstrap, topic)
    assert raw.produce(12, raw.init(), 0, topic, b"hangs") == 0
    broker.moldau("produce", topic, stdin="blocked\n")
    admin = AdminClient({"bootstrap.servers": broker.bootstrap})
    admin.delete_topics(["__transaction_state"], operation_timeout=30)["__transaction_state"].result()
    assert command(broker, "hanging") == []
    [hanging] = wait_for("a hanging transaction", lambda: command(broker, "hanging", "--older-than", "0"))
    assert (hanging["topic"], hanging["partition"], hanging["start_offset"]) == (topic, 0, 0)
    assert read(broker, topic) == []
    broker.moldau("transactions", "abort", topic, "--partition", "0", "--start-offset", "0")
    expect(broker, topic, ["blocked"])
