"""Several containers of the image as one cluster, from the variables of Kafka's and ZooKeeper's images."""

import os
import re
import shutil
import signal
import subprocess
from pathlib import Path

from harness.cluster import BUILD, wait_for
from harness.container_cluster import SMALL, consume, kraft, listeners, produce, with_zookeeper
from harness.container_network import ContainerNetwork
from harness.isolated import isolated_with_users
from harness.kafka_schema import Connection
from harness.manual import TOP
from harness.secured import AUTHORIZER, Authority, round_trip
from harness.timing import scaled

BROKERS = ["kafka1", "kafka2", "kafka3"]
SECRET = {"MOLDAU_CLUSTER_SECRET": "hunter2-hunter2-hunter2"}
SASL = {"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "INSIDE:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
        "KAFKA_SASL_ENABLED_MECHANISMS": "PLAIN", "KAFKA_CLIENT_USERS": "app", "KAFKA_CLIENT_PASSWORDS": "hunter2",
        "KAFKA_AUTHORIZER_CLASS_NAME": AUTHORIZER, "KAFKA_SUPER_USERS": "User:app"}
LOGIN = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.username": "app",
         "sasl.password": "hunter2"}


def metadata(name, topics=()):
    with Connection(f"{name}:9092") as connection:
        return connection.call("Metadata", 12, topics=[{"name": topic} for topic in topics])


def wait_for_brokers(names, ids):
    for name in names:
        wait_for(f"{name} knows the brokers {ids}",
                 lambda name=name: sorted(broker["node_id"] for broker in metadata(name)["brokers"]) == ids)


def wait_until_in_sync(name):
    def is_in_sync():
        partitions = metadata(name, ["orders"])["topics"][0]["partitions"]
        return partitions and all(len(partition["isr_nodes"]) == 3 for partition in partitions)
    wait_for("all replicas are in sync", is_in_sync, 60)


def quorum_admits_strangers(address):
    command = [f"{BUILD}/moldau", "quorum", "status", "--quorum", address, "--timeout", "2"]
    result = subprocess.run(command, capture_output=True, text=True, timeout=scaled(60), check=False)
    assert result.returncode != 2, result.stderr
    return result.returncode == 0


def expect_refusal(container, reason):
    assert container.wait() == 2 and reason in container.log() and "\nready" not in container.log(), container.log()


@isolated_with_users
def test_three_containers_keep_their_records_while_each_is_killed_in_turn():
    page = (TOP / "docs/start/several-brokers.md").read_text()
    shared, *own = re.split(r"\n  kafka\d:\n", re.search(r"```yaml\n(.*?)```", page, re.DOTALL)[1])
    network = ContainerNetwork()
    for name, text in zip(BROKERS, own, strict=True):
        variables = dict(re.findall(r"(KAFKA_\w+): (.*)", shared + text))
        network.add(name, variables | SMALL, mounts={"/var/lib/kafka/data": f"volume-{name}"})
    network.up(*reversed(BROKERS))
    wait_for_brokers(BROKERS, [1, 2, 3])
    written = produce("kafka1", "first")
    for victim, survivor in zip(BROKERS, BROKERS[1:] + BROKERS[:1], strict=True):
        wait_until_in_sync(survivor)
        network.stop(victim, signal.SIGKILL)
        written += produce(survivor, victim)
        assert consume(survivor) == sorted(written)
        # The first one is the founder of the quorum, and must not found another.
        if victim == "kafka1":
            shutil.rmtree("volume-kafka1")
        network.up(victim)
        # Otherwise the next kill would leave no majority.
        assert "learner" not in network.containers[victim].run("moldau quorum status").lower()
    wait_until_in_sync("kafka1")
    assert [network.stop(name) for name in BROKERS] == [0, 0, 0]
    network.up(*BROKERS)
    assert consume("kafka1") == sorted(written)
    assert len(network.containers["kafka2"].run("moldau consume orders --from-beginning -e").split()) == len(written)


@isolated_with_users
def test_brokers_wait_for_a_separate_controller_and_keep_their_data_if_it_loses_its_volume():
    network = ContainerNetwork()
    given = {"CLUSTER_ID": "q1Sh-9_ISia_zwGINzRvyQ"}
    network.add("controller9", given | kraft("controller9", "controller", ["controller9"]),
                mounts={"/var/lib/kafka/data": "volume"})
    for name in BROKERS[:2]:
        network.add(name, given | kraft(name, "broker", ["controller9"]) | {"KAFKA_CREATE_TOPICS": "orders:3:2"})
    network.start("kafka1", "controller9", "kafka2")
    network.wait_until_ready("kafka1", "controller9", "kafka2")
    wait_for_brokers(BROKERS[:2], [1, 2])
    assert metadata("kafka2")["cluster_id"] == given["CLUSTER_ID"]
    written = produce("kafka1", "first")
    network.containers["controller9"].run("moldau-health && nc -z localhost 9093")
    describe = "kafka-metadata-quorum.sh --bootstrap-controller localhost:9093 describe --status"
    status = dict(re.findall(r"(\w+): +(.*)", network.containers["controller9"].run(describe)))
    assert (status["LeaderId"], status["CurrentVoters"]) == ("9", '[{"id": 9}]')
    assert network.containers["kafka1"].attempt(describe).returncode == 1

    # With the same CLUSTER_ID, one broker meets the empty quorum while it runs, and the other when it starts.
    for name in "kafka2", "controller9":
        network.stop(name)
    os.rename("volume", "kept")
    network.start("controller9", "kafka2")
    for name in BROKERS[:2] * 2:
        broker = network.containers[name]
        if broker.process.returncode is not None:
            network.start(name)  # as a restart policy does
        assert broker.wait() != 0 and "the quorum has lost its metadata" in broker.log(), broker.log()
        assert not list(broker.root.glob("var/lib/moldau/moldau-data/broker/*-stray"))
    assert "\nready" not in network.containers["kafka2"].log()
    network.stop("controller9")
    shutil.rmtree("volume")
    del network.containers["controller9"].variables["CLUSTER_ID"]
    network.start("controller9", "kafka1")
    assert network.containers["kafka1"].wait() != 0
    network.stop("controller9")
    shutil.rmtree("volume")
    os.rename("kept", "volume")
    network.up("controller9", "kafka1", "kafka2")
    assert consume("kafka1") == sorted(written)


@isolated_with_users
def test_a_broker_that_ran_alone_can_be_joined():
    network = ContainerNetwork()
    first = network.add("kafka5", listeners("kafka5") | {"KAFKA_NODE_ID": "5", "KAFKA_CREATE_TOPICS": "orders:3:1"})
    network.up("kafka5")
    written = produce("kafka5", "alone")
    assert not quorum_admits_strangers("kafka5:9093")
    network.stop("kafka5")
    first.variables |= kraft("kafka5", "broker,controller", ["kafka5"])
    second = network.add("kafka2", kraft("kafka2", "broker", ["kafka5"]))
    network.up("kafka2", "kafka5")
    wait_for_brokers(["kafka2", "kafka5"], [2, 5])
    assert consume("kafka2") == sorted(written)
    network.stop("kafka2")
    del second.variables["KAFKA_CONTROLLER_QUORUM_VOTERS"]
    network.start("kafka2")
    expect_refusal(second, "runs in other containers")


@isolated_with_users
def test_a_controller_grows_to_three_and_runs_alone_again_only_after_their_removal():
    network = ContainerNetwork()
    alone = kraft("kafka1", "broker,controller", ["kafka1"])
    first = network.add("kafka1", alone | {"KAFKA_CREATE_TOPICS": "orders:3:1"})
    for name in BROKERS[1:]:
        network.add(name, kraft(name, "broker,controller", BROKERS))
    network.up("kafka1")
    written = produce("kafka1", "alone")
    network.stop("kafka1")
    together = first.variables | kraft("kafka1", "broker,controller", BROKERS)
    first.variables = together
    network.up(*BROKERS)
    assert consume("kafka3") == sorted(written)
    for name in BROKERS:
        network.stop(name)

    without_roles = {name: value for name, value in together.items() if name not in alone} | listeners("kafka1")
    for first.variables in together | alone, without_roles:
        network.start("kafka1")
        expect_refusal(first, "a quorum with other voters")
        assert "2@kafka2:" in first.log() and "Restore the earlier variables" in first.log()

    first.variables = together
    for container in network.containers.values():
        container.variables["KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR"] = "1"
    network.up(*BROKERS)
    first.run("moldau topics alter __consumer_offsets --replication-factor 1 --yes && moldau brokers drain 2 3")
    for name in "kafka3", "kafka2":
        first.run(f"moldau quorum remove {name[-1]}")
        network.stop(name)
        first.run(f"moldau brokers unregister {name[-1]}")
    network.stop("kafka1")
    first.variables = together | alone
    network.up("kafka1")
    written += produce("kafka1", "again")
    assert consume("kafka1") == sorted(written)


@isolated_with_users
def test_the_image_replaces_an_ensemble_of_zookeeper():
    network = ContainerNetwork()
    servers = "server.1=zoo1:2888:3888;2181 server.2=0.0.0.0:2888:3888;2181 server.3=zoo3:2888:3888;2181"
    network.add("zoo1", {"ZOOKEEPER_CLIENT_PORT": "2181", "ZOOKEEPER_SERVER_ID": "1",
                         "ZOOKEEPER_SERVERS": "zoo1:2888:3888;zoo2:2888:3888;zoo3:2888:3888"})
    official = network.add("f3a9c1", {"ZOO_MY_ID": "2", "ZOO_SERVERS": servers}, aliases=["zoo2"],
                           mounts={"/data": "volume"})
    network.add("zoo3", {"ZOO_SERVER_ID": "3", "ZOO_SERVERS": "zoo1:2888:3888,zoo2:2888:3888,0.0.0.0:2888:3888"})
    for name in BROKERS:
        network.add(name, with_zookeeper(name, "zoo1:2181,zoo2:2181,zoo3:2181/kafka")
                    | {"KAFKA_BROKER_ID": "", "KAFKA_CREATE_TOPICS": "orders:3:3"})
    network.containers["kafka1"].variables["KAFKA_ZOOKEEPER_CONNECTION_TIMEOUT_MS"] = "1"
    network.start("kafka2")
    network.containers["kafka2"].wait_for_log("waiting up to")
    network.start("f3a9c1")
    official.wait_for_log("started")
    network.start("kafka1")
    network.containers["kafka1"].wait_for_log("still waiting for the quorum")
    assert official.attempt("zkServer.sh status || cub zk-ready zoo2:2181 0").returncode == 1
    network.start("zoo3", "zoo1", "kafka3")
    network.wait_until_ready(*BROKERS, "f3a9c1")
    wait_for_brokers(BROKERS, [1001, 1002, 1003])
    written = produce("kafka1", "first")
    assert Path("volume/moldau-data/zookeeper").is_dir()
    official.run("moldau-health && nc -z localhost 2181 && zkServer.sh status && zkCli.sh ls /")
    official.run("cub zk-ready none:2181,zoo3:2181/kafka 30 && cub kafka-ready -b kafka1:9092 3 30")
    official.run("cub kafka-ready -z zoo1:2181/kafka 3 30 && ! cub kafka-ready 4 0 -z zoo1:2181")
    assert official.run("echo ruok | nc -w 2 localhost 2181") == "imok"
    assert "ruok" in official.run("curl -fsS localhost:8080/commands/ruok")
    assert official.run("zookeeper-shell zoo1:2181 ls /brokers/ids") == "[1001, 1002, 1003]\n"
    assert "does not exist" in official.attempt("zookeeper-shell zoo1 ls /none").stderr

    network.stop("zoo1", signal.SIGKILL)
    network.stop("kafka2", signal.SIGKILL)
    network.up("kafka2")
    wait_for_brokers(BROKERS, [1001, 1002, 1003])
    assert consume("kafka2") == sorted(written)


@isolated_with_users
def test_a_second_broker_stops_if_zookeeper_is_not_a_quorum_that_it_can_join():
    network = ContainerNetwork()
    # To the brokers, this node is like any ZooKeeper: it has no port for them.
    network.add("zookeeper", command=["moldau-quorum", "--data-dir", "data", "--listen", "127.0.0.1:1234",
                                      "--zookeeper-listen", ":2181", "--zookeeper-session-ms-max", "4000"])
    hasty = {"KAFKA_ZOOKEEPER_CONNECTION_TIMEOUT_MS": "1"}
    first = network.add("kafka1", with_zookeeper("kafka1") | hasty)
    second = network.add("kafka2", with_zookeeper("kafka2"))
    late = network.add("kafka3", with_zookeeper("kafka3", "alias:2181") | hasty)
    network.add("kafka4", with_zookeeper("kafka4", "zookeeper/other"))
    # Without ZooKeeper, only a broker that has data starts.
    network.start("kafka1")
    expect_refusal(first, "ZooKeeper does not respond")
    for name, container in ("kafka1", first), ("kafka3", late):
        connect = container.variables.pop("KAFKA_ZOOKEEPER_CONNECT")
        network.up(name)
        network.stop(name)
        container.variables["KAFKA_ZOOKEEPER_CONNECT"] = connect
    network.up("kafka1", "kafka3")
    assert "a cluster of its own" in first.log() and "a cluster of its own" in late.log()
    network.start("zookeeper")
    wait_for("the first broker has its claim", lambda: "moldau-cluster" in first.attempt(
        "zookeeper-shell zookeeper ls /").stdout)
    network.names["zookeeper"].append("alias")
    network.start("kafka2")
    network.up("kafka4")
    expect_refusal(second, "another broker uses the same ZooKeeper")
    assert late.wait() == 2 and "another broker uses the same ZooKeeper" in late.log()

    network.stop("kafka1", signal.SIGKILL)
    network.up("kafka1")
    assert "a cluster of its own" not in first.log()
    network.stop("kafka1")
    network.start("kafka2")
    expect_refusal(second, "second-broker")


@isolated_with_users
def test_a_secured_cluster_needs_a_secret_and_its_quorum_admits_nobody_else():
    network = ContainerNetwork()
    ca = Authority(os.getcwd())
    for name in BROKERS:
        container = network.add(name, kraft(name, "broker,controller", BROKERS) | SASL | {
            "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "INSIDE:SASL_SSL,CONTROLLER:PLAINTEXT",
            "KAFKA_SSL_KEYSTORE_LOCATION": "/key.pem", "KAFKA_SSL_TRUSTSTORE_LOCATION": "/ca.pem",
            "KAFKA_CREATE_TOPICS": "orders:1:3"})
        container.write("/key.pem", Path(ca.issue(name, f"/CN={name}", alt_names=f"DNS:{name}")).read_text())
        container.write("/ca.pem", Path(ca.certificate).read_text())
    network.start("kafka1")
    expect_refusal(network.containers["kafka1"], "MOLDAU_CLUSTER_SECRET")
    for name in BROKERS:
        network.containers[name].variables |= SECRET
    stranger = network.add("kafka4", kraft("kafka4", "broker", BROKERS) | {"MOLDAU_CLUSTER_SECRET": "x" * 16})
    network.up(*BROKERS)
    network.start("kafka4")
    round_trip({"bootstrap.servers": "kafka1:9092", **LOGIN, "security.protocol": "SASL_SSL",
                "ssl.ca.location": ca.certificate}, "orders")
    assert not quorum_admits_strangers("kafka1:9093")
    network.containers["kafka2"].run("moldau consume orders --from-beginning --count 2 && moldau quorum status")
    stranger.wait_for_log("certificate")
    assert "\nready" not in stranger.log()
    assert not any("hunter2" in container.log() for container in network.containers.values())


@isolated_with_users
def test_secured_brokers_join_the_image_in_place_of_zookeeper_only_with_a_secret():
    network = ContainerNetwork()
    zookeeper = network.add("zookeeper")  # known by its name alone
    network.add("wurstmeister", {"ZOO_MY_ID": "1"}, mounts={"/opt/zookeeper-3.4.13/data": "volume"})
    network.up("wurstmeister")
    assert network.stop("wurstmeister") == 0 and Path("volume/moldau-data/zookeeper").is_dir()
    alone = network.add("kafka5", kraft("kafka5", "broker,controller", ["kafka5"]) | SASL)
    for name in BROKERS[:2]:
        network.add(name, with_zookeeper(name) | SASL, mounts={"/var/lib/kafka/data": f"volume-{name}"})
    network.up("zookeeper", "kafka1", "kafka5")
    assert quorum_admits_strangers("zookeeper:3292") and "does not exist" in zookeeper.attempt(
        "zookeeper-shell localhost ls /brokers/1").stderr
    assert not quorum_admits_strangers("kafka1:9093") and not quorum_admits_strangers("kafka5:9093")
    alone.stop()
    network.start("kafka2")
    expect_refusal(network.containers["kafka2"], "MOLDAU_CLUSTER_SECRET")

    for name in "kafka1", "zookeeper":
        network.stop(name)
    for name in "kafka1", "kafka2", "zookeeper":
        network.containers[name].variables |= SECRET
    for directory in "volume-kafka1", "volume-kafka2", zookeeper.root / "var/lib/moldau/moldau-data":
        shutil.rmtree(directory)
    network.up("zookeeper", "kafka1", "kafka2")
    network.containers["kafka2"].run("moldau topics create orders --replication-factor 2")
    round_trip({"bootstrap.servers": "kafka1:9092", **LOGIN}, "orders")
    assert not quorum_admits_strangers("zookeeper:3292")


@isolated_with_users
def test_a_jaas_file_on_the_zookeeper_service_asks_for_the_secret():
    network = ContainerNetwork()
    zookeeper = network.add("zookeeper", {"KAFKA_OPTS": "-Djava.security.auth.login.config=/jaas"})
    zookeeper.write("/jaas", 'Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_a="b"; };')
    for name in BROKERS[:2]:
        network.add(name, with_zookeeper(name))
    network.up("zookeeper", "kafka1")
    network.start("kafka2")
    expect_refusal(network.containers["kafka2"], "MOLDAU_CLUSTER_SECRET")
    assert "Run Moldau's image" not in network.containers["kafka2"].log() and "MOLDAU_CLUSTER_SECRET" in zookeeper.log()
    # ZooKeeper keeps its data, and with it the claim of the broker that was alone.
    for name in "zookeeper", "kafka1":
        network.stop(name)
    for name, container in network.containers.items():
        container.variables |= SECRET
        if name != "zookeeper":
            shutil.rmtree(container.root / "var/lib/moldau/moldau-data")
    network.up("zookeeper", "kafka1", "kafka2")
    wait_for_brokers(BROKERS[:2], [1, 2])
