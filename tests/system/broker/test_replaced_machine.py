"""A broker's old machine does not take its id back. Each "machine" is a directory of identity files."""
import contextlib
import os
import shutil
import subprocess
from pathlib import Path

import pytest

from harness.cluster import BUILD, wait_for
from harness.kafka_schema import Connection
from harness.overload import plain_batch, produce_request
from harness.replicated import Broker
from harness.timing import scaled

REPLACED = "another machine has replaced this broker"
OUTDATED = "another copy of the log directory has replaced this one"
WAITING = "waiting for its session to end"
UNFIT = 3


def set_up_machine(cluster, name, has_identity=True):
    """It has the id of broker 1, and other ports."""
    broker = Broker(cluster, 1, {**cluster.settings, "log.dirs": f"{cluster.dir}/{name}",
                                 "run.dir": f"{cluster.run_root}/{name}"})
    broker.identities, broker.log_path = f"{cluster.dir}/{name}-identities", f"{cluster.dir}/{name}.log"
    broker.log_dir = broker.settings["log.dirs"]
    os.mkdir(broker.identities)
    if has_identity:
        broker.wrapper = ["env", f"MOLDAU_IDENTITY_DIR={broker.identities}"]
    return broker


def serve(cluster, broker):
    cluster.brokers[1] = broker
    cluster.start()


def assert_exits(broker, message=REPLACED):
    try:
        with contextlib.suppress(subprocess.TimeoutExpired):
            broker.process.wait(scaled(20))
        assert broker.process.returncode == UNFIT and message in broker.log(), broker.log()
    finally:
        if broker.running():
            broker.kill()


def start(replicated, has_identity=True):
    cluster = replicated(brokers=1, plaintext=True)
    cluster.brokers[1].stop()
    old = set_up_machine(cluster, "old", has_identity)
    serve(cluster, old)
    cluster.create_topic("t")
    cluster.moldau("produce", "t", stdin="only copy\n")
    return cluster, old


def wait_for_record(cluster, topic="t", records="only copy\n"):
    wait_for("the record", lambda: cluster.moldau("consume", topic, "--from-beginning", "--exit-at-end", "--timeout",
                                                  "2", check=False).stdout == records)


def replace_by_copy(cluster, old, has_identity=True):
    new = set_up_machine(cluster, "new", has_identity)
    shutil.copytree(old.log_dir, new.log_dir)
    serve(cluster, new)
    cluster.moldau("produce", "t", stdin="on the copy\n")
    return new


def is_acknowledged(broker):
    try:
        with Connection(broker.address, timeout=scaled(1)) as connection:
            response = connection.call("Produce", 7, **produce_request("t", plain_batch(1)))
    except OSError:
        return False
    return bool(response) and response["responses"][0]["partition_responses"][0]["error_code"] == 0


def assert_offline(cluster, topic):
    assert wait_for("the topic", lambda: cluster.partitions(topic))[0]["leader"] == -1
    wait_for("the problem", lambda: f"{topic}-0 is offline" in cluster.moldau("health", check=False).stdout)


def test_the_old_machine_returns_only_without_its_identity_file(replicated):
    cluster, old = start(replicated)
    old.freeze()
    new = set_up_machine(cluster, "new")
    serve(cluster, new)
    new.stop()

    old.thaw()
    assert_exits(old)
    old.start(wait=False)
    assert_exits(old)

    identity, = Path(old.identities).iterdir()
    assert f"delete {identity}" in old.log()
    identity.unlink()
    serve(cluster, old)
    wait_for_record(cluster)


def test_the_original_of_a_copied_volume_does_not_take_the_id_back(replicated):
    cluster, old = start(replicated)
    old.freeze()
    new = replace_by_copy(cluster, old)
    new.stop()

    old.thaw()
    assert_exits(old, OUTDATED)
    for _ in range(20):     # more than a directory remembers tables
        old.start(wait=False)
        assert_exits(old, OUTDATED)
    serve(cluster, new)
    wait_for_record(cluster, records="only copy\non the copy\n")

    new.stop()
    next(Path(old.identities).iterdir()).unlink()
    serve(cluster, old)
    assert_offline(cluster, "t")


@pytest.mark.parametrize("return_of_original", ["thawed", "restarted", "booted"])
def test_without_identity_files_neither_copy_passes_for_the_other(replicated, return_of_original):
    cluster, old = start(replicated, has_identity=False)
    {"thawed": old.freeze, "restarted": old.kill, "booted": old.stop}[return_of_original]()
    new = replace_by_copy(cluster, old, has_identity=False)
    new.stop()
    if old.frozen:
        old.thaw()
    serve(cluster, old)
    wait_for("the problem", lambda: "t-0 is offline" in cluster.moldau("health", check=False).stdout)
    cluster.create_topic("later")
    cluster.moldau("produce", "later", stdin="on the original\n")
    old.stop()

    serve(cluster, new)
    wait_for_record(cluster, records="only copy\non the copy\n")
    assert_offline(cluster, "later")
    new.stop()
    serve(cluster, old)
    wait_for_record(cluster, "later", "on the original\n")


def test_an_original_without_identity_file_takes_no_records_beside_its_copy(replicated):
    cluster, old = start(replicated, has_identity=False)
    old.freeze()
    replace_by_copy(cluster, old, has_identity=False)
    old.thaw()
    try:
        wait_for("it waits for the id", lambda: WAITING in old.log())
        assert not is_acknowledged(old) and is_acknowledged(cluster.brokers[1])
    finally:
        old.kill()


def test_a_volume_moves_between_machines_and_is_repaired(replicated):
    cluster, first = start(replicated)
    second = set_up_machine(cluster, "second")
    for source, target in (first, second), (second, first), (first, second):
        source.stop()
        shutil.move(source.log_dir, target.log_dir)
        serve(cluster, target)
    wait_for_record(cluster)

    second.stop()
    segment, = Path(second.log_dir, "t-0").glob("*.log")
    segment.write_bytes(segment.read_bytes().replace(b"only", b"ONLY"))
    subprocess.run([f"{BUILD}/moldau", "log", "repair", "--apply", segment.parent], check=True)
    serve(cluster, second)
    cluster.moldau("produce", "t", stdin="after the repair\n")


def test_a_mistake_in_log_dirs_is_no_replacement(replicated):
    cluster, broker = start(replicated)
    for directory in "mistake", "old":
        broker.stop()
        broker.settings["log.dirs"] = f"{cluster.dir}/{directory}"
        cluster.start()
    wait_for_record(cluster)


def replace_and_restore_quorum(cluster, old, *options):
    """The copy of the quorum has the old machine's directory and session. Returns the new machine, which is off."""
    node = cluster.quorum.nodes[1]
    node.stop()
    shutil.copytree(node.dir, f"{cluster.dir}/copy")
    node.start()
    old.stop()
    new = set_up_machine(cluster, "new")
    serve(cluster, new)
    new.stop()
    node.stop()
    shutil.rmtree(node.dir)
    shutil.copytree(f"{cluster.dir}/copy", node.dir)
    assert not options or node.once(*options)[0] == 0
    node.start()
    return new


def test_the_new_machine_joins_a_quorum_that_was_restored_from_before_the_replacement(replicated):
    cluster, old = start(replicated)
    new = replace_and_restore_quorum(cluster, old)
    serve(cluster, new)
    assert "the quorum has an older state than before" in new.log()


def test_the_new_machine_restarts_while_a_restored_quorum_has_the_session_of_the_old_one(replicated):
    cluster, old = start(replicated)
    old.stop()
    cluster.settings["broker.session.timeout.ms"] = old.settings["broker.session.timeout.ms"] = scaled(5000)
    serve(cluster, old)
    new = replace_and_restore_quorum(cluster, old, "--force-new-quorum", "true")
    seen = len(new.log())
    new.start(wait=False)
    wait_for("it waits for the id", lambda: WAITING in new.log()[seen:])
    new.stop()
    serve(cluster, new)
