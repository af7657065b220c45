"""The rows of bench/sweep on three brokers, with three replicas and min.insync.replicas=2.

The CPU time is that of all servers. A row with one client uses partitions and coordinators that broker 1 leads."""
import itertools
import os
import shutil
import signal
import subprocess
import time
from collections.abc import Callable

import sweep_protocol as protocol
from harness import health
from harness.cluster import children, wait_for
from harness.replicated import Broker, ReplicatedCluster, has_exited
from harness.timing import QUORUM_TIMEOUT_OPTIONS
from load_client import await_line, build_load_client, read_result
from sweep_measure import Cost, Scene, Servers, Step, Work, make_names, make_orders, row
from systems import cpu_seconds

MIN_ISR = {"min.insync.replicas": "2"}
KEYED_RATE, KEYED_WARM_UP_S, KEYED_PASS_S = 5000, 2, 4
PARTITIONS_OF_A_TOPIC = 10
TAKEOVER_DELAY_S = 1        # the least that the setting allows


def time_recovery(list_pids: Callable[[], list[int]], before: dict[int, float], is_done: Step, partitions: int) -> Cost:
    """From now until is_done(). `before` has the CPU times of the processes that already run."""
    began = time.monotonic()
    while not is_done():
        time.sleep(0.02 + partitions / 100_000)     # so that asking takes little of the machine
    elapsed = time.monotonic() - began
    cpu = sum(seconds - before.get(pid, 0) for pid, seconds in read_cpu_times(list_pids()).items())
    return Cost(cpu / partitions, elapsed / partitions)


def read_cpu_times(pids: list[int]) -> dict[int, float]:
    return {pid: cpu_seconds([pid]) for pid in pids}


class Replicated(Scene):
    servers = Servers(brokers=3)

    def create_spread_topics(self, names: list[str], partitions: int, configs: dict[str, str]) -> None:
        """The cluster chooses their leaders."""
        self.system.create_topics(names, partitions, configs)
        self.delete_at_the_end(names)
        wait_for("the topics are in sync", lambda: all(
            [isr for _, isr in self.system.metadata(broker, names)[1]] == [3] * partitions * len(names)
            for broker in self.system.brokers), self.limit_s)


class Batches(Replicated):
    sizes, size_text = (30, 300), "JSON records in a batch"

    @row("Produce to three replicas", "record", "Kafka")
    def replicated_produce(self) -> Work:
        batch = protocol.encode_batch(tuple(make_orders(self.size)))
        return Work(protocol.produce(self.connection, self.create_topic("produce", 1, MIN_ISR), batch), self.size)


class Commits(Replicated):
    sizes, size_text = (1, 10), "partitions"

    def prepare(self) -> None:
        self.topic = self.create_topic("commits", self.size, MIN_ISR)

    @row("OffsetCommit of one client, three replicas", "request", "Kafka")
    def replicated_commit(self) -> Work:
        return Work(protocol.commit(self, self.choose_local_key(self.topic), self.topic, self.size))

    @row("A transaction of one client, three replicas", "partition", "Kafka")
    def replicated_transaction(self) -> Work:
        return Work(protocol.make_transaction(self, self.topic, self.size, is_committed=True), self.size)


class Rejoining(Replicated):
    """A restarted JVM is cold, and its compiler counts."""
    sizes, size_text = (1000, 10_000), "partitions"
    peer_size_max, limit_s = 1000, 180

    def prepare(self) -> None:
        self.names = make_names("many", self.size // PARTITIONS_OF_A_TOPIC)
        self.create_topics(self.names, PARTITIONS_OF_A_TOPIC, MIN_ISR)
        records = [{"index": index, "records": protocol.encode_batch(tuple(make_orders(1)))}
                   for index in range(PARTITIONS_OF_A_TOPIC)]
        for name in self.names:
            self.request("Produce", 9, acks=-1, timeout_ms=60_000,
                         topic_data=[{"name": name, "partition_data": records}])()
        wait_for("all replicas are in sync", lambda: self.has_isr_of(3), self.limit_s)

    def has_isr_of(self, members: int) -> bool:
        return [isr for _, isr in self.system.metadata(1, self.names)[1]] == [members] * self.size

    def restart(self, end: Callable[[int], None]) -> Work:
        def step() -> Cost:
            leader = self.system.broker_pid(3)
            processes = [leader, *children(leader)]
            with self.system.stays_down(3):
                end(leader)
                wait_for("the broker ends", lambda: all(map(has_exited, processes)), self.limit_s)
                wait_for("it leaves the ISRs", lambda: self.has_isr_of(2), self.limit_s)
                before = read_cpu_times(self.system.pids())
            return time_recovery(self.system.pids, before, lambda: self.has_isr_of(3), self.size)

        return Work(step, is_self_timed=True)

    @row("A killed broker is in sync again", "partition", "Kafka", is_wait=True)
    def rejoin_after_kill(self) -> Work:
        return self.restart(lambda pid: os.killpg(pid, signal.SIGKILL))

    @row("A stopped broker is in sync again", "partition", "Kafka", is_wait=True)
    def rejoin_after_stop(self) -> Work:
        return self.restart(lambda pid: os.kill(pid, signal.SIGTERM))


class SlowSyncs(Replicated):
    """Kafka gets flush.messages=1, so that its acknowledgements wait for the same delay."""
    servers = Servers(brokers=3, sync_delay_ms=2)
    sizes, size_text = (100, 1000), "partitions"
    limit_s = 180

    @row("Idempotent librdkafka with keys, and syncs that take 2 ms longer; elapsed is the p99", "record", "Kafka",
         is_wait=True)
    def slow_syncs(self) -> Work:
        def step() -> Cost:
            command = [program, self.system.bootstrap, topic, *map(str, (KEYED_RATE, KEYED_WARM_UP_S, KEYED_PASS_S, 1))]
            with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, start_new_session=True) as client:
                try:
                    await_line(client, "begin")
                    before = clock()
                    await_line(client, "end")
                    cpu, result = clock() - before, read_result(client)
                finally:
                    client.kill()
            return Cost(cpu / result["records"], result["p99_ms"] / 1000)

        topic, clock = f"keyed-{self.size}", self.system.make_clock()
        program = build_load_client(self.system.dir)
        self.create_spread_topics([topic], self.size, MIN_ISR | {"flush.messages": "1"} if self.is_kafka else MIN_ISR)
        return Work(step, is_self_timed=True)


class Spare(Scene):
    """Four hosts take the place of the scene's broker. Each has a broker and a quorum node, and one is a spare."""
    sizes, size_text = (100, 1000), "partitions"
    limit_s = 180

    def start_moldau(self) -> None:
        self.cluster = cluster = ReplicatedCluster(brokers=3, quorum=3, build=self.system.build, plaintext=True,
                                                   settings={"spare.takeover.delay.ms": TAKEOVER_DELAY_S * 1000})
        for directory in cluster.dir, cluster.quorum.dir:
            self.stack.callback(shutil.rmtree, directory, ignore_errors=True)
        self.stack.callback(cluster.kill_all)
        voters = ",".join(node.peer_address for node in cluster.quorum.nodes.values())
        cluster.quorum.add(4, "--join", voters, "--observer", "true", *QUORUM_TIMEOUT_OPTIONS)
        cluster.brokers = {number: Broker(cluster, number, cluster.settings) for number in range(1, 5)}
        cluster.brokers[4].settings |= {"broker.spare": "true", "broker.rack": "zone-spare"}
        cluster.start()

    def list_pids(self) -> list[int]:
        leaders = [broker.process.pid for broker in self.cluster.serving()]
        leaders += [node.proc.pid for node in self.cluster.quorum.alive()]
        return list(itertools.chain(leaders, *map(children, leaders)))

    @row("A spare takes over a lost broker's empty replicas, after its delay", "partition", is_wait=True)
    def spare_takeover(self) -> Work:
        def has_taken_over() -> bool:
            states = [(sorted(p["replicas"]), sorted(p["isr"])) for p in cluster.partitions("spare")]
            return states == [([1, 2, 4], [1, 2, 4])] * self.size

        def step() -> Cost:
            cluster.brokers[3].lose_power()
            time.sleep(TAKEOVER_DELAY_S)
            return time_recovery(self.list_pids, read_cpu_times(self.list_pids()), has_taken_over, self.size)

        cluster = self.cluster
        cluster.create_topic("spare", self.size)
        cluster.wait_in_sync("spare")
        wait_for("the spare is ready", lambda: [s["ready"] for s in health.report(cluster)["spares"]] == [True], 60)
        return Work(step, is_self_timed=True)
