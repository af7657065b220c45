"""A quorum that is restored from a copy which is older than the replicas (docs/internals/restore.md)."""

import glob
import shutil
import time

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewPartitions

from harness import health
from harness.cluster import wait_for
from harness.logins import librdkafka
from harness.quorum_restore import SETTINGS, wait_for_records
from harness.records import numbered, send, wait_to_read
from harness.replicas import move


def copy_quorum(cluster):
    node = cluster.quorum.nodes[1]
    node.stop()
    shutil.copytree(node.dir, f"{cluster.dir}/copy")
    node.start()


def restore_quorum(cluster, forced):
    node = cluster.quorum.nodes[1]
    node.stop()
    shutil.rmtree(node.dir)
    shutil.copytree(f"{cluster.dir}/copy", node.dir)
    assert not forced or node.once("--force-new-quorum", "true")[0] == 0
    node.start()


def wait_for_problem(cluster, code):
    wait_for(code, lambda: f'"{code}"' in cluster.moldau("health", "--output", "json", check=False).stdout)


def wait_without_leader(cluster, topic):
    wait_for("no leader", lambda: [p["leader"] for p in cluster.partitions(topic)] == [-1])


@pytest.mark.parametrize("forced", [True, False])
def test_records_are_found_on_a_broker_that_the_copy_does_not_know(replicated, forced):
    cluster = replicated(brokers=1, settings=SETTINGS)
    cluster.create_topic("t")
    first = numbered(0, 20)
    send(cluster, "t", first)
    copy_quorum(cluster)
    old, new = cluster.brokers[1], cluster.add_broker()
    move(cluster.start(), "t", [new.id])
    wait_for("the old replica is deleted", lambda: not glob.glob(f"{old.log_dir}/t-0*"))
    send(cluster, "t", first)
    new.stop()
    restore_quorum(cluster, forced)
    wait_for("the restore is noticed", lambda: "the quorum has an older state than before" in old.log())
    wait_without_leader(cluster, "t")
    wait_for_problem(cluster, "restore_awaits_broker")
    new.start()
    restored = [{"leader": old.id, "replicas": [old.id], "isr": [old.id]}]
    wait_for("the assignment of the copy", lambda: cluster.partitions("t") == restored)
    wait_for_records(cluster, "t", first + first)


def test_a_broker_that_is_given_up_keeps_its_records_when_it_returns(replicated):
    cluster = replicated(brokers=2, settings=SETTINGS)
    cluster.create_topic("t", replicas=2)
    stale, complete = cluster.brokers[1], cluster.brokers[2]
    first = numbered(0, 20)
    send(cluster, "t", first)
    copy_quorum(cluster)
    stale.stop()
    send(cluster, "t", [(None, b"only on broker 2")])
    complete.stop()
    restore_quorum(cluster, forced=True)
    stale.start()
    wait_without_leader(cluster, "t")
    wait_for("it is given up", lambda: cluster.moldau("brokers", "unregister", "2", check=False).returncode == 0)
    assert cluster.leader("t") is stale
    send(cluster, "t", [(None, b"later")])
    complete.start()
    cluster.wait_in_sync("t")
    wait_for_records(cluster, "t", [*first, (None, b"later")])
    wait_for_problem(cluster, "replica_diverged")
    (kept,) = glob.glob(f"{complete.log_dir}/t-0.*-damaged/*.log")
    with open(kept, "rb") as f:
        assert b"only on broker 2" in f.read()


def test_partitions_and_retention_that_the_copy_lacks_cost_no_record(replicated):
    cluster = replicated(brokers=1, settings=SETTINGS)
    broker = cluster.brokers[1]
    cluster.create_topic("t", configs={"retention.ms": 1, "segment.ms": 100})
    cluster.create_topic("grown")
    copy_quorum(cluster)
    cluster.moldau("configs", "set", "--topic", "t", "retention.ms=-1")
    admin = AdminClient(librdkafka(cluster.bootstrap))
    admin.create_partitions([NewPartitions("grown", 3)])["grown"].result(60)
    records = numbered(0, 30)
    send(cluster, "t", records)
    producer = Producer(librdkafka(cluster.bootstrap))
    producer.produce("grown", b"added", partition=2)
    assert producer.flush(60) == 0
    restore_quorum(cluster, forced=False)
    wait_for("the restore is noticed", lambda: "the quorum has an older state than before" in broker.log())
    wait_for("all partitions", lambda: [p["leader"] for p in cluster.partitions("grown")] == [1, 1, 1])
    wait_to_read(cluster, "grown", {0: [], 1: [], 2: [b"added"]})
    wait_for_problem(cluster, "cleanup_paused")
    time.sleep(1.5)  # three runs of retention
    wait_for_records(cluster, "t", records)
    cluster.moldau("configs", "reset", "--broker-defaults", "log.cleanup.paused")
    wait_for("retention", lambda: not glob.glob(f"{broker.log_dir}/t-0/{0:020}.log"))


def test_no_empty_partition_replaces_one_that_an_awaited_broker_has(replicated):
    """A tool that keeps topics as they are declared repeats its change as soon as the restored cluster responds."""
    def grow(broker):
        admin = AdminClient(librdkafka(cluster.bootstrap))
        return admin.create_partitions([NewPartitions("t", 2, [[broker.id]])])["t"].exception(60)

    cluster = replicated(brokers=2, settings=SETTINGS)
    early, late = cluster.brokers.values()
    cluster.create_topic("t", replicas=1)
    copy_quorum(cluster)
    wait_for("the partition is added", lambda: len(cluster.partitions("t")) == 2 or not grow(late))
    wait_for("both know it", lambda: all(len(cluster.partitions("t", via)) == 2 for via in (early, late)))
    producer = Producer(librdkafka(cluster.bootstrap))
    producer.produce("t", b"added", partition=1)
    assert producer.flush(60) == 0
    late.stop()
    early.stop()
    restore_quorum(cluster, forced=True)
    early.start()
    wait_for_problem(cluster, "restore_awaits_broker")
    wait_for("the late broker is down", lambda: {"broker_down", "broker_down_empty"} & health.codes(cluster))
    refusal = grow(early)
    late.start()
    wait_for("all partitions", lambda: [p["leader"] > 0 for p in cluster.partitions("t")] == [True, True])
    wait_to_read(cluster, "t", {0: [], 1: [b"added"]})
    assert "until every broker has reported" in str(refusal)


def test_a_broker_that_a_restore_left_out_does_not_change_the_running_cluster(replicated):
    cluster = replicated(brokers=3, settings=SETTINGS | {"broker.session.timeout.ms": 1500})
    cluster.create_topic("t", replicas=3)
    *restored, newer = cluster.brokers.values()
    first, lost, later = numbered(0, 10), numbered(10, 20), [(None, b"after the restore")]

    send(cluster, "t", first)
    for broker in newer, *restored:
        broker.stop()
    copy_quorum(cluster)
    for broker in restored:
        shutil.copytree(broker.log_dir, f"{broker.log_dir}.copy")
    cluster.start().wait_in_sync("t")
    send(cluster, "t", lost[:-1])
    send(cluster, "t", lost[-1:])       # with it, the followers learn that the others are committed
    for broker in *restored, newer:
        broker.stop()
    restore_quorum(cluster, forced=False)
    for broker in restored:
        shutil.rmtree(broker.log_dir)
        shutil.move(f"{broker.log_dir}.copy", broker.log_dir)
        broker.start(wait=False)
    wait_for("both are in sync", lambda: [len(p["isr"]) for p in cluster.partitions("t")] == [2])
    send(cluster, "t", later)
    newer.start(wait=False)
    wait_for("it says why it waits", lambda: "has diverged from the running cluster's history" in newer.log())
    wait_for_problem(cluster, "broker_other_history")
    wait_for_records(cluster, "t", first + later)

    node = cluster.quorum.nodes[1]
    node.stop()
    assert node.once("--force-new-quorum", "true")[0] == 0
    node.start()
    wait_for_problem(cluster, "replica_diverged")
    cluster.wait_in_sync("t")
    wait_for_records(cluster, "t", first + lost)
    for broker in restored:
        (kept,) = glob.glob(f"{broker.log_dir}/t-0.*-damaged/*.log")
        with open(kept, "rb") as f:
            assert b"after the restore" in f.read()
