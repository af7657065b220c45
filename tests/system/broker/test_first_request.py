"""What a client and `moldau health` are told between the opening of a broker's port and its registration."""
import contextlib
import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import health
from harness.cluster import Cluster, preload, wait_for
from harness.kafka_schema import Connection
from harness.replicated import ReplicatedCluster
from harness.timing import scaled

SLOW_SYNCS = """
#include <sys/syscall.h>
#include <unistd.h>
int fdatasync(int fd) { usleep(100000); return syscall(SYS_fdatasync, fd); }
"""
SLOW_LISTENS = """
#include <sys/syscall.h>
#include <unistd.h>
int listen(int fd, int backlog) { int result = syscall(SYS_listen, fd, backlog); usleep(100000); return result; }
"""


def cluster_with_slow_quorum(monkeypatch, tmp_path, brokers):
    library = preload(tmp_path, SLOW_SYNCS, "moldau-quorum")
    if not library:
        pytest.skip("no library can be preloaded")
    with monkeypatch.context() as patch:
        patch.setenv("LD_PRELOAD", library)
        return ReplicatedCluster(brokers)


def test_the_first_metadata_response_names_the_broker(monkeypatch, tmp_path):
    cluster = cluster_with_slow_quorum(monkeypatch, tmp_path, brokers=1)
    broker = cluster.brokers[1]

    def first_response():
        with contextlib.suppress(ConnectionRefusedError), Connection(broker.address, timeout=scaled(60)) as connection:
            return connection.call("Metadata", 12, topics=None)
        return None
    try:
        for _ in "a new cluster", "a restart":
            broker.start(wait=False)
            response = wait_for("the port is open", first_response)
            assert [b["node_id"] for b in response["brokers"]] == [1] and response["controller_id"] == 1
            broker.stop()
    finally:
        cluster.finish()


@pytest.mark.parametrize("_attempt", range(3))
def test_a_topic_can_be_created_by_the_first_request(_attempt):
    create_topic_with_first_request()


def test_the_check_for_a_free_port_accepts_no_connection(monkeypatch, tmp_path):
    library = preload(tmp_path, SLOW_LISTENS, "moldau")
    if not library:
        pytest.skip("no library can be preloaded")
    monkeypatch.setenv("LD_PRELOAD", library)
    create_topic_with_first_request()


def create_topic_with_first_request():
    cluster, topics = Cluster(workers=1), None
    with ThreadPoolExecutor() as pool:
        start = pool.submit(cluster.start)
        try:
            while not topics and not (start.done() and start.exception()):     # no pause: the moment is short
                with contextlib.suppress(ConnectionRefusedError), Connection(cluster.bootstrap,
                                                                             timeout=scaled(60)) as kafka:
                    topics = kafka.call("CreateTopics", 7, timeout_ms=60000, topics=[
                        {"name": "t", "num_partitions": 1, "replication_factor": 1}])["topics"]
            start.result()
        finally:
            cluster.finish()
    assert [(topic["error_code"], topic["error_message"]) for topic in topics] == [(0, None)]


def test_a_replicated_topic_can_be_created_as_soon_as_a_new_cluster_lists_its_brokers(monkeypatch, tmp_path):
    cluster = cluster_with_slow_quorum(monkeypatch, tmp_path, brokers=2)

    def create():
        with contextlib.suppress(ConnectionRefusedError), Connection(cluster.brokers[1].address,
                                                                     timeout=scaled(60)) as kafka:
            if len(kafka.call("Metadata", 12, topics=None)["brokers"]) == 2:
                return kafka.call("CreateTopics", 7, timeout_ms=60000, topics=[
                    {"name": "t", "num_partitions": 1, "replication_factor": 2}])["topics"]
        return None
    try:
        for broker in cluster.brokers.values():
            broker.start(wait=False)
        topic, = wait_for("both brokers are listed", create)
        assert (topic["error_code"], topic["error_message"]) == (0, None)
    finally:
        cluster.finish()


def test_health_does_not_take_a_session_from_before_a_power_loss_for_a_broker(replicated):
    cluster = replicated(brokers=1, settings={"broker.session.timeout.ms": 10000})
    (node,), broker = cluster.quorum.nodes.values(), cluster.brokers[1]
    cluster.create_topic("t")
    node.kill()
    broker.kill()
    shutil.rmtree(broker.run_dir)
    node.start()
    broker.start()
    assert "broker_not_registered" in health.codes(cluster)
    wait_for("health passes", lambda: health.report(cluster)["healthy"], 60)
