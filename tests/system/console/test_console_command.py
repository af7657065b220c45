"""`moldau console --profile`, as docs/operating/console.md shows it: the console of a cluster that no control plane
manages."""

import contextlib
import json
import os
import re
import signal
import subprocess
import types
from pathlib import Path

from harness.browser import Browser
from harness.cluster import BUILD, children, run, wait_for
from harness.console import Page, running
from harness.groups import commit
from harness.isolated import isolated
from harness.logins import command_options
from harness.manual import TOP, shell_blocks
from harness.replicated import ReplicatedCluster, has_exited
from harness.timing import scaled

DEFAULT_PORT = 9081


@contextlib.contextmanager
def console_of_three_brokers():
    """Yields the cluster, and the link that the command has printed. The brokers have no metrics listener."""
    os.mkdir("run")
    os.environ.update(MOLDAU_PROFILES=os.path.abspath("profiles.json"), XDG_RUNTIME_DIR=os.path.abspath("run"),
                      AWS_EC2_METADATA_DISABLED="true", AWS_ACCESS_KEY_ID="of-another",
                      AWS_SECRET_ACCESS_KEY="endpoint", PATH=f"{BUILD}:{os.environ['PATH']}")
    (command,) = shell_blocks(TOP / "docs/operating/console.md", "run by tests/system/console/test_console_command.py")
    with running(ReplicatedCluster(settings={"metrics.listeners": ""})) as cluster:
        cluster.create_topic("orders", partitions=3)
        run("moldau", "profile", "create", "shop", *command_options(cluster.bootstrap))
        with subprocess.Popen(["sh", "-c", f"exec {command}"], stdout=subprocess.PIPE, text=True) as console:
            try:
                link = console.stdout.readline().strip()
                assert re.fullmatch(rf"http://127\.0\.0\.1:{DEFAULT_PORT}/clusters/shop#token=\S+", link), link
                started = children(console.pid)
                assert [path.stat().st_mode & 0o777 for path in Path("run").iterdir()] == [0o700]
                yield cluster, link
            finally:
                console.send_signal(signal.SIGINT)
        assert console.returncode == 0 and not list(Path("run").glob("moldau-*"))
        wait_for("its processes have ended", lambda: all(map(has_exited, started)))


def produce(cluster):
    cluster.moldau("produce", "orders", stdin="record\n" * 100)


@isolated
def test_the_console_has_metrics_and_health_and_leaves_nothing():
    with console_of_three_brokers() as (cluster, link):
        page = Page(DEFAULT_PORT)
        assert page.sign_in(link=link.split("#token=")[1]) == 200 and page.body["onlyCluster"] == "shop"
        commit(cluster.bootstrap, "billing", "orders", {0: 0, 1: 0, 2: 0})

        def has_sample(*names, **subject):
            produce(cluster)
            assert page.send("POST", "/console/samples", {"cluster": "shop", "since": 0, **subject}) == 200
            return any(all(sample.get(name, 0) > 0 for name in names) for sample in page.body["samples"])

        wait_for("the cluster's charts", lambda: has_sample("bytesIn", "produceP99", "lag", "diskBytes"), 60)
        assert page.body["sampled"] and sorted(broker["id"] for broker in page.body["brokers"]) == [1, 2, 3]
        wait_for("the topic's charts", lambda: has_sample("recordsIn", topic="orders"), 60)

        def lists_broker_down():
            page.kafka("DescribeProblems", {"with_cluster": True}, "shop")
            return "broker_down" in json.dumps(page.body)

        assert not lists_broker_down() and page.body["problems"] == []
        cluster.brokers[2].kill()
        wait_for("the problem", lists_broker_down)


@isolated
def test_the_console_of_one_cluster_in_the_browser():
    with console_of_three_brokers() as (cluster, link), Browser(types.SimpleNamespace(url="")) as browser:
        browser.open(link)
        browser.see("Healthy", ".heading")
        browser.see("3 of 3 serving")
        assert not re.search("Create cluster|Configurations|Detach", browser.text("body"))
        browser.click("Metrics")
        wait_for("the latency", lambda: produce(cluster) or re.search(r"p99\s+[\d.]+ ?[mµ]s", browser.text("main")), 90)
        cluster.brokers[2].kill()
        browser.click("Overview")
        browser.see("Degraded", ".heading")
        browser.see("2 of 3 serving")
        browser.see("broker_down")


@isolated
def test_a_cluster_that_cannot_be_reached_is_reported_at_once():
    os.mkdir("run")
    result = subprocess.run([f"{BUILD}/moldau", "console", "--bootstrap", "127.0.0.1:9092"], capture_output=True,
                            text=True, env={**os.environ, "XDG_RUNTIME_DIR": "run"}, timeout=scaled(60), check=False)
    assert (result.returncode, result.stdout, os.listdir("run")) == (3, "", []) and "refused" in result.stderr
