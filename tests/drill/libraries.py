"""Fetches the client libraries, and builds the programs of clients/. As a script it prints install()'s result as JSON.

One such program runs many applications. It reads commands and prints events, one a line:

    start NAME KIND TOPIC,... BOOTSTRAP [USER PASSWORD CA-FILE]
    send NAME TOPIC PARTITION VALUE         acknowledged NAME VALUE, or failed NAME VALUE ERROR
                                            received NAME VALUE OFFSET
                                            error NAME ERROR, for any other error that the application's code sees
    stop NAME                               ended NAME, also if the application gives up by itself

NAME begins with app_LIBRARY_. It is the client id, the group and the transactional id. The libraries have their default
settings, except that the drill chooses each record's partition, and that a new group begins at the earliest offset.
"""
import contextlib
import hashlib
import json
import os
import sys
from pathlib import Path

import confluent_kafka

HERE = Path(__file__).resolve().parent
sys.path.append(str(HERE.parent / "interop"))
import interop

PYTHON = "/usr/bin/python3"
DEBIAN_LIBRDKAFKA = "librdkafka-" + ".".join(confluent_kafka.libversion()[0].split(".")[:2])


def build_java():
    source, path = HERE / "clients/Applications.java", interop.classpath("streams", "4.4.0")
    classes = interop.folder("java", "drill-" + hashlib.sha256(source.read_bytes()).hexdigest()[:12])
    if not os.path.exists(f"{classes}/Applications.class"):
        interop.fetch(source.name, interop.tool("javac", "default-jdk-headless"), "-d", classes, "-cp", path,
                      str(source), ours=True)
    # Without -Xbatch, dozens of threads starve the compiler while they interpret their handshakes.
    return [*interop.JAVA, "-Xbatch", "-XX:-UsePerfData", "-Xmn64m",
            "-Dorg.slf4j.simpleLogger.log.org.apache.kafka.common=warn", "-Dorg.slf4j.simpleLogger.showDateTime=true",
            "-Dorg.slf4j.simpleLogger.dateTimeFormat=HH:mm:ss.SSS", "-cp", f"{path}:{classes}", "Applications"]


def install(is_short=False):
    """{library: the command of its program}. Libraries with the same command share a process."""
    script = str(HERE / "clients/in_python.py")
    commands = {"Java": build_java(), DEBIAN_LIBRDKAFKA: [PYTHON, script]}
    if is_short:
        return commands
    # The first package names the directory, which must not be that of a test with one of the three libraries.
    python = [interop.venv(PYTHON, "async-timeout", "confluent-kafka==2.16.1", "kafka-python==3.0.12",
                           "aiokafka==0.14.0"), script]
    go = [interop.go(str(HERE / "clients/go"), "drill")]
    node = ["env", f"NODE_PATH={interop.npm('kafkajs@2.2.4')}/node_modules", interop.tool("node", "nodejs"),
            str(HERE / "clients/kafkajs.cjs")]
    return commands | {"librdkafka-2.8": [interop.venv(PYTHON, "confluent-kafka==2.8.0"), script],
                       "librdkafka-2.16": python, "kafka-python": python, "aiokafka": python,
                       "franz-go": go, "Sarama": go, "KafkaJS": node}


if __name__ == "__main__":
    with contextlib.redirect_stdout(sys.stderr):
        installed = install()
    print(json.dumps(installed))
