"""Runs the applications, and keeps account of every record that they send and receive. judge.py draws conclusions."""
import collections
import contextlib
import dataclasses
import itertools
import re
import subprocess
import threading
import time
from pathlib import Path

from libraries import DEBIAN_LIBRDKAFKA

# An operation on a topic is about ORDERS, and one on a broker is about a broker that leads no partition of PAYMENTS.
ORDERS, PAYMENTS = TOPICS = "orders", "payments"
PARTITIONS = 3
SEND_INTERVAL_S = 2     # of each producer
TIMED_INTERVAL_S = 0.1  # the same where waits are measured, so that no pause falls between two records
TIMEOUT_S = 150         # Many clients notice a lost host only after 60 s, and then have to join their groups again.
PRODUCERS = "producer", "idempotent", "transactions"
IDEMPOTENT_BY_DEFAULT = "Java", "franz-go", "kafka-python"
ACKS_1_BY_DEFAULT = "Sarama", "aiokafka"
TITLES = {"idempotent": "idempotent producer", "transactions": "transactional producer", "kip848": "KIP-848 consumer",
          "share": "share consumer", "streams": "Streams", "checkpointing": "consumer with its own offsets"}


def holds_within(seconds, check, interval_s=0.2):
    deadline = time.monotonic() + seconds
    while not check():
        if time.monotonic() > deadline:
            return False
        time.sleep(interval_s)
    return True


def enlarge_cpu_share(pid):
    """Linux shares the cores among sessions, and each daemon has one. With a single share for a dozen clients, their
    logins would time out on a busy machine, and be repeated without end. Only root may ask for more."""
    with contextlib.suppress(OSError):
        Path(f"/proc/{pid}/autogroup").write_text("-10")


@dataclasses.dataclass(frozen=True)
class Access:
    bootstrap: str
    login: tuple = ()       # the user, the password and the CA's file; empty for a plaintext listener

    def librdkafka(self):
        settings = {"bootstrap.servers": self.bootstrap}
        if self.login:
            settings |= {"security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-512"}
            settings |= zip(("sasl.username", "sasl.password", "ssl.ca.location"), self.login, strict=True)
        return settings


@dataclasses.dataclass(eq=False)
class Record:
    number: int             # its value, which is unique among all applications
    producer: "Application"
    topic: str
    partition: int
    sent_at: float
    acknowledged_at: float | None = None


class Application:
    def __init__(self, library, kind, *topics, is_new=False, access=None):
        """access: if it uses another cluster than the others."""
        self.library, self.kind, self.topics, self.is_new, self.access = library, kind, topics, is_new, access
        scope = topics[0] if len(topics) == 1 else "both"
        self.name = f"app_{library}_{'new-' * is_new}{kind}_{scope}".replace(".", "-")
        self.title = f"{library.replace('librdkafka-', 'librdkafka ')} {TITLES.get(kind, kind)}"
        self.is_producer = kind in PRODUCERS
        self.is_consumer = not self.is_producer and kind != "admin"
        self.is_idempotent = self.is_producer and (kind != "producer" or library in IDEMPOTENT_BY_DEFAULT)
        self.partitions = list(itertools.product(topics, range(PARTITIONS)))
        self.process, self.is_wanted, self.is_running, self.started_at = None, False, False, 0.0
        self.first_number = 0       # It need not receive earlier records.
        self.sent, self.unanswered = 0, set()
        self.newest = {}            # {(topic, partition): the highest number that was acknowledged or received}
        self.received_at = {}       # by number
        self.deliveries = set()     # (number, offset)
        self.repeated = []          # the records that it has got again in this operation
        self.positions = {}         # {(topic, partition): the highest offset}
        self.counts, self.errors = collections.Counter(), []

    def has_passed(self, number, topics=TOPICS):
        """It has sent or received that record, or a later one, in each of its partitions of these topics."""
        return all(self.newest.get(key, -1) >= number for key in self.partitions if key[0] in topics)

    def note_progress(self, record):
        key = record.topic, record.partition
        self.newest[key] = max(self.newest.get(key, -1), record.number)

    def note_delivery(self, record, offset):
        """A record that the log has at two offsets counts against its producer."""
        key = record.topic, record.partition
        if (record.number, offset) in self.deliveries:
            self.counts["doubled"] += 1
            self.repeated.append(record)
        elif self.kind not in ("share", "channel"):
            self.counts["out_of_order"] += offset < self.positions.get(key, -1)
            self.positions[key] = offset
        self.deliveries.add((record.number, offset))
        self.received_at.setdefault(record.number, time.monotonic())
        self.note_progress(record)

    def tell(self, command, *words):
        with contextlib.suppress(BrokenPipeError):      # The reader of its events reports a crash.
            self.process.stdin.write(" ".join([command, self.name, *map(str, words)]).encode() + b"\n")


def standard_set(libraries):
    found = []
    for library in libraries:
        found += [Application(library, "producer", topic) for topic in TOPICS]
        found.append(Application(library, "consumer", *TOPICS))
    for kind in "transactions", "share", "streams":
        found += [Application("Java", kind, topic) for topic in TOPICS]
    return [*found, Application("Java", "kip848", *TOPICS), Application("Java", "consumer", PAYMENTS),
            Application(DEBIAN_LIBRDKAFKA, "idempotent", *TOPICS), Application(DEBIAN_LIBRDKAFKA, "consumer", PAYMENTS)]


def timed_set(libraries):
    return [Application(*chosen) for chosen in itertools.product(libraries, ("producer", "consumer"), TOPICS)]


class Applications:
    def __init__(self, commands, access, interval_s=SEND_INTERVAL_S):
        """commands: see libraries.install()."""
        self.commands, self.access, self.interval_s = commands, access, interval_s
        self.by_name, self.processes, self.records = {}, {}, []
        self.lock, self.closing = threading.RLock(), threading.Event()
        threading.Thread(target=self.send_steadily, daemon=True).start()

    def all(self):
        return list(self.by_name.values())

    def wanted(self):
        return [app for app in self.all() if app.is_wanted]

    def process_for(self, app):
        command = self.commands[app.library]
        # These versions can crash when ORDERS gets another id, which must not end the applications of other topics.
        may_crash = ORDERS in app.topics and bool(re.fullmatch(r"librdkafka-2\.[4-8]", app.library))
        key = *command, may_crash
        if key not in self.processes or self.processes[key].poll() is not None:
            with open(f"{app.library}.log", "ab") as log:
                self.processes[key] = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                                       stderr=log, bufsize=0, start_new_session=True)
            enlarge_cpu_share(self.processes[key].pid)
            threading.Thread(target=self.read_events, args=(self.processes[key],), daemon=True).start()
        return self.processes[key]

    def start(self, apps):
        with self.lock:
            for app in apps:
                access = app.access or self.access
                self.by_name[app.name] = app
                app.process, app.started_at = self.process_for(app), time.monotonic()
                app.is_wanted = app.is_running = True
                app.positions.clear()
                app.tell("start", app.kind, ",".join(app.topics), access.bootstrap, *access.login)

    def start_gradually(self, apps):
        """Dozens of logins at once could all time out on a busy machine."""
        for index, app in enumerate(apps):
            self.start([app])
            started = apps[:index + 1]
            holds_within(10, lambda started=started: sum(
                other.process is started[-1].process and not other.newest for other in started) < 4)

    def stop(self, apps):
        """In good order: producers first get a while for their last records."""
        with self.lock:
            apps = [app for app in apps if app.is_wanted]
            for app in apps:
                app.is_wanted = False
        holds_within(10, lambda: not any(app.unanswered for app in apps))
        for app in apps:
            app.tell("stop")
        holds_within(TIMEOUT_S, lambda: not any(app.is_running for app in apps))
        assert not (left := [app.name for app in apps if app.is_running]), f"these do not stop: {left}"

    def close(self):
        self.closing.set()
        for process in self.processes.values():
            process.kill()
            process.wait()

    def send(self, app):
        with self.lock:
            if not (app.is_wanted and app.is_running):
                return
            # The producers begin at different partitions, so that every partition gets records at short intervals.
            turn = app.sent + list(self.by_name).index(app.name) // 3
            record = Record(len(self.records), app, *app.partitions[turn % len(app.partitions)], time.monotonic())
            self.records.append(record)
            app.sent += 1
            app.unanswered.add(record.number)
        app.tell("send", record.topic, record.partition, record.number)

    def send_everywhere(self, apps):
        """Saves the wait for each partition's turn."""
        for app in apps:
            if app.is_producer:
                for _ in app.partitions:
                    self.send(app)

    def send_steadily(self):
        while not self.closing.wait(0.01):
            producers = [app for app in self.wanted() if app.is_producer]
            for app in producers:
                self.send(app)
                time.sleep(self.interval_s / len(producers))

    def note_event(self, event, app, detail):
        if event == "ended":
            app.is_running = False
            app.unanswered.clear()
            return
        if event == "error":
            app.errors.append(detail)
            return
        number, _, rest = detail.partition(" ")
        record = self.records[int(number)]
        if event == "received":
            app.note_delivery(record, int(rest))
            return
        if event == "acknowledged":
            record.acknowledged_at = time.monotonic()
            app.note_progress(record)
        else:
            app.errors.append(rest)
        app.unanswered.discard(record.number)

    def read_events(self, process):
        with open(process.stdout.fileno(), errors="replace", closefd=False) as lines:
            for line in lines:
                event, name, *detail = line.rstrip().split(" ", 2)
                with self.lock:
                    self.note_event(event, self.by_name[name], "".join(detail))
        status = process.wait()
        with self.lock:
            for app in self.all():
                if app.process is process and app.is_running:
                    self.note_event("error", app, f"its process has ended with the status {status}")
                    self.note_event("ended", app, "")
