"""Restored backups, copies and wrong settings meet a store that is not theirs (TIER-9)."""
import json
import os
import pathlib
import shutil
import tempfile

import pytest

from harness.cluster import wait_for
from harness.health import codes, wait_for_problem, wait_until_gone
from harness.tiered.replicas import SWEEPS, copy_quorum, restore_quorum, while_stopped
from harness.tiered.tiered_topic import EARLIEST, LATEST, TieredTopic

PREFIX = "rsm.config.key.prefix"


def back_up(cluster):
    """As the manual says: everything is stopped, and every directory is copied."""
    def copy(quorum_dir):
        shutil.copytree(quorum_dir, f"{cluster.dir}/backup/quorum")
        shutil.copytree(cluster.brokers[1].log_dir, f"{cluster.dir}/backup/logs")
    while_stopped(cluster, copy)
    return f"{cluster.dir}/backup"


def restore(cluster, backup):
    def put_back(quorum_dir):
        for name, directory in (("quorum", quorum_dir), ("logs", cluster.brokers[1].log_dir)):
            shutil.rmtree(directory)
            shutil.copytree(f"{backup}/{name}", directory)
        shutil.rmtree(cluster.brokers[1].run_dir, ignore_errors=True)
    while_stopped(cluster, put_back)


def restart_with(broker, settings):
    broker.stop()
    broker.settings |= settings
    broker.start()


def force_into(cluster, broker, quorum_address):
    """The broker comes from another quorum, and stays out of this one until --force-new-quorum."""
    refusal = "has diverged from the running cluster's history"
    broker.stop()
    refusals = broker.log().count(refusal)
    broker.settings |= {"quorum.bootstrap": quorum_address, "broker.session.timeout.ms": 1500}
    broker.start(wait=False)
    wait_for("it stays out", lambda: broker.log().count(refusal) > refusals)
    node = cluster.quorum.nodes[1]
    node.stop()
    assert node.once("--force-new-quorum", "true")[0] == 0
    node.start()
    broker.wait_serving()


@pytest.fixture
def distant_store():
    """Not beside any log directory, so that a copy of those does not take it along."""
    with tempfile.TemporaryDirectory(prefix="moldau-store-") as parent:
        os.mkdir(f"{parent}/store")
        yield f"{parent}/store"


def start_on(tiered, store):
    cluster = tiered(settings={**SWEEPS, "rsm.config.storage.root": store})
    cluster.store = store
    return cluster


def start_copy(tiered, original, backup):
    copy = start_on(tiered, original.store)
    restore(copy, backup)
    return copy


def test_a_copy_reads_the_history_and_deletes_none_of_it(tiered, distant_store):
    production = start_on(tiered, distant_store)
    topic = TieredTopic(production).produce(150).wait_offloaded()
    backup = back_up(production)
    segments = topic.produce(150).wait_offloaded().objects(".segment")
    staging = start_copy(tiered, production, backup)
    wait_for("it sees production",
             lambda: "still running" in wait_for_problem(staging, "tier_store_foreign")["message"])
    assert "--force" in staging.moldau("tier", "take-over", check=False).stderr
    topic.seen_from(staging, end=150).assert_whole()
    staging.moldau("topics", "delete", topic.name)
    wait_until_gone(staging, "tier_store_foreign")          # it has forgotten the topic's objects
    assert topic.objects(".segment") == segments
    topic.produce(100).wait_offloaded().assert_whole()
    assert not codes(production)


def test_a_new_copy_does_not_take_the_store_before_the_original_could_have_renewed_its_claim(tiered, distant_store):
    production = start_on(tiered, distant_store)
    TieredTopic(production).produce(150).wait_offloaded()
    backup = back_up(production)
    production.brokers[1].stop()
    staging = tiered(settings={"rsm.config.storage.root": distant_store, "remote.log.sweep.interval.ms": 3_600_000})
    restore(staging, backup)
    wait_for("it is barred", lambda: {"tier_store_foreign", "tier_cluster_moved"} & set(codes(staging)))
    claims = production.objects(".claim")
    assert "--force" in staging.moldau("tier", "take-over", check=False).stderr
    assert production.objects(".claim") == claims
    assert "owns the bucket now" in staging.moldau("tier", "take-over", "--force").stdout


def test_the_quorum_of_a_copy_does_not_delete_the_replicas_of_the_original(tiered, distant_store):
    production = start_on(tiered, distant_store)
    production.create_topic("plain", configs={"remote.storage.enable": "false"})
    staging = start_copy(tiered, production, back_up(production))
    staging.moldau("topics", "delete", "plain")
    production.moldau("produce", "plain", stdin="kept\n")
    broker = production.brokers[1]
    right = broker.settings["quorum.bootstrap"]
    staging.brokers[1].stop()
    force_into(staging, broker, staging.brokers[1].settings["quorum.bootstrap"])
    for _ in range(2):          # at the second start it knows that quorum
        wait_for_problem(production, "stray_replicas")
        restart_with(broker, {})
    force_into(production, broker, right)
    production.leader("plain")
    assert production.moldau("consume", "plain", "--from-beginning", "--count", "1").stdout == "kept\n"


def test_a_broker_without_the_settings_of_the_store_is_a_problem(tiered):
    cluster = tiered()
    TieredTopic(cluster).produce(150).wait_offloaded()
    restart_with(cluster.brokers[1], {"remote.log.storage.system.enable": "false"})
    wait_for_problem(cluster, "tier_store_missing")


def test_a_copy_that_starts_before_the_original_does_not_become_the_owner(tiered, distant_store):
    production = start_on(tiered, distant_store)
    topic = TieredTopic(production).produce(150).wait_offloaded()
    production.brokers[1].stop()
    production.quorum.nodes[1].stop()
    shutil.copytree(production.quorum.nodes[1].dir, f"{production.dir}/backup/quorum")
    shutil.copytree(production.brokers[1].log_dir, f"{production.dir}/backup/logs")
    objects = production.objects() + production.objects(".claim")
    staging = start_copy(tiered, production, f"{production.dir}/backup")
    topic.seen_from(staging, end=150).alter({"retention.ms": 1})
    wait_for_problem(staging, "tier_cluster_moved")
    assert production.objects() + production.objects(".claim") == objects
    production.quorum.nodes[1].start()
    production.start()
    topic.produce(100).wait_offloaded().assert_whole()


def test_uploads_go_on_when_the_broker_that_made_the_first_claim_is_gone(tiered):
    """The others have no tiered replica until it has stopped, so they have never looked at the store."""
    cluster = tiered(brokers=3, settings=SWEEPS)
    first = TieredTopic(cluster, replicas=1, name="first").produce(150).wait_offloaded()
    first.leader().kill()
    wait_for("the others know", lambda: [p["leader"] for p in cluster.partitions("first")] == [-1])
    TieredTopic(cluster, replicas=2).produce(150).wait_offloaded().assert_whole()
    assert "tier_cluster_moved" not in codes(cluster)


def test_a_restored_cluster_keeps_what_it_acknowledges_and_sets_the_lost_records_aside(tiered):
    cluster = tiered(settings=SWEEPS)
    topic = TieredTopic(cluster, configs={"retention.ms": -1}).produce(120).wait_offloaded()
    backup = back_up(cluster)
    before = set(topic.objects(".segment"))
    lost = set(topic.produce(200, filler=b"l").wait_offloaded().objects(".segment")) - before
    restore(cluster, backup)
    assert topic.offset(LATEST) == 120
    topic.end = 120
    topic.produce(250).assert_whole()
    assert "take-over" in wait_for_problem(cluster, "tier_store_foreign")["advice"]
    assert set(topic.objects(".segment")) == before | lost

    assert json.loads(cluster.moldau("tier", "take-over", "--output", "json").stdout) == {"taken_over": True}
    topic.wait_offloaded().assert_whole()
    assert wait_for_problem(cluster, "tier_records_set_aside")["severity"] == "warning"
    assert "would give up" in cluster.moldau("tier", "discard", topic.name, "--dry-run").stdout
    assert lost <= set(topic.objects(".segment"))
    cluster.moldau("tier", "discard", topic.name)
    wait_for("they are deleted", lambda: not lost & set(topic.objects(".segment")))
    wait_until_gone(cluster, "tier_records_set_aside", "tier_store_foreign")
    topic.assert_whole()
    assert "owns its bucket already" in cluster.moldau("tier", "take-over").stdout


@pytest.mark.parametrize("takes_over", [False, True])
def test_a_wrong_prefix_after_a_restore_of_the_quorum_costs_nothing(tiered, takes_over):
    """Not even if the operator takes the wrong store over."""
    cluster = tiered(settings={**SWEEPS, PREFIX: "production/"})
    topic = TieredTopic(cluster)
    copy_quorum(cluster, "early")
    segments = topic.produce(200).wait_offloaded().objects(".segment")
    cluster.brokers[1].settings[PREFIX] = "prod/"
    restore_quorum(cluster, "early")
    wait_for_problem(cluster, "tier_store_unclaimed")
    if takes_over:
        cluster.moldau("tier", "take-over")
        wait_for_problem(cluster, "tier_records_unreadable")
    assert topic.offset(EARLIEST) == 0
    restart_with(cluster.brokers[1], {PREFIX: "production/"})
    cluster.moldau("tier", "take-over")
    topic.produce(100).wait_offloaded().assert_whole()
    assert set(segments) <= set(topic.objects(".segment"))
    wait_for("health is green", lambda: not codes(cluster), 60)


def test_the_followers_refill_a_store_that_the_first_leader_had_mistyped(tiered):
    cluster = tiered(brokers=2, settings=SWEEPS)
    wrong, right = cluster.brokers.values()
    restart_with(wrong, {PREFIX: "mistake/"})
    wrong.wait_serving(2)
    right.stop()
    cluster.moldau("topics", "create", "first", "--replication-factor", "1", "--config", "remote.storage.enable=true")
    wait_for("the first claim", lambda: cluster.objects(".claim"))
    cluster.start()
    topic = TieredTopic(cluster)
    if topic.leader() is right:
        right.stop()
        cluster.start().wait_in_sync(topic.name)
    topic.produce(200)
    wait_for("the leader keeps only the tail", lambda: topic.segments(wrong)[0] > 0, 60)
    assert wait_for_problem(cluster, "tier_store_unclaimed")["number"] == right.id and topic.segments(right)[0] == 0
    restart_with(wrong, {PREFIX: ""})
    shutil.rmtree(f"{cluster.store}/mistake")
    topic.wait_offloaded(cluster.brokers.values()).assert_whole()
    wait_for("health is green", lambda: not codes(cluster), 60)


def test_a_crash_and_a_quorum_from_before_tiering_keep_the_log_start(tiered):
    """No checkpoint says that the segments have left for the store, and the quorum does not either."""
    cluster = tiered()
    broker, node = cluster.brokers[1], cluster.quorum.nodes[1]
    topic = TieredTopic(cluster, configs={"remote.storage.enable": "false"}).produce(150)
    copy_quorum(cluster, "early")
    topic.alter({"remote.storage.enable": "true"})
    topic.wait_offloaded()
    broker.kill()
    shutil.rmtree(broker.run_dir)
    pathlib.Path(broker.log_dir, "moldau-checkpoint").unlink(missing_ok=True)
    node.stop()
    shutil.rmtree(node.dir)
    shutil.copytree(f"{cluster.dir}/early", node.dir)
    node.start()
    broker.start()
    wait_for_problem(cluster, "tier_not_enabled")
    topic.alter({"remote.storage.enable": "true"})
    topic.assert_whole()
