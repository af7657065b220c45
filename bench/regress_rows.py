"""The rows of bench/regress. Each starts a cluster of the given build, loads it, and returns its figures."""
import contextlib
import functools
import json
import os
import re
import signal
import socket
import ssl
import statistics
import struct
import subprocess
import sys
import threading
import time
import urllib.request
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

from harness.cluster import free_port
from confluent_kafka import Consumer, KafkaError, TopicPartition
from kafka.record.default_records import DefaultRecordBatchBuilder
from harness.kafka_schema import Connection
from kafka_tools import Figures, KafkaTools
from load_client import build_load_client
from probe import run_bare_loop
from harness.replicated import ReplicatedCluster
from harness.secured import Authority
from systems import Moldau, System, progress
from volumes import VolumeType

HERE = os.path.dirname(os.path.abspath(__file__))
TOPIC = "load"
LARGE_BYTES, LARGE_CONNECTIONS, LARGE_S = 1_000_000, 4, 4
# Both builds are offered the same 1.6 GB a second. Without a limit, the faster build would reach the disk's backlog
# limit sooner and wait there longer, and its p99 would count as worse.
LARGE_INTERVAL_MS = 2.5
BULK_PARTITIONS, BULK_RECORDS = 100, 300
COMMITS = 3000
TLS_BYTES, TLS_REQUESTS = 64 << 10, 4000


@functools.cache
def encode_batch(value_bytes: int) -> bytes:
    builder = DefaultRecordBatchBuilder(2, 0, False, -1, -1, -1, 2 * value_bytes + 100)
    builder.append(0, None, None, os.urandom(value_bytes), [])
    return bytes(builder.build())


def encode_produce(topic: str, partition: int, acks: int, value_bytes: int) -> bytes:
    """A frame of version 7 with one record. It is made once, so that the client takes little of the machine."""
    batch = encode_batch(value_bytes)
    body = struct.pack(f">hhihhhiih{len(topic)}siii", 0, 7, 0, 0, -1, acks, 60_000, 1, len(topic), topic.encode(), 1,
                       partition, len(batch))
    return struct.pack(">i", len(body) + len(batch)) + body + batch


def time_produce(connection: Connection, frame: bytes) -> float:
    """Milliseconds until the response."""
    connection.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    began = time.monotonic()
    connection.socket.sendall(frame)
    error = struct.unpack(">h", connection.receive_frame()[-30:-28])[0]
    if error != 0:
        raise RuntimeError(f"a Produce failed with error {error}")
    return (time.monotonic() - began) * 1000


def percentile(values: list[float], share: float) -> float:
    return sorted(values)[int(share * (len(values) - 1))]


def describe_stages(system: Moldau) -> str:
    """The mean of each stage, and the bucket that has its 99th percentile."""
    buckets: dict[str, Counter[float]] = defaultdict(Counter)
    sums: dict[str, float] = defaultdict(float)
    for broker in system.brokers:
        with urllib.request.urlopen(f"http://127.0.0.{broker}:{system.metrics_port}/metrics") as response:
            page = response.read().decode()
        for stage, bound, count in re.findall(r'stage_seconds_bucket{stage="(\w+)",le="(.+)"} (\d+)', page):
            buckets[stage][float(bound)] += int(count)
        for stage, seconds in re.findall(r'stage_seconds_sum{stage="(\w+)"} (.+)', page):
            sums[stage] += float(seconds)
    return ", ".join(f"{stage} {1000 * sums[stage] / total:.2f} "
                     f"(≤{1000 * min(bound for bound, count in counts.items() if count >= 0.99 * total):g})"
                     for stage, counts in buckets.items() if (total := max(counts.values())) > 0)


class Rows:
    def __init__(self, own_build: str, directory: str | None, shows_stages: bool,
                 volume_type: VolumeType | None) -> None:
        self.directory, self.shows_stages, self.volume_type = directory, shows_stages, volume_type
        self.tools = KafkaTools(own_build)
        # Java's optimizing compiler takes a third of two cores for longer than a pass, and would decide the p99.
        self.tools.java.insert(1, "-XX:TieredStopAtLevel=1")
        self.programs = os.path.join(own_build, "bench")
        build_load_client(self.programs)
        subprocess.run(["javac", "-nowarn", "-cp", self.tools.class_path, "-d", self.programs,
                        f"{HERE}/TransactionLoad.java"], check=True)

    @contextlib.contextmanager
    def cluster(self, build: str, partitions: int, brokers: int = 3,
                configs: dict[str, str] | None = None) -> Iterator[System]:
        system = Moldau(self.directory, build, brokers)
        try:
            system.mount_volumes(self.volume_type)
            system.start()
            system.create_topics([TOPIC], partitions, {"min.insync.replicas": str(min(2, brokers)), **(configs or {})})
            system.wait_healthy(partitions)
            os.sync()
            yield system
            if self.shows_stages and (stages := describe_stages(system)):
                progress(f"    ms, mean (p99): {stages}")
        finally:
            system.remove()

    def end_to_end(self, build: str) -> Figures:
        with self.cluster(build, 1) as system:
            return self.tools.end_to_end(system.bootstrap, TOPIC, 2500)

    def steady(self, build: str) -> Figures:
        """The bare loop's figures leave out the first 6 s, in which the producer is still warming up."""
        with self.cluster(build, 100) as system, run_bare_loop(system.dir) as bare:
            end_of_warm_up = threading.Timer(6, bare.take_ms)
            end_of_warm_up.start()
            figures = self.tools.produce(system.bootstrap, TOPIC, 10_000, 60_000, 40_000)
            end_of_warm_up.join()
            return {key: figures[key] for key in ("p99_ms", "p999_ms")} | bare.take_bare_figures()

    def keyed(self, build: str) -> Figures:
        with self.cluster(build, 200) as system:
            figures = self.tools.produce(system.bootstrap, TOPIC, 5000, 25_000, 30_000, has_keys=True)
        return {"p99_ms": figures["p99_ms"]}

    def saturated(self, build: str) -> Figures:
        with self.cluster(build, 12) as system:
            return {"mb_per_s": self.tools.produce(system.bootstrap, TOPIC, -1, 100_000, 150_000)["mb_per_s"]}

    def librdkafka(self, build: str, partitions: int) -> Figures:
        with self.cluster(build, partitions) as system:
            output = subprocess.run([f"{self.programs}/versus-kafka-load", system.bootstrap, TOPIC, "10000", "1", "3",
                                     "1"], capture_output=True, text=True, start_new_session=True, check=True).stdout
        result = json.loads(output.splitlines()[-1])
        if result["missing"] or result["wrong"]:
            raise RuntimeError("{missing} records are missing, and {wrong} wrong".format(**result))
        return {key: result[key] for key in ("p50_ms", "p99_ms")}

    def large(self, build: str) -> Figures:
        def send(partition: int) -> list[float]:
            frame, waits = encode_produce(TOPIC, partition, -1, LARGE_BYTES), []
            with Connection(system.bootstrap) as connection:
                until = time.monotonic() + LARGE_S
                while time.monotonic() < until:
                    waits.append(time_produce(connection, frame))
                    time.sleep(max(0, LARGE_INTERVAL_MS - waits[-1]) / 1000)
            return waits

        with self.cluster(build, LARGE_CONNECTIONS, 1, {"durability": "replicated"}) as system, \
                ThreadPoolExecutor(LARGE_CONNECTIONS) as pool:
            waits = [wait for own in pool.map(send, range(LARGE_CONNECTIONS)) for wait in own]
        return {"p99_ms": percentile(waits, 0.99), "longest_ms": max(waits)}

    def beside_bulk(self, build: str) -> Figures:
        def write_in_bulk(broker: int) -> None:
            frames = [encode_produce(TOPIC, p, 1, 900_000) for p, leader in enumerate(leaders) if leader == broker]
            ready.wait()
            with Connection(f"127.0.0.{broker}:{system.port}", timeout=300) as connection:
                for n in range(BULK_RECORDS // len(system.brokers)):
                    time_produce(connection, frames[n % len(frames)])

        with self.cluster(build, BULK_PARTITIONS) as system, ThreadPoolExecutor(len(system.brokers)) as pool:
            leaders = [leader for leader, _ in system.metadata(1, [TOPIC])[1]]
            system.create_topics(["small"], 1)
            system.wait_healthy(BULK_PARTITIONS + 1)
            ready = threading.Barrier(len(system.brokers) + 1, timeout=120)
            frame, waits = encode_produce("small", 0, -1, 1), []
            writers = [pool.submit(write_in_bulk, broker) for broker in system.brokers]
            with Connection(f"127.0.0.{system.metadata(1, ['small'])[1][0][0]}:{system.port}") as connection:
                time_produce(connection, frame)
                ready.wait()
                until = time.monotonic() + 1
                while time.monotonic() < until:     # and a second more, for the last syncs
                    waits.append(time_produce(connection, frame))
                    time.sleep(0.02)
                    until = until if all(writer.done() for writer in writers) else time.monotonic() + 1
            for writer in writers:
                writer.result()
        return {"mean_ms": statistics.mean(waits), "longest_ms": max(waits)}

    def transactions(self, build: str) -> Figures:
        with self.cluster(build, 12) as system:
            return self.tools.run(["-cp", f"{self.programs}:{self.tools.class_path}", "TransactionLoad",
                                   system.bootstrap, TOPIC, "1", "2"], r"(?m)^(?P<per_s>\d+) \d+$")

    def commits(self, build: str) -> Figures:
        with self.cluster(build, 1) as system:
            results: list[KafkaError | None] = []
            consumer = Consumer({"bootstrap.servers": system.bootstrap, "group.id": "commits",
                                 "enable.auto.commit": False, "on_commit": lambda error, _: results.append(error)})
            consumer.committed([TopicPartition(TOPIC, 0)], 60)
            began = time.monotonic()
            for offset in range(1, COMMITS + 1):
                consumer.commit(offsets=[TopicPartition(TOPIC, 0, offset)], asynchronous=True)
            while len(results) < COMMITS:
                consumer.poll(0.01)
            seconds = time.monotonic() - began
            stored = consumer.committed([TopicPartition(TOPIC, 0)], 60)[0].offset
            consumer.close()
        if any(results) or stored != COMMITS:
            raise RuntimeError(f"{sum(map(bool, results))} commits failed, and the group is at offset {stored}")
        return {"per_s": COMMITS / seconds}

    def tls(self, build: str) -> Figures:
        cluster, port = ReplicatedCluster(1, plaintext=True, build=build), free_port()
        authority, broker = Authority(cluster.dir), cluster.brokers[1]
        broker.settings |= {"listeners": f"{broker.settings['listeners']},SSL://{broker.host}:{port}",
                            "ssl.keystore.location": authority.issue("broker", "/CN=broker")}
        context: ssl.SSLContext = authority.context()
        try:
            cluster.start().create_topic(TOPIC, configs={"durability": "replicated"})
            cluster.leader(TOPIC)
            frame = encode_produce(TOPIC, 0, 1, TLS_BYTES)
            with Connection(f"{broker.host}:{port}", tls=context) as connection:
                return {"p50_ms": statistics.median(time_produce(connection, frame) for _ in range(TLS_REQUESTS))}
        finally:
            cluster.finish()

    def failover(self, build: str) -> Figures:
        with self.cluster(build, 12) as system, \
                subprocess.Popen([sys.executable, f"{HERE}/failover-clients/producer.py", system.bootstrap, TOPIC],
                                 stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as producer:
            assert producer.stdin and producer.stdout
            time.sleep(1)
            with system.stays_down(2):
                began = time.monotonic()
                os.killpg(system.broker_pid(2), signal.SIGKILL)
                while {leader for leader, _ in system.metadata(1)[1]} - {1, 3}:
                    time.sleep(0.002)
                moved_ms = (time.monotonic() - began) * 1000
                producer.stdin.write(b"\n")
                failed = int(producer.stdout.readline().split()[2])
            system.wait_healthy(12)
        if failed:
            raise RuntimeError(f"{failed} records failed in the failover")
        return {"leaders_moved_ms": moved_ms}


CLIENT_ROWS: dict[str, tuple[str, Callable[[Rows, str], Figures]]] = {
    "end-to-end": ("one record at a time, end to end", Rows.end_to_end),
    "steady": ("Java, 10,000 records/s, 100 partitions", Rows.steady),
    "keyed": ("Java, 5,000 records/s with keys, 200 partitions", Rows.keyed),
    "saturated": ("Java, saturated, 12 partitions", Rows.saturated),
    "librdkafka-100": ("librdkafka, 100 partitions", lambda rows, build: rows.librdkafka(build, 100)),
    "librdkafka-1000": ("librdkafka, 1,000 partitions", lambda rows, build: rows.librdkafka(build, 1000)),
    "transactions": ("transactions of one producer", Rows.transactions),
    "commits": ("asynchronous commits on one connection", Rows.commits),
    "tls": ("requests of 64 KiB over TLS", Rows.tls),
    "failover": ("kill -9 of a broker", Rows.failover),
    # These leave the disk with work to do, so they come last.
    "large": ("one broker, replicated, 1 MB requests at up to 1.6 GB/s", Rows.large),
    "beside-bulk": ("a small record beside a bulk writer", Rows.beside_bulk),
}
