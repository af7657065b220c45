"""A rollback gives the topic the safer of its two values of a setting (docs/recovery/restoring-a-topic.md)."""

import pytest

from harness.kafka_schema import shared_connection
from harness.tiered.backups import FAST, as_json, outcome, produce, read
from harness.tiered.restores import (
    BACK,
    GOOD,
    delete_orders,
    differences,
    hide_records,
    make_point,
    put_back,
    topics,
    wait_done,
    wait_downloading,
)

TOPIC = 2
SAFE = {"cleanup.policy": "compact", "retention.ms": "-1", "retention.bytes": "2000000000",
        "delete.retention.ms": "90000000", "min.compaction.lag.ms": "7200000", "max.compaction.lag.ms": "9000000",
        "min.insync.replicas": "2", "durability": "all", "flush.messages": "1", "flush.ms": "0",
        "unclean.leader.election.enable": "false"}
RISKY = {"cleanup.policy": "compact,delete", "retention.ms": "3600000", "retention.bytes": "1000000000",
         "delete.retention.ms": "1000", "min.compaction.lag.ms": "1", "max.compaction.lag.ms": "1000",
         "min.insync.replicas": "1", "durability": "replicated", "flush.messages": "1000", "flush.ms": "1000",
         "unclean.leader.election.enable": "true"}
TIERED = {"remote.storage.enable": "true", "local.retention.ms": "60000"}
UNTIERED = {"remote.storage.enable": "false", "remote.log.delete.on.disable": "true", "local.retention.ms": "-2"}


def settings(cluster, topic, names):
    resource = {"resource_type": TOPIC, "resource_name": topic, "configuration_keys": list(names)}
    with shared_connection(cluster.bootstrap.split(",")[0]) as connection:
        result = connection.call("DescribeConfigs", 4, resources=[resource])["results"][0]
    return {setting["name"]: setting["value"] for setting in result["configs"]}


def change(cluster, values):
    cluster.moldau("configs", "set", "--topic", "orders", *(f"{name}={value}" for name, value in values.items()))


def with_point(tiered, configs, brokers=1):
    """A cluster whose topic has GOOD and these settings at the time that is returned."""
    cluster = tiered(brokers=brokers, settings=FAST)
    cluster.moldau("topics", "create", "orders", "--partitions", "1", "--replication-factor", str(brokers),
                   *(word for name, value in configs.items() for word in ("--config", f"{name}={value}")))
    for key in b"a", b"b":
        produce(cluster, "orders", [b"payload"], key=key)
    return cluster, make_point(cluster)


def reported(report, kind, names):
    lines = [difference["message"].split() for difference in report["differences"] if difference["kind"] == kind]
    return {name for name in names if any(name in words for words in lines)}


@pytest.mark.parametrize(("then", "now", "kind"), [(RISKY, SAFE, "setting_stays"), (SAFE, RISKY, "setting_changes")],
                         ids=["intended", "mistake"])
def test_the_safer_value_counts_also_when_the_rollback_is_undone(tiered, then, now, kind):
    cluster, right = with_point(tiered, then, brokers=2)
    change(cluster, now)
    later = make_point(cluster)
    assert reported(as_json(cluster, *BACK, "--at", right), kind, SAFE) == set(SAFE)
    assert settings(cluster, "orders", SAFE) == SAFE and settings(cluster, "kept", SAFE) == now
    cluster.moldau("topics", "restore", "orders", "--yes", "--keep-as", "second", "--at", later)
    assert settings(cluster, "orders", SAFE) == SAFE and read(cluster, "orders") == GOOD


def test_a_default_counts_like_the_topics_own_value(tiered):
    cluster, right = with_point(tiered, {"delete.retention.ms": "1000"}, brokers=3)
    cluster.moldau("configs", "reset", "--topic", "orders", "delete.retention.ms")
    change(cluster, {"min.insync.replicas": "1", "durability": "all"})
    expected = {"delete.retention.ms": "86400000", "min.insync.replicas": "2", "durability": "all"}
    report = as_json(cluster, *BACK, "--at", right)
    assert reported(report, "setting_stays", expected) == {"delete.retention.ms", "durability"}
    assert reported(report, "setting_changes", expected) == {"min.insync.replicas"}
    assert settings(cluster, "orders", expected) == expected


@pytest.mark.parametrize(("then", "now"), [("delete", "compact"), ("compact", "delete")])
def test_opposite_policies_are_refused_until_the_mistake_is_corrected(tiered, then, now):
    cluster, right = with_point(tiered, {"cleanup.policy": then})
    change(cluster, {"cleanup.policy": now})
    preview = as_json(cluster, *BACK, "--at", right, "--dry-run")
    assert [obstacle["kind"] for obstacle in preview["obstacles"]] == ["cleanup_policy_changed"]
    status, said = outcome(cluster, *BACK, "--at", right)
    assert status == 1 and f"--topic orders cleanup.policy={then}" in said and "kept" not in topics(cluster)
    change(cluster, {"cleanup.policy": then})
    cluster.moldau(*BACK, "--at", right)
    assert settings(cluster, "orders", ["cleanup.policy"]) == {"cleanup.policy": then}


def test_a_forced_rollback_applies_neither_of_two_opposite_policies(tiered):
    cluster, right = with_point(tiered, {})
    change(cluster, {"cleanup.policy": "compact"})
    assert "no_cleanup_policy" in differences(as_json(cluster, *BACK, "--at", right, "--force"))
    assert settings(cluster, "orders", ["cleanup.policy"]) == {"cleanup.policy": ""}
    change(cluster, {"cleanup.policy": "compact"})
    assert read(cluster, "orders") == GOOD


@pytest.mark.parametrize(("then", "now"), [({}, TIERED), (TIERED, UNTIERED)], ids=["turned on", "turned off"])
def test_a_topic_that_is_tiered_at_either_time_is_tiered_afterwards(tiered, then, now):
    cluster, right = with_point(tiered, then)
    change(cluster, now)
    cluster.moldau(*BACK, "--at", right)
    assert settings(cluster, "orders", TIERED) == TIERED and read(cluster, "orders") == GOOD


def test_a_local_retention_follows_the_total_one_while_uploads_are_disabled(tiered):
    cluster, right = with_point(tiered, {"retention.ms": "7200000"})
    change(cluster, TIERED | {"retention.ms": "60000", "remote.log.copy.disable": "true"})
    cluster.moldau(*BACK, "--at", right)
    expected = {"retention.ms": "7200000", "local.retention.ms": "-2", "remote.log.copy.disable": "true"}
    assert settings(cluster, "orders", expected) == expected


def test_the_safer_value_counts_during_the_download_and_if_it_is_set_then(tiered):
    cluster, right = with_point(tiered, {"cleanup.policy": "compact,delete", "retention.bytes": "1000000000"})
    change(cluster, {"cleanup.policy": "delete"})
    hidden = {}
    hide_records(cluster, hidden)
    cluster.moldau(*BACK, "--at", right, "--no-wait")
    wait_downloading(cluster, "orders")
    assert settings(cluster, "kept", ["cleanup.policy"]) == {"cleanup.policy": "delete"}
    change(cluster, {"retention.bytes": "-1"})
    put_back(hidden)
    wait_done(cluster)
    expected = {"cleanup.policy": "delete", "retention.bytes": "-1"}
    assert settings(cluster, "orders", expected) == expected


def test_a_deleted_topic_whose_name_is_in_use_again_follows_the_same_rule(tiered):
    original = {"cleanup.policy": "compact", "max.message.bytes": "5000000"}
    cluster, _ = with_point(tiered, original)
    delete_orders(cluster)
    cluster.create_topic("orders")
    status, said = outcome(cluster, *BACK)
    assert status == 1 and "from compact to delete" in said, said
    change(cluster, {"cleanup.policy": "compact"})
    cluster.moldau(*BACK)
    assert settings(cluster, "orders", original) == original and read(cluster, "orders") == GOOD
