"""The store is a backup: clusters and topics come back from it alone (docs/operating/backup.md)."""
import os
import pathlib
import struct
import subprocess
import time

from confluent_kafka import Producer

from harness.cluster import BUILD, run, wait_for
from harness.health import wait_for_problem, wait_until_gone
from harness.kafka_schema import Connection
from harness.logins import command_variables, librdkafka
from harness.manual import TOP, shell_blocks
from harness.streams_member import Member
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
    wait_backed_up,
)
from harness.timing import scaled

UNKNOWN_MEMBER_ID = 25


def producer_ids(cluster, topic):
    """Of the batches on the leader's disk, with their leader epochs."""
    segments = pathlib.Path(cluster.leader(topic).log_dir, f"{topic}-0").glob("*.log")
    data = b"".join(path.read_bytes() for path in sorted(segments))
    found = []
    while data:
        found.append((struct.unpack(">q", data[43:51])[0], struct.unpack(">i", data[12:16])[0]))
        data = data[12 + struct.unpack(">i", data[8:12])[0]:]
    return found


def contents(cluster):
    return {path: pathlib.Path(path).read_bytes() for path in cluster.objects() + cluster.objects(".claim")}


def test_a_lost_cluster_comes_back_from_the_store(tiered):
    old = tiered(settings=FAST | {"log.retention.ms": -1})
    old.create_topic("quiet", 2)
    old.create_topic("txn")
    old.create_topic("skipped", configs={"backup.enable": "false"})
    old.create_tiered_topic("long")
    old.create_tiered_topic("above-default", configs={"local.retention.bytes": 2 << 30})
    produce(old, "quiet", [b"old"] * 3, timestamp=1000)
    produce(old, "skipped", [b"x"])
    produce(old, "long", [b"%d" % i * 20000 for i in range(100)])
    writer = Producer({**librdkafka(old.bootstrap), "transactional.id": "t"})
    writer.init_transactions(scaled(30))
    for value, end in ((b"kept", writer.commit_transaction), (b"aborted", writer.abort_transaction), (b"open", None)):
        writer.begin_transaction()
        produce(old, "txn", [value], writer)
        if end:
            end(30)
    produce(old, "txn", [b"plain"])
    committed(old, "quiet", 2)
    committed(old, "txn", 1000)
    old.moldau("users", "set", "alice", stdin="secret-password\n")
    old.moldau("acls", "add", "--topic", "quiet", "--allow-principal", "User:alice", "--operation", "Read")
    old.moldau("configs", "set", "--broker-defaults", "log.cleaner.backoff.ms=4321", f"log.retention.bytes={1 << 30}")
    old.moldau("quotas", "set", "--user", "alice", "producer_byte_rate=1000")
    wait_for("an upload", lambda: [path for path in old.objects(".segment") if "/backup/" not in path])
    wait_backed_up(old)
    expected = {topic: read(old, topic) for topic in ("quiet", "long")}
    old_ids = producer_ids(old, "txn")
    assert "moldau_backup_age_seconds" in old.brokers[1].metrics()

    new = beside(tiered, old, brokers=2)
    assert outcome(new, "restore", *store_of(old))[1].count("still running") == 1
    destroy(old)
    before = contents(old)
    assert not any(b"/users/" in data for data in before.values())
    assert "not the key" in outcome(new, "restore", *store_of(old), "--set", KEY + "x")[1]
    assert as_json(new, "backup", "verify", *store_of(old))["ok"] and contents(old) == before

    report = as_json(new, "restore", *store_of(old), "--force")
    assert as_json(new, "restore", "--dry-run", *store_of(old))["groups"] == 1
    assert (report["groups"], report["quotas"], report["users"], report["users_left_out"]) == (1, 1, 0, 2)
    assert {topic: read(new, topic) for topic in expected} == expected
    assert read(new, "txn") == [(0, b"kept"), (5, b"plain")] and read(new, "skipped") == []
    assert (committed(new, "quiet"), committed(new, "txn")) == (2, 6)
    assert "User:alice" in new.moldau("acls", "list").stdout and "1000" in new.moldau("quotas", "list").stdout
    assert "4321" in new.moldau("configs", "describe", "--broker-defaults").stdout
    assert "alice" not in new.moldau("users", "list").stdout
    new.moldau("restore", *store_of(old), "--set", KEY)
    assert "alice" in new.moldau("users", "list").stdout
    new.moldau("users", "delete", "alice")
    wait_for("the deletion", lambda: "alice" not in new.moldau("users", "list").stdout)
    assert as_json(new, "restore", *store_of(old), "--set", KEY)["users"] == 0
    assert "alice" not in new.moldau("users", "list").stdout
    produce(new, "txn", [b"new"])
    produce(new, "long", [b"new"])
    new_id, new_epoch = producer_ids(new, "txn")[-1]
    assert new_id > max(id for id, _ in old_ids) and new_epoch > max(epoch for _, epoch in old_ids)

    new.store = old.store
    wait_backed_up(new)
    assert not any("has lost" in broker.log() for broker in new.brokers.values())
    destroy(new)
    third = beside(tiered, old)
    third.moldau("restore", *store_of(old), "--force")
    assert read(third, "txn") == [(0, b"kept"), (5, b"plain"), (1_000_000_006, b"new")]
    assert read(third, "long") == [*expected["long"], (1_000_000_100, b"new")]
    assert committed(third, "quiet") == 2
    destroy(third)


def test_a_streams_group_comes_back_with_its_offsets_settings_and_state(tiered):
    def run_application(cluster):
        """The standbys show that the group has its setting."""
        a, b = (Member(cluster, "app", name, Connection(cluster.bootstrap)) for name in "ab")
        wait_for("one of each", lambda: (a.tasks(), b.tasks(), a.tasks()) == ((1, 1),) * 3)
        return a

    def group_type(cluster):
        return {g["group"]: g["type"] for g in as_json(cluster, "groups", "list")}.get("app")

    old = tiered(brokers=1, settings=FAST | {"group.streams.session.timeout.ms": 600000})
    old.create_topic("app", 2)
    old.moldau("configs", "set", "--group", "app", "streams.num.standby.replicas=1",
               "streams.initial.rebalance.delay.ms=0")
    member = run_application(old)
    produce(old, "app", [b"order"] * 3)
    produce(old, "app-changelog", [b"2"], key=b"count")
    response = member.connection.call(
        "OffsetCommit", 9, group_id="app", member_id="a", generation_id_or_member_epoch=member.fields["member_epoch"],
        topics=[{"name": "app", "partitions": [{"partition_index": 0, "committed_offset": 2}]}])
    assert response["topics"][0]["partitions"][0]["error_code"] == 0
    wait_backed_up(old)
    new = beside(tiered, old)
    destroy(old)

    new.moldau("restore", *store_of(old), "--force")
    assert group_type(new) == "classic"
    member.connection = Connection(new.bootstrap)
    assert member.heartbeat()["error_code"] == UNKNOWN_MEMBER_ID, "a thread that still runs must join again"
    run_application(new)
    assert (group_type(new), committed(new, "app"), read(new, "app-changelog")) == ("streams", 2, [(0, b"2")])
    assert as_json(new, "configs", "describe", "--topic", "app-changelog", "cleanup.policy")[0]["value"] == "compact"


def test_a_deleted_topic_comes_back_until_its_backup_is_deleted(tiered):
    cluster = tiered(settings=FAST)
    cluster.create_tiered_topic("t")
    for timestamp in (int(time.time() * 1000) - 7200_000, 0):
        produce(cluster, "t", [b"%d" % i * 20000 for i in range(40)], timestamp=timestamp)
    wait_for("an upload", lambda: [path for path in cluster.objects(".segment") if "/backup/" not in path])
    wait_backed_up(cluster)
    expected, directory = read(cluster, "t"), next(p for p in cluster.objects(".segment")).split("/")[-3]
    assert "exists" in outcome(cluster, "backup", "delete", "--topic", "t")[1]
    assert "already exists" in outcome(cluster, "restore", *store_of(cluster), "--topic", "t")[1]
    cluster.moldau("topics", "delete", "t")
    wait_for("the deletion", lambda: as_json(cluster, "backup", "status")["deleted_topics"])
    cluster.moldau("restore", *store_of(cluster), "--topic", "t", "--as", "early", "--until", "1h")
    cluster.moldau("restore", *store_of(cluster), "--topic", "t", "--as", "whole")
    assert (read(cluster, "early"), read(cluster, "whole")) == (expected[:40], expected)
    cluster.moldau("backup", "delete", "--topic", "t")
    wait_for("the purge", lambda: not [path for path in cluster.objects() if directory in path])

    cluster.moldau("configs", "set", "--broker-defaults", "backup.retention.ms=0")
    cluster.moldau("topics", "delete", "early", "whole")
    wait_for("the expiry", lambda: not cluster.objects(".segment"))
    with cluster.store_away():
        wait_for_problem(cluster, "backup_behind")
        assert cluster.moldau("backup", "status", check=False).returncode == 1
    wait_until_gone(cluster, "backup_behind")


def test_a_damaged_backup_is_refused_and_a_clone_changes_nothing(tiered):
    old = tiered(settings=FAST)
    old.create_topic("t", 2)
    produce(old, "t", [b"a", b"b"])
    produce(old, "t", [b"c"], partition=1)
    wait_backed_up(old)
    backup_id = as_json(old, "backup", "status")["backup_id"]
    destroy(old)
    clone = beside(tiered, old, settings={"rsm.config.key.prefix": "staging", "backup.source.key.prefix": ""})
    piece = pathlib.Path(next(path for path in old.objects(".segment") if "/0/" in path))
    index = pathlib.Path(max(path for path in old.objects(".manifest") if os.path.dirname(path) == str(piece.parent)))
    before = contents(old)

    faults = ((piece, None, "is missing"), (index, None, "is missing"), (index, b"x" * 99, "is damaged"),
              (index, newer_format(before[str(index)]), "newer release"))
    for path, data, message in faults:
        path.unlink()
        if data:
            path.write_bytes(data)
        status, text = outcome(clone, "restore", *store_of(old), "--clone")
        assert status == 1 and message in text, text
        path.write_bytes(before[str(path)])
    piece.write_bytes(b"x" + before[str(piece)][1:])
    assert "is damaged" in as_json(clone, "backup", "verify", *store_of(old))["faults"][0]["message"]
    piece.unlink()
    clone.moldau("restore", *store_of(old), "--clone", "--accept-loss")
    piece.write_bytes(before[str(piece)])
    produce(clone, "t", [b"d"])
    assert (read(clone, "t"), read(clone, "t", 1)) == ([(2, b"d")], [(0, b"c")])
    clone.store = old.store
    wait_for("its own backup", lambda: [path for path in clone.objects(".segment") if "/staging/" in path])
    destroy(clone)
    assert {path: data for path, data in contents(old).items() if "/staging/" not in path} == before
    run(f"{BUILD}/moldau", "backup", "delete", *store_of(old), "--from", backup_id)
    assert all("/staging/" in path for path in contents(old))


def test_the_runbook_for_a_disaster(tiered, tmp_path):
    (tmp_path / "key").write_text("k" * 32 + "\r\n")
    old = tiered(settings=FAST | {"remote.log.sweep.interval.ms": 3000})
    old.create_topic("t")
    produce(old, "t", [b"a", b"b"])
    committed(old, "t", 1)
    old.moldau("users", "set", "alice", stdin="secret-password\n")
    wait_backed_up(old)
    destroy(old)
    new = beside(tiered, old)
    (tmp_path / "broker.conf").write_text(f"rsm.config.storage.root={old.store}\nbackup.secrets.key.file=key\n")
    (tmp_path / "quoted.conf").write_text(f'rsm.config.storage.root="{old.store}"\n')
    assert "quoted.conf:1: the quotation marks" in outcome(new, "restore", "--config", f"{tmp_path}/quoted.conf")[1]
    script, = shell_blocks(TOP / "docs/recovery/restoring-a-cluster.md", "run by tests/system/tiered/test_backup.py")
    done = subprocess.run(["bash", "-e", "-c", script], cwd=tmp_path, capture_output=True, text=True,
                          timeout=scaled(120),
                          env={"PATH": f"{BUILD}:/usr/bin:/bin", **command_variables(new.bootstrap)}, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    assert done.stderr.count("making sure") == 1, "progress is not repeated in a pipe"
    assert (done.stdout + done.stderr).count("Time-based retention is paused") == 2, "once for each of the two commands"
    assert (read(new, "t"), committed(new, "t")) == ([(0, b"a"), (1, b"b")], 1)
    assert "alice" in new.moldau("users", "list").stdout
    destroy(new)


def test_a_clone_that_is_resumed_keeps_its_point(tiered):
    old = tiered(settings=FAST)
    old.create_topic("t")
    produce(old, "t", [b"a", b"b"])
    committed(old, "t", 1)
    wait_backed_up(old)
    clone = beside(tiered, old, settings={"rsm.config.key.prefix": "staging", "backup.source.key.prefix": ""})
    with Connection(clone.bootstrap) as member:
        def join():
            member.call("FindCoordinator", 0, key="app")
            return member.call("JoinGroup", 3, group_id="app", session_timeout_ms=60000, rebalance_timeout_ms=60000,
                               protocol_type="p", protocols=[{"name": "p", "metadata": b""}])["member_id"]
        member_id = wait_for("a member", join)
        assert "has active members" in outcome(clone, "restore", *store_of(old), "--clone")[1]
        member.call("LeaveGroup", 0, group_id="app", member_id=member_id)
    produce(old, "t", [b"c", b"d"])
    committed(old, "t", 4)
    wait_backed_up(old)
    clone.moldau("restore", *store_of(old), "--clone")
    assert (read(clone, "t"), committed(clone, "t")) == ([(0, b"a"), (1, b"b")], 1)
    destroy(clone)


def test_a_managed_cluster_reaches_no_other_backup(tiered):
    other = tiered(settings=FAST)
    other.create_topic("t")
    wait_backed_up(other)
    managed = beside(tiered, other)
    no_settings = os.fsdecode(b"\x92\x01\x90")  # as a control plane stores them
    node = managed.quorum.nodes[1]
    subprocess.run([f"{BUILD}/moldau", "quorum", "set", "--create", "/config/brokers/configuration", no_settings,
                    "--quorum", node.address], env=node.env, timeout=scaled(60), check=True)
    for mode in (("--force",), ("--clone",), ("--topic", "t")):
        assert "only single topics of its own" in outcome(managed, "restore", *store_of(other), *mode)[1]
    destroy(managed)


def newer_format(data):
    body, crc = data[:-12] + struct.pack(">I", 99) + data[-8:-4], 0xFFFFFFFF
    for byte in body:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return body + struct.pack(">I", crc ^ 0xFFFFFFFF)
