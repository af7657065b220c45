"""moldau quorum against three nodes: status, members, the tree; what it answers when nobody is there."""
import json
import os
import shutil
import signal
import subprocess
import tempfile

import pytest

from harness.cluster import BUILD, Cluster, free_port, wait_for
from harness.timing import scaled

MOLDAU = os.path.join(BUILD, "moldau")
QUORUM = os.path.join(BUILD, "moldau-quorum")


class Nodes:
    def __init__(self, n):
        self.dir = tempfile.mkdtemp(prefix="moldau-quorum-")
        self.native = [f"127.0.0.1:{free_port()}" for _ in range(n + 1)]
        self.peer = [f"127.0.0.1:{free_port()}" for _ in range(n + 1)]
        self.procs = {}
        self.n = n

    def start(self, i, *more):
        err = open(os.path.join(self.dir, f"log{i}"), "ab")
        self.procs[i] = subprocess.Popen([QUORUM, "--node-id", str(i), "--data-dir", f"{self.dir}/{i}", "--listen",
                                          self.native[i - 1], "--peer-listen", self.peer[i - 1], *more], stderr=err)

    def start_all(self):
        voters = ",".join(f"{i}@{self.peer[i - 1]}" for i in range(1, self.n + 1))
        for i in range(1, self.n + 1):
            self.start(i, "--voters", voters)

    def run(self, *args, nodes=None, timeout=30):
        at = ",".join(self.native[i - 1] for i in (nodes or sorted(self.procs)))
        return subprocess.run([MOLDAU, "quorum", *map(str, args), "--quorum", at, "--timeout", str(timeout)],
                              capture_output=True, text=True, timeout=timeout + 30)

    def json(self, *args, **how):
        r = self.run(*args, "--output", "json", **how)
        return json.loads(r.stdout)

    def leader(self):
        for s in self.json("status"):
            if s.get("state") == "leader":
                return s
        return None


@pytest.fixture
def nodes():
    q = Nodes(3)
    q.start_all()
    wait_for("no leader", lambda: q.leader(), 30)
    yield q
    for p in q.procs.values():
        assert p.poll() is None, "a node died"
        p.terminate()
    for p in q.procs.values():
        assert p.wait(scaled(20)) == 0
    shutil.rmtree(q.dir)


def test_tree(nodes):
    assert nodes.run("set", "/a", "hello", "--create").stdout == "/a has version 0\n"
    for i in (1, 2, 3):		# every node answers, and reads are linearizable on each
        assert nodes.run("get", "/a", nodes=[i]).stdout == "hello\n"
    assert nodes.run("set", "/a", "world", "--version", 0, nodes=[2]).returncode == 0
    r = nodes.run("set", "/a", "again", "--version", 0)
    assert r.returncode == 1 and "version" in r.stderr
    assert nodes.run("set", "/a/b", "x", "--create").returncode == 0
    assert nodes.json("get", "/a")["value"] == "world" and nodes.json("get", "/a")["version"] == 1
    assert [x["path"] for x in nodes.json("ls", "/a")] == ["/a/b"]
    r = nodes.run("delete", "/a")
    assert r.returncode == 1 and "it has children" in r.stderr
    r = nodes.run("delete", "/zookeeper/quota")
    assert r.returncode == 1 and "ZooKeeper clients need it" in r.stderr
    watch = subprocess.Popen([MOLDAU, "quorum", "watch", "/a", "--count", "1", "--output", "json", "--quorum",
                              nodes.native[2]], stdout=subprocess.PIPE, text=True)
    first = [json.loads(watch.stdout.readline()) for _ in range(2)]
    assert [(x["event"], x["path"]) for x in first] == [("is", "/a"), ("is", "/a/b")]
    assert nodes.run("delete", "/a/b").returncode == 0
    change = json.loads(watch.stdout.readline())
    assert (change["event"], change["path"]) == ("deleted", "/a/b") and watch.wait(scaled(20)) == 0
    r = nodes.run("watch", "/a/")
    assert r.returncode == 1 and "watch /a/: " in r.stderr
    r = nodes.run("get", "/nope")
    assert r.returncode == 1 and "/nope" in r.stderr
    assert nodes.run("get", "nope").returncode == 2
    # each of these runs ended its session
    wait_for("sessions are left", lambda: (nodes.leader() or {}).get("sessions") == 0, 10)


def test_members(nodes):
    before = wait_for("a leader", nodes.leader)
    assert [m["role"] for m in before["members"]].count("voter") == 2
    assert nodes.run("transfer").returncode == 0
    wait_for("the same leader", lambda: (nodes.leader() or before)["leader"] != before["leader"], 20)
    assert nodes.run("snapshot").returncode == 0
    r = nodes.run("remove", 9)
    assert r.returncode == 1 and "no member" in r.stderr
    other = next(m for m in before["members"] if m["role"] == "voter")
    r = nodes.run("add", other["node"], "127.0.0.1:1")
    assert r.returncode == 1 and f"there is a node {other['node']} already, at {other['peer_address']}" in r.stderr
    nodes.start(4, "--join", ",".join(nodes.peer[:3]))
    wait_for("node 4 does not vote", lambda: [m["role"] for m in (nodes.leader() or before)["members"]].count("voter") == 3, 30)
    leader = wait_for("a leader", nodes.leader)["leader"]
    follower = next(m["node"] for m in before["members"] if m["node"] != leader)
    ask = next(i for i in (1, 2, 3) if i != follower)

    def remove():
        r = nodes.run("remove", follower, nodes=[ask])
        assert r.returncode == 0 or "another change of members is under way" in r.stderr, r    # node 4 has only just got its vote
        return r.returncode == 0
    wait_for("it is refused", remove, 20)
    wait_for("still a member", lambda: follower not in [m["node"] for m in (nodes.leader() or before)["members"]], 20)


def test_status_fails_when_the_quorum_is_not_well(nodes):
    nodes.start(4)				# a quorum of its own
    wait_for("two clusters", lambda: "different clusters" in nodes.run("status").stderr)
    assert nodes.run("status").returncode == 1
    frozen = [nodes.procs[i] for i in (2, 3)]
    try:
        frozen[1].send_signal(signal.SIGSTOP)
        wait_for("3 is not reached", lambda: any(s.get("state") == "leader" and not s["members"][2]["connected"]
                                                 for s in nodes.json("status", nodes=[1, 2])))
        frozen[0].send_signal(signal.SIGSTOP)
        wait_for("no leader", lambda: nodes.run("status", nodes=[1]).returncode == 3)
    finally:
        for p in frozen:
            p.send_signal(signal.SIGCONT)


def test_a_mistyped_add_is_given_up(nodes):
    wait_for("it is in the way", lambda: '"remove 7"' in nodes.run("add", 7, "127.0.0.1:1", timeout=1).stderr)
    assert nodes.run("remove", 7).returncode == 0
    assert "is being added" not in nodes.run("add", 8, "127.0.0.1:1", timeout=1).stderr


def test_nobody_there():
    q = Nodes(1)
    r = q.run("status", nodes=[1], timeout=5)
    assert r.returncode == 3 and "no quorum node responds" in r.stderr
    r = q.run("get", "/a", nodes=[1], timeout=1)
    assert r.returncode == 3 and "no quorum node responds" in r.stderr
    r = q.run("frobnicate", nodes=[1])
    assert r.returncode == 2
    shutil.rmtree(q.dir)


def test_topics_change_while_the_node_of_the_broker_is_removed():
    """The answer of that node is lost, though the others have made the change."""
    c = Cluster("--quorum", "3").start()
    with open(os.path.join(c.data, "quorum.port")) as f:
        at = ",".join("127.0.0.1:" + x for x in f.read().split()[:3])

    def quorum(*args):
        r = subprocess.run([MOLDAU, "quorum", *args, "--quorum", at], capture_output=True, text=True,
                           timeout=scaled(60))
        assert r.returncode == 0, r
        return r.stdout

    def status():
        return json.loads(quorum("status", "--output", "json"))
    for node in "123":
        assert f'role=quorum-{node} msg="started"' in c.tail(1000), "which node says it is not told"
    c.moldau("topics", "create", "old")
    rows = status()
    mine = max(range(3), key=lambda i: rows[i]["connections"])
    if rows[mine]["state"] == "leader":
        quorum("transfer")
        wait_for("another one leads", lambda: any(i != mine and x["state"] == "leader" for i, x in enumerate(status())))
    quorum("remove", str(mine + 1))
    assert c.moldau("topics", "delete", "old").stdout == "deleted old\n"
    c.moldau("topics", "create", "new")
    assert c.moldau("topics", "list").stdout.split()[-3] == "new"
    c.finish()
