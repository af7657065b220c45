"""Clusters that others run, attached to the console."""

import contextlib
import gzip
import json
import os
import socket
import struct
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness.browser import Browser
from harness.cluster import free_port, run, wait_for
from harness.console import Page, running
from harness.control_plane import ControlPlane, create_request, refusal
from harness.groups import commit
from harness.isolated import isolated
from harness.kafka_schema import Connection
from harness.old_kafka import API_VERSIONS, FETCH, LIST_GROUPS, read_frame, relay_as_kafka_2_8
from harness.replicated import ReplicatedCluster
from harness.secured import SecuredCluster
from harness.txnwire import crc32c

PATH = "/moldau/v1/attached-clusters"
PASSWORD, STORE_PASSWORD, KEY_SECRET = "canary-pässword", "canary-store", "canary/key"


def attach(plane, name, settings, **variables):
    Path("client.properties").write_text("".join(f"{k}={v}\n" for k, v in settings.items()), encoding="utf-8")
    result = plane.clusters("attach", name, "--command-config", "client.properties", "--output", "json", **variables)
    os.unlink("client.properties")
    return result


def attached_names(plane):
    return [entry["name"] for entry in json.loads(plane.clusters("list-attached", "--output", "json").stdout)]


def signed_in(plane, key=None):
    page = Page()
    key = key or {"accessKeyId": plane.env["AWS_ACCESS_KEY_ID"], "secretAccessKey": plane.env["AWS_SECRET_ACCESS_KEY"]}
    assert page.sign_in(accessKeyId=key["accessKeyId"], secretAccessKey=key["secretAccessKey"]) == 200
    return page


def list_topics(page, cluster):
    """The names, or the text of the failure."""
    page.kafka("TopicSummary", {"topics": None}, cluster)
    return page.body.get("failure") or [topic["name"] for topic in page.body["topics"] if not topic["internal"]]


def sasl_settings(cluster, listener, mechanism, user, password):
    return {
        "bootstrap.servers": cluster.address(listener),
        "security.protocol": "SASL_SSL",
        "ssl.truststore.location": cluster.ca.certificate,
        "sasl.mechanism": mechanism,
        "sasl.username": user,
        "sasl.password": password,
    }


def use_topics_records_and_groups(browser, name, bootstrap):
    browser.open("/")
    browser.click(name)
    browser.see(bootstrap, "tbody")
    assert "Metrics" not in browser.text("main")
    browser.click("Topics")
    browser.click("Create topic")
    browser.submit("Create", name="orders", partitions="1")
    for value in "first", "second":
        browser.click("Produce record")
        browser.submit("Produce", value=value)
        browser.see(value, ".record-value")
    commit(bootstrap, "billing", "orders", {0: 1})
    browser.open(f"/clusters/{name}/groups")
    wait_for("the group's lag", lambda: [(row[0], row[-1]) for row in browser.rows()] == [("billing", "1")], 60)
    browser.click("billing")
    browser.see("classic protocol")


def add_and_remove_an_acl(browser, name):
    browser.open(f"/clusters/{name}/access")
    browser.click("Add ACL")
    browser.submit("Add", principal="User:alice", operation="Read", resource="orders")
    browser.see("Read\tTopic orders")
    browser.click("Remove")
    browser.submit("Remove")
    browser.see("No ACLs")


@isolated
def test_a_cluster_with_the_versions_of_kafka_2_8_in_the_browser():
    listener = socket.create_server(("127.0.0.1", 0))
    address = f"127.0.0.1:{listener.getsockname()[1]}"
    settings = {
        "advertised.listeners": f"PLAINTEXT://{address}",
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:ANONYMOUS",
        "offsets.topic.num.partitions": 1,
    }
    cluster = ReplicatedCluster(brokers=1, settings=settings, plaintext=True)
    threading.Thread(target=relay_as_kafka_2_8, args=(listener, cluster.brokers[1]), daemon=True).start()
    with running(cluster), ControlPlane() as plane, Browser(plane) as browser:
        assert attach(plane, "legacy", {"bootstrap.servers": f"127.0.0.1:{free_port()},{address}"}).returncode == 0
        browser.sign_in()
        use_topics_records_and_groups(browser, "legacy", address)
        add_and_remove_an_acl(browser, "legacy")
        cluster.moldau("users", "set", "app", stdin="former")
        browser.click("Add user")
        browser.submit("Add", harm="its present password stops working", user="app", password="new")
        browser.see("Its connections stay open", ".toast")
        assert [row["iterations"] for row in json.loads(cluster.moldau("users", "list", "--output", "json").stdout)
                ] == [8192, 8192]
        with Connection(cluster.brokers[1].address) as connection:
            connection.call("CreateAcls", 3, creations=[
                {"resource_type": 2, "resource_name": "pii-*", "resource_pattern_type": 3, "principal": "User:bob",
                 "host": "*", "operation": 3, "permission_type": 2}])
        browser.see("One ACL has no effect")
        browser.see("Never matches\tTopic pii-*")
        browser.see("this * is an ordinary character")
        browser.click("Overview")
        browser.click("Detach")
        browser.submit("Detach")
        browser.see("Create your first cluster")
        assert attached_names(plane) == []
        assert len(cluster.partitions("orders")) == 1


def attach_by_each_kind_of_login(plane, cluster):
    """Returns what the commands printed. The files that the settings name are gone afterwards."""
    cluster.moldau("users", "set", "admin", "--mechanism", "SCRAM-SHA-512", stdin=PASSWORD)
    cluster.put_access_key("AKIDCONSOLE", KEY_SECRET, [(True, ["kafka-cluster:*"], ["*"])])
    identity = cluster.ca.issue("console", "/OU=Services/CN=admin")
    run("openssl", "pkcs12", "-export", "-in", identity, "-out", "key.p12", "-passout", f"pass:{STORE_PASSWORD}")
    Path("token").write_text(cluster.issuer.token("admin"))
    logins = {
        "certificate": {
            "bootstrap.servers": cluster.address("TLS"),
            "security.protocol": "SSL",
            "ssl.ca.location": cluster.ca.certificate,
            "ssl.keystore.location": "key.p12",
            "ssl.keystore.password": STORE_PASSWORD,
        },
        "iam": sasl_settings(cluster, "IAM", "AWS_MSK_IAM", "AKIDCONSOLE", KEY_SECRET),
        "oauth": {
            **sasl_settings(cluster, "OAUTH", "OAUTHBEARER", "", ""),
            "sasl.oauthbearer.token.endpoint.url": "file:token",
        },
        "scram": sasl_settings(cluster, "SCRAM", "SCRAM-SHA-512", "admin", PASSWORD),
        "wrong": sasl_settings(cluster, "SCRAM", "SCRAM-SHA-512", "admin", "canary-wrong"),
        "untrusted": {"bootstrap.servers": cluster.address("TLS"), "security.protocol": "SSL"},
    }
    results = [attach(plane, name, settings) for name, settings in logins.items()]
    assert [result.returncode for result in results] == [0] * len(logins), results
    os.unlink("key.p12")
    os.unlink("token")
    return "".join(result.stdout + result.stderr for result in results)


def check_permissions(plane):
    def allow(name, *actions, resource="*"):
        return plane.create_key(name, [{"Effect": "Allow", "Action": actions, "Resource": resource}])

    def request(name):
        return {"name": name, "bootstrapServers": "127.0.0.1:1"}

    operator = allow("operator", "kafka:*")
    attacher = allow("attacher", "moldau:*tachCluster", resource="arn:aws:kafka:*:*:cluster/team-*/*")
    assert plane.request("POST", PATH, request("team-a"), operator)[0] == 403
    assert plane.request("DELETE", f"{PATH}/scram", key=operator)[0] == 403
    assert plane.request("GET", PATH, key=operator)[0] == 200
    assert "kafka-cluster:Connect" in list_topics(signed_in(plane, operator), "scram")
    assert [plane.request("POST", PATH, request(name), attacher)[0] for name in ("team-a", "other")] == [200, 403]
    assert [plane.request("DELETE", f"{PATH}/{name}", key=attacher)[0] for name in ("team-a", "scram")] == [200, 403]
    reader = allow(
        "reader",
        "kafka-cluster:Connect",
        "kafka-cluster:DescribeTopic",
        resource=["arn:aws:kafka:*:*:cluster/scram/attached", "arn:aws:kafka:*:*:topic/scram/attached/public-*"],
    )
    assert list_topics(signed_in(plane, reader), "scram") == ["public-a"]


def check_bad_input(plane, cluster):
    before, good = attached_names(plane), {"name": "new", "bootstrapServers": "127.0.0.1:1"}
    for change in (
        {"name": "../x"},
        {"name": "_dev"},
        {"bootstrapServers": "unix:/run/x"},
        {"bootstrapServers": ","},
        {"tls": {"trustedCertificates": cluster.ca.certificate}},
        {"tls": {"truststore": cluster.ca.certificate}},
        {"tls": {"privateKey": "canary"}},
        {"sasl": {"mechanism": "PLAIN", "secret": "canary"}},
        {"sasl": {"mechanism": "MOLDAU-BROKER", "username": "1", "secret": "canary"}},
    ):
        status, response = plane.request("POST", PATH, good | change)
        assert status == 400 and "canary" not in json.dumps(response), (change, response)
    assert plane.request("POST", PATH, good | {"name": "scram"})[0] == 409
    assert refusal(plane.msk.create_cluster, **create_request("scram"))[0] == 409
    assert attach(plane, "new", {}).returncode == 2
    assert attach(plane, "new", sasl_settings(cluster, "IAM", "AWS_MSK_IAM", "", "")).returncode == 2
    assert [plane.clusters(verb, name).returncode for verb, name in (("delete", "scram"), ("detach", "new"))] == [1, 1]
    assert attached_names(plane) == before


def check_that_a_silent_cluster_delays_nothing(plane, page):
    """More calls wait for it than the console allows one cluster, and it is detached meanwhile."""
    body = {"cluster": "silent", "call": "CreateTopics", "request": {"topics": []}}

    def call():
        own = Page()
        own.headers = page.headers
        return own.send("POST", "/console/kafka", body), own.body["failure"]

    with ThreadPoolExecutor(129) as pool, socket.create_server(("127.0.0.1", 0), backlog=200) as silent:
        assert attach(plane, "silent", {"bootstrap.servers": f"127.0.0.1:{silent.getsockname()[1]}"}).returncode == 0
        calls = [pool.submit(call) for _ in range(129)]
        wait_for("a call has ended", lambda: any(call.done() for call in calls))
        assert sorted(list_topics(page, "scram")) == ["public-a", "secret"]
        assert plane.msk.list_clusters()["ClusterInfoList"] == []
        assert plane.clusters("detach", "silent").returncode == 0
    for status, failure in (call.result() for call in calls):
        assert (status, failure[-8:]) in ((200, "respond."), (503, "y again.")), failure
    assert "does not exist" in list_topics(page, "silent")


@isolated
def test_logins_permissions_restarts_and_failures():
    with running(SecuredCluster(brokers=2)) as cluster, ControlPlane() as plane:
        shown = attach_by_each_kind_of_login(plane, cluster)
        plane.stop()
        plane.start()
        page = signed_in(plane)
        for name in "public-a", "secret":
            cluster.create_topic(name)
        for name in "certificate", "iam", "oauth", "scram":
            wait_for(f"the topics by {name}", lambda n=name: sorted(list_topics(page, n)) == ["public-a", "secret"])
        for broker in cluster.brokers:
            assert page.kafka("ListGroups", {}, "scram", broker=broker) == 200 and page.body["groups"] == []
        assert page.kafka("ListGroups", {}, "scram", broker=9) == 200 and page.body["noResponse"]
        failures = list_topics(page, "wrong"), list_topics(page, "untrusted")
        assert "the login failed" in failures[0] and "TLS failed" in failures[1], failures
        check_permissions(plane)
        check_bad_input(plane, cluster)
        check_that_a_silent_cluster_delays_nothing(plane, page)

        events = json.dumps(plane.request("GET", "/moldau/v1/audit-events?maxResults=100")[1])
        assert "moldau:AttachCluster" in events and "moldau:DetachCluster" in events
        shown += events + "".join(failures) + json.dumps(plane.request("GET", PATH)[1]) + Path("log").read_text()
        shown += "".join(path.read_text() for path in Path("data").rglob("*.log") if "quorum" not in str(path))
        assert "canary" not in shown and "PRIVATE KEY" not in shown


def compact_length(n):
    n += 1
    groups = [n >> shift & 127 for shift in range(0, n.bit_length(), 7)]
    return bytes([*(group | 128 for group in groups[:-1]), groups[-1]])


def serve_fixed_responses(listener, responses):
    """Offers every version, and responds with the bytes that `responses` has for the request's key."""
    versions = struct.pack(">hi", 0, 64) + b"".join(struct.pack(">3h", key, 0, 20) for key in range(64))
    while True:
        with contextlib.suppress(OSError), listener.accept()[0] as client:
            while request := read_frame(client):
                key = int.from_bytes(request[:2], "big")
                response = request[4:8] + (versions if key == API_VERSIONS else responses[key])
                client.sendall(len(response).to_bytes(4, "big") + response)


def list_of_empty_groups(n):
    return bytes(7) + compact_length(n) + b"\1\1\1\1\0" * n + b"\0"


def fetch_of_oversized_batches(n):
    tail = struct.pack(">hiqqqhii", 1, 0, 0, 0, -1, -1, -1, 1) + gzip.compress(bytes(65 << 20), 1)
    batch = struct.pack(">qiibI", 0, len(tail) + 9, 0, 2, crc32c(tail)) + tail
    heads = (struct.pack(">ihqqqbi", index, 0, 1, 1, 0, 0, -1) for index in range(n))
    partitions = b"".join(head + compact_length(len(batch)) + batch + b"\0" for head in heads)
    return bytes(11) + b"\2\2t" + compact_length(n) + partitions + b"\0\0"


@isolated
def test_the_work_for_one_response_is_bounded():
    listener = socket.create_server(("127.0.0.1", 0))
    responses = {FETCH: fetch_of_oversized_batches(3), LIST_GROUPS: list_of_empty_groups(250_000)}
    threading.Thread(target=serve_fixed_responses, args=(listener, responses), daemon=True).start()
    with ControlPlane() as plane:
        assert attach(plane, "odd", {"bootstrap.servers": f"127.0.0.1:{listener.getsockname()[1]}"}).returncode == 0
        page = signed_in(plane)
        page.kafka("ListGroups", {}, "odd")
        assert "more than the console can show" in page.body.get("failure", "")
        responses[LIST_GROUPS] = list_of_empty_groups(1000)
        page.kafka("ListGroups", {}, "odd")
        assert len(page.body["groups"]) == 1000
        page.kafka("Fetch", {}, "odd")
        progress = [(partition["next"], "unreadable" in partition) for partition in page.body["partitions"]]
        assert progress == [(1, True), (0, False), (0, False)]
