"""A table that its owner has made or changes: its columns, its rules for writers, and a connector that takes turns."""

import gzip
import http.client
import json
import time

import pytest

import released_table
from harness.channel.channel_process import channels, lake  # noqa: F401
from harness.channel.lake_table import create_table
from harness.channel.topic_traffic import numbered, produce
from harness.cluster import Cluster, free_port, wait_for
from harness.schema_registry import Registry
from harness.timing import scaled

# ruff: noqa: F811

ORDER = {"type": "object", "properties": {"orderId": {"type": "integer"}, "amount": {"type": "number"},
                                          "created": {"type": "string", "format": "date-time"}}}
VALUE = json.dumps({"orderId": 1, "amount": 12.3, "created": "1970-01-03T23:30:00-01:00"}).encode()


@pytest.fixture(scope="module")
def cluster():
    started = Cluster(workers=1).start()
    started.moldau("topics", "create", "control-iceberg")
    yield started
    started.finish()


@pytest.fixture
def start(cluster, lake, channels, tmp_path):
    """Creates a topic with these records, and starts a channel from it to the table db.t."""
    def start_channel(topic, records, **settings):
        (tmp_path / "order.json").write_text(json.dumps(ORDER))
        cluster.moldau("topics", "create", topic)
        produce(cluster.bootstrap, topic, records)
        return channels(cluster.bootstrap, topic, lake.storage_settings() | lake.catalog_settings("db.t") | {
            "value.converter": "schema", "value.schema.file": tmp_path / "order.json", **settings})
    return start_channel


def make_table(lake, required=(), properties=None, **columns):
    """It is partitioned by the day of `created`, if it has that."""
    fields = [{"id": i, "name": name, "type": kind, "required": name in required}
              for i, (name, kind) in enumerate(columns.items(), 1)]
    spec = [{"source-id": f["id"], "name": "created_day", "transform": "day"} for f in fields if f["name"] == "created"]
    lake.namespaces.add("db")
    lake.tables["db.t"] = create_table({"schema": {"type": "struct", "fields": fields}, "properties": properties or {},
                                        "partition-spec": {"fields": spec}}, "s3://lake/db/t")


def count_values(lake):
    return {path: n for path, n in lake.count_values("db.t").items() if not path.startswith("kafka_")}


def deliver(cluster, channel, rows):
    produce(cluster.bootstrap, channel.settings["topic"], [VALUE])
    return channel.wait_rows(rows)


def expire_before(lake, snapshot_id):
    ids = [snapshot["snapshot-id"] for snapshot in lake.table("db.t")["snapshots"]]
    lake.commit("db.t", *[{"action": "remove-snapshots", "snapshot-ids": [i]} for i in ids[:ids.index(snapshot_id)]])


# ---- columns ----


def test_columns_from_trino_are_filled_and_a_tombstone_gets_past_a_required_one(lake, start):
    make_table(lake, required=["orderid"], orderid="long", amount="decimal(9, 2)", created="timestamp")
    assert start("trino", [VALUE, {"key": b"1", "value": None}]).wait_rows(2)["problems"] == []
    assert count_values(lake) == {"orderid": 1, "amount": 1, "created": 1}
    assert {file["partition"]["created_day"] for file in lake.data_files("db.t")} == {3, None}


@pytest.mark.parametrize(("columns", "evolves", "code"), [
    ({"amount": "double", "created": "timestamp"}, "false", "values_not_stored"),
    ({"order_id": "long"}, "true", "column_bypassed"), ({"orderid": "boolean"}, "true", "column_bypassed")])
def test_a_value_that_misses_the_owners_column_is_reported(lake, start, columns, evolves, code):
    make_table(lake, **columns)
    channel = start(next(iter(columns)), [VALUE], **{"schema.evolution": evolves})
    channel.wait_rows(1)
    assert " orderId " in channel.restart({}).wait_code(code)["message"]


def test_a_property_that_the_schema_lacks_is_reported_and_fails_no_probe(start):
    address = f"127.0.0.1:{free_port()}"
    channel = start("lacking", [b'{"orderId": 1, "coupon": "x"}'], **{"status.listener": address})
    assert " coupon " in channel.wait_code("values_not_stored")["message"]
    probe = http.client.HTTPConnection(address, timeout=scaled(60))
    probe.request("GET", "/health")
    assert probe.getresponse().status == 200


def test_the_second_columns_of_0_7_0_are_filled_beside_the_owners(lake, start):
    columns = {"orderid": "long", "amount": "decimal(9, 2)", "amount__double": "double", "created": "timestamp",
               "created__timestamptz": "timestamptz"}
    make_table(lake, **columns)
    assert start("both", [VALUE]).wait_rows(1)["problems"] == []
    assert count_values(lake) == dict.fromkeys(columns, 1)


def test_renamed_columns_are_filled_also_when_the_earlier_schemas_are_gone(cluster, lake, start):
    channel = start("renamed", [VALUE])
    channel.wait_rows(1)
    schema = lake.schema("db.t")
    for field in schema["fields"]:
        field["name"] = {"amount": "total", "kafka_offset": "position"}.get(field["name"], field["name"])
    lake.commit("db.t", {"action": "add-schema", "schema": schema}, {"action": "set-current-schema", "schema-id": -1})
    deliver(cluster, channel.restart({}), 2)
    channel.stop()
    lake.tables["db.t"]["schemas"] = [lake.schema("db.t")]
    assert deliver(cluster, channel.start(), 3)["problems"] == []
    assert count_values(lake) == {"orderId": 3, "total": 3, "created": 3, "position": 3}
    assert lake.schema("db.t")["fields"] == schema["fields"]


# ---- rules for writers ----


def test_the_branchs_retention_the_paths_and_the_metrics_mode_hold(cluster, lake, start):
    make_table(lake, orderid="long", amount="double", properties={
        "write.data.path": "s3://lake/rows/", "write.metadata.path": "s3://lake/lists",
        "write.metadata.metrics.column.orderid": "counts"})
    channel = start("rules", [VALUE])
    assert channel.wait_rows(1)["snapshot_retention_ms"] == 5000 * 1000
    lake.commit("db.t", {"action": "set-snapshot-ref", "ref-name": "main", "min-snapshots-to-keep": 1000,
                         **lake.table("db.t")["refs"]["main"]})
    deliver(cluster, channel, 2)
    assert lake.table("db.t")["refs"]["main"]["min-snapshots-to-keep"] == 1000
    assert {(url.rpartition("/")[0], url.rpartition(".")[2]) for url in lake.objects()} == {
        ("s3://lake/rows", "parquet"), ("s3://lake/lists", "avro")}
    assert [file["lower_bounds"].keys() & {1, 2} for file in lake.data_files("db.t")] == [{2}, {2}]


def test_metadata_beyond_64_mib_stops_no_commit_and_shrinks_without_an_engine(cluster, lake, start):
    channel = start("large", [VALUE], **{"iceberg.snapshot.retention.seconds": 1})
    channel.wait_rows(1)
    compaction = lake.commit_same_files("db.t", {"padding": "x" * (65 << 20)})
    produce(cluster.bootstrap, "large", [VALUE])
    wait_for("the compaction's snapshot expires", lambda: time.sleep(1) or compaction not in [
        snapshot["snapshot-id"] for snapshot in lake.table("db.t")["snapshots"]], 300)
    assert deliver(cluster, channel, 3)["rows"] == lake.count_rows("db.t") == 3


# ---- rollbacks, and other writers ----


@pytest.mark.parametrize("is_stopped", [False, True])
def test_a_rollback_to_a_compaction_before_which_all_has_expired_needs_no_operator(cluster, lake, start, is_stopped):
    channel = start(f"compacted{is_stopped}", [VALUE])
    channel.wait_rows(1)
    for _ in range(3):
        compaction = lake.commit_same_files("db.t", {})
    deliver(cluster, channel, 2)
    deliver(cluster, channel, 3)
    expire_before(lake, compaction)
    if is_stopped:
        channel.stop()
    lake.set_current("db.t", compaction)
    if is_stopped:
        channel.start()
    assert deliver(cluster, channel, 4)["rows"] == lake.count_rows("db.t") == 4


def test_a_table_of_release_0_7_0_continues_with_its_letters(cluster, lake, channels):
    topic, table = released_table.TOPIC, released_table.TABLE
    released_table.load(lake, released_table.FILE_0_7_0)
    cluster.moldau("topics", "create", topic, "--config", "retention.ms=-1")
    with Registry() as registry:
        records = released_table.register(registry)
        produce(cluster.bootstrap, topic, [*records, records[0]])
        channel = channels(cluster.bootstrap, topic, released_table.make_settings(lake, registry))
        assert channel.wait_rows(11)["rows"] == lake.count_rows(table) == 11
        assert channel.redeliver("first")["redelivered"] == channel.redeliver("second")["redelivered"] == 3
    assert lake.count_rows(table) == 14


def let_connector_deliver(cluster, lake, channel):
    """Five records after the channel's first. The mock has them only in its count. Returns the snapshot."""
    topic = channel.settings["topic"]
    channel.wait_rows(1)
    channel.stop()
    produce(cluster.bootstrap, topic, [VALUE] * 5)
    cluster.moldau("groups", "reset", f"connect-{topic}", "--topic", topic, "--to-latest")
    produce(cluster.bootstrap, topic, [VALUE] * 2)
    return lake.commit_same_files("db.t", {"operation": "append", "total-records": "6",
                                           f"kafka.connect.offsets.control-iceberg.connect-{topic}": '{"0": 0}'})


@pytest.mark.parametrize("way", ["start-group", "resume"])
def test_a_channel_that_returns_goes_on_at_the_connectors_offsets(cluster, lake, start, way):
    channel = start(way, [VALUE])
    let_connector_deliver(cluster, lake, channel)
    if way == "resume":
        assert channel.start().wait_plan().items() >= {"present": 6, "unknown": 0, "added": 2}.items()
        channel.resume("earliest")
    else:
        channel.settings |= {"start": "group", "start.group": f"connect-{way}"}
        channel.start()
    assert channel.wait_rows(3)["rows"] == lake.count_rows("db.t") == 3


@pytest.mark.parametrize(("is_new", "answer", "rows"), [
    (False, {"resume.offsets": "0:6"}, 3), (False, {"resume.allow.duplicates": "true"}, 8),
    (True, {"resume.allow.duplicates": "true"}, 9)])
def test_rows_of_expired_snapshots_are_doubled_only_if_that_is_allowed(cluster, lake, start, is_new, answer, rows):
    make_table(lake, orderid="long")
    channel = start(f"expired{rows}", [VALUE])
    let_connector_deliver(cluster, lake, channel)
    expire_before(lake, lake.commit_same_files("db.t", {}))
    if is_new:
        lake.tables["db.t"]["properties"] = {}
        lake.tables["db.t"]["snapshots"][0]["schema-id"] = 0
        channel.settings["name"] = "new"
    assert channel.start().wait_plan()["unknown"] == 7 + is_new
    channel.resume("earliest").wait_code("destination_has_rows")
    channel.restart({"resume.from": None, "resume.offsets": "0:60"}).wait_code("destination_has_rows")
    assert lake.count_rows("db.t") == 1
    channel.restart({"resume.offsets": None, **answer}).wait_rows(rows - is_new)
    assert lake.count_rows("db.t") == rows


def log_metadata(lake, encode=bytes):
    """A catalog does this at each commit."""
    log = lake.tables["db.t"]["metadata-log"]
    url = f"s3://lake/db/t/metadata/{len(log)}.metadata.json"
    lake.contents[url] = encode(json.dumps(lake.table("db.t")).encode())
    log.append({"metadata-file": url})


@pytest.mark.parametrize("has_log", [False, True])
def test_deleting_as_many_rows_does_not_hide_a_connectors_expired_turn(cluster, lake, start, has_log):
    channel = start(f"hidden{has_log}", [VALUE])
    let_connector_deliver(cluster, lake, channel)
    lake.commit_same_files("db.t", {"operation": "delete", "total-records": "1"})
    compaction = lake.commit_same_files("db.t", {})
    if has_log:
        log_metadata(lake)
    expire_before(lake, compaction)
    assert channel.start().wait_plan()["unknown"] == 7


@pytest.mark.parametrize("fact", ["log", "count", "idle"])
def test_upkeep_whose_snapshots_have_expired_needs_no_operator(cluster, lake, start, fact):
    channel = start(f"upkeep-{fact}", [VALUE])
    channel.wait_rows(1)
    channel.stop()
    for encode in bytes, gzip.compress:
        if fact != "count":
            lake.commit_same_files("db.t", {"operation": "delete", "total-records": "0"})
        compaction = lake.commit_same_files("db.t", {})
        if fact == "log":
            log_metadata(lake, encode)
            log_metadata(lake, lambda content: content[:100])
        expire_before(lake, compaction)
    if fact != "idle":
        produce(cluster.bootstrap, channel.settings["topic"], [VALUE])
    assert channel.start().wait_state("ACTIVE")["problems"] == []


@pytest.mark.parametrize("has_old_record", [False, True])
def test_a_time_before_all_records_is_taken_if_they_are_newer_than_the_rows(cluster, lake, start, has_old_record):
    channel = start(f"early{has_old_record}", [VALUE])
    channel.wait_rows(1)
    channel.stop()
    lake.commit_same_files("db.t", {}, has_parent=False)
    lake.tables["db.t"]["properties"] = {}
    if not has_old_record:
        channel.settings["topic"] = "later"
        cluster.moldau("topics", "create", "later")
    produce(cluster.bootstrap, channel.settings["topic"], [VALUE])
    channel.settings["name"] = f"new{has_old_record}"
    channel.start().resume(1)
    if has_old_record:
        assert channel.wait_plan()["unknown"] == 2
    else:
        channel.wait_rows(1)
    assert lake.count_rows("db.t") == 2 - has_old_record


def test_a_rollback_does_not_bring_an_answer_back(cluster, lake, start):
    channel = start("answered", [VALUE])
    turn = let_connector_deliver(cluster, lake, channel)
    channel.start().resume("latest").wait_state("ACTIVE")
    deliver(cluster, channel, 2)
    channel.stop()
    lake.set_current("db.t", turn)
    assert channel.start().wait_plan()["added"] == 3


def test_a_copy_with_more_rows_than_the_channel_knows_leaves_the_choice_to_the_operator(cluster, lake, start):
    channel = start("grown", [VALUE])
    let_connector_deliver(cluster, lake, channel)
    lake.commit_same_files("db.t", {}, has_parent=False)
    assert channel.start().wait_plan().items() >= {"present": 1, "unknown": 7}.items()


# ---- dead letters ----


def test_neither_deleted_receipts_nor_a_damaged_file_hold_later_letters_back(cluster, lake, start):
    def redeliver_one_more(n):
        channel.restart({"value.converter": "json"})
        produce(cluster.bootstrap, "letters", [b"text"])
        channel.wait_status("the letter", lambda status: status["dead_letters"] == n)
        channel.settings["value.converter"] = "string"
        status = channel.redeliver(f"number{n}")
        assert status["redelivered"] == n and lake.count_rows("db.t") == n + 1
        return status.get("redelivery_refusal")

    def delete_files(text):
        for url, content in lake.objects("s3://letters/letters/").items():
            if text in content:
                del lake.contents[url]

    channel = start("letters", numbered(0, 1), **{"value.converter": "json", "value.schema.file": None,
                                                  "dead.letters.location": "s3://letters"})
    channel.wait_rows(1)
    assert redeliver_one_more(1) is None
    delete_files(b"kind")
    assert redeliver_one_more(2) is None
    lake.contents["s3://letters/letters/0.jsonl"] = b"{"
    assert "0.jsonl is damaged" in redeliver_one_more(3)
    delete_files(b'"kind":"redelivered"')
    assert "letters were removed" in redeliver_one_more(4)


@pytest.fixture
def with_letters(start, request):
    """A channel with one row."""
    channel = start(request.node.name, numbered(0, 1), **{"value.converter": "json", "value.schema.file": None,
                                                         "dead.letters.location": "s3://letters", "name": "lake"})
    channel.wait_rows(1)
    return channel


def add_letter(cluster, channel, n):
    """The channel can convert it after its next start."""
    channel.restart({"value.converter": "json"})
    produce(cluster.bootstrap, channel.settings["topic"], [b"text"])
    channel.wait_status("the letter", lambda status: status["dead_letters"] == n)
    channel.settings["value.converter"] = "string"


def add_letter_after_a_deleted_receipt(cluster, lake, channel):
    add_letter(cluster, channel, 1)
    channel.redeliver("first")
    channel.stop()
    for url in lake.objects("s3://letters/lake/"):
        del lake.contents[url]
    add_letter(cluster, channel, 2)
    channel.stop()


def test_a_redelivery_is_repeated_after_each_rollback(cluster, lake, with_letters):
    for n in 1, 2:
        add_letter(cluster, with_letters, n)
        before = lake.table("db.t")["current-snapshot-id"]
        with_letters.redeliver(f"first{n}")
        with_letters.stop()
        lake.set_current("db.t", before)
        assert "redelivery_refusal" not in with_letters.redeliver(f"second{n}")
        assert lake.count_rows("db.t") == 1 + n


def test_a_copy_of_the_table_continues_its_letters(cluster, lake, with_letters):
    add_letter_after_a_deleted_receipt(cluster, lake, with_letters)
    lake.commit_same_files("db.t", {}, has_parent=False)
    with_letters.start().resume(None).wait_state("ACTIVE")
    assert "redelivery_refusal" not in with_letters.redeliver("second")
    assert lake.count_rows("db.t") == 3


def test_a_letter_without_its_origin_is_delivered_once_if_duplicates_are_allowed(cluster, lake, with_letters):
    add_letter_after_a_deleted_receipt(cluster, lake, with_letters)
    for url, content in lake.objects("s3://letters/lake/").items():
        lake.contents[url] = content.replace(b'"series"', b'"unused"')
    assert "letters were removed" in with_letters.redeliver("second")["redelivery_refusal"]
    with_letters.settings["redeliver.allow.duplicates"] = "true"
    for token in "third", "fourth":
        assert "redelivery_refusal" not in with_letters.redeliver(token)
        assert lake.count_rows("db.t") == 3
