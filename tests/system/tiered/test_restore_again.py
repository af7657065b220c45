"""A restore gives what its last run has asked for, or refuses that run (docs/operating/backup.md)."""

import pathlib
import subprocess
import time

import pytest

from harness.cluster import BUILD, wait_for
from harness.health import lose_only_copy, wait_for_problem
from harness.logins import command_options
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
from harness.tiered.restores import differences, hide_records, now, objects_with, put_back


def interrupt(cluster, topic, *args):
    """The brokers' store must lack the records, so that the restore cannot end first."""
    with subprocess.Popen([f"{BUILD}/moldau", "restore", *args, *command_options(cluster.bootstrap)]) as command:
        try:
            wait_for("the topic", lambda: topic in cluster.moldau("topics", "list").stdout.split(), 60)
        finally:
            command.terminate()


def test_a_second_run_keeps_its_point_or_is_refused(tiered):
    old = tiered(settings=FAST)
    old.create_topic("orders")
    produce(old, "orders", [b"payload"] * 3)
    committed(old, "orders", 2)
    wait_backed_up(old)
    right, good = now(), read(old, "orders")
    produce(old, "orders", [b"bad payload"] * 2)
    committed(old, "orders", 5)
    wait_backed_up(old)
    wrong, hidden = now(), {}
    destroy(old)
    hide_records(old, hidden)

    short = beside(tiered, old, settings={"backup.retention.ms": 3600000})
    status, said = outcome(short, "restore", *store_of(old), "--force")
    assert status == 1 and "backup.retention.ms is shorter" in said
    status, said = outcome(short, "restore", *store_of(old), "--dry-run", "--at", str(int(now()) + 3600000))
    assert status == 1 and "is in the future" in said
    destroy(short)

    new = beside(tiered, old, settings={"backup.interval.ms": 0})
    whole = *store_of(old), "--force"
    interrupt(new, "orders", *whole, "--at", right)
    for other in ["--at", wrong], []:
        status, said = outcome(new, "restore", *whole, *other)
        assert status == 1 and f"a different time, with --at {right}" in said
    copy = *store_of(old), "--topic", "orders", "--as", "copy"
    interrupt(new, "copy", *copy, "--at", wrong)
    status, said = outcome(new, "restore", *copy, "--at", right)
    assert status == 1 and "delete the topic to cancel it" in said
    new.moldau("topics", "delete", "copy")

    put_back(hidden)
    assert "backups_end" in differences(as_json(new, "restore", *whole, "--at", right))
    assert (read(new, "orders"), committed(new, "orders")) == (good, 2)
    assert outcome(new, "restore", *whole, "--at", wrong)[0] == 1
    new.moldau("restore", *copy, "--at", right)
    assert read(new, "copy") == good


def test_a_relative_time_means_the_point_of_the_first_run(tiered):
    cluster = tiered(settings=FAST)
    cluster.create_topic("orders")
    produce(cluster, "orders", [b"payload"] * 3)
    wait_backed_up(cluster)
    copy, hidden = (*store_of(cluster), "--topic", "orders", "--as", "copy", "--at", "0s"), {}
    cluster.moldau("configs", "set", "--broker-defaults", "backup.interval.ms=3600000")
    hide_records(cluster, hidden)
    interrupt(cluster, "copy", *copy)
    put_back(hidden)
    cluster.moldau("configs", "set", "--broker-defaults", "backup.interval.ms=400")
    produce(cluster, "orders", [b"later"])
    wait_backed_up(cluster)
    (topic,) = as_json(cluster, "restore", *copy)["topics"]
    assert topic["partitions"][0]["end"] == len(read(cluster, "copy")) == 3


def test_until_says_what_it_leaves_out(tiered):
    cluster = tiered(settings=FAST)
    for topic in "emptied", "trimmed", "skewed":
        cluster.create_topic(topic)
        produce(cluster, topic, [b"a", b"b"])
    produce(cluster, "skewed", [b"ahead"], timestamp=int(time.time() + 3000) * 1000)
    wait_backed_up(cluster)
    before = now()
    cluster.moldau("topics", "delete-records", "emptied", "--to-offset", "2")
    cluster.moldau("topics", "delete-records", "trimmed", "--to-offset", "1")
    wait_backed_up(cluster)

    def until(topic, *more):
        return "restore", *store_of(cluster), "--topic", topic, "--as", f"{topic}-until", "--until", before, *more

    for topic in "emptied", "skewed":
        status, said = outcome(cluster, *until(topic))
        assert status == 1 and "Give --at instead" in said
    assert "until_leaves_out" in differences(as_json(cluster, *until("trimmed")))
    cluster.moldau(*until("skewed", "--accept-loss"))
    assert read(cluster, "skewed-until") == [(0, b"a"), (1, b"b")]


def test_until_refuses_a_partition_that_is_shorter_because_its_last_index_was_lost(tiered):
    """The new leader continues the index before it, so no index names a missing object."""
    cluster = tiered(brokers=3, settings=FAST | {"offsets.topic.replication.factor": 3})
    cluster.create_topic("orders", replicas=1)
    for value in b"first upload", b"second upload":
        produce(cluster, "orders", [value])
        wait_backed_up(cluster)
    before_loss = now()
    owner = lose_only_copy(cluster, "orders")
    directory = objects_with(cluster, b"second upload")[0].parent
    max(directory.glob("*.manifest")).unlink()
    cluster.moldau("brokers", "accept-loss", str(owner.id))
    produce(cluster, "orders", [b"after the loss"] * 3)
    wait_backed_up(cluster)

    status, said = outcome(cluster, "restore", *store_of(cluster), "--topic", "orders", "--as", "then",
                           "--until", before_loss)
    assert status == 1 and "--until would leave out the last records" in said


@pytest.mark.parametrize("manager_restarts", [False, True])
def test_until_refuses_when_the_point_of_that_time_is_lost(tiered, manager_restarts):
    """The point before it lacks the same records as the partition, so a comparison with that one finds nothing."""
    cluster = tiered(brokers=3, settings=FAST | {"offsets.topic.replication.factor": 3})
    cluster.create_topic("orders", replicas=1)
    produce(cluster, "orders", [b"first upload"])
    wait_backed_up(cluster)
    earlier = set(cluster.objects(".manifest"))
    produce(cluster, "orders", [b"second upload"])
    wait_backed_up(cluster)
    before_loss = now()
    owner = lose_only_copy(cluster, "orders")
    # A manager that starts afterwards finds only the earlier point in the store.
    for broker in cluster.brokers.values() if manager_restarts else ():
        broker.kill()
    for path in set(cluster.objects(".manifest")) - earlier:
        pathlib.Path(path).unlink(missing_ok=True)
    cluster.start()
    wait_for_problem(cluster, "partition_copy_missing")
    cluster.moldau("brokers", "accept-loss", str(owner.id))
    produce(cluster, "orders", [b"after the loss"])
    wait_backed_up(cluster)

    command = "restore", *store_of(cluster), "--topic", "orders", "--as", "then", "--until", before_loss
    status, said = outcome(cluster, *command)
    assert status == 1 and "the backup store has lost a restore point of that time" in said
    cluster.moldau(*command, "--accept-loss")
    assert read(cluster, "then") == [(0, b"first upload")]
