"""`moldau backup metadata` copies a quorum while it runs, and `moldau-quorum --restore` puts that back."""

import os
import shutil
import subprocess
from pathlib import Path

from harness.cluster import BUILD, wait_for
from harness.manual import examples
from harness.quorum_restore import SETTINGS, wait_for_records
from harness.quorums import Load, Node, Quorum
from harness.records import numbered, send
from harness.timing import scaled

EXAMPLES = examples("recovery/lost-quorum.md", "run by tests/system/quorum/test_metadata_copy.py")
COPY, PUT_BACK = (example.script for example in EXAMPLES)


def run(script, node, directory):
    environment = {**(node.env or os.environ), "PATH": f"{BUILD}:/usr/bin:/bin", "MOLDAU_QUORUM": node.address}
    done = subprocess.run(["bash", "-e", "-c", script], cwd=directory, env=environment, capture_output=True, text=True,
                          timeout=scaled(120), check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


def test_a_cluster_goes_on_after_its_whole_quorum_is_lost(replicated, tmp_path):
    cluster = replicated(brokers=2, quorum=3, settings=SETTINGS)
    nodes = cluster.quorum.nodes
    cluster.create_topic("t")
    cluster.moldau("users", "set", "alice", stdin="secret-password\n")
    records = numbered(0, 20)
    send(cluster, "t", records)
    printed = run(COPY, cluster.quorum.followers()[0], tmp_path)
    EXAMPLES[0].record(printed)
    EXAMPLES[0].compare(printed)
    assert (tmp_path / "quorum.copy").stat().st_mode & 0o777 == 0o600
    cluster.moldau("users", "set", "bob", stdin="secret-password\n")
    cluster.moldau("users", "delete", "alice")
    send(cluster, "t", records)
    for node in nodes.values():
        node.kill()
        shutil.rmtree(node.dir)

    words = nodes[2].command()[1:]
    settings = zip(words[::2], words[1::2], strict=True)
    (tmp_path / "quorum.conf").write_text("".join(f"{option[2:]}={value}\n" for option, value in settings))
    printed = run(PUT_BACK, nodes[2], tmp_path)
    assert "  user alice\n" in printed and "user bob" not in printed and "The ACLs are those of the copy" in printed
    for number in 2, 1, 3:
        nodes[number].start()
    cluster.quorum.settled([1, 2, 3])

    def has_users_of_copy():
        """Brokers start their processes anew when they meet the older state, which may close this connection."""
        users = cluster.moldau("users", "list", check=False).stdout
        return "alice" in users and "bob" not in users

    wait_for("the copy's users", has_users_of_copy, 60)
    wait_for_records(cluster, "t", records + records)
    send(cluster, "t", records)
    wait_for_records(cluster, "t", records * 3)


def test_a_large_copy_under_load_and_files_that_are_refused(tmp_path):
    quorum = Quorum(1)
    node, path = quorum.nodes[1], tmp_path / "quorum.copy"
    run("for i in $(seq 30); do moldau quorum set --create /n$i $(printf %0100000d $i); done", node, tmp_path)
    load = Load(node, "/load", 1000000)
    run(COPY, node, tmp_path)
    load.stop()
    assert node.ask(10, 1, 5)[2] < 0, "a piece without a copy"
    whole, new = path.read_bytes(), Node(str(tmp_path), 1)
    flipped = whole[:2000000] + bytes([whole[2000000] ^ 1]) + whole[2000001:]
    for data, fault in ((b"", "not a file from"), (whole[:-1], "truncated"), (flipped, "damaged"),
                        (whole + b"\n", "damaged"), (whole[:5] + b"\2" + whole[6:], "newer release")):
        Path(tmp_path, "bad").write_bytes(data)
        status, said = new.once("--restore", f"{tmp_path}/bad")
        assert status == 1 and fault in said and not os.path.exists(new.dir), said
    assert "a different cluster" in new.once("--restore", str(path), "--cluster-id", "A" * 22)[1]
    assert new.once("-n", "--restore", str(path))[0] == 0 and not os.path.exists(new.dir)
    node.stop()
    assert "already contains a node's data" in node.once("--restore", str(path))[1]
    shutil.rmtree(node.dir)
    assert node.once("--restore", str(path))[0] == 0
    node.start()
    run("[ $(moldau quorum get /n30) = $(printf %0100000d 30) ]", node, tmp_path)
    quorum.finish()
