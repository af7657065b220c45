"""Who a connection is, for how long, and who still gets into a full broker."""
import contextlib
import hashlib
import socket
import urllib.error
import urllib.request

import pytest

from harness import secured
from harness.authorization_table import error_codes
from harness.cluster import free_port, wait_for
from harness.secured import bearer
from harness.timing import scaled

FAILED, TOPIC_DENIED, GROUP_DENIED = 58, 29, 30
SHA_256, SHA_512 = 1, 2
TOPIC, CLUSTER = 2, 4
ALL, DELETE, DESCRIBE, DENY, ALLOW = 2, 6, 8, 2, 3
RULES = r"SAN:URI:spiffe:\/\/example.test\/(.*)/$1/,RULE:^CN=(.*?),OU=Services$/$1/,DEFAULT"
METRICS = [f"127.0.0.1:{free_port()}" for _ in range(2)]


@pytest.fixture(scope="module")
def cluster():
    yield from secured.serve(settings={
        "super.users": "User:admin;User:ANONYMOUS", "ssl.principal.mapping.rules": RULES,
        "metrics.listeners": ",".join(METRICS), "metrics.restricted": "true"})


def admin_call(cluster, api, version, **values):
    with cluster.connect("ADMIN").login("admin", "admin-secret") as c:
        response = c.call(api, version, **values)
    assert not error_codes(response), response


def is_open(connection):
    return connection.call("Metadata", 12, topics=[]) is not None


def test_a_certificate_without_a_subject_has_the_name_of_a_rule_or_none(cluster):
    def visible_topics(alt_names):
        with cluster.connect("TLS", cluster.ca.issue("job", "/", alt_names=f"critical,{alt_names}")) as c:
            response = c.call("Metadata", 12, topics=None)
        return response and [topic["name"] for topic in response["topics"]]
    cluster.grant("billing", "invoices")
    assert visible_topics("DNS:a.test,URI:spiffe://example.test/billing") == ["invoices"]
    assert visible_topics("URI:spiffe://example.test/other") == []
    assert visible_topics("URI:spiffe://other.test/billing") is None
    assert visible_topics("URI:spiffe://example.test/ANONYMOUS") is None


def test_no_login_is_anonymous(cluster):
    with cluster.connect("TLS", cluster.ca.issue("anonymous", "/OU=Services/CN=ANONYMOUS")) as c:
        assert not is_open(c)
    with cluster.connect("OAUTH") as c:
        assert c.authenticate("OAUTHBEARER", bearer(cluster.issuer.token("ANONYMOUS")))["error_code"] == FAILED
    cluster.moldau("users", "set", "ANONYMOUS", stdin="secret")
    with cluster.connect("SCRAM") as c:
        assert c.authenticate("PLAIN", b"\0ANONYMOUS\0secret")["error_code"] == FAILED


def test_a_session_outlasts_a_new_password_but_not_the_deletion_of_its_credential(cluster):
    def upsert(password, *mechanisms):
        admin_call(cluster, "AlterUserScramCredentials", 0, upsertions=[
            {"name": "app", "mechanism": m, "iterations": 4096, "salt": b"salt",
             "salted_password": hashlib.pbkdf2_hmac(f"sha{256 * m}", password, b"salt", 4096)} for m in mechanisms])
    upsert(b"first", SHA_256, SHA_512)
    with cluster.connect("SCRAM").login("app", "first") as c:
        upsert(b"second", SHA_256, SHA_512)
        assert is_open(c)
        admin_call(cluster, "AlterUserScramCredentials", 0, deletions=[{"name": "app", "mechanism": SHA_512}])
        upsert(b"third", SHA_512)
        assert not is_open(c)
    with cluster.connect("SCRAM").login("app", "third") as c:
        assert is_open(c)


@pytest.mark.parametrize("version", [5, 6])
def test_deleting_a_topic_needs_the_cluster_or_both_delete_and_describe(cluster, version):
    def delete(user, name):
        cluster.create_topic(name)
        with cluster.connect("ADMIN").login(user, f"{user}-secret") as c:
            names = {"topic_names": [name]} if version < 6 else {"topics": [{"name": name}]}
            return error_codes(c.call("DeleteTopics", version, timeout_ms=10000, **names))
    admin_call(cluster, "CreateAcls", 3, creations=[
        {"resource_type": kind, "resource_name": name, "principal": f"User:{user}", "host": "*",
         "operation": operation, "permission_type": permission}
        for permission, user, operation, kind, name in [
            (ALLOW, "half", ALL, CLUSTER, "kafka-cluster"), (ALLOW, "nobody", DELETE, TOPIC, "*"),
            (DENY, "nobody", DESCRIBE, TOPIC, f"hidden{version}")]])
    assert delete("half", f"old{version}") == delete("nobody", f"plain{version}") == set()
    assert delete("nobody", f"hidden{version}") == {TOPIC_DENIED}


def test_group_settings_have_iam_actions(cluster):
    def alter(key, actions):
        cluster.put_access_key(key, "secret", [(True, actions, ["*"])])
        token = bearer(secured.iam_token(key, "secret"))

        def attempt():
            with cluster.connect("IAM") as c:
                return c.authenticate("OAUTHBEARER", token)["error_code"] == 0 and c.call(
                    "IncrementalAlterConfigs", 1, resources=[{"resource_type": 32, "resource_name": "g", "configs": [
                        {"name": "consumer.session.timeout.ms", "value": "50000"}]}])
        return error_codes(wait_for("the key logs in", attempt))
    assert alter("ROOT", ["*"]) == set()
    assert alter("CONSUMER", ["kafka-cluster:Connect", "kafka-cluster:*Group"]) == {GROUP_DENIED}


def test_the_restricted_metrics_address_refuses_strangers(cluster):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    assert cluster.serving() and b"moldau_" in opener.open(f"http://{METRICS[1]}/metrics", timeout=scaled(30)).read()
    for query in ("", "?token=", "?token=" + "0" * 64):
        with pytest.raises(urllib.error.HTTPError, match="403"):
            opener.open(f"http://{METRICS[0]}/metrics{query}", timeout=scaled(30))


def test_the_commands_print_names_as_text(cluster):
    name, shown = "a\x1b[2J\r\n\u009b\u202eé", r"a\x1b[2J\x0d\x0a\xc2\x9b\xe2\x80\xaeé"
    cluster.create_topic("text")
    with cluster.connect("ADMIN").login("admin", "admin-secret") as c:
        wait_for("a coordinator", lambda: not error_codes(c.call("FindCoordinator", 3, key=name)), 60)
        wait_for("a commit", lambda: not error_codes(c.call(
            "OffsetCommit", 8, group_id=name, topics=[{"name": "text", "partitions": [{"committed_offset": 0}]}])))
    cluster.moldau("users", "set", name, stdin="secret")
    cluster.moldau("acls", "add", "--allow-principal", f"User:{name}", "--group", name, "--operation", "Read")
    for command in (["groups", "list"], ["users", "list"], ["acls", "list"], ["groups", "delete", name]):
        assert shown in cluster.moldau(*command).stdout, command
    assert shown in cluster.moldau("groups", "delete", name, check=False).stderr


def test_each_change_and_refusal_is_one_audit_line(cluster):
    def lines():
        return [line.split('detail="')[1].rstrip('"') for line in cluster.log().splitlines() if 'msg="audit"' in line]
    topic = {"name": "audited", "num_partitions": 1, "replication_factor": 1}
    offsets = [{"name": "audited", "partitions": [{"committed_offset": 7}]}]
    admin_call(cluster, "CreateTopics", 7, topics=[{**topic, "name": "dry"}], validate_only=True)
    admin_call(cluster, "CreateTopics", 7, topics=[topic], timeout_ms=30000)
    admin_call(cluster, "IncrementalAlterConfigs", 1, resources=[
        {"resource_type": TOPIC, "resource_name": "audited", "configs": [{"name": "retention.ms", "value": "5000"}]}])
    admin_call(cluster, "AlterClientQuotas", 1, entries=[{
        "entity": [{"entity_type": "user", "entity_name": "a b\nresult=OK"}],
        "ops": [{"key": "producer_byte_rate", "value": 1000.0}]}])
    cluster.moldau("acls", "add", "--deny-principal", "User:half", "--topic", "audited", "--operation", "All")
    with cluster.connect("ADMIN").login("admin", "admin-secret") as c:
        wait_for("a coordinator", lambda: not error_codes(c.call("FindCoordinator", 3, key="reset")), 60)
        wait_for("a commit", lambda: not error_codes(c.call("OffsetCommit", 8, group_id="reset", topics=offsets)))
        for version in (7, 8):
            c.call("OffsetCommit", version, group_id="joined", generation_id_or_member_epoch=1, topics=offsets)
        ids = [{"name": None, "topic_id": c.call("Metadata", 12, topics=[topic])["topics"][0]["topic_id"]}]
        c.call("OffsetCommit", 10, group_id="reset", topics=[{**ids[0], "partitions": [{"committed_offset": 5}]}])
        c.call("DeleteTopics", 6, topics=[{"name": None, "topic_id": bytes([255] * 16)}])
        with cluster.connect("ADMIN").login("half", "half-secret") as stranger:
            stranger.call("ListOffsets", 7, topics=[{"name": "audited", "partitions": [{}]}])
        c.send("DeleteTopics", 6, {"topics": ids, "timeout_ms": 30000})  # and leaves before the response
    wait_for("the deletion", lambda: any("DeleteTopics resource=Topic:audited" in line for line in lines()))
    admin = "principal=User:admin address=127.0.0.1 action="
    for expected in (
        admin + "CreateTopics resource=Topic:audited detail=partitions=1 result=OK",
        admin + "IncrementalAlterConfigs resource=Topic:audited detail=retention.ms=5000 result=OK",
        admin + "AlterClientQuotas resource=Quota:user=a%20b%0Aresult=OK detail=producer_byte_rate=1000 result=OK",
        admin + "CreateAcls resource=Topic:audited detail=Deny,All,host=*,for=User:half result=OK",
        admin + "OffsetCommit resource=Group:reset detail=audited/0=7 result=OK clientId=",
        admin + "OffsetCommit resource=Group:reset detail=audited/0=5 result=OK",
        admin + "DeleteTopics resource=Topic:id=_____________________w result=UNKNOWN_TOPIC_ID",
        "principal=User:half address=127.0.0.1 action=ListOffsets resource=Topic:audited result=TOPIC_AUTHORIZATION",
    ):
        assert sum(line.startswith(expected) for line in lines()) == 1, (expected, lines())
    assert not any("Topic:dry" in line or "Group:joined" in line for line in lines())


def test_brokers_get_in_while_clients_fill_every_listener():
    for own in secured.serve(brokers=2):
        own.create_topic("orders", partitions=2, replicas=2)
        own.moldau("configs", "set", "--broker", "1", "max.connections=10")
        full, other = own.brokers[1], own.brokers[2]
        other.stop()
        with contextlib.ExitStack() as held:
            for listener in ("SCRAM", "REPLICATION") * 30:
                held.enter_context(socket.create_connection((full.host, own.ports[listener]), 30))
            wait_for("the broker is full", lambda full=full: "max.connections is reached" in full.log())
            with own.connect("REPLICATION") as c:
                assert c.call("SaslHandshake", 1, mechanism="PLAIN") is None
            other.start()
            wait_for("broker 2 is in sync", lambda own=own, other=other: all(
                len(p["isr"]) == 2 for p in own.partitions("orders", other)), 60)
