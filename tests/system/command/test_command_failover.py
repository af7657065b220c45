"""The moldau command follows leaders and coordinators from broker to broker."""

import json
import os
import subprocess

import pytest

from harness.cluster import BUILD, wait_for
from harness.logins import command_options
from harness.timing import scaled


@pytest.fixture
def start():
    """Starts the command in the background."""
    started = []

    def start(broker, *arguments, **pipes):
        command = [os.path.join(BUILD, "moldau"), *arguments, *command_options(broker.address)]
        started.append(subprocess.Popen(command, text=True, **pipes))
        return started[-1]
    yield start
    for process in started:
        process.kill()
        process.wait()


def test_running_commands_outlive_the_leader_and_their_bootstrap_broker(replicated, start, tmp_path):
    cluster = replicated(brokers=3)
    cluster.create_topic("t")
    leader = cluster.leader("t")
    outputs = [tmp_path / "alone", tmp_path / "member"]
    consumers = [start(leader, "consume", "t", "--from-beginning", "--count", "3", *options, stdout=output.open("w"))
                 for output, options in zip(outputs, ([], ["--group", "g"]), strict=True)]
    producer = start(leader, "produce", "t", stdin=subprocess.PIPE)

    def deliver(line):
        print(line, file=producer.stdin, flush=True)
        for consumer, output in zip(consumers, outputs, strict=True):
            wait_for(f"{line} is in {output.name}",
                     lambda consumer=consumer, output=output: consumer.poll() or line in output.read_text(), 90)

    deliver("before")
    leader.kill()
    deliver("killed")
    leader.start()
    cluster.wait_in_sync("t")
    cluster.leader("t").stop()
    deliver("stopped")
    producer.stdin.close()
    assert [process.wait(90) for process in (producer, *consumers)] == [0, 0, 0]
    assert [output.read_text().split() for output in outputs] == [["before", "killed", "stopped"]] * 2


def test_commands_that_start_without_a_leader_or_coordinator_wait_for_one(replicated, start):
    cluster = replicated(brokers=2, settings={"default.replication.factor": 1, "offsets.topic.replication.factor": 1})
    cluster.create_topic("t", partitions=2)
    victim = cluster.leader("t", 0)
    [survivor] = [broker for broker in cluster.serving() if broker is not victim]
    cluster.moldau("produce", "t", "--partition", "0", stdin="x\n")
    groups = [f"g{i}" for i in range(4)]
    for group in groups:
        cluster.moldau("groups", "reset", group, "--topic", "t", "--to-earliest")
    victim.kill()
    wait_for("the partition is offline", lambda: [p["leader"] for p in cluster.partitions("t")][:1] == [-1])
    commands = [
        ("consume", "t", "--partition", "0", "--from-beginning", "--count", "1"),
        ("groups", "reset", groups[0], "--topic", "t", "--to-latest", "--output", "json"),
        ("transactions", "producers", "t", "--output", "json"),
    ]
    running = [start(survivor, *command, "--timeout", "120", stdout=subprocess.PIPE, stderr=subprocess.PIPE)
               for command in commands]
    for process in running:
        assert "trying again" in process.stderr.readline()
    victim.start()
    consumed, reset, producers = [process.communicate(timeout=scaled(120))[0] for process in running]
    assert [process.returncode for process in running] == [0, 0, 0]
    assert consumed == "x\n" and [p["new_offset"] for p in json.loads(reset)] == [1, 0]
    assert [p["partition"] for p in json.loads(producers)] == [0]
    assert [g["group"] for g in json.loads(cluster.moldau("groups", "list", "--output", "json").stdout)] == groups
    cluster.moldau("groups", "delete", *groups)


def test_a_consumer_leaves_a_frozen_leader_when_its_request_times_out(replicated, start):
    cluster = replicated(brokers=3)
    cluster.create_topic("t")
    cluster.moldau("produce", "t", stdin="before\n")
    leader = cluster.leader("t")
    consumer = start(leader, "consume", "t", "--from-beginning", "--count", "2", "--timeout", "10",
                     stdout=subprocess.PIPE)
    assert consumer.stdout.readline() == "before\n"
    leader.freeze()
    cluster.leader("t")
    cluster.moldau("produce", "t", stdin="after\n")
    assert consumer.communicate(timeout=scaled(120))[0] == "after\n" and consumer.returncode == 0
