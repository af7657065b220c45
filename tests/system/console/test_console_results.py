"""The console shows the right records, lags and differences, and offers only what has an effect."""

import json
import struct

from confluent_kafka import Consumer
from selenium.webdriver.common.keys import Keys

from harness.browser import Browser
from harness.cluster import wait_for
from harness.console import CLIENT, create_topics, moldau, produce
from harness.control_plane import ControlPlane
from harness.groups import commit
from harness.isolated import isolated
from harness.schema_registry import Registry

TOPICS, GROUP = "/clusters/_dev/topics", "/clusters/_dev/group?id="
START_MS = 1_799_145_364_000  # 2027-01-05T10:36:04Z
KEEP_DOWNLOAD = """
const create = URL.createObjectURL;
URL.createObjectURL = (blob) => (blob.text().then((text) => (window.saved = text)), create(blob));
"""


def see_values(browser, values):
    wait_for(f"the values {values[:3]}", lambda: browser.texts(".record-value") == values, 60)


@isolated
def test_searches_downloads_and_links_have_the_right_records():
    with ControlPlane(dev=True) as plane, Browser(plane) as browser:
        create_topics(orders=3, state=1, sparse=2)
        produce("orders", [{"value": f"PAID {n}", "partition": 0 if n < 100 else 1 + n % 2,
                            "timestamp": START_MS - 10**7 + n} for n in range(3000)])
        browser.sign_in()
        browser.open(f"{TOPICS}/orders?q=PAID")
        see_values(browser, [f"PAID {n}" for n in range(2999, 2949, -1)])
        browser.click("Load more")
        see_values(browser, [f"PAID {n}" for n in range(2999, 2899, -1)])
        browser.open(f"{TOPICS}/orders?q=PAID&from=oldest")
        see_values(browser, [f"PAID {n}" for n in range(50)])
        browser.open(f"{TOPICS}/orders?q=PAID+99")
        see_values(browser, [f"PAID {n}" for n in [*range(999, 989, -1), 99]])
        browser.open(f"{TOPICS}/orders?from=offset&at=1e3&partition=1")
        see_values(browser, [f"PAID {n}" for n in range(2100, 2200, 2)])
        browser.open(f"{TOPICS}/orders?partition=99")
        browser.see("The topic has no partition 99.")
        browser.open(f"{TOPICS}/sparse?partition=1")
        browser.see("Partition 1 is empty.")

        headers = {"trace-id": "77", "blob": bytes(203)}
        produce("state", [{"key": "k", "value": "set", "timestamp": START_MS - 1000, "headers": headers},
                          {"key": "k", "value": None, "timestamp": START_MS}])
        browser.open(f"{TOPICS}/state")
        see_values(browser, ["null", "set"])
        browser.script(KEEP_DOWNLOAD)
        browser.click("Download these")
        saved = wait_for("the file", lambda: browser.script("return window.saved"))
        assert [json.loads(line)["value"] for line in saved.splitlines()] == ["set", None]
        for match in ("header", ""):
            browser.open(f"{TOPICS}/state?match={match}&q=trace-id:+77")
            see_values(browser, ["set"])
        browser.click("Record 0/0")
        browser.see("… (203 bytes)", ".detail")

        for zone, local in (("Europe/Berlin", "11:36:04"), ("America/New_York", "05:36:04")):
            browser.set_time_zone(zone)
            browser.open(f"{TOPICS}/state?from=time&at=2027-01-05T10:36:04")
            see_values(browser, ["null"])
            browser.see(zone, ".toolbar")
            assert browser.value("at") == f"2027-01-05T{local}"
            browser.click("Reload")
            assert browser.driver.current_url.endswith("at=2027-01-05T10%3A36%3A04.000Z")


@isolated
def test_produce_has_no_default_encoding_while_the_registry_fails():
    with ControlPlane(dev=True) as plane, Registry() as registry, Browser(plane) as browser:
        create_topics(names=1)
        registry.add("names-value", '"string"')
        assert plane.request("PUT", "/moldau/v1/schema-registries/_dev", {"url": registry.url})[0] == 200
        registry.status = 500
        browser.allow_refusals()
        browser.sign_in()
        browser.open(f"{TOPICS}/names")
        browser.click("Produce record")
        browser.fill(value='"Al"')
        browser.see("The schema registry cannot be read", "dialog")
        assert not browser.is_enabled("Produce")
        registry.status = None
        browser.see_no("The schema registry cannot be read", "dialog")
        browser.submit("Produce")
        browser.see('"Al"\n\t8 B', ".record")  # with the schema's id; as text it would have 4 bytes


@isolated
def test_a_lag_includes_partitions_without_a_commit():
    with ControlPlane(dev=True) as plane, Browser(plane) as browser:
        create_topics(orders=3)
        produce("orders", [{"value": "x", "partition": n % 2} for n in range(120)])
        idle = Consumer({**CLIENT, "group.id": "idle", "enable.auto.commit": False})
        idle.subscribe(["orders"])
        wait_for("an assignment", lambda: idle.poll(0.2) or idle.assignment(), 60)
        commit(CLIENT["bootstrap.servers"], "partial", "orders", {0: 46})
        commit(CLIENT["bootstrap.servers"], "ahead", "orders", {0: 500, 1: 60})
        browser.sign_in()
        browser.open(GROUP + "idle")
        browser.see("Lag\n≤ 120", ".tiles")
        assert browser.rows()[3][-1] == "≤ 120"  # the member
        idle.close()
        browser.open(GROUP + "partial")
        browser.see("Lag\n≤ 74", ".tiles")
        browser.see("No commit")
        browser.open(GROUP + "ahead")
        browser.see("Beyond the end")
        assert "Keeping up" not in browser.rows()[0]

        moldau(plane, "configs", "set", "--group", "partial", "delay.warning.ms=3600000")
        browser.open(GROUP + "partial")
        browser.click("Delay limit")
        wait_for("the present limit", lambda: browser.value("limit") == "1 h")
        browser.submit("Save", limit="90 min")
        assert "5400000" in moldau(plane, "configs", "describe", "--group", "partial")

        moldau(plane, "topics", "delete-records", "orders:0,1", "--to-offset", "59")
        browser.open(GROUP + "partial")
        browser.see("Lag\n≤ 2", ".tiles")


@isolated
def test_the_dead_letters_of_spring_and_connect():
    with ControlPlane(dev=True) as plane, Browser(plane) as browser:
        create_topics(**{"orders": 2, "orders-dlt": 1, "failures": 1})
        produce("orders-dlt", [{"key": "k", "value": "poison", "headers": [
            ("trace", "t"), ("kafka_dlt-exception-stacktrace", "at x\n" * 2000),
            ("kafka_dlt-exception-fqcn", "Wrapper"), ("kafka_dlt-exception-cause-fqcn", "shop.NoStock"),
            ("kafka_dlt-original-topic", "orders"), ("kafka_dlt-original-partition", struct.pack(">i", 1)),
            ("kafka_dlt-original-offset", struct.pack(">q", 17)), ("kafka_dlt-original-consumer-group", "billing")]}])
        connect = {"topic": "orders", "partition": "0", "offset": "5", "connector.name": "sink",
                   "exception.class.name": "DataException"}
        produce("failures", [{"value": "bad", "headers": {f"__connect.errors.{k}": v for k, v in connect.items()}}])
        for group in ("billing", "connect-sink"):
            commit(CLIENT["bootstrap.servers"], group, "orders", {0: 0, 1: 0})
        browser.sign_in()
        browser.open(GROUP + "billing")
        browser.see("orders-1 at 17")
        browser.see("shop.NoStock")
        browser.click("Send again")
        browser.submit("Send")
        assert moldau(plane, "consume", "orders", "-o", "beginning", "-e", "-f", "%p %k %v %h{%k=%v}") == (
            "1 k poison trace=t")
        browser.open(GROUP + "connect-sink")
        browser.fill(letters="failures" + Keys.ENTER)
        browser.see("orders-0 at 5")
        browser.see("DataException")


@isolated
def test_revisions_are_compared_by_the_values_that_take_effect():
    with ControlPlane() as plane, Browser(plane) as browser:
        texts = ["log.retention.hours=48\nlog.retention.hours=1", "num.partitions=2", "num.partitions=3",
                 "# two days\nlog.retention.hours=1\nlog.retention.hours = 48"]
        arn = plane.msk.create_configuration(Name="c", Description="For shops", ServerProperties=texts[0])["Arn"]
        for text in texts[1:]:
            plane.msk.update_configuration(Arn=arn, ServerProperties=text)
        browser.sign_in()
        browser.open("/configurations/c")
        browser.see("− num.partitions=3", ".diff")
        # As a user's choice does, and unlike Selenium, this lets a frame pass between the two events.
        browser.driver.execute_async_script("""
            const [done] = arguments, select = document.querySelector('[name=base]');
            select.value = '1';
            select.dispatchEvent(new Event('input'));
            requestAnimationFrame(() => done(select.dispatchEvent(new Event('change'))));""")
        browser.see("  # two days\n  log.retention.hours=1  (overridden below)\n− log.retention.hours=1\n"
                    "+ log.retention.hours = 48", ".diff")
        browser.click("Configurations")
        browser.see("For shops")

        browser.open("/create")
        browser.fill(name="shop", tags="team=it's", backup=True)
        browser.click("Audit trail")
        browser.driver.back()
        browser.act("//summary", lambda element: element.click())
        browser.see("""--tags '{"team":"it'\\''s"}'""", "details")
        browser.see("moldau clusters set-backup 'shop' 60000ms --backup-retention 604800000ms", "details")


@isolated
def test_a_mirror_says_what_it_selects():
    with ControlPlane(dev=True) as plane, Browser(plane) as browser:
        source = plane.create("old", NumberOfBrokerNodes=1,
                              BrokerNodeGroupInfo={"InstanceType": "kafka.m5.large", "ClientSubnets": ["a"]})
        for topic in ("inv.items", "inv.moves", "other"):
            source.create_topic(topic, 1)
        browser.sign_in()
        browser.open("/clusters/_dev/mirrors")
        browser.click("Create mirror")
        browser.fill(name="stock", servers=source.bootstrap(), topics="inv")
        browser.click("Create")
        browser.see("No topic of the source is selected", "dialog")
        browser.click("Create")
        browser.see("stock no topics", "h2")
        browser.click("Delete")
        browser.submit("Delete", confirmation="stock")
        browser.see("No mirrors")

        browser.click("Create mirror")
        browser.submit("Create", name="stock", servers=source.bootstrap(), topics="inv.items, inv.moves")
        wait_for("both topics", lambda: [row[0] for row in browser.rows()] == ["inv.items", "inv.moves"], 60)
        browser.see("Topics\ninv.items, inv.moves", ".facts")
        for verb, state in (("Pause", "paused"), ("Resume", "mirroring")):
            browser.click(verb)
            browser.submit(verb)
            browser.see(f"stock {state}", "h2")

        browser.click("Pause")
        browser.submit("Pause")
        browser.see("inv.items\tpaused")
        source.moldau("produce", "inv.items", stdin="first\nsecond\n")
        browser.see("Lag\n2 offsets", ".facts")
        browser.see_no("Behind by\n0 seconds", ".facts")
        browser.click("Promote")
        browser.submit("Promote now", force=True)
        browser.see("stock forced", "h2")
        browser.see("Forced, with a last known lag of 2 offsets", ".facts")
