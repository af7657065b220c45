"""The cluster serves when it can. Thin links, overload and the order of power losses are in tests/csim/liveness."""

import asyncio
import contextlib
import json
import os
import shutil
import signal
import threading
import time

import pytest
from harness import health
from harness.cluster import children, free_port, wait_for
from harness.kafka_schema import Connection
from harness.records import metadata, numbered, send, wait_to_read
from harness.replicas import move


def values(records):
    return {0: [value for _, value in records]}


def lose_memory(broker):
    """The controller takes a broker that comes back without its partition table for one that lost power."""
    broker.kill()
    shutil.rmtree(broker.run_dir)


def wait_for_isr(cluster, topic, ids):
    wait_for(f"the ISR is {ids}", lambda: sorted(cluster.partitions(topic)[0]["isr"]) == ids)


def test_two_brokers_serve_after_all_three_failed_in_turn(replicated):
    cluster = replicated()
    cluster.create_topic("t")
    assert not any(send(cluster, "t", numbered(0, 10)))
    lose_memory(cluster.brokers[1])
    wait_for_isr(cluster, "t", [2, 3])
    assert not any(send(cluster, "t", numbered(10, 20)))
    lose_memory(cluster.brokers[2])
    lose_memory(cluster.brokers[3])
    cluster.brokers[1].start()
    cluster.brokers[2].start()
    wait_for_isr(cluster, "t", [1, 2])
    assert not any(send(cluster, "t", numbered(20, 30)))
    wait_to_read(cluster, "t", values(numbered(0, 30)))


def lose_all_replicas(replicated, brokers):
    """Brokers 2, 3 and 4 have the topic t, and are destroyed."""
    cluster = replicated(brokers=brokers)
    cluster.create_topic("t")
    move(cluster, "t", [2, 3, 4])
    for i in 2, 3, 4:
        cluster.brokers[i].kill()
    wait_for("no leader", lambda: cluster.partitions("t")[0]["leader"] == -1)
    wait_for("three are down", lambda: health.report(cluster)["brokers"]["alive"] == brokers - 3)
    cluster.moldau(*health.wait_for_problem(cluster, "partition_offline")["advice"].split("`")[1].split()[1:])
    return cluster


def test_a_partition_that_has_lost_all_replicas_begins_again_with_all_of_them(replicated):
    cluster = lose_all_replicas(replicated, 6)
    assert not any(send(cluster, "t", numbered(0, 5), acks="all"))
    wait_for("new replicas", lambda: sorted(cluster.partitions("t")[0]["replicas"]) == [1, 5, 6])


def test_a_drain_replaces_a_reassignment_that_waits_for_the_drained_brokers(replicated):
    cluster = lose_all_replicas(replicated, 4)
    cluster.add_broker()
    cluster.add_broker()
    cluster.moldau("brokers", "drain", "2", "3", "4")
    assert sorted(cluster.partitions("t")[0]["replicas"]) == [1, 5, 6]
    assert not any(send(cluster, "t", numbered(0, 5), acks="all"))


def test_the_command_that_health_names_brings_back_the_partitions_of_a_broker_that_is_gone(replicated):
    cluster = replicated(brokers=2)
    cluster.create_topic("one", replicas=1)
    cluster.create_topic("two")
    gone = cluster.leader("one")
    (other,) = (broker for broker in cluster.serving() if broker is not gone)
    assert not any(send(cluster, "one", numbered(0, 5)) + send(cluster, "two", numbered(0, 5)))
    assert cluster.moldau("brokers", "accept-loss", str(gone.id), "--gone", check=False).returncode == 1
    other.stop()
    wait_for_isr(cluster, "two", [gone.id])
    assert not any(send(cluster, "two", numbered(5, 10)))
    gone.kill()
    other.start()

    command = health.wait_for_problem(cluster, "partition_offline")["advice"].split("`")[1].split()
    assert command == ["moldau", "brokers", "accept-loss", str(gone.id), "--gone"]
    assert json.loads(cluster.moldau(*command[1:], "--dry-run", "--output", "json").stdout)["partitions"] == [
        {"topic": "one", "partition": 0, "loses_all": True, "next_offset": 1_000_000_000},
        {"topic": "two", "partition": 0, "loses_all": False, "next_offset": 1_000_000_000},
    ]
    assert cluster.partitions("two")[0]["leader"] == -1
    assert cluster.moldau(*command[1:]).stdout.splitlines() == [
        "one-0 loses all records that are not in tiered storage",
        "two-0 loses the records that no running broker has, usually the latest",
        "one-0 assigns new records offsets of at least 1000000000",
        "two-0 assigns new records offsets of at least 1000000000",
        "2 partitions are online",
    ]
    assert not any(send(cluster, "one", numbered(10, 12)) + send(cluster, "two", numbered(10, 12)))
    wait_to_read(cluster, "one", values(numbered(10, 12)))
    wait_to_read(cluster, "two", values(numbered(0, 5) + numbered(10, 12)))


def test_a_stopping_leader_waits_for_its_successor(replicated):
    cluster = replicated(brokers=2)
    cluster.create_topic("t")
    assert not any(send(cluster, "t", numbered(0, 1)))
    leader = cluster.leader("t")
    (follower,) = (broker for broker in cluster.serving() if broker is not leader)
    fetcher = min(pid for pid, command in children(follower.process.pid).items() if "--role fetcher" in command)
    os.kill(fetcher, signal.SIGSTOP)
    for n in 1, 2:  # the Fetch that is waiting takes only the first
        assert not any(send(cluster, "t", numbered(n, n + 1), acks=1))
    leader.process.terminate()
    time.sleep(0.3)
    os.kill(fetcher, signal.SIGCONT)
    assert leader.process.wait(60) == 0
    leader.start()
    wait_to_read(cluster, "t", values(numbered(0, 3)))


def test_a_stopping_broker_without_replicas_gets_no_new_partition(replicated):
    cluster = replicated(brokers=2, settings={"process.hang.timeout.ms": 60000})
    staying, leaving = cluster.brokers[1], cluster.brokers[2]
    worker = min(pid for pid, command in children(leaving.process.pid).items() if "--role worker" in command)
    os.kill(worker, signal.SIGSTOP)  # so the broker's stop lasts
    try:
        leaving.process.terminate()
        wait_for("its announcement", lambda: "stopping" in cluster.quorum.nodes[1].q("ls", "/brokers/2"), 15)
        with Connection(staying.address) as connection:
            # A broker that has applied the first creation has applied the announcement before it.
            for topic in ({"name": "first", "num_partitions": -1, "replication_factor": -1,
                           "assignments": [{"broker_ids": [1]}]},
                          {"name": "t", "num_partitions": 4, "replication_factor": 1}):
                response = connection.call("CreateTopics", 5, timeout_ms=30000, topics=[topic])
                assert response["topics"][0]["error_code"] == 0
    finally:
        os.kill(worker, signal.SIGCONT)
    assert leaving.process.wait(60) == 0
    assert [partition["replicas"] for partition in cluster.partitions("t", staying)] == [[1]] * 4


@pytest.mark.parametrize("has_same_port", [False, True])
def test_a_broker_that_advertises_the_address_of_another_is_refused(replicated, has_same_port):
    cluster = replicated(brokers=2, settings={"broker.session.timeout.ms": 2000})
    copied = cluster.brokers[2]
    copied.stop()
    own_listeners = copied.settings["listeners"]
    copied.settings["advertised.listeners"] = cluster.brokers[1].settings["listeners"]
    taken = cluster.brokers[1].address
    if has_same_port:  # as in two containers that both advertise localhost:9092
        copied.settings["listeners"] = cluster.brokers[1].settings["listeners"].replace("127.0.0.1", "127.0.0.2")
        taken = cluster.brokers[1].settings["listeners"].rpartition("://")[2]  # the inter-broker listener
    copied.start(wait=False)
    assert copied.process.wait(60) != 0
    assert f"address={taken} broker=1" in copied.log()
    assert [b["node_id"] for b in metadata(cluster.brokers[1])["brokers"]] == [1]
    del copied.settings["advertised.listeners"]
    copied.settings["listeners"] = own_listeners
    copied.start()


def test_a_broker_that_leads_nothing_turns_clients_away_only_when_it_is_alone(replicated):
    cluster = replicated(brokers=2)
    alone, other = cluster.serving()
    node = cluster.quorum.alive()[0]
    node.kill()
    time.sleep(6)  # longer than it takes to find that it is alone
    assert len(metadata(alone)["brokers"]) == 2
    other.freeze()
    wait_for("Metadata is refused", lambda: metadata(alone) is None)
    other.thaw()
    wait_for("Metadata is served", lambda: metadata(alone) and metadata(other))
    node.start()


@contextlib.contextmanager
def distant(address, seconds):
    """Yields the address of a relay to `address`, over which a round trip takes that long."""
    loop, port = asyncio.new_event_loop(), free_port()

    async def copy(source, target):
        with contextlib.suppress(OSError):
            while data := await source.read(65536):
                loop.call_later(seconds / 2, target.write, data)
        loop.call_later(seconds / 2, target.close)

    async def relay(reader, writer):
        with contextlib.suppress(OSError):
            far_reader, far_writer = await asyncio.open_connection(*address.rsplit(":", 1))
            await asyncio.gather(copy(reader, far_writer), copy(far_reader, writer))
        writer.close()

    server = loop.run_until_complete(asyncio.start_server(relay, "127.0.0.1", port))
    threading.Thread(target=loop.run_forever, daemon=True).start()
    try:
        yield f"127.0.0.1:{port}"
    finally:
        loop.call_soon_threadsafe(server.close)


def test_a_long_session_timeout_lets_a_broker_join_a_distant_quorum(replicated):
    cluster = replicated(brokers=2, settings={"broker.session.timeout.ms": 9000})
    cluster.create_topic("t")
    far = cluster.brokers[2]
    far.stop()
    wait_for_isr(cluster, "t", [1])
    with distant(far.settings["quorum.bootstrap"], 0.7) as address:
        far.settings["quorum.bootstrap"] = f"{address},{address}"  # a silent node is left only for another
        far.start()
        wait_for_isr(cluster, "t", [1, 2])
        far.stop()
