"""The command refuses ACLs, users and quotas that could never match, and can still remove those of other tools."""
import pytest

from harness import secured
from harness.authorization_table import USERS


@pytest.fixture(scope="module", name="cluster")
def cluster_fixture():
    yield from secured.serve()


def acls_of(cluster, principal):
    return {(a["resource_type"], a["name"], a["pattern_type"], a["operation"])
            for a in cluster.json("acls", "list", "--principal", principal)}


def test_a_final_star_is_a_prefix(cluster):
    line = ["--deny-principal", "User:star", "--operation", "Read", "--topic", "pii-*"]
    cluster.moldau("acls", "add", *line)
    assert acls_of(cluster, "User:star") == {("Topic", "pii-", "prefixed", "Read")}
    assert len(cluster.json("acls", "list", "--topic", "pii-*")) == 1
    assert "no ACL matches" not in cluster.moldau("acls", "remove", *line).stderr
    assert acls_of(cluster, "User:star") == set()


@pytest.mark.parametrize("line, reason", [
    (["acls", "add", "--deny-principal", "User:ok", "--deny-principal", "user:bob", "--consumer", "--topic", "a"],
     "begins with User:"),
    (["acls", "add", "--deny-principal", "User:ok", "--host", "app.example", "--consumer", "--topic", "a"],
     "host names"),
    (["users", "set", "User:bob"], "begins with User:"),
    (["quotas", "set", "--client-id", "etl-*", "producer_byte_rate=1000"], "exact name"),
])
def test_what_never_matches_is_refused(cluster, line, reason):
    result = cluster.moldau(*line, stdin="password\n", check=False)
    assert result.returncode == 2 and reason in result.stderr, result.stderr
    assert acls_of(cluster, "User:ok") == set()


def test_the_protocol_accepts_it_and_the_command_marks_and_removes_it(cluster):
    with cluster.connect("ADMIN").login("admin", USERS["admin"]) as c:
        response = c.call("CreateAcls", 3, creations=[{
            "resource_type": 2, "resource_name": "pii-*", "resource_pattern_type": 3, "principal": "User:old",
            "host": "*", "operation": 3, "permission_type": 2}])
    assert response["results"][0]["error_code"] == 0
    line = ["--deny-principal", "User:old", "--operation", "Read", "--topic", "pii-*"]
    cluster.moldau("acls", "add", *line)
    listed = cluster.json("acls", "list", "--principal", "User:old")
    assert {a["name"]: "problem" in a for a in listed} == {"pii-*": True, "pii-": False}
    assert "PROBLEM" in cluster.moldau("acls", "list").stdout
    cluster.moldau("acls", "remove", *line, "--resource-pattern-type", "literal")
    assert acls_of(cluster, "User:old") == {("Topic", "pii-", "prefixed", "Read")}
    assert "PROBLEM" not in cluster.moldau("acls", "list").stdout


@pytest.mark.parametrize("side, shared", [("--consumer", "--group"), ("--producer", "--transactional-id")])
def test_a_shared_resource_stays_until_the_last_topic_is_revoked(cluster, side, shared):
    line = ["--allow-principal", "User:billing", side, shared, "billing", "--topic"]
    cluster.moldau("acls", "add", *line, "orders", "--topic", "payments")
    assert "kept the ACLs" in cluster.moldau("acls", "remove", *line, "payments").stderr
    assert {acl[1] for acl in acls_of(cluster, "User:billing")} == {"orders", "billing"}
    cluster.moldau("acls", "remove", *line, "orders")
    assert acls_of(cluster, "User:billing") == set()
