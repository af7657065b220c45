"""A reader and a writer for each Kafka client of docs/reference/clients.md, for tests that run all clients.

A reader is a group member that prints each record's value on a line. It begins at the start of the topic, and commits
by itself. A writer sends each line of its input as a record, and prints only errors. Both run until they are killed."""
import contextlib
import dataclasses
import json
import signal
import subprocess
from collections.abc import Callable
from pathlib import Path

from interop import (
    CLIENTS,
    FRAMEWORKS_VERSION,
    JAVA,
    cargo,
    classpath,
    compile_java,
    folder,
    go,
    java_client,
    npm,
    tool,
    venv,
)

PYTHON = "/usr/bin/python3"
CODECS = "lz4", "python-snappy", "zstandard"


@dataclasses.dataclass(frozen=True)
class Target:
    """What a program works on. Its own files go into the directory."""
    bootstrap: str
    topic: str
    group: str
    directory: str


Command = Callable[[Target], list[str]]


@dataclasses.dataclass(frozen=True)
class Client:
    reader: Command
    writer: Command | None = None


class Program:
    """A running reader or writer. Its stdout goes to PATH.out, and its stderr to PATH.log."""

    def __init__(self, command: list[str], path: str) -> None:
        self.path = path
        with open(path + ".out", "wb") as out, open(path + ".log", "wb") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=out, stderr=log, bufsize=0)

    def __enter__(self) -> "Program":
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def has_ended(self) -> bool:
        return self.process.poll() is not None

    def lines(self) -> list[str]:
        return Path(self.path + ".out").read_text().split("\n")[:-1]

    def send(self, values: list[str]) -> None:
        assert self.process.stdin
        with contextlib.suppress(BrokenPipeError):
            self.process.stdin.write("".join(value + "\n" for value in values).encode())

    def freeze(self) -> None:
        self.process.send_signal(signal.SIGSTOP)

    def thaw(self) -> None:
        self.process.send_signal(signal.SIGCONT)


def reader(*words: str) -> Command:
    return lambda target: [*words, target.bootstrap, target.topic, target.group]


def writer(*words: str) -> Command:
    return lambda target: [*words, target.bootstrap, target.topic]


def one_program(*words: str) -> Client:
    """The programs in Go and Rust write if they are given no group."""
    return Client(reader(*words), writer(*words))


def java(version: str) -> Client:
    return Client(reader(*java_client(version, "TopicReader")), writer(*java_client(version, "TopicWriter")))


def java_with_consumer_protocol() -> Client:
    return Client(reader("env", "GROUP_PROTOCOL=consumer", *java_client("4.4.0", "TopicReader")))


def python(interpreter: str, library: str) -> Client:
    return Client(reader(interpreter, "-B", CLIENTS + "/topic_reader.py", library),
                  writer(interpreter, "-B", CLIENTS + "/topic_writer.py", library))


def confluent_kafka(version: str) -> Client:
    return python(venv(PYTHON, "confluent-kafka==" + version), "confluent-kafka")


def librdkafka_reader(settings: dict[str, str]) -> Command:
    command = confluent_kafka("2.16.1").reader
    return lambda target: ["env", "LIBRDKAFKA_SETTINGS=" + json.dumps(settings), *command(target)]


def node(library: str, version: str) -> Client:
    directory = npm(f"{library}@{version}")
    return Client(reader("node", CLIENTS + "/topic_reader.mjs", directory, library),
                  writer("node", CLIENTS + "/topic_writer.mjs", directory, library))


def old_sarama() -> str:
    names = {"github.com/IBM/sarama v1.61.1": "github.com/Shopify/sarama v1.27.0",
             "github.com/IBM/sarama": "github.com/Shopify/sarama"}
    return str(go("sarama", "sarama-old", names, without=["transactions.go"]))


def sarama_with_epoch_zero() -> str:
    """Sarama 1.41 commits leader epoch 0 for every offset (IBM/sarama#2705)."""
    return str(go("sarama", "sarama-1.41", {"sarama v1.61.1": "sarama v1.41.3"}, without=["transactions.go"]))


def kcat() -> Client:
    """Its producer waits for 1 KiB of input, so the writer runs one for each line."""
    path = tool("kcat", "kafkacat")
    return Client(
        lambda target: [path, "-b", target.bootstrap, "-u", "-q", "-X", "auto.offset.reset=earliest", "-G",
                        target.group, target.topic],
        writer("sh", "-c", 'while read -r line; do echo "$line" | "$0" -P -b "$1" -t "$2" 2>&1; done', path))


def console_tools() -> Client:
    start = *JAVA, "-cp", classpath("kafka-tools", "4.4.0")
    return Client(
        lambda target: [*start, "org.apache.kafka.tools.consumer.ConsoleConsumer", "--bootstrap-server",
                        target.bootstrap, "--topic", target.topic, "--group", target.group, "--from-beginning"],
        lambda target: [*start, "org.apache.kafka.tools.ConsoleProducer", "--bootstrap-server", target.bootstrap,
                        "--topic", target.topic])


def streams(project: str, version: str, protocol: str) -> Client:
    classes = folder("java", "classes-reader-" + version)
    path = classpath(project, version) + ":" + classes
    compile_java("StreamsReader", classes, path)
    return Client(lambda target: [*JAVA, "-cp", path, "StreamsReader", target.directory + "/streams", protocol,
                                  target.bootstrap, target.topic, target.group])


def write_properties(directory: str, name: str, settings: dict[str, str]) -> str:
    path = Path(directory, name + ".properties")
    path.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
    return str(path)


def connect() -> Client:
    """A file sink without a file writes to stdout."""
    path = classpath("frameworks", FRAMEWORKS_VERSION)
    converter = "org.apache.kafka.connect.storage.StringConverter"

    def command(target: Target) -> list[str]:
        worker = write_properties(target.directory, target.group + "-worker", {
            "bootstrap.servers": target.bootstrap, "key.converter": converter, "value.converter": converter,
            "offset.storage.file.filename": f"{target.directory}/{target.group}.offsets",
            "offset.flush.interval.ms": "1000", "listeners": "http://127.0.0.1:0", "plugin.discovery": "service_load"})
        sink = write_properties(target.directory, target.group + "-sink", {
            "name": "sink", "connector.class": "FileStreamSink", "topics": target.topic,
            "consumer.override.group.id": target.group})
        return [*JAVA, "-cp", path, "org.apache.kafka.connect.cli.ConnectStandalone", worker, sink]
    return Client(command)


def mirror_maker(bootstrap: str, topics: list[str], directory: str) -> list[str]:
    """MirrorMaker 2 copies each topic to source.TOPIC in the same cluster."""
    factors = "replication.factor", *(f"{topic}.replication.factor" for topic in (
        "checkpoints.topic", "heartbeats.topic", "offset-syncs.topic", "offset.storage", "status.storage",
        "config.storage"))
    settings = write_properties(directory, "mirror-maker", dict.fromkeys(factors, "1") | {
        "clusters": "source,target", "source.bootstrap.servers": bootstrap, "target.bootstrap.servers": bootstrap,
        "source->target.enabled": "true", "source->target.topics": ",".join(topics),
        "plugin.discovery": "service_load"})
    return [*JAVA, "-cp", classpath("frameworks", FRAMEWORKS_VERSION), "org.apache.kafka.connect.mirror.MirrorMaker",
            settings, "--clusters", "target"]


# Each function installs its client.
INSTALLERS: dict[str, Callable[[], Client]] = {
    "java-4.4.0": lambda: java("4.4.0"),
    "java-4.4.0-consumer-protocol": java_with_consumer_protocol,
    "java-3.9.2": lambda: java("3.9.2"),
    "java-2.8.2": lambda: java("2.8.2"),
    "java-2.2.2": lambda: java("2.2.2"),
    "java-0.10.2.2": lambda: java("0.10.2.2"),
    "java-0.10.0.1": lambda: java("0.10.0.1"),
    "console-tools": console_tools,
    "streams": lambda: streams("frameworks", FRAMEWORKS_VERSION, "classic"),
    "streams-groups": lambda: streams("streams", "4.4.0", "streams"),
    "connect": connect,
    "kcat": kcat,
    "confluent-kafka": lambda: confluent_kafka("2.16.1"),
    "confluent-kafka-consumer-protocol": lambda: Client(librdkafka_reader({"group.protocol": "consumer"})),
    "confluent-kafka-2.8": lambda: confluent_kafka("2.8.0"),
    "confluent-kafka-debian": lambda: python(PYTHON, "confluent-kafka"),
    "kafka-python": lambda: python(venv(PYTHON, "kafka-python==3.0.12", *CODECS), "kafka-python"),
    "kafka-python-debian": lambda: python(PYTHON, "kafka-python"),
    "aiokafka": lambda: python(venv(PYTHON, "aiokafka==0.14.0", *CODECS), "aiokafka"),
    "franz-go": lambda: one_program(go("franz")),
    "sarama": lambda: one_program(go("sarama")),
    "sarama-as-2.1": lambda: one_program("env", "KAFKA_VERSION=2.1.0", go("sarama")),
    "sarama-1.41": lambda: one_program(sarama_with_epoch_zero()),
    "sarama-old": lambda: one_program(old_sarama()),
    "sarama-old-as-1.0": lambda: one_program("env", "KAFKA_VERSION=1.0.0", old_sarama()),
    "kafka-go": lambda: one_program(go("kafkago")),
    "kafkajs": lambda: node("kafkajs", "2.2.4"),
    "platformatic": lambda: node("@platformatic/kafka", "1.35.0"),
    "rust-rdkafka": lambda: one_program(cargo("rust")),
}
