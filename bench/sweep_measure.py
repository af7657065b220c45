"""What a row of bench/sweep is, and how it is timed.

A scene prepares one server with inputs of one size. Each of its rows returns a Work, whose step is then repeated and
timed. All figures are for one unit of the work, so a cost that grows with its input has the same figure at both sizes.
"""
import collections
import contextlib
import dataclasses
import functools
import itertools
import json
import random
import resource
import signal
import statistics
import struct
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any, ClassVar, NamedTuple, cast

from harness.cluster import free_port, wait_for
from harness.kafka_schema import ALL_APIS, Codec, Connection
from harness.secured import AUTHORIZER, Authority
from harness.txnwire import RETRIABLE, first_error
from load_client import build_sync_delay
from systems import Kafka, Moldau, System, cpu_seconds, progress

PASS_S, PASSES, MEASURE_S = 0.2, 3, 1.5
SLOW_PASS_S = 3
WARM_UP_S = 3
STEP_LIMIT_S = 60
TOPICS_AT_ONCE = 500
ALWAYS_DECODED_BYTES = 200
Step = Callable[[], object]
Clock = Callable[[], float]
Fields = dict[str, Any]


class Cost(NamedTuple):
    """In seconds for one unit."""
    cpu: float
    elapsed: float
    is_steady: bool = True


class Servers(NamedTuple):
    brokers: int = 1
    sync_delay_ms: float = 0


@dataclasses.dataclass
class Work:
    step: Step
    units: float = 1
    clock: Clock | None = None      # whose CPU time counts; by default the server's
    peer: Step | None = None        # another program that does the same against this server
    floor: Step | None = None       # the bare system calls or codec, in the calling thread
    is_self_timed: bool = False     # the step runs once, and returns its Cost


@dataclasses.dataclass(frozen=True)
class Row:
    name: str
    text: str
    unit: str
    peer: str                       # "Kafka" runs the same step against Kafka's broker
    floor: str
    is_command: bool                # it is judged by elapsed time too
    prepare: Callable[[Any], Work]
    is_wait: bool = False           # so is this one, although its CPU time is the servers'

    @property
    def counts_elapsed(self) -> bool:
        return self.is_command or self.is_wait


def row(text: str, unit: str, peer: str = "", floor: str = "", is_command: bool = False,
        is_wait: bool = False) -> Callable[[Callable[[Any], Work]], Row]:
    """Makes a method of a scene a row."""
    return lambda method: Row(method.__name__.replace("_", "-"), text, unit, peer, floor, is_command, method, is_wait)


@contextlib.contextmanager
def time_limit(seconds: float) -> Iterator[None]:
    def on_alarm(*_: object) -> None:
        raise RuntimeError(f"not done within {seconds:.0f} s")

    signal.signal(signal.SIGALRM, on_alarm)
    signal.setitimer(signal.ITIMER_REAL, max(seconds, 0.001))
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)


def children_cpu_s() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def time_pass(step: Step, units: float, clock: Clock, seconds: float = PASS_S) -> Cost:
    cpu_before, began, steps = clock(), time.monotonic(), 0
    while steps == 0 or time.monotonic() - began < seconds:
        step()
        steps += 1
    elapsed = time.monotonic() - began
    return Cost((clock() - cpu_before) / steps / units, elapsed / steps / units)


def measure(step: Step, units: float, clock: Clock) -> Cost:
    """The median of the passes. The first only fills the caches, unless it is so slow that they do not matter."""
    began, passes = time.monotonic(), [time_pass(step, units, clock)]
    while len(passes) <= PASSES and time.monotonic() - began < (MEASURE_S if passes[1:] else SLOW_PASS_S):
        passes.append(time_pass(step, units, clock))
    passes = passes[1:] or passes
    return Cost(statistics.median(p.cpu for p in passes), statistics.median(p.elapsed for p in passes))


# ---- servers ----

def shared_settings(system: System, authority: Authority, tls_port: int) -> dict[str, str]:
    """One broker also has TLS and ACLs. Three have their defaults."""
    if len(system.brokers) > 1:
        return {}
    return {"authorizer.class.name": AUTHORIZER, "super.users": "User:ANONYMOUS", "ssl.keystore.type": "PEM",
            "ssl.keystore.location": authority.issue("broker", "/CN=broker"),
            "ssl.cipher.suites": "TLS_AES_256_GCM_SHA384",
            "listeners": f"PLAINTEXT://{system.bootstrap},SSL://127.0.0.1:{tls_port}"}


class SweepMoldau(Moldau):
    def __init__(self, parent: str | None, build: str, servers: Servers) -> None:
        super().__init__(parent, build, servers.brokers)
        self.variables = build_sync_delay(self.dir, servers.sync_delay_ms) if servers.sync_delay_ms else {}
        self.build, self.authority, self.tls_port = build, Authority(self.dir), free_port()
        self.settings |= shared_settings(self, self.authority, self.tls_port)

    def metadata(self, broker: int, topics: list[str] | None = None) -> tuple[int, list[tuple[int, int]]]:
        """Ends the wait for a build that has exited at once, as an old one does at a new option."""
        require(self.launcher.poll() is None, self.log_tail())
        return super().metadata(broker, topics)

    def make_clock(self) -> Clock:
        return functools.partial(cpu_seconds, self.pids())


class SweepKafka(Kafka):
    """Its JVMs serve consecutive scenes with the same Servers. The threads of their JIT compilers do not count."""

    def __init__(self, parent: str | None, class_path: str, servers: Servers) -> None:
        super().__init__(parent, class_path, servers.brokers, combined=True)
        self.servers = servers
        self.variables = build_sync_delay(self.dir, servers.sync_delay_ms) if servers.sync_delay_ms else {}
        self.java.insert(1, "-XX:-UseDynamicNumberOfCompilerThreads")
        self.authority, self.tls_port = Authority(self.dir), free_port()

    def more_settings(self, node: int) -> dict[str, str]:
        settings = shared_settings(self, self.authority, self.tls_port) | {"log.segment.delete.delay.ms": "0"}
        if len(self.brokers) > 1:
            return settings
        settings["listeners"] += f",CONTROLLER://127.0.0.1:{self.controller_port}"
        settings["listener.security.protocol.map"] = "PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT"
        for log in "transaction.state.log", "share.coordinator.state.topic":
            settings |= {f"{log}.replication.factor": "1", f"{log}.min.isr": "1"}
        return settings

    @functools.cached_property
    def compiler_threads(self) -> list[Path]:
        threads = [thread for node in self.brokers for thread in Path(f"/proc/{self.broker_pid(node)}/task").iterdir()]
        return [thread for thread in threads if "Compiler" in (thread / "comm").read_text()]

    def compiler_cpu_s(self) -> float:
        return sum(int((thread / "schedstat").read_text().split()[0]) for thread in self.compiler_threads) / 1e9

    def make_clock(self) -> Clock:
        return lambda: cpu_seconds(list(map(self.broker_pid, self.brokers))) - self.compiler_cpu_s()

    def warm_up(self, step: Step, limit_s: float, pass_s: float = PASS_S) -> bool:
        """Repeats the step until the compiler is almost idle and CPU time has stopped falling, three passes in a row.
        Returns False if the limit came first."""
        deadline, least, steady_passes = time.monotonic() + limit_s, float("inf"), 0
        while steady_passes < 3 and time.monotonic() < deadline:
            compiled_before, began = self.compiler_cpu_s(), time.monotonic()
            cpu = time_pass(step, 1, self.make_clock(), pass_s).cpu
            is_compiling = self.compiler_cpu_s() - compiled_before > 0.1 * (time.monotonic() - began)
            steady_passes = 0 if is_compiling or cpu < 0.95 * least else steady_passes + 1
            least = min(least, cpu)
        return steady_passes == 3


# ---- requests ----

class Request:
    """It is encoded once. Calling it sends it, and raises an exception if the response has an error.

    Python takes a second to decode a large response, so one that is as long as the last good one is not decoded."""

    def __init__(self, connection: Connection, api: str, version: int, **fields: Any) -> None:
        self.connection, self.api, self.version, self.good_length = connection, api, version, -1
        codec = Codec(ALL_APIS[api], "request", version)
        frame = struct.pack(">hhih5s", ALL_APIS[api].key, version, 0, 5, b"bench") + bytes(codec.flexible)
        frame += codec.encode(fields)
        self.frame = struct.pack(">i", len(frame)) + frame
        self.response: Fields = {}

    def try_once(self) -> int:
        self.connection.socket.sendall(self.frame)
        data = self.connection.receive_frame()
        if len(data) == self.good_length and len(data) > ALWAYS_DECODED_BYTES:
            return 0
        codec = Codec(ALL_APIS[self.api], "response", self.version)
        codec.data, codec.at = data, 4 + codec.flexible
        self.response = codec.decode()
        error: int = first_error(self.response)
        self.good_length = -1 if error else len(data)
        return error

    def __call__(self) -> Fields:
        """Waits for a leader or a coordinator that is not ready yet."""
        while (error := self.try_once()) in RETRIABLE:
            time.sleep(0.01)
        if error:
            raise RuntimeError(f"{self.api} failed with error {error}")
        return self.response


def in_turn(*steps: Step) -> Step:
    return lambda: [step() for step in steps]


def shell(line: str, directory: str) -> Step:
    def run() -> None:
        result = subprocess.run(["bash", "-o", "pipefail", "-c", line], cwd=directory, stdin=subprocess.DEVNULL,
                                stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True, check=False)
        if result.returncode != 0:
            raise RuntimeError(f"status {result.returncode}: {result.stderr.strip()[-200:]}")
    return run


def require(condition: object, text: str) -> None:
    if not condition:
        raise RuntimeError(text)


@functools.cache
def make_orders(count: int) -> list[bytes]:
    """JSON records of about 200 bytes, the same in every run."""
    draw = random.Random(count)

    def make(number: int) -> Fields:
        return {"id": number, "customer": f"customer-{draw.randrange(100_000)}", "price": draw.randrange(100_000) / 100,
                "status": draw.choice(["placed", "paid", "shipped", "returned"]), "session": draw.randbytes(16).hex(),
                "products": [f"product-{draw.randrange(5000)}" for _ in range(draw.randint(3, 6))]}
    return [json.dumps(make(number), separators=(",", ":")).encode() for number in range(count)]


def make_names(prefix: str, count: int) -> list[str]:
    """In no order. A longer list begins with the shorter one."""
    draw = random.Random(prefix)
    return [f"{prefix}-{draw.randbytes(6).hex()}" for _ in range(count)]


def split(items: Sequence[Any], length: int) -> Iterator[Sequence[Any]]:
    return (items[first:first + length] for first in range(0, len(items), length))


# ---- scenes ----

class Scene:
    """Moldau gets a new broker for each scene and size. Kafka's stays, so a scene deletes its topics at the end."""
    sizes: ClassVar[tuple[int, int]]
    size_text: ClassVar[str]
    peer_size_max: ClassVar[float] = float("inf")
    servers: ClassVar[Servers] = Servers()
    limit_s: ClassVar[float] = STEP_LIMIT_S     # for a row; twice as much for prepare()

    def __init__(self, system: Any, size: int, peers: dict[str, str]) -> None:
        self.system, self.size, self.peers, self.stack = system, size, peers, contextlib.ExitStack()

    @classmethod
    def rows(cls) -> list[Row]:
        return [value for value in vars(cls).values() if isinstance(value, Row)]

    def start_moldau(self) -> None:
        self.system.start()

    def prepare(self) -> None:
        pass

    @property
    def is_kafka(self) -> bool:
        return isinstance(self.system, Kafka)

    def connect(self) -> Connection:
        """To broker 1."""
        return Connection(self.system.bootstrap.split(",")[0], timeout=self.limit_s)

    @functools.cached_property
    def connection(self) -> Connection:
        return self.stack.enter_context(self.connect())

    def disconnect(self) -> None:
        """The next request has a new connection."""
        vars(self).pop("connection", None)

    def connect_with_tls(self) -> Connection:
        return Connection(f"127.0.0.1:{self.system.tls_port}", self.system.authority.context(), timeout=STEP_LIMIT_S)

    def request(self, api: str, version: int, **fields: Any) -> Request:
        return Request(self.connection, api, version, **fields)

    def list_offsets(self, topics: Sequence[str], partitions: int, timestamp: int = -1) -> Request:
        wanted = [{"partition_index": index, "timestamp": timestamp} for index in range(partitions)]
        return self.request("ListOffsets", 6, replica_id=-1,
                            topics=[{"name": name, "partitions": wanted} for name in topics])

    def create_topics(self, names: Sequence[str], partitions: int, configs: dict[str, str] | None = None) -> None:
        """Returns when broker 1 leads all partitions. Each has a replica on every broker."""
        settings = [{"name": name, "value": value} for name, value in (configs or {}).items()]
        placement: Fields = {"num_partitions": partitions, "replication_factor": 1}
        if len(self.system.brokers) > 1:
            placement = {"num_partitions": -1, "replication_factor": -1, "assignments": [
                {"partition_index": index, "broker_ids": self.system.brokers} for index in range(partitions)]}
        for some in split(names, TOPICS_AT_ONCE):
            self.request("CreateTopics", 5, timeout_ms=60_000,
                         topics=[{"name": name, "configs": settings, **placement} for name in some])()
            self.delete_at_the_end(some)
            self.list_offsets(some, partitions)()

    def delete_at_the_end(self, names: Sequence[str]) -> None:
        if self.is_kafka:
            self.stack.callback(self.delete_topics, names)

    def delete_topics(self, names: Sequence[str]) -> None:
        """Returns when Kafka has removed the directories, which would otherwise count for the next scene."""
        def has_directories(broker: int) -> bool:
            paths = Path(self.system.log_dir(broker)).iterdir()
            return any(path.name.rsplit(".", 1)[0].rsplit("-", 1)[0] in gone for path in paths)

        with self.connect() as connection:
            Request(connection, "DeleteTopics", 5, topic_names=names, timeout_ms=60_000)()
        gone = set(names)
        wait_for("Kafka deletes the topics", lambda: not any(map(has_directories, self.system.brokers)))

    def create_topic(self, name: str, partitions: int = 1, configs: dict[str, str] | None = None) -> str:
        name = f"{name}-{time.monotonic_ns()}"
        self.create_topics([name], partitions, configs)
        return name

    def await_coordinator(self) -> None:
        """Kafka creates its internal topic at the first request."""
        self.request("FindCoordinator", 3, key="bench")()

    def choose_local_key(self, prefix: str, key_type: int = 0) -> str:
        """A group id, or with key_type 1 a transactional id, whose coordinator is broker 1."""
        keys = (f"{prefix}-{number}" for number in itertools.count())
        return next(key for key in keys
                    if self.request("FindCoordinator", 3, key=key, key_type=key_type)()["node_id"] == 1)

    def compare_commands(self, own: str, peer: str = "", units: float = 1) -> Work:
        """Two lines for the shell. {moldau} is the command, {broker} the address, and {java} starts Kafka's tools."""
        words = collections.defaultdict(lambda: "missing", moldau=self.system.program, broker=self.system.bootstrap)
        words |= self.peers
        own_step, peer_step = (shell(line.format_map(words), self.system.dir) for line in (own, peer))
        return Work(own_step, units, children_cpu_s, peer_step if peer else None)


@contextlib.contextmanager
def open_scene(kind: type[Scene], size: int, server: str | SweepKafka, parent: str | None,
               peers: dict[str, str]) -> Iterator[Scene]:
    """server: Kafka, or the directory of a build of Moldau."""
    scene = kind(SweepMoldau(parent, server, kind.servers) if isinstance(server, str) else server, size, peers)
    with scene.stack:
        if isinstance(server, str):
            scene.stack.callback(scene.system.remove)
            scene.start_moldau()
        try:
            scene.prepare()
        except OSError:
            progress(scene.system.log_tail())
            raise
        yield scene


def measure_work(scene: Scene, work: Work) -> Cost:
    if work.is_self_timed:
        return cast(Cost, work.step())
    is_steady = not isinstance(scene.system, SweepKafka) or scene.system.warm_up(work.step, WARM_UP_S)
    return measure(work.step, work.units, work.clock or scene.system.make_clock())._replace(is_steady=is_steady)
