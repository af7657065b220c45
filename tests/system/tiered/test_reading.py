"""Consumers of records that are only in the store. The tests share three brokers and a directory as their store."""
import contextlib
import glob
import os
import time
import uuid

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from kafka.record import MemoryRecords

from harness.cluster import wait_for
from harness.kafka_schema import Connection
from harness.logins import librdkafka
from harness.sharewire import ACCEPT, COPY, LETTER_TOPIC, LETTERS_ENABLED, REJECT, Member, configure, read_letters
from harness.tiered.tiered_cluster import TieredCluster
from harness.timing import scaled

EARLIEST, MAX_TIMESTAMP, EARLIEST_LOCAL, LAST_TIERED, PENDING_UPLOAD = -2, -3, -4, -5, -6
OFFSET_OUT_OF_RANGE, REQUEST_TIMED_OUT, STORAGE_ERROR, MOVED_TO_TIER = 1, 7, 56, 109
VALUE_BYTES = 20_000            # about fifty in a segment
EPOCH_MS = int(time.time() - 3600) * 1000
FETCH_RATE = "remote.log.manager.fetch.max.bytes.per.second"
FETCH_BYTES = "kafka_server_brokertopicmetrics_remotefetchbytes_total"


@pytest.fixture(scope="module")
def cluster():
    cluster = TieredCluster(brokers=3)
    try:
        yield cluster.start()
    finally:
        cluster.finish()


def value(number, tag=b""):
    return (b"%s%d " % (tag, number)).ljust(VALUE_BYTES, b"x")


class Topic:
    def __init__(self, cluster, name=None, partitions=1, replicas=1):
        self.cluster, self.name, self.partitions = cluster, name or uuid.uuid4().hex, partitions
        cluster.create_tiered_topic(self.name, partitions, replicas)
        self.leaders = [cluster.leader(self.name, p) for p in range(partitions)]
        self.leader = self.leaders[0]

    def producer(self, **settings):
        return Producer({**librdkafka(self.cluster.bootstrap), "enable.idempotence": True, "log_level": 0,
                         "batch.num.messages": 3, **settings})

    def fill(self, count, start=0, tag=b"", timestamp=lambda n: EPOCH_MS + 10 * n):
        """Produces to each partition, and waits until all but the last segments have left the leader's disk."""
        producer, failures = self.producer(), []
        for partition in range(self.partitions):
            for n in range(start, start + count):
                producer.produce(self.name, value(n, tag), partition=partition, timestamp=timestamp(n),
                                 on_delivery=lambda error, _: error and failures.append(error))
        assert producer.flush(scaled(60)) == 0 and not failures
        self.wait_tiered(start + count - 53)
        return self

    def wait_tiered(self, offset):
        for partition in range(self.partitions):
            wait_for("local deletion", lambda p=partition: self.list_offset(EARLIEST_LOCAL, p)["offset"] >= offset, 60)

    def list_offset(self, timestamp, partition=0, **values):
        with Connection(self.leaders[partition].address, timeout=scaled(60)) as c:
            response = c.call("ListOffsets", 11, replica_id=-1, **values, topics=[
                {"name": self.name, "partitions": [{"partition_index": partition, "timestamp": timestamp}]}])
        return response["topics"][0]["partitions"][0]

    def fetch(self, offset, version=12, via=None, replica_id=-1):
        with Connection((via or self.leader).address) as c:
            response = c.call("Fetch", version, replica_id=replica_id, max_wait_ms=300, min_bytes=1, topics=[{
                "topic": self.name,
                "partitions": [{"partition": 0, "fetch_offset": offset, "partition_max_bytes": 100_000}]}])
        return response["responses"][0]["partitions"][0]

    @contextlib.contextmanager
    def consumer(self, offset=0, **settings):
        consumer = Consumer({**librdkafka(self.cluster.bootstrap), "group.id": "unused", "log_level": 0,
                             "enable.auto.commit": False, "auto.offset.reset": "error", "check.crcs": True, **settings})
        consumer.assign([TopicPartition(self.name, p, offset) for p in range(self.partitions)])
        try:
            yield consumer
        finally:
            consumer.close()

    def objects(self):
        """The paths of its segments in the store, oldest first."""
        with Connection(self.leader.address) as c:
            topic_id = c.call("Metadata", 12, topics=[{"name": self.name}])["topics"][0]["topic_id"]
        return sorted(glob.glob(f"{self.cluster.store}/*/{topic_id.hex()}/0/*.segment"))


def take(consumer, count):
    """The values of the next records. Any error that reaches the application fails the test."""
    values = []
    while len(values) < count:
        message = consumer.poll(scaled(60))
        assert message is not None and not message.error(), (len(values), message and message.error())
        values.append(message.value())
    return values


def records_of(partition):
    batches, found = MemoryRecords(partition["records"] or b""), []
    while batches.has_next():
        found += [(r.offset, r.value) for r in batches.next_batch()]
    return found


def set_fetch_rate(broker, rate):
    with Connection(broker.address) as c:
        response = c.call("IncrementalAlterConfigs", 1, resources=[{
            "resource_type": 4, "resource_name": str(broker.id),
            "configs": [{"name": FETCH_RATE, "config_operation": 0 if rate else 1, "value": rate and str(rate)}]}])
    assert response["responses"][0]["error_code"] == 0, response


@pytest.fixture(scope="module")
def history(cluster):
    """Three replicas of 400 records, of which number 30 has the largest timestamp."""
    return Topic(cluster, replicas=3).fill(400, timestamp=lambda n: EPOCH_MS + (100_000 if n == 30 else 10 * n))


def test_a_consumer_reads_from_the_store_and_on_into_the_local_log(history):
    before = history.leader.metrics()[FETCH_BYTES]
    with history.consumer() as consumer:
        assert take(consumer, 400) == [value(n) for n in range(400)]
    assert history.leader.metrics()[FETCH_BYTES] - before > 300 * VALUE_BYTES
    with history.consumer(123) as consumer:
        assert take(consumer, 2) == [value(123), value(124)]


def test_a_fetch_of_tiered_records_does_not_wait_for_min_bytes(history):
    with Connection(history.leader.address, timeout=scaled(60)) as c:
        response = c.call("Fetch", 12, max_wait_ms=600_000, min_bytes=1 << 30, topics=[
            {"topic": history.name, "partitions": [{"partition": 0, "partition_max_bytes": 2 << 20}]}])
    assert records_of(response["responses"][0]["partitions"][0])[0] == (0, value(0))


@pytest.mark.parametrize("version", [0, 2, 3])
def test_old_clients_get_converted_records(history, version):
    found = wait_for("records", lambda: records_of(history.fetch(77, version)))
    assert found == [(n, value(n)) for n in range(77, 77 + len(found))]


def test_the_special_offsets(history):
    def at(timestamp):
        found = history.list_offset(timestamp)
        return found["error_code"], found["offset"], found["leader_epoch"]
    local_start = at(EARLIEST_LOCAL)[1]
    assert 300 < local_start < 400
    assert [at(t) for t in (EARLIEST, LAST_TIERED, PENDING_UPLOAD, MAX_TIMESTAMP)] == [
        (0, 0, 0), (0, local_start - 1, 0), (0, local_start, 0), (0, 30, 0)]
    assert [at(EPOCH_MS + ms)[1] for ms in (0, 155, 300, 301, 100_000, 100_001)] == [0, 16, 30, 30, 30, -1]


def test_a_follower_serves_its_zone_from_the_store(cluster, history):
    follower = next(b for b in cluster.serving() if b is not history.leader)
    wait_for("the follower's local deletion", lambda: not glob.glob(f"{follower.log_dir}/{history.name}-0/{0:020}.log"))
    with history.consumer(**{"client.rack": follower.rack}) as consumer:
        assert take(consumer, 400) == [value(n) for n in range(400)]
    assert follower.metrics()[FETCH_BYTES] > 0


def test_a_replica_is_sent_to_the_store(tiered):
    """With logins, only a broker may fetch as a replica."""
    topic = Topic(tiered(brokers=2, plaintext=True), replicas=2)
    topic.fill(200)
    assert topic.fetch(0, replica_id=3 - topic.leader.id)["error_code"] == MOVED_TO_TIER


def test_searches_by_time_after_delete_records_inside_the_store(cluster):
    topic = Topic(cluster).fill(300, timestamp=lambda n: EPOCH_MS + {70: 90_000, 200: 80_000}.get(n, 10 * n))
    with Connection(topic.leader.address) as c:
        response = c.call("DeleteRecords", 2, timeout_ms=30_000,
                          topics=[{"name": topic.name, "partitions": [{"partition_index": 0, "offset": 71}]}])
    assert response["topics"][0]["partitions"][0]["low_watermark"] == 71

    def offset_at(timestamp):
        found = topic.list_offset(timestamp)
        assert found["error_code"] == 0
        return found["offset"]
    assert [offset_at(t) for t in (EARLIEST, 0, EPOCH_MS + 1500, EPOCH_MS + 85_000)] == [71, 71, 150, -1]
    assert offset_at(MAX_TIMESTAMP) == 200
    assert topic.fetch(70)["error_code"] == OFFSET_OUT_OF_RANGE
    with topic.consumer(71) as consumer:
        assert take(consumer, 229) == [value(n) for n in range(71, 300)]


def test_one_fetch_of_many_tiered_partitions_and_a_local_one_keeps_to_max_bytes(cluster):
    topic = Topic(cluster, partitions=36, replicas=1).fill(60)
    mine = [p for p, leader in enumerate(topic.leaders) if leader is topic.leader]
    offsets = dict.fromkeys(mine[1:], 0) | {mine[0]: topic.list_offset(EARLIEST_LOCAL, mine[0])["offset"]}

    def fetch_all():
        wanted = [{"partition": p, "fetch_offset": offsets[p], "partition_max_bytes": 150_000}
                  for p in sorted(offsets, key=offsets.get)]
        response = c.call("Fetch", 12, max_wait_ms=100, min_bytes=1, max_bytes=200_000,
                          topics=[{"topic": topic.name, "partitions": wanted}])
        partitions = response["responses"][0]["partitions"]
        assert sum(len(p["records"] or b"") for p in partitions) <= 200_000
        for p in partitions:
            assert p["error_code"] == 0
            for offset, found in records_of(p):
                assert (offset, found) == (offsets[p["partition_index"]], value(offset))
                offsets[p["partition_index"]] += 1
        return set(offsets.values()) == {60}

    def downloaded():
        files = glob.glob(f"{topic.leader.log_dir}/moldau-tier-cache/{topic_id}-*")
        return {os.path.basename(path).split("-")[1] for path in files}
    assert len(mine) >= 10
    topic_id = topic.objects()[0].split("/")[-3]
    with Connection(topic.leader.address) as c:
        c.call("Fetch", 12, max_wait_ms=0, max_bytes=200_000, topics=[{
            "topic": topic.name, "partitions": [{"partition": p, "partition_max_bytes": 150_000} for p in mine]}])
        wait_for("the downloads", lambda: len(downloaded()) >= 8)
        time.sleep(0.2)
        assert len(downloaded()) == 8       # the others would be evicted before their turn
        wait_for("every partition is read", fetch_all, 60)


def test_no_aborted_record_is_read_by_a_consumer_or_a_share_group(cluster):
    topic, expected = Topic(cluster), []
    long, short = (topic.producer(**{"transactional.id": topic.name + name}) for name in "ab")
    for producer in (long, short):
        producer.init_transactions(60)
    for long_commits in (False, True, False):       # each spans several objects, and the last also both tiers
        long.begin_transaction()
        for i in range(6):
            short.begin_transaction()
            for producer, commits, count in ((long, long_commits, 15), (short, i % 2 == 0, 3)):
                for _ in range(count):
                    data = value(len(expected), b"kept" if commits else b"aborted")
                    producer.produce(topic.name, data, partition=0)
                    expected += [data] if commits else []
                assert producer.flush(60) == 0
            (short.commit_transaction if i % 2 == 0 else short.abort_transaction)(60)
        (long.commit_transaction if long_commits else long.abort_transaction)(60)
    short.begin_transaction()
    short.produce(topic.name, b"last", partition=0)
    short.commit_transaction(60)
    expected.append(b"last")
    topic.wait_tiered(280)
    with topic.consumer(**{"isolation.level": "read_committed", "max.partition.fetch.bytes": 70_000}) as consumer:
        assert take(consumer, len(expected)) == expected

    addresses = [broker.address for broker in cluster.serving()]
    configure(addresses, topic.name, share_auto_offset_reset="earliest", share_isolation_level="read_committed")
    member, delivered = Member(lambda: addresses, topic.name, "a", topic.name), []
    while b"last" not in delivered:
        records = member.fetch(7)
        delivered += [data.encode() for _, (data, _) in sorted(records.items())]
        assert member.acknowledge(*((offset, offset, ACCEPT) for offset in sorted(records))) == 0
    assert delivered == expected


def test_a_share_group_starts_at_a_time_in_the_store(cluster):
    now_ms = int(time.time() * 1000)
    topic = Topic(cluster).fill(200, timestamp=lambda n: now_ms - (7_200_000 if n < 80 else 0))
    addresses = [broker.address for broker in cluster.serving()]
    configure(addresses, topic.name, share_auto_offset_reset="by_duration:PT1H")
    assert Member(lambda: addresses, topic.name, "a", topic.name).fetch(1) == {80: (value(80).decode(), 1)}


@pytest.mark.parametrize("fault", ["missing", "damaged"])
def test_a_bad_object_holds_up_only_its_consumers_and_is_not_skipped(cluster, fault):
    topic = Topic(cluster).fill(250)
    path = topic.objects()[1]
    with open(path, "rb") as f:
        good = f.read()
    first = int.from_bytes(good[:8], "big")
    os.remove(path)
    if fault == "damaged":
        with open(path, "wb") as f:
            f.write(good[:7] + bytes([good[7] ^ 1]) + good[8:])
    with topic.consumer() as consumer:
        assert take(consumer, first) == [value(n) for n in range(first)]
        wait_for("the error", lambda: topic.fetch(first)["error_code"] == STORAGE_ERROR)
        assert topic.list_offset(EPOCH_MS + 10 * first)["error_code"] == STORAGE_ERROR
        topic.fill(5, start=250)
        assert records_of(topic.fetch(254))[-1] == (254, value(254))
        assert consumer.poll(1) is None
        if fault == "missing":      # a second line would be held back for ten seconds
            wait_for("the log line", lambda: topic.fetch(first) and os.path.basename(path) in topic.leader.log())
        with open(path + ".new", "wb") as f:
            f.write(good)
        os.rename(path + ".new", path)
        assert take(consumer, 255 - first) == [value(n) for n in range(first, 255)]
    assert topic.leader.metrics()["kafka_server_replicamanager_offlinereplicacount"] == 0


def test_a_search_times_out_and_a_fetch_waits_while_downloads_are_throttled(cluster):
    topic = Topic(cluster).fill(400)
    set_fetch_rate(topic.leader, 1)
    try:
        # Each download until the setting has arrived, and the first after it, still passes.
        held = next(n for n in range(0, 340, 55)
                    if topic.list_offset(EPOCH_MS + 10 * n, timeout_ms=500)["error_code"] == REQUEST_TIMED_OUT
                    or time.sleep(0.2))
        response = topic.fetch(held)
        assert (response["error_code"], response["high_watermark"], records_of(response)) == (0, 400, [])
    finally:
        set_fetch_rate(topic.leader, None)
    assert topic.list_offset(EPOCH_MS + 10 * held)["offset"] == held


def test_a_reader_outlives_the_tier_process_and_the_worker(cluster):
    topic, records = Topic(cluster).fill(400), []

    def read_until(offset):
        response = topic.fetch(len(records))
        assert response["error_code"] in (0, STORAGE_ERROR)
        records.extend(records_of(response))
        return len(records) >= offset
    for i, role in enumerate(("tier", "worker", "tier")):
        wait_for("records", lambda i=i: read_until(20 + 70 * i))
        topic.leader.kill_role(role)
    wait_for("the last record", lambda: read_until(400), 120)
    assert records == [(n, value(n)) for n in range(400)]


def test_a_topic_that_is_created_again_has_none_of_the_old_records(cluster):
    for tag in (b"old", b"new"):
        topic = Topic(cluster, "again", replicas=3).fill(150, tag=tag)
        with topic.consumer() as consumer:
            assert take(consumer, 150) == [value(n, tag) for n in range(150)]
        cluster.moldau("topics", "delete", "again")
        wait_for("the deletion", lambda: not any(cluster.partitions("again", via) for via in cluster.serving()))


def test_a_replica_that_started_at_the_tiers_end_knows_the_epochs_in_the_store(cluster):
    topic = Topic(cluster, replicas=2).fill(150)
    first = topic.leader
    first.stop()
    topic.leader = topic.leaders[0] = cluster.leader(topic.name)
    topic.fill(150, start=150)
    first.wipe()
    first.start()
    cluster.wait_in_sync(topic.name)
    topic.leader.stop()
    topic.leader = topic.leaders[0] = first
    assert cluster.leader(topic.name) is first

    def end_of_first_epoch():
        with Connection(first.address) as c:
            response = c.call("OffsetForLeaderEpoch", 4, topics=[
                {"topic": topic.name, "partitions": [{"partition": 0, "leader_epoch": 0}]}])
        found = response["topics"][0]["partitions"][0]
        return not found["error_code"] and (found["leader_epoch"], found["end_offset"])
    assert wait_for("the end of the first epoch", end_of_first_epoch) == (0, 150)
    assert topic.list_offset(EARLIEST)["leader_epoch"] == 0
    with topic.consumer() as consumer:
        assert take(consumer, 300) == [value(n) for n in range(300)]
    cluster.start()


def test_a_dead_letter_is_a_copy_of_a_record_in_the_store(cluster):
    topic = Topic(cluster).fill(250)
    cluster.create_topic(f"dlq.{topic.name}", configs=LETTERS_ENABLED)
    addresses = [broker.address for broker in cluster.serving()]
    configure(addresses, topic.name, share_auto_offset_reset="earliest",
              **{LETTER_TOPIC: f"dlq.{topic.name}", COPY: "true"})
    member = Member(lambda: addresses, topic.name, "a", topic.name)
    assert list(member.fetch(1)) == [0] and member.acknowledge((0, 0, REJECT)) == 0
    wait_for("the record is archived", lambda: member.progress()[0] == 1, 60)
    assert read_letters(cluster, f"dlq.{topic.name}")[0]["value"] == value(0).decode()
