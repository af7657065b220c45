"""Warnings of `moldau health`, and the outages that only it can see. Tests of other faults assert their own codes."""
import json
import socket
import tarfile
import time

from confluent_kafka import Consumer, Producer, TopicPartition

from harness import health
from harness.cluster import BUILD, free_port, run, wait_for
from harness.control_plane import with_clock_ahead
from harness.isolated import isolated, sh
from harness.logins import command_options, librdkafka
from harness.replicated import ReplicatedCluster
from harness.secured import Authority

DAY_S = 86400


def test_a_stalled_group_and_many_connections_are_warnings(replicated):
    cluster = replicated(brokers=1, settings={"group.stall.warning.ms": 1000})
    broker = cluster.brokers[1]
    cluster.create_topic("t")
    cluster.moldau("produce", "t", stdin="x\n" * 10)
    settings = {**librdkafka(cluster.bootstrap), "enable.auto.commit": False}
    idle, stuck = (Consumer({**settings, "group.id": name}) for name in ("idle", "stuck"))
    for consumer in idle, stuck:
        consumer.commit(offsets=[TopicPartition("t", 0, 1)], asynchronous=False)
    stuck.subscribe(["t"])
    wait_for("the group has a member", lambda: stuck.poll(0.1))
    problem = health.wait_for_problem(cluster, "group_stalled")
    assert (problem["name"], problem["severity"]) == ("stuck", "warning") and "a lag of 9" in problem["message"]
    assert 0 <= time.time() - problem["since_ms"] / 1000 < 600
    found = health.report(cluster)
    assert found["healthy"] and [p["name"] for p in found["details"] if p["code"] == "group_stalled"] == ["stuck"]
    assert broker.metrics()['moldau_problems{code="group_stalled",severity="warning"}'] == 1
    stuck.commit(offsets=[TopicPartition("t", 0, 5)], asynchronous=False)
    stuck.close()
    idle.close()

    cluster.moldau("configs", "set", "--broker-defaults", "max.connections=100")
    connections = [socket.create_connection((broker.host, broker.port)) for _ in range(86)]
    assert "of 100 connections" in health.wait_for_problem(cluster, "connections_near_limit")["message"]
    for connection in connections:
        connection.close()
    health.wait_until_gone(cluster, "connections_near_limit", "group_stalled")


@isolated
def test_a_port_behind_a_firewall_is_a_problem():
    cluster = ReplicatedCluster(brokers=2, plaintext=True)
    ports = {}
    for broker in cluster.brokers.values():
        ports[broker.id] = free_port()
        broker.settings.update({
            "listeners": f"PLAINTEXT://{broker.address},OUTER://{broker.host}:{ports[broker.id]},"
                         f"HIDDEN://{broker.host}:{free_port()}",
            "advertised.listeners": f"PLAINTEXT://{broker.address},OUTER://{broker.host}:{ports[broker.id]},"
                                    f"HIDDEN://{broker.host}:1",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,OUTER:PLAINTEXT,HIDDEN:PLAINTEXT"})
    cluster.start()
    wait_for("a healthy cluster", lambda: health.report(cluster)["healthy"])
    sh("nft add table inet wall", "nft 'add chain inet wall in { type filter hook input priority 0; }'",
       f"nft add rule inet wall in tcp dport {ports[2]} reject with tcp reset")
    found = health.report(cluster)
    assert found["problems"] == [
        f"broker 2 accepts no connections at OUTER://127.0.0.2:{ports[2]}, although other brokers do"]
    assert found["details"][0]["code"] == "listener_unreachable"
    sh(f"nft add rule inet wall in tcp dport {cluster.brokers[2].port} drop")
    assert health.wait_for_problem(cluster, "broker_unreachable")["number"] == 2
    sh("nft delete table inet wall")
    assert health.report(cluster)["healthy"]
    cluster.finish()


def test_certificates_and_their_authority_warn_before_they_expire(tmp_path):
    def issue(age_days, days):
        run(*with_clock_ahead(-age_days * DAY_S), "openssl", "req", "-x509", "-new", "-key", f"{tmp_path}/broker.key",
            "-subj", "/CN=broker", "-days", str(days), "-CA", ca.certificate, "-CAkey", ca.key, "-out", certificate,
            "-addext", "basicConstraints=CA:FALSE")
        (tmp_path / "new.pem").write_text((tmp_path / "broker.key").read_text() + certificate.read_text())
        (tmp_path / "new.pem").chmod(0o600)
        (tmp_path / "new.pem").rename(keystore)

    def reissue_authority(age_days, days):
        run(*with_clock_ahead(-age_days * DAY_S), "openssl", "req", "-x509", "-new", "-key", ca.key, "-subj", "/CN=ca",
            "-days", str(days), "-out", ca.certificate, "-addext", "keyUsage=critical,keyCertSign")
    ca, certificate = Authority(str(tmp_path)), tmp_path / "broker.crt"
    keystore = ca.issue("broker", "/CN=broker")
    cluster = ReplicatedCluster(brokers=1, plaintext=True, settings={
        "ssl.keystore.type": "PEM", "ssl.keystore.location": keystore, "ssl.client.auth": "requested",
        "ssl.truststore.type": "PEM", "ssl.truststore.location": ca.certificate})
    cluster.brokers[1].settings["listeners"] += f",SSL://127.0.0.1:{free_port()}"
    try:
        cluster.start()
        assert not health.codes(cluster) & {"certificate_expiring", "certificate_expired"}  # two days, all ahead
        issue(age_days=800, days=825)
        message = health.wait_for_problem(cluster, "certificate_expiring")["message"]
        assert "broker 1 for listener SSL expires soon: /CN=broker, on 20" in message
        assert health.report(cluster)["healthy"]
        issue(age_days=826, days=825)
        health.wait_for_problem(cluster, "certificate_expired")
        assert not health.report(cluster)["healthy"]
        issue(age_days=790, days=825)
        health.wait_until_gone(cluster, "certificate_expiring", "certificate_expired")
        reissue_authority(age_days=3640, days=3650)
        assert "the CA /CN=ca" in health.wait_for_problem(cluster, "certificate_expiring")["message"]
        cluster.finish()
    finally:
        cluster.kill_all()


def test_a_transaction_that_holds_a_partition_is_a_warning(replicated):
    """With its coordinator's timeout out of reach, as that of a hanging one is."""
    cluster = replicated(brokers=1)
    cluster.create_topic("t")
    producer = Producer({**librdkafka(cluster.bootstrap), "transactional.id": "slow",
                         "transaction.timeout.ms": 900000})
    producer.init_transactions(60)
    producer.begin_transaction()
    producer.produce("t", b"open")
    assert producer.flush(60) == 0
    cluster.brokers[1].stop()
    cluster.brokers[1].settings["transaction.max.timeout.ms"] = 1000
    cluster.start()
    assert "t-0 at offset 0" in health.wait_for_problem(cluster, "transaction_stuck")["message"]
    producer.commit_transaction(60)
    health.wait_until_gone(cluster, "transaction_stuck")


def test_a_bundle_has_what_a_report_needs_and_no_secret(replicated, tmp_path):
    cluster = replicated(brokers=2, settings={"ssl.keystore.password": "hunter2"})
    cluster.create_topic("orders", replicas=2)
    cluster.moldau("produce", "orders", stdin="confidential\n")
    cluster.brokers[2].kill()
    assert health.wait_for_problem(cluster, "broker_down")["advice"].startswith("Start it"), "nothing heals it"
    logs = tmp_path / "lo[g]s"
    logs.mkdir()
    (logs / "large.log").write_bytes(b"old\n" + b"x" * (4 << 20))
    (logs / "other.key").write_text("hunter2")

    def bundle(name, *options):
        result = json.loads(run(f"{BUILD}/moldau", "debug", "bundle", "--file", tmp_path / name, "--output", "json",
                                "--log", logs, "--log", cluster.brokers[1].log_path, *options))
        assert (tmp_path / name).stat().st_mode & 0o777 == 0o600
        with tarfile.open(tmp_path / name) as archive:
            files = {m.name.split("/")[1]: archive.extractfile(m).read() for m in archive if m.isfile()}
        assert sorted(files) == sorted(result["contents"])
        return files, result["missing"]
    files, missing = bundle("a.tar.gz", *command_options(cluster.brokers[1].address))
    assert missing == [] and "broker 2 is down" in json.loads(files["health.json"])["problems"]
    assert json.loads(files["version.json"])["version"] and b"orders" in files["topics.json"]
    assert b"kafka_server_brokertopicmetrics_messagesin_total" in files["broker-1-metrics.txt"]
    assert b"ssl.keystore.password" in files["broker-1-settings.json"] and b"serving" in files["log-2-broker-1.log"]
    assert files["log-1-large.log"] == b"x" * (4 << 20)
    assert not any(secret in text for text in files.values() for secret in (b"hunter2", b"confidential"))
    assert cluster.moldau("debug", "bundle", "--file", tmp_path / "a.tar.gz", check=False).returncode == 1
    files, missing = bundle("b.tar.gz", *command_options(cluster.brokers[2].address), "--timeout", "1", "--log", "none")
    assert missing == ["the cluster", "log-3-none"] and "log-2-broker-1.log" in files
