"""A cluster with rebalancing evens its load out by itself. tests/opsim tries the same beside faults."""

import collections
import json
import time

from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient

from harness.cluster import BUILD, wait_for
from harness.control.load import steady_load
from harness.control.operations import brokers_of
from harness.control_plane import ControlPlane
from harness.isolated import isolated

MIB = 1 << 20


def status(cluster, key=None):
    code, body = cluster.plane.request("GET", f"/v1/clusters/{cluster.quoted_arn}/rebalancing", key=key)
    assert code == 200, body
    return body


def partitions(admin, topic):
    return admin.list_topics(topic, 60).topics[topic].partitions.values()


def leaders(admin, topic):
    return collections.Counter(p.leader for p in partitions(admin, topic))


def plan(cluster, *options):
    return json.loads(cluster.moldau("rebalance", "--by", "load", "--measure", "1", "--output", "json", *options))


@isolated
def test_an_express_cluster_evens_out_while_a_producer_sees_no_error():
    with ControlPlane("--rebalance-after-s", "3") as plane:
        cluster = plane.create("demo", NumberOfBrokerNodes=2, BrokerNodeGroupInfo=brokers_of("express", "a"))
        admin = AdminClient({"bootstrap.servers": cluster.bootstrap()})
        cluster.create_topic("hot", 4, replica_assignment=[[1, 2]] * 4)
        with steady_load(cluster, "hot", 4):
            wait_for("the leaders are spread", lambda: leaders(admin, "hot") == {1: 2, 2: 2}, 120)
        moves = wait_for("the moves are listed", lambda: status(cluster)["moves"])
        assert (moves[0]["topic"], moves[0]["to"], moves[0]["bytes"]) == ("hot", [2, 1], 0)
        assert moves[0]["reason"].startswith("broker 1 has ")
        key = plane.create_key("viewer", [{"Effect": "Allow", "Action": "kafka:DescribeClusterV2", "Resource": "*"}])
        assert status(cluster, key)["moves"] == []


@isolated
def test_other_clusters_move_only_when_asked():
    with ControlPlane("--rebalance-after-s", "3") as plane:
        cluster = plane.create("demo", NumberOfBrokerNodes=2, BrokerNodeGroupInfo=brokers_of("kafka", "a"))
        admin = AdminClient({"bootstrap.servers": cluster.bootstrap()})
        cluster.create_topic("hot", 4, replica_assignment=[[1, 2]] * 4)
        with steady_load(cluster, "hot", 4):
            wait_for("the load", lambda: any(b["clientBytesPerSecond"] for b in status(cluster)["brokers"]), 60)
            planned = wait_for("a plan", lambda: plan(cluster, "--dry-run")["moves"], 60)
            assert all(m["to"] == [2, 1] and "client traffic" in m["reason"] for m in planned)
            assert status(cluster)["state"] == "OFF" and leaders(admin, "hot") == {1: 4}
            wait_for("moves", lambda: plan(cluster)["moves"], 60)
            wait_for("broker 2 leads", lambda: leaders(admin, "hot")[2] > 0, 60)


@isolated
def test_six_brokers_even_out_by_copying_and_come_to_rest():
    with ControlPlane("--rebalance-after-s", "6", "--rebalance-day-s", "10") as plane:
        cluster = plane.create("demo", NumberOfBrokerNodes=6, BrokerNodeGroupInfo=brokers_of("express", "abc", 10))
        admin = AdminClient({"bootstrap.servers": cluster.bootstrap()})
        cluster.create_topic("hot", 12, replica_assignment=[[1, 2, 3]] * 12)

        def is_even():
            replicas = collections.Counter(broker for p in partitions(admin, "hot") for broker in p.replicas)
            return list(replicas.values()) == [6] * 6 and list(leaders(admin, "hot").values()) == [2] * 6

        with steady_load(cluster, "hot", 12) as latencies:
            wait_for("the load is even", is_even, 180)
            wait_for("the balancer sees it", lambda: status(cluster)["state"] == "BALANCED", 120)
            moves = status(cluster)["moves"]
            time.sleep(20)
            assert status(cluster)["moves"] == moves
        assert all({broker % 3 for broker in p.replicas} == {0, 1, 2} for p in partitions(admin, "hot"))
        print(f"{len(moves)} moves; the slowest of {len(latencies)} records took {max(latencies):.2f} s")


def assert_backup_has_no_loads(plane):
    records = json.loads(plane.run(*plane.command, "--backup", "-").stdout)["records"]
    assert records and not any("/loads/" in path for path in records)


def wait_for_detail(cluster, text):
    wait_for(text, lambda: text in status(cluster)["detail"], 120)


@isolated
def test_no_replica_is_copied_before_a_whole_day_is_measured():
    with ControlPlane("--rebalance-after-s", "3") as plane:
        cluster = plane.create("demo", NumberOfBrokerNodes=2, BrokerNodeGroupInfo=brokers_of("express", "a"))
        cluster.create_topic("batch", 4, replica_assignment=[[1]] * 4)
        with steady_load(cluster, "batch", 4):
            wait_for_detail(cluster, "Replicas move once a full day of load has been measured")
        assert status(cluster)["moves"] == [] and status(cluster)["measuredDays"] == 0
        assert_backup_has_no_loads(plane)


@isolated
def test_copies_keep_to_the_rules_and_the_days_survive_a_restart():
    with ControlPlane("--rebalance-after-s", "3", "--rebalance-day-s", "10") as plane:
        cluster = plane.create("demo", NumberOfBrokerNodes=2, BrokerNodeGroupInfo=brokers_of("express", "a"))
        admin = AdminClient({"bootstrap.servers": cluster.bootstrap()})
        hour = (time.gmtime().tm_hour + 12) % 24
        hours = f"{hour}-{hour + 1}"

        def set_rules(*options):
            return plane.clusters("set-rebalancing-rules", "demo", *options)

        for wrong in (["--copy-hours", "22:00-06:00"], ["--exclude", "a|b"], ["--exclude", "a," * 51], []):
            assert set_rules(*wrong).returncode != 0
        assert set_rules("--exclude", "other,h*", "--copy-hours", hours).returncode == 0
        assert "excluded   h*" in plane.clusters("describe", "demo").stdout
        cluster.create_topic("hot", 4, replica_assignment=[[1]] * 4)
        assert plane.clusters("set-rebalancing", "demo", "on").returncode == 0
        with steady_load(cluster, "hot", 4):
            wait_for_detail(cluster, f"Replicas move in the hours {hours} UTC")
            plane.kill()
            plane.start()
            assert status(cluster)["measuredDays"] > 0
            assert status(cluster)["rules"] == {"excludedTopics": ["other", "h*"], "copyHours": hours}
            assert set_rules("--copy-hours", "0-24").returncode == 0
            wait_for_detail(cluster, "no move is both allowed")
            assert status(cluster)["moves"] == [] and leaders(admin, "hot") == {1: 4}
            assert set_rules("--exclude", "").returncode == 0
            wait_for("the copies", lambda: leaders(admin, "hot") == {1: 2, 2: 2}, 120)
        assert_backup_has_no_loads(plane)


@isolated
def test_one_partition_is_moved_by_hand():
    with ControlPlane() as plane:
        cluster = plane.create("demo", NumberOfBrokerNodes=3, BrokerNodeGroupInfo=brokers_of("kafka", "a"))
        cluster.create_topic("orders", 2, replica_assignment=[[1, 2]] * 2)

        def move(*arguments):
            command = [f"{BUILD}/moldau", "topics", "move", *arguments]
            return plane.run(*command, "--bootstrap", cluster.bootstrap(), "--output", "json")

        def placement(*arguments):
            result = move("orders:1", *arguments)
            assert result.returncode == 0, result.stderr
            return json.loads(result.stdout)["replicas"], json.loads(result.stdout)["leader"]

        for wrong in (["orders", "--to", "1,2"], ["orders:0,1", "--to", "1,2"], ["orders:1"], ["orders:1", "--to=x"]):
            assert move(*wrong).returncode == 2
        for refused, reason in ((["orders:1", "--to", "3"], "--replication-factor"), (["orders:1", "--to=1,9"], "9"),
                                (["orders:7", "--to=1,2"], "UNKNOWN"), (["orders:1", "--cancel"], "in progress")):
            result = move(*refused)
            assert result.returncode == 1 and reason in result.stderr
        with steady_load(cluster, "orders", 2):
            assert placement("--to", "2,1") == ([2, 1], 2)
            assert placement("--to", "3,2") == ([3, 2], 3)
            assert placement("--to", "3", "--replication-factor", "1") == ([3], 3)
        cluster.moldau("configs", "set", "--broker", "1", "follower.replication.throttled.rate=1")
        cluster.moldau("topics", "alter", "orders", "--config", "follower.replication.throttled.replicas=*")
        producer = Producer({"bootstrap.servers": cluster.bootstrap()})
        for _ in range(60):
            producer.produce("orders", bytes(MIB // 2), partition=1)
        assert producer.flush(60) == 0
        assert placement("--to", "1", "--no-wait") == ([1], 3)
        assert placement("--cancel") == ([3], 3)


@isolated
def test_brokers_refuse_a_move_that_rebalancing_would_undo():
    with ControlPlane() as plane:
        cluster = plane.create("demo", NumberOfBrokerNodes=2, BrokerNodeGroupInfo=brokers_of("express", "a"))
        for topic in "orders", "logs":
            cluster.create_topic(topic, 1, replica_assignment=[[1]])
        bootstrap = cluster.bootstrap()

        def move(topic, brokers, *options):
            return plane.run(f"{BUILD}/moldau", "topics", "move", f"{topic}:0", "--to", brokers, *options,
                             "--bootstrap", bootstrap)

        refused = move("orders", "2")
        assert refused.returncode == 1 and "set-rebalancing-rules demo --exclude 'orders'" in refused.stderr, refused
        assert move("orders", "1,2", "--replication-factor", "2").returncode == 0
        assert plane.clusters("set-rebalancing-rules", "demo", "--exclude", "log*").returncode == 0
        wait_for("the move of an excluded topic", lambda: move("logs", "2").returncode == 0)
        assert "--exclude 'log*,orders'" in move("orders", "2,1").stderr
        assert plane.clusters("set-rebalancing", "demo", "off").returncode == 0
        wait_for("a move without rebalancing", lambda: move("orders", "2,1").returncode == 0)

        # This moves partitions, which the control plane may do.
        cluster.create_topic("uneven", 4, replica_assignment=[[1]] * 4)
        assert plane.clusters("set-rebalancing", "demo", "on").returncode == 0
        assert leaders(AdminClient({"bootstrap.servers": bootstrap}), "uneven") != {1: 4}

        # The refusal outlives the control plane's session, and leaves two ways out.
        cluster.create_topic("urgent", 1, replica_assignment=[[1]])
        addresses = cluster.info()["ZookeeperConnectString"].replace(":2181", ":9093")
        identity, ca = f"{cluster.dir}/tls/quorum-1.pem", f"{cluster.dir}/tls/quorum-1.ca.pem"

        def on_node(verb):
            return plane.run(f"{BUILD}/moldau", "quorum", verb, "/config/brokers/rebalancing", "--output", "json",
                             "--quorum", addresses, "--tls-certificate", identity, "--tls-key", identity,
                             "--tls-ca", ca)

        wait_for("the announcement", lambda: on_node("get").returncode == 0)
        assert "owner" not in on_node("get").stdout
        plane.stop()
        refused = move("urgent", "2")
        assert refused.returncode == 1 and "add a replica, and then remove one" in refused.stderr, refused
        assert move("urgent", "1,2", "--replication-factor", "2").returncode == 0
        assert move("urgent", "2", "--replication-factor", "1").returncode == 0
        assert on_node("delete").returncode == 0
        wait_for("a move in a cluster that is no longer managed", lambda: move("urgent", "1").returncode == 0)
        plane.start()
        wait_for("the announcement returns", lambda: on_node("get").returncode == 0)


@isolated
def test_a_move_into_one_zone_gets_a_warning():
    with ControlPlane() as plane:
        cluster = plane.create("demo", NumberOfBrokerNodes=4, BrokerNodeGroupInfo=brokers_of("kafka", "ab"))
        cluster.create_topic("orders", 1, replica_assignment=[[1, 2]])
        for brokers, is_shared in ("1,3", True), ("1,4", False), ("1,2,3", False):
            result = plane.run(f"{BUILD}/moldau", "topics", "move", "orders:0", "--to", brokers, "--bootstrap",
                               cluster.bootstrap(), "--replication-factor", str(brokers.count(",") + 1))
            assert result.returncode == 0 and ("share a zone" in result.stderr) == is_shared, result.stderr


@isolated
def test_a_filling_disk_sheds_under_a_throttle_and_pausing_cancels_the_copies():
    with ControlPlane("--rebalance-after-s", "3600") as plane:
        cluster = plane.create("demo", NumberOfBrokerNodes=2, BrokerNodeGroupInfo=brokers_of("express", "a"))
        admin = AdminClient({"bootstrap.servers": cluster.bootstrap()})
        cluster.create_topic("large", 4, replica_assignment=[[1]] * 4)
        cluster.moldau("configs", "set", "--broker", "2", "follower.replication.throttled.rate=1000000")
        producer = Producer({"bootstrap.servers": cluster.bootstrap()})
        for i in range(1720):
            producer.produce("large", bytes(MIB // 2), partition=i % 4)
            assert i % 100 > 0 or producer.flush(60) == 0
        assert producer.flush(60) == 0

        def copies():
            return sum(len(p.replicas) - 1 for p in partitions(admin, "large"))

        (move,) = wait_for("a move", lambda: status(cluster)["moves"], 120)
        assert move["reason"].startswith("the disk of broker 1 is 8") and move["to"] == [2]
        plane.kill()
        plane.start()
        wait_for("the copy goes on", lambda: status(cluster)["state"] == "MOVING", 60)
        time.sleep(5)
        assert copies() == 1
        health = json.loads(cluster.moldau("health", "--output", "json"))
        assert health["healthy"] and health["partitions"]["under_replicated"] == 0
        assert plane.clusters("set-rebalancing", "demo", "off").returncode == 0
        wait_for("the copy is cancelled", lambda: copies() == 0 and leaders(admin, "large") == {1: 4}, 60)

        cluster.moldau("configs", "reset", "--broker", "2", "follower.replication.throttled.rate")
        assert plane.clusters("set-rebalancing", "demo", "on").returncode == 0
        wait_for("room", lambda: [b["isFilling"] for b in status(cluster)["brokers"]] == [False, False], 120)
