"""A developer's daily work in the console, opened as the container's is: by a host name and without TLS."""

import json
import struct
from pathlib import Path

from confluent_kafka import Producer
from selenium.webdriver.common.keys import Keys

from harness.browser import Browser
from harness.cluster import BUILD, wait_for
from harness.command.records import AVRO_BYTES, AVRO_DEFAULTS, GLUE_VERSION, glue
from harness.console import CLIENT, Page, create_topics, moldau, produce
from harness.control_plane import ControlPlane
from harness.groups import commit
from harness.isolated import isolated
from harness.schema_registry import SCHEMAS, Registry, framed, guid_of
from harness.sharewire import COPY, LETTER_TOPIC, REJECT, Member, configure

ANY_HOST = ("--control-listen", "0.0.0.0", "--allow-http")
TOPICS = "/clusters/_dev/topics"


def consume(plane, topic, *options):
    return [
        json.loads(line)
        for line in moldau(plane, "consume", topic, "-o", "beginning", "-e", "-f", "json", *options).splitlines()
    ]


def see_values(browser, *starts):
    def match():
        shown = browser.texts(".record-value")
        return len(shown) == len(starts) and all(map(str.startswith, shown, starts))

    wait_for(f"the values {starts}", match, 60)


def decode_records(browser, registry):
    ids = registry.add_orders()
    produce(
        "avro",
        [
            {"value": framed(ids["avro"], AVRO_BYTES)},
            {"value": framed(99, b"?")},
            {"value": "plain"},
            {
                "key": framed(registry.add("name", '"string"'), b"\x04k1"),
                "value": framed(ids["proto"], b"\0\x0a\x02Al"),
            },
        ],
    )
    browser.open("/clusters/_dev/schemas")
    browser.click("Use another registry")
    browser.submit("Save", url=registry.url, username="u", password="secret-word")
    browser.click("proto-value")
    browser.see("message Customer", ".schema")
    browser.click("money.proto")
    browser.see("message Money", ".schema")

    browser.open(f"{TOPICS}/avro?from=oldest")
    see_values(browser, '{"id":1,"state":"NEW"', "not decoded the registry says", "no schema plain", '{"name":"Al"}')
    browser.fill(q='"price":"-0.05"' + Keys.ENTER)
    see_values(browser, '{"id":1')
    browser.fill(match="Filter by field", q="value.price < 0 or key == 'k1'" + Keys.ENTER)
    see_values(browser, '{"id":1', '{"name":"Al"}')
    browser.fill(match="Key equals", q="k1" + Keys.ENTER)
    see_values(browser, '{"name":"Al"}')
    browser.click("Record 0/3")
    browser.click(f"Schema {ids['proto']}")
    browser.see("proto-value\t1")


def show_numbers_and_failed_searches(browser, registry):
    def see_keys(*keys):
        wait_for(f"the keys {keys}", lambda: browser.texts(".record-key")[: len(keys)] == list(keys), 60)

    text, days = registry.add("name", '"string"'), [1798000000000 + i * 86400000 for i in range(40)]
    in_header = {"value": b"\x06tea", "headers": {"__value_schema_id": b"\1" + guid_of(text).bytes}}
    produce("clicks", [{"key": struct.pack(">q", day), **in_header} for day in days])
    produce("clicks", [{"key": struct.pack(">d", 0.1), "value": json.dumps({"name": "Müller"})}])
    registry.requests.clear()
    registry.status = 503
    browser.open(f"{TOPICS}/clicks?q=absent")
    browser.see("40 records could not be decoded", ".notice")
    browser.see("Nothing was found")
    registry.status = None

    def is_decoded():
        browser.open(f"{TOPICS}/clicks?from=oldest")
        wait_for("the records", lambda: browser.texts(".record-value"), 60)
        return browser.texts(".record-value")[0] == '"tea"' and browser.texts(".record-key")[0] == f"Long {days[0]}"

    wait_for("the registry is used again", is_decoded, 60)
    assert len(registry.requests) < 20
    browser.click("Record 0/0")
    browser.click(f"Schema {guid_of(text)}")
    browser.see('"string"', ".schema")
    browser.open(f"{TOPICS}/clicks?match=key&q={days[7]}")
    see_keys(f"Long {days[7]}")
    browser.fill(match="Contains", q="Müller" + Keys.ENTER)
    see_values(browser, '{"name": "M')
    browser.fill(keys="Keys: Double")
    see_keys("Double 0.1")
    browser.click("Produce record")
    browser.submit("Produce", key="-9007199254740993", keyEncoding="Long", value="x", encoding="Text")
    assert consume(browser.plane, "clicks", "--key-type", "long")[-1]["key_decoded"] == -9007199254740993


def encode_a_record(browser, registry):
    browser.open(f"{TOPICS}/avro")
    browser.click("Produce record")
    browser.see("The topic's values are not all of one schema.", "dialog")
    browser.fill(value='{"id": "x"}', encoding="JSON for avro-value")
    browser.click("Produce")
    browser.see("id: expected long", "dialog .notice")
    browser.fill(value='{"id": 2, "price": "-0.05"}')
    browser.click("Produce")
    browser.see("at offset 4", ".toast")
    login = ("-r", registry.url, "-X", "basic.auth.user.info=u:secret-word")
    last = json.loads(moldau(browser.plane, "consume", "avro", "-p", "0", "-o", "4", "-e", "-f", "json", *login))
    assert last["value_decoded"] == {**AVRO_DEFAULTS, "id": 2}


def guard_the_registry(plane, registry):
    path = "/moldau/v1/schema-registries/_dev"
    key = plane.create_key(
        "dev",
        [
            {
                "Effect": "Allow",
                "Resource": "*",
                "Action": ["kafka:*", "kafka-cluster:Connect", "kafka-cluster:ReadData"],
            }
        ],
    )
    assert plane.request("PUT", path, {"url": registry.url}, key)[0] == plane.request("DELETE", path, key=key)[0] == 403
    for wrong in "ftp://127.0.0.1", "http://u:p@127.0.0.1", "http://127.0.0.1/a?b", "http://127.0.0.1/a b":
        assert plane.request("PUT", path, {"url": wrong})[0] == 400
    assert plane.request("PUT", path + "x", {"url": registry.url})[0] == 404
    page = Page()
    assert page.sign_in(accessKeyId=key["accessKeyId"], secretAccessKey=key["secretAccessKey"]) == 200
    assert page.send("POST", "/console/schemas", {"cluster": "_dev", "call": "subjects"}) == 403
    assert page.send("POST", "/console/schemas", {"cluster": "_dev", "call": "settings"}) == 200
    assert page.body == {"exists": True, "isOwn": False, "url": registry.url, "username": "u",
                         "mayDescribeCluster": False}
    assert page.send("POST", "/console/samples", {"cluster": "_dev", "group": "slow"}) == 403
    assert page.kafka("DescribeBrokerConfigs", {"resources": [{"resource_name": "1"}]}) == 403
    audit = Path(f"{plane.dir}/audit.log").read_text()
    assert "moldau:PutSchemaRegistry" in audit and "secret-word" not in audit


def mark_aborted_records(browser):
    producer = Producer({**CLIENT, "transactional.id": "x"})
    producer.init_transactions(30)
    for value, end in ("kept", producer.commit_transaction), ("undone", producer.abort_transaction), ("open", int):
        producer.begin_transaction()
        producer.produce("txn", value)
        assert producer.flush(30) == 0
        end(30)
    browser.open(f"{TOPICS}/txn?from=oldest")
    see_values(browser, "kept", "aborted undone", "pending open")
    browser.fill(aborted="Hide aborted")
    see_values(browser, "kept", "pending open")
    producer.abort_transaction(30)


def download_and_send_again(browser):
    produce(
        "txn.dlq",
        [
            {"value": "other", "headers": {"trace": "7"}},
            {"key": b"\xff", "value": bytes(range(256)) * 9, "headers": [("trace", "77"), ("e", "x" * 5000)]},
        ],
    )
    browser.open(f"{TOPICS}/txn.dlq?q=trac")
    see_values(browser, "binary", "other")
    browser.fill(match="Has header", q="trace=77" + Keys.ENTER)
    see_values(browser, "binary")
    browser.script(
        "URL.createObjectURL = (blob) => ((window.saved = blob), 'data:,');HTMLAnchorElement.prototype.click = () => {}"
    )
    browser.click("Download these")
    wait_for("the download", lambda: browser.script("return Boolean(window.saved)"))
    original = consume(browser.plane, "txn.dlq")[1]
    assert json.loads(browser.script("return window.saved.text()")) == original
    browser.click("Record 0/1")
    browser.click("Send again")
    browser.submit("Send")
    copy = consume(browser.plane, "txn")[-1]
    assert [copy[name] for name in ("key_hex", "value_hex", "headers")] == [
        original[name] for name in ("key_hex", "value_hex", "headers")
    ]


def follow_groups(browser):
    browser.open("/clusters/_dev/groups")
    wait_for(
        "the largest lag first", lambda: [(r[0], r[-1]) for r in browser.rows()] == [("slow", "20"), ("fast", "2")]
    )
    browser.click("Group")
    wait_for("by name", lambda: [row[0] for row in browser.rows()] == ["fast", "slow"])
    browser.open(f"{TOPICS}/two/charts")
    browser.see("Lag of its consumer groups\nPartitions with a commit\n22", ".chart")
    wait_for(
        "the topic's rate",
        lambda: (
            produce("two", [{"value": "x", "partition": 0}])
            or float(browser.texts(".chart strong")[2].replace("–", "0").rstrip("K")) > 0
        ),
        60,
    )
    browser.click("Consumers")
    browser.click("slow")
    wait_for("the group's lag", lambda: browser.text(".chart strong") not in ("", "–"), 60)
    browser.click("Reset offsets")
    browser.fill(partition="Partition 1", to="The end")
    wait_for("a preview of one partition", lambda: browser.rows("dialog tbody tr") == [["1", "0", "10", "0"]])
    browser.submit("Reset offsets")
    assert moldau(browser.plane, "groups", "export", "slow") == "two,0,0\ntwo,1,10\n"


def read_the_tier(browser):
    wait_for(
        "the first records are only in the tier",
        lambda: (
            json.loads(moldau(browser.plane, "topics", "describe", "history", "-o", "json"))[0]["partitions"][0][
                "local_log_start"
            ]
            > 20
        ),
        90,
    )
    browser.open(f"{TOPICS}/history?q=record-20")
    see_values(browser, "record-20")
    browser.open(f"{TOPICS}/history?from=oldest")
    see_values(browser, *(f"record-{i:02}" for i in range(50)))


def secure_a_cluster(browser):
    browser.open("/clusters/shop")
    browser.click("Copy")
    browser.see("Copied.", ".toast")
    browser.click("broker-2")
    browser.see("Busiest partitions")
    browser.click("Settings")
    browser.fill(search="broker.rack")
    wait_for("the broker's zone", lambda: [row[:2] for row in browser.rows()] == [["broker.rack", "b"]])
    browser.open("/clusters/shop/access")
    browser.click("Add user")
    browser.submit("Add", user="alice", password="päss word")
    browser.click("Allow a producer")
    browser.submit("Allow", principal="User:alice", topic="orders", other="tx")
    browser.click("Allow a consumer")
    browser.submit("Allow", principal="User:alice", pattern="Names with these prefixes", topic="ord", other="*")
    login = ("--cluster", "shop", "-X", "sasl.username=alice", "-X", "sasl.password=päss word")
    moldau(browser.plane, "topics", "create", "orders", *login)
    granted = {
        "Topic orders": "Write Create Describe",
        "Transactional id tx": "Write Describe",
        "Topic ord (prefix)": "Read Describe",
        "Group *": "Read",
    }
    expected = sorted([f"Allow {operation}", name] for name, own in granted.items() for operation in own.split())
    wait_for("the ACLs", lambda: sorted(row[1:3] for row in browser.rows() if row[0] == "User:alice") == expected)


@isolated
def test_schemas_transactions_groups_and_access():
    with (
        ControlPlane(*ANY_HOST, "--set", "log.retention.check.interval.ms=500", dev=True) as plane,
        Browser(plane, "moldau.test") as browser,
        Registry(Registry.basic("u:secret-word")) as registry,
    ):
        create_topics(avro=1, clicks=1, txn=1, two=2, **{"txn.dlq": 1})
        moldau(
            plane,
            "topics",
            "create",
            "history",
            "-p",
            "1",
            "-c",
            "remote.storage.enable=true",
            "-c",
            "segment.bytes=1048576",
            "-c",
            "local.retention.bytes=1048576",
        )
        produce(
            "history", [{"value": f"record-{i:02} " + "x" * 90_000} for i in range(60)], **{"batch.num.messages": 1}
        )
        produce("two", [{"value": "x", "partition": i % 2} for i in range(20)])
        for group, offset in ("fast", 9), ("slow", 0):
            commit(CLIENT["bootstrap.servers"], group, "two", {0: offset, 1: offset})
        browser.sign_in()
        assert not browser.script("return isSecureContext")
        decode_records(browser, registry)
        encode_a_record(browser, registry)
        show_numbers_and_failed_searches(browser, registry)
        guard_the_registry(plane, registry)
        browser.open("/clusters/_dev/schemas")
        browser.click("Remove registry")
        browser.submit("Remove")
        browser.see("No subjects")
        mark_aborted_records(browser)
        download_and_send_again(browser)
        follow_groups(browser)
        read_the_tier(browser)
        moldau(plane, "clusters", "create", "shop", "--zones", "a,b", "--auth", "iam,scram")
        secure_a_cluster(browser)


@isolated
def test_filters_and_records_of_aws_glue():
    with ControlPlane(dev=True) as plane, Browser(plane) as browser:
        create_topics(glue=1)
        produce("glue", [{"value": glue(b"\2a\2\x0e"), "headers": {"source": "shop"}},
                         {"value": glue(b"\2b\2\x10", compressed=True)}])
        browser.sign_in()
        browser.open(f"{TOPICS}/glue?from=oldest")
        see_values(browser, *[f"AWS Glue schema version {GLUE_VERSION}"] * 2)
        browser.fill(match="Filter by field", q="value.zip >" + Keys.ENTER)
        browser.see("The filter is not valid: at its end", ".notice")
        browser.fill(q="value.zip > 7" + Keys.ENTER)
        browser.see("2 records could not be decoded", ".notice")
        browser.click("Schema")
        browser.submit("Save", schema=json.dumps(json.loads((SCHEMAS / "address.avsc").read_text())))
        see_values(browser, '{"city":"b","zip":8}')
        browser.driver.refresh()    # the filter and the schema still apply
        see_values(browser, '{"city":"b","zip":8}')
        browser.fill(q="headers.source == 'shop' and value.city" + Keys.ENTER)
        see_values(browser, '{"city":"a","zip":7}')
        browser.click("Record 0/0")
        browser.see(f"AWS Glue's schema version {GLUE_VERSION}")
        browser.click("Schema")
        browser.fill(schema="{")
        browser.click("Save")
        browser.see("The schema cannot be used", "dialog .refusal")


@isolated
def test_a_share_groups_page_lists_its_dead_letters_and_sends_them_again():
    with ControlPlane(dev=True) as plane, Browser(plane) as browser:
        addresses = [CLIENT["bootstrap.servers"]]
        create_topics(jobs=1)
        moldau(plane, "topics", "create", "dlq.jobs", "--config", "errors.deadletterqueue.group.enable=true")
        produce("jobs", [{"value": value, "headers": {"trace": "t"}} for value in ("<b>first</b>", "second")])
        member = Member(lambda: addresses, "workers", "a", "jobs")
        for offset, copies in enumerate(("true", "false")):
            configure(addresses, "workers", 50000 + offset, share_auto_offset_reset="earliest",
                      **{LETTER_TOPIC: "dlq.jobs", COPY: copies})
            assert list(member.fetch(1)) == [offset] and member.acknowledge((offset, offset, REJECT)) == 0
            wait_for("the letter", lambda done=offset + 1: member.progress()[0] == done)
        browser.sign_in()
        browser.open("/clusters/_dev/group?id=workers")
        for text in "<b>first</b>", "no copy", "Rejected":
            browser.see(text, "tbody tr")
        for offset in 0, 1:
            browser.act(f"//tr[contains(., 'jobs-0 at {offset}')]//button", lambda button: button.click())
            browser.submit("Send")
            browser.see(f"Sent to jobs, partition 0 at offset {2 + offset}")
        records = [(record["value"], record["headers"]) for record in consume(plane, "jobs")]
        assert records[2:] == records[:2]
        moldau(plane, "groups", "resend", "workers")
        browser.driver.refresh()
        wait_for("both are marked", lambda: browser.texts("tbody .badge") == ["Sent again"] * 2)


@isolated
def test_a_damaged_record_is_not_shown_and_its_broker_is_told():
    with ControlPlane("--set", "log.scrub.bytes.per.second=0", dev=True) as plane, Browser(plane) as browser:
        create_topics(ledger=1)
        produce("ledger", [{"value": value} for value in ("first", "amount=100", "last")], **{"batch.num.messages": 1})
        segment, = Path("data").glob("*/ledger-0/*.log")
        with open(segment, "r+b") as file:
            file.seek(segment.read_bytes().index(b"amount=100"))
            file.write(b"amount=900")
        browser.sign_in()
        browser.open(f"{TOPICS}/ledger?from=oldest")
        browser.see("Offsets 1 to 1 are not shown: their batch is damaged")
        see_values(browser, "first", "last")

        def is_confirmed():     # a batch is checked only once its segment is synced
            browser.driver.refresh()
            browser.see("Partition 0:")
            return "replica_damaged" in plane.run(f"{BUILD}/moldau", "health", "--output", "json").stdout
        wait_for("the broker confirms the damage", is_confirmed, 60)
