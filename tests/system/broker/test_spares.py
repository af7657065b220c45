"""A spare takes the replicas and the vote of a lost host, with real processes."""
import glob
import json
import shutil

import pytest

from harness import health, records
from harness.cluster import wait_for
from harness.quorums import ADD
from harness.replicated import Broker, ReplicatedCluster
from harness.timing import QUORUM_TIMEOUT_OPTIONS

PARTITIONS = 3


@pytest.fixture
def cluster():
    """Hosts 1 to 3, and the spare 4 in a zone of its own. Host n has broker n and quorum node n."""
    cluster = ReplicatedCluster(brokers=3, quorum=3, plaintext=True)
    try:
        founders = ",".join(node.peer_address for node in cluster.quorum.nodes.values())
        cluster.quorum.add(4, "--join", founders, "--observer", "true", *QUORUM_TIMEOUT_OPTIONS)
        cluster.brokers = {i: Broker(cluster, i, cluster.settings) for i in range(1, 5)}
        cluster.brokers[4].settings.update({"broker.spare": "true", "broker.rack": "zone-spare"})
        yield cluster.start()
        cluster.finish()
    finally:
        cluster.kill_all()


def voters(cluster):
    status = cluster.quorum.leader().status()
    return None if status["changing"] else sorted(n for n, flags in status["members"] if "voter" in flags)


def lose_host(cluster, number):
    cluster.brokers[number].lose_power()
    cluster.quorum.nodes[number].kill()


def wait_for_spares(cluster, expected, warnings):
    def matches():
        seen = health.report(cluster)
        return (seen["problems"], seen["spares"], seen["warnings"]) == ([], expected, warnings)
    wait_for(f"health has {expected} and {warnings}", matches, 60)


def spare(broker, obstacle=None):
    return {"broker": broker, "role": "spare", "ready": obstacle is None, "obstacle": obstacle}


def replica_sets(cluster):
    return [sorted(p["replicas"]) for p in cluster.partitions("t")]


def audit_lines(broker):
    return [line.split('detail="', 1)[1].rstrip('"') for line in broker.log().splitlines()
            if 'msg="audit"' in line and "principal=Controller" in line]


def test_two_hosts_are_lost_one_after_the_other(cluster):
    cluster.create_topic("t", partitions=PARTITIONS)
    assert records.send(cluster, "t", records.numbered(0, 1000)) == [None] * 1000
    wait_for_spares(cluster, [spare(4)], [])
    assert replica_sets(cluster) == [[1, 2, 3]] * PARTITIONS
    assert "brokers     3 of 3 alive\nspares      broker 4 is ready\n" in cluster.moldau("health").stdout
    listed = json.loads(cluster.moldau("brokers", "list", "--output", "json").stdout)
    assert [(b["role"], b["replicas"]) for b in listed] == [("active", PARTITIONS)] * 3 + [("spare", 0)]
    cluster.moldau("rebalance")
    assert replica_sets(cluster) == [[1, 2, 3]] * PARTITIONS

    lose_host(cluster, 3)
    cluster.moldau("configs", "set", "--broker-defaults", "spare.takeover.delay.ms=1000")
    wait_for_spares(cluster, [spare(3, "it is down")], ["spare broker 3 is not ready: it is down"])
    assert replica_sets(cluster) == [[1, 2, 4]] * PARTITIONS
    assert voters(cluster) == [1, 2, 4]
    wait_for("three audit lines", lambda: len(audit_lines(cluster.brokers[4])) >= 3)
    assert sorted(audit_lines(cluster.brokers[4])) == [
        "principal=Controller action=SpareTakeoverFinished resource=Broker:3 detail=successor:4 result=OK",
        "principal=Controller action=SpareTakeoverStarted resource=Broker:3 detail=successor:4 result=OK",
        "principal=Controller action=VoteMoved resource=QuorumNode:3 detail=successor:4 result=OK"]

    lose_host(cluster, 2)
    assert records.send(cluster, "t", records.numbered(1000, 2000)) == [None] * 1000

    # The first host returns with its old data and its old settings, and replaces the second.
    cluster.quorum.nodes[3].start()
    cluster.brokers[3].start()
    wait_for_spares(cluster, [spare(2, "it is down")], ["spare broker 2 is not ready: it is down"])
    assert replica_sets(cluster) == [[1, 3, 4]] * PARTITIONS
    assert voters(cluster) == [1, 3, 4]
    # Its old replicas were set aside. It has deleted them, or was needed first and continues from them.
    assert "were set aside" in cluster.brokers[3].log()
    assert not glob.glob(f"{cluster.brokers[3].log_dir}/*-stray")

    # The second returns with empty disks. Its settings call it a voter, and it must not become a fourth one.
    cluster.brokers[2].wipe()
    shutil.rmtree(cluster.quorum.nodes[2].dir)
    cluster.quorum.nodes[2].start()
    cluster.brokers[2].start()
    wait_for_spares(cluster, [spare(2)], [])
    assert voters(cluster) == [1, 3, 4]

    # Only the copies that the takeovers have made are left to read from.
    cluster.moldau("configs", "set", "--broker-defaults", "spare.takeover.delay.ms=-1")
    cluster.brokers[1].stop()
    assert records.read(cluster, "t") == {0: [value for _, value in records.numbered(0, 2000)]}

    observer = cluster.quorum.nodes[2]
    assert observer.admin(ADD, 2, observer.peer_address, False) == (0, None)
    wait_for("the observer to be promoted", lambda: voters(cluster) == [1, 2, 3, 4])


def test_a_returning_host_keeps_the_only_copy_that_was_given_up(cluster):
    cluster.create_topic("t", partitions=PARTITIONS)
    cluster.create_topic("one", replicas=1)
    assert records.send(cluster, "one", records.numbered(0, 10)) == [None] * 10
    owner = cluster.leader("one")
    owner.lose_power()
    cluster.moldau("configs", "set", "--broker-defaults", "spare.takeover.delay.ms=1000")
    wait_for("the takeover", lambda: any("1 is offline" in w for w in health.report(cluster)["warnings"]), 60)
    cluster.moldau("brokers", "accept-loss", str(owner.id), "--gone")
    down = f"spare broker {owner.id} is not ready: it is down"
    wait_for_spares(cluster, [spare(owner.id, "it is down")], [down])
    owner.start()
    wait_for("the others are deleted", lambda: not glob.glob(f"{owner.log_dir}/t-*"))
    wait_for("their log line", lambda: "replicas that a spare has taken over from this broker" in owner.log())
    kept = glob.glob(f"{owner.log_dir}/one-0*")
    assert len(kept) == 1 and kept[0].endswith("-stray"), kept
