"""A move gives each item of the source a fate, and leaves nothing behind without a confirmation."""
import json
from pathlib import Path

import pytest

from harness import health
from harness.cluster import wait_for
from harness.kafka_schema import Connection
from harness.logins import librdkafka
from harness.mirror.mirrors import Mirror, commit, fill, read_committed, serve_broker, source_config, wait_committed
from harness.sharewire import COPY, LETTER_TOPIC, LETTERS_ENABLED, REJECT, Member, configure, read_letters

BROKER, GROUP, CLIENT_METRICS = 4, 32, 16
CONNECT_OFFSETS = "__amazon_msk_connect_offsets_orders_0a1b2c3d-2"


@pytest.fixture(scope="module")
def source():
    yield from serve_broker({"transaction.max.timeout.ms": 3600000, "offsets.retention.minutes": 60,
                             "log.retention.ms": 168 * 3600000, "replica.lag.time.max.ms": 20000,
                             "join.new.quorum.enable": "false", "spare.takeover.delay.ms": 3600000,
                             "group.share.max.delivery.count.limit": 20, "group.streams.assignment.interval.ms": 0})


@pytest.fixture(scope="module")
def target():
    yield from serve_broker({})


def set_config(cluster, kind, name, key, value):
    with Connection(cluster.bootstrap) as c:
        response = c.call("IncrementalAlterConfigs", 1, resources=[
            {"resource_type": kind, "resource_name": name, "configs": [{"name": key, "value": value}]}])
    assert response["responses"][0]["error_code"] == 0, response


def own_settings(cluster, group):
    with Connection(cluster.bootstrap) as c:
        result, = c.call("DescribeConfigs", 4, resources=[
            {"resource_type": GROUP, "resource_name": group, "configuration_keys": None}])["results"]
    return {config["name"]: config["value"] for config in result["configs"] if config["config_source"] == 8}


def items_by_fate(mirror):
    checked = json.loads(mirror.command("check", "--inventory", "--output", "json", check=False).stdout)
    fates = {"copied": set(), "left_out": set(), "not_carried_over": set(), "unknown": set()}
    for item in checked["items"]:
        fates[item["fate"]].add((item["kind"], item["name"]))
    for fate in fates:
        assert sum(total[fate] for total in checked["totals"]) == [i["fate"] for i in checked["items"]].count(fate)
    return fates


def test_each_item_has_a_fate_and_a_promotion_needs_a_confirmation_for_a_topic_that_is_missing(source, target):
    for topic in "orders", "scratch", "taken", CONNECT_OFFSETS, "__amazon_msk_canary":
        source.create_topic(topic)
        fill(source, topic, [b"1", b"2"])
    target.create_topic("taken")
    source.moldau("topics", "alter", "orders", "--config", "retention.ms=5000000", "--config", "flush.messages=7")
    for group in "billing", "tests":
        commit(source, group, "orders", 1)
    set_config(source, GROUP, "queue", "share.isolation.level", "read_committed")      # it has had no member yet
    set_config(source, GROUP, "queue", "share.delivery.count.limit", "20")             # above the target's limit
    set_config(source, GROUP, "tests", "share.auto.offset.reset", "earliest")
    set_config(source, CLIENT_METRICS, "all", "interval.ms", "60000")
    source.moldau("quotas", "set", "--user", "app", "producer_byte_rate=123456")
    mirror = Mirror(target, "old")
    mirror.command("create", "--source-config", source_config(target, librdkafka(source.bootstrap)),
                   "--exclude-topics", "scratch", "--exclude-groups", "tests")
    wait_committed(target, "billing", "orders", 1)
    mirror.wait_copied(CONNECT_OFFSETS, 2)
    wait_for("the group's setting is copied", lambda: own_settings(target, "queue"), 60)
    assert own_settings(target, "queue") == {"share.isolation.level": "read_committed"}
    assert own_settings(target, "tests") == {}

    fates = items_by_fate(mirror)
    assert fates["not_carried_over"] == {
        ("topic", "taken"), ("topic_setting", "orders"), ("group_setting", "queue"), ("quota", "app"),
        ("broker_setting", "transaction.max.timeout.ms"), ("broker_setting", "group.share.max.delivery.count.limit"),
        ("client_metrics", "all")}
    assert fates["left_out"] == {("topic", "scratch"), ("group", "tests"), ("group_setting", "tests")}
    assert {("topic", "orders"), ("topic", CONNECT_OFFSETS), ("group", "billing"), ("group_setting", "queue"),
            ("topic_setting", "orders"), ("broker_setting", "log.retention.ms"),
            ("broker_setting", "offsets.retention.minutes")} <= fates["copied"]
    assert not any(("topic", "__amazon_msk_canary") in items for items in fates.values())
    checked = mirror.command("check", check=False)
    printed = checked.stdout
    assert (checked.returncode, mirror.json("check", "--accept-not-carried-over")["ready"]) == (1, True)
    assert fates["unknown"] == {("password", "admin")}
    assert "7 items are different or unknown" in printed and "flush.messages=7 is not copied" in printed
    assert printed.splitlines()[0] in (Path(__file__).parents[3] / "docs/reference/mirrors.md").read_text()

    refused = mirror.command("promote", check=False)
    assert refused.returncode == 1 and "beginning with topic:taken" in refused.stderr, refused.stderr
    assert "The value is 3600000 at the source, and 900000 here" in refused.stderr
    assert mirror.describe()["promotion"] is None

    target.moldau("topics", "alter", "orders", "--config", "flush.messages=7")
    set_config(target, CLIENT_METRICS, "all", "interval.ms", "60000")
    assert {kind for kind, _ in items_by_fate(mirror)["not_carried_over"]} == {
        "topic", "group_setting", "quota", "broker_setting"}
    set_config(source, GROUP, "queue", "share.auto.offset.reset", "earliest")          # just before the promotion
    accepted = ["--accept", "topic:taken", "--accept", "group_setting:queue", "--accept", "broker_setting"]
    assert "beginning with quota:app" in mirror.command("promote", *accepted, check=False).stderr
    assert "cannot be accepted" in mirror.command("promote", "--accept", "quotas:app", check=False).stderr
    assert mirror.json("promote", *accepted, "--accept", "quota:app")["state"] == "promoted"
    assert mirror.json("check")["unsettled"] == 0       # the mirror remembers what was accepted
    assert own_settings(target, "queue") == {"share.isolation.level": "read_committed",
                                             "share.auto.offset.reset": "earliest"}
    assert len(read_committed(target, CONNECT_OFFSETS)) == 2


def test_schemas_are_not_carried_over_by_a_mirror_that_misses_them_or_begins_at_the_latest_offset(source, target):
    source.create_topic("_schemas", configs={"cleanup.policy": "compact"})
    fill(source, "_schemas", [b"{}"], keys=[b"{}"])
    other = Mirror(target, "other")
    other.create(source)
    assert ("schemas", "_schemas") in items_by_fate(other)["not_carried_over"]
    mirror = Mirror(target, "latest")
    mirror.create(source, "--topics", "_schemas", "--from-latest")
    mirror.wait_copied("_schemas", 1)
    refused = mirror.command("promote", check=False)
    assert refused.returncode == 1 and "error: schemas:_schemas: The mirror began at" in refused.stderr, refused
    assert ("schemas", "_schemas") in items_by_fate(other)["left_out"]
    mirror.command("promote", "--accept-not-carried-over")
    assert "The source has up to 1 older record" in mirror.command("check").stdout
    for made in mirror, other:
        made.command("delete")
    for cluster in source, target:
        cluster.moldau("topics", "delete", "_schemas", "--yes")


def test_a_group_keeps_its_dead_letters_and_they_wait_for_the_promotion(source, target):
    settings = {LETTER_TOPIC: "dlq.work", COPY: "true"}
    source.create_topic("work")
    source.create_topic("dlq.work", configs=LETTERS_ENABLED)
    fill(source, "work", [b"poison"])
    for name, value in settings.items():
        set_config(source, GROUP, "workers", name, value)
    set_config(source, BROKER, "", "errors.deadletterqueue.auto.create.topics.enable", "true")
    mirror = Mirror(target, "letters")
    mirror.command("create", "--source-config", source_config(target, librdkafka(source.bootstrap)),
                   "--topics", "work|dlq.work", "--groups", "workers")
    mirror.wait_copied("work", 1)
    wait_for("the group's settings are copied", lambda: own_settings(target, "workers") == settings, 60)
    fates = items_by_fate(mirror)
    assert {("group_setting", "workers"), ("topic_setting", "dlq.work")} <= fates["copied"]
    assert ("broker_setting", "errors.deadletterqueue.auto.create.topics.enable") in fates["not_carried_over"]

    configure([target.bootstrap], "workers", share_auto_offset_reset="earliest")
    member = Member(lambda: [target.bootstrap], "workers", "a", "work")
    assert list(member.fetch()) == [0] and member.acknowledge((0, 0, REJECT)) == 0
    assert "dlq.work is a mirror" in health.wait_for_problem(target, "dead_letters_blocked")["message"]
    assert member.progress() == (0, 1)
    assert "auto.create.topics.enable" in mirror.command("promote", "--accept-not-carried-over").stderr
    wait_for("the record is archived", lambda: member.progress() == (1, 0), 60)
    assert [letter["value"] for letter in read_letters(target, "dlq.work")] == ["poison"]
