"""`moldau top` and `moldau clients` with several workers, failures, odd names, and users who may see little."""

import contextlib
import json
import os
import pty
import re
import select
import signal
import socket
import ssl
import subprocess
import termios
import threading

import pytest

from harness import health, logins
from harness.authorization_table import batch
from harness.cluster import BUILD, children, wait_for
from harness.command.clients import PASSWORD, ask, options_of_user, report
from harness.kafka_schema import Connection, context_trusting
from harness.old_kafka import relay_as_kafka_2_8
from harness.sharewire import coordinator_call
from harness.timing import scaled

ESCAPE = "\x1b[2J\x1b]0;title\x07\0\u202e"


def write(connection, topic, value=b"x"):
    response = connection.call("Produce", 9, acks=1, timeout_ms=30000, topic_data=[
        {"name": topic, "partition_data": [{"index": 0, "records": batch(value)}]}])
    return response["responses"][0]["partition_responses"][0]["error_code"]


def add_user(cluster, name, *grants):
    cluster.moldau("users", "create", name, "--password-stdin", *grants, stdin=PASSWORD + "\n")
    return options_of_user(name)


def connect_without_login(cluster, client_id):
    address = cluster.brokers[1].address
    return Connection(address, context_trusting(logins.find(address).ca_file), client_id)


def log_in(cluster, user, client_id):
    connection = connect_without_login(cluster, client_id)
    connection.login_with_scram(user, PASSWORD)
    return connection


def test_the_workers_of_a_broker_are_added_up_and_one_may_fail(replicated):
    cluster = replicated(brokers=1, settings={"workers": 3, "process.hang.timeout.ms": 60000}, plaintext=True)
    cluster.create_topic("t")
    cluster.create_topic("unused")
    with contextlib.ExitStack() as stack:
        for _ in range(9):
            connection = stack.enter_context(Connection(cluster.bootstrap, client_id="app" + ESCAPE))
            connection.call("ApiVersions", 3, client_software_name="lib", client_software_version="1.2")
            wait_for("a write", lambda connection=connection: write(connection, "t") == 0)
        (client,) = ask(cluster, "clients", "--topic", "t")["clients"]
        assert [client[name] for name in ("client_id", "software", "software_version", "connections")] == [
            "app" + ESCAPE, "lib", "1.2", 9]
        assert ([use["topic"] for use in client["writes"]], client["reads"]) == (["t"], [])
        assert (client["produce_version"], client["fetch_version"]) == (9, None)
        for command in ("clients", "top"):
            text = report(cluster, command)
            assert r"app\x1b[2J\x1b]0;title\x07\x00" in text and text.replace("\n", "").isprintable()
    assert ask(cluster, "clients", "--topic", "unused")["clients"] == []
    assert cluster.moldau("clients", "--topic", "misspelled", check=False).returncode == 1
    wait_for("it has gone", lambda: ask(cluster, "clients", "--topic", "t")["clients"][0]["connections"] == 0)
    assert "app" not in report(cluster, "clients")
    cluster.brokers[1].kill_role("worker")
    wait_for("all workers report", lambda: cluster.moldau("top", check=False).returncode == 0)

    # The command may itself be handed to the stopped worker.
    stopped = max(pid for pid, line in children(cluster.brokers[1].process.pid).items() if "--role worker" in line)
    with contextlib.ExitStack() as stack:
        for _ in range(12):
            stack.enter_context(Connection(cluster.bootstrap)).call("Metadata", 1, topics=[])
        os.kill(stopped, signal.SIGSTOP)
        try:
            wait_for("the gap is told", lambda: "1 of the workers of broker 1 did not report" in cluster.moldau(
                "top", "--timeout", "4", check=False).stderr, 90)
        finally:
            os.kill(stopped, signal.SIGCONT)


def test_a_broker_that_hangs_or_is_down(replicated):
    cluster = replicated(settings={"broker.session.timeout.ms": 60000}, plaintext=True)
    cluster.brokers[3].freeze()

    def attempt():
        result = cluster.moldau("top", "--timeout", "2", "--output", "json", check=False)
        return result.stdout and result

    result = wait_for("a response of broker 1", attempt, 60)
    assert result.returncode == 1 and "the traffic of broker 3 is not known" in result.stderr
    assert json.loads(result.stdout)["brokers"][2] == {"id": 3, "state": "not known"}
    cluster.brokers[3].thaw()
    cluster.brokers[3].stop()
    wait_for("it is down", lambda: "3 (down)" in cluster.moldau("top", check=False).stdout)
    assert [broker["state"] for broker in ask(cluster, "top")["brokers"]] == ["known", "known", "down"]


def test_the_traffic_of_an_older_broker_is_not_known(replicated):
    listener = socket.create_server(("127.0.0.1", 0))
    address = f"127.0.0.1:{listener.getsockname()[1]}"
    cluster = replicated(brokers=1, settings={"advertised.listeners": f"PLAINTEXT://{address}"}, plaintext=True)
    threading.Thread(target=relay_as_kafka_2_8, args=(listener, cluster.brokers[1]), daemon=True).start()
    for command in (["top"], ["clients"], ["clients", "refusals"]):
        result = subprocess.run([f"{BUILD}/moldau", *command, "--bootstrap", address], capture_output=True, text=True,
                                timeout=scaled(60), check=False)
        assert result.returncode == 1 and "broker 1 is not known: it runs an older release" in result.stderr


def test_each_refusal_has_its_reason(replicated):
    cluster = replicated(brokers=1, settings={"workers": 2})
    broker = cluster.brokers[1]
    cluster.create_topic("small", configs={"max.message.bytes": 100})
    cluster.create_topic("compacted", configs={"cleanup.policy": "compact"})
    add_user(cluster, "app", "--produce", "small", "--produce", "compacted")
    cluster.moldau("acls", "add", "--deny-principal", "User:app", "--operation", "All", "--topic", "forbidden")
    with log_in(cluster, "app", "writer") as connection:
        wait_for("the size", lambda: write(connection, "small", b"x" * 50) == 10)
        wait_for("the key", lambda: write(connection, "compacted") == 87)
        wait_for("the Deny ACL", lambda: write(connection, "forbidden") and "A Deny ACL" in report(
            cluster, "clients", "refusals"))
        for topic in ("*", "a b;$(id)", "it's", ESCAPE, "x" * 300):
            assert write(connection, topic) == 29
    with pytest.raises(ConnectionError):
        log_in(cluster, "nobody", "stranger")
    with connect_without_login(cluster, "hasty") as connection:
        assert connection.call("Metadata", 1, topics=[]) is None
    with connect_without_login(cluster, "kerberos") as connection:
        assert connection.call("SaslHandshake", 1, mechanism="GSSAPI")["error_code"] == 33
    with pytest.raises(ssl.SSLError), socket.create_connection((broker.host, broker.port)) as plain:
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).wrap_socket(plain, server_hostname=broker.host)
    socket.create_connection((broker.host, broker.port)).close()     # a load balancer's check is no refusal
    with socket.create_connection((broker.host, broker.port)) as undecided:     # nor is a client's change of mind
        undecided.sendall(b"\x16\x03\x01")
    wait_for("the log has it", lambda: "closed the connection during the handshake" in broker.log())

    wait_for("the handshake", lambda: "TLS handshake" in report(cluster, "clients", "refusals"))
    refusals = [r for r in ask(cluster, "clients", "refusals")["refusals"] if r["client_id"] != "moldau"]

    def find(kind, text):
        (refusal,) = [r for r in refusals if r["kind"] == kind and text in r["summary"] + r["advice"]]
        return refusal

    assert find("size", "above the 100 bytes of max.message.bytes")["topic"] == "small"
    assert find("record", "INVALID_RECORD")["topic"] == "compacted"
    assert find("login", "Its login with SCRAM-SHA-512 failed")["principal"] == "User:nobody"
    assert find("login", "security.protocol to SASL_SSL")["client_id"] == "hasty"
    assert find("login", "sasl.mechanism to SCRAM-SHA-")["client_id"] == "kerberos"
    assert "unknown ca" in find("tls", "127.0.0.1")["summary"]
    assert "topic" not in find("acl", "whose name has 300 bytes")
    assert [r["command"] for r in refusals if "command" in r and r.get("topic") not in ("small", "compacted")] == [
        "moldau acls add --allow-principal User:app --operation Write --topic 'a b;$(id)'"]
    assert report(cluster, "clients", "refusals").replace("\n", "").isprintable()


def test_the_errors_of_every_process_are_listed_but_not_those_of_a_healthy_client(replicated):
    cluster = replicated(brokers=1, plaintext=True, settings={
        "offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1})
    cluster.create_topic("t")

    def call(group, api, version, **fields):
        return coordinator_call(lambda: [cluster.bootstrap], group, api, version, group_id=group, **fields)

    def join(group, session_timeout_ms):
        return call(group, "JoinGroup", 5, session_timeout_ms=session_timeout_ms, protocol_type="consumer",
                    protocols=[{"name": "range", "metadata": b""}])["error_code"]

    assert (join("healthy", 30000), join("hasty", 1)) == (79, 26)
    with Connection(cluster.bootstrap, client_id="app") as connection:
        wait_for("a write", lambda: write(connection, "t") == 0)
        assert write(connection, "typo") == 3
        connection.call("Metadata", 4, topics=[{"name": "later"}], allow_auto_topic_creation=False)
        connection.call("Fetch", 11, replica_id=-1, session_epoch=-1, topics=[{"topic": "t", "partitions": [
            {"partition": 0, "fetch_offset": 99, "partition_max_bytes": 1000}]}])
        connection.call("OffsetCommit", 7, group_id="healthy", generation_id_or_member_epoch=5, member_id="gone",
                        topics=[{"name": "t", "partitions": [{"partition_index": 0}]}])
        connection.call("CreateTopics", 5, timeout_ms=30000, topics=[
            {"name": "wide", "num_partitions": 1, "replication_factor": 3}])
        connection.call("FindCoordinator", 3, key="slow", key_type=1)
        wait_for("the timeout", lambda: connection.call(
            "InitProducerId", 1, transactional_id="slow", transaction_timeout_ms=3600000)["error_code"] == 50)
    cluster.create_topic("later")
    cluster.moldau("topics", "describe", "asked-by-the-command", check=False)

    refusals = ask(cluster, "clients", "refusals")["refusals"]
    assert {r["kind"] for r in refusals} == {"error"}
    assert {re.search(r"Its (\w+) request for (.*) got (\w+)", r["summary"]).groups() for r in refusals} == {
        ("JoinGroup", "group hasty", "INVALID_SESSION_TIMEOUT"),
        ("Produce", "topic typo", "UNKNOWN_TOPIC_OR_PARTITION"),
        ("Fetch", "topic t", "OFFSET_OUT_OF_RANGE"), ("OffsetCommit", "group healthy", "UNKNOWN_MEMBER_ID"),
        ("CreateTopics", "topic wide", "INVALID_REPLICATION_FACTOR"),
        ("InitProducerId", "transactional id slow", "INVALID_TRANSACTION_TIMEOUT")}
    assert [r["client_id"] for r in ask(cluster, "clients", "refusals", "--topic", "typo")["refusals"]] == ["app"]


def test_a_created_topic_is_no_refusal_although_its_settings_are_hidden(replicated):
    cluster = replicated(brokers=1)
    add_user(cluster, "app", "--produce", "shop.*")
    with log_in(cluster, "app", "connector") as connection:
        created, refused = connection.call("CreateTopics", 5, timeout_ms=30000, topics=[
            {"name": "shop.orders", "num_partitions": 1, "replication_factor": 1},
            {"name": "shop.wide", "num_partitions": 1, "replication_factor": 3}])["topics"]
    assert (created["error_code"], created["num_partitions"], refused["error_code"]) == (0, -1, 38)
    (refusal,) = ask(cluster, "clients", "refusals")["refusals"]
    assert "topic shop.wide got INVALID_REPLICATION_FACTOR" in refusal["summary"]


def test_health_counts_only_the_topics_that_the_user_may_describe_and_says_so(replicated):
    cluster = replicated(brokers=2)
    for topic in ("public", "secret"):
        cluster.create_topic(topic, partitions=2)
        cluster.wait_in_sync(topic)
    as_app, as_watcher = add_user(cluster, "app", "--produce", "public"), add_user(cluster, "watcher")
    as_nobody = add_user(cluster, "nobody")
    cluster.moldau("acls", "add", "--allow-principal", "User:watcher", "--operation", "Describe", "--cluster-resource")
    cluster.brokers[2].stop()
    wait_for("all are counted", lambda: health.report(cluster)["partitions"] == {
        "total": 4, "offline": 0, "under_replicated": 4})
    assert health.report(cluster, *as_app)["partitions"] == {
        "total": 2, "offline": 0, "under_replicated": 2, "partial": True}
    assert "under-replicated, of the topics that you may" in cluster.moldau("health", *as_app, check=False).stdout
    for user in as_watcher, as_nobody:
        found = health.report(cluster, *user)
        assert found["partitions"] == {"total": None, "offline": None, "under_replicated": None, "partial": True}
        assert [p["code"] for p in found["details"] if p["code"].startswith("broker_down")] == ["broker_down"]
        assert "partitions  unknown" in cluster.moldau("health", *user, check=False).stdout


def test_only_those_who_may_describe_a_resource_see_it(replicated):
    cluster = replicated(brokers=1, settings={"workers": 2})
    for topic in ("public", "secret"):
        cluster.create_topic(topic)
    add_user(cluster, "app", "--produce", "public", "--produce", "secret", "--consume", "public", "--group", "secret-a")
    as_viewer = add_user(cluster, "viewer", "--produce", "public")
    with log_in(cluster, "app", "writer") as connection:
        def has_rates(*options):
            for topic in ("public", "secret"):
                wait_for("a write", lambda topic=topic: write(connection, topic) == 0)
            top = ask(cluster, "top", *options)
            return top["topics"] and top

        assert write(connection, "secret-b") == 29
        for group in ("secret-a", "secret-c"):
            connection.call("OffsetCommit", 2, group_id=group, generation_id_or_member_epoch=-1, member_id="",
                            topics=[])
        top = wait_for("the rates", lambda: has_rates(*as_viewer))
        everything = json.dumps([ask(cluster, "clients"), ask(cluster, "clients", "refusals")])
        assert all(f'"{name}"' in everything for name in ("secret", "secret-a", "secret-b", "secret-c"))
        assert ([t["topic"] for t in top["topics"]], top["clients"], top["findings"]) == (["public"], None, [])
        assert top["brokers"][0]["leaders"] == 1
        assert top["brokers"][0]["bytes_in_per_second"] == top["topics"][0]["bytes_in_per_second"]
        refused = cluster.moldau("clients", *as_viewer, check=False)
        assert (refused.returncode, refused.stdout) == (1, "") and "Describe on the cluster" in refused.stderr

        cluster.moldau("acls", "add", "--allow-principal", "User:viewer", "--operation", "Describe",
                       "--cluster-resource")
        seen = json.dumps([ask(cluster, "clients", *as_viewer), ask(cluster, "clients", "refusals", *as_viewer),
                           wait_for("the rates", lambda: has_rates(*as_viewer))])
        assert '"writer"' in seen and "secret" not in seen
        assert cluster.moldau("clients", "refusals", "--topic", "secret-b", *as_viewer, check=False).returncode == 1


def test_top_in_a_terminal(replicated):
    cluster = replicated(brokers=1, plaintext=True)
    ours, theirs = pty.openpty()
    modes, shown = termios.tcgetattr(theirs), bytearray()

    def see(text):
        while text not in shown:
            assert select.select([ours], [], [], 60)[0], shown
            shown.extend(os.read(ours, 65536))
        shown.clear()

    for end in (lambda top: os.write(ours, b"q"), lambda top: top.send_signal(signal.SIGINT)):
        with subprocess.Popen([f"{BUILD}/moldau", "top", "--bootstrap", cluster.bootstrap], stdin=theirs,
                              stdout=theirs) as top:
            try:
                see(b"Sorted by bytes")
                os.write(ours, b"e")
                see(b"Sorted by errors")
                end(top)
                assert top.wait(60) == 0
            finally:
                top.kill()
        assert termios.tcgetattr(theirs) == modes
    os.close(ours)
    os.close(theirs)
