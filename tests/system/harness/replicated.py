"""A replicated cluster for system tests. Its processes are started directly, so nothing restarts them but the test.

    def test_failover(replicated):              # the fixture of conftest.py
        cluster = replicated(brokers=3, quorum=1, settings={"durability": "all"})
        cluster.create_topic("t", partitions=6)
        leader = cluster.leader("t", 0)
        leader.kill()                           # or freeze() and thaw(), or stop(); wipe() while it is down
        leader.start()
        cluster.wait_in_sync("t")

It runs on the files of `moldau hosts init`, with TLS, SCRAM and ACLs, so clients get their settings from logins.py.
plaintext=True gives a cluster without any of that.
"""
import contextlib
import os
import re
import shutil
import signal
import subprocess
import tempfile
import urllib.request

from harness import generated, logins
from harness.cluster import BUILD, children, free_port, wait_for
from harness.kafka_schema import shared_connection
from harness.quorums import Quorum
from harness.timing import BROKER_TIMEOUTS, scaled

FATAL_LOG_TEXT = ("AddressSanitizer", "runtime error:", "must:", "ThreadSanitizer")


def broker_count(host, port):
    """The number of running brokers, by that broker's DescribeCluster response; 0 if it does not respond."""
    try:
        with shared_connection(f"{host}:{port}", timeout=scaled(1)) as connection:
            response = connection.call("DescribeCluster", 0)
    except OSError:
        return 0
    return len(response["brokers"]) if response else 0


class Broker:
    """Broker `id` listens on 127.0.0.id and is in rack zone-(id mod 3)."""

    def __init__(self, cluster, node_id, settings):
        self.id = node_id
        self.host, self.port, self.metrics_port = f"127.0.0.{node_id}", free_port(), free_port()
        self.address = f"{self.host}:{self.port}"
        self.rack = f"zone-{node_id % 3}"
        self.log_dir = f"{cluster.dir}/broker-{node_id}"
        self.run_dir = f"{cluster.run_root}/{node_id}"
        self.log_path = f"{cluster.dir}/broker-{node_id}.log"
        self.settings = {
            "node.id": node_id, "broker.rack": self.rack,
            **(self.plaintext_settings() if cluster.plaintext else self.generated_settings()),
            "log.dirs": self.log_dir, "run.dir": self.run_dir, "workers": 1,
            "metrics.listeners": f"{self.host}:{self.metrics_port}", "group.initial.rebalance.delay.ms": 0,
            "quorum.bootstrap": ",".join(node.address for node in cluster.quorum.nodes.values()),
            **BROKER_TIMEOUTS, **settings,
        }
        self.build = cluster.build
        self.wrapper = []                       # a command that executes its arguments
        self.process = None
        self.frozen = False
        self.role_kills = 0
        self.log_start = 0

    def plaintext_settings(self):
        return {"listeners": f"PLAINTEXT://{self.address}"}

    def generated_settings(self):
        files = generated.on_loopback()
        settings = files.settings(self.id, "broker")
        logins.register(self.address, files.login)
        settings["listeners"] = settings["listeners"].replace(":9092,", f":{self.port},").replace(
            ":9095", f":{free_port()}")
        return settings

    def start(self, wait=True):
        assert not self.running()
        if "schema.registry.listeners" in self.settings:
            self.settings["schema.registry.listeners"] = self.settings["schema.registry.listeners"].format(
                host=self.host)
        command = [*self.wrapper, os.path.join(self.build, "moldau-broker")]
        for name, value in self.settings.items():
            command += ["--set", f"{name}={value}"]
        with open(self.log_path, "ab") as log:
            self.log_start = log.tell()
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stderr=log, start_new_session=True)
        if wait:
            self.wait_serving()

    def wait_serving(self, brokers=1):
        """Waits until it knows of at least that many running brokers."""
        wait_for(f"broker {self.id} lists {brokers} brokers",
                 lambda: not self.running() or broker_count(self.host, self.port) >= brokers, 60)
        assert self.running(), self.log()[-3000:]

    def wait_for_all_processes(self):
        """One worker is enough for a response, so a test could otherwise look for a process that is still starting."""
        def all_serve():
            with open(self.log_path, "rb") as log:
                log.seek(self.log_start)
                return b'role=supervisor msg="serving"' in log.read()
        if not {"log.output", "log.level"} & self.settings.keys():
            wait_for(f"every process of broker {self.id} serves", lambda: not self.running() or all_serve(), 60)

    def running(self):
        return self.process is not None and self.process.poll() is None

    def kill(self):
        """kill -9 of all its processes at once."""
        pids = list(children(self.process.pid))
        os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()
        self.frozen = False
        wait_for(f"the processes of broker {self.id} are gone", lambda: all(map(has_exited, pids)))

    def lose_power(self):
        """The run directory is in memory, so it is lost. Unlike in the simulators, every written byte survives."""
        self.kill()
        shutil.rmtree(self.run_dir)

    def kill_role(self, role):
        """kill -9 of one process, such as "agent", which the broker's supervisor then replaces."""
        pid = min(pid for pid, command in children(self.process.pid).items() if f"--role {role}" in command)
        os.kill(pid, signal.SIGKILL)
        self.role_kills += 1
        wait_for(f"the {role} of broker {self.id} is replaced", lambda: self.role_restarts() >= self.role_kills)

    def freeze(self):
        os.killpg(self.process.pid, signal.SIGSTOP)
        self.frozen = True

    def thaw(self):
        os.killpg(self.process.pid, signal.SIGCONT)
        self.frozen = False

    def stop(self):
        """A controlled shutdown."""
        self.process.terminate()
        assert self.process.wait(scaled(60)) == 0, self.log()[-3000:]

    def wipe(self):
        """Deletes its volume."""
        shutil.rmtree(self.log_dir)

    def log(self):
        with open(self.log_path, errors="replace") as f:
            return f.read()

    def role_restarts(self):
        return self.log().count('msg="a process ended and is replaced"')

    def metrics(self):
        with urllib.request.urlopen(f"http://{self.host}:{self.metrics_port}/metrics", timeout=scaled(10)) as response:
            lines = response.read().decode().splitlines()
        return {name: float(value) for name, value in (x.rsplit(" ", 1) for x in lines if x and x[0] != "#")}


def has_exited(pid):
    """Whether the process and all its threads have ended, and so released their locks and sockets."""
    try:
        with open(f"/proc/{pid}/stat") as f:
            return f.read().rsplit(")", 1)[1].split()[0] == "Z" and len(os.listdir(f"/proc/{pid}/task")) == 1
    except OSError:
        return True


class ReplicatedCluster:
    """`brokers` maps ids to Broker objects; `quorum` is a quorums.Quorum."""

    def __init__(self, brokers=3, quorum=1, settings=None, build=BUILD, plaintext=False):
        self.build, self.plaintext = build, plaintext
        self.dir = tempfile.mkdtemp(prefix="moldau-replicated-")
        self.run_root = tempfile.mkdtemp(prefix="moldau-replicated-", dir="/dev/shm")
        self.quorum = Quorum(quorum, prepare=self.prepare_quorum_node)
        self.settings = {"default.replication.factor": min(brokers, 3), **(settings or {})}
        self.brokers = {i: Broker(self, i, self.settings) for i in range(1, brokers + 1)}

    def prepare_quorum_node(self, node):
        """All nodes listen on 127.0.0.1, so all have the files of the first host."""
        node.build = self.build
        if self.plaintext:
            return
        files = generated.on_loopback()
        node.options += files.quorum_options(1)
        node.tls(**files.operator_tls)

    def start(self):
        """Starts the brokers that are not running, and waits until each lists all."""
        for broker in self.brokers.values():
            if not broker.running():
                broker.start(wait=False)
        for broker in self.brokers.values():
            broker.wait_serving(len(self.brokers))
            broker.wait_for_all_processes()
        return self

    def add_broker(self):
        node_id = max(self.brokers) + 1
        self.brokers[node_id] = Broker(self, node_id, self.settings)
        self.brokers[node_id].start()
        return self.brokers[node_id]

    @property
    def bootstrap(self):
        return ",".join(broker.address for broker in self.brokers.values())

    def serving(self):
        return [broker for broker in self.brokers.values() if broker.running() and not broker.frozen]

    def moldau(self, *args, stdin=None, check=True):
        """Runs the moldau command against a broker that serves."""
        result = subprocess.run([f"{BUILD}/moldau", *args, *logins.command_options(self.serving()[0].address)],
                                input=stdin, capture_output=True, text=True, timeout=scaled(60), check=False)
        assert not check or result.returncode == 0, (args, result.stdout, result.stderr)
        return result

    def create_topic(self, name, partitions=1, replicas=None, configs=None):
        options = ["--replication-factor", str(replicas)] if replicas else []
        for key, value in (configs or {}).items():
            options += ["--config", f"{key}={value}"]
        self.moldau("topics", "create", name, "--partitions", str(partitions), *options)
        wait_for(f"every broker knows {name}", lambda: all(self.partitions(name, via) for via in self.serving()))

    def partitions(self, topic, via=None):
        """One broker's view: a list of {"leader": id, "replicas": [ids], "isr": [ids]}; empty if it has none."""
        try:
            with shared_connection((via or self.serving()[0]).address, timeout=scaled(5)) as connection:
                response = connection.call("Metadata", 9, topics=[{"name": topic}], allow_auto_topic_creation=False)
        except OSError:
            return []
        found = response["topics"][0]["partitions"] if response else []
        return [{"leader": p["leader_id"], "replicas": p["replica_nodes"], "isr": p["isr_nodes"]}
                for p in sorted(found, key=lambda p: p["partition_index"])]

    def leader(self, topic, partition=0):
        """Waits until a serving broker leads the partition, and returns it."""
        def find():
            leaders = [p["leader"] for p in self.partitions(topic)[partition:partition + 1]]
            return next((broker for broker in self.serving() if broker.id in leaders), None)
        return wait_for(f"a leader of {topic}-{partition}", find)

    def wait_in_sync(self, topic, seconds=60):
        """Waits until every serving broker reports it, so that none acts on an older view afterwards."""
        def in_sync(via):
            partitions = self.partitions(topic, via)
            return partitions and all(sorted(p["isr"]) == sorted(p["replicas"]) for p in partitions)
        wait_for(f"all replicas of {topic} are in sync", lambda: all(map(in_sync, self.serving())), seconds)

    def finish(self):
        """Stops everything, and checks that no process restarted or crashed unless the test killed it."""
        try:
            running = [broker for broker in self.brokers.values() if broker.running()]
            for broker in running:
                broker.thaw()
                broker.process.terminate()
            for broker in running:
                assert broker.process.wait(scaled(60)) == 0, broker.log()[-3000:]
            for broker in (b for b in self.brokers.values() if b.process):
                log = broker.log()
                assert not any(text in log for text in FATAL_LOG_TEXT), log[-3000:]
                assert broker.role_restarts() == broker.role_kills, log[-3000:]
            for root, _, files in os.walk(self.dir):
                assert not any(re.fullmatch(r"core(\.\d+)?", name) for name in files), root
            self.quorum.finish()
            shutil.rmtree(self.dir)
        finally:
            self.kill_all()

    def kill_all(self):
        """Kills whatever still runs. Logs and data stay in self.dir."""
        for broker in self.brokers.values():
            if broker.running():
                with contextlib.suppress(ProcessLookupError):
                    broker.kill()
        for node in self.quorum.alive():
            node.kill()
        shutil.rmtree(self.run_root, ignore_errors=True)
