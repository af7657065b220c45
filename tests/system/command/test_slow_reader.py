"""The consuming commands, when a signal comes while they wait for the reader of their output."""
import fcntl
import select
import signal
import subprocess
import sys
import termios
from pathlib import Path

import pytest

from harness.cluster import wait_for
from harness.kafka_scripts import MOLDAU
from harness.timing import scaled

COMMANDS = {
    "moldau": "moldau consume t --from-beginning --group g --bootstrap",
    "kafka": "kafka-console-consumer --topic t --from-beginning --group g --bootstrap-server",
}


def read_status(process):
    return Path(f"/proc/{process.pid}/status").read_text()


def waits_for_its_reader(process):
    unread = int.from_bytes(fcntl.ioctl(process.stdout, termios.FIONREAD, bytes(4)), sys.byteorder)
    is_full = unread > fcntl.fcntl(process.stdout, fcntl.F_GETPIPE_SZ) - select.PIPE_BUF
    return is_full and "State:\tS" in read_status(process)


def has_taken_its_signals(process):
    return "ShdPnd:\t0000000000000000" in read_status(process)


@pytest.mark.parametrize("command", COMMANDS)
def test_a_signal_tears_no_record_and_the_group_resumes_after_the_last_one(replicated, command):
    cluster = replicated(brokers=1, plaintext=True, settings={"offsets.topic.num.partitions": 1})
    lines = [f"{n:036}\n" for n in range(60_000)]
    cluster.create_topic("t")
    cluster.moldau("produce", "t", stdin="".join(lines))
    with subprocess.Popen([*COMMANDS[command].split(), cluster.bootstrap], executable=MOLDAU, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE) as consumer:
        wait_for("the pipe is full", lambda: waits_for_its_reader(consumer))
        consumer.send_signal(signal.SIGTERM)
        wait_for("the signal has arrived", lambda: has_taken_its_signals(consumer))
        first, said = consumer.communicate(timeout=scaled(60))
    rest = cluster.moldau("consume", "t", "--group", "g", "--from-beginning", "--exit-at-end").stdout
    assert "could not be written" not in said
    assert first and rest
    assert (first + rest).splitlines(keepends=True) == lines
