"""A manifest that the store loses while nothing else would look for it, or together with a restore of the quorum."""
import os
import pathlib
import time

import pytest
from cluster import wait_for

from tiered.test_replicas import SWEEPS, copy_quorum, restore_quorum
from tiered.tiered_topic import PER_SEGMENT, TieredTopic

REPAIRS_AT_ONCE = 8


def only_manifest(topic):
    wait_for("one manifest", lambda: len(topic.objects(".manifest")) == 1)
    return pathlib.Path(topic.objects(".manifest")[0])


def test_a_consumer_does_not_wait_for_the_next_sweep(tiered):
    cluster = tiered(settings={"remote.log.sweep.interval.ms": 86_400_000})
    topic = TieredTopic(cluster).produce(150).wait_offloaded()
    manifest, broker = only_manifest(topic), topic.leader()
    broker.stop()
    os.truncate(manifest, 10)
    broker.start()
    topic.assert_whole()


@pytest.mark.parametrize("has_older_manifest", [False, True])
def test_a_restored_quorum_keeps_segments_whose_manifest_is_lost(tiered, has_older_manifest):
    """The quorum lacks one upload, or several of which an earlier one has left its manifest, as each 1,000th does."""
    cluster = tiered(settings=SWEEPS)
    topic = TieredTopic(cluster).produce(PER_SEGMENT + 20).wait_offloaded()
    broker = topic.leader()
    copy_quorum(cluster, "old")
    older = only_manifest(topic.produce(PER_SEGMENT).wait_offloaded())
    older_bytes = older.read_bytes()
    if has_older_manifest:
        topic.produce(2 * PER_SEGMENT).wait_offloaded()
    wait_for("only the active segment is on disk", lambda: len(topic.segments(broker)) == 1)
    newest, segments = only_manifest(topic), topic.objects(".segment")
    newest_bytes = newest.read_bytes()
    broker.stop()
    older.write_bytes(older_bytes)
    newest.unlink()
    restore_quorum(cluster, "old")
    wait_for("the advice", lambda: "and no manifest of them" in broker.log() or "neither on the leader" in broker.log())
    assert "neither on the leader" not in broker.log() and topic.objects(".segment") == segments
    newest.write_bytes(newest_bytes)
    topic.assert_whole()


def test_slow_repairs_do_not_delay_the_uploads_of_other_partitions(tiered):
    cluster = tiered(settings={"rsm.config.storage.root.timeout.ms": 600_000})
    topics = [TieredTopic(cluster).produce(PER_SEGMENT + 20) for _ in range(REPAIRS_AT_ONCE)]
    manifests = [only_manifest(topic.wait_uploaded()) for topic in topics]
    broker = cluster.brokers[1]
    broker.stop()
    for path in (*manifests, *(segments := cluster.objects(".segment"))):
        os.unlink(path)
    for path in segments:
        os.mkfifo(path)                                     # opening it hangs
    broker.start()
    wait_for("the losses are proven", lambda: broker.metrics()["moldau_tier_partitions_without_store"] == len(topics))
    time.sleep(2)                                           # the last backoff; nothing shows that a repair has begun
    TieredTopic(cluster).produce(150).wait_offloaded().assert_whole()
