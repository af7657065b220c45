"""The agent publishes ACLs as changes to a snapshot, and now and then as a new snapshot. Neither may delay one."""
from pathlib import Path

import pytest

from harness.authorization_table import USERS
from harness.secured import serve

TOPIC, LITERAL, ANY, ALL, ALLOW = 2, 3, 1, 2, 3
TOPIC_AUTHORIZATION_FAILED = 29


@pytest.fixture(scope="module")
def cluster():
    for secured in serve():
        secured.create_topic("secret")
        yield secured


def grant(admin, topics):
    response = admin.call("CreateAcls", 2, creations=[
        {"resource_type": TOPIC, "resource_name": topic, "resource_pattern_type": LITERAL, "principal": "User:half",
         "host": "*", "operation": ALL, "permission_type": ALLOW} for topic in topics])
    assert [result["error_code"] for result in response["results"]] == [0] * len(topics)


def revoke_all(admin):
    response = admin.call("DeleteAcls", 2, filters=[
        {"resource_type_filter": TOPIC, "resource_name_filter": None, "pattern_type_filter": ANY,
         "principal_filter": None, "host_filter": None, "operation": ANY, "permission_type": ANY}])
    assert response["filter_results"][0]["error_code"] == 0


def look_at_secret(connection):
    response = connection.call("Metadata", 12, topics=[{"name": "secret"}], allow_auto_topic_creation=False)
    return response["topics"][0]["error_code"]


def read_snapshot_id(broker):
    return next(Path(broker.run_dir).rglob("security")).read_bytes()[:8]


@pytest.mark.parametrize(("rounds", "other_acls"), [(260, 0), (22, 100), (2, 2100)])
def test_a_grant_and_its_revocation_hold_as_soon_as_they_are_acknowledged(cluster, rounds, other_acls):
    first_snapshot = read_snapshot_id(cluster.brokers[1])
    admin = cluster.connect("ADMIN").login("admin", USERS["admin"])
    clients = [cluster.connect("ADMIN").login("half", USERS["half"]) for _ in range(4)]
    for _ in range(rounds):
        grant(admin, [*(f"other-{n}" for n in range(other_acls)), "secret"])
        assert set(map(look_at_secret, clients)) == {0}
        revoke_all(admin)
        assert set(map(look_at_secret, clients)) == {TOPIC_AUTHORIZATION_FAILED}
    assert read_snapshot_id(cluster.brokers[1]) != first_snapshot
    for connection in admin, *clients:
        connection.socket.close()
