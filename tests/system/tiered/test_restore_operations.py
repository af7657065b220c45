"""The cluster carries a restore out by itself (docs/recovery/restoring-a-topic.md,
docs/recovery/restoring-a-cluster.md)."""

import re
import subprocess

from confluent_kafka import Producer

from harness.client_bugs import client_sees_new_topic_id
from harness.cluster import BUILD, wait_for
from harness.health import wait_for_problem
from harness.logins import command_options, command_variables, librdkafka
from harness.manual import examples
from harness.tiered.backups import (
    FAST,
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
from harness.tiered.restores import (
    ALL,
    GOOD,
    hide_records,
    now,
    put_back,
    restores,
    topics,
    wait_downloading,
    with_bad_record,
)
from harness.timing import scaled


def test_a_topic_is_taken_back_and_the_present_one_is_kept(tiered):
    cluster, right, _ = with_bad_record(tiered)
    refused = cluster.moldau("topics", "restore", "orders", "--at", right, stdin="", check=False)
    assert refused.returncode == 1 and "--yes" in refused.stderr and restores(cluster) == {}
    assert re.search(r"point is from .* [+-]\d{4} \(.*Z\)", refused.stdout)
    assert "Restores up to 2 records in 1 partition of orders" in refused.stdout
    assert "has up to 3 records, is kept as orders-before-restore" in refused.stdout
    assert "Give a time" in outcome(cluster, "topics", "restore", "orders", "--yes")[1]
    assert "in the future" in outcome(cluster, "topics", "restore", "orders", "--at", str(int(now()) + 3600000))[1]

    report = as_json(cluster, "topics", "restore", "orders", "--at", right, "--yes")
    assert (report["groups"], report["operation"]["kept_as"]) == (1, "orders-before-restore")
    assert (read(cluster, "orders"), committed(cluster, "orders")) == (GOOD, 1)
    assert read(cluster, "orders-before-restore") == ALL
    assert cluster.moldau("topics", "restore", "orders", "--watch").returncode == 0

    cluster.moldau("configs", "set", "--topic", "orders", "backup.enable=false")
    assert "backup.enable=false" in outcome(cluster, "topics", "restore", "orders", "--at", now(), "--yes")[1]


def test_a_restore_is_resumed_replaced_and_cancelled(tiered):
    cluster, right, wrong = with_bad_record(tiered)
    back, hidden = ("topics", "restore", "orders", "--yes"), {}
    hide_records(cluster, hidden)
    cluster.moldau(*back, "--at", wrong, "--no-wait")
    wait_downloading(cluster, "orders")
    first = restores(cluster)["orders"]["id"]
    assert as_json(cluster, *back, "--at", wrong, "--no-wait")["operation"]["id"] == first
    status, said = outcome(cluster, *back, "--at", right)
    assert status == 1 and f"running, with --at {wrong}" in said and "--replace" in said
    by_command = "restore", *store_of(cluster), "--topic", "orders", "--at", wrong
    assert "A restore is in progress" in outcome(cluster, *by_command)[1]

    command = [f"{BUILD}/moldau", *back, "--at", wrong, *command_options(cluster.bootstrap)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as watcher:
        assert "requested before" in watcher.stdout.readline()
        cluster.moldau(*back, "--at", right, "--replace", "--no-wait")
        assert watcher.wait(60) == 1, "it must not take the other request's success for its own"
    wait_downloading(cluster, "orders")
    assert read(cluster, "orders") == ALL, "it serves until the exchange"
    assert as_json(cluster, "topics", "restore", "orders", "--cancel", "--no-wait")["operation"]["state"] == "cancelled"
    assert (read(cluster, "orders"), committed(cluster, "orders"), topics(cluster)) == (ALL, 3, {"orders"})


@client_sees_new_topic_id
def test_a_restore_outlives_its_runner_and_keeps_clients_from_its_name(tiered):
    settings = FAST | {"offsets.topic.replication.factor": 3, "auto.create.topics.enable": "true"}
    cluster, right, _ = with_bad_record(tiered, brokers=3, settings=settings)
    hidden = {}
    hide_records(cluster, hidden)
    asker = Producer({**librdkafka(cluster.bootstrap), "allow.auto.create.topics": True})
    cluster.moldau("topics", "restore", "orders", "--at", right, "--yes", "--keep-as", "kept", "--no-wait")

    def is_downloading():
        for name in "orders", "kept":
            asker.list_topics(name, 30)
        return "downloading" in (restores(cluster)["orders"]["progress"] or "")

    wait_for("the download", is_downloading, 60)
    assert read(cluster, "orders") == ALL
    for broker in cluster.brokers.values():
        broker.kill_role("tier")
    for broker in cluster.brokers.values():
        broker.kill()
        broker.start()
    put_back(hidden)
    wait_for("the restore", lambda: restores(cluster)["orders"]["state"] == "done", 120)
    assert (read(cluster, "orders"), committed(cluster, "orders"), read(cluster, "kept")) == (GOOD, 1, ALL)


def test_a_restore_fails_if_its_topic_is_deleted(tiered):
    cluster, right, _ = with_bad_record(tiered)
    hide_records(cluster, {})
    copy = "topics", "restore", "orders", "--as", "copy"
    cluster.moldau(*copy, "--at", right, "--no-wait")
    wait_downloading(cluster, "copy")
    cluster.moldau("topics", "delete", "copy")
    wait_for("the failure", lambda: restores(cluster)["copy"]["state"] == "failed", 60)
    status, said = outcome(cluster, *copy, "--watch")
    assert status == 1 and "was deleted" in said and topics(cluster) == {"orders"}


def test_a_new_cluster_restores_itself(tiered):
    old, right, wrong = with_bad_record(tiered)
    old.moldau("users", "set", "alice", stdin="secret-password\n")
    wait_backed_up(old)
    assert "not new" in outcome(old, "restore")[1]
    destroy(old)
    new = beside(tiered, old, settings={"backup.interval.ms": 0})
    assert [topic["name"] for topic in as_json(new, "restore", "--dry-run")["topics"]] == ["orders"]
    new.moldau("restore", "--force", "--at", right, "--no-wait")
    new.brokers[1].kill_role("tier")
    assert as_json(new, "restore", "--watch")["groups"] == 1
    assert (read(new, "orders"), committed(new, "orders")) == (GOOD, 1)
    assert "a different time" in outcome(new, "restore", "--force", "--at", wrong)[1]


def test_a_restore_needs_the_permissions_for_what_it_does(tiered):
    cluster, right, _ = with_bad_record(tiered)
    cluster.moldau("users", "set", "bob", stdin="secret-password\n")
    login = librdkafka(cluster.bootstrap) | {"sasl.username": "bob", "sasl.password": "secret-password"}

    def as_bob(*args):
        options = [word for name, value in login.items() for word in ("-X", f"{name}={value}")]
        command = [f"{BUILD}/moldau", "topics", "restore", "orders", "--at", right, *args, *options]
        return subprocess.run(command, capture_output=True, text=True, timeout=scaled(60), check=False)

    def allow(*words):
        cluster.moldau("acls", "add", "--allow-principal", "User:bob", *words)

    assert "CLUSTER_AUTHORIZATION_FAILED" in as_bob("--as", "copy").stderr
    allow("--cluster-resource", "--operation", "Alter", "--operation", "AlterConfigs", "--operation", "Create")
    assert "TOPIC_AUTHORIZATION_FAILED" in as_bob("--as", "copy").stderr
    allow("--topic", "orders", "--operation", "Read")
    assert as_bob("--as", "copy").returncode == 0 and read(cluster, "copy") == GOOD
    assert "TOPIC_AUTHORIZATION_FAILED" in as_bob("--yes").stderr and read(cluster, "orders") == ALL
    cluster.moldau("acls", "remove", "--allow-principal", "User:bob", "--cluster-resource", "--operation", "Create")
    allow("--topic", "orders", "--topic", "bobs", "--operation", "Create", "--operation", "Delete")
    assert "TOPIC_AUTHORIZATION_FAILED" in as_bob("--yes", "--keep-as", "another-teams").stderr
    assert as_bob("--yes", "--keep-as", "bobs").returncode == 0 and read(cluster, "bobs") == ALL


def run_examples(cluster, blocks, time, directory):
    environment = {"PATH": f"{BUILD}:/usr/bin:/bin", **command_variables(cluster.bootstrap)}
    (directory / "shop").mkdir(exist_ok=True)
    for name in "broker.conf", "shop/store.conf":
        (directory / name).write_text(f"rsm.config.storage.root={cluster.store}\n")
    for example in blocks:
        script = example.script.replace("--at 1h", f"--at {time}").replace("--keep-as", "--yes --keep-as")
        example.script = script.replace("new-broker:9092", cluster.bootstrap)
        example.run(cwd=directory, env=environment)


def test_the_commands_of_the_manual(tiered, tmp_path):
    label = "run by tests/system/tiered/test_restore_operations.py"
    old, right, _ = with_bad_record(tiered)
    old.moldau("topics", "delete", "orders")
    wait_for("its last point", lambda: [topic["awaits_point"] for topic in
                                        as_json(old, "backup", "status")["deleted_topics"]] == [False], 60)
    *restoring, erasing = examples("recovery/restoring-a-topic.md", label)
    run_examples(old, restoring, right, tmp_path)
    assert read(old, "orders") == read(old, "copy-of-orders") == GOOD and read(old, "bad-orders") == ALL
    again = outcome(old, "topics", "restore", "orders", "--at", now(), "--keep-as", "bad-orders", "--yes")[1]
    assert "cannot be renamed to bad-orders, because that name is taken" in again
    of_copy, of_all = (as_json(old, "backup", "points", *only)["points"]
                       for only in (["--topic", "copy-of-orders"], []))
    assert len(of_copy) < len(of_all)

    wait_backed_up(old)
    destroy(old)
    new = beside(tiered, old)
    new.store = old.store
    others = examples("recovery/restoring-a-cluster.md", label)
    run_examples(new, examples("hosts/by-hand.md", label), right, tmp_path)
    wait_backed_up(new)
    run_examples(new, [*examples("operating/backup.md", label), *others], right, tmp_path)
    assert read(new, "orders") == read(new, "earlier-orders") == GOOD
    new.moldau("backup", "delete", "--topic", "orders", "--erase")  # the topic that was deleted at first
    run_examples(new, [erasing], right, tmp_path)


def test_whoever_may_accept_a_loss_may_make_its_gap_but_take_no_other_step(tiered):
    cluster = tiered(brokers=3, settings=FAST | {"offsets.topic.replication.factor": 3})
    cluster.create_topic("orders", replicas=1)
    produce(cluster, "orders", [b"old"] * 10)
    committed(cluster, "orders", 10)
    cluster.moldau("users", "set", "bob", stdin="secret-password\n")
    for words in ("Alter", "--cluster-resource"), ("Describe", "--topic", "*", "--group", "*"):
        cluster.moldau("acls", "add", "--allow-principal", "User:bob", "--operation", *words)
    login = librdkafka(cluster.bootstrap) | {"sasl.username": "bob", "sasl.password": "secret-password"}

    def as_bob(*args):
        options = [word for name, value in login.items() for word in ("-X", f"{name}={value}")]
        return subprocess.run([f"{BUILD}/moldau", *args, *options], capture_output=True, text=True, check=False)

    wait_backed_up(cluster)
    refused = as_bob("restore", *store_of(cluster), "--topic", "orders", "--as", "copy")
    assert refused.returncode == 1 and "authoriz" in refused.stderr.lower(), refused
    owner = cluster.leader("orders")
    owner.kill()
    owner.wipe()
    owner.start()
    wait_for_problem(cluster, "partition_copy_missing")
    assert as_bob("brokers", "accept-loss", str(owner.id)).returncode == 0
    produce(cluster, "orders", [b"new"])
    assert read(cluster, "orders") == [(1_000_000_010, b"new")]
