"""Reassignments, requested elections, and the commands moldau brokers, health and rebalance."""
import collections
import glob
import json
import subprocess

from harness import health
from harness.cluster import BUILD, wait_for
from harness.logins import command_options
from harness.records import SteadyProducer, numbered, send, wait_to_read


def run_json(cluster, *args, check=True):
    return json.loads(cluster.moldau(*args, "--output", "json", check=check).stdout)


def wait_healthy(cluster):
    wait_for("a healthy cluster", lambda: run_json(cluster, "health", check=False)["healthy"], 60)


def test_rebalance_and_drain_move_replicas_under_load(replicated):
    cluster = replicated(brokers=3)
    cluster.create_topic("t", partitions=12)
    producer = SteadyProducer(cluster, "t", 12)
    producer.wait_for_progress()
    cluster.wait_in_sync("t")
    assert cluster.moldau("rebalance").stdout == "nothing to move\n"
    added = [cluster.add_broker() for _ in range(3)]
    wait_for("six brokers", lambda: [b["alive"] for b in run_json(cluster, "brokers")] == [True] * 6)

    before = [p["replicas"] for p in cluster.partitions("t")]
    plan = run_json(cluster, "rebalance", "--dry-run")
    assert sum(len(set(m["to"]) - set(m["from"])) for m in plan["moves"]) == 18
    assert [p["replicas"] for p in cluster.partitions("t")] == before

    cluster.moldau("rebalance")
    wait_for("balance", lambda: {(b["replicas"], b["leaders"]) for b in run_json(cluster, "brokers")} == {(6, 2)})
    assert all(sorted(i % 3 for i in p["replicas"]) == [0, 1, 2] for p in cluster.partitions("t"))
    wait_for("sizes", lambda: all(b["bytes"] > 0 and b["free_bytes"] > 0 for b in run_json(cluster, "brokers")))
    producer.wait_for_progress()

    refused = cluster.moldau("brokers", "drain", "3", "4", "5", "6", check=False)
    assert refused.returncode == 1
    assert "topic t has 3 replicas per partition" in refused.stderr
    assert cluster.moldau("brokers", "unregister", "6", check=False).returncode == 1
    cluster.moldau("brokers", "drain", "4", "5", "6")
    assert collections.Counter(i for p in cluster.partitions("t") for i in p["replicas"]) == {1: 12, 2: 12, 3: 12}
    for broker in added:
        wait_for("its replicas are deleted", lambda b=broker: not glob.glob(f"{b.log_dir}/t-*"))
        broker.stop()
        wait_for("down", lambda b=broker: f"broker {b.id} is down" in cluster.moldau("health", check=False).stdout)
        assert "broker_down_empty" in health.codes(cluster)
        cluster.moldau("brokers", "unregister", str(broker.id))
    wait_healthy(cluster)
    producer.wait_for_progress()
    sent = producer.finish()
    wait_to_read(cluster, "t", sent)


def test_a_throttled_move_waits_and_goes_on_after_the_command_is_killed(replicated):
    cluster = replicated(brokers=2, settings={"default.replication.factor": 1})
    cluster.create_topic("t", configs={"follower.replication.throttled.replicas": "*"})
    records = [(None, b"%01000d" % n) for n in range(8000)]
    assert not any(send(cluster, "t", records))
    rate = "follower.replication.throttled.rate"
    cluster.moldau("configs", "set", "--broker-defaults", f"{rate}=200000")
    source = cluster.leader("t")
    command = subprocess.Popen([f"{BUILD}/moldau", "brokers", "drain", str(source.id),
                                *command_options(source.address)],
                               stderr=subprocess.PIPE, text=True)
    progress = [command.stderr.readline() for _ in range(2)]
    command.kill()
    command.wait()
    assert all(line.startswith("0 of 1 partitions, ") for line in progress), progress
    assert source.metrics()["kafka_server_replicamanager_reassigningpartitions"] == 1
    assert "REASSIGNMENT_IN_PROGRESS" in cluster.moldau("rebalance", "--dry-run", check=False).stderr

    cluster.moldau("configs", "reset", "--broker-defaults", rate)
    cluster.moldau("brokers", "drain", str(source.id))
    assert cluster.partitions("t")[0]["replicas"] == [3 - source.id]
    source.stop()
    wait_to_read(cluster, "t", {0: [value for _, value in records]})


def test_health_names_what_is_wrong_and_accept_loss_gives_up_a_last_copy(replicated):
    cluster = replicated(brokers=3, quorum=3)
    cluster.create_topic("three", partitions=3)
    cluster.create_topic("one", replicas=1)
    assert not any(send(cluster, "one", numbered(0, 10)))
    wait_healthy(cluster)
    wait_for("the quorum", lambda: "quorum      3 of 3 alive" in cluster.moldau("health", check=False).stdout)

    leader = run_json(cluster, "health", check=False)["quorum"]["leader"]
    node_id, node = next((i, node) for i, node in cluster.quorum.nodes.items() if i != leader)
    node.kill()
    owner = cluster.leader("one")
    owner.kill()
    expected = [f"broker {owner.id} is down", f"quorum node {node_id} is down or unreachable",
                f"one-0 is offline until broker {owner.id} is back",
                "3 partitions have a replica that is not in sync; see `moldau topics describe`"]
    wait_for("the problems", lambda: run_json(cluster, "health", check=False)["problems"] == expected)
    assert health.codes(cluster) >= {"broker_down", "quorum_node_down", "partition_offline", "under_replicated"}
    assert cluster.moldau("health", check=False).returncode == 1
    assert run_json(cluster, "brokers", "accept-loss", str(owner.id))["partitions"] == []

    node.start()
    owner.wipe()
    owner.start()
    wait_for("the advice", lambda: f"accept-loss {owner.id}" in cluster.moldau("health", check=False).stdout)
    lost = [{"topic": "one", "partition": 0, "next_offset": 1_000_000_000}]
    assert run_json(cluster, "brokers", "accept-loss", str(owner.id), "--dry-run")["partitions"] == lost
    assert cluster.partitions("one")[0]["leader"] == -1
    assert run_json(cluster, "brokers", "accept-loss", str(owner.id))["partitions"] == lost
    wait_healthy(cluster)
    assert not any(send(cluster, "one", numbered(10, 12)))
    wait_to_read(cluster, "one", {0: [b"10", b"11"]})
