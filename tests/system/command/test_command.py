"""The moldau command as a user meets it: what it says to slips, and what it prints."""
import fcntl
import glob
import json
import os
import re
import select
import signal
import socket
import struct
import subprocess
import termios
import time

import pytest

from harness.cluster import BUILD, Cluster, children, free_port, wait_for
from harness.timing import scaled

MOLDAU = os.path.join(BUILD, "moldau")
TOOLS = os.path.join(os.path.dirname(__file__), "..", "..", "..", "tools")
PATIENT = ("--timeout", "600")  # a command that waited for this would outlast the test


def moldau(*args, **how):
    return subprocess.run([MOLDAU, *args], capture_output=True, text=True, timeout=scaled(60), **how)


@pytest.fixture(scope="module")
def cluster():
    c = Cluster()
    c.start()
    yield c
    c.finish()


@pytest.mark.parametrize("args, said", [
    ("topcis list", 'did you mean "topics"'), ("topics lst", 'did you mean "list"'), ("groups descrbe g", 'did you mean "describe"'),
    ("quorum stauts", 'did you mean "status"'), ("log dmp x", 'did you mean "dump"'), ("topics", "topics add-partitions TOPIC"),
    ("topics list hello", 'unexpected argument "hello"'), ("topics create", "an argument is missing"),
    ("quorum remove", "usage: moldau quorum remove ID"), ("quorum remove one", "must be a number"), ("quorum get a", "must begin with /"),
    ("quorum set /a", "usage: moldau quorum set PATH VALUE"), ("version x", 'unexpected argument "x"'),
    ("topics list --bootstrap 127.0.0.1:abc", "a port from 1 to 65535"), ("topics list --bootstrap :9092", "must be HOST:PORT"),
    ("topics list --bootstrap h1:9092,h2:0", "a port from 1 to 65535"), ("topics list --bootstrap PLAINTEXT://h1:9092", "must be HOST:PORT"),
    ("consume x --partition 0 --offset 3 --from-beginning", "only one of --offset"), ("quorum set /a b --create --version 3", "Leave --create or"),
    ("quorum get /a --tls-ca ca.pem", "must be given together"),
    ("topics list --bootstrap [::1]:0", "a port from 1 to 65535"), ("topics list --ouptut json", "did you mean --output"),
    ("topics create x -partitions 3", "did you mean --partitions"), ("topics alter x --partitions 6", "is only for create, add-partitions"),
    ("topics describe x --config a=b", "is only for create, alter"), ("consume x -m", "did you mean --match-"),
    ("quorum get / --quorum foo", "HOST:PORT"), ("dev extra", "takes no arguments"), ("dev --set nonsense", "NAME=VALUE"), ("dev --set log.retention.hour=1", "log.retention.hours"),
    ("dev --set num.partitions=x", "num.partitions"), ("dev --set authorizer.class.name=x", "cannot be loaded"), ("dev --workers 99", "from 1 to 48"),
    ("dev --set listeners=PLAINTEXT://127.0.0.1:9095", "--port"), ("dev --port 9095 --set listeners=PLAINTEXT://127.0.0.2:9095", "--port"),
])
def test_a_slip_is_explained_and_nothing_is_done(args, said, tmp_path):
    r = moldau(*args.split(), cwd=tmp_path)
    assert r.returncode == 2 and said in r.stderr and r.stdout == "", r.stderr
    assert os.listdir(tmp_path) == []


def test_nobody_there_is_said_at_once():
    for args in (["topics", "list", "--bootstrap"], ["quorum", "get", "/", "--quorum"], ["quorum", "remove", "1", "--quorum"]):
        r = moldau(*args, f"127.0.0.1:{free_port()}", *PATIENT)
        assert r.returncode == 3 and r.stderr, r


def test_topics(cluster):
    r = cluster.moldau("topics", "create", "cmd-a", "--partitions", "2", "--config", "retention.ms=1234567")
    assert r.stdout == "created cmd-a (2 partitions)\n"
    assert cluster.moldau("topics", "create", "cmd-a", "--if-not-exists").stdout == "cmd-a already exists\n"
    r = cluster.moldau("topics", "create", "cmd-a", "--if-not-exists", "--output", "json")
    assert json.loads(r.stdout) == {"exists": "cmd-a"}
    text = cluster.moldau("topics", "describe", "cmd-a").stdout
    assert "retention.ms" in text and "1234567" in text
    assert "cmd-a" in cluster.moldau("topics", "describe").stdout
    d = json.loads(cluster.moldau("topics", "describe", "cmd-a", "--output", "json").stdout)[0]
    assert d["configs"] == {"retention.ms": "1234567"} and len(d["partitions"]) == 2
    r = cluster.moldau("topics", "alter", "cmd-a", "--config", "segment.bytes=2097152", "--reset", "retention.ms")
    assert r.stdout == "altered cmd-a\n"
    d = json.loads(cluster.moldau("topics", "describe", "cmd-a", "--output", "json").stdout)[0]
    assert d["configs"] == {"segment.bytes": "2097152"}
    r = cluster.moldau("topics", "alter", "cmd-a", "--config", "retention.mss=1", check=False)
    assert r.returncode == 1 and "retention.mss" in r.stderr
    r = cluster.moldau("topics", "alter", "cmd-a", "--reset", "segment.bytes", "--reset", "retention.mss", check=False)
    assert r.returncode == 1 and "retention.mss" in r.stderr and r.stdout == "", r
    assert "2097152" in cluster.moldau("topics", "describe", "cmd-a").stdout
    assert cluster.moldau("topics", "alter", "cmd-a", check=False).returncode == 2
    r = moldau("topics", "describe", "nope", "--bootstrap", cluster.bootstrap)
    assert r.returncode == 1 and r.stdout == "" and "UNKNOWN_TOPIC" in r.stderr
    r = moldau("topics", "describe", "nope", "cmd-a", "--bootstrap", cluster.bootstrap)
    assert r.returncode == 1 and "cmd-a" in r.stdout
    r = moldau("groups", "describe", "nope", "--bootstrap", cluster.bootstrap)
    assert r.returncode == 1 and r.stdout == "" and "nope" in r.stderr


def test_a_group_goes_on_behind_the_last_record_that_count_let_through(cluster):
    cluster.moldau("topics", "create", "few-of-a-batch")
    cluster.moldau("produce", "few-of-a-batch", stdin="".join(f"{i}\n" for i in range(10)))       # one batch
    read = [cluster.moldau("consume", "few-of-a-batch", "--group", "few-of-a-batch", "--from-beginning", *how).stdout.split()
            for how in (["--count", "4"], ["--exit-at-end"])]
    assert read == [["0", "1", "2", "3"], ["4", "5", "6", "7", "8", "9"]]


def test_a_topic_that_is_not_there_is_told_the_same_way_everywhere(cluster):
    for args in (["topics", "describe"], ["topics", "delete"], ["produce"], ["consume"]):
        r = cluster.moldau(*args, "nope", check=False, stdin="")
        assert r.returncode == 1 and "UNKNOWN_TOPIC" in r.stderr and "moldau topics create" in r.stderr, r


def test_a_refusal_tells_the_next_step(cluster):
    cluster.moldau("topics", "create", "cmd-n", "--partitions", "2")
    for args, said in (("topics create cmd-n", "--if-not-exists"), ("topics create x --config retention.mss=1", "man moldau-broker.conf"),
                       ("groups describe nope", "moldau groups list"), ("consume cmd-n --partition 2", "0 to 1")):
        r = cluster.moldau(*args.split(), check=False)
        assert r.returncode == 1 and said in r.stderr, r
    cluster.moldau("topics", "create", "narrow", "--config", "max.message.bytes=100")
    r = cluster.moldau("produce", "narrow", stdin="0123456789\n" * 20, check=False)
    assert r.returncode == 1 and "fewer records per batch" in r.stderr and "max.message.bytes" in r.stderr, r
    assert "records from lines 1 to 20 was refused" in r.stderr, r
    r = cluster.moldau("produce", "narrow", "--batch", "1", stdin="a\n" + "x" * 200 + "\n", check=False)
    assert r.returncode == 1 and "the record on line 2 was refused" in r.stderr, r
    r = moldau("quorum", "status", "--quorum", f"127.0.0.1:{free_port()}")
    assert r.returncode == 3 and "moldau dev prints them" in r.stderr, r


def test_a_name_that_is_not_allowed_is_told_at_once(cluster):
    for args in (["topics", "create"], ["topics", "describe"], ["produce"], ["consume"]):
        r = cluster.moldau(*args, "a b", *PATIENT, check=False, stdin="x\n")
        assert r.returncode == 1 and "INVALID_TOPIC" in r.stderr, r


def test_who_hangs_up_is_told_from_who_is_not_there(cluster):
    with open(os.path.join(cluster.data, "quorum.port")) as f:
        quorum = int(f.read())
    for port, said in (quorum, "closed the connection"), (free_port(), "connection refused"):
        r = moldau("topics", "list", "--bootstrap", f"127.0.0.1:{port}")
        assert r.returncode == 3 and said in r.stderr


def test_a_bootstrap_list_is_tried_until_a_broker_responds(cluster):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        brokers = f"127.0.0.1:{free_port()}, 127.0.0.1:{silent.getsockname()[1]},{cluster.bootstrap}"
        r = moldau("topics", "list", "--timeout", "9", "--bootstrap", brokers)
    assert r.returncode == 0, r.stderr


def test_a_group_shows_who_has_what(cluster):
    import kafka
    cluster.moldau("topics", "create", "cmd-m", "--partitions", "2")
    c = kafka.KafkaConsumer("cmd-m", bootstrap_servers=cluster.bootstrap, group_id="cmd-b", enable_auto_commit=False)
    while len(c.assignment()) < 2:
        c.poll(100)
    c.commit({kafka.TopicPartition("cmd-m", 1): kafka.OffsetAndMetadata(0, "")})
    g = json.loads(cluster.moldau("groups", "describe", "cmd-b", "--output", "json").stdout)[0]
    member = g["members"][0]["member"]
    assert [(o["partition"], o["committed_offset"], o["lag"], o["member"]) for o in g["offsets"]] == [
        (0, -1, -1, member), (1, 0, 0, member)]
    lines = cluster.moldau("groups", "describe", "cmd-b").stdout.splitlines()
    assert [x.split()[1:7] for x in lines if " cmd-m " in x] == [["cmd-m", "0", "-", "0", "-", member],
                                                                ["cmd-m", "1", "0", "0", "0", member]]
    assert lines[-1].endswith(" joined")
    r = cluster.moldau("groups", "reset", "cmd-b", "--to-latest", check=False)
    assert r.returncode == 1 and "stop them first" in r.stderr and "session times out" in r.stderr, r
    c.close()
    names = [x["group"] for x in json.loads(cluster.moldau("groups", "list", "--output", "json").stdout)]
    assert "cmd-b" in names and names == sorted(names)
    assert names == [x["group"] for x in json.loads(cluster.moldau("groups", "describe", "--output", "json").stdout)]


def test_consumers_of_a_group_share_a_topic(cluster):
    """With ours, with another client, and over their ends: each record is printed once."""
    import kafka
    cluster.moldau("topics", "create", "cmd-shared", "--partitions", "4")
    p = kafka.KafkaProducer(bootstrap_servers=cluster.bootstrap)

    def send(first, n):
        for i in range(first, first + n):
            p.send("cmd-shared", str(i).encode(), partition=i % 4)
        p.flush()

    def start():
        return subprocess.Popen([MOLDAU, "consume", "cmd-shared", "--group", "cmd-shared", "--from-beginning", "--bootstrap", cluster.bootstrap],
                                stdout=subprocess.PIPE, text=True)

    def shared(n):
        g = json.loads(cluster.moldau("groups", "describe", "cmd-shared", "--output", "json", check=False).stdout or "[]")
        return g and sorted(sum(o.get("member") == m["member"] for o in g[0]["offsets"]) for m in g[0]["members"]) == n

    def end(*all):
        for x in all:
            x.send_signal(signal.SIGINT)
        out = [x.communicate(timeout=scaled(30))[0].split() for x in all]
        assert all_ended(all), out
        return [int(i) for lines in out for i in lines]

    def all_ended(v):
        return [x.returncode for x in v] == [0] * len(v)
    one = start()
    wait_for("all to one", lambda: shared([4]))
    two = start()
    wait_for("two each", lambda: shared([2, 2]))
    send(0, 100)
    wait_for("all is committed", lambda: sum(o["committed_offset"] for o in json.loads(
        cluster.moldau("groups", "describe", "cmd-shared", "--output", "json").stdout)[0]["offsets"]) == 100)
    first = end(two)
    assert first and all(i % 4 in {x % 4 for x in first} for i in first) and len({i % 4 for i in first}) == 2
    other = kafka.KafkaConsumer("cmd-shared", bootstrap_servers=cluster.bootstrap, group_id="cmd-shared", enable_auto_commit=False)
    wait_for("two each again", lambda: other.poll(100) is not None and len(other.assignment()) == 2 and shared([2, 2]))
    other.close()
    assert sorted(first + end(one)) == list(range(100))
    send(100, 50)
    r = cluster.moldau("consume", "cmd-shared", "--group", "cmd-shared", "--exit-at-end")
    assert sorted(map(int, r.stdout.split())) == list(range(100, 150))
    assert shared([]) and cluster.moldau("consume", "cmd-shared", "--group", "cmd-shared", "--exit-at-end").stdout == ""
    assert cluster.moldau("consume", "cmd-shared", "--group", "g", "--partition", "1", check=False).returncode == 2


def test_offsets_of_a_group_are_reset(cluster):
    import kafka
    cluster.moldau("topics", "create", "cmd-reset", "--partitions", "2")
    p = kafka.KafkaProducer(bootstrap_servers=cluster.bootstrap)
    for i in range(10):
        p.send("cmd-reset", b"x", partition=0, timestamp_ms=1700000000000 + i * 1000)
    p.close()
    r = cluster.moldau("groups", "reset", "cmd-reset", "--to-latest", check=False)
    assert r.returncode == 1 and "--topic" in r.stderr, r
    for how, at in ((["--to-latest"], 10), (["--shift-by", "-3"], 7), (["--shift-by=-300"], 0), (["--to-offset", "99"], 10),
                    (["--to-datetime", "2023-11-14T22:13:23.5"], 4), (["--to-datetime", "2024-01-01T00:00:00Z"], 10), (["--to-earliest"], 0)):
        args = ["groups", "reset", "cmd-reset", "--topic", "cmd-reset", *how, "--output", "json"]
        was = json.loads(cluster.moldau(*args, "--dry-run").stdout)
        assert [x["new_offset"] for x in was] == [at, 0] and json.loads(cluster.moldau(*args).stdout) == was
        now = json.loads(cluster.moldau("groups", "describe", "cmd-reset", "--output", "json").stdout)[0]["offsets"]
        assert [x["committed_offset"] for x in now] == [at, 0], how
    assert cluster.moldau("groups", "reset", "cmd-reset", "--to-offset", "5").stdout.split()[-10:] == [
        "cmd-reset", "cmd-reset", "0", "0", "5", "cmd-reset", "cmd-reset", "1", "0", "0"]
    for bad in ([], ["--to-latest", "--to-earliest"], ["--to-datetime", "noon"]):
        assert cluster.moldau("groups", "reset", "cmd-reset", *bad, check=False).returncode == 2


def test_records(cluster):
    assert cluster.moldau("topics", "create", "cmd-r", "--partitions", "1").stdout == "created cmd-r (1 partition)\n"
    r = cluster.moldau("produce", "cmd-r", "--key-separator", ":", stdin="k:first\nno \"key\"\n")
    assert "sent 2 records in 1 batch\n" in r.stderr
    assert "sent 1 record in 1 batch\n" in cluster.moldau("produce", "cmd-r", stdin="third\n").stderr
    lines = cluster.moldau("consume", "cmd-r", "--from-beginning", "--count", "3", "--output", "json").stdout.splitlines()
    assert [(x["key"], x["value"]) for x in map(json.loads, lines)] == [("k", "first"), (None, 'no "key"'), (None, "third")]
    r = moldau("consume", "cmd-r", "--partition", "0", "--offset", "77", "--bootstrap", cluster.bootstrap)
    assert r.returncode == 1 and "no offset 77" in r.stderr and "0 to 2" in r.stderr
    path = os.path.join(cluster.dir, "data", "broker", "cmd-r-0")
    log = [os.path.join(path, f) for f in os.listdir(path) if f.endswith(".log")]
    text = moldau("log", "dump", "--records", *log).stdout
    assert 'key: "k" value: "first"' in text and r'key: null value: "no \"key\""' in text
    rows = [json.loads(x) for x in moldau("log", "dump", "--records", "--output", "json", *log).stdout.splitlines()]
    assert [x["value"] for x in rows if "value" in x] == ["first", 'no "key"', "third"]


def test_a_windows_file_gives_the_same_records(cluster):
    cluster.moldau("topics", "create", "cmd-windows")
    cluster.moldau("produce", "cmd-windows", "--key-separator", ":", stdin="\ufeffk:one\r\n\r\nl:a\rb\r\n\ufeffm:two")
    lines = cluster.moldau("consume", "cmd-windows", "--from-beginning", "--count", "4", "--output", "json").stdout
    assert [(r["key"], r["value"]) for r in map(json.loads, lines.splitlines())] == [
        ("k", "one"), (None, ""), ("l", "a\rb"), ("\ufeffm", "two")]


def test_a_consumer_whose_reader_is_gone_ends(cluster):
    cluster.moldau("topics", "create", "cmd-h", "--partitions", "1")
    cluster.moldau("produce", "cmd-h", stdin="one\n")
    p = subprocess.Popen([MOLDAU, "consume", "cmd-h", "--from-beginning", "--bootstrap", cluster.bootstrap], stdout=subprocess.PIPE)
    assert p.stdout.readline() == b"one\n"
    p.stdout.close()
    assert p.wait(10) == 0


def test_output_that_cannot_be_written_is_told(cluster):
    cluster.moldau("topics", "create", "cmd-o", "--partitions", "1")
    cluster.moldau("produce", "cmd-o", stdin="one\n" * 5000)
    at = ["--bootstrap", cluster.bootstrap]
    for args in (["version"], ["topics", "--help"], ["topics", "list", *at], ["groups", "list", "--output", "json", *at],
                 ["consume", "cmd-o", "--from-beginning", *at]):
        with open("/dev/full", "w") as full:
            r = subprocess.run([MOLDAU, *args], stdout=full, stderr=subprocess.PIPE, text=True, timeout=scaled(30))
        assert r.returncode == 1 and "could not be written" in r.stderr, (args, r)
        r = subprocess.run([MOLDAU, *args], stderr=subprocess.PIPE, text=True,
                           timeout=scaled(30), preexec_fn=lambda: os.close(1))
        assert r.returncode == 1 and "could not be written" in r.stderr, (args, r)


def topic_lines(cluster, topic):
    return cluster.moldau("consume", topic, "--from-beginning", "--exit-at-end").stdout.splitlines()


def producer(cluster, topic, stdin=subprocess.PIPE, *more):
    return subprocess.Popen([MOLDAU, "produce", topic, *more, "--bootstrap", cluster.bootstrap], stdin=stdin,
                            stderr=subprocess.PIPE)


def test_input_that_cannot_be_read_is_told(cluster, tmp_path):
    cluster.moldau("topics", "create", "cmd-i", "--partitions", "1")
    fd = os.open(tmp_path, os.O_RDONLY)
    p = producer(cluster, "cmd-i", fd)
    os.close(fd)
    assert b"cannot read the standard input" in p.communicate(timeout=scaled(30))[1] and p.returncode == 1


def test_lines_are_sent_when_the_input_pauses(cluster):
    cluster.moldau("topics", "create", "cmd-p", "--partitions", "3")
    p = producer(cluster, "cmd-p")
    for i in range(4):
        p.stdin.write(b"line %d\n" % i)
        p.stdin.flush()
        wait_for("the line is in the topic", lambda: len(topic_lines(cluster, "cmd-p")) == i + 1)
    p.stdin.write(b"half a li")
    p.stdin.flush()
    wait_for("it was read", lambda: fcntl.ioctl(p.stdin, termios.FIONREAD, b"\1\0\0\0") == bytes(4))
    p.send_signal(signal.SIGINT)
    assert p.wait(10) == -signal.SIGINT and b"sent 4 records in 4 batches" in p.stderr.read()
    assert sorted(topic_lines(cluster, "cmd-p")) == [f"line {i}" for i in range(4)]
    rows = cluster.moldau("consume", "cmd-p", "--from-beginning", "--exit-at-end", "--output", "json").stdout.splitlines()
    assert {json.loads(x)["partition"] for x in rows} == {0, 1, 2}, "one partition got them all"


def test_a_consumer_goes_on_after_its_broker_was_away():
    c = Cluster()
    c.start()
    c.moldau("topics", "create", "t")
    p = subprocess.Popen([MOLDAU, "consume", "t", "--from-beginning", "--count", "3", "--bootstrap", c.bootstrap],
                         stdout=subprocess.PIPE, text=True)
    c.moldau("produce", "t", stdin="one\n")
    assert p.stdout.readline() == "one\n"
    for pid in c.roles()["worker"]:     # one of them has its connection
        os.kill(pid, signal.SIGKILL)
    c.kills["worker"] = 2
    c.moldau("produce", "t", stdin="two\n")
    assert p.stdout.readline() == "two\n"
    c.stop()
    c.start()
    c.moldau("produce", "t", stdin="three\n")
    assert p.communicate(timeout=scaled(30))[0] == "three\n" and p.returncode == 0
    c.finish()


def test_a_producer_goes_on_after_its_broker_was_away():
    """And what the broker had taken before it died is not there twice."""
    c = Cluster()
    c.start()
    c.moldau("topics", "create", "t", "--partitions", "1")
    p = producer(c, "t", subprocess.PIPE, "--batch", "10")
    sent = 0

    def send(lines):
        nonlocal sent
        p.stdin.write(b"".join(b"%d\n" % i for i in range(sent, sent + lines)))
        p.stdin.flush()
        sent += lines
    for _ in range(6):
        send(10000)                     # a pipe holds less: it is at work now
        c.kill9("worker")               # the oldest; one of them has the connection
    wait_for("the last one is replaced", lambda: c.restarts()["worker"] == c.kills["worker"])
    c.stop()
    send(10)
    c.start()
    said = p.communicate(timeout=scaled(60))[1].decode()
    assert p.returncode == 0 and f"sent {sent} records" in said, said
    assert topic_lines(c, "t") == [str(i) for i in range(sent)]
    c.finish()


def test_a_producer_outlives_a_connection_that_was_idle():
    c = Cluster("--set", "connections.max.idle.ms=100")
    c.start()
    c.moldau("topics", "create", "t")
    p = producer(c, "t")
    for line in (b"one\n", b"two\n"):
        p.stdin.write(line)
        p.stdin.flush()
        wait_for("the line is in the topic", lambda: line.decode().strip() in topic_lines(c, "t"))
        wait_for("the broker hung up", lambda: f":{c.port:04X} 08 " in open("/proc/net/tcp").read(), 30)     # CLOSE_WAIT
    p.stdin.close()
    assert p.wait(10) == 0
    c.finish()


def test_what_was_read_is_sent_before_an_interrupt_ends_it(cluster, tmp_path):
    cluster.moldau("topics", "create", "cmd-y", "--partitions", "2")
    line = b"x" * 99 + b"\n"
    (tmp_path / "lines").write_bytes(line * 300000)
    with open(tmp_path / "lines", "rb") as f:
        def read():                     # the offset is one for both of us
            return os.lseek(f.fileno(), 0, os.SEEK_CUR)
        p = producer(cluster, "cmd-y", f, "--batch", "100")
        wait_for("it reads", read)
        p.send_signal(signal.SIGTERM)
        said = p.communicate(timeout=scaled(30))[1].decode()
        sent = read() // len(line)
    assert p.returncode == -signal.SIGTERM and f"sent {sent} records" in said
    assert len(topic_lines(cluster, "cmd-y")) == sent


def partition_asked_for(partitions, *command, stdin=b""):
    """Of a broker that says that topic t has so many partitions: the one that the command wants something of."""
    def frame(conn):
        return conn.recv(int.from_bytes(conn.recv(4, socket.MSG_WAITALL), "big"), socket.MSG_WAITALL)

    def answer(conn, *fields):
        body = frame(conn)[4:8] + b"".join(fields)              # the correlation id
        conn.sendall(len(body).to_bytes(4, "big") + body)
    with socket.create_server(("127.0.0.1", 0)) as s:
        s.settimeout(scaled(10))
        port = s.getsockname()[1]
        p = subprocess.Popen([MOLDAU, *command, "--timeout", "1", "--bootstrap", f"127.0.0.1:{port}"], stdin=subprocess.PIPE)
        p.stdin.write(stdin)
        p.stdin.close()
        with s.accept()[0] as boot:
            versions = struct.pack(">hi9h", 0, 3, 0, 3, 3, 1, 0, 0, 3, 4, 4)            # Produce 3, Fetch 0, Metadata 4
            answer(boot, versions)
            answer(boot, struct.pack(">iiih9sihhiihh1s?i", 0, 1, 1, 9, b"127.0.0.1", port, -1, -1, 1, 1, 0, 1, b"t", False, partitions),
                   *(struct.pack(">hiiii", 0, i, 1, 0, 0) for i in range(partitions)))
            with s.accept()[0] as leader:
                answer(leader, versions)
                asked = frame(leader)
        p.wait(scaled(30))
    return int.from_bytes(asked.split(b"\0\1t\0\0\0\1", 1)[1][:4], "big")


def test_more_than_a_thousand_partitions():
    from kafka.partitioner.default import murmur2
    n = 1500
    assert partition_asked_for(n, "consume", "t", "--partition", "1499", "--offset", "0") == 1499
    assert partition_asked_for(n, "produce", "t", "--partition", "1499", stdin=b"x\n") == 1499
    key = next(k for k in (b"%d" % i for i in range(n)) if (murmur2(k) & 0x7fffffff) % n > 1024)
    assert partition_asked_for(n, "produce", "t", "--key-separator", "=", stdin=key + b"=x\n") == (murmur2(key) & 0x7fffffff) % n


def test_names_and_values_of_any_bytes_are_valid_json(cluster):
    import kafka
    cluster.moldau("topics", "create", "cmd-j", "--partitions", "1")
    c = kafka.KafkaConsumer(bootstrap_servers=cluster.bootstrap, group_id='a"b', enable_auto_commit=False)
    c.assign([kafka.TopicPartition("cmd-j", 0)])
    c.commit({kafka.TopicPartition("cmd-j", 0): kafka.OffsetAndMetadata(0, "")})
    c.close()
    assert json.loads(cluster.moldau("groups", "delete", 'a"b', "--output", "json").stdout) == {"deleted": 'a"b'}

    with open(os.path.join(cluster.data, "quorum.port")) as f:
        at = ["--quorum", "127.0.0.1:" + f.read().strip()]

    def quorum(*args):
        r = subprocess.run([MOLDAU, "quorum", *args, *at], capture_output=True, timeout=scaled(60))
        assert r.returncode == 0, r
        return r.stdout
    quorum("set", "/cmd", "x", "--create")
    quorum("set", "/cmd/value", b"\xa3\xff\xfe\xfd", "--create")       # a msgpack string that is no UTF-8
    quorum("set", b"/cmd/\xff", "x", "--create")
    v = json.loads(quorum("get", "/cmd/value", "--output", "json"))
    assert (v["form"], v["value"]) == ("hex", "a3fffefd")
    assert quorum("get", "/cmd/value") == b"a3fffefd\n"
    rows = json.loads(quorum("ls", "/cmd", "--output", "json"))
    assert [x.get("path") or bytes.fromhex(x["path_hex"]) for x in rows] == ["/cmd/value", b"/cmd/\xff"]
    watch = subprocess.Popen([MOLDAU, "quorum", "watch", "/cmd", "--count", "1", "--output", "json", *at], stdout=subprocess.PIPE)
    assert [json.loads(watch.stdout.readline())["event"] for _ in range(3)] == ["is"] * 3
    quorum("delete", b"/cmd/\xff")
    last = json.loads(watch.stdout.readline())
    assert (last["event"], last["path_hex"]) == ("deleted", b"/cmd/\xff".hex()) and watch.wait(10) == 0


def test_a_wrong_advertised_address_is_named():
    port = free_port()
    c = Cluster("--set", f"advertised.listeners=PLAINTEXT://127.0.0.1:{port}").start()
    c.moldau("topics", "create", "t")
    for args in ["produce", "t"], ["consume", "t"], ["groups", "list"]:
        r = c.moldau(*args, "--timeout", "3", stdin="x\n", check=False)
        assert r.returncode == 3, r
        assert f"broker 1 at 127.0.0.1:{port} cannot be reached; see advertised.listeners" in r.stderr
    c.finish()


def complete(cluster, *words):
    at = " ".join(f"'{w}'" for w in words)
    script = f"""shopt -s progcomp; compopt() {{ echo FILES; }}; source {TOOLS}/moldau.bash
        COMP_WORDS=(moldau {at}); COMP_CWORD={len(words)}; _moldau; printf '%s\\n' "${{COMPREPLY[@]}}" """
    env = {**os.environ, "PATH": BUILD + ":" + os.environ["PATH"], "MOLDAU_BOOTSTRAP": cluster.bootstrap}
    r = subprocess.run(["bash", "-c", script], capture_output=True, text=True, env=env, timeout=scaled(60))
    assert r.stderr == "", r.stderr
    return r.stdout.split()


def test_completion(cluster):
    cluster.moldau("topics", "create", "cmd-c", "--partitions", "1")
    assert complete(cluster, "to") == ["topics", "top"]
    assert complete(cluster, "clients", "") == ["list", "refusals"]
    assert complete(cluster, "top", "--sort", "e") == ["errors"]
    assert complete(cluster, "topics", "de") == ["describe", "delete", "delete-records"]
    assert complete(cluster, "topics", "create", "--par") == ["--partitions"]
    assert "cmd-c" in complete(cluster, "topics", "describe", "cmd")
    assert complete(cluster, "consume", "cmd-c") == ["cmd-c"]
    assert complete(cluster, "topics", "list", "--output", "j") == ["json"]
    assert complete(cluster, "dev", "--zoo") == ["--zookeeper-port"]
    assert complete(cluster, "log", "") == ["dump", "repair"]
    assert complete(cluster, "log", "dump", "x") == ["FILES"]
    other = f"127.0.0.1:{free_port()}"          # nobody is there: nothing of the default cluster is offered
    assert complete(cluster, "topics", "delete", "--bootstrap", other, "cmd") == []


def test_completion_does_not_run_what_a_name_says(cluster, tmp_path):
    """Any client may make a group of any name."""
    import kafka
    cluster.moldau("topics", "create", "cmd-g", "--partitions", "1")
    trap = f"$(touch {tmp_path}/run)"
    c = kafka.KafkaConsumer(bootstrap_servers=cluster.bootstrap, group_id=trap, enable_auto_commit=False)
    c.assign([kafka.TopicPartition("cmd-g", 0)])
    c.commit({kafka.TopicPartition("cmd-g", 0): kafka.OffsetAndMetadata(0, "")})
    c.close()
    assert complete(cluster, "groups", "describe", "")
    assert os.listdir(tmp_path) == []


def test_the_first_steps_that_dev_prints_work(cluster):
    with open(cluster.log.name) as f:
        steps = [x.strip() for x in f if x.startswith("    ")]
    assert len(steps) == 3
    for _ in range(2):                  # they are printed at each start
        r = subprocess.run(["sh", "-ec", "\n".join(steps)], capture_output=True, text=True, timeout=scaled(60))
        assert r.returncode == 0 and r.stdout.endswith("hello, world\n"), (steps, r)


def test_a_folder_in_a_folder_is_made():
    c = Cluster(folder="a/b/data")
    c.start()
    c.finish()


def test_a_port_in_use_leaves_nothing_behind(cluster, tmp_path):
    def run_folders():
        return set(glob.glob(f"/dev/shm/moldau-{os.getuid()}-*"))
    before = run_folders()
    os.mkdir(tmp_path / "old")
    for folder in "new/data", "old":
        r = moldau("dev", "--dir", str(tmp_path / folder), "--port", str(cluster.port))
        assert r.returncode == 1 and "the port is in use" in r.stderr and "--port" in r.stderr, r
    assert os.listdir(tmp_path) == ["old"]
    # those of others are empty for a moment only
    wait_for("no run folder stays", lambda: all(glob.glob(x + "/*") for x in run_folders() - before))
    r = moldau("dev", "--dir", cluster.data, "--port", str(cluster.port))
    assert r.returncode == 1 and "in use by another moldau dev" in r.stderr, r


def test_a_listener_on_all_addresses_fits_to_the_port(cluster, tmp_path):
    for host in "", "0.0.0.0", "[::]":
        r = moldau("dev", "--dir", str(tmp_path / "data"), "--port", str(cluster.port), "--set", f"listeners=PLAINTEXT://{host}:{cluster.port}")
        assert "the port is in use" in r.stderr, r


def test_the_port_of_the_quorum_is_not_one_that_the_user_gave(tmp_path):
    for port in (9092, 9093):
        with socket.socket() as s:
            s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                s.bind(("127.0.0.1", port))
            except OSError:
                pytest.skip(f"port {port} is in use: ./quickstart may be running")
    for args in (["--zookeeper-port", "9093"], ["--quorum", "3", "--zookeeper-port", "9092"]):
        p = subprocess.Popen([MOLDAU, "dev", "--no-broker", "--dir", str(tmp_path / str(len(args))), *args], stdout=subprocess.PIPE)
        assert select.select([p.stdout], [], [], 30)[0], "not ready"
        assert p.stdout.readline().startswith(b"ready ")
        p.terminate()
        assert p.wait(30) == 0


def dev(tmp_path, **how):
    p = subprocess.Popen([MOLDAU, "dev", "--no-broker", "--port", str(free_port()), "--dir", str(tmp_path / "data")],
                         stdout=subprocess.PIPE, **how)
    assert select.select([p.stdout], [], [], 30)[0] and p.stdout.readline().startswith(b"ready ")
    return p


def test_a_closed_terminal_ends_it_unless_it_was_told_not_to(tmp_path):
    p = dev(tmp_path, preexec_fn=lambda: signal.signal(signal.SIGHUP, signal.SIG_DFL))
    p.send_signal(signal.SIGHUP)
    assert p.wait(30) == 0
    p = dev(tmp_path, preexec_fn=lambda: signal.signal(signal.SIGHUP, signal.SIG_IGN))      # nohup
    p.send_signal(signal.SIGHUP)
    with pytest.raises(subprocess.TimeoutExpired):
        p.wait(0.5)
    p.terminate()
    assert p.wait(30) == 0


def test_a_run_folder_that_others_can_write_to_is_refused(tmp_path):
    """Its name can be computed by anyone, in a folder where anyone may make one."""
    c = Cluster().start()
    run = re.search(r"run\.dir=(\S+)", " ".join(children(c.proc.pid).values())).group(1)
    c.stop()
    victim = tmp_path / "victim"
    victim.write_text("precious\n")
    assert not os.path.exists(run)
    os.mkdir(run)
    os.chmod(run, 0o777)
    os.symlink(victim, f"{run}/quorum.restarts")
    r = moldau("dev", "--dir", c.data, "--port", str(c.port))
    assert r.returncode == 1 and run in r.stderr and "nobody else can write to" in r.stderr, r
    assert victim.read_text() == "precious\n"
    r = subprocess.run([os.path.join(BUILD, "moldau-broker"), "--set", "node.id=1", "--set", f"log.dirs={c.data}/broker",
                        "--set", f"run.dir={run}"], capture_output=True, text=True, timeout=scaled(30))
    assert r.returncode == 1 and run in r.stderr and "nobody else can write to" in r.stderr, r
    os.remove(f"{run}/quorum.restarts")
    os.rmdir(run)
    c.finish()


def test_a_setting_that_needs_a_restart_is_refused_with_the_ways_to_change_it(cluster):
    r = cluster.moldau("configs", "set", "--broker-defaults", "group.stall.warning.ms=10000", check=False)
    assert r.returncode == 1 and "moldau hosts update --set" in r.stderr, r


def test_a_restore_without_a_store_says_that_there_is_no_backup():
    c = Cluster("--set", "remote.log.storage.system.enable=false").start()
    try:
        r = c.moldau("topics", "restore", "orders", "--at", "1h", check=False)
        assert r.returncode == 1 and "no backup store, and so no backup" in r.stderr, r
        assert "moldau clusters set-backup" in c.moldau("backup", "status", check=False).stdout
    finally:
        c.finish()
