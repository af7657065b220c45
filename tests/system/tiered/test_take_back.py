"""A topic is taken back beside what exists, and beside those who use it (docs/recovery/restoring-a-topic.md)."""

import os
import threading
import time

import pytest
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

from harness.authorization_table import batch
from harness.client_bugs import client_sees_new_topic_id
from harness.cluster import wait_for
from harness.health import codes
from harness.kafka_schema import Connection
from harness.logins import librdkafka
from harness.sharewire import ACCEPT, Member as ShareMember
from harness.streams_member import Member
from harness.tiered.backups import FAST, as_json, committed, outcome, produce, read, store_of, wait_backed_up
from harness.tiered.restores import (
    ALL,
    BACK,
    GOOD,
    UNKNOWN_MEMBER_ID,
    UNKNOWN_TOPIC_ID,
    differences,
    hide_records,
    now,
    points,
    put_back,
    restores,
    set_share_start,
    topics,
    values,
    wait_done,
    wait_downloading,
    with_bad_record,
)


def obstacles(cluster, at):
    return [obstacle["kind"] for obstacle in as_json(cluster, *BACK, "--at", at, "--dry-run")["obstacles"]]


def test_the_present_topic_is_kept_without_the_bucket_and_with_its_positions(tiered):
    cluster, right, wrong = with_bad_record(tiered)
    cluster.moldau("topics", "add-partitions", "orders", "--partitions", "2")
    cluster.moldau("configs", "set", "--topic", "orders", "max.message.bytes=54321")
    produce(cluster, "orders", [b"second partition"], partition=1)
    wait_backed_up(cluster)
    for path in cluster.objects(".segment"):
        with open(path, "r+b") as piece:
            content = piece.read().replace(b"second partition", b"second pertition")
            piece.seek(0)
            piece.write(content)
    preview = cluster.moldau(*BACK, "--at", right, "--dry-run").stdout
    assert "partitions goes from 2 back to 1" in preview and "max.message.bytes goes from 54321 back" in preview

    assert "setting_changes" in differences(as_json(cluster, *BACK, "--at", right))
    for _ in range(2):
        assert (read(cluster, "orders"), committed(cluster, "orders")) == (GOOD, 1)
        assert (read(cluster, "kept"), committed(cluster, "kept")) == (ALL, 3)
        assert read(cluster, "kept", 1) == [(0, b"second partition")] and len(cluster.partitions("orders")) == 1
        assert "54321" in cluster.moldau("configs", "describe", "--topic", "kept").stdout
        assert "54321" not in cluster.moldau("configs", "describe", "--topic", "orders").stdout
        cluster.brokers[1].stop()
        cluster.brokers[1].start()

    wait_backed_up(cluster)
    assert as_json(cluster, "backup", "status")["deleted_topics"] == []
    cluster.moldau("restore", "--topic", "orders", "--until", wrong, "--as", "then", "--accept-loss")
    assert read(cluster, "then") == ALL, "--until means the topic that had the name then"
    cluster.moldau("topics", "delete", "orders")
    cluster.create_topic("orders")
    assert (read(cluster, "orders"), read(cluster, "kept")) == ([], ALL)


@pytest.mark.parametrize("wait_ms", [0, 600000])
def test_clearing_the_kept_topic_away_leaves_the_earlier_points(tiered, wait_ms):
    cluster, right, wrong = with_bad_record(tiered, settings=FAST | {"backup.wait.max.ms": wait_ms})
    cluster.moldau(*BACK, "--at", right)
    assert "The topic exists" in outcome(cluster, "backup", "delete", "--topic", "orders")[1]
    cluster.moldau("topics", "delete", "kept")
    wait_for("the deleted topic", lambda: [t["name"] for t in as_json(cluster, "backup", "status")["deleted_topics"]
                                           if not t["awaits_point"]] == ["kept"], 60)
    assert as_json(cluster, "backup", "delete", "--topic", "kept") == {"topic": "kept", "deleted": False,
                                                                       "state": "kept", "kept_under": "orders"}
    assert "no deleted topic" in outcome(cluster, "backup", "delete", "--topic", "kept")[1]
    wait_backed_up(cluster)
    assert [t["name"] for t in as_json(cluster, "backup", "status")["deleted_topics"]] == ["orders"]
    cluster.moldau("restore", "--topic", "orders", "--until", wrong, "--as", "then", "--accept-loss")
    assert read(cluster, "then") == ALL
    assert as_json(cluster, "backup", "delete", "--topic", "orders")["kept_under"] is None
    assert as_json(cluster, "backup", "status")["deleted_topics"] == []
    assert read(cluster, "orders") == GOOD

    wait_backed_up(cluster)
    cluster.moldau("topics", "delete", "orders")
    cluster.moldau("backup", "delete", "--topic", "orders")


@client_sees_new_topic_id
def test_running_clients_are_refused_or_fenced(tiered):
    cluster = tiered(settings=FAST)
    cluster.create_topic("orders")
    producer = Producer({**librdkafka(cluster.bootstrap), "enable.idempotence": True})
    produce(cluster, "orders", [b"read", b"unread"], producer)
    committed(cluster, "orders", 1)
    wait_backed_up(cluster)
    right, by_assignment = now(), []
    produce(cluster, "orders", [b"bad"] * 5, producer)
    consumer = Consumer({**librdkafka(cluster.bootstrap), "group.id": "app", "auto.commit.interval.ms": 100,
                         "heartbeat.interval.ms": 500})
    consumer.subscribe(["orders"], on_assign=lambda *_: by_assignment.append([]))

    def has_read(last):
        message = consumer.poll(0.2)
        if message is not None and not message.error():
            by_assignment[-1].append(message.value())
        return by_assignment and last in by_assignment[-1]

    wait_for("the consumer", lambda: has_read(b"bad") and committed(cluster, "orders") == 7, 60)
    status, said = outcome(cluster, *BACK, "--at", right)
    assert status == 1 and "members: app" in said and "--force" in said and restores(cluster) == {}

    before = len(by_assignment)
    by_assignment[-1].clear()
    cluster.moldau(*BACK, "--at", right, "--force")
    produce(cluster, "orders", [b"new"], producer)
    # A Fetch names no group, so the member can read the new record before it learns that it was removed.
    wait_for("the consumer's return", lambda: has_read(b"new") and len(by_assignment) > before, 60)
    consumer.close()
    assert by_assignment[before - 1] in ([], [b"new"]) and by_assignment[-1] == [b"unread", b"new"]
    assert values(cluster, "orders") == [b"read", b"unread", b"new"]
    assert committed(cluster, "kept") == 7


@pytest.mark.parametrize("is_idempotent", [True, False], ids=["idempotent", "plain"])
@client_sees_new_topic_id
def test_a_producer_that_keeps_running_gets_no_error_and_loses_no_record(tiered, is_idempotent):
    cluster = tiered(settings=FAST)
    cluster.create_topic("orders")
    producer = Producer({**librdkafka(cluster.bootstrap), "enable.idempotence": is_idempotent, "linger.ms": 1})
    sent, errors, stopping = [], [], threading.Event()

    def write():
        while not stopping.wait(0.002):
            sent.append(b"%d" % len(sent))
            producer.produce("orders", sent[-1], partition=0, on_delivery=lambda error, _: errors.append(error))
            producer.poll(0)

    writer = threading.Thread(target=write, daemon=True)
    writer.start()
    try:
        wait_backed_up(cluster)
        cluster.moldau(*BACK, "--at", now())
        exchanged = len(sent)
        wait_for("later records", lambda: len(sent) > exchanged + 50)
    finally:
        stopping.set()
        writer.join()
    assert producer.flush(60) == 0 and not any(errors)
    restored, kept = values(cluster, "orders"), values(cluster, "kept")
    assert set(restored) | set(kept) == set(sent) and sent[-1] in restored and sent[-1] not in kept
    former = dict(read(cluster, "kept"))
    assert all(former.get(offset, value) == value for offset, value in read(cluster, "orders"))
    if is_idempotent:
        assert kept == sent[:len(kept)] and restored == sorted(set(restored), key=int)


def test_a_share_group_may_keep_its_members_and_gets_its_position(tiered):
    cluster = tiered(settings=FAST)
    cluster.create_topic("orders")
    produce(cluster, "orders", [b"read", b"unread"])
    set_share_start(cluster, "orders", 1)
    wait_backed_up(cluster)
    right = now()
    produce(cluster, "orders", [b"bad"])
    member = ShareMember(lambda: [cluster.bootstrap], "queue", "a", "orders")
    assert list(member.fetch()) == [1, 2] and member.acknowledge((1, 2, ACCEPT)) == 0
    cluster.moldau(*BACK, "--at", right)
    member.disconnect()
    assert member.fetch() == {1: ("unread", 1)}


def test_a_kept_topic_and_a_copy_get_the_acls_of_a_prefix(tiered):
    cluster, right, _ = with_bad_record(tiered, settings=FAST | {"allow.everyone.if.no.acl.found": "true"})
    cluster.moldau("acls", "add", "--topic", "ord", "--resource-pattern-type", "prefixed", "--deny-principal",
                   "User:eve", "--operation", "Read")
    cluster.moldau("topics", "restore", "orders", "--at", right, "--as", "copy")
    cluster.moldau(*BACK, "--at", right)
    for topic in "copy", "kept":
        assert cluster.moldau("acls", "list", "--topic", topic).stdout.split()[-4:] == ["User:eve", "*", "Read", "Deny"]


def test_the_members_of_a_streams_group_are_refused_or_fenced(tiered):
    cluster, right, _ = with_bad_record(tiered)
    member = Member(cluster, "orders", "a", Connection(cluster.bootstrap))
    wait_for("its task", lambda: member.heartbeat().get("active_tasks"), 60)
    assert obstacles(cluster, right) == ["group_members"]
    cluster.moldau(*BACK, "--at", right, "--force")
    assert member.heartbeat()["error_code"] == UNKNOWN_MEMBER_ID


def test_a_producer_that_has_the_former_id_is_sent_to_the_metadata(tiered):
    cluster, right, _ = with_bad_record(tiered)
    with Connection(cluster.bootstrap) as connection:
        former = connection.call("Metadata", 12, topics=[{"name": "orders"}])["topics"][0]["topic_id"]
        cluster.moldau(*BACK, "--at", right)
        data = [{"topic_id": former, "partition_data": [{"index": 0, "records": batch(b"stale")}]}]
        response = connection.call("Produce", 13, acks=-1, timeout_ms=10000, topic_data=data)
    assert response["responses"][0]["partition_responses"][0]["error_code"] == UNKNOWN_TOPIC_ID
    assert read(cluster, "kept") == ALL


def test_a_group_that_is_at_work_on_another_topic_gets_its_position(tiered):
    cluster, right, _ = with_bad_record(tiered)
    cluster.create_topic("parcels")
    consumer = Consumer({**librdkafka(cluster.bootstrap), "group.id": "app"})
    consumer.subscribe(["parcels"])
    wait_for("its partitions", lambda: consumer.poll(0.1) or consumer.assignment(), 60)
    cluster.moldau(*BACK, "--at", right)
    assert (committed(cluster, "orders"), committed(cluster, "kept")) == (1, 3)
    cluster.moldau("topics", "delete", "orders")
    cluster.moldau("topics", "restore", "orders")
    assert committed(cluster, "orders") == 1
    consumer.close()


@pytest.mark.parametrize("has_records", [True, False], ids=["records", "offsets"])
@client_sees_new_topic_id
def test_an_open_transaction_is_refused_or_aborted_whole(tiered, has_records):
    cluster, right, _ = with_bad_record(tiered)
    cluster.create_topic("payments")
    producer = Producer({**librdkafka(cluster.bootstrap), "transactional.id": "shop"})
    producer.init_transactions(60)
    producer.begin_transaction()
    produce(cluster, "payments", [b"half"], producer)
    if has_records:
        produce(cluster, "orders", [b"half"], producer)
    else:
        consumer = Consumer({**librdkafka(cluster.bootstrap), "group.id": "app"})
        producer.send_offsets_to_transaction([TopicPartition("orders", 0, 2)], consumer.consumer_group_metadata(), 60)
        consumer.close()
    assert obstacles(cluster, right) == ["open_transactions"] and outcome(cluster, *BACK, "--at", right)[0] == 1
    cluster.moldau(*BACK, "--at", right, "--force")
    with pytest.raises(KafkaException):
        producer.commit_transaction(60)
    produce(cluster, "kept", [b"later"])
    assert values(cluster, "kept") == [value for _, value in ALL] + [b"later"]
    assert (read(cluster, "orders"), read(cluster, "payments"), committed(cluster, "orders")) == (GOOD, [], 1)


def test_it_is_refused_without_room_for_both(tiered):
    cluster = tiered(settings=FAST | {"log.dirs.max.bytes": 40 << 20, "log.segment.bytes": 1 << 20})
    cluster.create_topic("orders")
    produce(cluster, "orders", [os.urandom(500_000) for _ in range(45)])
    wait_backed_up(cluster)
    right = now()
    wait_for("the broker's count of its volume", lambda: obstacles(cluster, right) == ["too_little_room"], 60)
    status, said = outcome(cluster, *BACK, "--at", right)
    assert status == 1 and "Broker 1 needs about" in said and topics(cluster) == {"orders"}


def test_a_host_that_misses_the_exchange_finds_both_topics(tiered):
    cluster = tiered(brokers=3, settings=FAST | {"offsets.topic.replication.factor": 3})
    cluster.create_topic("orders", replicas=3)
    produce(cluster, "orders", [b"payload"] * 2)
    wait_backed_up(cluster)
    right, hidden = now(), {}
    hide_records(cluster, hidden)
    cluster.moldau(*BACK, "--at", right, "--no-wait")
    wait_downloading(cluster, "orders")
    produce(cluster, "orders", [b"bad payload"])
    leader = cluster.leader("orders")
    leader.kill()
    put_back(hidden)
    wait_done(cluster)
    leader.start()
    for topic in "orders", "kept":
        cluster.wait_in_sync(topic)
    assert (read(cluster, "orders"), read(cluster, "kept")) == (GOOD, ALL)
    assert not [name for name in os.listdir(leader.log_dir) if name.endswith(("-stray", "-damaged"))]


def test_a_restore_holds_its_point_against_deletion_and_expiry(tiered):
    cluster, right, _ = with_bad_record(tiered)
    hidden = {}
    hide_records(cluster, hidden)
    cluster.moldau("topics", "delete", "orders")
    cluster.moldau("topics", "restore", "orders", "--at", right, "--no-wait")
    wait_downloading(cluster, "orders")
    status, said = outcome(cluster, "backup", "delete", "--topic", "orders")
    assert status == 1 and "A restore needs that backup" in said
    held = restores(cluster)["orders"]["point_ms"]
    cluster.moldau("configs", "set", "--broker-defaults", "backup.retention.ms=1000")
    wait_for("the expiry of all earlier points", lambda: points(cluster)[0]["time_ms"] >= held, 60)
    time.sleep(3)
    assert points(cluster)[0]["time_ms"] == held
    put_back(hidden)
    wait_done(cluster)
    assert read(cluster, "orders") == GOOD


def test_a_take_back_ends_if_its_topic_is_deleted(tiered):
    cluster, right, _ = with_bad_record(tiered)
    hidden = {}
    hide_records(cluster, hidden)
    cluster.moldau(*BACK, "--at", right, "--no-wait")
    wait_downloading(cluster, "orders")
    cluster.moldau("topics", "delete", "orders")
    put_back(hidden)
    wait_for("its end", lambda: restores(cluster)["orders"]["state"] == "failed", 120)
    assert topics(cluster) == set()
    wait_for("the end of the warning", lambda: "restore_unfinished" not in codes(cluster), 60)


def test_a_repetition_is_recognized_after_the_end(tiered):
    cluster, right, _ = with_bad_record(tiered)
    command = "topics", "restore", "orders", "--yes", "--at", "0s"
    cluster.moldau(*command)
    first = read(cluster, "orders")
    assert "requested before" in cluster.moldau(*command).stdout
    produce(cluster, "orders", [b"later"])
    status, said = outcome(cluster, *command)
    assert status == 1 and "--replace" in said
    assert read(cluster, "orders")[:-1] == first and topics(cluster) == {"orders", "orders-before-restore"}

    for _ in range(2):  # a fixed time means the same point, so scripts can use it again and again
        cluster.moldau("topics", "restore", "orders", "--yes", "--at", right)
        assert read(cluster, "orders") == GOOD
        produce(cluster, "orders", [b"later"])


def test_a_repetition_with_a_fixed_time_sets_the_positions_again(tiered):
    cluster, right, _ = with_bad_record(tiered)
    cluster.moldau(*BACK, "--at", right)
    assert "requested before" in cluster.moldau(*BACK, "--at", right).stdout
    cluster.moldau("topics", "delete", "kept")
    for command in BACK, BACK[:-2]:
        committed(cluster, "orders", 2)
        cluster.moldau(*command, "--at", right)
        assert (read(cluster, "orders"), committed(cluster, "orders")) == (GOOD, 1)


def test_a_deleted_topic_keeps_its_positions_if_its_name_is_used_before_its_last_point(tiered):
    cluster, _, _ = with_bad_record(tiered)
    with cluster.store_away():
        cluster.moldau("topics", "delete", "orders")
        cluster.create_topic("orders")
        produce(cluster, "orders", [b"new"])
        committed(cluster, "orders", 1)
    wait_backed_up(cluster)
    cluster.moldau(*BACK)
    assert (read(cluster, "orders"), committed(cluster, "orders")) == (ALL, 3)
    assert (values(cluster, "kept"), committed(cluster, "kept")) == ([b"new"], 1)


def test_no_acl_comes_back_that_was_removed(tiered):
    cluster = tiered(settings=FAST)
    cluster.create_topic("orders")
    acl = "--allow-principal", "User:bob", "--topic", "orders", "--operation", "Read"
    cluster.moldau("acls", "add", *acl)
    wait_backed_up(cluster)
    right = now()
    cluster.moldau("acls", "remove", *acl)
    cluster.moldau(*BACK, "--at", right)
    assert "bob" not in cluster.moldau("acls", "list").stdout


def test_a_tiered_topic_keeps_its_objects_under_its_new_name(tiered):
    cluster = tiered(settings=FAST)
    cluster.create_tiered_topic("orders")
    records = [b"%03d" % i * 7000 for i in range(120)]
    produce(cluster, "orders", records)
    wait_backed_up(cluster)
    right = now()
    produce(cluster, "orders", records)
    wait_for("the local deletion", lambda: not os.path.exists(f"{cluster.brokers[1].log_dir}/orders-0/{0:020}.log"), 60)
    cluster.moldau(*BACK, "--at", right)
    for topic in "orders", "kept":
        produce(cluster, topic, records)
    wait_backed_up(cluster)
    assert (values(cluster, "orders"), values(cluster, "kept")) == (2 * records, 3 * records)
    assert as_json(cluster, "backup", "verify", *store_of(cluster))["ok"]
