"""Runs the moldau command by the names of Kafka's command line tools."""
import os
import shlex
import subprocess

from harness.cluster import BUILD
from harness.timing import scaled

MOLDAU = os.path.abspath(os.path.join(BUILD, "moldau"))
# The classes that Kafka's scripts start, below org.apache.kafka.tools.
JAVA_CLASSES = {
    "kafka-acls": "AclCommand",
    "kafka-broker-api-versions": "BrokerApiVersionsCommand",
    "kafka-cluster": "ClusterTool",
    "kafka-configs": "ConfigCommand",
    "kafka-console-consumer": "consumer.ConsoleConsumer",
    "kafka-console-producer": "ConsoleProducer",
    "kafka-consumer-groups": "consumer.group.ConsumerGroupCommand",
    "kafka-get-offsets": "GetOffsetShell",
    "kafka-metadata-quorum": "MetadataQuorumCommand",
    "kafka-topics": "TopicCommand",
}


def split_line(line: str, bootstrap: str | None) -> list[str]:
    """The line begins with the tool's name. The bootstrap address, if there is one, goes where the tool wants it."""
    words = shlex.split(line)
    place = 2 if words[0] == "kafka-cluster" else 1
    return words[:place] + (["--bootstrap-server", bootstrap] if bootstrap else []) + words[place:]


def start_tool(line: str, bootstrap: str | None, **options) -> subprocess.Popen:
    return subprocess.Popen(split_line(line, bootstrap), executable=MOLDAU, text=True,
                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, **options)


def run_tool(line: str, bootstrap: str | None, stdin: str = "", **options) -> subprocess.CompletedProcess:
    with start_tool(line, bootstrap, **options) as process:
        try:
            output, errors = process.communicate(stdin, scaled(90))
        finally:
            process.kill()
    return subprocess.CompletedProcess(line, process.returncode, output, errors)
