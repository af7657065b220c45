"""Incidents of consumer groups, with real clients beside healthy applications: one command names cause and client.

The output that docs/recovery/troubleshooting.md shows for them is compared with the real one."""
import json
import os
import re
import shlex
import subprocess
import time
from pathlib import Path

from confluent_kafka import TopicPartition

from harness import health
from harness.applications import BROKER_SETTINGS, INCIDENTS, POISON_OFFSET, SHORT_SESSION, TOPICS, Applications
from harness.browser import Browser
from harness.cluster import BUILD, wait_for
from harness.console import Page
from harness.control_plane import ControlPlane
from harness.groups import describe, run_as_printed
from harness.isolated import isolated
from harness.logins import command_options, command_variables
from harness.sharewire import ACCEPT, RENEW, Member, configure
from harness.tiered.tiered_cluster import TieredCluster
from harness.timing import scaled

MANUAL = Path(__file__).resolve().parents[3] / "docs/recovery/troubleshooting.md"
TIMEOUT_S = 180


def without_figures(line):
    line = re.sub(r"[0-9a-f]{8}-[0-9a-f-]{27}", "ID", line)
    line = re.sub(r"\d+ (ms|seconds|minutes|hours|days)\b|\d+(\.\d+)? ?[kKMG]i?B\b", "0", line)
    return " ".join(re.sub(r"\d+", "0", line).replace("a second", "a minute").split())


def expect_manual(cluster, command):
    """Every line that the manual shows after this command must be in its output, apart from the figures."""
    blocks = re.findall(rf"^```text\n\$ {re.escape(command)}\n(.*?)^```$", MANUAL.read_text(), re.MULTILINE | re.DOTALL)
    output = []

    def is_shown():
        time.sleep(0.3)
        variables = {**os.environ, **command_variables(cluster.serving()[0].address)}
        output[:] = run_as_printed(command.split()[1:], check=False, env=variables).splitlines()
        lines = {"", *map(without_figures, output)}
        return any(set(map(without_figures, block.splitlines())) <= lines for block in blocks)
    try:
        wait_for(f"{command} prints what the manual shows", is_shown, 90)
    finally:
        print(command, *output, sep="\n")


def codes(cluster, group):
    """None while it is not known."""
    findings = describe(cluster, group).get(group, {}).get("findings")
    return None if findings is None else [finding["code"] for finding in findings]


def test_five_incidents_beside_healthy_applications(replicated):
    cluster = replicated(settings=BROKER_SETTINGS)
    for name, partitions in TOPICS.items():
        cluster.create_topic(name, partitions)
    with Applications(cluster.bootstrap) as applications:
        applications.start_traffic()
        healthy = applications.start_healthy()
        transaction = applications.start_incidents()
        unnamed = dict(INCIDENTS)

        def are_all_named():
            time.sleep(0.5)
            output = cluster.moldau("health", check=False).stdout
            assert not [group for group in healthy if f"group {group} " in output], output
            for group, (code, text) in list(unnamed.items()):
                if re.search(rf"^- warning: group {group} .*\n  .*{text}.*\n  .*\({code},", output, re.MULTILINE):
                    del unnamed[group]
            return not unnamed
        try:
            wait_for("moldau health names every cause", are_all_named, TIMEOUT_S)
        finally:
            print(unnamed, cluster.moldau("groups", "describe", check=False).stdout)

        groups = describe(cluster)
        assert [groups[name]["findings"] for name in healthy] == [[], [], []]
        assert [p["status"] for name in ("audit", "nightly") for p in groups[name]["offsets"]] == [
            "keeping_up", "no_consumer"]
        assert groups["audit"]["offsets"][0]["lag"] == 7
        assert [p["status"] == "stuck" for p in groups["billing"]["offsets"]] == [False, True, False]
        assert groups["billing"]["offsets"][1]["lag_ms"] >= 10000
        logs = "".join(broker.log() for broker in cluster.brokers.values())
        assert re.search(r'"a group rebalances" detail="group=shipping cause=session_timeout member=shipping-2-', logs)
        assert re.search(r'"a group has rebalanced" detail="group=shipping members=1 duration_ms=\d+"', logs)
        metrics = [broker.metrics() for broker in cluster.brokers.values()]
        for name in ("moldau_group_rebalances_total", 'moldau_group_rebalance_causes_total{cause="session_timeout"}',
                     'moldau_group_rebalance_causes_total{cause="returned"}'):
            assert sum(page[name] for page in metrics) >= 2, name
        for command in "health", "groups describe billing", "groups describe shipping":
            expect_manual(cluster, f"moldau {command}")

        # The two steps, as they are printed.
        output = cluster.moldau("groups", "describe", "billing").stdout
        assert output.startswith("billing: Partition 1 of orders has been at offset 39")
        show, skip = (shlex.split(re.search(f"{step} it: +moldau (.*)", output)[1]) for step in ("Show", "Skip"))
        assert run_as_printed(show).rstrip().endswith(f"order {POISON_OFFSET}")
        assert run_as_printed(skip).split()[-2:] == ["39", "40"]
        assert describe(cluster, "billing")["billing"]["offsets"][1]["committed_offset"] == 39
        applications.stop("billing-1", "shipping-2", "reports-1", "analytics-1")
        run_as_printed([word for word in skip if word != "--dry-run"])
        assert describe(cluster, "billing")["billing"]["offsets"][1]["committed_offset"] == 40
        transaction.commit_transaction(90)
        health.wait_until_gone(cluster, *(code for code, _ in INCIDENTS.values()))


def test_a_finding_follows_its_coordinator_and_shows_only_what_the_user_may_describe(replicated, tmp_path):
    cluster = replicated(settings={**BROKER_SETTINGS, "group.stall.warning.ms": 2000,
                                   "offsets.topic.num.partitions": 1})
    cluster.create_topic("payments")
    with Applications(cluster.bootstrap) as applications:
        applications.start_hanging_transaction()
        wait_for("the finding", lambda: codes(cluster, "ledger") == ["group_blocked"], TIMEOUT_S)
        cluster.wait_in_sync("__consumer_offsets")
        cluster.leader("__consumer_offsets").stop()

        def find():
            findings = describe(cluster, "ledger").get("ledger", {}).get("findings")
            return findings and findings[0]["transactional_id"] == "checkout-7"
        wait_for("the next coordinator has found it too", find, TIMEOUT_S)
        cluster.start()
        wait_for("the same with all brokers", find, TIMEOUT_S)

        cluster.moldau("users", "set", "guest", stdin="guest-secret-1\n")
        options = command_options(cluster.brokers[1].address)
        settings = re.sub(r'username="[^"]*" password="[^"]*"', 'username="guest" password="guest-secret-1"',
                          Path(options[-1]).read_text())
        (tmp_path / "guest").write_text(settings + "\nclient.id=guest\n")

        def grant(*resource, shown, hidden):
            def is_shown():
                time.sleep(0.3)
                output = "".join(subprocess.run([f"{BUILD}/moldau", *words, *options[:-1], tmp_path / "guest"],
                                                capture_output=True, text=True, timeout=scaled(120), check=False).stdout
                                 for words in (["health"], ["groups", "describe", "ledger"]))
                assert not [word for word in hidden if word in output], output
                return shown in output
            cluster.moldau("acls", "add", "--allow-principal", "User:guest", "--operation", "Describe", *resource)
            wait_for(f"guest sees {shown}", is_shown, TIMEOUT_S)
        grant("--cluster-resource", shown="group ledger waits", hidden=["payments", "ledger-1", "checkout-7"])
        grant("--group", "ledger", shown="ledger-1", hidden=["of payments", "checkout-7"])
        grant("--topic", "payments", shown="ledger: Partition 0 of payments", hidden=["checkout-7"])
        grant("--transactional-id", "checkout-7", shown="checkout-7", hidden=[])


def test_fetches_tell_a_sink_from_a_consumer_that_fails_on_a_record(replicated):
    cluster = replicated(brokers=1, settings={**BROKER_SETTINGS, "group.stall.warning.ms": 4000})
    for name, partitions in TOPICS.items():
        cluster.create_topic(name, partitions)
    cluster.moldau("produce", "invoices", stdin="a\nb\nc\n")

    def retry_first_record(consumer, record, _stopped):
        if record.partition() == 2:
            consumer.seek(TopicPartition("orders", 2, 0))
            time.sleep(0.05)
        else:
            consumer.store_offsets(record)

    def commit_last_offset(consumer, record, _stopped):
        consumer.commit(offsets=[TopicPartition("invoices", 0, record.offset())], asynchronous=False)

    with Applications(cluster.bootstrap) as applications:
        applications.start_traffic()
        applications.commit("sink", "clicks", 1)
        applications.consume("sink-1", "clicks", lambda *_: False)
        applications.consume("cache-1", "clicks", lambda *_: False)
        applications.handle("library-1", "invoices", commit_last_offset)
        applications.handle("retries-1", "orders", retry_first_record, **{"fetch.wait.max.ms": 50})

        def has_waited():
            groups = describe(cluster)
            assert not [name for name in ("sink", "cache", "library") if groups.get(name, {}).get("findings")], groups
            waits = [row["lag_ms"] or 0 for row in groups.get("sink", {}).get("offsets", [])]
            return max(waits, default=0) > 8000 and groups["retries"]["findings"] and groups
        groups = wait_for("the sink has not committed for two windows", has_waited, TIMEOUT_S)
        assert [groups[name]["offsets"][0]["status"] for name in ("sink", "library")] == ["behind", "keeping_up"]
        finding, = groups["retries"]["findings"]
        assert finding["message"].startswith("Partition 2 of orders has no commit")
        assert (finding["record_offset"], finding["may_skip"]) == (0, True)
        row = groups["retries"]["offsets"][2]
        assert row["committed_offset"] == -1 and row["lag"] > 20 and row["status"] == "stuck"


def test_a_share_group_is_stuck_unless_it_renews_its_locks(replicated):
    cluster = replicated(brokers=1, settings={**BROKER_SETTINGS, "group.stall.warning.ms": 2000})
    cluster.create_topic("jobs")
    cluster.moldau("produce", "jobs", stdin="job\n" * 10)
    addresses, members = [cluster.brokers[1].address], {}
    for name in "works", "hangs":
        configure(addresses, name, share_auto_offset_reset="earliest")
        member = members[name] = Member(lambda: addresses, name, "a", "jobs")
        assert 1 in wait_for("its records", member.fetch, 90) and member.acknowledge((0, 0, ACCEPT)) == 0

    def has_hung_for_long():
        for _ in range(3):
            assert members["works"].acknowledge((1, 1, RENEW), is_renew_ack=True) == 0
            time.sleep(0.05)
        return [p for p in health.report(cluster)["details"] if p["code"] == "group_stalled" and
                time.time() - p["since_ms"] / 1000 > 2]
    assert [problem["name"] for problem in wait_for("the finding", has_hung_for_long, TIMEOUT_S)] == ["hangs"]
    assert "--to-offset" not in cluster.moldau("groups", "describe", "hangs").stdout


def test_a_consumer_that_has_gone_is_still_named_after_a_rolling_restart(replicated):
    """No later coordinator sees the consumer, so only its predecessor's notes can tell it."""
    cluster = replicated(settings={**BROKER_SETTINGS, "group.stall.warning.ms": 3000,
                                   "offsets.topic.num.partitions": 1})
    cluster.create_topic("payments")
    cluster.moldau("produce", "payments", stdin="payment\n" * 10)
    with Applications(cluster.bootstrap) as applications:
        applications.commit("ledger", "payments", 1)
        applications.consume("ledger-1", "payments", lambda _, stopped: stopped.wait(), **SHORT_SESSION,
                             **{"max.poll.interval.ms": 3000})
        wait_for("the finding", lambda: codes(cluster, "ledger") == ["group_stalled"], TIMEOUT_S)
        for broker in cluster.brokers.values():
            cluster.wait_in_sync("__consumer_offsets")
            broker.stop()
            cluster.start()
            wait_for("the finding again", lambda: codes(cluster, "ledger") == ["group_stalled"], TIMEOUT_S)
        assert "has hung, died or keeps failing" in cluster.moldau("health", check=False).stdout


def test_unread_records_near_their_retention_are_a_warning(replicated):
    cluster = replicated(brokers=1, settings={**BROKER_SETTINGS, "group.stall.warning.ms": 1000})
    cluster.create_topic("aged", configs={"retention.ms": 10 * 3600000})
    cluster.create_topic("large", configs={"retention.bytes": 100000})
    cluster.create_topic("kept", configs={"retention.ms": 10 * 3600000, "cleanup.policy": "compact"})
    applications = Applications(cluster.bootstrap)
    for topic, size in ("aged", 10), ("large", 10000), ("kept", 10):
        applications.write_old(topic, [os.urandom(size) for _ in range(9)], age_s=9 * 3600)
        applications.commit(topic, topic, 0)
    wait_for("the findings", lambda: codes(cluster, "aged") == codes(cluster, "large") == ["group_near_retention"], 90)
    groups = describe(cluster)
    assert re.search(r"retention.ms allows to be deleted in \d+ minutes", groups["aged"]["findings"][0]["message"])
    assert "about 9" in groups["large"]["findings"][0]["message"] and groups["kept"]["findings"] == []
    assert groups["aged"]["offsets"][0]["lag_ms"] >= 9 * 3600000
    health.wait_for_problem(cluster, "group_near_retention")
    cluster.moldau("topics", "alter", "aged", "--config", "retention.ms=-1")
    cluster.moldau("groups", "delete", "large")
    health.wait_until_gone(cluster, "group_near_retention")


def test_the_record_is_found_in_the_store_and_after_compaction():
    cluster = TieredCluster(settings={**BROKER_SETTINGS, "group.stall.warning.ms": 1000, "log.cleaner.backoff.ms": 100})
    try:
        cluster.start()
        cluster.create_tiered_topic("tiered")
        cluster.create_topic("compacted", configs={"cleanup.policy": "compact", "segment.ms": 100,
                                                   "min.cleanable.dirty.ratio": 0.01})
        with Applications(cluster.bootstrap) as applications:
            applications.write_old("tiered", [bytes(100000)] * 40, age_s=3600)
            applications.write_old("compacted", ["a", "b", "b", "b", "c"], age_s=3600, key_of=str)
            applications.write_old("compacted", ["d"], age_s=0, key_of=str)
            wait_for("the compaction", lambda: "compacted-0: up to offset" in cluster.brokers[1].log(), 90)
            wait_for("the first segment is only in the store",
                     lambda: f"{0:020}.log" not in os.listdir(f"{cluster.brokers[1].log_dir}/tiered-0"), 90)
            for topic, offset in ("tiered", 1), ("compacted", 3):
                applications.commit(topic, topic, 1)
                applications.consume(f"{topic}-1", topic, lambda *_: False)
                wait_for("the finding", lambda topic=topic: codes(cluster, topic) == ["group_stalled"], 90)
                group = describe(cluster, topic)[topic]
                assert group["findings"][0]["record_offset"] == offset and group["offsets"][0]["lag_ms"] >= 3600000
    finally:
        cluster.finish()


def test_a_filling_disk_is_traced_to_its_topic(replicated):
    cluster = replicated(brokers=1, settings={"log.dirs.max.bytes": 64 << 20})
    for name in "clicks", "orders":
        cluster.create_topic(name)
    cluster.moldau("produce", "orders", stdin="order\n" * 1000)
    cluster.moldau("produce", "clicks", stdin=("x" * 99999 + "\n") * 590)
    health.wait_for_problem(cluster, "volume_filling")
    expect_manual(cluster, "moldau health")
    assert re.search(r"^clicks +1 +1 +\d+\.\d MiB$", cluster.moldau("topics", "list", "--sizes").stdout, re.MULTILINE)


@isolated
def test_the_policy_of_a_key_applies_to_findings_in_the_console():
    with ControlPlane("--set", "group.stall.warning.ms=1000", dev=True) as plane:
        def ask_with(*actions):
            statement = {"Effect": "Allow", "Action": [f"kafka-cluster:{name}" for name in actions], "Resource": "*"}
            key, page = plane.create_key(f"key-{len(actions)}", [statement]), Page()
            assert page.sign_in(accessKeyId=key["accessKeyId"], secretAccessKey=key["secretAccessKey"]) == 200
            page.kafka("DescribeGroupHealth", {"group_ids": ["ledger"], "with_details": True})
            return [word for word in ("ledger-1", "payments", "checkout-7") if word in json.dumps(page.body)]

        wait_for("the topic", lambda: plane.run(f"{BUILD}/moldau", "topics", "create", "payments").returncode == 0, 90)
        with Applications("127.0.0.1:9092") as applications:
            applications.start_hanging_transaction()
            wait_for("the finding",
                     lambda: time.sleep(0.3) or "checkout-7" in plane.run(f"{BUILD}/moldau", "health").stdout, 90)
            actions = ["Connect", "DescribeGroup", "DescribeTopic", "DescribeTransactionalId"]
            assert [ask_with(*actions[:n]) for n in range(1, 5)] == [
                [], ["ledger-1"], ["ledger-1", "payments"], ["ledger-1", "payments", "checkout-7"]]


@isolated
def test_the_console_sets_no_setting_of_a_group_but_its_limit():
    with ControlPlane(dev=True) as plane:
        def set_with(action, name):
            statement = {"Effect": "Allow", "Action": ["kafka-cluster:Connect", f"kafka-cluster:{action}"],
                         "Resource": "*"}
            key, page = plane.create_key(action, [statement]), Page()
            assert page.sign_in(accessKeyId=key["accessKeyId"], secretAccessKey=key["secretAccessKey"]) == 200
            return page.kafka("SetGroupLimit", {"resources": [
                {"resource_name": "g", "configs": [{"name": name, "config_operation": 0, "value": "50000"}]}]})

        wait_for("the broker", lambda: plane.run(f"{BUILD}/moldau", "health").returncode == 0)
        assert set_with("AlterTopicDynamicConfiguration", "delay.warning.ms") == 403
        assert set_with("AlterGroupDynamicConfiguration", "errors.deadletterqueue.topic.name") == 200
        shown = plane.run(f"{BUILD}/moldau", "configs", "describe", "--group", "g").stdout
        assert re.findall(r"(\S+) +50000", shown) == ["delay.warning.ms"]


@isolated
def test_the_console_shows_each_incident_within_three_clicks():
    options = [word for name, value in BROKER_SETTINGS.items() for word in ("--set", f"{name}={value}")]
    with ControlPlane(*options, dev=True) as plane, Browser(plane) as browser:
        wait_for("the broker", lambda: plane.run(f"{BUILD}/moldau", "health").returncode == 0)
        for name, partitions in TOPICS.items():
            created = plane.run(f"{BUILD}/moldau", "topics", "create", name, "--partitions", str(partitions))
            assert created.returncode == 0, created.stderr

        def open_finding(group):
            browser.open("/")
            browser.click("moldau dev")
            browser.act(f"//li[@data-problem='{INCIDENTS[group][0]}'][contains(., 'group {group} ')]/a",
                        lambda link: link.click())
            wait_for(group, lambda: time.sleep(0.2) or re.search(INCIDENTS[group][1], browser.text(".finding")), 90)

        def save_screenshot(name):
            if directory := os.getenv("MOLDAU_SCREENSHOTS"):
                browser.driver.save_screenshot(f"{directory}/{name}.png")

        with Applications("127.0.0.1:9092") as applications:
            applications.start_traffic()
            healthy = applications.start_healthy()
            applications.start_incidents()
            browser.sign_in()
            for group in INCIDENTS:
                open_finding(group)
                save_screenshot(group)
            browser.click("Consumer groups")
            for title in "Stuck", "Blocked", "Keeps rebalancing", "Falling behind":
                browser.see(title, "tbody")
            assert {row[0]: row[1] for row in browser.rows() if row[0] in healthy} == {
                "search": "Stable", "audit": "Stable", "nightly": "Empty"}
            save_screenshot("groups")

            browser.open("/")
            browser.click("moldau dev")
            browser.see("group analytics", ".applications")
            save_screenshot("applications")
            for group, setting in ("analytics", "delay.warning.ms"), ("ledger", "transaction.warning.ms"):
                open_finding(group)
                browser.click("This is normal…")
                browser.see("The default rules apply.", "dialog")
                save_screenshot("limit")
                browser.click("Save")
                browser.see(f"Saved {setting}.")
                wait_for("the finding has gone", lambda: not browser.texts(".finding"))

            open_finding("billing")
            browser.click("Show the record")
            browser.see(f"order {POISON_OFFSET}", "tbody tr:first-child")
            open_finding("billing")
            browser.click("Skip it…")
            browser.see(f"order {POISON_OFFSET}", "dialog")
            browser.see("Stop the group's consumers first", "dialog")
            save_screenshot("skip")
            applications.stop("billing-1")
            browser.click("Skip record")
            browser.see("Skipped offset 39 of partition 1.")
            assert "orders,1,40" in plane.run(f"{BUILD}/moldau", "groups", "export", "billing").stdout
