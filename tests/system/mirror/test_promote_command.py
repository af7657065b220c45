"""What moldau mirror tells an operator who is about to give up the source."""
import json
import threading
import time

import confluent_kafka
import pytest

from harness import health, txnwire
from harness.cluster import wait_for
from harness.kafka_schema import Connection
from harness.logins import librdkafka
from harness.mirror.mirrors import (
    GAP,
    SMALL_INTERNAL_TOPICS,
    Mirror,
    call_coordinator,
    commit,
    committed,
    delete_records,
    fill,
    read_committed,
    serve_broker,
    source_on_the_wire,
    unique,
    wait_committed,
)

VALUES = [b"%d" % i for i in range(10)]


@pytest.fixture(scope="module")
def source():
    yield from serve_broker({})


@pytest.fixture(scope="module")
def target():
    yield from serve_broker({})


@pytest.fixture
def mirror(target):
    made = Mirror(target, unique("m"))
    yield made
    made.command("delete", check=False)


def add_topic(cluster, name):
    cluster.create_topic(name)
    fill(cluster, name, VALUES)
    return name


def set_start_offset(cluster, group, topic, offset):
    altered = call_coordinator(cluster, group, "AlterShareGroupOffsets", 0, topics=[
        {"topic_name": topic, "partitions": [{"partition_index": 0, "start_offset": offset}]}])
    assert txnwire.first_error(altered) == 0


def read_start_offsets(cluster, group):
    with Connection(cluster.bootstrap) as c:
        found, = c.call("DescribeShareGroupOffsets", 0, groups=[{"group_id": group, "topics": None}])["groups"]
    return [partition["start_offset"] for topic in found["topics"] for partition in topic["partitions"]]


def find_groups(mirror):
    findings = json.loads(mirror.command("verify", "--output", "json", check=False).stdout)["findings"]
    return {f["name"]: f["severity"] for f in findings if f["kind"] == "group"}


def test_a_mirror_without_topics_is_not_promoted(source, mirror):
    mirror.create({**librdkafka(source.bootstrap),
                   "bootstrap.servers": f"SASL_SSL://{source.bootstrap}, SASL_SSL://{source.bootstrap}"})
    assert mirror.describe()["bootstrap_servers"] == f"{source.bootstrap},{source.bootstrap}"
    unknown = mirror.command("promote", "orders", check=False).stderr
    assert "no topic named orders" in unknown and "topics create" not in unknown
    refused = mirror.command("promote", check=False)
    assert refused.returncode == 1 and "no topics" in refused.stderr
    assert mirror.describe()["state"] == "mirroring"
    assert mirror.json("promote", "--force")["state"] == "promoted"


def test_a_failed_topic_is_named_once_the_others_are_writable(source, target, mirror):
    slow, gone = add_topic(source, f"{mirror.name}-a"), add_topic(source, f"{mirror.name}-gone")
    mirror.create(source, "--throttle", "50K")
    mirror.wait_copied(gone, 10)
    source.moldau("topics", "delete", gone)
    mirror.wait_failed(gone, "no longer has")
    fill(source, slow, [b"x" * 10000] * 15)
    failed = mirror.command("promote", check=False)
    assert failed.returncode == 1 and mirror.topic(slow)["state"] == "promoted"
    assert "no longer has" in failed.stderr and f"moldau mirror promote {mirror.name} {gone} --force" in failed.stderr
    assert len(read_committed(target, slow)) == 25
    mirror.command("promote", gone, "--force")
    assert mirror.json("promote")["state"] == "promoted"


def test_topics_and_groups_that_were_left_out_are_named(source, target, mirror):
    topic, taken = add_topic(source, mirror.name), add_topic(source, f"{mirror.name}-taken")
    early, deleted = f"{topic}-early", f"{topic}-deleted"
    target.create_topic(taken)
    for group in (early, deleted):
        commit(source, group, topic, 2)
    mirror.create(source)
    for group in (early, deleted):
        wait_committed(target, group, topic, 2)
        consumer = confluent_kafka.Consumer({**librdkafka(target.bootstrap), "group.id": group,
                                             "enable.auto.commit": False})
        consumer.subscribe([topic])
        assert consumer.poll(60).offset() == 2
        consumer.close()
        commit(source, group, topic, 7)
    target.moldau("groups", "delete", deleted)
    commit(source, deleted, topic, 8)
    wait_for("one is in use here", lambda: [g["state"] for g in mirror.describe()["groups"]] == ["copied", "moved"])
    assert mirror.command("promote", check=False).returncode == 1
    promoted = mirror.command("promote", "--accept-not-carried-over")
    assert taken in promoted.stderr and early in promoted.stderr and deleted not in promoted.stderr
    assert [committed(target, group, topic)["committed_offset"] for group in (early, deleted)] == [2, 8]
    assert {taken, early} <= {finding["name"] for finding in mirror.describe()["findings"]}


def test_a_producer_and_an_open_transaction_stop_a_promotion_unless_it_is_forced(source, target, mirror):
    busy, paying, quiet = (add_topic(source, f"{mirror.name}-{name}") for name in ("busy", "paying", "quiet"))
    mirror.create(source)
    stop = threading.Event()
    connected = confluent_kafka.Producer({**librdkafka(source.bootstrap), "linger.ms": 0})

    def write_one():
        connected.produce(busy, b"more", partition=0)
        assert connected.flush(60) == 0

    def write():
        while not stop.wait(0.02):
            write_one()
    write_one()
    writer = threading.Thread(target=write)
    writer.start()
    with txnwire.Connection(source.bootstrap, "sink") as c:
        producer = c.init()
        assert c.add(producer, paying) == c.produce(9, producer, 0, paying, b"prepared") == 0
    mirror.wait_copied(paying, 11)
    refused = mirror.command("promote", check=False)
    stop.set()
    writer.join()
    assert refused.returncode == 1 and f"error: producer:{busy}: Producers still write" in refused.stderr
    assert f"error: open_transaction:{paying}: The producer with the transactional id sink" in refused.stderr
    assert mirror.describe()["promotion"] is None

    names = f"{target.dir}/{mirror.name}.txt"
    with open(names, "w", encoding="utf-16-le") as f:
        f.write(f"{busy}\n")
    assert "Save it as UTF-8" in mirror.command("promote", "--topics-file", names, check=False).stderr
    with open(names, "w") as f:
        f.write(f"\ufeff{busy}\r{quiet}\r\n\n")
    assert "Promoted 2 topics" in mirror.command("promote", ".*-qui.t", "--topics-file", names).stdout
    assert [t["state"] for t in mirror.describe()["topics"]] == ["promoted", "mirroring", "promoted"], quiet
    assert "is aborted here" in mirror.command("promote", "--force").stderr
    described = mirror.describe()
    assert (described["promotion"], described["promotion_forced"]) == ("done", True)
    assert ("open_transaction", paying) in [(f["kind"], f["name"]) for f in described["findings"]]


def test_a_promotion_that_timed_out_or_was_cancelled_is_over(source, target, mirror):
    topic = add_topic(source, mirror.name)
    fill(source, topic, [b"x" * 10000] * 5)
    mirror.create(source, "--throttle", "1")

    def ask(**values):
        with Connection(target.bootstrap) as c:
            assert c.call("PromoteMirror", 0, name=mirror.name, **values)["error_code"] == 0

    assert "the promotion has timed out;" in mirror.command("promote", "--timeout", "2", check=False).stderr
    ask(topics=[topic])
    assert mirror.describe()["promotion"] == "running"
    assert mirror.json("cancel")["promotion"] == "cancelled"
    assert mirror.command("cancel", check=False).returncode == 1
    ask(timeout_ms=100)
    wait_for("the brokers end it", lambda: mirror.describe()["promotion"] == "timed out")
    mirror.command("alter", "--throttle", "0")
    mirror.wait_copied(topic, 15)
    assert mirror.describe()["state"] == mirror.topic(topic)["state"] == "mirroring"


def test_a_paused_mirror_copies_nothing_and_shows_its_lag(source, mirror):
    topic = add_topic(source, mirror.name)
    mirror.create(source)
    mirror.wait_copied(topic, 10)
    assert mirror.json("pause")["state"] == "paused"
    fill(source, topic, VALUES)
    wait_for("its lag is known", lambda: mirror.partition(topic)["lag"] == 10)
    verified = mirror.command("verify", "--output", "json", check=False)
    assert (verified.returncode, json.loads(verified.stdout)["partitions"][0]["not_copied"]) == (1, 10)
    mirror.command("resume")
    mirror.wait_copied(topic, 20)


def test_a_forced_promotion_shows_the_last_known_lag_and_gives_out_no_offset_of_the_source(replicated, target):
    source, mirror = replicated(brokers=1), Mirror(target, unique("m"))
    topic = mirror.name
    source.create_topic(topic, partitions=2)
    fill(source, topic, VALUES)
    mirror.create(source)
    mirror.wait_copied(topic, 10)
    mirror.command("pause")
    fill(source, topic, VALUES, partition=1)
    wait_for("its lag is known", lambda: mirror.describe()["lag"] == 10)
    assert mirror.describe()["lag_seconds"] is None, "the idle partition's 0 stands for the other's too"
    source.brokers[1].stop()
    wait_for("its lag is unknown", lambda: mirror.describe()["lag"] is None)
    assert "Partition 1 lagged by 10 records" in mirror.command("promote", "--force").stderr
    described = mirror.describe()
    assert (described["lag"], described["forced_lag"], described["topics"][0]["lag"]) == (None, 10, None)
    assert "forced; the last known lag was 10 records" in mirror.command("describe").stdout
    fill(target, topic, [b"new"], partition=1)
    assert read_committed(target, topic, 1) == [(GAP + 10, None, b"new")]
    mirror.command("delete")


def test_a_share_group_goes_on_at_its_start_offset(source, target, mirror):
    topic = add_topic(source, mirror.name)
    set_start_offset(source, topic, topic, 4)
    mirror.create(source)
    lines = mirror.command("promote").stderr.splitlines()
    expected = "The topic was written to", "the others lag by", "password:admin"
    assert all(any(text in line for text in expected) for line in lines), lines
    assert read_start_offsets(target, topic) == [4]


@pytest.mark.parametrize("detects_groups", [True, False])
def test_a_share_group_that_the_source_deletes_or_rewinds_is_named(source, target, mirror, detects_groups):
    topic, own = add_topic(source, mirror.name), add_topic(target, unique("own"))
    groups = deleted, rewound, moved = [f"{topic}-{name}" for name in "abc"]
    for group in groups:
        set_start_offset(source, group, topic, 5)
    set_start_offset(target, f"{topic}-own", own, 5)
    with Connection(target.bootstrap) as c:
        created = c.call("CreateMirror", 0, name=mirror.name, source=source_on_the_wire(source), include_topics=[topic],
                         include_groups=[f"{topic}.*"], detect_groups=detects_groups)
    assert created["error_code"] == 0, created
    wait_for("they are copied", lambda: all(read_start_offsets(target, group) == [5] for group in groups), 60)
    assert find_groups(mirror) == {}
    source.moldau("groups", "delete", deleted)
    assert find_groups(mirror) == {deleted: "unknown"}
    assert f"error: group:{deleted}: Only this cluster has" in mirror.command("promote", check=False).stderr
    target.moldau("groups", "delete", deleted)
    mirror.command("promote")
    set_start_offset(target, moved, topic, 8)
    set_start_offset(source, rewound, topic, 3)
    assert find_groups(mirror) == {rewound: "unknown"}


def test_a_share_group_is_named_if_the_target_serves_none(source, replicated):
    mirror = Mirror(replicated(brokers=1, settings={**SMALL_INTERNAL_TOPICS, "kafka.version": "3.9"}), unique("m"))
    topic = add_topic(source, mirror.name)
    set_start_offset(source, topic, topic, 4)
    mirror.create(source)
    mirror.wait_copied(topic, 10)
    assert find_groups(mirror) == {topic: "different"}
    accepted = "--accept", "broker_setting"
    assert f"error: group:{topic}: " in mirror.command("promote", *accepted, check=False).stderr
    assert mirror.json("promote", *accepted, "--accept", f"group:{topic}")["state"] == "promoted"


@pytest.mark.parametrize("settings, is_refused", [
    ({}, False), ({"kafka.version": "3.9"}, True), ({"group.coordinator.rebalance.protocols": "classic"}, True)])
def test_a_group_is_named_if_the_target_refuses_its_rebalance_protocol(source, replicated, settings, is_refused):
    mirror = Mirror(replicated(brokers=1, settings={**SMALL_INTERNAL_TOPICS, **settings}), unique("m"))
    topic = add_topic(source, mirror.name)
    classic, consumer = f"{topic}-classic", f"{topic}-consumer"
    joined = call_coordinator(source, consumer, "ConsumerGroupHeartbeat", 1, member_id="m", member_epoch=0,
                              rebalance_timeout_ms=60000, subscribed_topic_names=[topic], topic_partitions=[])
    left = call_coordinator(source, consumer, "ConsumerGroupHeartbeat", 1, member_id="m", member_epoch=-1)
    assert (joined["error_code"], left["error_code"]) == (0, 0)
    for group in classic, consumer:
        commit(source, group, topic, 4)
    mirror.create(source)
    for group in classic, consumer:
        wait_committed(mirror.target, group, topic, 4)
    assert find_groups(mirror) == ({consumer: "different"} if is_refused else {})


def test_a_producer_that_writes_seldom_is_named_before_and_after_the_promotion(source, target, mirror):
    def write(topic, age_s):
        line = json.dumps({"value": "x", "timestamp": int((time.time() - age_s) * 1000)})
        source.moldau("produce", topic, "--input", "json", stdin=line)

    def find(kind):
        r = mirror.command("check", "--output", "json", check=False)
        return r.returncode, {f["name"]: f["message"] for f in json.loads(r.stdout)["findings"] if f["kind"] == kind}

    def is_reported():
        return ("mirror_left_behind", mirror.name) in [(p["code"], p["name"]) for p in health.report(target)["details"]]

    seldom, quiet = f"{mirror.name}-seldom", f"{mirror.name}-quiet"
    for topic, ages in (seldom, [800, 300]), (quiet, [3600]):
        source.create_topic(topic)
        for age_s in ages:
            write(topic, age_s)
    mirror.create(source)
    mirror.wait_copied(seldom, 2)
    status, recent = find("recent_record")
    assert status == 0 and list(recent) == [seldom] and any(f" {n} minutes ago" in recent[seldom] for n in (5, 6, 7))
    assert f"warning: recent_record:{seldom}: The topic was written to" in mirror.command("promote").stderr

    fill(target, seldom, VALUES)
    assert find("partition") == (0, {}) and not is_reported()
    write(seldom, 0)
    status, left = find("partition")
    assert status == 1 and list(left) == [seldom] and "The source has up to 1 record in" in left[seldom]
    wait_for("health names the mirror", is_reported, 60)
    assert [found["message"] for found in mirror.describe()["differences"] if found["name"] != "admin"] == \
        [left[seldom]]
    mirror.command("delete")
    wait_for("the problem ends with the mirror", lambda: not is_reported(), 60)


def test_a_group_that_the_source_deletes_or_rewinds_is_named_while_it_has_the_copied_offset(source, target, mirror):
    def find():
        return set(find_groups(mirror))

    topic, other = add_topic(source, mirror.name), add_topic(source, unique("other"))
    groups = deleted, emptied, rewound, moved, expired = [f"{topic}-{name}" for name in "abcde"]
    assert delete_records(source, topic, 2) == 0
    commit(source, emptied, other, 5)
    for group in groups:
        commit(source, group, topic, 1 if group == expired else 5)
    mirror.create(source)
    for group in groups:
        wait_committed(target, group, topic, 2 if group == expired else 5)
    commit(target, f"{topic}-test", topic, 5)
    assert find() == set()
    source.moldau("groups", "delete", deleted)
    assert txnwire.first_error(call_coordinator(source, emptied, "OffsetDelete", 0, topics=[
        {"name": topic, "partitions": [{"partition_index": 0}]}])) == 0
    assert find() == {deleted, emptied}
    for group in deleted, emptied:
        target.moldau("groups", "delete", group)
    mirror.command("promote")
    commit(target, moved, topic, 8)
    commit(source, rewound, topic, 3)
    assert find() == {rewound}
    commit(target, rewound, topic, 3)
    assert find() == set()


@pytest.mark.parametrize("is_whole", [True, False])
def test_a_group_that_the_source_rewinds_after_it_has_committed_here_is_named(source, target, mirror, is_whole):
    topic, later = add_topic(source, mirror.name), add_topic(source, f"{mirror.name}-later")
    offsets = {f"{topic}-{name}": at for name, at in (("lagging", 5), ("rewound", 5), ("done", 10), ("replayed", 10))}
    _, rewound, _, replayed = offsets
    for group, offset in offsets.items():
        commit(source, group, topic, offset)
    commit(source, rewound, later, 1)
    mirror.create(source)
    mirror.command("promote", *([] if is_whole else [topic]))
    fill(target, topic, VALUES)
    for group in offsets:
        commit(target, group, topic, 15)
    assert find_groups(mirror) == {}
    commit(source, rewound, topic, 3)
    commit(source, replayed, topic, 5)      # where another group was at the promotion
    fill(source, topic, [b"late"])          # so the group that was done lags there
    assert find_groups(mirror) == {rewound: "unknown", replayed: "unknown"}
    accepted = "--accept", "partition", "--accept", f"group:{replayed}"
    refused = mirror.command("promote", *accepted, check=False)
    assert refused.returncode == 1 and f"group:{rewound}: The group is at 3 in" in refused.stderr, refused
    commit(target, rewound, topic, 3)
    mirror.command("verify", *accepted)
