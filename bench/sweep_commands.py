"""The rows of bench/sweep that run the moldau command. The peer is another client of the same broker, and the CPU
time is that of the command with its pipeline."""
import contextlib
import itertools
import json
import queue
import socket
import sys
import threading
import time
from collections.abc import Callable
from pathlib import Path

from harness.cluster import free_port
from harness.kafka_scripts import JAVA_CLASSES, split_line
from sweep_measure import Row, Scene, Work, children_cpu_s, make_names, make_orders, row
from sweep_protocol import create_groups, encode_batch, fill_backlog, produce

# By default kcat pauses for a second when its queue is full, and for half a second at the end of a partition.
KCAT_CONSUME = ("kcat -b {broker} -C -e -q -X fetch.wait.max.ms=10 -X queued.min.messages=1000000 "
                "-X queued.max.messages.kbytes=1000000")
KCAT_PRODUCE = "kcat -b {broker} -P -X queue.buffering.max.messages=1000000"
KAFKA_TOOL = "Kafka's tool"
ROUND_TRIP_S = 0.02
PASSWORD = "only-for-this-benchmark"
TOPICS_OF_A_TEAM = 100
ORDER_SCHEMA = {"type": "record", "name": "Order", "fields": [
    {"name": name, "type": kind} for name, kind in [
        ("id", "long"), ("customer", "string"), ("price", "double"), ("status", "string"), ("session", "string"),
        ("products", {"type": "array", "items": "string"})]]}
TOOL_LINES = [
    "kafka-topics --describe --topic orders",
    "kafka-configs --describe --topic orders",
    "kafka-acls --list",
    "kafka-consumer-groups --describe --group billing",
    "kafka-get-offsets --topic orders",
    "kafka-console-producer --topic orders",
    "kafka-console-consumer --topic orders --partition 0 --offset 0 --max-messages 1",
    "kafka-broker-api-versions",
    "kafka-cluster cluster-id",
    "kafka-metadata-quorum describe --status",
]


def java_line(line: str) -> str:
    name, *words = split_line(line, "{broker}")
    return " ".join(["{java}", f"org.apache.kafka.tools.{JAVA_CLASSES[name]}", *words])


def own_line(line: str) -> str:
    """The command under the name of Kafka's tool."""
    name, *words = split_line(line, "{broker}")
    return " ".join([f"exec -a {name}", "{moldau}", *words])


class Lines(Scene):
    def prepare(self) -> None:
        Path(self.system.dir, "orders.json").write_bytes(b"\n".join(make_orders(self.size)) + b"\n")


class Pipe(Lines):
    sizes, size_text = (5000, 50_000), "records"

    @row("`jq` into `moldau produce`, with keys and 200 partitions", "record", "kcat", is_command=True)
    def produce_keyed(self) -> Work:
        topic, jq = self.create_topic("keyed", 200), """jq -r '.customer + "=" + tojson' orders.json"""
        return self.compare_commands(f"{jq} | {{moldau}} produce {topic} -b {{broker}} --key-separator =",
                                     f"{jq} | {KCAT_PRODUCE} -t {topic} -K =", self.size)


class Avro(Lines):
    sizes, size_text = (10_000, 100_000), "records"

    @row("`moldau produce` as Avro", "record", "fastavro", is_command=True)
    def produce_avro(self) -> Work:
        topic, script = self.create_topic("avro"), Path(__file__).with_name("sweep_avro.py")
        Path(self.system.dir, "order.avsc").write_text(json.dumps(ORDER_SCHEMA))
        return self.compare_commands(
            f"{{moldau}} produce {topic} -b {{broker}} --value-schema order.avsc < orders.json",
            f"PYTHONPATH={{fastavro}} {sys.executable} {script} {{broker}} {topic} order.avsc < orders.json", self.size)


class File(Lines):
    sizes, size_text = (25_000, 250_000), "records of 200 bytes"

    def produce(self, codec: str) -> Work:
        topic = self.create_topic("file")
        return self.compare_commands(f"{{moldau}} produce {topic} -b {{broker}} --compression {codec} < orders.json",
                                     f"{KCAT_PRODUCE} -t {topic} -z {codec} < orders.json", self.size)

    @row("`moldau produce` from a file", "record", "kcat", is_command=True)
    def produce_file(self) -> Work:
        return self.produce("none")

    @row("`moldau produce` with gzip", "record", "kcat", is_command=True)
    def produce_gzip(self) -> Work:
        return self.produce("gzip")

    @row("`kafka-console-producer` from a file", "record", "kcat", is_command=True)
    def console_producer(self) -> Work:
        topic = self.create_topic("console")
        return self.compare_commands(own_line(f"kafka-console-producer --topic {topic}") + " < orders.json",
                                     f"{KCAT_PRODUCE} -t {topic} < orders.json", self.size)


class Reading(Scene):
    sizes, size_text = (10, 100), "MB"

    def prepare(self) -> None:
        self.topic, self.records, self.length = fill_backlog(self, self.size)

    def consume_with(self, own_options: str, peer_options: str) -> Work:
        return self.compare_commands(
            f"{{moldau}} consume {self.topic} -b {{broker}} --from-beginning --exit-at-end {own_options}",
            f"{KCAT_CONSUME} -t {self.topic} {peer_options}", self.length / 1e6)

    @row("`moldau consume`", "MB", "kcat", is_command=True)
    def consume(self) -> Work:
        return self.consume_with("", "")

    @row("`kafka-console-consumer`", "MB", "kcat", is_command=True)
    def console_consumer(self) -> Work:
        line = f"kafka-console-consumer --topic {self.topic} --from-beginning --max-messages {self.records}"
        return self.compare_commands(own_line(line), f"{KCAT_CONSUME} -t {self.topic}", self.length / 1e6)

    @row("`moldau consume --match-value`", "MB", "kcat, grep", is_command=True)
    def consume_matching(self) -> Work:
        # grep stops at the first match if its output is /dev/null.
        return self.consume_with("--match-value 'customer-[0-9]+.*paid' | cat",
                                 "| grep -E 'customer-[0-9]+.*paid' | cat")


class Listing(Scene):
    sizes, size_text = (1000, 10_000), "topics"

    def prepare(self) -> None:
        self.create_topics(make_names("topic", self.size), 1)

    @row("`moldau topics list`", "topic", "kcat", is_command=True)
    def topics_list(self) -> Work:
        return self.compare_commands("{moldau} topics list -b {broker}", "kcat -b {broker} -L", self.size)

    @row("`moldau topics describe`", "topic", KAFKA_TOOL, is_command=True)
    def topics_describe(self) -> Work:
        return self.compare_commands("{moldau} topics describe -b {broker}", java_line("kafka-topics --describe"),
                                     self.size)


class Lag(Scene):
    sizes, size_text = (100, 1000), "groups"

    def prepare(self) -> None:
        self.topic = self.create_topic("lag", 10)
        create_groups(self, make_names("group", self.size), self.topic, 10)

    @row("`moldau groups describe`", "group", KAFKA_TOOL, is_command=True)
    def groups_describe(self) -> Work:
        return self.compare_commands("{moldau} groups describe -b {broker}",
                                     java_line("kafka-consumer-groups --describe --all-groups"), self.size)

    @row("`moldau topics groups`", "group", is_command=True)
    def topics_groups(self) -> Work:
        return self.compare_commands(f"{{moldau}} topics groups {self.topic} -b {{broker}}", units=self.size)


def forward_late(source: socket.socket, target: socket.socket) -> None:
    """Delivers all that arrives half a round trip later, without slowing down what follows."""
    def deliver() -> None:
        with contextlib.suppress(OSError):
            while (arrival := in_flight.get())[1]:
                time.sleep(max(0, arrival[0] + ROUND_TRIP_S / 2 - time.monotonic()))
                target.sendall(arrival[1])
            target.shutdown(socket.SHUT_WR)

    in_flight: queue.SimpleQueue[tuple[float, bytes]] = queue.SimpleQueue()
    target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    threading.Thread(target=deliver, daemon=True).start()
    with contextlib.suppress(OSError):
        while data := source.recv(1 << 20):
            in_flight.put((time.monotonic(), data))
    in_flight.put((0, b""))


class Relayed(Scene):
    """The broker is 20 ms away. The unit is a whole run, so the growth shows whether the round trips grow."""

    def relay_to(self, broker_port: int) -> str:
        def relay() -> None:
            with contextlib.suppress(OSError):
                while True:
                    client, broker = listener.accept()[0], socket.create_connection(("127.0.0.1", broker_port))
                    for ends in (client, broker), (broker, client):
                        threading.Thread(target=forward_late, args=ends, daemon=True).start()

        port = free_port()
        listener = self.stack.enter_context(socket.create_server(("127.0.0.1", port)))
        threading.Thread(target=relay, daemon=True).start()
        return f"127.0.0.1:{port}"

    def start_moldau(self) -> None:
        sasl_port = free_port()
        plain, sasl = self.relay_to(self.system.port), self.relay_to(sasl_port)
        self.peers = self.peers | {"broker": plain, "sasl_broker": sasl}
        self.system.settings |= {
            "listeners": f"PLAINTEXT://{self.system.bootstrap},SASL_PLAINTEXT://127.0.0.1:{sasl_port}",
            "advertised.listeners": f"PLAINTEXT://{plain},SASL_PLAINTEXT://{sasl}",
            "sasl.enabled.mechanisms": "SCRAM-SHA-512", "super.users": "User:ANONYMOUS;User:admin"}
        self.system.start()

    def compare_tools(self, line: str) -> Work:
        return self.compare_commands(own_line(line), java_line(line))


class Distant(Relayed):
    sizes, size_text = (10, 100), "topics and groups, 20 ms away"

    def prepare(self) -> None:
        topics = make_names("topic", self.size)
        self.create_topics(topics, 2)
        for topic in topics:
            create_groups(self, [f"reads-{topic}"], topic, 2)

    @row("`moldau topics describe`", "run", KAFKA_TOOL, is_command=True)
    def distant_topics(self) -> Work:
        return self.compare_commands("{moldau} topics describe -b {broker}", java_line("kafka-topics --describe"))

    @row("`moldau groups describe`", "run", is_command=True)
    def distant_groups(self) -> Work:
        return self.compare_commands("{moldau} groups describe -b {broker}")

    @row("`kafka-consumer-groups --describe --all-groups`", "run", KAFKA_TOOL, is_command=True)
    def distant_kafka_groups(self) -> Work:
        return self.compare_tools("kafka-consumer-groups --describe --all-groups")


class DistantTopics(Relayed):
    sizes, size_text = (100, 1000), "topics, 20 ms away"

    def prepare(self) -> None:
        self.create_topics(make_names("topic", self.size), 2)

    @row("`kafka-topics --describe`", "run", KAFKA_TOOL, is_command=True)
    def distant_kafka_topics(self) -> Work:
        return self.compare_tools("kafka-topics --describe")

    @row("`kafka-configs --describe`", "run", KAFKA_TOOL, is_command=True)
    def distant_kafka_configs(self) -> Work:
        return self.compare_tools("kafka-configs --describe --entity-type topics")


class DistantEntries(Relayed):
    """The command logs in with SCRAM, so that it can check the users' passwords."""
    sizes, size_text = (20, 200), "of them, 20 ms away"

    def start_moldau(self) -> None:
        self.system.options = ["--registry-port", str(free_port())]
        super().start_moldau()

    def prepare(self) -> None:
        self.compare_commands("{moldau} users set admin -b {broker} <<< " + PASSWORD).step()
        Path(self.system.dir, "login.properties").write_text(
            f"bootstrap.servers={self.peers['sasl_broker']}\nsecurity.protocol=SASL_PLAINTEXT\n"
            f"sasl.mechanism=SCRAM-SHA-512\nsasl.username=admin\nsasl.password={PASSWORD}\n")

    def run(self, words: str) -> Work:
        return self.compare_commands(f"PASSWORD={PASSWORD} {{moldau}} {words} -F login.properties --timeout 60")

    def declare_users(self, prefix: str) -> str:
        users = {name: {"password": {"env": "PASSWORD"}, "consume": [name], "groups": [name]}
                 for name in make_names(prefix, self.size)}
        Path(self.system.dir, "users.json").write_text(json.dumps({"users": users}))
        return "users.json"

    def declare_subjects(self, prefix: str) -> str:
        names = make_names(prefix, self.size)
        for name in names:
            Path(self.system.dir, f"{name}.avsc").write_text(json.dumps(ORDER_SCHEMA | {"doc": name}))
        subjects = {f"{name}-value": {"file": f"{name}.avsc"} for name in names}
        Path(self.system.dir, "subjects.json").write_text(json.dumps({"subjects": subjects}))
        return "subjects.json"

    def apply_again(self, file: str) -> Work:
        self.run(f"apply {file}").step()
        return self.run(f"apply {file} --dry-run --exit-code")

    def apply_new(self, declare: Callable[[str], str]) -> Work:
        prefixes = (f"new{number}" for number in itertools.count())
        return Work(lambda: self.run(f"apply {declare(next(prefixes))}").step(), clock=children_cpu_s)

    @row("`moldau apply` of SCRAM users without changes", "run", is_command=True)
    def distant_apply_users(self) -> Work:
        return self.apply_again(self.declare_users("user"))

    @row("`moldau apply` of subjects without changes", "run", is_command=True)
    def distant_apply_subjects(self) -> Work:
        return self.apply_again(self.declare_subjects("subject"))

    @row("`moldau export` of users and subjects", "run", is_command=True)
    def distant_export(self) -> Work:
        self.run(f"apply {self.declare_users('user')}").step()
        self.run(f"apply {self.declare_subjects('subject')}").step()
        return self.run("export")

    @row("`moldau apply` of new SCRAM users", "run", is_command=True)
    def distant_new_users(self) -> Work:
        return self.apply_new(self.declare_users)

    @row("`moldau apply` of new subjects", "run", is_command=True)
    def distant_new_subjects(self) -> Work:
        return self.apply_new(self.declare_subjects)


class Declared(Scene):
    sizes, size_text = (500, 5000), "topics with ten ACLs each"

    def prepare(self) -> None:
        """To produce and to consume is five ACLs with Delete, so two users have ten for each topic."""
        names = make_names("topic", self.size)
        with open(f"{self.system.dir}/kafka.yaml", "w") as file:
            file.write("topics:\n")
            file.writelines(f"  {name}:\n    partitions: 1\n    config:\n      retention.ms: -1\n" for name in names)
            file.write("users:\n")
            for first in range(0, self.size, TOPICS_OF_A_TEAM):
                own = ", ".join(names[first:first + TOPICS_OF_A_TEAM])
                for role in "service", "tool":
                    file.write(f"  {role}-{first}:\n    produce: [{own}]\n    consume: [{own}]\n"
                               f"    acls: [{{allow: Delete, topic: [{own}]}}]\n")
        self.run("apply kafka.yaml").step()

    def run(self, words: str) -> Work:
        return self.compare_commands(f"{{moldau}} {words} -b {{broker}} --timeout 60", units=self.size)

    @row("`moldau apply` without changes", "topic", is_command=True)
    def apply(self) -> Work:
        return self.run("apply kafka.yaml --dry-run --exit-code")

    @row("`moldau export`", "topic", is_command=True)
    def export(self) -> Work:
        return self.run("export")


class KafkaTools(Scene):
    """Each of Kafka's runs starts a JVM with the options of kafka-run-class.sh, but without that script."""
    sizes, size_text = (3, 30), "partitions"
    peer_size_max = 3       # the start of the JVM is nearly all of its time

    def prepare(self) -> None:
        self.create_topics(["orders"], self.size)
        produce(self.connection, "orders", encode_batch((b"first",)))()
        create_groups(self, ["billing"], "orders", self.size)

    @classmethod
    def rows(cls) -> list[Row]:
        def make_row(line: str) -> Row:
            name, own = line.split()[0], f"{own_line(line)} <<< record"
            return Row(name, f"`{name}`", "run", KAFKA_TOOL, "", True,
                       lambda scene: scene.compare_commands(own, f"{java_line(line)} <<< record"))
        return [make_row(line) for line in TOOL_LINES]
