"""A restore gives no client access that the original had denied it (docs/recovery/restoring-a-cluster.md)."""

import os
import shutil
import signal
from pathlib import Path

import pytest

from harness.cluster import BUILD, wait_for
from harness.control import backups as managed
from harness.control.store import control, restore
from harness.control_plane import ControlPlane
from harness.isolated import isolated
from harness.tiered.backups import (FAST, KEY, as_json, beside, destroy, outcome, produce, read, store_of,
                                    wait_backed_up, wait_for_complete_point)
from harness.tiered.restores import differences, make_point

DENY = "--topic", "salaries", "--deny-principal", "User:analytics", "--operation", "Read"
ALLOW = "--topic", "salaries", "--allow-principal", "User:payroll", "--operation", "Read"


def with_acls(tiered):
    cluster = tiered(settings=FAST)
    cluster.create_topic("salaries")
    cluster.moldau("acls", "add", "--topic", "*", "--allow-principal", "User:analytics", "--operation", "Read")
    for acl in DENY, ALLOW:
        cluster.moldau("acls", "add", *acl)
    return cluster, make_point(cluster)


def own_acls(cluster, topic):
    lines = cluster.moldau("acls", "list").stdout.splitlines()
    return sorted(word for line in lines if topic in line.split() for word in line.split() if word.startswith("User:"))


@pytest.mark.parametrize("removed", ["after the topic", "before the topic"])
def test_a_deleted_topic_keeps_its_deny_beside_a_wildcard(tiered, removed):
    cluster, _ = with_acls(tiered)
    steps = [[("topics", "delete", "salaries")], [("acls", "remove", *acl) for acl in (DENY, ALLOW)]]
    for commands in steps if removed == "after the topic" else reversed(steps):
        for command in commands:
            cluster.moldau(*command)
        wait_backed_up(cluster)
    assert "acls_created" in differences(as_json(cluster, "topics", "restore", "salaries"))
    # An Allow that the topic had lost in its lifetime stays revoked.
    assert own_acls(cluster, "salaries") == ["User:analytics", *["User:payroll"] * (removed == "after the topic")]


@pytest.mark.parametrize("at_point", [False, True])
def test_a_deleted_topic_keeps_its_deny_when_it_replaces_a_recreated_one(tiered, at_point):
    cluster, before = with_acls(tiered)
    cluster.moldau("topics", "delete", "salaries")
    for acl in DENY, ALLOW:
        cluster.moldau("acls", "remove", *acl)
    cluster.create_topic("salaries")
    wait_backed_up(cluster)
    cluster.moldau("topics", "restore", "salaries", "--yes", *(("--at", before) if at_point else ()))
    assert own_acls(cluster, "salaries") == ["User:analytics"]


def test_a_point_in_time_restore_leaves_the_acls_of_the_same_topic_alone(tiered):
    cluster, before = with_acls(tiered)
    for acl in DENY, ALLOW:
        cluster.moldau("acls", "remove", *acl)
    cluster.moldau("topics", "restore", "salaries", "--yes", "--at", before)
    assert own_acls(cluster, "salaries") == []


@pytest.mark.parametrize(("allows_everyone", "expected"), [("false", []), ("true", ["User:payroll"])])
def test_a_copy_gets_the_last_revoked_allow_only_if_that_keeps_others_out(tiered, allows_everyone, expected):
    cluster = tiered(settings=FAST | {"allow.everyone.if.no.acl.found": allows_everyone})
    cluster.create_topic("salaries")
    cluster.moldau("acls", "add", *ALLOW)
    before = make_point(cluster)
    cluster.moldau("acls", "remove", *ALLOW, "--allow-open-access")
    cluster.moldau("topics", "restore", "salaries", "--as", "copy", "--at", before)
    assert own_acls(cluster, "copy") == expected


def test_a_copy_gets_a_removed_deny_and_no_revoked_allow(tiered):
    cluster, before = with_acls(tiered)
    for acl in DENY, ALLOW:
        cluster.moldau("acls", "remove", *acl)
    cluster.moldau("topics", "restore", "salaries", "--as", "copy", "--at", before)
    assert own_acls(cluster, "copy") == ["User:analytics"] and own_acls(cluster, "salaries") == []


def test_an_earlier_state_of_a_deleted_topic_gets_no_revoked_allow(tiered):
    cluster, before = with_acls(tiered)
    successor = "--topic", "salaries", "--allow-principal", "User:successor", "--operation", "Read"
    cluster.moldau("acls", "add", *successor)
    cluster.moldau("acls", "remove", *ALLOW)
    cluster.moldau("topics", "delete", "salaries")
    wait_backed_up(cluster)
    for acl in DENY, successor:
        cluster.moldau("acls", "remove", *acl)
    cluster.moldau("topics", "restore", "salaries", "--at", before)
    assert own_acls(cluster, "salaries") == ["User:analytics", "User:successor"]


def with_revocations(tiered, settings):
    """A cluster that is lost, and the time before access to it was revoked."""
    old = tiered(settings=FAST | settings)
    old.create_topic("salaries")
    for user in "payroll", "leaked", "dismissed":
        old.moldau("users", "set", user, stdin="first")
    old.moldau("acls", "add", *ALLOW, "--allow-lockout")
    old.moldau("acls", "add", "--group", "pay", "--allow-principal", "User:payroll", "--operation", "Read",
               "--allow-lockout")
    before = make_point(old)
    for user in "leaked", "intruder":
        old.moldau("users", "set", user, stdin="second")
    old.moldau("users", "delete", "dismissed")
    old.moldau("acls", "add", "--group", "pay", "--deny-principal", "User:leaked", "--operation", "Read")
    old.moldau("acls", "add", "--topic", "salaries", "--allow-principal", "User:intruder", "--operation", "Read")
    old.moldau("acls", "remove", *ALLOW)
    wait_backed_up(old)
    destroy(old)
    return old, before


def restored_users(cluster):
    return {row["user"] for row in as_json(cluster, "users", "list")} & {"payroll", "leaked", "dismissed", "intruder"}


@pytest.mark.parametrize(("allows_everyone", "guards"), [("false", []), ("true", ["Revoked:nobody"])])
def test_an_earlier_point_brings_back_no_revoked_access(tiered, allows_everyone, guards):
    settings = {"allow.everyone.if.no.acl.found": allows_everyone}
    old, before = with_revocations(tiered, settings)
    new = beside(tiered, old, settings=settings)
    report = as_json(new, "restore", "--force", "--at", before)
    assert {"user_revoked", "acl_revoked", "denies_added", "revocations_unknown"} <= differences(report), report
    assert restored_users(new) == {"payroll"} and report["users_left_out"] == 0
    assert [acl["principal"] for acl in as_json(new, "acls", "list") if acl["name"] == "salaries"] == guards
    assert own_acls(new, "pay") == ["User:leaked", "User:payroll"]


def count_stored_access(cluster):
    report = as_json(cluster, "restore", "--dry-run", *store_of(cluster), "--set", KEY)
    return report["users"] + report["acls"]


@pytest.mark.parametrize("revocation", [("users", "delete", "leaked"), ("acls", "remove", *ALLOW)], ids=["user", "ACL"])
def test_a_revocation_reaches_the_backup_without_waiting_for_the_interval(tiered, revocation):
    old = tiered(settings=FAST)
    old.create_topic("salaries")
    for user in "payroll", "leaked":
        old.moldau("users", "set", user, stdin="first")
    for acl in ALLOW, DENY:
        old.moldau("acls", "add", *acl)
    wait_backed_up(old)
    old.moldau("configs", "set", "--broker-defaults", "backup.interval.ms=3600000")
    wait_for("the long interval", lambda: as_json(old, "backup", "status")["interval_ms"] == 3600000)
    before = count_stored_access(old)
    old.moldau(*revocation)
    wait_for("an early restore point", lambda: count_stored_access(old) == before - 1, 60)
    destroy(old)
    new = beside(tiered, old)
    new.moldau("restore", "--force")
    assert ("leaked" in restored_users(new)) == (revocation[0] != "users")
    assert ("User:payroll" in own_acls(new, "salaries")) == (revocation[0] != "acls")


def test_users_that_are_added_after_a_restore_are_not_revoked_ones(tiered):
    old, before = with_revocations(tiered, {})
    new = beside(tiered, old)
    new.moldau("restore", *store_of(old), "--force", "--at", before)
    assert restored_users(new) == set()
    wait_for_complete_point(new)
    new.moldau("restore", *store_of(old), "--set", KEY)
    assert restored_users(new) == {"payroll"}


@pytest.mark.parametrize(("setting", "value", "difference"), [
    ("authorizer.class.name", "", "acls_not_enforced"), ("allow.everyone.if.no.acl.found", "true", "open_without_acl")])
@pytest.mark.parametrize("by_command", [False, True])
def test_brokers_that_enforce_less_need_a_confirmation(tiered, setting, value, difference, by_command):
    old = tiered(settings=FAST | {"allow.everyone.if.no.acl.found": "false"})
    old.create_topic("salaries")
    produce(old, "salaries", [b"a"])
    wait_backed_up(old)
    destroy(old)
    new = beside(tiered, old, settings={setting: value})
    command = "restore", "--force", *(store_of(old) if by_command else ())
    status, said = outcome(new, *command)
    assert status == 1 and setting in said and "--accept-open-access" in said
    assert "salaries" not in new.moldau("topics", "list").stdout
    assert difference in differences(as_json(new, *command, "--accept-open-access"))
    assert read(new, "salaries") == [(0, b"a")]


@pytest.mark.parametrize("by_command", [False, True])
def test_brokers_without_authentication_need_a_confirmation(tiered, by_command):
    old = tiered(settings=FAST | {"authorizer.class.name": ""})
    old.create_topic("salaries")
    wait_backed_up(old)
    destroy(old)
    new = tiered(settings=FAST | {"rsm.config.storage.root": old.store}, plaintext=True)
    command = "restore", "--force", *(store_of(old) if by_command else ())
    status, said = outcome(new, *command)
    assert status == 1 and "required authentication" in said and "--accept-open-access" in said
    assert "salaries" not in new.moldau("topics", "list").stdout
    assert "no_authentication" in differences(as_json(new, *command, "--accept-open-access"))


def bootstrap_names(plane, name):
    return {key for key in managed.clusters(plane, "describe", name) if key.startswith("bootstrap")}


@isolated
def test_a_new_control_plane_restores_a_cluster_as_closed_as_it_was():
    os.mkdir("bucket")
    Path("store.conf").write_text(f"rsm.config.storage.root={os.path.abspath('bucket')}\n")
    Path("key").write_text("k" * 32 + "\n")
    options = "--tiered-storage", "store.conf", "--backup-key-file", "key"
    with ControlPlane(*options) as plane:
        old = managed.launch(plane, "create", "shop", *managed.SMALL, "--auth", "scram,iam", "--backup", "400ms")
        managed.clusters(plane, "configure", "shop", "--set", "allow.everyone.if.no.acl.found=false",
                         "--set", "connections.max.reauth.ms=3600000")
        assert plane.run(f"{BUILD}/moldau", "topics", "create", "salaries", "--cluster", "shop").returncode == 0
        managed.wait_backed_up(old)
        lost_id = managed.backup_id(old)
    shutil.rmtree("data")

    with ControlPlane(*options) as plane:
        assert plane.request("POST", f"/moldau/v1/backups/{lost_id}/restore", {"clusterName": "shop"})[0] == 400
        new = managed.launch(plane, "restore", "shop", "--from", lost_id, "--force", *managed.SMALL)
        assert bootstrap_names(plane, "shop") == {"bootstrapBrokerStringSaslScram", "bootstrapBrokerStringSaslIam"}
        managed.wait_backed_up(new)
        security = managed.clusters(plane, "restore", "shop", "--dry-run")["security"]
        assert (security["auth"], security["encryption"]) == (["scram", "iam"], "tls"), security
        assert security["settings"].items() >= {"allow.everyone.if.no.acl.found": "false",
                                                "connections.max.reauth.ms": "3600000"}.items()


@isolated
def test_an_older_state_of_the_control_plane_reopens_no_running_cluster():
    with ControlPlane() as plane:
        cluster = managed.launch(plane, "create", "shop", *managed.SMALL)
        assert control(plane, "--backup", "state.json").returncode == 0
        managed.clusters(plane, "set-security", "shop", "--auth", "iam")
        restore(plane, "state.json")
        cluster.signal("broker-1", signal.SIGKILL)
        cluster.next_healing("broker-1")
        assert bootstrap_names(plane, "shop") == {"bootstrapBrokerStringSaslIam"}
        assert plane.run(f"{BUILD}/moldau", "topics", "list", "--cluster", "shop").returncode == 0


@isolated
def test_an_older_state_of_the_control_plane_reopens_no_restored_cluster():
    with ControlPlane() as plane:
        old = managed.launch(plane, "create", "shop", *managed.SMALL, "--backup", "400ms")
        old.create_topic("salaries", 1)
        managed.wait_backed_up(old)
        backup_id = managed.backup_id(old)
        assert control(plane, "--backup", "state.json").returncode == 0
        managed.clusters(plane, "set-security", "shop", "--auth", "iam")
        managed.clusters(plane, "configure", "shop", "--set", "allow.everyone.if.no.acl.found=false")
        managed.wait_backed_up(old)
        plane.stop()
        old.kill_all()
        shutil.rmtree(f"{plane.dir}/clusters/shop")
        shutil.rmtree(f"{plane.dir}/store")
        assert control(plane, "--restore", "state.json").returncode == 0
        plane.start()

        command = "restore", "second", "--from", "shop", "--clone"
        refused = plane.clusters(*command)
        assert refused.returncode == 2 and "--auth is needed" in refused.stderr, refused.stderr
        request = {"clusterName": "third", "clone": True}
        assert plane.request("POST", f"/moldau/v1/backups/{backup_id}/restore", request)[0] == 200
        error = wait_for("the refusal", lambda: managed.clusters(plane, "describe", "third").get(
            "moldauRestore", {}).get("error"), 120)
        assert "required authentication" in error

        managed.wait_backed_up(managed.launch(plane, *command, "--auth", "iam"))
        security = managed.clusters(plane, "restore", "second", "--dry-run")["security"]
        assert (security["auth"], security["settings"]["allow.everyone.if.no.acl.found"]) == (["iam"], "false")
