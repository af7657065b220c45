#!/usr/bin/python3
"""Makes backup.tar.xz, a store with restore points, which tests/system/tiered/test_restore_points.py restores.

    MOLDAU_BUILD=<a build of 9b192879> tests/golden/9b192879/make.py [DIRECTORY]

With a later release's build, DIRECTORY is that release's directory in tests/golden.
"""

import os
import sys
import tarfile

HERE = os.path.dirname(os.path.abspath(__file__))
TARGET = sys.argv[1] if len(sys.argv) > 1 else HERE
sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(HERE, "../../system"))
from confluent_kafka import Producer

from harness.cluster import wait_for
from harness.logins import librdkafka
from harness.tiered.backups import FAST, as_json, committed, destroy, produce, wait_backed_up
from harness.tiered.tiered_cluster import TieredCluster

ACLS = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
}


def fill(cluster: TieredCluster) -> None:
    cluster.create_topic("plain", 2)
    cluster.create_topic("txn")
    cluster.create_topic("gone")
    cluster.create_tiered_topic("long")
    produce(cluster, "plain", [b"a", b"b"])
    committed(cluster, "plain", 1)
    wait_backed_up(cluster)  # an earlier point
    produce(cluster, "plain", [b"c"])
    produce(cluster, "plain", [b"d"], partition=1)
    produce(cluster, "gone", [b"last"])
    produce(cluster, "long", [b"%d" % i * 20000 for i in range(70)])
    writer = Producer({**librdkafka(cluster.bootstrap), "transactional.id": "t", "log_level": 0})
    writer.init_transactions(30)
    for value, end in ((b"kept", writer.commit_transaction), (b"aborted", writer.abort_transaction), (b"open", None)):
        writer.begin_transaction()
        produce(cluster, "txn", [value], writer)
        if end:
            end(30)
    committed(cluster, "plain", 2)
    committed(cluster, "gone", 1)
    cluster.moldau("users", "set", "alice", stdin="secret-password\n")
    cluster.moldau("acls", "add", "--topic", "plain", "--allow-principal", "User:alice", "--operation", "Read")
    wait_for("an upload", lambda: [path for path in cluster.objects(".segment") if "/backup/" not in path])
    wait_backed_up(cluster)
    cluster.moldau("topics", "delete", "gone")
    wait_for("the deletion", lambda: as_json(cluster, "backup", "status")["deleted_topics"])
    wait_backed_up(cluster)


def without_owner(member: tarfile.TarInfo) -> tarfile.TarInfo:
    member.uid, member.gid, member.uname, member.gname = 0, 0, "", ""
    return member


def main() -> None:
    cluster = TieredCluster(settings=FAST | ACLS | {"log.retention.ms": -1}, plaintext=True).start()
    try:
        fill(cluster)
        destroy(cluster)
        with tarfile.open(f"{TARGET}/backup.tar.xz", "w:xz") as archive:
            archive.add(cluster.store, "store", filter=without_owner)
    finally:
        cluster.finish()


if __name__ == "__main__":
    main()
