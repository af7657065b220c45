"""A change on the target of a mirror stays in force, or is refused."""
import json

import pytest

from harness import secured
from harness.authorization_table import USERS
from harness.cluster import wait_for
from harness.kafka_schema import Connection
from harness.mirror.mirrors import Mirror, unique

ISOLATION, RESET = "share.isolation.level", "share.auto.offset.reset"


@pytest.fixture(scope="module")
def source():
    yield from secured.serve()


@pytest.fixture(scope="module")
def target():
    yield from secured.serve()


@pytest.fixture
def mirror(source, target):
    """It copies a topic and a group of its own name."""
    made = Mirror(target, unique("m"))
    source.create_topic(made.name)
    made.create({"bootstrap.servers": source.address("ADMIN"), "security.protocol": "SASL_PLAINTEXT",
                 "sasl.mechanism": "PLAIN", "sasl.username": "admin", "sasl.password": USERS["admin"]})
    yield made
    made.command("delete", check=False)


def principals(cluster, topic):
    return {acl["principal"] for acl in cluster.json("acls", "list", "--topic", topic)}


def test_a_revoked_acl_and_a_groups_setting_stay_until_the_source_changes_them(source, target, mirror):
    name = mirror.name

    def acl(user):
        return "--allow-principal", f"User:{user}", "--operation", "Read", "--topic", name

    def setting(key):
        return target.json("configs", "describe", "--group", name, key)[0]["value"]

    def await_survey(user):
        """The survey that finds this new ACL has begun after all that came before."""
        source.moldau("acls", "add", *acl(user))
        wait_for(f"the ACL of {user}", lambda: f"User:{user}" in principals(target, name))

    source.moldau("configs", "set", "--group", name, f"{ISOLATION}=read_committed", f"{RESET}=earliest")
    for user in "leaver", "first":
        await_survey(user)
    assert (setting(ISOLATION), setting(RESET)) == ("read_committed", "earliest")
    target.moldau("acls", "remove", *acl("leaver"))
    target.moldau("configs", "set", "--group", name, f"{ISOLATION}=read_uncommitted")
    target.moldau("configs", "reset", "--group", name, RESET)
    for user in "second", "third":
        await_survey(user)
    assert "User:leaver" not in principals(target, name)
    assert (setting(ISOLATION), setting(RESET)) == ("read_uncommitted", "latest")
    findings = json.loads(mirror.command("check", "--output", "json", check=False).stdout)["findings"]
    different = {(finding["kind"], finding["name"]) for finding in findings if finding["severity"] == "different"}
    assert {("acl", "User:leaver"), ("group_setting", name)} <= different, findings

    source.moldau("acls", "remove", *acl("leaver"))
    source.moldau("configs", "set", "--group", name, f"{RESET}=by_duration:PT1H")
    for user in "fourth", "leaver":
        await_survey(user)
    assert (setting(ISOLATION), setting(RESET)) == ("read_uncommitted", "by_duration:PT1H")


def test_a_copy_is_deleted_only_outside_the_selection(target, mirror):
    refused = target.moldau("topics", "delete", mirror.name, check=False)
    assert refused.returncode == 1 and f"`moldau mirror alter {mirror.name}" in refused.stderr, refused
    mirror.command("alter", "--exclude-topics", mirror.name)
    target.moldau("topics", "delete", mirror.name)
    assert mirror.describe()["topics"] == []


def test_promotions_undo_no_revocation_and_a_promoted_topic_is_not_copied_again(source, target, mirror):
    first, second = mirror.name, f"{mirror.name}-2"
    quota = "--user", first

    def acl(user, operation):
        return "--allow-principal", f"User:{user}", "--operation", operation, "--topic", first

    def differences():
        findings = json.loads(mirror.command("check", "--output", "json", check=False).stdout)["findings"]
        return {(f["kind"], f["name"]) for f in findings if "is not copied again" in f["message"]}

    source.create_topic(second)
    for user, operation in ("reader", "Read"), ("owner", "All"), ("writer", "Write"), ("stayer", "All"):
        source.moldau("acls", "add", *acl(user, operation))
    source.moldau("quotas", "set", *quota, "producer_byte_rate=123456")
    mirror.command("alter", "--copy-access")
    for user in "first", "second":      # the second survey begins after the first has stored all
        source.moldau("acls", "add", *acl(user, "Read"))
        wait_for(f"the ACL of {user}", lambda user=user: f"User:{user}" in principals(target, first))
    for user in "reader", "owner":
        target.moldau("acls", "remove", *acl(user, "Read"))
    assert differences() == {("acl", "User:reader"), ("acl", "User:owner")}
    mirror.command("promote", first, "--force")
    assert principals(target, first) == {"User:first", "User:second", "User:writer", "User:stayer"}
    kept = target.json("acls", "list", "--principal", "User:stayer")
    assert {entry["operation"] for entry in kept} == {"Read", "All"}
    assert "123456" in target.moldau("quotas", "list").stdout

    target.moldau("acls", "remove", *acl("writer", "Write"))
    target.moldau("quotas", "set", *quota, "producer_byte_rate=654321")
    mirror.command("promote", second, "--force")
    assert principals(target, first) == {"User:first", "User:second", "User:stayer"}
    assert "654321" in target.moldau("quotas", "list").stdout

    refused = target.moldau("topics", "delete", first, check=False)
    assert refused.returncode == 1 and f"`moldau mirror alter {mirror.name}" in refused.stderr, refused
    mirror.command("alter", "--exclude-topics", first)
    target.moldau("topics", "delete", first)
    assert [topic["name"] for topic in mirror.describe()["topics"]] == [second]


def test_more_acls_are_copied_than_one_request_may_create(source, target, mirror):
    mirror.command("pause")
    with Connection(source.address("ADMIN")).login("admin", USERS["admin"]) as admin:
        for half in range(2):
            admin.call("CreateAcls", 3, creations=[
                {"resource_type": 2, "resource_name": mirror.name, "resource_pattern_type": 3, "host": "*",
                 "principal": f"User:u{half}-{i}", "operation": 3, "permission_type": 3} for i in range(5001)])
    mirror.command("resume")
    wait_for("all ACLs", lambda: len(principals(target, mirror.name)) == 10002, 60)


@pytest.mark.parametrize("pattern", ["prefix", "*"])
def test_an_acl_of_several_topics_that_the_source_revokes_after_a_first_promotion_is_reported(source, target, mirror,
                                                                                              pattern):
    def find():
        findings = json.loads(mirror.command("verify", "--output", "json", check=False).stdout)["findings"]
        return [(f["severity"], f["message"]) for f in findings if f["name"] == "User:contractor"]

    acl = "--allow-principal", "User:contractor", "--operation", "Read", "--topic", \
        f"{mirror.name}*" if pattern == "prefix" else "*"
    later = f"{mirror.name}-later"
    source.create_topic(later)
    source.moldau("acls", "add", *acl)
    mirror.command("alter", "--copy-access")
    mirror.wait_copied(later, 0)
    mirror.command("promote", mirror.name, "--accept", "acl:User:unrelated", "--accept", "quota")
    assert find() == []
    source.moldau("acls", "remove", *acl, "--yes")
    (severity, message), = find()
    assert severity == "different" and f"exists only in this cluster, and applies to {later}." in message
    target.moldau("acls", "remove", *acl, "--yes")
    assert find() == []


def grant(user, operation, *resource):
    return "--allow-principal", f"User:{user}", "--operation", operation, *resource


def find_surplus_acls(mirror):
    """Of the principals that begin with the mirror's name, since the tests share the clusters."""
    findings = json.loads(mirror.command("verify", "--output", "json", check=False).stdout)["findings"]
    prefix = f"User:{mirror.name}-"
    return {f["name"].removeprefix(prefix) for f in findings if f["name"].startswith(prefix) and
            f["severity"] == "different" and "exists only in this cluster" in f["message"]}


def test_any_acl_that_the_source_revokes_after_a_first_promotion_is_reported(source, target, mirror):
    name, later = mirror.name, f"{mirror.name}-later"
    rights = {"group": ("Read", "--group", name), "prefix": ("Read", "--group", f"{name}*"),
              "wildcard": ("Read", "--group", "*"), "id": ("Write", "--transactional-id", name),
              "cluster": ("IdempotentWrite", "--cluster-resource")}
    acls = [grant(f"{name}-{user}", *right) for user, right in rights.items()]
    source.create_topic(later)
    for acl in acls:
        source.moldau("acls", "add", *acl)
    mirror.command("alter", "--copy-access")
    mirror.wait_copied(later, 0)
    mirror.command("promote", name, "--accept", "quota")
    assert find_surplus_acls(mirror) == set()
    for acl in acls:
        source.moldau("acls", "remove", *acl, "--yes")
    assert find_surplus_acls(mirror) == set(rights)
    refused = mirror.command("promote", check=False)
    assert refused.returncode == 1 and f"error: acl:User:{name}-id: Allow Write on Transactional" in refused.stderr
    for acl in acls:
        target.moldau("acls", "remove", *acl, "--yes")
    mirror.command("promote")


def test_an_acl_that_was_added_by_hand_is_reported_only_if_it_concerns_the_source(source, target, mirror):
    name = mirror.name

    def add(cluster, user, *right):
        cluster.moldau("acls", "add", *grant(f"{name}-{user}", *right))

    source.moldau("produce", name, stdin="one\n")
    source.moldau("consume", name, "--group", f"{name}-billing", "--from-beginning", "--count", "1")
    source.moldau("users", "set", f"{name}-operator", stdin="a-password")
    for user in "app", "tester", "writer", "reader":
        add(source, user, "Read", "--topic", name)
    add(source, "app", "All", "--group", f"{name}*")
    add(source, "app", "Write", "--transactional-id", name)
    for user, *right in (
        ("app", "Read", "--group", f"{name}-billing"),      # which follows from the source's prefix
        ("app", "Write", "--transactional-id", name),
        ("tester", "Read", "--group", f"{name}-test"),
        ("operator", "Write", "--cluster-resource"),
        ("team", "Read", "--group", "*"),
        ("team", "Read", "--group", "team*"),
        ("team", "Write", "--transactional-id", "team"),
        ("team", "Alter", "--cluster-resource"),
    ):
        add(target, user, *right)
    assert find_surplus_acls(mirror) == set()
    revoked = {"gone": ("Read", "--group", f"{name}-billing"), "gone-prefix": ("Read", "--group", f"{name}-b*"),
               "gone-id": ("Write", "--transactional-id", name), "writer": ("Write", "--transactional-id", "other"),
               "reader": ("Read", "--group", "*"), "operator": ("Alter", "--cluster-resource")}
    for user, right in revoked.items():
        add(target, user, *right)
    assert find_surplus_acls(mirror) == set(revoked)
    mirror.command("promote", "--force")
    assert find_surplus_acls(mirror) == set()
