"""Runs moldau-channel.

    def test_something(channels):               # the fixture below
        channel = channels(cluster.bootstrap, "topic", lake.storage_settings() | {"s3.location": "s3://lake/p"})
        channel.wait_rows(100)
        channel.kill()                          # or freeze() and thaw(), or stop()
        channel.start()
"""

import contextlib
import json
import os
import signal
import subprocess
import tempfile

import pytest

from harness import logins
from harness.channel.lake_mock import LakeMock
from harness.channel.laketool import format_settings
from harness.cluster import BUILD, children, wait_for
from harness.replicated import FATAL_LOG_TEXT
from harness.timing import scaled


class Channel:
    """It has the name of its topic, and commits every second. `settings` is read at each start."""

    def __init__(self, directory, bootstrap, topic, settings):
        self.dir, self.process = tempfile.mkdtemp(dir=directory), None
        self.settings = {"name": topic, "topic": topic, **logins.librdkafka(bootstrap), "freshness.seconds": 1,
                         "status.file": f"{self.dir}/status.json", **settings}

    def start(self):
        with contextlib.suppress(FileNotFoundError):
            os.unlink(f"{self.dir}/status.json")
        with open(f"{self.dir}/channel.properties", "w") as file:
            file.write(format_settings(self.settings))
        with open(f"{self.dir}/log", "ab") as log:
            self.process = subprocess.Popen([f"{BUILD}/moldau-channel", file.name], stdin=subprocess.DEVNULL,
                                            stdout=log, stderr=log)
        return self

    def log(self):
        with open(f"{self.dir}/log", errors="replace") as file:
            return file.read()

    def status(self):
        """Empty until this process has written one."""
        assert self.process.poll() is None, self.log()[-3000:]
        try:
            with open(f"{self.dir}/status.json") as file:
                return json.load(file)
        except FileNotFoundError:
            return {}

    def wait_status(self, what, check, seconds=60):
        """Returns the first status that passes the check."""
        try:
            return wait_for(what, lambda: (status := self.status()) and check(status) and status, seconds)
        except AssertionError as error:
            raise AssertionError(f"{error}\n{self.status()}\n{self.log()[-3000:]}") from None

    def wait_state(self, state):
        return self.wait_status(f"the channel is {state}", lambda status: status["state"] == state)

    def wait_rows(self, rows, seconds=60):
        return self.wait_status(f"{rows} rows are committed", lambda status: status["rows"] >= rows, seconds)

    def wait_problem(self):
        """Returns the first."""
        return self.wait_status("the channel has a problem", lambda status: status["problems"])["problems"][0]

    def wait_code(self, code):
        """Returns the problem with that code."""
        status = self.wait_status(f"the problem {code}", lambda s: any(p["code"] == code for p in s["problems"]), 90)
        return next(problem for problem in status["problems"] if problem["code"] == code)

    def wait_plan(self):
        return self.wait_status("the plan to resume it", lambda status: "resume_plan" in status)["resume_plan"]

    def restart(self, settings):
        """Adds these settings to the channel's."""
        self.stop()
        self.settings |= settings
        return self.start()

    def resume(self, start="earliest"):
        token = self.wait_state("SUSPENDED")["resume_token"]
        return self.restart({"resume.token": token, "resume.from": start})

    def redeliver(self, token):
        """Returns the status at the end."""
        self.restart({"redeliver.token": token})
        return self.wait_status("the dead letters are read", lambda status: status.get("redelivery_token") == token)

    def helpers(self):
        """The pids of its moldau-schema."""
        return [pid for pid, command in children(self.process.pid).items() if "moldau-schema" in command]

    def kill(self):
        assert self.process.poll() is None, self.log()[-3000:]
        self.process.kill()
        self.process.wait()

    def freeze(self):
        self.process.send_signal(signal.SIGSTOP)

    def thaw(self):
        self.process.send_signal(signal.SIGCONT)

    def stop(self):
        self.thaw()
        self.process.terminate()
        assert self.process.wait(scaled(60)) == 0, self.log()[-3000:]

    def finish(self):
        """Checks that it has not ended by itself."""
        if self.process.poll() is None:
            self.kill()
        assert self.process.returncode in (0, -signal.SIGKILL), self.log()[-3000:]
        assert not any(text in self.log() for text in FATAL_LOG_TEXT), self.log()[-3000:]


def start_table(cluster, lake, channels):
    return channels(cluster.bootstrap, "orders", lake.storage_settings() | lake.catalog_settings("db.t"))


def count_offsets(plan):
    return [plan[name] for name in ("present", "unknown", "added", "undone")]


@pytest.fixture
def channels(tmp_path):
    """Starts a Channel with the given arguments, and ends it after the test."""
    with contextlib.ExitStack() as stack:
        def start(bootstrap, topic, settings):
            channel = Channel(tmp_path, bootstrap, topic, settings).start()
            stack.callback(channel.finish)
            return channel
        yield start


@pytest.fixture
def lake():
    with LakeMock() as mock:
        yield mock
