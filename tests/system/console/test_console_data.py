"""Topics, records, groups and charts in the console, on the broker of `moldau dev`, in a real browser."""

import subprocess
from datetime import datetime
from pathlib import Path

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
from selenium.webdriver.common.keys import Keys

from harness.browser import Browser
from harness.cluster import Cluster, wait_for
from harness.console import CLIENT, create_topics, produce
from harness.control_plane import ControlPlane
from harness.groups import commit
from harness.isolated import isolated
from harness.kafka_schema import Connection
from harness.streams_member import Member
from harness.timing import scaled

START_MS = 1_790_000_000_000
GROUP = "../<b>g</b>?&#%"
PAGE = Path(__file__).parents[3] / "src/console/page"


def test_the_page_passes_the_type_check():
    checked = subprocess.run(["/usr/bin/tsc", "-p", PAGE], capture_output=True, text=True,
                             timeout=scaled(240), check=False)
    assert checked.returncode == 0, checked.stdout


def numbered(numbers):
    return [
        {"key": f"k{i % 7}", "value": f"v{i}", "partition": i % 3, "timestamp": START_MS + 1000 * i} for i in numbers
    ]


def see_values(browser, numbers):
    expected = [f"v{i}" for i in numbers]
    wait_for(f"the values {expected}", lambda: browser.texts(".record-value") == expected, 60)


def browse_and_tail(browser):
    for first, codec in enumerate(["none", "gzip", "snappy", "lz4", "zstd"]):
        produce("t", numbered(range(24 * first, 24 * first + 24)), **{"compression.type": codec})
    browser.open("/clusters/_dev/topics/t")
    see_values(browser, range(119, 69, -1))
    browser.click("Load more")
    see_values(browser, range(119, 19, -1))
    browser.fill(**{"from": "Oldest"})
    see_values(browser, range(50))
    browser.fill(match="Key equals", q="k3" + Keys.ENTER)
    wait_for(
        "all records of a key",
        lambda: sorted(browser.texts(".record-value")) == sorted(f"v{i}" for i in range(3, 120, 7)),
        60,
    )
    browser.open("/clusters/_dev/topics/t?from=offset&at=37&partition=1")
    see_values(browser, [112, 115, 118])
    browser.open(f"/clusters/_dev/topics/t?from=time&at={datetime.fromtimestamp(START_MS / 1000 + 116).isoformat()}")
    see_values(browser, range(116, 120))
    browser.fill(**{"from": "Newest"}, q="v12" + Keys.ENTER)
    see_values(browser, [12])
    browser.click("Tail")
    see_values(browser, [12])
    produce("t", numbered([120, 130, 121]))
    see_values(browser, [121, 120, 12])


def show_odd_records(browser):
    values = [bytes(range(256)), "é" * 400_000, None, '{"id":12345678901234567890,"a":[]}']
    produce("odd", [{"value": value} for value in values])
    browser.open("/clusters/_dev/topics/odd?from=oldest")
    browser.see("4 records")
    assert [text[:15] for text in browser.texts(".record-value")] == [
        "binary 00 01 02",
        "é" * 15,
        "null",
        values[3][:15],
    ]
    details = ["0000f0  f0 f1", "800 kB, of which the start is shown", "tombstone", '"id": 12345678901234567890,\n']
    for offset, detail in enumerate(details):
        browser.click(f"Record 0/{offset}")
        browser.see(detail, ".detail")
        assert len(browser.text("body")) < 40_000


def change_a_topic(browser):
    browser.click("Partitions")
    browser.click("Add partitions")
    browser.submit("Add partitions", count="11")
    wait_for("11 partitions", lambda: len(browser.rows()) == 11)
    browser.click("Settings")
    browser.click("Edit retention.ms")
    browser.submit("Save", harm="records older than 2 h", value="7200000")
    browser.see("7200000 2 h\tThis topic", "tbody")
    browser.click("Delete")
    browser.submit("Delete", confirmation="odd")
    wait_for("one topic", lambda: [row[:3] for row in browser.rows()] == [["t", "In sync", "3"]])


def reset_a_group(browser):
    consumer = Consumer({**CLIENT, "group.id": GROUP})
    commit(CLIENT["bootstrap.servers"], GROUP, "t", dict.fromkeys(range(3), 40))
    browser.click("Consumer groups")
    wait_for("the group's lag", lambda: [(row[0], row[-1]) for row in browser.rows()] == [(GROUP, "3")])
    browser.click(GROUP)
    wait_for("the shares of the lag", lambda: browser.texts(".lag-share span") == ["33%", "67%"], 60)
    browser.click("Reset offsets")
    browser.fill(to="Shift by a number of records", at="-15")
    browser.see("0\t40\t25\t16", "dialog")
    browser.submit("Reset offsets")
    assert [p.offset for p in consumer.committed([TopicPartition("t", p) for p in range(3)], 30)] == [25] * 3
    consumer.close()
    browser.click("Delete")
    browser.click("Cancel")
    browser.open("/clusters/_dev/metrics")
    browser.see("Consumer lag of all groups\nPartitions with a commit\n48", ".chart")
    browser.see("Compaction backlog\nNow\n0", ".chart")
    assert len(browser.texts("canvas")) == 10


def show_a_streams_group(browser):
    def member(name):
        return Member(None, "shop", name, Connection(CLIENT["bootstrap.servers"], client_id=name))

    def see_members(*rows):
        """Each row has the client, its number of partitions, its active and standby tasks, and its lag."""
        def are_shown():
            a.tasks(), b.tasks()
            return sorted([row[0], *row[3:]] for row in browser.rows() if row[0] in ("a", "b")) == list(rows)
        wait_for("the members", are_shown, 60)

    a, b = member("a"), member("b")
    assert a.tasks() == b.tasks() == (0, 0)
    browser.open("/clusters/_dev/groups")
    browser.click("shop")
    browser.see("streams protocol")
    see_members(["a", "0", "–", "–", "0"], ["b", "0", "–", "–", "0"])
    browser.see("Not ready")
    create_topics(shop=2)
    produce("shop", [{"value": "v", "partition": 1}] * 5)
    wait_for("the tasks", lambda: (a.tasks(), b.tasks(), a.tasks()) == ((1, 1),) * 3)
    b.connection.call("OffsetCommit", 9, group_id="shop", member_id="b",
                      generation_id_or_member_epoch=b.fields["member_epoch"],
                      topics=[{"name": "shop", "partitions": [{"partition_index": 1, "committed_offset": 2}]}])
    see_members(["a", "1", "0_0", "0_1", "0"], ["b", "1", "0_1", "0_0", "3"])
    browser.see("Stable")
    a.leave()
    b.leave()
    browser.see("Empty")
    browser.click("Reset offsets")
    browser.fill(to="Shift by a number of records", at="-1")
    browser.see("1\t2\t1\t4", "dialog")
    browser.submit("Reset offsets")
    wait_for("the new offset", lambda: ["shop", "1", "–", "1", "5", "4"] in [row[:6] for row in browser.rows()], 60)


def mirror_a_topic(browser):
    browser.open("/clusters/_dev/mirrors")
    browser.click("Create mirror")
    browser.fill(name="copy", servers="127.0.0.1:9")
    browser.click("Create")
    browser.see("127.0.0.1:9", "dialog .notice")
    browser.click("Cancel")
    source = Cluster().start()
    try:
        producer = Producer({"bootstrap.servers": source.bootstrap})
        producer.produce("orders", "first")
        assert producer.flush(30) == 0
        browser.click("Create mirror")
        browser.submit("Create", name="copy", servers=source.bootstrap)
        browser.see("orders\tmirroring\t1\t0")
        browser.open("/clusters/_dev/topics/orders")
        browser.see("Mirror, read-only", ".heading")
        assert browser.texts(".heading button:disabled") == ["Empty", "Produce record"]
        browser.open("/clusters/_dev/mirrors")
        browser.click("Promote")
        browser.see("warning orders recent record\n\nThe topic was written to at the source", "dialog")
        browser.submit("Promote now")
        browser.see("orders\tpromoted")
        browser.click("Delete")
        browser.submit("Delete", confirmation="copy")
        browser.see("No mirrors")
    finally:
        source.finish()


def show_both_sizes(browser):
    admin = AdminClient(CLIENT)
    config = {"remote.storage.enable": "true", "segment.bytes": str(1 << 20)}
    admin.create_topics([NewTopic("tiered", 1, config=config)])["tiered"].result(30)
    produce("tiered", [{"value": bytes(600 << 10)}] * 3)
    browser.open("/clusters/_dev/topics/tiered/partitions")
    wait_for("both sizes", lambda: [row[-3:-1] for row in browser.rows()] == [["1.84 MB", "1.23 MB"]], 60)
    browser.see("and 1.84 MB on disk", ".tiles")
    browser.open("/clusters/_dev/topics?q=tiered")
    wait_for("both sizes in the list", lambda: ["1.84 MB", "1.23 MB"] in [row[-2:] for row in browser.rows()], 60)
    browser.click("tiered")
    browser.click("Empty")
    browser.submit("Empty topic", confirmation="tiered")
    browser.see("Records\n0\n", ".tiles")
    browser.see("Size in the tier\n0 B", ".tiles")


def open_dev_console(browser):
    def find_link():
        return next((word for word in Path("log").read_text().split() if "#token=" in word), None)

    browser.driver.get(wait_for("the link", find_link))
    browser.see("moldau dev")


@isolated
def test_records_topics_groups_and_charts():
    with ControlPlane(dev=True) as plane, Browser(plane) as browser:
        create_topics(t=3, odd=1)
        open_dev_console(browser)
        browse_and_tail(browser)
        show_odd_records(browser)
        change_a_topic(browser)
        reset_a_group(browser)
        mirror_a_topic(browser)
        show_both_sizes(browser)


@isolated
def test_a_streams_group():
    settings = "num.standby.replicas=1", "initial.rebalance.delay.ms=0", "session.timeout.ms=600000"
    options = [word for setting in settings for word in ("--set", "group.streams." + setting)]
    with ControlPlane(*options, dev=True) as plane, Browser(plane) as browser:
        open_dev_console(browser)
        show_a_streams_group(browser)
