"""Compares what the applications have seen with what the topics have, and says what an operation must not have done."""
import collections
import contextlib
import dataclasses
import enum
import itertools
import re
import time

from applications import ACKS_1_BY_DEFAULT, ORDERS, PARTITIONS, TIMEOUT_S, TOPICS, Application, holds_within
from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, TopicPartition
from libraries import DEBIAN_LIBRDKAFKA


class Effect(enum.Enum):
    """What an operation may do to applications. find_faults() has the rules."""
    NONE = "nothing moves"
    MOVES = "leaders and coordinators move, as planned"
    FAILURE = "a node fails"
    REWIND = "ORDERS goes back to an earlier state, while its consumers are stopped"
    REPLACEMENT = "ORDERS is replaced under its running clients"


COMMITTED_AFTER_S = 90     # Streams commits every 30 s, and the other consumers more often.
JOIN_TIMEOUT_S = 305       # Java waits max.poll.interval.ms and 5 s for the response to a JoinGroup.
# The errors that these clients show when a broker stops. docs/reference/clients.md explains each.
ERRORS_OF_CLIENTS = {
    "kafka-python consumer": "KafkaConnectionError",
    "librdkafka 2.0 consumer": "Subscribed topic not available: .*Unknown topic",
}


@dataclasses.dataclass
class Row:
    """What one application has noticed of one operation."""
    name: str
    title: str
    topics: tuple
    is_producer: bool
    is_new: bool
    errors: list
    records: int = 0
    lost: int = 0
    doubled: int = 0
    out_of_order: int = 0
    longest_wait_s: float = 0.0     # for an acknowledgement, or from the acknowledgement until the delivery
    was_stopped: bool = False       # as a step of the operation
    was_stuck: bool = False         # it did not go on without a restart


def find_faults(app, row, effect):
    found = {name for name in ("lost", "doubled", "out_of_order", "errors", "was_stuck") if getattr(row, name)}
    if effect is Effect.REPLACEMENT and ORDERS in app.topics:
        return []
    if effect is Effect.REWIND and ORDERS in app.topics:
        found -= {"doubled", "out_of_order", "errors"}
    if effect in (Effect.MOVES, Effect.FAILURE):
        if app.is_producer and not app.is_idempotent:
            found -= {"doubled", "out_of_order"}
        # With acks=1, a record is acknowledged before the next leader has it.
        if app.is_producer and app.library in ACKS_1_BY_DEFAULT:
            found -= {"lost"}
        # A member that has to join its group again reads on from its last commit.
        if app.is_consumer and app.kind != "channel":
            found -= {"doubled"}
        if app.title in ERRORS_OF_CLIENTS and all(re.search(ERRORS_OF_CLIENTS[app.title], e) for e in row.errors):
            found -= {"errors"}
    if effect is Effect.FAILURE and not (app.is_idempotent and app.kind != "transactions"):
        found -= {"errors"}
    values = dataclasses.asdict(row) | {"errors": sorted(set(row.errors))[:3]}
    return [f"{app.name}: {name}: {values[name]}" for name in sorted(found)]


def count_disorder(logs, records, first_number):
    """{producer: Counter} of the records from that number on. logs: the numbers in each partition."""
    counts = collections.defaultdict(collections.Counter)
    for log in logs:
        seen, highest = set(), {}
        for number in log:
            if number < first_number:
                continue
            producer = records[number].producer
            if number in seen:
                counts[producer]["doubled"] += 1
            elif number < highest.get(producer, -1):
                counts[producer]["out_of_order"] += 1
            seen.add(number)
            highest[producer] = max(number, highest.get(producer, -1))
    return counts


def find_replays(app, effect, began_at):
    """A member that joins again may repeat records, but none that it committed long before the operation."""
    is_orders_excused = effect in (Effect.REWIND, Effect.REPLACEMENT)
    old = [record for record in app.repeated if app.received_at[record.number] < began_at - COMMITTED_AFTER_S
           and not (is_orders_excused and record.topic == ORDERS)]
    return [f"{app.name} has lost its commits, and got {len(old)} old records again"] if old else []


def find_idempotent_disorder(logs, records, topics):
    """In all records of these topics, since a retry may arrive operations later."""
    of_topics = [log for log in logs if log and records[log[0]].topic in topics]
    return [f"{producer.name} is idempotent, but the log has {dict(counts)}"
            for producer, counts in count_disorder(of_topics, records, 0).items() if producer.is_idempotent]


def find_phantoms(app, missing):
    """missing: records that are in no log. A consumer's default is to get aborted records too."""
    phantoms = [r for r in missing if r.number in app.received_at and r.producer.kind != "transactions"]
    return [f"{app.name} has got {len(phantoms)} records that the topic lacks"] if phantoms else []


def wait_for_all(find_late, seconds=TIMEOUT_S):
    """Until find_late() returns no application. A long wait says for whom."""
    deadline = time.monotonic() + seconds
    while not holds_within(min(30, deadline - time.monotonic()), lambda: not find_late()):
        if time.monotonic() >= deadline:
            return
        print(f"    waiting for {', '.join(app.name for app in find_late()[:5])}")


class Judge:
    """Each begin() is followed by a finish(), which judges all that has happened since the last finish()."""

    def __init__(self, apps):
        self.apps, self.libraries = apps, itertools.cycle(apps.commands)
        self.judged = 0         # the number of the first record that is not judged yet
        self.gone = set()       # the numbers of records that need not be in the topics
        self.ends = {}          # {(topic, partition): offset}, as last read
        self.intact_topics = set(TOPICS)    # those that were never replaced under their producers
        self.began_at = time.monotonic()
        self.forget_operation()

    def forget_operation(self):
        self.stopped, self.stuck, self.excused = set(), set(), set()
        self.faults, self.newcomers = [], []

    def connect(self, group):
        return contextlib.closing(Consumer(self.apps.access.librdkafka() | {
            "group.id": group, "enable.auto.commit": False, "enable.partition.eof": True, "log_level": 0,
            "fetch.wait.max.ms": 20, "isolation.level": "read_committed", "auto.offset.reset": "earliest"}))

    def read(self, *topics):
        """The numbers in each partition, over new connections."""
        logs, ends = {key: [] for key in itertools.product(topics, range(PARTITIONS))}, {}
        with self.connect("app_judge") as consumer:
            def has_read_all():
                for record in consumer.consume(100_000, 0.1):
                    key = record.topic(), record.partition()
                    if not record.error():
                        logs[key].append(int(record.value()))
                    elif record.error().code() == KafkaError._PARTITION_EOF:
                        ends[key] = record.offset()
                return len(ends) == len(logs)
            consumer.assign([TopicPartition(*key, OFFSET_BEGINNING) for key in logs])
            assert holds_within(TIMEOUT_S, has_read_all, 0), f"a new client cannot read {logs.keys() - ends.keys()}"
        self.ends |= ends
        return list(logs.values())

    def numbers_in(self, *topics):
        return set().union(*self.read(*topics))

    def acknowledged(self, topic):
        return {r.number for r in self.apps.records if r.topic == topic and r.acknowledged_at} - self.gone

    def settle(self):
        """After work that is no operation. Dozens of clients that start at once are slow, and may see timeouts."""
        self.find_stuck(seconds=3 * TIMEOUT_S)
        for app in self.apps.all():
            app.errors.clear()
        _, faults = self.finish(Effect.FAILURE)
        assert not faults, faults

    def prepare_newcomers(self, topics, library=None):
        """The consumer's group gets offsets near the end, as that of an application which is deployed again."""
        library = library or next(self.libraries)
        consumer = Application(library, "consumer", *topics, is_new=True)
        self.newcomers = [consumer, Application(library, "producer", topics[-1], is_new=True),
                          Application("Java", "admin", topics[-1], is_new=True)]
        consumer.first_number = len(self.apps.records)
        offsets = [TopicPartition(*key, self.ends[key]) for key in consumer.partitions]

        def commit():
            """It fails while the coordinator moves."""
            with contextlib.suppress(KafkaException), self.connect(consumer.name) as client:
                return client.commit(offsets=offsets, asynchronous=False)
            return None
        assert holds_within(TIMEOUT_S, commit, 1), f"{consumer.name} takes no offsets"

    def begin(self):
        self.began_at = time.monotonic()

    def start_newcomers(self):
        self.apps.start(self.newcomers)

    def start_checkpointing(self):
        """A consumer of ORDERS that keeps its own offsets, for this operation. It has read new records afterwards."""
        app = Application(DEBIAN_LIBRDKAFKA, "checkpointing", ORDERS, is_new=True)
        self.newcomers.append(app)
        self.apps.start([app])
        assert not self.find_stuck([app])

    def stop(self, apps):
        self.stopped.update(apps)
        self.apps.stop(apps)

    def find_stuck(self, apps=None, topics=TOPICS, seconds=TIMEOUT_S):
        """Those that do not send or receive a new record in each of their partitions of these topics."""
        number = len(self.apps.records)
        apps = [app for app in (self.apps.wanted() if apps is None else apps) if app.kind != "admin"]
        self.apps.send_everywhere(apps)
        wait_for_all(lambda: [app for app in apps if app.is_running and not app.has_passed(number, topics)], seconds)
        return [app for app in apps if not app.has_passed(number, topics)]

    def restart(self, stuck):
        self.stuck.update(stuck)
        restartable = [app for app in stuck if app.process]
        self.apps.stop(restartable)
        self.apps.start(restartable)
        assert not (left := self.find_stuck(stuck)), (
            f"these do not go on after a restart: {[(app.name, app.errors[-1:]) for app in left]}")

    def restart_process(self, stuck):
        """For a known fault of the library, so this restart is reported, but is no fault of the operation."""
        process = stuck[0].process
        together = [app for app in self.apps.wanted() if app.process is process]
        process.kill()
        assert holds_within(TIMEOUT_S, lambda: not any(app.is_running for app in together))
        for app in together:
            app.errors.clear()
        self.excused.update(stuck)
        self.apps.start(together)

    def go_on_without_host(self):
        """KafkaJS repeats its requests on the silent connection for minutes, and cannot even be closed meanwhile."""
        kafkajs = [app for app in self.apps.wanted() if app.library == "KafkaJS"]
        # A new consumer may have been joining its group on that host.
        joining = [app for app in self.newcomers if app.is_consumer and app.is_wanted and app.library == "Java"]
        self.restart(self.find_stuck([app for app in self.apps.wanted() if app not in kafkajs + joining]))
        self.restart(self.find_stuck(joining, seconds=JOIN_TIMEOUT_S + TIMEOUT_S))
        if stuck := self.find_stuck(kafkajs, seconds=5):
            self.restart_process(stuck)

    def wait_for_answers(self, end):
        def is_answered():
            with self.apps.lock:
                return all(min(app.unanswered, default=end) >= end for app in self.apps.all())
        assert holds_within(TIMEOUT_S, is_answered), "a producer got neither an acknowledgement nor an error"

    def read_settled(self, end):
        """A record is hidden while an earlier transaction is open, so this reads up to a later one."""
        later, logs = len(self.apps.records), []

        def has_later_records():
            logs[:] = self.read(*TOPICS)
            return all(max(log, default=-1) >= later for log in logs)
        self.apps.send_everywhere(app for app in self.apps.wanted() if app.kind == "idempotent")
        time.sleep(0.5)
        assert holds_within(TIMEOUT_S, has_later_records), "new records do not become readable"
        return [[number for number in log if number < end] for log in logs]

    def expected_by(self, app, numbers):
        records = (self.apps.records[number] for number in numbers if number >= app.first_number)
        return [record for record in records if record.topic in app.topics]

    def make_row(self, app, window, stored):
        row = Row(app.name, app.title, app.topics, app.is_producer, app.is_new, app.errors,
                  was_stopped=app in self.stopped, was_stuck=app in self.stuck, **app.counts)
        app.errors, app.counts, spans = [], collections.Counter(), []
        if app.is_producer:
            spans = [(r.sent_at, r.acknowledged_at) for r in window if r.producer is app and r.acknowledged_at]
        if app.is_consumer:
            expected = self.expected_by(app, stored)
            row.lost = sum(r.number not in app.received_at for r in expected)
            spans = [(r.acknowledged_at, app.received_at[r.number]) for r in expected
                     if r.acknowledged_at and r.number in app.received_at]
        since = max(self.began_at, app.started_at)
        row.records = len(spans)
        row.longest_wait_s = round(max([0, *(end - max(start, since) for start, end in spans)]), 3)
        return row

    def check_history(self, effect, logs, missing):
        """The faults that find_faults() excuses for no application."""
        if effect in (Effect.REWIND, Effect.REPLACEMENT):
            self.intact_topics.discard(ORDERS)
        self.faults += find_idempotent_disorder(logs, self.apps.records, self.intact_topics)
        with self.apps.lock:
            for app in self.apps.all():
                self.faults += find_replays(app, effect, self.began_at) + find_phantoms(app, missing)
                app.repeated.clear()

    def finish(self, effect):
        """Waits until all applications go on. Returns their rows, and the faults."""
        self.restart(self.find_stuck())
        end = len(self.apps.records)
        self.wait_for_answers(end)
        logs = self.read_settled(end)
        present = set().union(*logs)
        stored = [number for number in range(self.judged, end) if number in present]
        readers = [app for app in self.apps.wanted() if app.is_consumer]
        # A consumer that has kept its position in a replaced topic has skipped records, and no wait brings them.
        awaited = [n for n in stored if effect is not Effect.REPLACEMENT or self.apps.records[n].topic != ORDERS]

        def find_waiting():
            return [app for app in readers
                    if any(r.number not in app.received_at for r in self.expected_by(app, awaited))]
        wait_for_all(find_waiting)
        self.faults += [f"{app.name} has skipped records" for app in find_waiting()]
        self.apps.stop(self.newcomers)
        missing = [r for r in self.apps.records[:end] if r.number not in present and r.number not in self.gone]
        self.check_history(effect, logs, missing)
        lost = [record for record in missing if record.acknowledged_at]
        self.gone.update(record.number for record in lost)
        if effect is Effect.REPLACEMENT and lost:
            self.faults.append(f"{len(lost)} records are lost that the operation was not to remove")
        with self.apps.lock:
            for record in lost:
                record.producer.counts["lost"] += 1
            for producer, counts in count_disorder(logs, self.apps.records, self.judged).items():
                producer.counts.update(counts)
            # A producer that has long stopped can lose records too.
            judged = dict.fromkeys([*self.apps.wanted(), *self.newcomers, *(record.producer for record in lost)])
            rows = {app: self.make_row(app, self.apps.records[self.judged:end], stored) for app in judged}
        faults = self.faults + [fault for app, row in rows.items() for fault in find_faults(app, row, effect)]
        for app in self.excused:
            rows[app].was_stuck = True
        self.judged = end
        self.forget_operation()
        return list(rows.values()), faults


def summarize(rows):
    """A line about the longest waits, and one for each application that has noticed more than a wait."""
    steady = [row for row in rows if not row.is_new and not row.title.endswith("channel")]
    slowest = sorted(steady, key=lambda row: -row.longest_wait_s)[:4]
    lines = ["longest waits: " + ", ".join(f"{row.name} {row.longest_wait_s:.1f} s" for row in slowest)]
    for row in rows:
        noticed = [f"{getattr(row, name)} {name}" for name in ("lost", "doubled", "out_of_order") if getattr(row, name)]
        if row.was_stuck:
            noticed.append("needed a restart")
        if row.errors:
            noticed.append(f"{len(row.errors)} errors, first {row.errors[0][:160]}")
        if noticed:
            lines.append(f"{row.name}: {', '.join(noticed)}")
    return lines
