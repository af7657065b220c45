"""A broker's old machine does not take its id back. Each "machine" is a directory of identity files."""
import contextlib
import os
import shutil
import subprocess
from pathlib import Path

from harness.cluster import wait_for
from harness.replicated import Broker
from harness.timing import scaled

REPLACED = "another machine has replaced this broker"
UNFIT = 3


def set_up_machine(cluster, name):
    """It has the id of broker 1, and other ports."""
    broker = Broker(cluster, 1, {**cluster.settings, "log.dirs": f"{cluster.dir}/{name}",
                                 "run.dir": f"{cluster.run_root}/{name}"})
    broker.identities, broker.log_path = f"{cluster.dir}/{name}-identities", f"{cluster.dir}/{name}.log"
    os.mkdir(broker.identities)
    broker.wrapper = ["env", f"MOLDAU_IDENTITY_DIR={broker.identities}"]
    return broker


def serve(cluster, broker):
    cluster.brokers[1] = broker
    cluster.start()


def assert_exits(broker):
    try:
        with contextlib.suppress(subprocess.TimeoutExpired):
            broker.process.wait(scaled(20))
        assert broker.process.returncode == UNFIT and REPLACED in broker.log(), broker.log()
    finally:
        if broker.running():
            broker.kill()


def start(replicated):
    cluster = replicated(brokers=1, plaintext=True)
    cluster.brokers[1].stop()
    old = set_up_machine(cluster, "old")
    serve(cluster, old)
    cluster.create_topic("t")
    cluster.moldau("produce", "t", stdin="only copy\n")
    return cluster, old


def wait_for_record(cluster):
    wait_for("the record", lambda: cluster.moldau("consume", "t", "--from-beginning", "--exit-at-end", "--timeout", "2",
                                                  check=False).stdout == "only copy\n")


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


def test_a_mistake_in_log_dirs_is_no_replacement(replicated):
    cluster, broker = start(replicated)
    for directory in "mistake", "old":
        broker.stop()
        broker.settings["log.dirs"] = f"{cluster.dir}/{directory}"
        cluster.start()
    wait_for_record(cluster)


def test_the_new_machine_joins_a_quorum_that_was_restored_from_before_the_replacement(replicated):
    cluster, old = start(replicated)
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
    node.start()
    serve(cluster, new)
    assert "the quorum has an older state than before" in new.log()
