"""Incidents of producers and connections, each beside healthy applications. One command names the cause and the client.

The output that docs/recovery/troubleshooting.md shows for them is compared with the real one."""

import contextlib
import itertools
import json
import os
import re
import shlex
import signal
import subprocess
import threading
import types
from pathlib import Path

import pytest
from confluent_kafka import Consumer, KafkaException, Producer

from harness.browser import Browser
from harness.cluster import BUILD, wait_for
from harness.command.clients import PASSWORD, ask, options_of_user
from harness.console import running
from harness.isolated import isolated
from harness.logins import command_options, librdkafka
from harness.replicated import ReplicatedCluster
from harness.timing import scaled

MANUAL = Path(__file__).resolve().parents[3] / "docs/recovery/troubleshooting.md"
SETTINGS = {"workers": 2, "offsets.topic.num.partitions": 1}
FIGURE = re.compile(r"\d+(\.\d+)*( (B|KiB|MiB|s|min)\b)?")
HEALTHY = ("web", "billing")


class Shop:
    """A cluster on which web-1 writes orders with many keys, and billing-1 reads them."""

    def __init__(self, cluster):
        self.cluster, self.threads, self.ended, self.failures = cluster, [], threading.Event(), []
        cluster.create_topic("orders", partitions=6)
        self.add_user("web", "--produce", "orders")
        self.add_user("billing", "--consume", "orders", "--group", "billing")
        self.start(self.write, "web", "orders", lambda n: f"customer-{n}")
        self.start(self.read, "billing", "orders")
        wait_for("the healthy applications work", self.is_read, 60)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.ended.set()
        for thread in self.threads:
            thread.join()
        assert not self.failures

    def is_read(self):
        return any(client["reads"] for client in self.json("clients")["clients"])

    def add_user(self, name, *grants):
        """The command returns when every broker accepts the login."""
        self.cluster.moldau("users", "create", name, "--password-stdin", *grants, stdin=PASSWORD + "\n")

    def settings(self, user, **more):
        return {**librdkafka(self.cluster.bootstrap), "sasl.username": user, "sasl.password": PASSWORD,
                "client.id": f"{user}-1", "log_level": 0, **more}

    def start(self, application, *arguments, **options):
        def run():
            try:
                application(*arguments, **options)
            except Exception as failure:    # noqa: BLE001 - it fails the test
                self.failures.append(failure)

        self.threads.append(threading.Thread(target=run))
        self.threads[-1].start()

    def write(self, user, topic, key_of, size=100, **settings):
        """About 400 records a second, however seldom the thread runs."""
        producer, numbers = Producer(self.settings(user, **settings)), itertools.count()
        while not self.ended.wait(0.25):
            with contextlib.suppress(BufferError, KafkaException):
                for number in itertools.islice(numbers, 100):
                    producer.produce(topic, key=key_of(number), value=b"x" * size)
            producer.poll(0)
        producer.purge()

    def read(self, user, topic):
        consumer = Consumer(self.settings(user, **{"group.id": user}))
        consumer.subscribe([topic])
        while not self.ended.is_set():
            consumer.consume(1000, 0.25)
        consumer.close()

    def write_each_with_a_new_producer(self, user, topic, client_id_of):
        for number in itertools.count(1):
            producer = Producer(self.settings(user, **{"client.id": client_id_of(number)}))
            producer.produce(topic, value=b"x", partition=0)
            producer.flush(scaled(10))
            del producer
            if self.ended.wait(0.2):
                return

    def json(self, *arguments):
        return ask(self.cluster, *arguments)

    def wait_for_finding(self, command, kind):
        """The findings, once one is of that kind. At no time is one about a healthy application."""
        def find():
            findings = self.json(command)["findings"]
            assert not [f for f in findings if re.search("|".join([*HEALTHY, "orders"]), json.dumps(f))], findings
            return any(f["kind"] == kind and f.get("client_id") for f in findings) and findings

        return wait_for(f"a finding of the kind {kind}", lambda: self.ended.wait(0.5) or find(), 90)

    def check_manual(self, command):
        """Each line of the manual's output is one of the command's, but for its figures."""
        def shapes(text):
            return {" ".join(FIGURE.sub("N", line).split()) for line in text.splitlines()} - {""}

        (shown,) = re.findall(rf"^\$ moldau {re.escape(command)}\n((?s:.*?))^```", MANUAL.read_text(), re.MULTILINE)
        output = ""

        def agrees():
            nonlocal output
            output = self.cluster.moldau(*shlex.split(command), check=False).stdout
            # The manual's reader has a default profile, so the suggested commands there name no cluster.
            return shapes(shown) <= shapes(re.sub(r" --(bootstrap|command-config) [^\s`]+", "", output))

        try:
            wait_for(f"moldau {command} prints what the manual shows", lambda: self.ended.wait(0.2) or agrees())
        finally:
            print(f"$ moldau {command}\n{output}")

    # ---- the incidents ----

    def stage_hot_key(self):
        self.cluster.create_topic("clicks", partitions=6)
        self.add_user("tracker", "--produce", "clicks")
        self.start(self.write, "tracker", "clicks", lambda n: "tenant-42" if n % 10 else f"tenant-{n}", size=1000)

    def stage_loop(self, client_id_of=lambda _: "mailer-1"):
        self.cluster.create_topic("mails")
        self.add_user("mailer", "--produce", "mails")
        self.start(self.write_each_with_a_new_producer, "mailer", "mails", client_id_of)

    def stage_missing_acl(self):
        self.cluster.create_topic("refunds")
        self.add_user("returns", "--consume", "refunds", "--group", "returns")
        self.start(self.write, "returns", "refunds", lambda _: None)


@pytest.fixture
def shop(replicated):
    with Shop(replicated(settings=SETTINGS)) as staged:
        yield staged


def test_a_hot_key(shop):
    shop.stage_hot_key()
    (finding,) = shop.wait_for_finding("top", "hot_key")
    assert (finding["topic"], finding["key"], finding["client_id"]) == ("clicks", "tenant-42", "tracker-1")
    assert (finding["principal"], finding["address"]) == ("User:tracker", "127.0.0.1")
    shop.check_manual("top --once --limit 2")
    top = shop.json("top")
    leader = shop.cluster.leader("clicks", finding["partition"]).id
    assert [top["partitions"][0][name] for name in ("topic", "partition", "broker")] == [
        "clicks", finding["partition"], leader]
    applications = [client["client_id"] for client in top["clients"] if client["client_id"] != "moldau"]
    assert (top["topics"][0]["topic"], applications[0]) == ("clicks", "tracker-1")

    # Whoever may describe the topic but not read it learns neither the key nor the client.
    shop.add_user("watcher", "--produce", "clicks")
    seen = json.dumps(shop.json("top", *options_of_user("watcher")))
    assert "clicks" in seen and not re.search("tenant|tracker|orders", seen), seen


def test_a_client_that_reconnects_in_a_loop(shop):
    shop.stage_loop()
    (finding,) = shop.wait_for_finding("clients", "reconnects")
    assert (finding["client_id"], finding["principal"], finding["address"]) == ("mailer-1", "User:mailer", "127.0.0.1")
    shop.check_manual("clients")


def test_a_loop_of_producers_that_are_numbered_as_in_java(shop):
    shop.stage_loop(lambda number: f"producer-{number}")
    (finding,) = shop.wait_for_finding("clients", "reconnects")
    assert (finding["client_id"], finding["principal"]) == ("producer-*", "User:mailer")


def test_a_missing_acl(shop):
    shop.stage_missing_acl()
    (finding,) = shop.wait_for_finding("clients", "acl")
    assert (finding["client_id"], finding["principal"], finding["topic"]) == ("returns-1", "User:returns", "refunds")
    assert finding["command"] == "moldau acls add --allow-principal User:returns --operation Write --topic refunds"
    shop.start(shop.write, "web", "orders", lambda _: None, **{"sasl.password": "outdated", "client.id": "web-2"})
    shop.check_manual("clients refusals")
    shop.cluster.moldau(*shlex.split(finding["command"])[1:])
    wait_for("the command has helped", lambda: any(
        use["bytes_per_second"] > 0 for client in shop.json("clients", "--topic", "refunds")["clients"]
        for use in client["writes"]), 60)


def test_a_producer_over_its_quota(shop):
    shop.cluster.create_topic("images")
    shop.add_user("importer", "--produce", "images")
    shop.cluster.moldau("quotas", "set", "--user", "importer", "producer_byte_rate=50000")
    shop.start(shop.write, "importer", "images", lambda _: None, size=1000, **{"batch.size": 20000})
    (finding,) = shop.wait_for_finding("top", "quota")
    assert finding["client_id"] == "importer-1"
    shop.check_manual("top --once --sort throttled --limit 1")


@isolated
def test_the_console_shows_each_finding_on_the_first_page():
    os.mkdir("run")
    os.environ["XDG_RUNTIME_DIR"] = os.path.abspath("run")
    with running(ReplicatedCluster(settings=SETTINGS)) as cluster, Shop(cluster) as shop, subprocess.Popen(
            [f"{BUILD}/moldau", "console", *command_options(cluster.bootstrap)], stdout=subprocess.PIPE,
            text=True) as console:
        try:
            with Browser(types.SimpleNamespace(url="")) as browser:
                browser.open(console.stdout.readline().strip())
                find_incidents(shop, browser)
        finally:
            console.send_signal(signal.SIGINT)


def find_incidents(shop, browser):
    browser.see("3 of 3 serving")
    assert browser.texts("[data-finding]") == []
    shop.stage_hot_key()
    shop.stage_loop()
    shop.stage_missing_acl()
    browser.see('have the key "tenant-42". Its main writer is tracker-1 (User:tracker)', "[data-finding=hot_key]")
    browser.see("mailer-1 (User:mailer) at 127.0.0.1: It reconnects in a loop", "[data-finding=reconnects]")
    browser.see("--allow-principal User:returns --operation Write --topic refunds", "[data-finding=acl]")
    assert not re.search("|".join(HEALTHY), browser.text(".findings"))
    partition = int(re.search(r"Partition (\d)", browser.text("[data-finding=hot_key]"))[1])

    browser.click("Topics")
    wait_for("the topics' rates", lambda: {row[0] for row in browser.rows() if re.search("kB/s", row[4])} >= {
        "clicks", "orders"}, 60)
    browser.click("Traffic")
    browser.see("in group billing")
    browser.click("Overview")
    browser.click(f"broker-{shop.cluster.leader('clicks', partition).id}")
    wait_for("the busiest partition",
             lambda: [row[:2] for row in browser.rows()[:1]] == [["clicks", str(partition)]], 60)
    browser.see("User:tracker at 127.0.0.1", "tbody")
    browser.click("Leaders")
    browser.see("clicks\t2 of 6", "tbody")
