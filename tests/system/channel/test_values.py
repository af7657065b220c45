"""What a channel makes of keys, of topics with several types, and of good records that its table cannot hold."""

import struct

import pytest

from harness.channel.channel_process import channels, lake  # noqa: F401
from harness.channel.topic_traffic import produce
from harness.cluster import Cluster
from harness.schema_registry import OwnRegistry, framed

# ruff: noqa: F811


@pytest.fixture(scope="module")
def registry():
    return OwnRegistry()


@pytest.fixture(scope="module")
def cluster(registry):
    started = Cluster(*registry.options, workers=1).start()
    yield started
    started.finish()


@pytest.fixture
def start(cluster, lake, channels):
    """Creates a topic with these records, and starts a channel from it to the table db.TOPIC."""
    def start_channel(topic, records, settings=None):
        cluster.moldau("topics", "create", topic)
        produce(cluster.bootstrap, topic, records)
        return channels(cluster.bootstrap, topic, lake.storage_settings() | lake.catalog_settings(f"db.{topic}") | {
            "value.converter": "schema", **(settings or {})})
    return start_channel


def record(name, **fields):
    return {"type": "record", "name": name, "fields": [{"name": field, "type": kind} for field, kind in fields.items()]}


def count_own_values(lake, topic):
    return {path: n for path, n in lake.count_values(f"db.{topic}").items()
            if not path.startswith("kafka_") or path.startswith(("kafka_key_fields", "kafka_value_type"))}


def test_keys_are_decoded_if_the_topic_has_a_subject_for_them(lake, registry, start):
    value = framed(registry.add("keyed-value", record("V", n="int")), b"\2")
    old, new = (registry.add("keyed-key", record("K", **fields))
                for fields in ({"id": "int"}, {"id": "int", "b": "int"}))
    registry.add("plain-value", record("V", n="int"))
    records = [{"key": framed(old, b"\2"), "value": value}, {"key": framed(new, b"\2\4"), "value": None},
               {"key": b"no frame", "value": value}, {"key": None, "value": value}]
    for channel in [start(topic, records, {"key.converter": "auto"}) for topic in ("keyed", "plain")]:
        assert channel.wait_rows(4)["dead_letters"] == 0
    assert count_own_values(lake, "keyed") == {"n": 3, "kafka_key_fields.id": 2, "kafka_key_fields.b": 1}
    assert count_own_values(lake, "plain") == {"n": 3}


def test_a_topic_with_several_types_gets_a_column_that_names_them(lake, registry, start):
    paid, sent = (registry.add(f"shop.{name}", record(f"shop.{name}", n="int")) for name in ("Paid", "Sent"))
    start("events", [framed(paid, b"\2"), framed(sent, b"\2"), None]).wait_rows(3)
    assert count_own_values(lake, "events") == {"n": 2, "kafka_value_type": 2}
    (column,) = (field["id"] for field in lake.schema("db.events")["fields"] if field["name"] == "kafka_value_type")
    (file,) = lake.data_files("db.events")
    assert (file["lower_bounds"][column], file["upper_bounds"][column]) == (b"shop.Paid", b"shop.Sent")


def test_a_second_type_is_noticed_after_a_restart(cluster, lake, registry, start):
    channel = start("later", [framed(registry.add("later-value", record("Paid", n="int")), b"\2")])
    channel.wait_rows(1)
    channel.stop()
    produce(cluster.bootstrap, "later", [framed(registry.add("Sent", record("Sent", n="int")), b"\2")])
    channel.start().wait_rows(2)
    assert count_own_values(lake, "later") == {"n": 2, "kafka_value_type": 1}


def test_a_good_record_without_a_column_waits_or_becomes_a_letter_for_later(cluster, lake, registry, start):
    whole = framed(registry.add("fixed-value", record("V", n="int")), b"\2")
    channel = start("fixed", [whole], {"schema.evolution": "false"})
    channel.wait_rows(1)
    real = framed(registry.add("fixed-value", record("V", n="double")), struct.pack("<d", 0.5))
    produce(cluster.bootstrap, "fixed", [{"value": real, "key": b"k", "headers": {"h": None}}, b"bad", whole])
    assert "offset 1 of partition 0 waits" in channel.wait_code("schema_unfit")["message"]
    assert channel.status()["dead_letters"] == 0
    assert channel.resume().wait_rows(2)["dead_letters"] == 2
    assert channel.redeliver("early")["redelivered"] == 0
    lake.add_columns("db.fixed", {"name": "n__double", "type": "double"})
    before = lake.table("db.fixed")["current-snapshot-id"]
    assert channel.redeliver("late")["redelivered"] == channel.redeliver("again")["redelivered"] == 1
    assert count_own_values(lake, "fixed") == {"n": 2, "n__double": 1}
    assert lake.count_values("db.fixed")["kafka_key"] == 1
    channel.stop()
    lake.set_current("db.fixed", before)
    assert "redelivery_refusal" not in channel.start().wait_status(
        "it has delivered the letter again", lambda status: status.get("redelivery_token") == "again")
    assert count_own_values(lake, "fixed") == {"n": 2, "n__double": 1}


def test_without_a_registry_the_channel_waits_and_says_why(lake, channels):
    plain = Cluster(workers=1).start()
    try:
        plain.moldau("topics", "create", "unknown")
        produce(plain.bootstrap, "unknown", [framed(1, b"\2")])
        settings = lake.storage_settings() | lake.catalog_settings("db.unknown") | {"value.converter": "schema"}
        channel = channels(plain.bootstrap, "unknown", settings)
        problem = channel.wait_problem()
        assert problem["code"] == "registry_unavailable" and "schema.registry.url is not set" in str(problem)
        channel.stop()
    finally:
        plain.finish()
