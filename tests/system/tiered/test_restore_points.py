"""A backup is a series of restore points, and says only what it has checked (docs/operating/backup.md)."""

import collections
import itertools
import os
import pathlib
import random
import shutil
import threading
import time

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

from harness.cluster import wait_for
from harness.golden import extract, releases_with
from harness.health import codes, wait_for_problem, wait_until_gone
from harness.kafka_schema import Connection
from harness.logins import librdkafka
from harness.tiered.backups import (
    FAST,
    KEY,
    as_json,
    beside,
    committed,
    destroy,
    outcome,
    produce,
    read,
    store_of,
    turn_backups_off,
    wait_backed_up,
)
from harness.tiered.restores import differences, now, objects_with, points, set_share_start

COMPACTED = {"cleanup.policy": "compact", "segment.ms": 200, "min.cleanable.dirty.ratio": 0.01}
CLEANING = FAST | {"log.cleaner.backoff.ms": 100}
STAGING = {"rsm.config.key.prefix": "staging", "backup.source.key.prefix": ""}
ALICE_READS = ("--allow-principal", "User:alice", "--operation", "Read")


def write_table(cluster, keys, value, producer=None):
    own = producer if producer is not None else Producer(librdkafka(cluster.bootstrap))
    for key in keys:
        own.produce("table", value and b"%d=%s" % (key, value), b"%d" % key)
    assert own.flush(30) == 0


def read_table(cluster, topic):
    return dict(value.split(b"=") for _, value in read(cluster, topic))


def share_start(cluster):
    with Connection(cluster.bootstrap) as connection:
        found = connection.call("DescribeShareGroupOffsets", 0, groups=[{"group_id": "queue", "topics": None}])
    return found["groups"][0]["topics"][0]["partitions"][0]["start_offset"]


def test_a_point_has_what_later_mistakes_have_removed(tiered):
    old = tiered(settings=CLEANING)
    old.create_topic("table", configs=COMPACTED)
    for topic in "orders", "payroll":
        old.create_topic(topic)
        produce(old, topic, [b"a", b"b", b"c"])
    write_table(old, range(100), b"good")
    committed(old, "payroll", 2)
    set_share_start(old, "orders", 1)
    old.moldau("acls", "add", "--topic", "payroll", *ALICE_READS)
    wait_backed_up(old)
    before, good, records = now(), read_table(old, "table"), read(old, "orders")

    def overwrite():
        write_table(old, range(0, 100, 2), b"bad")
        return b"0=good" not in [value for _, value in read(old, "table")]

    wait_for("a compaction", overwrite)
    old.moldau("configs", "set", "--topic", "orders", "retention.ms=1")
    set_share_start(old, "orders", 3)
    old.moldau("acls", "remove", "--topic", "payroll", *ALICE_READS)
    old.moldau("topics", "delete", "payroll")
    wait_for("the retention", lambda: read(old, "orders") == [])
    wait_backed_up(old)
    for option in "--at", "--until":
        old.moldau("restore", *store_of(old), "--topic", "table", "--as", option[2:], option, before)
        assert read_table(old, option[2:]) == good
    wait_backed_up(old)
    after = now()
    assert "no restore point before" in outcome(old, "restore", *store_of(old), "--dry-run", "--at", "1d")[1]
    assert "topic_deleted" in differences(as_json(old, "restore", *store_of(old), "--dry-run"))
    assert as_json(old, "backup", "verify", *store_of(old), "--at", before)["ok"]
    destroy(old)

    new = beside(tiered, old)
    report = as_json(new, "restore", *store_of(old), "--force", "--at", before, "--set", KEY,
                     "--restore-revoked-access")
    assert report["is_exact"] and report["time_ms"] <= int(before)
    assert differences(report) == {"retention_paused", "offset_gap", "revocations_unknown"}
    assert (read(new, "orders"), read(new, "payroll"), read_table(new, "table")) == (records, records, good)
    assert (committed(new, "payroll"), share_start(new)) == (2, 1)
    assert "User:alice" in new.moldau("acls", "list").stdout

    produce(new, "orders", [b"d"])
    new.store = old.store
    wait_backed_up(new)
    new.moldau("restore", *store_of(old), "--topic", "table", "--as", "abandoned", "--at", after)
    assert read_table(new, "abandoned")[b"0"] == b"bad"
    new.moldau("restore", *store_of(old), "--topic", "orders", "--as", "newest")
    assert read(new, "newest") == [*records, (1_000_000_003, b"d")]


def test_points_outlast_an_empty_cluster_with_the_same_id(tiered):
    old = tiered(settings=FAST)
    old.create_topic("t")
    produce(old, "t", [b"a", b"b"])
    old.moldau("acls", "add", "--topic", "t", *ALICE_READS)
    wait_backed_up(old)
    before, cluster_id = now(), as_json(old, "backup", "status")["backup_id"]
    destroy(old)

    node = old.quorum.nodes[1]
    node.stop()
    shutil.rmtree(node.dir)
    node.options += ["--cluster-id", cluster_id]
    node.start()
    old.brokers[1].wipe()
    old.start().create_topic("t")
    produce(old, "t", [b"other"])
    wait_for_problem(old, "tier_store_foreign")
    old.moldau("tier", "take-over", "--force")
    wait_backed_up(old)
    destroy(old)

    new = beside(tiered, old, settings={"authorizer.class.name": ""})
    report = as_json(new, "restore", *store_of(old), "--force", "--at", before, "--accept-open-access")
    assert "acls_not_enforced" in differences(report)
    assert read(new, "t") == [(0, b"a"), (1, b"b")]


class Pipeline:
    """Copies the topic `in` to another partition of `out`, with its offsets in the transaction."""

    PARTITIONS = 3

    def __init__(self, cluster):
        settings = {**librdkafka(cluster.bootstrap), "log_level": 0}
        self.producer = Producer(settings | {"transactional.id": "pipeline"})
        self.producer.init_transactions(60)
        self.consumer = Consumer(
            settings
            | {"group.id": "pipeline", "enable.auto.commit": False, "auto.offset.reset": "earliest"}
            | {"fetch.wait.max.ms": 10}
        )
        self.consumer.assign([TopicPartition("in", p) for p in range(self.PARTITIONS)])
        self.commits = 0

    def step(self):
        batch = [message for message in self.consumer.consume(20, 0.02) if not message.error()]
        if not batch:
            return
        self.producer.begin_transaction()
        for message in batch:
            self.producer.produce("out", message.value(), partition=(message.partition() + 1) % self.PARTITIONS)
        ends = {message.partition(): message.offset() + 1 for message in batch}
        offsets = [TopicPartition("in", *end) for end in ends.items()]
        self.producer.send_offsets_to_transaction(offsets, self.consumer.consumer_group_metadata(), 60)
        self.producer.commit_transaction(60)
        self.commits += 1


def count_values(cluster, topic):
    return collections.Counter(value for p in range(Pipeline.PARTITIONS) for _, value in read(cluster, topic, p))


def test_an_exactly_once_pipeline_gives_each_input_one_output_after_a_restore(tiered):
    old = tiered(brokers=3, settings=FAST)
    for topic in "in", "out":
        old.create_topic(topic, Pipeline.PARTITIONS)
    source, pipeline, numbers = Producer(librdkafka(old.bootstrap)), Pipeline(old), itertools.count()
    stop = threading.Event()

    def work():
        while not stop.is_set():
            for p in range(Pipeline.PARTITIONS):
                source.produce("in", b"%d" % next(numbers), partition=p)
            pipeline.step()

    worker = threading.Thread(target=work, daemon=True)
    worker.start()
    try:
        wait_for("some commits", lambda: pipeline.commits > 10, 60)
        since_ms = int(now())
        exact = wait_for(
            "an exact point", lambda: [p for p in points(old) if p["is_exact"] and p["time_ms"] > since_ms], 90
        )
        assert worker.is_alive()
    finally:
        stop.set()
        worker.join()
    pipeline.consumer.close()
    destroy(old)

    new = beside(tiered, old)
    report = as_json(new, "restore", *store_of(old), "--force", "--at", str(exact[0]["time_ms"]))
    assert report["is_exact"] and "fewer_replicas" in differences(report)
    inputs, pipeline = count_values(new, "in"), Pipeline(new)
    assert len(count_values(new, "out")) > 10

    def has_caught_up():
        for _ in range(20):
            pipeline.step()
        return set(count_values(new, "out")) == set(inputs)

    wait_for("an output for each input", has_caught_up, 60)
    pipeline.consumer.close()
    assert count_values(new, "out") == inputs


def test_every_exact_point_has_the_same_commits_in_all_partitions(tiered):
    """Commits follow each other without a pause, so that without the barrier many cuts would split one."""
    cluster, partitions = tiered(brokers=3, settings=FAST | {"backup.interval.ms": 200}), 6
    cluster.create_topic("t", partitions, replicas=1)
    producer = Producer({**librdkafka(cluster.bootstrap), "transactional.id": "t", "linger.ms": 0,
                         "retry.backoff.ms": 1, "log_level": 0})
    producer.init_transactions(60)
    stop = threading.Event()

    def work():
        while not stop.is_set():
            producer.begin_transaction()
            for partition in range(partitions):
                producer.produce("t", b"x", partition=partition)
            producer.commit_transaction(60)

    worker = threading.Thread(target=work, daemon=True)
    worker.start()
    since_ms = int(now())

    def exact_times():
        time.sleep(1)
        times = [point["time_ms"] for point in points(cluster) if point["is_exact"] and point["time_ms"] > since_ms]
        return len(times) >= 60 and times

    try:
        times = wait_for("exact points", exact_times, 120)
        assert worker.is_alive()
    finally:
        stop.set()
        worker.join()
    commits = []
    for time_ms in times:
        (topic,) = as_json(cluster, "restore", *store_of(cluster), "--dry-run", "--at", str(time_ms))["topics"]
        commits.append({partition["end"] // 2 for partition in topic["partitions"]})  # a record and a marker each
    assert [counts for counts in commits if len(counts) > 1] == [] and commits[0] != commits[-1]


@pytest.mark.parametrize("is_in_round", [False, True], ids=["copied at any time", "copied as a round begins"])
def test_a_cluster_that_is_put_back_unnoticed_keeps_nothing_of_the_abandoned_history(tiered, tmp_path, is_in_round):
    """Both histories have the same offsets, epoch and last batch, and the store has the claim that the copy knows."""
    cluster = tiered(settings=FAST | {"remote.log.sweep.interval.ms": 3600_000})
    for topic in "t", "trimmed":
        cluster.create_topic(topic)
        produce(cluster, topic, [b"common"])
    produce(cluster, "trimmed", [b"second"])
    wait_backed_up(cluster)
    node, broker, timestamp = cluster.quorum.nodes[1], cluster.brokers[1], int(now())
    directories = [node.dir, broker.log_dir, os.path.dirname(cluster.objects(".claim")[0])]

    def stop():
        if broker.running():
            broker.kill()
        node.stop()
        shutil.rmtree(broker.run_dir, ignore_errors=True)

    def start_and_produce(value):
        node.start()
        cluster.start()
        producer = Producer({**librdkafka(cluster.bootstrap), "enable.idempotence": False})
        for record in value, b"last":
            produce(cluster, "t", [record], producer, timestamp=timestamp)

    if is_in_round:
        # The round cannot end without the store. Without its report, the broker has yet to take part in it.
        with cluster.store_away():
            wait_for("a round that fails", lambda: "no restore point could be made" in broker.log(), 60)
            broker.kill()
        node.q("delete", "/cluster/backup/brokers/1")
    stop()
    for i, directory in enumerate(directories):
        shutil.copytree(directory, tmp_path / str(i))
    start_and_produce(b"abandoned")
    cluster.moldau("topics", "delete-records", "trimmed", "--to-offset", "1")
    wait_backed_up(cluster)
    before, common = now(), objects_with(cluster, b"common")
    stop()
    for i, directory in enumerate(directories):
        shutil.rmtree(directory)
        shutil.copytree(tmp_path / str(i), directory)
    with cluster.store_away():
        start_and_produce(b"continued")
    wait_backed_up(cluster)
    assert len(objects_with(cluster, b"common")) <= len(common) + 1, "the common piece of t is not uploaded again"

    for name, at in ("continued", now()), ("abandoned", before):
        cluster.moldau("restore", *store_of(cluster), "--topic", "t", "--as", name, "--at", at)
        assert read(cluster, name) == [*enumerate([b"common", name.encode(), b"last"])]
    cluster.moldau("restore", *store_of(cluster), "--topic", "trimmed", "--as", "whole")
    assert read(cluster, "whole") == [(0, b"common"), (1, b"second")]


def test_a_point_that_lacks_a_broker_is_marked_and_counts_for_no_age(tiered):
    cluster = tiered(brokers=2, settings=FAST | {"broker.session.timeout.ms": 3000})
    cluster.brokers[2].stop()
    del cluster.brokers[2].settings["backup.interval.ms"]
    cluster.start().create_topic("t", 2, replicas=1)
    theirs = [partition["leader"] for partition in cluster.partitions("t")].index(2)
    produce(cluster, "t", [b"a"], partition=theirs)
    wait_backed_up(cluster)
    assert as_json(cluster, "backup", "verify", *store_of(cluster))["records"] == 1, "the interval is the cluster's"

    cluster.brokers[2].stop()
    produce(cluster, "t", [b"b"], partition=1 - theirs)
    wait_for_problem(cluster, "backup_behind")
    status = as_json(cluster, "backup", "status")
    assert status["is_behind"] and status["oldest"] == f"t-{theirs}" and not points(cluster)[-1]["is_complete"]
    report = as_json(cluster, "restore", *store_of(cluster), "--dry-run")
    assert {"not_exact", "records_older"} <= differences(report)
    assert [partition["end"] for partition in report["topics"][0]["partitions"]] == [1, 1]


def test_a_backup_that_has_never_reached_its_store_is_behind(tiered):
    cluster = tiered(settings=FAST)
    with cluster.store_away():
        cluster.create_topic("t")
        wait_for_problem(cluster, "backup_behind")
        done = cluster.moldau("backup", "status", check=False)
        assert done.returncode == 1 and "no records are known to be backed up" in done.stdout


def test_objects_that_rot_are_uploaded_again_and_expired_ones_go(tiered):
    cluster = tiered(settings=FAST)
    for topic in "lost", "damaged":
        cluster.create_topic(topic)
        produce(cluster, topic, [topic.encode() * 3])
    wait_backed_up(cluster)
    (lost,), (damaged,) = objects_with(cluster, b"lostlost"), objects_with(cluster, b"damageddamaged")
    lost.unlink()
    damaged.write_bytes(damaged.read_bytes().replace(b"damaged", b"DAMAGED"))
    wait_for("a whole point", lambda: as_json(cluster, "backup", "verify", *store_of(cluster)).get("ok"))
    wait_for_problem(cluster, "backup_damaged")

    cluster.moldau("configs", "set", "--topic", "lost", "retention.ms=1")
    wait_for("the retention", lambda: read(cluster, "lost") == [])
    wait_backed_up(cluster)
    assert objects_with(cluster, b"lostlost") and len(points(cluster)) > 1
    cluster.moldau("configs", "set", "--broker-defaults", "backup.retention.ms=0")
    wait_for("the purge", lambda: not objects_with(cluster, b"lostlost") and len(points(cluster)) == 1)
    assert as_json(cluster, "backup", "verify", *store_of(cluster))["records"] == 1


def point_files(cluster):
    found = [pathlib.Path(path) for path in cluster.objects(".manifest") if f"/backup/{'0' * 32}/" in path]
    return [path for path in found if path.exists() and path.stat().st_size > 200]  # confirmations are smaller


@pytest.mark.parametrize("loss", ["oldest point", "middle point", "damaged point", "index", "piece", "deleted topic"])
def test_damage_to_an_earlier_point_is_a_problem_until_that_has_expired(tiered, loss):
    cluster = tiered(settings=FAST)
    for topic in "expiring", "deleted", "purged":
        cluster.create_topic(topic)
        produce(cluster, topic, [topic.encode() * 2])
    wait_backed_up(cluster)
    (piece,), (of_deleted,) = objects_with(cluster, b"expiringexpiring"), objects_with(cluster, b"deleteddeleted")
    cluster.moldau("configs", "set", "--topic", "expiring", "retention.ms=1")
    for topic in "deleted", "purged":
        cluster.moldau("topics", "delete", topic)
    wait_for("the retention", lambda: read(cluster, "expiring") == [])
    wait_backed_up(cluster)
    cluster.moldau("backup", "delete", "--topic", "purged")
    wait_for("the purge", lambda: not objects_with(cluster, b"purgedpurged"), 60)
    wait_backed_up(cluster)
    assert "restore_point_damaged" not in codes(cluster)

    broker, files = cluster.brokers[1], point_files(cluster)
    broker.stop()
    if loss == "damaged point":
        files[1].write_bytes(files[1].read_bytes().replace(b"expiring", b"EXPIRING"))
    elif loss == "index":
        next(piece.parent.glob(piece.name.split("-")[0] + "-*.manifest")).unlink()
    else:
        {"oldest point": files[0], "middle point": files[1], "piece": piece, "deleted topic": of_deleted}[loss].unlink()
    cluster.start()
    wait_for_problem(cluster, "restore_point_damaged")
    assert as_json(cluster, "backup", "verify", *store_of(cluster))["ok"] == (loss != "deleted topic")
    cluster.moldau("configs", "set", "--broker-defaults", "backup.retention.ms=0")
    wait_until_gone(cluster, "restore_point_damaged")


def test_a_deleted_topic_gets_a_last_point_and_comes_back_closed_and_unexpired(tiered):
    cluster = tiered(settings=FAST | {"backup.interval.ms": 3600_000})
    cluster.create_topic("t", configs={"retention.ms": 3600_000})
    wait_for("the first point", lambda: points(cluster))
    # A new ACL starts a point. If that one had the records, retention could delete them while the topic exists.
    before_acl = int(now())
    cluster.moldau("acls", "add", "--topic", "t", *ALICE_READS)
    wait_for("the ACL's point", lambda: any(point["time_ms"] > before_acl for point in points(cluster)))
    produce(cluster, "t", [b"a", b"b"], timestamp=int(now()) - 3600_000 + 1000)
    committed(cluster, "t", 1)
    cluster.moldau("topics", "delete", "t")
    cluster.create_topic("other", configs={"retention.ms": 1})
    produce(cluster, "other", [b"x"])
    time.sleep(1)  # until the records of t are too old

    assert "retention_paused" in differences(as_json(cluster, "restore", *store_of(cluster), "--topic", "t"))
    report = as_json(cluster, "restore", *store_of(cluster), "--topic", "t", "--as", "copy")
    assert "acls_created" in differences(report)
    assert "User:alice" in cluster.moldau("acls", "list", "--topic", "copy").stdout
    cluster.moldau("configs", "set", "--broker-defaults", "backup.interval.ms=200")
    wait_for("a run of the retention", lambda: read(cluster, "other") == [])
    assert read(cluster, "t") == read(cluster, "copy") == [(0, b"a"), (1, b"b")] and committed(cluster, "t") == 1


def test_acls_that_were_removed_before_their_topic_come_back_with_it(tiered):
    cluster = tiered(settings=FAST | {"allow.everyone.if.no.acl.found": "true"})
    cluster.create_topic("payroll")
    cluster.moldau("acls", "add", "--topic", "payroll", *ALICE_READS)
    wait_backed_up(cluster)
    cluster.moldau("acls", "remove", "--topic", "payroll", *ALICE_READS, "--allow-open-access")
    cluster.moldau("topics", "delete", "payroll")
    wait_backed_up(cluster)
    assert "acls_created" in differences(as_json(cluster, "restore", *store_of(cluster), "--topic", "payroll"))
    assert "User:alice" in cluster.moldau("acls", "list", "--topic", "payroll").stdout


def test_a_busy_table_finishes_its_first_backup_in_a_slow_store(tiered):
    slow = {"backup.interval.ms": 0, "remote.log.manager.copy.max.bytes.per.second": 200_000}
    cluster = tiered(settings=CLEANING | slow)
    cluster.create_topic("table", configs=COMPACTED | {"delete.retention.ms": 200, "segment.bytes": 1 << 20})
    producer = Producer(librdkafka(cluster.bootstrap))
    write_table(cluster, range(1, 1500), b"x" * 1000, producer)
    cluster.moldau("configs", "set", "--broker-defaults", "backup.interval.ms=1000")

    def has_complete_point():
        write_table(cluster, [random.randrange(1, 1500)], b"y", producer)
        write_table(cluster, [0], None, producer)
        return any(point["is_complete"] for point in points(cluster))

    wait_for("a complete point", has_complete_point, 90)
    assert as_json(cluster, "backup", "verify", *store_of(cluster))["records"] >= 1499


def test_a_first_backup_is_incomplete_and_not_damaged(tiered):
    cluster = tiered(settings=FAST | {"remote.log.manager.copy.max.bytes.per.second": 20_000})
    cluster.create_topic("early")
    produce(cluster, "early", [b"payload"])
    wait_backed_up(cluster)
    # A round that found the topic empty would already complete its first backup.
    turn_backups_off(cluster)
    cluster.create_topic("orders")
    produce(cluster, "orders", [os.urandom(500_000) for _ in range(8)])
    cluster.moldau("configs", "set", "--broker-defaults", "backup.interval.ms=400")
    verify = "backup", "verify", *store_of(cluster)
    result = wait_for("a point without the topic", lambda: (r := as_json(cluster, *verify))["faults"] and r, 60)
    assert (result["ok"], result["state"]) == (False, "incomplete")
    verify += "--at", str(result["time_ms"])
    done = cluster.moldau(*verify, check=False)
    assert done.returncode == 1 and "is incomplete" in done.stdout and "first backup had not finished" in done.stderr
    assert "damaged" not in done.stdout + done.stderr
    for piece in objects_with(cluster, b"payload"):
        piece.write_bytes(piece.read_bytes().replace(b"payload", b"PAYLOAD"))
    assert as_json(cluster, *verify)["state"] == "damaged"


def start_on_golden_backup(tiered, directory, release):
    extract("backup", release, directory)
    store = {"rsm.config.storage.root": os.fspath(directory / "store")}
    cluster = tiered(settings=FAST | store | {"backup.retention.ms": 1 << 42})
    cluster.store = store["rsm.config.storage.root"]
    return cluster


def check_golden_content(restored):
    assert (read(restored, "plain"), read(restored, "plain", 1)) == ([*enumerate([b"a", b"b", b"c"])], [(0, b"d")])
    assert (read(restored, "txn"), read(restored, "gone")) == ([(0, b"kept")], [(0, b"last")])
    assert read(restored, "long") == [(i, b"%d" % i * 20000) for i in range(70)]
    assert committed(restored, "plain") == 2 and "User:alice" in restored.moldau("acls", "list").stdout
    assert "alice" in restored.moldau("users", "list").stdout


def test_a_backup_of_6b50d36f_is_restored_whole(tiered, tmp_path):
    cluster = start_on_golden_backup(tiered, tmp_path, "0.4.0")
    assert as_json(cluster, "backup", "verify", *store_of(cluster))["ok"] and points(cluster) == []
    assert "not_exact" in differences(as_json(cluster, "restore", *store_of(cluster), "--force", "--set", KEY))
    cluster.moldau("restore", *store_of(cluster), "--topic", "gone")
    check_golden_content(cluster)
    wait_backed_up(cluster)
    clone = beside(tiered, cluster, settings=STAGING)
    assert as_json(clone, "restore", *store_of(cluster), "--clone", "--set", KEY)["is_exact"]
    check_golden_content(clone)


def test_a_backup_of_9b192879_is_restored_whole(tiered, tmp_path):
    check_golden_points(start_on_golden_backup(tiered, tmp_path, "0.5.0"))


@pytest.mark.parametrize("release", releases_with("backup")[2:])
def test_a_backup_of_each_later_release_is_restored(tiered, tmp_path, release):
    check_golden_points(start_on_golden_backup(tiered, tmp_path, release))


def check_golden_points(cluster):
    times, ends = [str(point["time_ms"]) for point in points(cluster)], {}
    for at in times:
        assert as_json(cluster, "backup", "verify", *store_of(cluster), "--at", at)["ok"]
        topics = as_json(cluster, "restore", *store_of(cluster), "--dry-run", "--at", at)["topics"]
        ends |= {topic["partitions"][0]["end"]: at for topic in topics if topic["name"] == "plain"}
    assert as_json(cluster, "restore", *store_of(cluster), "--force", "--set", KEY)["is_exact"]
    cluster.moldau("restore", *store_of(cluster), "--topic", "gone")
    check_golden_content(cluster)
    assert committed(cluster, "gone") == 1
    cluster.moldau("restore", *store_of(cluster), "--topic", "plain", "--as", "earlier", "--at", ends[2])
    assert read(cluster, "earlier") == [(0, b"a"), (1, b"b")]
    wait_backed_up(cluster)
    assert as_json(cluster, "backup", "verify", *store_of(cluster))["ok"]
