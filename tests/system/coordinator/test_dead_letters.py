"""Dead letters of share groups (KIP-1191) on three brokers, and `moldau groups dead-letters` and `resend`."""
import json
import os
import time
from concurrent.futures import ThreadPoolExecutor
from unittest.mock import ANY

import pytest
from confluent_kafka import Producer

from harness import health, secured
from harness.authorization_table import USERS
from harness.cluster import wait_for
from harness.kafka_schema import Connection
from harness.replicated import ReplicatedCluster
from harness.share_queue import SETTINGS, Queue, take
from harness.sharewire import ACCEPT, COPY, LETTER_TOPIC, LETTERS_ENABLED, REJECT, RELEASE, Member, read_letters

REJECTED, EXCEEDED = "Offset rejected by client.", "Offset delivery count exceeded the threshold."


@pytest.fixture(scope="module")
def cluster():
    started = ReplicatedCluster(settings=SETTINGS)
    try:
        yield started.start()
        started.finish()
    finally:
        started.kill_all()


def make_queue(cluster, name, copies=True, letter_configs=LETTERS_ENABLED, **settings):
    """letter_configs None: the dead-letter topic is not created."""
    if letter_configs is not None:
        cluster.create_topic(f"dlq.{name}", configs=letter_configs)
    return Queue(cluster, name, **{LETTER_TOPIC: f"dlq.{name}", COPY: str(copies).lower(), **settings})


def letters_of(queue, finished):
    """When the group has finished that many records: the first letter of each record, by its offset."""
    wait_for("the records are archived", lambda: queue.call("DescribeShareGroupOffsets", 1, groups=[
        {"group_id": queue.group, "topics": None}])["groups"][0]["topics"][0]["partitions"][0]["start_offset"] ==
        finished, 90)
    return {int(letter["offset"]): letter for letter in reversed(read_letters(queue.cluster, f"dlq.{queue.topic}"))}


def wait_for_warning(cluster, code, group, text):
    wait_for(f"health says {text!r}", lambda: any(
        (problem["code"], problem["name"]) == (code, group) and text in problem["message"]
        for problem in health.report(cluster)["details"]), 90)


def as_json(cluster, *args, status=0):
    result = cluster.moldau("groups", *args, "--output", "json", check=False)
    assert result.returncode == status, result
    return json.loads(result.stdout)


def consume(cluster, topic):
    return cluster.moldau("consume", topic, "-o", "beginning", "-e", "-f", r"%k %v %h{%k=%v}\n").stdout.splitlines()


def test_rejected_and_exhausted_records_get_letters_with_kafkas_headers(cluster):
    def total(name):
        return sum(broker.metrics()[f"kafka_server_sharegroupmetrics_deadletterqueue{name}_total"]
                   for broker in cluster.serving())

    queue, before = make_queue(cluster, "jobs", share_delivery_count_limit=2), total("recordcount")
    queue.produce(range(4), queue.producer(**{"compression.type": "lz4"}), key="k",
                  headers=[("trace", "t"), ("__dlq.errors.topic", "forged")])
    a = queue.member()
    take(a, 4)
    assert a.acknowledge((0, 3, ACCEPT, REJECT, RELEASE, RELEASE)) == 0
    assert sorted(take(a, 2)) == [2, 3] and a.acknowledge((2, 2, RELEASE)) == 0
    a.disconnect()      # as a consumer does that a record crashes
    assert letters_of(queue, 4) == {
        offset: {"key": "k", "value": str(offset), "topic": "jobs", "partition": "0", "offset": str(offset),
                 "group": "jobs", "delivery.count": count, "message": message, "trace": "t", "topic.id": ANY}
        for offset, count, message in ((1, "1", REJECTED), (2, "2", EXCEEDED), (3, "2", EXCEEDED))}
    assert total("recordcount") == before + 3 and total("totalproducerequests") > 0


def test_a_record_waits_until_its_topic_takes_the_letter_and_health_says_why(cluster):
    queue = make_queue(cluster, "waits", letter_configs=None)
    queue.produce(range(3))
    a = queue.member()
    wait_for_warning(cluster, "dead_letters_blocked", "waits", "the topic dlq.waits does not exist; create it")
    take(a, 3)
    assert a.acknowledge((0, 2, ACCEPT, REJECT, ACCEPT)) == 0
    cluster.create_topic("dlq.waits")
    wait_for_warning(cluster, "dead_letters_blocked", "waits", "needs errors.deadletterqueue.group.enable=true")
    queue.configure(**{LETTER_TOPIC: "waits"}, share_record_lock_duration_ms=58000)
    wait_for_warning(cluster, "dead_letters_blocked", "waits", "deadletterqueue.topic.name.prefix, which is dlq.")
    cluster.moldau("topics", "alter", "dlq.waits", "--config", "errors.deadletterqueue.group.enable=true",
                   "--config", "max.message.bytes=100")
    queue.configure(**{LETTER_TOPIC: "dlq.waits"})
    wait_for_warning(cluster, "dead_letters_blocked", "waits", "writing to dlq.waits-0 failed with MESSAGE_TOO_LARGE")
    assert a.progress() == (1, 1) and a.poll() == {}
    cluster.moldau("configs", "reset", "--topic", "dlq.waits", "max.message.bytes")
    assert list(letters_of(queue, 3)) == [1]
    health.wait_until_gone(cluster, "dead_letters_blocked")


def test_waiting_records_are_dropped_only_with_the_setting(cluster):
    queue = make_queue(cluster, "dropped", letter_configs=None)
    queue.produce(range(2))
    a = queue.member()
    take(a, 2)
    assert a.acknowledge((0, 1, REJECT)) == 0 and a.progress() == (0, 2)
    cluster.moldau("configs", "reset", "--group", "dropped", LETTER_TOPIC)
    wait_for("they are archived", lambda: a.progress() == (2, 0))
    for name, why in ("__consumer_offsets", "must not begin with __"), ("dlq. x", "is not a valid topic name"):
        refused = cluster.moldau("configs", "set", "--group", "dropped", f"{LETTER_TOPIC}={name}", check=False)
        assert why in refused.stderr


def test_the_topic_is_created_if_the_brokers_allow_it(cluster):
    setting = "errors.deadletterqueue.auto.create.topics.enable"
    cluster.moldau("configs", "set", "--broker-defaults", f"{setting}=true")
    queue = make_queue(cluster, "created", copies=False, letter_configs=None)
    queue.produce(["x"], key="k")
    a = queue.member()
    take(a, 1)
    assert a.acknowledge((0, 0, REJECT)) == 0
    assert letters_of(queue, 1) == {0: {"key": None, "value": None, "topic": "created", "partition": "0", "offset": "0",
                                        "group": "created", "delivery.count": "1", "message": REJECTED,
                                        "topic.id": ANY}}
    cluster.moldau("configs", "reset", "--broker-defaults", setting)


def test_a_record_that_is_gone_or_too_large_gets_a_letter_without_a_copy(cluster):
    queue = make_queue(cluster, "odd", letter_configs={**LETTERS_ENABLED, "max.message.bytes": 2000})
    noise = os.urandom(4000).hex()
    queue.produce(["deleted", "small", "0" * 8000, noise])
    a = queue.member()
    take(a, 4)
    cluster.moldau("topics", "delete-records", "odd:0", "--to-offset", "1")
    assert a.poll() == {} and a.acknowledge((0, 3, REJECT)) == 0
    letters = letters_of(queue, 4)
    assert {offset: (letter["value"], letter.get("copy.omitted")) for offset, letter in letters.items()} == {
        0: (None, "removed"), 1: ("small", None), 2: ("0" * 8000, None), 3: (None, "too_large")}
    wait_for_warning(cluster, "dead_letters_incomplete", "odd", "offset 3 of odd-0 is too large; raise max.message")

    result = as_json(cluster, "resend", "odd", status=1)
    assert result["sent"] == 3 and [letter["source_offset"] for letter in result["missing"]] == [0]
    assert [value for value, _ in take(a, 3).values()] == ["small", "0" * 8000, noise]


@pytest.mark.parametrize("copies", [True, False])
def test_the_command_lists_letters_and_sends_each_again_once(cluster, copies):
    name = f"again-{copies}"
    queue = make_queue(cluster, name, copies)
    queue.produce(["a", "b\x1b[2J", "c"], key="k", headers=[("trace", "t")])
    a = queue.member()
    take(a, 3)
    assert a.acknowledge((0, 2, REJECT, REJECT, ACCEPT)) == 0
    letters_of(queue, 3)
    listed = as_json(cluster, "dead-letters", name)
    assert [{**letter, "timestamp": 0} for letter in listed] == [
        {"partition": 0, "offset": offset, "timestamp": 0, "source_topic": name, "source_partition": 0,
         "source_offset": offset, "deliveries": 1, "reason": "rejected", "has_copy": copies, "copy_omitted": None,
         "resent": False, "key": "k" if copies else None, "value": value if copies else None}
        for offset, value in enumerate(["a", "b\x1b[2J"])]
    table = cluster.moldau("groups", "dead-letters", name).stdout
    assert f"{name}-0@1" in table and "\x1b" not in table
    assert "only the first 1 dead-letter" in cluster.moldau("groups", "dead-letters", name, "--count", "1").stderr

    assert as_json(cluster, "resend", name, "--dry-run")["sent"] == 2 and len(consume(cluster, name)) == 3
    assert cluster.moldau("groups", "resend", name).stdout == "sent 2 records again\n"
    assert as_json(cluster, "resend", name)["sent"] == 0 and as_json(cluster, "dead-letters", name) == []
    assert [letter["resent"] for letter in as_json(cluster, "dead-letters", name, "--all")] == [True, True]
    assert consume(cluster, name)[3:] == consume(cluster, name)[:2]

    cluster.create_topic(f"{name}-retry")
    assert as_json(cluster, "resend", name, "--letter", "0:0", "--to", f"{name}-retry")["sent"] == 1
    assert consume(cluster, f"{name}-retry") == ["k a trace=t"]
    missing = cluster.moldau("groups", "resend", name, "--letter", "0:9", check=False)
    assert "no such dead-letter record" in missing.stderr
    assert cluster.moldau("groups", "resend", name, "--letter", "9", check=False).returncode == 2


def test_runs_at_the_same_time_send_each_record_once(cluster):
    queue = make_queue(cluster, "overlap", copies=False)     # so that a run takes a while
    queue.produce(range(400))
    a = queue.member()
    take(a, 400)
    assert a.acknowledge((0, 399, REJECT)) == 0
    letters_of(queue, 400)
    with ThreadPoolExecutor(4) as pool:
        runs = list(pool.map(lambda _: as_json(cluster, "resend", "overlap")["sent"], range(4)))
    assert sorted(runs) == [0, 0, 0, 400]
    assert len(consume(cluster, "overlap")) == 800


def test_the_command_knows_a_letters_record_by_its_topics_id_and_not_by_its_time(cluster):
    def reject(value, timestamp):
        queue.produce([value], timestamp=timestamp)
        member = queue.member()
        assert list(take(member, 1)) == [0] and member.acknowledge((0, 0, REJECT)) == 0
        wait_for("the letter", lambda: member.progress() == (1, 0))
        member.disconnect()

    queue = make_queue(cluster, "renewed", copies=False)
    reject("broken", int(time.time() - 100) * 1000)
    cluster.moldau("topics", "delete", "renewed")
    cluster.create_topic("renewed")
    reject("early", int(time.time() + 600) * 1000)
    result = cluster.moldau("groups", "resend", "renewed", check=False)
    assert result.returncode == 1 and "record 0:0 comes from an earlier topic" in result.stderr
    assert result.stdout == "sent 1 record again; records that are gone: 1\n"
    assert as_json(cluster, "resend", "renewed", "--letter", "0:0", "--same-records", "--dry-run")["sent"] == 1


def test_the_commands_position_outlives_the_offsets_of_idle_groups():
    cluster = ReplicatedCluster(settings={**SETTINGS, "offsets.retention.minutes": 1,
                                          "offsets.retention.check.interval.ms": 1000}).start()
    try:
        queue = make_queue(cluster, "lasting")
        queue.produce(["job"])
        member = queue.member()
        take(member, 1)
        assert member.acknowledge((0, 0, REJECT)) == 0
        letters_of(queue, 1)
        assert as_json(cluster, "resend", "lasting")["sent"] == 1
        cluster.moldau("groups", "reset", "passed.resent", "--topic", "dlq.lasting", "--to-latest")
        cluster.moldau("groups", "reset", "idle", "--topic", "lasting", "--to-latest")
        wait_for("a later offset has expired", lambda: "idle" not in cluster.moldau("groups", "list").stdout, 180)
        assert as_json(cluster, "resend", "lasting")["sent"] == 0
        assert [row["committed_offset"] for row in as_json(cluster, "describe", "passed.resent")[0]["offsets"]] == [1]
    finally:
        cluster.finish()


def test_the_command_passes_duplicates_and_other_groups_and_stops_at_a_forged_letter(cluster):
    queue = make_queue(cluster, "careful")
    cluster.create_topic("payments")
    queue.produce(["first"])
    take(queue.member(), 1)
    producer = queue.producer()
    for group, topic in ("careful", "careful"), ("other", "careful"), ("careful", "careful"), ("careful", "payments"):
        producer.produce("dlq.careful", "copy", headers={f"__dlq.errors.{name}": value for name, value in (
            ("group", group), ("topic", topic), ("partition", "0"), ("offset", "0"))})
    assert producer.flush(60) == 0
    result = cluster.moldau("groups", "resend", "careful", check=False)
    assert result.returncode == 1 and "record 0:3 comes from payments-0, which the group does not read" in result.stderr
    assert result.stdout == "sent 1 record again; duplicate dead-letter records: 1\n"
    assert consume(cluster, "payments") == []
    cluster.moldau("groups", "reset", "careful.resent", "--topic", "dlq.careful:0", "--to-offset", "4")
    assert as_json(cluster, "resend", "careful")["sent"] == 0
    assert "has no dead-letter topic" in cluster.moldau("groups", "dead-letters", "other", check=False).stderr


def test_letters_are_written_after_every_process_has_died_although_no_consumer_comes_back(replicated):
    cluster = replicated(brokers=3, settings=SETTINGS)
    cluster.create_topic("dlq.orphans", replicas=1, configs=LETTERS_ENABLED)
    queue = make_queue(cluster, "orphans", letter_configs=None)
    queue.produce(range(10))
    a, holder = queue.member(), cluster.leader("dlq.orphans")
    for topic in "orphans", "__consumer_offsets":
        cluster.wait_in_sync(topic)
    holder.stop()
    wait_for("the rejections are confirmed", lambda: len(take(a, 10)) == 10 and a.acknowledge((0, 9, REJECT)) == 0)
    a.leave()
    wait_for_warning(cluster, "dead_letters_blocked", "orphans", "dlq.orphans-0 is offline")
    for broker in cluster.serving():
        broker.kill()
    cluster.start()
    assert {offset: letter["value"] for offset, letter in letters_of(queue, 10).items()} == {
        offset: str(offset) for offset in range(10)}


def test_the_kafka_version_of_a_managed_cluster_has_dead_letters(replicated):
    queue = make_queue(replicated(brokers=1, settings={**SETTINGS, "kafka.version": "4.1"}), "managed")
    queue.produce(["x"])
    a = queue.member()
    take(a, 1)
    assert a.acknowledge((0, 0, REJECT)) == 0 and letters_of(queue, 1)[0]["value"] == "x"


def test_below_share_version_2_records_are_dropped_and_health_says_so(replicated):
    cluster = replicated(brokers=1, settings=SETTINGS)
    with Connection(cluster.bootstrap) as kafka:
        downgrade = {"feature": "share.version", "max_version_level": 1, "upgrade_type": 2}
        assert kafka.call("UpdateFeatures", 1, timeout_ms=60_000, feature_updates=[downgrade])["error_code"] == 0
    queue = make_queue(cluster, "old")
    queue.produce(["x"])
    a = queue.member()
    take(a, 1)
    assert a.acknowledge((0, 0, REJECT)) == 0 and letters_of(queue, 1) == {}
    wait_for_warning(cluster, "dead_letters_off", "old", "share.version is below 2")


@pytest.fixture
def secured_cluster():
    yield from secured.serve(settings={**SETTINGS, "errors.deadletterqueue.auto.create.topics.enable": "true"})


def test_nobody_gains_a_permission_by_dead_letters(secured_cluster):
    """`half` may change the group's settings, and nothing else at first. `admin` is its consumer."""
    cluster = secured_cluster

    def as_user(user):
        return Connection(cluster.address("ADMIN")).login(user, USERS[user])

    def allow(operation, *resource):
        cluster.moldau("acls", "add", "--allow-principal", "User:half", "--operation", operation, *resource)

    def alter(user, settings, operation=0):
        configs = [{"name": name, "value": value, "config_operation": operation} for name, value in settings.items()]
        with as_user(user) as c:
            return c.call("IncrementalAlterConfigs", 1, resources=[
                {"resource_type": 32, "resource_name": "g", "configs": configs}])["responses"][0]["error_code"]

    def reject_one():
        cluster.moldau("produce", "secret", stdin="classified\n")
        offset, = take(a, 1)
        assert a.acknowledge((offset, offset, REJECT)) == 0
        return offset

    def next_letter():
        offset = reject_one()
        wait_for("the record is archived", lambda: a.progress() == (offset + 1, 0))
        letter = read_letters(cluster, "dlq.g")[-1]
        return letter["value"], letter.get("copy.omitted")

    cluster.create_topic("secret")
    allow("AlterConfigs", "--group", "g")
    assert alter("admin", {"share.auto.offset.reset": "earliest"}) == 0
    assert alter("half", {LETTER_TOPIC: "dlq.g"}) == 29
    allow("Write", "--topic", "dlq.g")
    assert alter("half", {LETTER_TOPIC: "dlq.g", COPY: "true"}) == 0
    a = Member(lambda: [cluster.address("ADMIN")], "g", "a", "secret", lambda _: as_user("admin"))
    reject_one()
    wait_for("health says why",
             lambda: "whoever named it may not create it" in cluster.moldau("health", check=False).stdout)
    assert not cluster.partitions("dlq.g")
    allow("Create", "--topic", "dlq.g")
    assert next_letter() == (None, "not_permitted")

    assert alter("half", {f"author.{name}": None for name in (LETTER_TOPIC, COPY)}, operation=1) == 0
    assert alter("admin", {"share.delivery.count.limit": "3", LETTER_TOPIC: "dlq.g"}) == 0
    assert next_letter() == (None, "not_permitted"), "half has asked for the copies"
    assert alter("admin", {COPY: "true"}) == 0
    assert next_letter() == ("classified", None)
    assert alter("half", {LETTER_TOPIC: "dlq.g"}) == 0
    assert next_letter() == (None, "not_permitted"), "half has chosen where they go"
    allow("Read", "--topic", "secret")
    assert next_letter() == ("classified", None)

    def forge(group, topic, to="dlq.g"):
        results = []
        producer = Producer({"bootstrap.servers": cluster.address("ADMIN"), "security.protocol": "SASL_PLAINTEXT",
                             "sasl.mechanism": "PLAIN", "sasl.username": "half", "sasl.password": USERS["half"],
                             "compression.type": "lz4"})
        producer.produce(to, "x" * 1000, headers={"__dlq.errors.group": group, "__dlq.errors.topic": topic},
                         on_delivery=lambda error, _: results.append(error.code() if error else 0))
        assert producer.flush(60) == 0
        return results[0]

    allow("Read", "--group", "own")
    assert (forge("own", "dlq.g"), forge("own", "secret"), forge("g", "dlq.g")) == (0, 29, 29)
    cluster.moldau("acls", "add", "--deny-principal", "User:half", "--operation", "All", "--topic", "secret")
    cluster.moldau("acls", "add", "--deny-principal", "User:half", "--operation", "Read", "--group", "g")
    allow("Write", "--topic", "*")
    allow("Read", "--group", "*")
    assert (forge("any", "any"), forge("any", "secret"), forge("g", "any")) == (0, 29, 29), "a Deny wins over *"
    assert alter("admin", {LETTER_TOPIC: None}, operation=1) == 0
    assert (forge("any", "any"), forge("any", "secret")) == (0, 29), "no group names the topic at present"
    cluster.create_topic("failed.g")
    for prefix, code in ("failed.", 29), ("other.", 0), ("", 29):
        cluster.moldau("configs", "set", "--broker-defaults", f"errors.deadletterqueue.topic.name.prefix={prefix}")
        wait_for(f"the prefix {prefix!r} counts", lambda code=code: forge("any", "secret", "failed.g") == code)
    assert "author" not in cluster.moldau("configs", "describe", "--group", "g", "--all").stdout
