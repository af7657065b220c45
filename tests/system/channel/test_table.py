"""A channel's table belongs to others too: to its owner, to other channels, and to what wrote it before."""

import json

import pytest
from confluent_kafka import Consumer, TopicPartition

import released_table
from harness import logins
from harness.channel.channel_process import channels  # noqa: F401
from harness.channel.lake_mock import LakeMock
from harness.channel.topic_traffic import numbered, produce
from harness.cluster import Cluster, wait_for
from harness.schema_registry import Registry

# ruff: noqa: F811


@pytest.fixture(scope="module")
def cluster():
    started = Cluster(workers=1).start()
    yield started
    started.finish()


@pytest.fixture
def lake():
    with LakeMock("oauth", vends=True) as mock:
        yield mock


@pytest.fixture
def start(cluster, lake, channels):
    """Starts a channel from a topic, which it creates if need be, to the table db.t."""
    def start_channel(topic, partitions=1, **settings):
        cluster.moldau("topics", "create", topic, "--partitions", str(partitions), "--if-not-exists")
        return channels(cluster.bootstrap, topic, lake.catalog_settings("db.t") | settings)
    return start_channel


def deliver(cluster, channel, first, end, **options):
    produce(cluster.bootstrap, channel.settings["topic"], numbered(first, end), **options)
    channel.wait_rows(end)


def test_a_table_of_release_0_6_0_continues_and_its_hole_and_its_letters_are_dealt_with(cluster, lake, channels):
    def list_tagged():
        return {file["file_path"] for file in lake.data_files(table, f"moldau-dead-letters-{topic}")}

    topic, table = released_table.TOPIC, released_table.TABLE
    released_table.load(lake)
    letters = set(lake.objects(f"s3://lake/db/{topic}/data/_dead_letters/"))
    cluster.moldau("topics", "create", topic, "--config", "retention.ms=-1")
    with Registry() as registry:
        records = released_table.register(registry)
        produce(cluster.bootstrap, topic, [*records, records[0]])
        channel = channels(cluster.bootstrap, topic, released_table.make_settings(lake, registry))
        channel.wait_code("snapshots_detached")
        assert (lake.count_rows(table), list_tagged()) == (11, letters) and len(letters) == 3
        assert channel.redeliver("first")["redelivered"] == channel.redeliver("second")["redelivered"] == 3
    values = lake.count_values(table)
    assert (lake.count_rows(table), values["n"], values["n__double"]) == (14, 11, 3)
    (staged,) = (url for url in list_tagged() if "/_moldau/staged/" in url)
    assert list_tagged() - {staged} == set(lake.objects(f"s3://lake/db/{topic}/data/_dead_letters/")) > letters


def test_a_letter_from_before_a_rollback_is_not_delivered_although_an_erased_one_hides_it(cluster, lake, start):
    channel = start("undone", **{"value.converter": "json"})
    produce(cluster.bootstrap, "undone", [b"erased", *numbered(0, 1)])
    channel.wait_rows(1)
    earlier = lake.table("db.t")["current-snapshot-id"]
    produce(cluster.bootstrap, "undone", [b"text"])
    channel.wait_status("both letters", lambda status: status["dead_letters"] == 2)
    channel.stop()
    del lake.contents[next(iter(lake.objects("s3://lake/db/t/data/_dead_letters/undone/")))]
    lake.set_current("db.t", earlier)
    channel.settings["value.converter"] = "string"
    channel.start().wait_status("it is read again", lambda status: (status["rows"], status["dead_letters"]) == (2, 1))
    assert "rolled back past 1 dead letters" in channel.redeliver("once")["redelivery_refusal"]
    assert lake.count_rows("db.t") == 2


def test_what_a_commit_adds_to_the_metadata_does_not_grow_with_the_partitions(cluster, lake, start):
    channel = start("wide", partitions=100)
    deliver(cluster, channel, 0, 1, partition=7)
    earlier = lake.table("db.t")["snapshots"][-1]
    deliver(cluster, channel, 1, 2, partition=8)
    assert json.loads(lake.table("db.t")["properties"]["moldau.channel.wide"])["format"] == 2
    assert len(json.dumps(earlier)) < 1000 < len(json.dumps(lake.table("db.t")["properties"]))
    channel.stop()
    lake.set_current("db.t", earlier["snapshot-id"])
    deliver(cluster, channel.start(), 2, 3, partition=9)
    assert lake.count_rows("db.t") == 3


def test_a_channel_of_another_name_continues_and_one_of_another_topic_begins(cluster, lake, start):
    first = start("named")
    deliver(cluster, first, 0, 10)
    second, other = start("named", name="renamed"), start("unrelated")
    second.wait_state("ACTIVE")
    deliver(cluster, second, 10, 20)
    first.stop()
    deliver(cluster, second, 20, 30)
    deliver(cluster, other, 0, 5)
    assert lake.count_rows("db.t") == 35


def test_a_channel_of_another_name_knows_a_copy_of_the_topic_by_its_records(cluster, lake, start):
    first = start("original")
    deliver(cluster, first, 0, 10, timestamp=1790000000000)
    first.stop()
    cluster.moldau("topics", "create", "copy", "--config", "retention.ms=-1")
    produce(cluster.bootstrap, "copy", numbered(0, 15), timestamp=1790000000000)
    start("copy").wait_rows(15)
    assert lake.count_rows("db.t") == 15


def test_a_copy_of_the_topic_that_lacks_its_last_record_is_not_delivered_again_unasked(cluster, lake, start):
    first = start("lost")
    deliver(cluster, first, 0, 10, timestamp=1790000000000)
    first.stop()
    cluster.moldau("topics", "create", "standby.lost", "--config", "retention.ms=-1")
    produce(cluster.bootstrap, "standby.lost", numbered(0, 9), timestamp=1790000000000)
    start("standby.lost", name="standby").wait_code("destination_has_rows")
    assert lake.count_rows("db.t") == 10


def test_resuming_after_the_table_was_replaced_by_a_copy_doubles_no_row(cluster, lake, start):
    channel = start("replaced")
    deliver(cluster, channel, 0, 10)
    lake.commit_same_files("db.t", {}, has_parent=False)
    produce(cluster.bootstrap, "replaced", numbered(10, 15))
    assert "It has 10 rows, and had 10" in channel.wait_code("destination_missing")["message"]
    channel.stop()
    lake.commit_same_files("db.t", {})
    for snapshot in lake.table("db.t")["snapshots"][:-1]:
        lake.commit("db.t", {"action": "remove-snapshots", "snapshot-ids": [snapshot["snapshot-id"]]})
    assert channel.start().wait_code("destination_missing")["message"] == "the table was replaced"
    channel.resume("earliest").wait_rows(15)
    assert lake.count_rows("db.t") == 15


def test_a_copy_of_a_table_without_its_progress_is_not_filled_again_unasked(cluster, lake, start):
    channel = start("copied")
    deliver(cluster, channel, 0, 10)
    channel.stop()
    lake.commit_same_files("db.t", {}, has_parent=False)
    lake.commit("db.t", {"action": "remove-properties", "removals": ["moldau.channel.copied"]})
    again = start("copied", name="again")
    again.wait_code("destination_has_rows")
    again.resume("latest").wait_state("ACTIVE")
    assert lake.count_rows("db.t") == 10


def test_a_table_that_gets_format_3_and_its_types_keeps_receiving_rows(cluster, lake, start):
    channel = start("third")
    deliver(cluster, channel, 0, 10)
    lake.commit("db.t", {"action": "upgrade-format-version", "format-version": 3})
    lake.add_columns("db.t", {"name": "any", "type": "variant"},
                     {"name": "source", "type": "string", "required": True, "write-default": "kafka"})
    deliver(cluster, channel.restart({}), 10, 15)
    assert (lake.table("db.t")["next-row-id"], lake.count_values("db.t")["source"]) == (15, 5)


def encode_string(text):
    return bytes([2 * len(text)]) + text.encode()


def test_a_channel_starts_at_a_sinks_group_when_that_is_stopped_and_has_committed_all(cluster, lake, start):
    def await_delay(text):
        channel.wait_status(text, lambda status: any(text in problem["message"] for problem in status["problems"]))

    start("seed").wait_state("ACTIVE")
    key = "kafka.connect.offsets.control-iceberg.connect-old"
    lake.commit_same_files("db.t", {key: '{"0": 1}', "total-records": "4"})
    cluster.moldau("topics", "create", "control-iceberg")
    written = b'{"type":"record","name":"DataWritten"}' + encode_string("connect-old") + encode_string("t")
    produce(cluster.bootstrap, "control-iceberg", [written, written, written[:-1] + b"u", b"CommitComplete"])
    channel = start("sunk", partitions=2)
    for partition in 0, 1:
        produce(cluster.bootstrap, "sunk", numbered(0, 10), partition=partition)
    channel.wait_code("destination_has_rows")
    channel.restart({"start": "group", "start.group": "connect-old"})
    await_delay("has no offsets")
    consumer = Consumer({**logins.librdkafka(cluster.bootstrap), "group.id": "connect-old",
                         "enable.auto.commit": False})
    consumer.subscribe(["sunk"])
    wait_for("the consumer has joined", lambda: (consumer.poll(0.1), consumer.assignment())[1])
    consumer.commit(offsets=[TopicPartition("sunk", 0, 4)], asynchronous=False)
    await_delay("still has members")
    consumer.close()
    channel.restart({})
    await_delay("has not committed to the table")
    lake.commit_same_files("db.t", {key: '{"0": 2}'})
    assert channel.restart({}).wait_rows(16)["rows"] == lake.count_rows("db.t") == 16


@pytest.mark.parametrize(("properties", "settings"), [({"location": "s3://lake/own/"}, {}),
                                                      ({}, {"iceberg.location": "s3://lake/own/t"})])
def test_a_catalog_that_needs_a_location_and_polariss_scope_gets_them(cluster, lake, start, properties, settings):
    lake.scope, lake.needs_location, lake.namespace_properties = "PRINCIPAL_ROLE:ALL", True, properties
    lake.namespaces.add("db")
    assert start(f"placed{len(settings)}", **settings).wait_state("ACTIVE")["destination"] == "s3://lake/own/t"


def test_the_catalogs_key_is_used_if_the_store_refuses_one_that_nobody_has_chosen(cluster, lake, start):
    channel = start("vended", **lake.storage_settings() | {"storage.aws.access.key.id": "of-the-control-plane"})
    channel.wait_code("access_denied")
    deliver(cluster, channel.restart({"iceberg.vended.fallback": "true"}), 0, 1)
