"""A channel beside Spark, Trino and Iceberg's sink for Kafka Connect, on MinIO and Iceberg's own REST catalog."""

import io
import json
import os
import random
import re
import time
from pathlib import Path

import pyarrow.parquet
import pytest

from engines import Warehouse
from harness.channel.topic_traffic import Transactions, check_once, numbered, produce
from harness.cluster import wait_for
from harness.tiered.fixtures import tiered  # noqa: F401

# ruff: noqa: F811

SEED = int(os.environ.get("SEED", "1"))
DOCS = Path(__file__).resolve().parents[2] / "docs"
# Engines keep snapshots and orphans for days, and a channel its files for an hour. This stands for all of those.
AGE_S = 60


@pytest.fixture(scope="module")
def warehouse():
    started = Warehouse()
    try:
        yield started.start()
    finally:
        started.finish()


@pytest.fixture
def start(warehouse, cluster, channels, name, tmp_path):
    """A topic with three partitions, and a function that starts a channel from it to the table db.NAME."""
    (tmp_path / "n.json").write_text(json.dumps({"type": "object", "properties": {
        "n": {"type": "integer"}, "_deleted": {"type": "boolean"}}}))
    cluster.moldau("topics", "create", name, "--partitions", "3")
    settings = warehouse.settings(f"db.{name}") | {"value.converter": "schema",
                                                   "value.schema.file": tmp_path / "n.json"}
    return lambda **more: channels(cluster.bootstrap, name, settings | more)


def read_statements(page, heading, table):
    """The statements of the first block of SQL below a heading of the manual."""
    block = re.search(r"```sql\n(.*?)```", (DOCS / page).read_text().split(f"# {heading}\n")[1], re.DOTALL)[1]
    return [statement for statement in block.replace("sales.orders", table).split(";") if statement.strip()]


def deliver(cluster, channel, first, end):
    produce(cluster.bootstrap, channel.settings["topic"], numbered(first, end))
    channel.wait_rows(end, 120)


def read_numbers(sql, table):
    return sorted(n for (n,) in sql(f"SELECT n FROM {table}"))


def format_age(seconds):
    return time.strftime("TIMESTAMP '%Y-%m-%d %H:%M:%S'", time.gmtime(time.time() - seconds))


def list_upkeep(warehouse, table, age_s):
    """Every procedure of the two engines that maintains a table."""
    def spark(procedure, more=lambda: ""):
        return lambda: warehouse.spark(f"CALL system.{procedure}(table => '{table}'{more()})")

    def trino(command):
        return lambda: warehouse.trino(f"ALTER TABLE {table} EXECUTE {command}")

    return {
        "rewrite_data_files": spark("rewrite_data_files", lambda: ", options => map('rewrite-all', 'true')"),
        "rewrite_position_delete_files": spark("rewrite_position_delete_files"),
        "rewrite_manifests": spark("rewrite_manifests"),
        "compute_table_stats": spark("compute_table_stats", lambda: ", columns => array('n')"),
        "compute_partition_stats": spark("compute_partition_stats"),
        "Spark's expire_snapshots": spark("expire_snapshots", lambda: f", older_than => {format_age(age_s)}"),
        "Spark's remove_orphan_files": spark("remove_orphan_files",
                                             lambda: f", older_than => {format_age(age_s)}, prefix_listing => true"),
        "optimize": trino("optimize"),
        "optimize_manifests": trino("optimize_manifests"),
        "ANALYZE": lambda: warehouse.trino(f"ANALYZE {table} WITH (columns = ARRAY['n'])"),
        "drop_extended_stats": trino("drop_extended_stats"),
        "Trino's expire_snapshots": trino(f"expire_snapshots(retention_threshold => '{age_s}s')"),
        "Trino's remove_orphan_files": trino(f"remove_orphan_files(retention_threshold => '{age_s}s')"),
    }


def list_stored_numbers(warehouse, name):
    """The numbers in all data files in the bucket, whether the table has them or not."""
    files = [pyarrow.parquet.read_table(io.BytesIO(content))
             for key, content in warehouse.objects(f"db/{name}/data/").items() if key.endswith(".parquet")]
    return {n for file in files if "n" in file.column_names for n in file["n"].to_pylist()}


@pytest.mark.parametrize("has_letters", [False, True], ids=["one branch", "with the tag of dead letters"])
def test_every_upkeep_keeps_each_record_once_and_erased_rows_leave_the_bucket(warehouse, cluster, name, start,
                                                                              has_letters):
    table, rng = f"db.{name}", random.Random(SEED + has_letters)
    warehouse.spark("SELECT 1"), warehouse.trino("SELECT 1")
    channel = start(**{"freshness.seconds": 3, "iceberg.snapshot.retention.seconds": AGE_S})
    produce(cluster.bootstrap, name, [*numbered(-2, 0), *[b"no JSON"] * has_letters])
    channel.wait_rows(2)
    warehouse.spark(f"ALTER TABLE {table} SET TBLPROPERTIES ('commit.retry.num-retries' = '30')")
    producer = Transactions(cluster.bootstrap, name, 0, pause_s=1)
    steps = list_upkeep(warehouse, table, AGE_S) | {
        "Spark's DELETE": lambda: warehouse.spark(f"DELETE FROM {table} WHERE n = -1"),
        "Trino's DELETE": lambda: warehouse.trino(f"DELETE FROM {table} WHERE n = -2"),
        "kill": lambda: (channel.kill(), channel.start()),
    }
    for step in [*rng.sample(sorted(steps), len(steps)), *rng.sample(sorted(steps), len(steps))]:
        began = time.monotonic()
        steps[step]()
        print(f"{step}: {time.monotonic() - began:.0f} s")
        time.sleep(rng.uniform(0, 4))
    producer.finish()
    status = channel.wait_status("it has caught up",
                                 lambda s: s["rows"] >= len(producer.committed) + 2 and s["lag"] == 0)
    assert {problem["code"] for problem in status["problems"]} <= {"dead_letters"}
    channel.stop()
    last = list_upkeep(warehouse, table, 0)
    for step in "rewrite_data_files", "Trino's expire_snapshots", "Trino's remove_orphan_files":
        time.sleep(1)
        last[step]()
    for sql in warehouse.spark, warehouse.trino:
        check_once(read_numbers(sql, table), [producer])
    assert not list_stored_numbers(warehouse, name) & {-1, -2}
    assert len(warehouse.objects(f"db/{name}/data/_dead_letters/")) == has_letters


def test_the_manuals_steps_make_a_table_with_holes_safe(warehouse, cluster, name, start):
    table, channel = f"db.{name}", start()
    for n in range(20):  # after 16, the first manifests are merged, and so look unused to the library
        deliver(cluster, channel, n, n + 1)
    snapshots = sorted(warehouse.call_catalog(table)["snapshots"], key=lambda snapshot: snapshot["sequence-number"])
    warehouse.call_catalog(table, {"requirements": [], "updates": [
        {"action": "remove-snapshots", "snapshot-ids": [snapshot["snapshot-id"]]} for snapshot in snapshots[5:-1]]})
    assert "5 snapshots" in channel.restart({}).wait_code("snapshots_detached")["message"]
    protect, expire, unprotect = read_statements("reference/releases.md", "A table from 0.6.0", table)
    warehouse.spark(protect)
    list_upkeep(warehouse, table, 0)["Trino's expire_snapshots"]()
    warehouse.spark(expire), warehouse.spark(unprotect)
    deliver(cluster, channel, 20, 21)
    channel.wait_status("the warning has ended", lambda status: not status["problems"], 90)
    assert read_numbers(warehouse.trino, table) == list(range(21))


def test_upkeep_while_the_channel_is_stopped_needs_no_operator(warehouse, cluster, name, start):
    table, channel = f"db.{name}", start()
    deliver(cluster, channel, 0, 10)
    channel.stop()
    for n in range(3):
        warehouse.spark(f"DELETE FROM {table} WHERE n = {n}")
    for step in "rewrite_data_files", "Spark's expire_snapshots":
        list_upkeep(warehouse, table, -60)[step]()
    assert len(warehouse.spark(f"SELECT snapshot_id FROM {table}.snapshots")) == 1
    produce(cluster.bootstrap, name, numbered(10, 20))
    channel.start().wait_rows(20, 120)
    assert read_numbers(warehouse.spark, table) == list(range(3, 20))


def test_a_table_that_is_replaced_by_its_copy_gets_no_row_twice(warehouse, cluster, name, start):
    table, channel = f"db.{name}", start()
    deliver(cluster, channel, 0, 10)
    warehouse.spark(f"CREATE OR REPLACE TABLE {table} USING iceberg AS SELECT * FROM {table}")
    produce(cluster.bootstrap, name, numbered(10, 20))
    assert "It has 10 rows, and had 10" in channel.wait_code("destination_missing")["message"]
    channel.resume().wait_rows(20)
    assert read_numbers(warehouse.spark, table) == list(range(20))


def test_a_table_of_format_3_keeps_receiving_rows_that_keep_their_ids(warehouse, cluster, name, start):
    def read_ids():
        return dict(warehouse.spark(f"SELECT n, _row_id FROM {table}"))

    table, channel = f"db.{name}", start()
    deliver(cluster, channel, 0, 10)
    warehouse.spark(f"ALTER TABLE {table} "
                    "SET TBLPROPERTIES ('format-version' = '3', 'write.delete.mode' = 'merge-on-read')")
    deliver(cluster, channel, 10, 20)
    before = read_ids()
    produce(cluster.bootstrap, name, [b"no JSON"])
    warehouse.spark(f"DELETE FROM {table} WHERE n = 3")
    for n in range(20, 40):  # which merges the manifests
        deliver(cluster, channel, n, n + 1)
    after = read_ids()
    assert sorted(after) == [n for n in range(40) if n != 3] and len(set(after.values()) - {None}) == 39
    assert {n: after[n] for n in range(20) if n != 3} == {n: before[n] for n in range(20) if n != 3}
    assert [problem["code"] for problem in channel.status()["problems"]] == ["dead_letters"]


def make_restore_point(cluster):
    """Returns a time whose point has all that was written."""
    def find_complete_ms():
        report = cluster.moldau("restore", "--dry-run", "--set", f"rsm.config.storage.root={cluster.store}",
                                "--output", "json", check=False).stdout
        return json.loads(report or "{}").get("complete_ms") or 0

    written_ms = time.time() * 1000
    wait_for("a backup of all", lambda: find_complete_ms() > written_ms + 500, 120)
    return str(time.time_ns() // 10**6)


def check_view(warehouse, name, numbers, cases):
    """`cases` names for an engine the row of the manual's table that has its expression for the key."""
    for engine, sql in ("Spark", warehouse.spark), ("Trino", warehouse.trino):
        (view,) = read_statements("reference/channel-columns.md", "The latest row of each key", f"db.{name}")
        if engine in cases:
            key = re.search(rf"\| {cases[engine]}.*`(.*)`", (DOCS / "reference/channel-columns.md").read_text())[1]
            view = re.sub("PARTITION BY .*", f"PARTITION BY {key}", view)
        sql(view)
        assert read_numbers(sql, f"db.{name}_latest") == numbers
        sql(f"DROP VIEW db.{name}_latest")


def test_the_manuals_view_has_the_latest_row_of_each_key(warehouse, cluster, name, start):
    changes = [("a", 1), ("b", 2), ("c", 3), ("a", 4), ("b", None), ("c", None), ("c", 5), (None, 6)]
    produce(cluster.bootstrap, name, [{"key": key, "value": n and json.dumps({"n": n})} for key, n in changes])
    start().wait_rows(len(changes))
    check_view(warehouse, name, [4, 5], {"Spark": "Only the channel", "Trino": "Only the channel"})


def test_the_manuals_view_is_right_after_a_takeover_and_a_take_back(warehouse, tiered, channels, name, tmp_path):
    def change(*changes):
        produce(cluster.bootstrap, name, [{"key": str(key), "value": n and json.dumps({"ID": key, "n": n})}
                                          for key, n in changes])

    table, cluster = f"db.{name}", tiered(settings={"backup.interval.ms": 400})
    warehouse.trino("CREATE SCHEMA IF NOT EXISTS db")
    warehouse.trino(f"CREATE TABLE {table} (ID bigint NOT NULL, n bigint)")
    warehouse.trino(f"INSERT INTO {table} VALUES (1, 10), (2, 20), (3, 30), (4, 40)")
    (tmp_path / "s.json").write_text(json.dumps({"properties": {"ID": {"type": "integer"}, "n": {"type": "integer"}}}))
    cluster.create_topic(name, partitions=1)
    channel = channels(cluster.bootstrap, name, warehouse.settings(table) | {
        "value.converter": "schema", "value.schema.file": tmp_path / "s.json"})
    change((1, 11), (2, None))
    channel.wait_rows(2, 120)
    point = make_restore_point(cluster)
    change((3, None), (5, 50), (1, 12), (4, 41))
    channel.wait_rows(6, 120)
    cluster.moldau("topics", "restore", name, "--at", point, "--yes")
    change((4, 42))
    warehouse.trino(f"DELETE FROM {table} WHERE {channel.resume(None).wait_rows(7, 120)['undone_rows']}")
    check_view(warehouse, name, [11, 30, 42], {"Trino": "The same in Trino"})


def test_a_channel_takes_a_table_over_from_icebergs_sink(warehouse, cluster, name, start):
    def deliver_by_sink(first, end):
        produce(cluster.bootstrap, name, numbered(first, end))
        warehouse.await_success("the sink has made the table", lambda: warehouse.call_catalog(table))
        wait_for("the sink has committed", lambda: len(read_numbers(warehouse.spark, table)) == end, 300)
        return warehouse.call_catalog(table)["current-snapshot-id"]

    table = f"db.{name}"
    cluster.moldau("topics", "create", "control-iceberg")
    sink = warehouse.start_sink(cluster.bootstrap, name, table)
    earlier, last = deliver_by_sink(0, 100), deliver_by_sink(100, 200)
    channel = start()
    channel.wait_code("destination_has_rows")
    channel.restart({"start": "group", "start.group": f"connect-{name}"})
    assert "still has members" in channel.wait_code("start_delayed")["message"]
    channel.stop()
    sink.terminate()
    sink.wait(300)
    produce(cluster.bootstrap, name, numbered(200, 300))
    # The table is now as if the sink had stopped between its task's commit and its own.
    warehouse.spark(f"CALL system.set_current_snapshot('{table}', {earlier})")
    channel.start().wait_status("the gap is seen", lambda s: "has not committed" in json.dumps(s["problems"]), 120)
    warehouse.spark(f"CALL system.set_current_snapshot('{table}', {last})")
    channel.wait_rows(100)
    assert read_numbers(warehouse.spark, table) == list(range(300))
