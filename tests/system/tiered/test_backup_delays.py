"""A partition that is offline, large or deleted holds up only its own backup (docs/operating/backup.md)."""

import os
import time

from confluent_kafka import Producer

from harness.cluster import wait_for
from harness.logins import librdkafka
from harness.tiered.backups import FAST, as_json, beside, committed, produce, read, store_of, wait_backed_up
from harness.tiered.restores import differences, objects_with, points
from harness.tiered.s3_mock import s3_settings

HOURLY = FAST | {"backup.interval.ms": 3600_000}


def plan(cluster):
    return as_json(cluster, "restore", *store_of(cluster), "--dry-run")


def end_in(report, name):
    return sum(topic["partitions"][0]["end"] for topic in report.get("topics", []) if topic["name"] == name)


def awaiting_topics(cluster):
    return [topic["name"] for topic in as_json(cluster, "backup", "status")["deleted_topics"] if topic["awaits_point"]]


def has_directory(cluster, topic):
    return any(os.path.isdir(f"{broker.log_dir}/{topic}-0") for broker in cluster.brokers.values())


def test_an_offline_partition_holds_the_offsets_back_only_for_a_while(tiered):
    old = tiered(brokers=3, settings=FAST | {"offsets.topic.replication.factor": 3})
    old.create_topic("orders")
    old.create_topic("scratch", 3, replicas=1)
    produce(old, "orders", [b"a"])
    committed(old, "orders", 1)
    wait_backed_up(old)
    old.brokers[3].stop()
    produce(old, "orders", [b"b"])
    committed(old, "orders", 2)
    produce(old, "orders", [b"c"])

    def find_point():
        """On a busy machine a barrier may break, and that point is then not exact at all."""
        report = plan(old)
        has_new_offsets = end_in(report, "orders") == 3 and "offsets_ahead" in differences(report)
        return has_new_offsets and "exact, except" in str(report["differences"]) and report["time_ms"]

    point = wait_for("a point with the new offsets", find_point, 90)
    for node in 1, 2:
        old.brokers[node].kill()

    new = beside(tiered, old)
    report = as_json(new, "restore", *store_of(old), "--force", "--at", str(point))
    assert committed(new, "orders") == 2 and len(read(new, "orders")) == 3
    messages = {difference["kind"]: difference["message"] for difference in report["differences"]}
    listed = as_json(new, "backup", "points", *store_of(old))["points"]
    last_complete = max(p["time_ms"] for p in listed if p["is_complete"] and p["time_ms"] < report["time_ms"])
    assert f"--at {last_complete}." in messages["offsets_ahead"] and "scratch" in messages["records_older"]
    assert "exact, except" in messages["not_exact"] and not report["is_exact"]


def test_a_long_upload_stops_no_other_partition(tiered):
    cluster = tiered(settings=FAST | {"remote.log.manager.copy.max.bytes.per.second": 10_000})
    cluster.create_topic("large", configs={"backup.enable": "false"})
    cluster.create_topic("small")
    produce(cluster, "large", [os.urandom(100_000) for _ in range(60)])
    cluster.moldau("configs", "set", "--topic", "large", "backup.enable=true")  # for ten minutes
    wait_for("an incomplete point", lambda: as_json(cluster, "backup", "status")["oldest"] == "large-0", 60)
    produce(cluster, "small", [b"a"])
    wait_for("a point with the small topic", lambda: end_in(plan(cluster), "small") == 1, 60)
    assert as_json(cluster, "backup", "status")["oldest"] == "large-0"


def test_while_the_store_is_away_retention_waits_by_time_and_not_by_size(tiered):
    cluster = tiered(settings=FAST)
    cluster.create_topic("by-time", configs={"retention.ms": 1, "message.timestamp.type": "LogAppendTime"})
    cluster.create_topic("by-size", configs={"retention.bytes": 1, "segment.bytes": 1 << 20})
    wait_backed_up(cluster)
    with cluster.store_away():
        produce(cluster, "by-time", [b"only copy"])
        for _ in range(2):  # so that retention has run after the record became too old
            produce(cluster, "by-size", [os.urandom(600_000) for _ in range(3)])
            wait_for("retention by size", lambda: len(read(cluster, "by-size")) <= 1, 60)
        assert read(cluster, "by-time") == [(0, b"only copy")]
    wait_for("retention by time", lambda: read(cluster, "by-time") == [], 60)
    assert objects_with(cluster, b"only copy")


def test_retention_waits_for_the_backup_only_up_to_its_limit(tiered):
    cluster = tiered(settings=FAST | {"backup.wait.max.ms": 1000})
    cluster.create_topic("t", configs={"retention.ms": 1, "message.timestamp.type": "LogAppendTime"})
    wait_backed_up(cluster)
    with cluster.store_away():
        produce(cluster, "t", [b"given up"])
        wait_for("the end of the wait", lambda: read(cluster, "t") == [], 60)
    assert not objects_with(cluster, b"given up")


def test_a_topic_that_is_deleted_while_the_store_is_away_loses_nothing(tiered):
    cluster = tiered(settings=HOURLY)
    cluster.create_topic("old")
    wait_for("the first point", lambda: points(cluster))
    with cluster.store_away():
        cluster.create_topic("new", configs={"retention.ms": 7654321})
        for topic in "old", "new":
            produce(cluster, topic, [b"a", b"b"])
            committed(cluster, topic, 1)
        cluster.moldau("topics", "delete", "old", "new")
        assert sorted(awaiting_topics(cluster)) == ["new", "old"] and has_directory(cluster, "old")
        assert "old" not in cluster.moldau("topics", "list").stdout
    for topic in "old", "new":
        cluster.moldau("restore", *store_of(cluster), "--topic", topic)
        assert read(cluster, topic) == [(0, b"a"), (1, b"b")] and committed(cluster, topic) == 1
    assert "7654321" in cluster.moldau("configs", "describe", "--topic", "new").stdout
    assert "without a last restore point" not in cluster.brokers[1].log()


def test_a_deleted_topic_loses_nothing_when_its_leader_restarts(tiered):
    cluster = tiered(brokers=2, settings=HOURLY)
    cluster.create_topic("t", 2, replicas=2)
    wait_for("the first point", lambda: points(cluster))
    known = len(points(cluster))
    with cluster.store_away():
        for partition in 0, 1:
            produce(cluster, "t", [b"a", b"b"], partition=partition)
        cluster.moldau("topics", "delete", "t")
        cluster.brokers[1].stop()
        cluster.brokers[1].start(wait=False)
        cluster.brokers[2].stop()
        cluster.brokers[1].wait_serving()
    wait_for("a point without the second leader", lambda: len(points(cluster)) > known, 60)
    cluster.brokers[2].start()
    assert "records_older" not in differences(as_json(cluster, "topics", "restore", "t"))
    assert read(cluster, "t", 0) == read(cluster, "t", 1) == [(0, b"a"), (1, b"b")]


def test_a_name_is_free_at_once_while_the_store_is_away(tiered):
    cluster = tiered(settings=HOURLY)
    cluster.create_topic("scratch", configs={"backup.enable": "false"})
    cluster.create_topic("t")
    wait_for("the first point", lambda: points(cluster))
    with cluster.store_away():
        for topic in "scratch", "t":
            produce(cluster, topic, [b"first"])
            cluster.moldau("topics", "delete", topic)
            cluster.create_topic(topic)
            produce(cluster, topic, [b"second"])
        assert awaiting_topics(cluster) == ["t"]
        cluster.brokers[1].stop()
        cluster.brokers[1].start()
        assert read(cluster, "t") == read(cluster, "scratch") == [(0, b"second")]
    cluster.moldau("topics", "restore", "t", "--yes", "--keep-as", "second")
    assert (read(cluster, "t"), read(cluster, "second")) == ([(0, b"first")], [(0, b"second")])


def test_a_deleted_topic_loses_nothing_with_its_leader(tiered):
    cluster = tiered(brokers=3, settings=HOURLY | {"offsets.topic.replication.factor": 3})
    cluster.create_topic("t", 3, replicas=3)
    wait_for("the first point", lambda: points(cluster))
    with cluster.store_away():
        for partition in range(3):
            produce(cluster, "t", [b"a", b"b"], partition=partition)
        cluster.moldau("topics", "delete", "t")
        cluster.brokers[3].kill()
        cluster.brokers[3].wipe()
    wait_for("its last point", lambda: awaiting_topics(cluster) == [], 120)
    cluster.brokers[3].start()
    assert "records_older" not in differences(as_json(cluster, "topics", "restore", "t"))
    assert [read(cluster, "t", partition) for partition in range(3)] == [[(0, b"a"), (1, b"b")]] * 3


def test_the_logs_of_a_deleted_topic_go_with_its_last_point_or_its_backup(tiered):
    cluster = tiered(settings=HOURLY)
    for topic in "stored", "discarded":
        cluster.create_topic(topic)
        produce(cluster, topic, [b"a"])
    wait_for("the first point", lambda: points(cluster))
    cluster.moldau("topics", "delete", "stored")
    wait_for("the removal of its directory", lambda: not has_directory(cluster, "stored"), 60)
    assert awaiting_topics(cluster) == []
    with cluster.store_away():
        cluster.moldau("topics", "delete", "discarded")
        cluster.moldau("backup", "delete", "--topic", "discarded")
        cluster.create_topic("discarded")
        assert read(cluster, "discarded") == []


def test_an_active_partition_costs_two_requests_a_round(tiered, proxy):
    partitions, store = 40, s3_settings(proxy.url)
    cluster = tiered(settings=FAST | store | {"remote.log.sweep.interval.ms": 3600_000})
    cluster.create_topic("t", partitions)
    producer = Producer({**librdkafka(cluster.bootstrap), "enable.idempotence": False})

    def write_and_wait():
        for partition in range(partitions):
            producer.produce("t", b"x", partition=partition)
        assert producer.flush(30) == 0
        written_ms = time.time() * 1000

        def is_stored():
            now_ms = time.time() * 1000
            age_ms = as_json(cluster, "backup", "status")["age_ms"]
            return age_ms is not None and age_ms < now_ms - written_ms - 500

        wait_for("a complete point", is_stored, 60)

    write_and_wait()
    reads, indexes = proxy.requests["GET"] + proxy.requests["LIST"], proxy.requests["PUT"]
    write_and_wait()
    assert proxy.requests["PUT"] - indexes >= 2 * partitions
    assert proxy.requests["GET"] + proxy.requests["LIST"] - reads < partitions / 2
