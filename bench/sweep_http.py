"""The rows of bench/sweep that use HTTP: /metrics, the schema registry, MSK's API and the console's requests."""
import functools
import itertools
import json
import os
import random
import subprocess
import urllib.parse
import urllib.request
from typing import Any

from harness.cluster import children, free_port
from harness.console import Page, new_token
from harness.control_plane import ControlPlane
from registry_requests import build_registration, list_family, send_all, wait_until_served
from sweep_measure import Clock, Scene, Work, make_names, require, row
from systems import cpu_seconds

REQUESTS_A_CONNECTION = 100


class Metrics(Scene):
    sizes, size_text = (1000, 10_000), "partitions"

    @row("`/metrics`", "partition")
    def metrics(self) -> Work:
        def scrape() -> None:
            with urllib.request.urlopen(f"http://127.0.0.1:{self.system.metrics_port}/metrics") as response:
                require(response.read().count(b'topic="topic-') >= self.size, "partitions are missing")

        self.create_topics(make_names("topic", self.size // 10), 10)
        return Work(scrape, self.size)


class Registry(Scene):
    sizes, size_text = (1000, 10_000), "schemas"

    def start_moldau(self) -> None:
        self.port = free_port()
        self.system.options = ["--registry-port", str(self.port)]
        self.system.start()

    def prepare(self) -> None:
        wait_until_served(self.port, ("PUT", "/config", '{"compatibility": "BACKWARD"}'))
        bodies = send_all(self.port, [build_registration(number) for number in range(self.size)])
        self.ids = [json.loads(body)["id"] for body in bodies]

    @row("Looking up a schema by id", "request")
    def registry_lookup(self) -> Work:
        ids = random.Random(self.size).choices(self.ids, k=REQUESTS_A_CONNECTION)
        return Work(functools.partial(send_all, self.port, [("GET", f"/schemas/ids/{id_}", None) for id_ in ids]),
                    len(ids))

    @row("Registering a schema", "request")
    def registry_register(self) -> Work:
        numbers = itertools.count(self.size)
        return Work(lambda: send_all(self.port, [build_registration(next(numbers)) for _ in range(10)]), 10,
                    functools.partial(cpu_seconds, list_family(self.system.launcher.pid)))


class Managed(Scene):
    """A control plane takes the place of the scene's broker."""

    def start_moldau(self) -> None:
        self.stack.callback(os.chdir, os.getcwd())
        os.chdir(self.system.dir)
        self.plane = ControlPlane()
        self.plane.command[0] = f"{self.system.build}/moldau-control"
        stop_clusters = [self.plane.command[0], "--data-dir", self.plane.dir, "--stop-clusters"]
        self.stack.callback(lambda: subprocess.run(stop_clusters, capture_output=True, check=False))
        self.stack.callback(self.plane.start().stop)

    def run_clusters(self, *words: str) -> Any:
        result = self.plane.run(self.system.program, "clusters", *words, "--output", "json")
        require(result.returncode == 0, result.stderr)
        return json.loads(result.stdout)

    def create_cluster(self, name: str) -> None:
        self.run_clusters("create", name, "--zones", "zone-a")

    def get(self, target: str) -> Any:
        status, body = self.plane.request("GET", target)
        require(status == 200, f"{target}: {status} {body}")
        return body

    def list_all(self, path: str, member: str) -> None:
        page = self.get(path)
        count = len(page[member])
        while page.get("nextToken"):
            page = self.get(f"{path}?nextToken={urllib.parse.quote(page['nextToken'], safe='')}")
            count += len(page[member])
        require(count >= self.size, f"{path} lists only {count}")


class ManagedTopics(Managed):
    sizes, size_text = (1000, 10_000), "topics"

    def prepare(self) -> None:
        self.create_cluster("bench")
        self.system.bootstrap = self.run_clusters("describe", "bench")["bootstrapBrokerString"]
        arn = self.get("/v1/clusters")["clusterInfoList"][0]["clusterArn"]
        self.path, self.names = f"/v1/clusters/{urllib.parse.quote(arn, safe='')}/topics", make_names("t", self.size)
        self.create_topics(self.names, 1)

    def make_clock(self) -> Clock:
        """Of the control plane and the broker."""
        with open(f"{self.plane.dir}/clusters/bench/run/broker-1.pid") as file:
            broker = int(file.read())
        return functools.partial(cpu_seconds, [self.plane.process.pid, broker, *children(broker)])

    @row("MSK's ListTopics, all pages", "topic")
    def msk_list_topics(self) -> Work:
        return Work(lambda: self.list_all(self.path, "topics"), self.size, self.make_clock())

    @row("MSK's DescribeTopic", "request")
    def msk_describe_topic(self) -> Work:
        return Work(lambda: self.get(f"{self.path}/{self.names[0]}"), 1, self.make_clock())

    @row("The console's list of topics", "topic")
    def console_topics(self) -> Work:
        def load() -> None:
            page.kafka("TopicSummary", {"topics": None}, "bench")
            require(len(page.body.get("topics", [])) >= self.size, f"topics are missing: {str(page.body)[:200]}")

        page = Page()
        require(page.sign_in(link=new_token(self.plane)) == 200, "the console refused the sign-in")
        return Work(load, self.size, self.make_clock())


class Clusters(Managed):
    sizes, size_text = (2, 20), "clusters"

    @row("MSK's ListClusters", "cluster")
    def msk_list_clusters(self) -> Work:
        """Only the control plane counts. The clusters use CPU whether or not they are listed."""
        for name in make_names("cluster", self.size):
            self.create_cluster(name)
        return Work(lambda: self.list_all("/v1/clusters", "clusterInfoList"), self.size,
                    functools.partial(cpu_seconds, [self.plane.process.pid]))
