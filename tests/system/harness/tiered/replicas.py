"""Moves a tiered partition, and takes its cluster's quorum back to an earlier copy."""

import shutil

from harness.cluster import wait_for
from harness.kafka_schema import shared_connection
from harness.txnwire import first_error

SWEEPS = {"remote.log.sweep.interval.ms": 300}


def move(topic, replicas):
    with shared_connection(topic.leader().address) as connection:
        assert not first_error(connection.call("AlterPartitionReassignments", 0, timeout_ms=30000, topics=[
            {"name": topic.name, "partitions": [{"partition_index": 0, "replicas": replicas}]}]))
    wait_for("the reassignment", lambda: all(
        (state := topic.cluster.partitions(topic.name, via)[0])["replicas"] == replicas and state["leader"] in replicas
        and sorted(state["isr"]) == sorted(replicas) for via in topic.cluster.serving()), 60)


def while_stopped(cluster, action):
    node, broker = cluster.quorum.nodes[1], cluster.brokers[1]
    broker.stop()
    node.stop()
    action(node.dir)
    node.start()
    broker.start()


def copy_quorum(cluster, name):
    while_stopped(cluster, lambda directory: shutil.copytree(directory, f"{cluster.dir}/{name}"))


def restore_quorum(cluster, name):
    def restore(directory):
        shutil.rmtree(directory)
        shutil.copytree(f"{cluster.dir}/{name}", directory)
    while_stopped(cluster, restore)
