"""The command repeats a request that changes nothing if a broker closes the connection, as an isolated one does."""

import contextlib
import socket
import socketserver
import subprocess
import threading

import pytest

from harness.cluster import BUILD, Cluster, wait_for
from harness.old_kafka import API_VERSIONS, read_frame
from harness.timing import scaled

CREATE_TOPICS, DESCRIBE_CONFIGS, DESCRIBE_LOG_DIRS, DESCRIBE_PROBLEMS = 19, 32, 35, 30007


@pytest.fixture(scope="module")
def cluster():
    started = Cluster(workers=1).start()
    started.moldau("topics", "create", "t")
    started.moldau("produce", "t", stdin="one\n")
    yield started
    started.finish()


@contextlib.contextmanager
def closing_relay(cluster, times=float("inf"), served=(API_VERSIONS, DESCRIBE_LOG_DIRS)):
    """Yields its address, and the keys of the requests at which it has closed a connection."""
    closed = []

    def relay(client, *_):
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", cluster.port)) as broker:
            while request := read_frame(client):
                key = int.from_bytes(request[:2], "big")
                if key not in served and len(closed) < times:
                    closed.append(key)
                    return
                broker.sendall(len(request).to_bytes(4, "big") + request)
                response = read_frame(broker) or b""
                client.sendall(len(response).to_bytes(4, "big") + response)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), relay) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,)).start()
        try:
            yield f"127.0.0.1:{server.server_address[1]}", closed
        finally:
            server.shutdown()


def moldau(bootstrap, line):
    return subprocess.run([f"{BUILD}/moldau", *line.split(), "--bootstrap", bootstrap], input="two\n",
                          capture_output=True, text=True, timeout=scaled(120), check=False)


@pytest.mark.parametrize("line", ["consume t --from-beginning --count 1", "produce t", "topics list",
                                  "topics describe t", "groups list", "users list", "upgrade status"])
def test_a_query_is_repeated(cluster, line):
    with closing_relay(cluster, times=3) as (address, closed):
        result = moldau(address, line)
    assert (result.returncode, len(closed)) == (0, 3), result.stderr


def test_the_next_bootstrap_address_is_tried_and_the_timeout_ends_the_wait(cluster):
    with closing_relay(cluster) as (address, _):
        assert moldau(f"{address},{cluster.bootstrap}", "consume t --from-beginning --count 1").stdout == "one\n"
        assert moldau(address, "consume t --timeout 1").returncode == 3


def test_a_change_is_not_repeated(cluster):
    with closing_relay(cluster, served=set(range(100)) - {CREATE_TOPICS}) as (address, closed):
        assert (moldau(address, "topics create u").returncode, closed) == (3, [CREATE_TOPICS])


def test_a_port_that_wants_a_login_is_not_waited_for(cluster):
    with closing_relay(cluster, served=[API_VERSIONS]) as (address, _):
        result = moldau(address, "topics list --timeout 3600")
    assert result.returncode == 3 and "A port with SASL needs --command-config" in result.stderr


@pytest.mark.parametrize(("line", "key"),
                         [("health", DESCRIBE_PROBLEMS), ("configs describe --broker 1", DESCRIBE_CONFIGS)])
def test_a_query_to_a_named_broker_is_repeated(replicated, line, key):
    relayed = replicated(brokers=1, plaintext=True)
    broker, served = relayed.brokers[1], set(range(1 << 15))
    broker.stop()
    with closing_relay(broker, times=1, served=served) as (address, closed):
        broker.settings["advertised.listeners"] = f"PLAINTEXT://{address}"
        broker.start()
        wait_for("the command works", lambda: moldau(address, line).returncode == 0)
        served.remove(key)
        result = moldau(address, line)
        broker.stop()
    assert (result.returncode, closed) == (0, [key]), result
