"""Restore points, and restores that a test can hold and watch."""

import pathlib
import time

from harness.cluster import wait_for
from harness.kafka_schema import shared_connection
from harness.mirror.mirrors import call_coordinator
from harness.tiered.backups import FAST, as_json, committed, produce, read, store_of, wait_backed_up

GOOD, ALL = [(0, b"payload"), (1, b"payload")], [(0, b"payload"), (1, b"payload"), (2, b"bad payload")]
UNKNOWN_MEMBER_ID, UNKNOWN_TOPIC_ID = 25, 100
BACK = "topics", "restore", "orders", "--yes", "--keep-as", "kept"


def now():
    return str(int(time.time() * 1000))


def make_point(cluster):
    wait_backed_up(cluster)
    return now()


def points(cluster):
    return as_json(cluster, "backup", "points", *store_of(cluster)).get("points", [])


def differences(report):
    return {difference["kind"] for difference in report["differences"]}


def objects_with(cluster, text):
    found = []
    for path in map(pathlib.Path, cluster.objects(".segment")):
        try:
            found += [path] * (text in path.read_bytes())
        except FileNotFoundError:
            pass
    return found


def set_share_start(cluster, topic, offset):
    partitions = [{"partition_index": 0, "start_offset": offset}]
    topics = [{"topic_name": topic, "partitions": partitions}]
    assert call_coordinator(cluster, "queue", "AlterShareGroupOffsets", 0, topics=topics)["error_code"] == 0


def hide_records(cluster, hidden):
    """Overwrites the pieces with zeros, and notes in `hidden` what they were."""
    for path in cluster.objects(".segment"):
        with open(path, "r+b") as piece:
            if b"payload" in (content := piece.read()):
                hidden[path] = content
                piece.seek(0)
                piece.write(bytes(len(content)))


def put_back(hidden):
    for path, content in hidden.items():
        with open(path, "r+b") as piece:
            piece.write(content)


def describe(connection, topic):
    return connection.call("Metadata", 12, topics=[{"name": topic}])["topics"][0]


def topic_id(cluster, topic):
    with shared_connection(cluster.bootstrap) as connection:
        return describe(connection, topic)["topic_id"]


def leader_epochs(cluster, topic="orders"):
    with shared_connection(cluster.bootstrap.split(",")[0]) as connection:
        return [partition["leader_epoch"] for partition in describe(connection, topic)["partitions"]]


def leader_epoch(cluster):
    return leader_epochs(cluster)[0]


def ask_for_epoch_end(cluster, epoch):
    leader = cluster.leader("orders")
    topics = [{"topic": "orders", "partitions": [{"leader_epoch": epoch}]}]
    with shared_connection(f"{leader.host}:{leader.port}") as connection:
        response = connection.call("OffsetForLeaderEpoch", 4, replica_id=-1, topics=topics)
    return response["topics"][0]["partitions"][0]


def epoch_end(cluster, epoch):
    """A consumer whose position has this leader epoch, and is above the result, goes back to the result."""
    def try_to_ask():
        response = ask_for_epoch_end(cluster, epoch)
        return response["error_code"] == 0 and response
    return wait_for("the end of the epoch", try_to_ask, 60)["end_offset"]


def delete_orders(cluster):
    cluster.moldau("topics", "delete", "orders")
    wait_for("its last point",
             lambda: not as_json(cluster, "backup", "status")["deleted_topics"][0]["awaits_point"], 60)


def with_bad_record(tiered, **options):
    """A cluster whose topic has GOOD at the first time that is returned, and ALL at the second."""
    cluster = tiered(**({"settings": FAST} | options))
    cluster.create_topic("orders")
    produce(cluster, "orders", [b"payload"] * 2)
    committed(cluster, "orders", 1)
    wait_backed_up(cluster)
    right = now()
    produce(cluster, "orders", [b"bad payload"])
    committed(cluster, "orders", 3)
    wait_backed_up(cluster)
    return cluster, right, now()


def restores(cluster):
    return {op["name"]: op for op in as_json(cluster, "backup", "restores")}


def topics(cluster):
    return {topic["name"] for topic in as_json(cluster, "topics", "list")}


def wait_downloading(cluster, name):
    wait_for("the download", lambda: "downloading" in (restores(cluster)[name]["progress"] or ""), 60)


def wait_done(cluster):
    wait_for("the restore", lambda: restores(cluster)["orders"]["state"] == "done", 120)


def values(cluster, topic):
    return [value for _, value in read(cluster, topic)]


def delete_records_below(cluster, topic, offset):
    """Moves the start of partition 0, as retention does."""
    leader = cluster.leader(topic)
    topics = [{"name": topic, "partitions": [{"partition_index": 0, "offset": offset}]}]
    with shared_connection(f"{leader.host}:{leader.port}") as connection:
        response = connection.call("DeleteRecords", 1, topics=topics, timeout_ms=60_000)
    assert response["topics"][0]["partitions"][0]["low_watermark"] == offset, response
