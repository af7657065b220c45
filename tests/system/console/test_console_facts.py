"""The console writes records as a topic's applications do, shows no guess as a fact, and has no dead ends.

Each test runs several checks on one cluster, in one browser.
"""

import json
import re
import struct
import subprocess
from pathlib import Path

from confluent_kafka import Consumer, Producer, TopicPartition

from harness.browser import Browser
from harness.cluster import BUILD, wait_for
from harness.console import CLIENT, Page, create_topics, look, moldau, new_token, produce
from harness.control.backups import launch, wait_backed_up
from harness.control_plane import ControlPlane
from harness.groups import commit
from harness.isolated import isolated
from harness.schema_registry import OwnRegistry, framed
from harness.timing import scaled

TOPICS, GROUP = "/clusters/_dev/topics", "/clusters/_dev/group?id="
ORDER = {"type": "record", "name": "Order", "namespace": "com.example", "fields": [{"name": "id", "type": "int"}]}
PROTO = 'syntax = "proto3"; package shop; message Money { int32 cents = 1; } message Paid { int32 id = 1; }'
CLOCK_AHEAD = "const now = Date.now; Date.now = () => now() + 60000;"


def read(plane, topic):
    lines = moldau(plane, "consume", topic, "-o", "beginning", "-e", "--output", "json").splitlines()
    return [json.loads(line) for line in lines]


def enabled_actions(browser):
    return browser.texts(".heading .actions button:enabled")


# ---- records that are written wrongly


def check_encodings(plane, browser):
    registry = OwnRegistry("http://127.0.0.1:8081")
    create_topics(events=1, payments=1, counters=1)
    order = registry.add("events-com.example.Order", ORDER)
    produce("events", [{"value": framed(order, b"\x02")}, {"value": '{"id":0}'}])
    browser.open(f"{TOPICS}/events")
    browser.click("Produce record")
    browser.submit("Produce", value='{"id":2}')
    assert [record.get("value_schema_id") for record in read(plane, "events")] == [order, None, order]
    browser.see('{"id":2}\nno schema {"id":0}\n{"id":1}', ".record-value")

    paid = framed(registry.add("payments-value", PROTO, "PROTOBUF"), b"\x02\x02\x08\x07")
    produce("payments", [{"value": paid}])
    browser.open(f"{TOPICS}/payments")
    browser.click("Produce record")
    browser.see("shop.Money\nshop.Paid", "dialog [name=message]")
    look(browser, "produce")
    browser.submit("Produce", value='{"id":7}')
    assert [record["value"].encode() for record in read(plane, "payments")] == [paid] * 2

    produce("counters", [{"key": struct.pack(">q", 5), "value": "five"}])
    browser.open(f"{TOPICS}/counters")
    browser.click("Produce record")
    browser.submit("Produce", key="5", value="six")
    assert [record["key"].encode() for record in read(plane, "counters")] == [struct.pack(">q", 5)] * 2


def check_partitions(plane, browser):
    moldau(plane, "topics", "create", "users", "--partitions", "6", "--config", "cleanup.policy=compact")
    create_topics(**{"users-dlt": 1})
    produce("users", [{"key": f"user-{n}", "value": "v"} for n in range(6000)])
    produce("users-dlt", [{"key": "user-3001", "value": "again"}])
    browser.open(f"{TOPICS}/users")
    browser.see("Records\n≤ 6,000", ".tiles")
    browser.click("Produce record")
    browser.submit("Produce", key="user-3000", encoding="Null (tombstone)")
    browser.open(f"{TOPICS}/users-dlt")
    browser.click("Record 0/0")
    browser.click("Send again")
    browser.submit("Send")
    records = read(plane, "users")
    for key in "user-3000", "user-3001":
        first, second = (record["partition"] for record in records if record["key"] == key)
        assert first == second, key


# ---- what is unknown, or was not done


def check_dead_letters(plane, browser):
    create_topics(**{"carts": 1, "carts-dlt": 1, "sales": 1, "sales-dlt": 1})
    produce("sales-dlt", [{"value": f"poison-{n}", "headers": {
        "kafka_dlt-original-topic": "sales", "kafka_dlt-original-partition": struct.pack(">i", 0),
        "kafka_dlt-original-consumer-group": "billing"}} for n in range(2)])
    for topic in "carts", "sales":
        commit(CLIENT["bootstrap.servers"], "billing", topic, {0: 0})
    browser.open(GROUP + "billing")
    browser.see("poison-1")
    browser.act("//tr[contains(., 'poison-1')]//button", lambda button: button.click())
    browser.submit("Send")
    browser.open(GROUP + "billing")
    browser.see("poison-1\n\tSent again")
    browser.act("//tr[contains(., 'poison-1')]//button", lambda button: button.click())
    browser.see("Send a duplicate", "dialog")
    assert not browser.is_enabled("Send")
    look(browser, "letters")
    browser.open(f"{TOPICS}/sales-dlt")
    browser.click("Record 0/0")
    browser.click("Send again")
    browser.submit("Send")
    moldau(plane, "groups", "resend", "billing", "--dead-letter-topic", "sales-dlt")
    assert [record["value"] for record in read(plane, "sales")] == ["poison-1", "poison-0"]


def check_the_partition_of_a_dead_letter(plane, browser):
    """No hash explains the partitions, and the second letter has failed twice."""
    def spring(topic, partition):
        return [("kafka_dlt-original-topic", topic), ("kafka_dlt-original-partition", struct.pack(">i", partition))]

    create_topics(**{"parcels": 12, "parcels-dlt": 1})
    letters = [spring("parcels", 7), spring("elsewhere", 1) + spring("parcels", 8),
               [("__connect.errors.topic", "parcels"), ("__connect.errors.partition", "9")],
               [("__streams.errors.topic", "parcels"), ("__streams.errors.partition", "10")], spring("parcels", 12)]
    produce("parcels-dlt", [{"key": "k" if n < 4 else None, "value": str(n), "headers": [("trace", "t"), *headers]}
                            for n, headers in enumerate(letters)])
    for n in range(len(letters)):
        browser.open(f"{TOPICS}/parcels-dlt")
        browser.click(f"Record 0/{n}")
        browser.click("Send again")
        if n == 0:
            look(browser, "send-again")
        browser.submit("Send")
    sent = sorted(moldau(plane, "consume", "parcels", "-o", "beginning", "-e", "-f", "%v %h{%k} %p\\n").splitlines())
    assert sent[:4] == [f"{n} trace {n + 7}" for n in range(4)] and sent[4].startswith("4 trace "), sent


def check_amounts(plane, browser):
    create_topics(clicks=2, pending=1)
    produce("clicks", [{"value": "x", "partition": n % 2} for n in range(20)])
    commit(CLIENT["bootstrap.servers"], "partial", "clicks", {0: 6})
    browser.open(GROUP + "partial")
    browser.see("Lag\n≤ 14\n4 in partitions with a commit", ".tiles")
    browser.see("Partitions with a commit\n4", ".chart")
    assert browser.texts(".lag-share") == []
    look(browser, "group")

    writer = Producer({**CLIENT, "transactional.id": "open"})
    writer.init_transactions(scaled(60))
    writer.begin_transaction()
    writer.produce("pending", "x")
    assert writer.flush(scaled(60)) == 0
    browser.open(f"{TOPICS}/pending")
    browser.click("Empty")
    browser.see("No record can be deleted", "dialog")
    assert not browser.is_enabled("Empty topic")
    writer.abort_transaction(scaled(60))

    page = Page()
    page.sign_in(link=new_token(plane))
    log = {"start": 10, "end": 1030, "gaps": [20, 1020]}
    ranges = [log, log | {"from": 0, "to": 15, "isBound": True}, log | {"from": 1030, "isBound": True},
              log | {"end": None}, log | {"to": 2**60}]
    assert page.kafka("CountRecords", {"ranges": ranges}) == 200
    assert page.body["amounts"] == [{"kind": "exact", "value": 20}, {"kind": "at_most", "value": 5},
                                    {"kind": "exact", "value": 0}, {"kind": "unknown"}, {"kind": "unknown"}]


def check_a_wrong_clock_and_a_new_topic(plane, browser):
    script = browser.driver.execute_cdp_cmd("Page.addScriptToEvaluateOnNewDocument", {"source": CLOCK_AHEAD})
    browser.open("/clusters/_dev")
    browser.driver.execute_cdp_cmd("Page.removeScriptToEvaluateOnNewDocument", script)
    browser.see("B/s\n", ".tile:first-child")

    create_topics(again=1)
    produce("again", [{"value": "old"}])
    browser.open(f"{TOPICS}/again")
    browser.see("old", ".record-value")
    moldau(plane, "topics", "delete", "again", "--yes")
    create_topics(again=1)
    produce("again", [{"value": "new"}])
    browser.see("new", ".record-value")


# ---- dead ends


def check_offered_actions(plane, browser):
    OwnRegistry("http://127.0.0.1:8081").add("other-value", '"string"')
    create_topics(gone=1)
    commit(CLIENT["bootstrap.servers"], "late", "gone", {0: 0})
    for topic in "_schemas", "__consumer_offsets":
        browser.open(f"{TOPICS}/{topic}")
        browser.see("Produce record")
        wait_for(f"no action on {topic}", lambda: enabled_actions(browser) == [])
    browser.open(f"{TOPICS}?q=s")
    browser.see("Size on disk")
    assert "_schemas" not in browser.text("tbody")
    key = plane.create_key("writer", [{"Effect": "Allow", "Action": "kafka-cluster:*",
                                       "Resource": ["*", "arn:aws:kafka:*:*:topic/*/*/_schemas"]}])
    page = Page()
    page.sign_in(accessKeyId=key["accessKeyId"], secretAccessKey=key["secretAccessKey"])
    assert page.kafka("Produce", {"topic_data": [{"name": "_schemas"}]}) == 400
    before = read(plane, "_schemas")
    refused = subprocess.run([f"{BUILD}/moldau", "produce", "_schemas", "--bootstrap", CLIENT["bootstrap.servers"]],
                             input="stray\n", capture_output=True, text=True, check=False)
    assert refused.returncode == 2 and "--force" in refused.stderr and read(plane, "_schemas") == before, refused

    produce("gone", [{"value": b"\xff\xfe\x01"}])
    browser.open(f"{TOPICS}/gone")
    browser.click("Schema")
    browser.fill(schema="no schema")
    browser.click("Save")
    browser.see("JSON", "dialog .refusal")
    browser.submit("Save", schema='"bytes"')

    browser.open(GROUP + "late")
    browser.click("Reset offsets")
    moldau(plane, "topics", "delete", "gone", "--yes")
    browser.see("does not exist any more.", "dialog .refusals")


def check_units(plane, browser):
    create_topics(sized=1)
    browser.open(f"{TOPICS}/sized/settings")
    for name, typed, understood in ("segment.ms", "3 days", "= 3 d"), ("segment.bytes", "1 GB", "= 1 GB"):
        browser.click(f"Edit {name}")
        browser.fill(value=typed)
        browser.see(understood, "dialog")
        browser.submit("Save")
    settings = moldau(plane, "topics", "describe", "sized")
    assert "259200000" in settings and "1000000000" in settings, settings

    browser.open("/clusters/_dev/quotas")
    browser.click("Add quota")
    browser.fill(user="alice", producer_byte_rate="2 MiB/s", consumer_byte_rate="2 parsecs")
    browser.see("Not understood", "dialog")
    look(browser, "quota")
    browser.submit("Add", consumer_byte_rate="")
    assert "2097152" in moldau(plane, "quotas", "list")

    browser.open("/configurations")
    browser.click("Create configuration")
    browser.fill(name="short", text="log.retention.ms=3d\nlog.roll.hours=2 days\nnum.partitions=3")
    browser.see("Saved as log.retention.ms=259200000, log.roll.hours=48", "dialog")
    look(browser, "configuration")
    browser.submit("Create")
    browser.see("log.retention.ms=259200000", ".diff")


DEV_CHECKS = [check_encodings, check_partitions, check_dead_letters, check_the_partition_of_a_dead_letter,
              check_amounts, check_a_wrong_clock_and_a_new_topic, check_offered_actions, check_units]


@isolated
def test_records_figures_and_actions():
    with ControlPlane(dev=True) as plane, Browser(plane) as browser:
        browser.sign_in()
        for check in DEV_CHECKS:
            check(plane, browser)


# ---- a managed cluster


def check_the_audit_trail(shop, browser):
    shop.create_topic("audited", 1)
    consumer = Consumer({"bootstrap.servers": shop.bootstrap(), "group.id": "assigned", "client.id": "<b>job"})
    consumer.assign([TopicPartition("audited", 0, 0)])
    consumer.commit(offsets=[TopicPartition("audited", 0, 0)], asynchronous=False)
    consumer.close()
    browser.open("/audit")
    browser.see("Group:assigned")
    row = next(text for text in browser.texts("tbody tr") if "Group:assigned" in text)
    assert "Reset offsets" not in row and "shop\nGroup:assigned" in row, row
    assert "Client id <b>job" in row, row

    shop.moldau("topics", "create", "audited-dlt", "--partitions", "1")
    shop.moldau("produce", "audited-dlt", "-H", "__connect.errors.topic=audited", "-H", "__connect.errors.partition=0",
                "-H", "__connect.errors.connector.name=sink", stdin="first\nsecond\n")
    browser.open("/clusters/shop/topics/audited-dlt")
    browser.click("Record 0/1")
    browser.click("Send again")
    browser.submit("Send")
    browser.open("/clusters/shop/topics/audited")
    browser.click("Produce record")
    browser.submit("Produce", key="k", encoding="Null (tombstone)")
    browser.open("/audit")
    for detail in "Topic:audited\npartition=0,offset=0", "\ntombstone,partition=0,offset=1", ",letter=0:1":
        browser.see(detail, "tbody")
    look(browser, "audit")
    assert browser.script("return document.querySelector('td.wide').clientWidth") > 250


def check_words_and_layout(_shop, browser):
    for name, path, text in ("clusters", "/", "B/s"), ("brokers", "/clusters/shop/brokers", "% of"):
        browser.open(path)
        browser.see(text, "tbody")
        look(browser, name)
    browser.open("/cluster/shop")
    browser.see("No such page")
    browser.open("/clusters/shop")
    browser.see("Topics\n2\nwith 2 partitions; internal topics have", ".tiles")
    browser.see("kept for 7 d", ".backup")
    look(browser, "overview")
    browser.click("Settings")
    browser.click("Change backups")
    browser.fill(backupRetention="200 years")
    browser.see("The maximum is 36500 d.", "dialog")
    look(browser, "backups")
    browser.click("Cancel")
    browser.click("Clone")
    browser.script("""
        const input = document.querySelector('[name=at]');
        input.value = '2020-01-01T00:00:00';
        input.dispatchEvent(new Event('input'))""")
    browser.see("the earliest is 20", "dialog")
    assert "Without users" not in browser.text("dialog")
    look(browser, "too-early")


def check_deleted_topics(shop, browser):
    for value in "first", "second":
        shop.create_topic("twice", 1)
        shop.moldau("produce", "twice", stdin=f"{value}\n")
        wait_backed_up(shop)
        shop.moldau("topics", "delete", "twice", "--yes")
    wait_backed_up(shop)
    browser.open("/clusters/shop/topics")
    wait_for("both topics", lambda: len(browser.texts(".deleted-topics button")) == 2, 30)
    look(browser, "deleted")
    browser.act("//*[@class='deleted-topics']//tr[2]//button", lambda button: button.click())
    browser.submit("Restore")
    browser.see("with up to 1 record", ".restores")
    assert shop.moldau("consume", "twice", "-o", "beginning", "-e") == "first\n"
    browser.open("/clusters/shop/topics/twice/backup")
    wait_for("one topic to restore", lambda: [text.split(". ")[1] for text in browser.texts(".card > .notice")] == [
        "Restore the deleted topic", "Restored"], 30)
    look(browser, "restored")


def check_replicas(shop, browser):
    def replicas():
        return [len(p["replicas"]) for p in json.loads(shop.moldau("topics", "describe", "grown", "--output", "json"))
                [0]["partitions"]]

    shop.moldau("topics", "create", "grown", "--partitions", "3", "--replication-factor", "1")
    browser.open("/clusters/shop/topics/grown/partitions")
    browser.click("Move partition 0")
    browser.fill(brokers="1, 2")
    browser.see("a move keeps the number of replicas", "dialog")
    browser.click("Cancel")
    browser.click("Change replication factor")
    browser.fill(replicas="2")
    browser.see("Brokers now", "dialog")
    look(browser, "replicas")
    browser.submit("Apply")
    wait_for("two replicas", lambda: replicas() == [2] * 3, 60)
    assert re.search(r'"detail":"grown/0=[12]\+[12],', Path(f"{shop.plane.dir}/audit.log").read_text())
    shop.moldau("topics", "alter", "grown", "--config", "min.insync.replicas=2", "--yes")
    browser.click("Change replication factor")
    browser.fill(replicas="1")
    browser.see("The topic has min.insync.replicas=2.", "dialog")
    assert not browser.is_enabled("Apply")


def check_what_can_be_turned_on(shop, browser):
    browser.open("/clusters/shop/schemas")
    browser.see("No schema registry")
    look(browser, "no-registry")
    browser.click("Turn on the registry")
    browser.submit("Turn on", harm="refuse acks=all")
    browser.see("Completed", ".timeline > li:first-child summary")
    browser.open("/clusters/shop/schemas")
    browser.see("No subjects")

    assert shop.plane.clusters("set-rebalancing", "shop", "off").returncode == 0
    browser.open("/clusters/shop/balance")
    browser.see("Paused Rebalancing is paused.")
    browser.click("Summary")
    browser.click("Scale")
    browser.see("new brokers get no existing partitions", "dialog")
    look(browser, "scale")


MANAGED_CHECKS = [check_the_audit_trail, check_words_and_layout, check_deleted_topics, check_replicas,
                  check_what_can_be_turned_on]


@isolated
def test_the_pages_of_a_managed_cluster():
    with ControlPlane() as plane, Browser(plane) as browser:
        shop = launch(plane, "create", "shop", "--zones", "a,b", "--backup", "1s")
        browser.sign_in()
        for check in MANAGED_CHECKS:
            check(shop, browser)
