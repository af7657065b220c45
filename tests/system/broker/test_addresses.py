"""Listeners without a host, and names with several addresses."""

import socket
import subprocess
from pathlib import Path

import pytest
from kazoo.client import KazooClient
from kazoo.security import make_acl

from harness.cluster import BUILD, wait_for
from harness.isolated import isolated, sh
from harness.procs import Pair
from harness.timing import scaled

pytestmark = pytest.mark.skipif(not Path("/proc/net/if_inet6").exists(), reason="this kernel has no IPv6")


def accepts(host, port):
    try:
        socket.create_connection((host, port), 5).close()
    except OSError:
        return False
    return True


def list_topics(bootstrap):
    subprocess.run([f"{BUILD}/moldau", "topics", "list", "--bootstrap", bootstrap], check=True, timeout=scaled(60))


@isolated
def test_an_empty_host_covers_ipv4_and_ipv6():
    sh("echo 1 >/proc/sys/net/ipv6/bindv6only")
    pair = Pair("listeners=PLAINTEXT://:9092", "advertised.listeners=PLAINTEXT://[::1]:9092", "metrics.listeners=:9100")
    pair.port = 9092
    try:
        pair.start()
        list_topics("[::1]:9092")
        assert accepts("::1", 9100) and accepts("127.0.0.1", 9100)
    finally:
        pair.finish()


@isolated
def test_an_ipv6_listener_may_share_the_port_of_one_without_a_host():
    pair = Pair("listeners=A://:9092,B://[::1]:9092", "listener.security.protocol.map=A:PLAINTEXT,B:PLAINTEXT")
    pair.port = 9092
    try:
        pair.start()
        list_topics("[::1]:9092")
    finally:
        pair.finish()


@isolated
def test_ipv4_clients_of_a_dual_stack_port_match_ipv4_acls():
    Path("zoo.cfg").write_text("dataDir=data\nclientPort=2181\n")
    with subprocess.Popen([f"{BUILD}/moldau-quorum", "--zookeeper-config", "zoo.cfg"]) as node:
        try:
            wait_for("the port is open for IPv6", lambda: accepts("::1", 2181))
            client = KazooClient("127.0.0.1:2181")
            client.start(30)
            client.create("/mine", b"x", acl=[make_acl("ip", "127.0.0.1", all=True)])
            assert client.get("/mine")[0] == b"x"
            client.stop()
        finally:
            node.terminate()


@isolated
def test_every_address_of_a_name_is_tried():
    """The name's first addresses refuse the connection, or drop its packets. Only the last one has the daemons."""
    Path("hosts").write_text("::1 several\n127.0.0.2 several\n127.0.0.3 several\n127.0.0.9 several\n")
    Path("host.conf").write_text("multi on\n")
    sh(
        "mount --bind hosts /etc/hosts",
        "mount --bind host.conf /etc/host.conf",
        "nft 'add table ip t; add chain ip t in { type filter hook input priority 0; }'",
        "nft add rule ip t in ip daddr 127.0.0.2 drop",
    )
    order = [a[4][0] for a in socket.getaddrinfo("several", 1, type=socket.SOCK_STREAM)]
    assert len(order) == 4 and order[-1] == "127.0.0.9", order
    pair = Pair("quorum.bootstrap=several:9093", "listeners=PLAINTEXT://127.0.0.9:9092")
    try:
        pair.quorum = subprocess.Popen([f"{BUILD}/moldau-quorum", "--data-dir", "quorum", "--listen", "127.0.0.9:9093"])
        wait_for("the quorum listens", lambda: accepts("127.0.0.9", 9093))
        pair.start_broker("pid.file=pid", wait=False)
        wait_for("the broker serves", Path("pid").exists, 60)
        list_topics("several:9092")
    finally:
        pair.finish()
