"""A running plaintext cluster is secured: its brokers by Kafka's rolling procedure, and its quorum with one stop."""
import json
import subprocess
import tempfile
import threading

import confluent_kafka
import pytest

from harness.cluster import BUILD, free_port, wait_for
from harness.kafka_schema import Connection
from harness.quorums import Quorum
from harness.replicated import Broker
from harness.secured import AUTHORIZER, Authority, write_private
from harness.timing import scaled

ILLEGAL_SASL_STATE, UNSUPPORTED_MECHANISM = 34, 33
PARTITIONS = 6


class Cluster:
    """Three brokers and three quorum nodes, all in plaintext at first."""

    def __init__(self, directory, run_root):
        self.dir, self.run_root, self.build = str(directory), run_root, BUILD
        self.plaintext = True
        self.quorum = Quorum(3)
        self.ca = Authority(self.dir)
        self.ports = {"SASL_SSL": free_port(), "REPLICATION": free_port()}
        self.brokers = {i: Broker(self, i, {"default.replication.factor": 3, "min.insync.replicas": 2,
                                            "offsets.topic.num.partitions": 3}) for i in (1, 2, 3)}
        self.client = {"bootstrap.servers": ",".join(broker.address for broker in self.brokers.values())}

    def moldau(self, *args, stdin=None):
        properties = write_private(f"{self.dir}/client", "".join(f"{k}={v}\n" for k, v in self.client.items()))
        return subprocess.run([f"{BUILD}/moldau", *args, "--command-config", properties], input=stdin,
                              capture_output=True, text=True, timeout=scaled(120), check=False)

    def wait_until_healthy(self):
        def is_healthy():
            result = self.moldau("health", "--output", "json")
            return result.returncode == 0 and json.loads(result.stdout)["brokers"]["alive"] == 3
        wait_for("health is green", is_healthy, 90)

    def roll(self, settings_of):
        for broker in self.brokers.values():
            broker.stop()
            broker.settings.update(settings_of(broker))
            broker.start(wait=False)
            self.wait_until_healthy()

    def secure_listeners(self, broker):
        return ",".join(f"{name}://{broker.host}:{port}" for name, port in self.ports.items())

    def broker_login_error(self, listener):
        """Of a SaslHandshake that names the brokers' own mechanism."""
        broker = self.brokers[1]
        address = f"{broker.host}:{self.ports.get(listener, broker.port)}"
        with Connection(address, self.ca.context() if listener in self.ports else None) as c:
            return c.call("SaslHandshake", 1, mechanism="MOLDAU-BROKER")["error_code"]


@pytest.fixture
def cluster(tmp_path):
    with tempfile.TemporaryDirectory(prefix="moldau-securing-", dir="/dev/shm") as run_root:
        cluster = Cluster(tmp_path, run_root)
        try:
            for broker in cluster.brokers.values():
                broker.start(wait=False)
            cluster.wait_until_healthy()
            assert cluster.moldau("topics", "create", "orders", "--partitions", str(PARTITIONS)).returncode == 0
            yield cluster
            for broker in cluster.brokers.values():
                broker.stop()
                assert broker.role_restarts() == 0, broker.log()[-3000:]
            cluster.quorum.finish()
        finally:
            for process in [*cluster.quorum.alive(), *(b for b in cluster.brokers.values() if b.running())]:
                process.kill()


class Application(threading.Thread):
    """An idempotent producer that writes until finish()."""

    def __init__(self, name, settings):
        super().__init__(name=name, daemon=True)
        self.producer = confluent_kafka.Producer({**settings, "enable.idempotence": True, "log_level": 0})
        self.values, self.errors, self.ending = [], [], threading.Event()
        self.start()

    def run(self):
        while not self.ending.wait(0.02):
            self.values.append(f"{self.name}-{len(self.values)}")
            self.producer.produce("orders", self.values[-1], partition=len(self.values) % PARTITIONS,
                                  on_delivery=lambda error, _: self.errors.append(error))
            self.producer.poll(0)

    def finish(self):
        self.ending.set()
        self.join()
        assert self.producer.flush(90) == 0 and self.values and set(self.errors) == {None}
        del self.producer
        return self.values


def read_all(cluster):
    return sorted(cluster.moldau("consume", "orders", "-o", "beginning", "-e").stdout.split())


def test_brokers_are_secured_in_rounds_while_they_serve(cluster):
    for user in "admin", "shop", "stranger":
        assert cluster.moldau("users", "set", user, stdin="secret\n").returncode == 0
    old = Application("old", cluster.client)
    cluster.roll(lambda broker: {
        "listeners": f"PLAINTEXT://{broker.address},{cluster.secure_listeners(broker)}",
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,REPLICATION:SASL_SSL",
        "inter.broker.listener.name": "PLAINTEXT",
        "sasl.enabled.mechanisms": "SCRAM-SHA-512", "listener.name.replication.sasl.enabled.mechanisms": "",
        "ssl.keystore.location": cluster.ca.issue(f"broker-{broker.id}", "/CN=broker", [broker.host]),
        "ssl.truststore.location": cluster.ca.certificate})
    assert cluster.broker_login_error("REPLICATION") == UNSUPPORTED_MECHANISM

    cluster.client = {
        "bootstrap.servers": ",".join(f"{b.host}:{cluster.ports['SASL_SSL']}" for b in cluster.brokers.values()),
        "security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-512", "sasl.username": "admin",
        "sasl.password": "secret", "ssl.ca.location": cluster.ca.certificate}
    secure = Application("secure", {**cluster.client, "sasl.username": "shop"})
    cluster.roll(lambda _: {"inter.broker.listener.name": "REPLICATION"})
    # Not even the broker key logs in where no broker connects any more, or ever did.
    errors = [cluster.broker_login_error(name) for name in ("PLAINTEXT", "SASL_SSL", "REPLICATION")]
    assert errors == [ILLEGAL_SASL_STATE, UNSUPPORTED_MECHANISM, 0]
    with Connection(f"127.0.0.1:{cluster.ports['REPLICATION']}", cluster.ca.context()) as c:
        assert c.call("SaslHandshake", 1, mechanism="SCRAM-SHA-512")["error_code"] == UNSUPPORTED_MECHANISM

    written = old.finish()
    cluster.roll(lambda broker: {"listeners": cluster.secure_listeners(broker), "authorizer.class.name": AUTHORIZER,
                                 "super.users": "User:admin", "allow.everyone.if.no.acl.found": "true"})
    # Only a broker with an authorizer takes ACLs, so it takes one more round to deny by default.
    granted = cluster.moldau("acls", "add", "--allow-principal", "User:shop", "--producer", "--topic", "orders")
    assert granted.returncode == 0, granted
    cluster.roll(lambda _: {"allow.everyone.if.no.acl.found": "false"})
    written += secure.finish()
    assert read_all(cluster) == sorted(written)
    cluster.client["sasl.username"] = "stranger"
    assert "AUTHORIZATION_FAILED" in cluster.moldau("produce", "orders", stdin="x\n").stderr


def test_the_quorum_gets_tls_with_one_stop_of_all_nodes(cluster):
    application = Application("orders", cluster.client)
    node = cluster.ca.issue("node", "/OU=moldau-quorum/CN=node")
    client = cluster.ca.issue("client", "/OU=moldau-system/CN=broker")
    wait_for("the first records are acknowledged", lambda: application.errors)
    for process in [*cluster.brokers.values(), *cluster.quorum.nodes.values()]:
        process.stop()
    for x in cluster.quorum.nodes.values():
        x.options += ["--tls-certificate", node, "--tls-key", node, "--tls-ca", cluster.ca.certificate]
        x.tls(client, client, cluster.ca.certificate)
        x.start()
    for broker in cluster.brokers.values():
        broker.settings.update({"quorum.tls.certificate": client, "quorum.tls.key": client,
                                "quorum.tls.ca": cluster.ca.certificate})
        broker.start(wait=False)
    cluster.wait_until_healthy()
    written = application.finish()
    assert read_all(cluster) == sorted(written)
