"""File systems that a cluster's folder may lie on, and one that is full."""
import glob
import os
import signal
import subprocess
import threading
import time

import pytest

from harness import health
from harness.cluster import BUILD, Cluster, wait_for
from harness.full_disk import fill
from harness.procs import Pair, metadata
from harness.tiered.tiered_cluster import TieredCluster
from harness.tiered.tiered_topic import TieredTopic
from harness.timing import scaled

ck = pytest.importorskip("confluent_kafka")


@pytest.fixture
def mounted(tmp_path):
    """mounted(type, options) -> folder; skips where nobody may mount."""
    done = []

    def mount(kind, options, source=None):
        at = tmp_path / "mounted"
        at.mkdir()
        r = subprocess.run(["mount", "-t", kind, "-o", options, source or kind, str(at)], capture_output=True, text=True)
        if r.returncode != 0:
            pytest.skip(f"no {kind} can be mounted here: {r.stderr.strip()}")
        done.append(at)
        return at

    yield mount
    for at in done:
        subprocess.run(["umount", "-l", str(at)], check=True)


def test_records_on_an_overlay_reach_consumers(tmp_path, mounted):
    """The root of a container is one: what it has in the page cache is counted for other files."""
    for d in ("lower", "upper", "work"):
        (tmp_path / d).mkdir()
    at = mounted("overlay", f"lowerdir={tmp_path}/lower,upperdir={tmp_path}/upper,workdir={tmp_path}/work")
    c = Cluster(folder=str(at / "data"))
    c.start()
    c.moldau("topics", "create", "t")
    c.moldau("produce", "t", stdin="".join(f"{i}\n" for i in range(1000)))
    r = c.moldau("consume", "t", "--from-beginning", "--count", "1000")
    assert r.stdout.split() == [str(i) for i in range(1000)]
    c.finish()


def test_a_cluster_on_a_full_disk_starts_and_deletes_topics(mounted):
    at = mounted("tmpfs", "size=80m")
    c = Cluster(folder=str(at / "data"))
    c.start()
    c.moldau("topics", "create", "t")
    c.moldau("produce", "t", stdin=("x" * 1000 + "\n") * 10000)
    c.stop()
    room = os.statvfs(at)
    with open(at / "other", "wb") as f:		# 4 MiB stay: less than the quorum takes new nodes for
        os.posix_fallocate(f.fileno(), 0, room.f_bavail * room.f_frsize - (4 << 20))
    c.start()
    health.wait_for_problem(c, "quorum_disk_full")
    refused = c.moldau("topics", "create", "u", check=False)
    assert refused.returncode == 1 and "full" in refused.stderr
    c.moldau("topics", "delete", "t")
    wait_for("the room of the topic", lambda: os.statvfs(at).f_bavail * room.f_frsize > 12 << 20)
    os.unlink(at / "other")
    wait_for("new topics", lambda: c.moldau("topics", "create", "u", check=False).returncode == 0)
    c.finish()


def test_a_full_disk_refuses_records_while_reads_and_retention_go_on(mounted):
    """confluent_kafka is told KAFKA_STORAGE_ERROR; when retention has made room, the same producer goes on."""
    at = mounted("tmpfs", "size=80m")
    pair = Pair(f"log.dirs={at}/broker", "log.retention.check.interval.ms=500")
    try:
        pair.start()
        pair.moldau("topics", "create", "t", "--config", "segment.bytes=1048576")
        told, offsets = [], []
        producer = ck.Producer({"bootstrap.servers": f"127.0.0.1:{pair.port}", "retries": 0})

        def produce():
            def done(err, msg):
                told.append(err.code()) if err else offsets.append(msg.offset())
            producer.produce("t", b"x" * 10000, callback=done)
            producer.flush(20)
            return told
        for _ in range(1000):
            assert not produce()
        wait_for("no room is left in the last segment either", lambda: fill(at) and produce(), 120)
        assert set(told) == {ck.KafkaError.KAFKA_STORAGE_ERROR}
        health.wait_for_problem(pair, "disk_full")
        n = len(offsets)
        assert len(pair.moldau("consume", "t", "--from-beginning", "--count", str(n)).split()) == n
        pair.moldau("topics", "alter", "t", "--config", "retention.bytes=1048576")
        wait_for("retention made room", lambda: produce() and len(offsets) > n)
        assert offsets == list(range(len(offsets)))
    finally:
        pair.finish()


def test_a_full_disk_keeps_the_room_that_compaction_needs(mounted):
    """A compacted topic fills the disk while its compaction is held back. It then shrinks without any help."""
    at = mounted("tmpfs", "size=160m")
    pair = Pair(f"log.dirs={at}/broker", "log.cleaner.backoff.ms=100")
    try:
        pair.start()
        pair.moldau("topics", "create", "t", "--config", "cleanup.policy=compact", "--config", "segment.bytes=2097152",
                    "--config", "min.cleanable.dirty.ratio=1")
        producer = ck.Producer({"bootstrap.servers": f"127.0.0.1:{pair.port}", "retries": 0, "linger.ms": 0})
        value, acknowledged = os.urandom(100_000), {}

        def free_bytes():
            return os.statvfs(at).f_bavail * os.statvfs(at).f_frsize

        def produce(number):
            results = []
            producer.produce("t", b"%d " % number + value, b"%d" % (number % 10), callback=lambda e, _: results.append(e))
            assert producer.flush(scaled(20)) == 0
            if not results[0]:
                acknowledged[number % 10] = number
            return results[0]

        number = 0
        while not (error := produce(number)):
            number += 1
            if free_bytes() < 14 << 20:     # the broker looks at its free space twice a second
                time.sleep(scaled(0.05))
        assert error.code() == ck.KafkaError.KAFKA_STORAGE_ERROR
        assert free_bytes() > 4 << 20
        health.wait_for_problem(pair, "disk_full")

        pair.moldau("topics", "alter", "t", "--config", "min.cleanable.dirty.ratio=0.5")
        wait_for("compaction has made room", lambda: not produce(number))
        assert "no room to compact" not in pair.log()
        consumer = ck.Consumer({"bootstrap.servers": f"127.0.0.1:{pair.port}", "group.id": "none",
                                "enable.partition.eof": True})
        consumer.assign([ck.TopicPartition("t", 0, 0)])
        found = {}
        while not (message := consumer.poll(scaled(30))).error():
            found[int(message.key())] = int(message.value().split(b" ")[0])
        consumer.close()
        assert found == acknowledged
    finally:
        pair.finish()


def test_a_broker_starts_on_a_disk_without_any_room(mounted):
    """So that records can be read, and topics be deleted."""
    at = mounted("tmpfs", "size=80m")
    pair = Pair(f"log.dirs={at}/broker")
    try:
        pair.start()
        pair.moldau("topics", "create", "t")
        pair.moldau("topics", "create", "u")
        pair.end(pair.broker)
        fill(at)
        pair.start_broker()
        pair.moldau("topics", "delete", "u")
        wait_for("the room of the topic", lambda: os.statvfs(at).f_bavail > 0)
        wait_for("the other serves", lambda: pair.metrics()["kafka_server_replicamanager_partitioncount"] == 1)
    finally:
        pair.finish()


def test_deaths_while_the_run_folder_is_full(mounted):
    """Others use a tmpfs too. What dies is replaced, and nobody else ends for it."""
    at = mounted("tmpfs", "size=64m")
    pair = Pair(f"run.dir={at}/run")
    try:
        pair.start()
        pair.moldau("topics", "create", "t")
        other = fill(at)
        ready = pair.log().count('role=agent-0 msg="ready"')
        for role in "agent", "storage", "groups", "worker":
            old = pair.pids(role)
            os.kill(old[0], signal.SIGKILL)
            wait_for("another " + role, lambda: len(pair.pids(role)) == len(old) and old[0] not in pair.pids(role))
            wait_for("clients are served", lambda: metadata(pair.port))
        os.unlink(other)
        wait_for("the agent serves", lambda: pair.log().count('role=agent-0 msg="ready"') > ready)
        pair.moldau("topics", "create", "u")
        assert pair.log().count("a process ended and is replaced") == 4, pair.log()
    finally:
        pair.finish()


def test_a_killed_broker_starts_where_the_run_folder_is_full(mounted):
    at = mounted("tmpfs", "size=64m")
    pair = Pair(f"run.dir={at}/run")
    try:
        pair.start()
        pair.moldau("topics", "create", "t")
        (at / "room").write_bytes(bytes(32768))
        fill(at)
        (at / "room").unlink()		# for the next cluster image; new pages would take megabytes
        pages = open(at / "run/pages", "rb")		# as a child does that dies later
        pair.kill_broker()
        threading.Timer(0.3, pages.close).start()
        pair.start_broker()
        assert "the broker was killed before" in pair.log(True)
        assert pair.moldau("topics", "describe", "t")
    finally:
        pair.finish()


def test_a_disk_that_stands_still_costs_no_process(mounted, tmp_path):
    """Killed, they would lose their clients, and the next ones would wait for the same disk."""
    image = tmp_path / "disk"
    with open(image, "wb") as f:
        f.truncate(256 << 20)
    subprocess.run(["/sbin/mkfs.ext4", "-q", str(image)], check=True)
    at = mounted("ext4", "loop", str(image))
    pair = Pair(f"log.dirs={at}/broker", "process.hang.timeout.ms=1000")
    frozen = False
    try:
        pair.start()
        pair.moldau("topics", "create", "t", "--partitions", "1")
        before = pair.pids()
        frozen = subprocess.run(["/sbin/fsfreeze", "-f", str(at)]).returncode == 0
        if not frozen:
            pytest.skip("no file system can be frozen here")
        producer = subprocess.Popen([os.path.join(BUILD, "moldau"), "produce", "t", "--bootstrap", f"127.0.0.1:{pair.port}"],
                                    stdin=subprocess.PIPE)
        producer.stdin.write(b"x\n")
        producer.stdin.close()
        wait_for("it is told", lambda: "blocked by a disk" in pair.log())
        told = time.monotonic()
        wait_for("three times as long as others may take", lambda: time.monotonic() > told + 3)
        subprocess.run(["/sbin/fsfreeze", "-u", str(at)], check=True)
        frozen = False
        assert producer.wait(30) == 0
        assert pair.pids() == before and pair.metrics()["moldau_process_hangs_total"] == 0
    finally:
        if frozen:
            subprocess.run(["/sbin/fsfreeze", "-u", str(at)], check=True)
        pair.finish()


def test_a_quorum_that_cannot_write_says_why(mounted):
    """A file system that had an error is read-only after the next mount."""
    at = mounted("tmpfs", "size=64m")
    pair = Pair()
    command = [os.path.join(BUILD, "moldau-quorum"), "--data-dir", f"{at}/quorum", "--listen", f"127.0.0.1:{pair.quorum_port}"]
    pair.quorum = subprocess.Popen(command, stderr=subprocess.DEVNULL)
    wait_for("it serves", lambda: pair.q("get", "/").startswith("/"))
    pair.end(pair.quorum)
    subprocess.run(["mount", "-o", "remount,ro", str(at)], check=True)
    r = subprocess.run(command, capture_output=True, text=True, timeout=scaled(30))
    assert r.returncode == 1 and f"{at}/quorum: Read-only file system" in r.stderr, r.stderr
    pair.finish()


def test_tiered_records_are_read_while_the_disk_is_full(mounted):
    at = mounted("tmpfs", "size=200m")
    cluster = TieredCluster(settings={"log.dirs": f"{at}/broker"})
    broker = cluster.brokers[1]
    broker.log_dir = f"{at}/broker"
    try:
        topic = TieredTopic(cluster.start()).produce(2500).wait_offloaded()     # more than the cache has in memory
        fill(at)
        topic.assert_whole()
        assert "cached in memory" in broker.log()
        assert broker.metrics()["kafka_server_brokertopicmetrics_remotefetcherrors_total"] == 0
        broker.stop()
        assert not glob.glob(f"{broker.run_dir}/tier-cache-*")
    finally:
        cluster.finish()
