"""Commits that arrive after their topic was deleted and created again (docs/internals/leader-epochs.md)."""
import pytest

from harness import txnwire
from harness.cluster import Cluster, wait_for
from harness.commits import (
    GROUP,
    JAVA,
    LIBRDKAFKA,
    OLD_SARAMA,
    announce,
    call_as,
    commit_and_fetch,
    fetch_position,
    position,
)
from harness.kafka_schema import Connection

UNKNOWN_TOPIC_OR_PARTITION = 3


@pytest.fixture(scope="module")
def cluster():
    """The topic "orders" begins at epoch 2, and "unused" at 0."""
    cluster = Cluster().start()
    for _ in range(2):
        cluster.moldau("topics", "create", "orders")
        cluster.moldau("topics", "delete", "orders")
    for topic in "orders", "unused":
        cluster.moldau("topics", "create", topic)
    yield cluster
    cluster.finish()


def commit_in_transaction(cluster, software, topic, offset, epoch):
    with txnwire.Connection(cluster.bootstrap) as connection:
        announce(connection, software)
        producer = connection.init()
        assert connection.retry("FindCoordinator", 3, key=GROUP)[0] == 0
        assert connection.retry("AddOffsetsToTxn", 0, group_id=GROUP, **connection.identity(producer))[0] == 0
        assert connection.retry("TxnOffsetCommit", 3, group_id=GROUP, **connection.identity(producer),
                                topics=position(topic, offset, epoch))[0] == 0
        assert connection.end(3, producer, commit=True)[0] == 0
    return fetch_position(cluster, topic)


@pytest.mark.parametrize("commit", [commit_and_fetch, commit_in_transaction])
def test_a_position_in_the_deleted_topic_counts_as_the_start(cluster, commit):
    for software, epoch in (JAVA, 0), (JAVA, 1), (LIBRDKAFKA, 0), (OLD_SARAMA, 1):
        assert commit(cluster, software, "orders", 100, 2) == (100, 2)
        assert commit(cluster, software, "orders", 100, epoch) == (0, -1), software


@pytest.mark.parametrize("commit", [commit_and_fetch, commit_in_transaction])
def test_an_epoch_that_proves_nothing_keeps_the_offset(cluster, commit):
    assert commit(cluster, JAVA, "orders", 7, -1) == (7, -1)
    assert commit(cluster, OLD_SARAMA, "orders", 8, 0) == (8, -1)
    assert commit(cluster, OLD_SARAMA, "unused", 9, 0) == (9, 0)
    assert commit(cluster, JAVA, "unused", 10, 0) == (10, 0)


def join(cluster, member_id=""):
    joined = call_as(cluster, JAVA, "JoinGroup", 2, member_id=member_id, session_timeout_ms=300000,
                     rebalance_timeout_ms=300000, protocol_type="test", protocols=[{"name": "p", "metadata": b""}])
    call_as(cluster, JAVA, "SyncGroup", 1, generation_id=joined["generation_id"], member_id=joined["member_id"],
            assignments=[])
    return {"generation_id_or_member_epoch": joined["generation_id"], "member_id": joined["member_id"]}


def test_a_commit_without_an_epoch_counts_as_the_start_if_it_was_refused_before_the_topic_existed(cluster):
    def refuse(offset, member):
        with Connection(cluster.bootstrap) as connection:
            response = connection.call("OffsetCommit", 8, group_id=GROUP, topics=position("sink", offset, -1), **member)
        assert txnwire.first_error(response) == UNKNOWN_TOPIC_OR_PARTITION

    def commit(offset, member):
        call_as(cluster, JAVA, "OffsetCommit", 8, topics=position("sink", offset, -1), **member)
        return fetch_position(cluster, "sink")[0]

    cluster.moldau("topics", "create", "sink")
    member = join(cluster)
    assert commit(11, member) == 11
    cluster.moldau("topics", "delete", "sink")
    wait_for("the offset is deleted", lambda: fetch_position(cluster, "sink")[0] == -1)
    refuse(11, member)
    refuse(12, {})
    cluster.moldau("topics", "create", "sink")

    assert [commit(offset, member) for offset in (11, 11, 5, 11)] == [0, 0, 5, 11]
    call_as(cluster, JAVA, "LeaveGroup", 2, member_id=member["member_id"])
    assert commit(12, {}) == 12
