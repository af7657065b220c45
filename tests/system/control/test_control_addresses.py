"""What managed brokers advertise, and when they call themselves ready."""

import http.client
import signal
import subprocess

from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic

from harness.cluster import BUILD, wait_for
from harness.control_plane import ControlPlane, create_request, refusal
from harness.isolated import isolated
from harness.kafka_schema import Connection
from harness.timing import scaled


def configure(plane, name, value):
    text = f"custom.advertised.listeners={value}"
    created = plane.msk.create_configuration(Name=name, ServerProperties=text.encode())
    return {"Arn": created["Arn"], "Revision": 1}


def advertised(cluster):
    with Connection(cluster.bootstrap().split(",")[0]) as connection:
        brokers = connection.call("Metadata", 12, topics=[], allow_auto_topic_creation=False)["brokers"]
    return sorted(f"{broker['host']}:{broker['port']}" for broker in brokers)


@isolated
def test_brokers_advertise_custom_names_until_the_configuration_drops_them():
    with ControlPlane() as plane:
        assert refusal(configure, plane=plane, name="bad", value="CLIENT://kafka.test:9000")[0] == 400
        closed = configure(plane, "closed", "CLIENT_IAM://kafka.test:9000+{broker_id}")
        assert refusal(plane.msk.create_cluster, **create_request("demo", ConfigurationInfo=closed)) == (
            400, "BadRequestException", "configurationInfo")
        names = configure(plane, "names", "CLIENT://b-{broker_id}.kafka.test:9000+{broker_id}")
        cluster = plane.create("demo", ConfigurationInfo=names)
        wait_for("the names", lambda: advertised(cluster) == [f"b-{n}.kafka.test:900{n}" for n in (1, 2, 3)])

        arn = plane.msk.create_configuration(Name="plain", ServerProperties=b"num.partitions=1")["Arn"]
        plane.msk.update_cluster_configuration(ClusterArn=cluster.arn, CurrentVersion=cluster.info()["CurrentVersion"],
                                               ConfigurationInfo={"Arn": arn, "Revision": 1})
        cluster.wait()
        wait_for("the addresses", lambda: advertised(cluster) == cluster.bootstrap().split(","))


def readiness(address):
    connection = http.client.HTTPConnection(address.split(":")[0], 9404, timeout=scaled(30))
    try:
        connection.request("GET", "/ready")
        return connection.getresponse().status
    finally:
        connection.close()


@isolated
def test_a_broker_is_ready_only_while_it_is_in_sync_and_reaches_the_quorum():
    with ControlPlane() as plane:
        cluster = plane.create("demo")
        brokers = cluster.bootstrap().split(",")
        cluster.create_topic("orders", 3)
        wait_for("all are ready", lambda: [readiness(broker) for broker in brokers] == [200] * 3)
        plane.stop()
        for node in "quorum-1", "quorum-2":
            cluster.signal(node, signal.SIGSTOP)
        wait_for("none is ready", lambda: [readiness(broker) for broker in brokers] == [503] * 3)
        for node in "quorum-1", "quorum-2":
            cluster.signal(node, signal.SIGCONT)
        wait_for("all are ready again", lambda: [readiness(broker) for broker in brokers] == [200] * 3, 60)


@isolated
def test_a_broker_stays_ready_while_a_replica_is_moved_to_it():
    def is_copying():
        return any(len(p.replicas) == 2 for p in admin.list_topics("bulk", 30).topics["bulk"].partitions.values())
    throttle = "follower.replication.throttled."
    with ControlPlane() as plane:
        cluster = plane.create("demo")
        admin = AdminClient({"bootstrap.servers": cluster.bootstrap()})
        topic = NewTopic("bulk", 3, replica_assignment=[[1]] * 3, config={throttle + "replicas": "*"})
        admin.create_topics([topic])["bulk"].result(60)
        producer = Producer({"bootstrap.servers": cluster.bootstrap()})
        for number in range(45):
            producer.produce("bulk", bytes(900000), partition=number % 3)
        assert producer.flush(120) == 0
        cluster.moldau("configs", "set", "--broker-defaults", throttle + "rate=1")
        with subprocess.Popen([f"{BUILD}/moldau", "rebalance", "--bootstrap", cluster.bootstrap()]) as rebalance:
            wait_for("replicas are being added", is_copying)
            rebalance.terminate()
        brokers = cluster.bootstrap().split(",")
        cluster.create_topic("later", 3)        # so that all brokers know of the moves
        wait_for("all are ready", lambda: [readiness(broker) for broker in brokers] == [200] * 3)
        assert is_copying()
