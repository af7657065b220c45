"""Everyday tasks in the console: emptying a topic, quotas, open transactions and the table of brokers."""

from confluent_kafka import Producer

from harness.browser import Browser
from harness.cluster import wait_for
from harness.console import CLIENT, Page, produce, running
from harness.control_plane import ControlPlane
from harness.isolated import isolated
from harness.kafka_schema import Connection
from harness.replicated import ReplicatedCluster
from harness.timing import scaled

BOOTSTRAP = CLIENT["bootstrap.servers"]
MARKUP = "<img src=x onerror=alert(1)>&amp;"
REFUSED = "does not allow kafka-cluster:"
EARLIEST = -2
# Deletes nothing in partition 1, and responds as its leader would after a disk error.
FAIL_IN_ONE_PARTITION = """
const realFetch = fetch;
window.fetch = async (path, options) => {
  const body = JSON.parse(options.body ?? '{}');
  if (body.call !== 'DeleteRecords' || body.request.topics[0].partitions[0].partition_index !== 1)
    return realFetch(path, options);
  window.fetch = realFetch;
  const error = { name: 'UNKNOWN_SERVER_ERROR', text: 'A disk has failed.', retriable: false };
  return Response.json({ topics: [{ partitions: [{ partition_index: 1, low_watermark: -1, error }] }] });
};"""
# Holds the first DeleteRecords until window.release() is called, and then responds as for a silent broker.
HOLD_THE_DELETION = """
const realFetch = fetch;
window.fetch = async (path, options) => {
  if (JSON.parse(options.body ?? '{}').call !== 'DeleteRecords') return realFetch(path, options);
  window.fetch = realFetch;
  await new Promise((resolve) => { window.release = resolve; });
  return Response.json({ failure: 'The broker did not respond.', noResponse: true });
};
Date.now = ((now) => () => now)(Date.now());  // the retries never time out"""


def allow(actions, resource):
    return {"Effect": "Allow", "Action": [f"kafka-cluster:{action}" for action in actions], "Resource": resource}


def create_viewer(plane, *statements):
    """A key that sees the topics and transactional ids that begin with "public", and changes nothing."""
    return plane.create_key("viewer", [
        {"Effect": "Allow", "Action": ["kafka:List*", "kafka:Describe*", "kafka:Get*"], "Resource": "*"},
        allow(["Connect"], "*"),
        allow(["DescribeTopic", "ReadData"], "arn:aws:kafka:*:*:topic/_dev/*/public*"),
        allow(["DescribeTransactionalId"], "arn:aws:kafka:*:*:transactional-id/_dev/*/public*"),
        *statements])


def call(name, version, address=BOOTSTRAP, **request):
    with Connection(address) as connection:
        return connection.call(name, version, **request)


def create_topic(plane, name, partitions, *settings):
    options = [word for setting in settings for word in ("--config", setting)]
    result = plane.run(plane.command[0], "topics", "create", name, "--partitions", str(partitions), *options,
                       "--bootstrap", BOOTSTRAP)
    assert result.returncode == 0, result.stderr


def start_offsets(topic, partitions, address=BOOTSTRAP):
    asked = [{"partition_index": index, "current_leader_epoch": -1, "timestamp": EARLIEST} for index in partitions]
    response = call("ListOffsets", 7, address, replica_id=-1, topics=[{"name": topic, "partitions": asked}])
    return [partition["offset"] for partition in response["topics"][0]["partitions"]]


def quotas():
    entries = call("DescribeClientQuotas", 1, components=[], strict=False)["entries"]
    return {tuple(part["entity_name"] for part in entry["entity"]): {v["key"]: v["value"] for v in entry["values"]}
            for entry in entries}


def begin_transaction(transactional_id, partitions):
    producer = Producer({**CLIENT, "transactional.id": transactional_id, "transaction.timeout.ms": 900_000})
    producer.init_transactions(scaled(60))
    producer.begin_transaction()
    for topic, partition in partitions:
        producer.produce(topic, "pending", partition=partition)
    assert producer.flush(scaled(30)) == 0
    return producer


def begin_transaction_with_nul_in_its_id():
    name = "private\0id"
    producer = call("InitProducerId", 4, transactional_id=name, transaction_timeout_ms=900_000)
    ids = {"transactional_id": name, "producer_id": producer["producer_id"],
           "producer_epoch": producer["producer_epoch"]}
    call("AddPartitionsToTxn", 3, **{f"v3_and_below_{key}": value for key, value in ids.items()},
         v3_and_below_topics=[{"name": "secret", "partitions": [0]}])
    return ids


def audit_events(plane, action):
    """Oldest first."""
    events = plane.request("GET", f"/moldau/v1/audit-events?maxResults=100&contains={action}")[1]["events"]
    return [event for event in reversed(events) if event["action"] == action and event["via"] == "console"]


def see_rows(browser, columns, expected):
    def shown():
        return [[row[column] for column in columns] for row in browser.rows() if len(row) > max(columns)]

    wait_for(f"the rows {expected}", lambda: shown() == expected, 60)


def fail_to_empty(browser, topic, message):
    browser.fill(confirmation=topic)
    browser.click("Empty topic")
    browser.see(message, "dialog .notice.bad")


def list_topics(browser):
    browser.open("/clusters/_dev/topics?sort=-Records")
    see_rows(browser, (0, 6, 7, 8), [["public-orders", "6", "1 h or 1 GB", "delete"],
                                     ["prices", "≤ 2", "by key", "compact"],
                                     ["secret", "1", "unlimited", "delete"]])


def list_transactions(browser):
    odd = begin_transaction_with_nul_in_its_id()
    browser.click("Transactions")
    see_rows(browser, (0, 1, 3, 4), [[f"public{MARKUP}", "Ongoing", "15 min",
                                      "public-orders: partition 1\nsecret: partition 0"],
                                     ["private", "Ongoing", "15 min", "secret: partition 0"],
                                     ["private\0id", "Ongoing", "–", "–"]])
    assert all(row[2].endswith(("ms", " s", "min")) for row in browser.rows()[:2])
    assert call("EndTxn", 3, **odd, committed=False)["error_code"] == 0
    assert browser.texts("main img") == []


def add_and_edit_quotas(browser):
    browser.click("Traffic")
    browser.click("Quotas")
    browser.click("Add quota")
    browser.fill(kind="A client id of a user", user=MARKUP, **{"default-client-id": True})
    browser.fill(producer_byte_rate="1000000", request_percentage="12.5")
    browser.submit("Add")
    browser.see("1 MB/s\t–\t12.5%", "tbody")
    assert MARKUP in browser.text("tbody") and browser.texts("main img") == []
    browser.click("Edit")
    browser.fill(consumer_byte_rate="0")
    browser.click("Save")
    browser.see("Consume must be above 0", "dialog")
    browser.fill(consumer_byte_rate="2000000", request_percentage="")
    browser.click("Save")
    browser.see("1 MB/s\t2 MB/s\t–", "tbody")
    assert quotas() == {(MARKUP, None): {"producer_byte_rate": 1e6, "consumer_byte_rate": 2e6}}


def try_without_permission(browser, key):
    browser.harmless.append("status of 403")
    browser.sign_in(AWS_ACCESS_KEY_ID=key["accessKeyId"], AWS_SECRET_ACCESS_KEY=key["secretAccessKey"])
    browser.open("/clusters/_dev/topics")
    see_rows(browser, (0, 6, 7, 8), [["prices", "≤ 2", "–", "–"], ["public-orders", "≤ 7", "–", "–"]])
    browser.click("Transactions")
    see_rows(browser, (0, 4), [[f"public{MARKUP}", "public-orders: partition 1"]])
    browser.click("public-orders")
    browser.click("Empty")
    fail_to_empty(browser, "public-orders", f"{REFUSED}DeleteTopic")
    assert start_offsets("public-orders", range(2)) == [0, 0]
    browser.open("/clusters/_dev/topics/prices/partitions")  # the page cannot know that it is compacted
    browser.click("Empty")
    fail_to_empty(browser, "prices", "The cluster refuses to empty a topic that is only compacted")
    browser.open("/clusters/_dev/quotas")
    browser.see(f"{REFUSED}DescribeClusterDynamicConfiguration")
    browser.click("Add quota")
    browser.fill(user="viewer", producer_byte_rate="1")
    browser.click("Add")
    browser.see(f"{REFUSED}AlterClusterDynamicConfiguration", "dialog")
    assert list(quotas()) == [(MARKUP, None)]
    browser.sign_in()


def remove_quotas(browser):
    browser.open("/clusters/_dev/quotas")
    browser.click("Remove")
    browser.submit("Remove")
    browser.see("No quotas")
    call("AlterClientQuotas", 1, entries=[{"entity": [{"entity_type": "client-id", "entity_name": "a\0b"}],
                                           "ops": [{"key": "producer_byte_rate", "value": 1.0}]}])
    browser.click("Remove")
    wait_for("the dialog", lambda: browser.texts("dialog"))
    browser.click("Remove")
    browser.see("bytes that the console cannot send", "dialog")


def empty_topics(browser, transaction):
    browser.open("/clusters/_dev/topics/__transaction_state/settings")
    browser.see("Empty", "main button:disabled[title*='internal topic']")
    browser.open("/clusters/_dev/topics/prices/settings")
    browser.click("Empty")
    browser.see("only compacted", "dialog")
    assert browser.texts("dialog button:enabled") == ["Cancel"]
    browser.open("/clusters/_dev/topics/public-orders")
    browser.see("pending", ".record-value")
    browser.click("Empty")
    browser.see("A transaction is open in partition 1", "dialog")
    browser.fill(confirmation="public-order")
    assert browser.texts("dialog button:enabled") == ["Cancel"]
    fail_to_empty(browser, "public-orders", "Deleted up to 6 records, but the topic is not empty")
    assert start_offsets("public-orders", range(2)) == [3, 3]
    transaction.commit_transaction(scaled(60))
    wait_for("the marker", lambda: not browser.texts("dialog .notice.busy"), 60)
    browser.click("Empty topic")
    browser.see("Emptied the topic public-orders.", ".toast")
    assert start_offsets("public-orders", range(2)) == [3, 5]
    browser.see("Records\n0\n", ".tiles")
    wait_for("no records", lambda: not browser.texts(".record-value"), 60)


@isolated
def test_everyday_tasks_with_and_without_permission():
    with ControlPlane(dev=True) as plane, Browser(plane) as browser:
        create_topic(plane, "public-orders", 2, "retention.ms=3600000", "retention.bytes=1000000000")
        create_topic(plane, "prices", 1, "cleanup.policy=compact")
        create_topic(plane, "secret", 1, "retention.ms=-1")
        produce("public-orders", [{"value": "order", "partition": number % 2} for number in range(6)])
        produce("prices", [{"key": "tea", "value": "3"}] * 2)
        produce("secret", [{"value": "x"}])
        browser.sign_in()
        list_topics(browser)
        public = begin_transaction(f"public{MARKUP}", [("public-orders", 1), ("secret", 0)])
        private = begin_transaction("private", [("secret", 0)])
        list_transactions(browser)
        add_and_edit_quotas(browser)
        of_prices = allow(["DescribeTopic", "DeleteTopic"], "arn:aws:kafka:*:*:topic/_dev/*/prices")
        try_without_permission(browser, create_viewer(plane, of_prices))
        remove_quotas(browser)
        empty_topics(browser, public)
        private.abort_transaction(scaled(60))
        browser.open("/clusters/_dev/transactions")
        browser.see("No open transactions")

        deletions = [(event["result"], event.get("detail")) for event in audit_events(plane, "DeleteRecords")]
        assert deletions == [
            ("POLICY_VIOLATION", "prices/0=2"),
            ("OK", "public-orders/0=3,public-orders/1=3"),
            ("OK", "public-orders/0=3,public-orders/1=5")], deletions
        # That is the first request which needs the permission to delete.
        assert "AccessDeniedException" in [event["result"] for event in audit_events(plane, "TakeRestorePoint")]
        assert [event["result"] for event in audit_events(plane, "AlterClientQuotas")] == [
            "OK", "OK", "AccessDeniedException", "OK"]


@isolated
def test_a_broker_that_is_down_gives_no_false_success():
    settings = {f"transaction.state.log.{name}": value
                for name, value in (("num.partitions", 2), ("replication.factor", 1), ("min.isr", 1))}
    cluster = ReplicatedCluster(brokers=2, settings=settings, plaintext=True)
    with running(cluster), ControlPlane() as plane, Browser(plane) as browser:
        cluster.create_topic("orders", partitions=2, replicas=1)
        leaders = [cluster.leader("orders", partition) for partition in range(2)]
        addresses = [leader.address for leader in leaders]
        assert leaders[0] is not leaders[1]

        def fill():
            produce("orders", [{"value": "x", "partition": number % 2} for number in range(4)],
                    **{"bootstrap.servers": addresses[0]})

        fill()
        assert plane.clusters("attach", "shop", "--bootstrap", addresses[0]).returncode == 0
        browser.sign_in()
        browser.open("/clusters/shop/topics/orders/partitions")
        browser.click("Empty")
        browser.script(FAIL_IN_ONE_PARTITION)
        fail_to_empty(browser, "orders", "not confirmed for partition 1. The other partitions were emptied. A disk")
        assert [start_offsets("orders", [index], addresses[index]) for index in range(2)] == [[2], [0]]

        fill()
        Producer({"bootstrap.servers": addresses[0], "transactional.id": "a"}).init_transactions(scaled(60))
        leaders[1].kill()
        browser.see("No leader serves partition 1", "dialog")
        assert browser.texts("dialog button:enabled") == ["Cancel"]
        assert start_offsets("orders", [0], addresses[0]) == [2]
        browser.open("/clusters/shop/topics")
        see_rows(browser, (0, 1, 6, 8), [["orders", "1 offline", "–", "delete"]])
        browser.click("Transactions")
        browser.see("Transactions may be missing")
        assert "No open transactions" not in browser.text("main")
        browser.click("Overview")
        browser.click("Brokers")
        expected = {leaders[0].id: ["Serving", "2"], leaders[1].id: ["Stopped", "–"]}
        see_rows(browser, (1, 3), [expected[broker] for broker in sorted(expected)])


@isolated
def test_a_retry_does_not_empty_a_topic_that_was_created_again():
    with ControlPlane(dev=True) as plane, Browser(plane) as browser:
        create_topic(plane, "orders", 1)
        produce("orders", [{"value": "old"}] * 2)
        browser.sign_in()
        browser.open("/clusters/_dev/topics/orders/partitions")
        browser.click("Empty")
        browser.script(HOLD_THE_DELETION)
        browser.fill(confirmation="orders")
        browser.click("Empty topic")
        wait_for("the first attempt", lambda: browser.script("return Boolean(window.release)"))
        assert call("DeleteTopics", 5, topic_names=["orders"], timeout_ms=30000)["responses"][0]["error_code"] == 0
        create_topic(plane, "orders", 1)
        produce("orders", [{"value": "new"}] * 3)
        browser.script("window.release()")
        browser.see("created again", "dialog .notice.bad")
        assert start_offsets("orders", [0]) == [0]


@isolated
def test_the_policy_applies_to_each_topic_and_transactional_id():
    with ControlPlane(dev=True) as plane:
        key = create_viewer(plane, allow(["DeleteTopic", "DescribeTopicDynamicConfiguration"],
                                         "arn:aws:kafka:*:*:topic/_dev/*/public-own"),
                            allow(["DescribeClusterDynamicConfiguration"], "*"))
        for topic in "public-own", "public-other":
            create_topic(plane, topic, 1)
            produce(topic, [{"value": "x"}])
        page = Page()
        assert page.sign_in(accessKeyId=key["accessKeyId"], secretAccessKey=key["secretAccessKey"]) == 200

        def delete_records(*names):
            topics = [{"name": name, "partitions": [{"partition_index": 0, "offset": 1}]} for name in names]
            return page.kafka("DeleteRecords", {"topics": topics})

        assert delete_records("public-own", "public-other") == 403
        assert start_offsets("public-own", [0]) == [0]
        assert delete_records("public-own") == 200
        assert [start_offsets(topic, [0]) for topic in ("public-own", "public-other")] == [[1], [0]]

        resources = [{"resource_name": name, "configuration_keys": None} for name in ("public-own", "public-other")]
        assert page.kafka("ListTopicConfigs", {"resources": resources}) == 200
        assert [result["resource_name"] for result in page.body["results"]] == ["public-own"]
        assert page.kafka("DescribeTransactions", {"transactional_ids": ["public", "private"]}) == 403
        assert page.kafka("DescribeClientQuotas", {"components": []}) == 200
        entry = {"entity": [{"entity_type": "user", "entity_name": "a"}], "ops": [{"key": "request_percentage"}]}
        assert page.kafka("AlterClientQuotas", {"entries": [entry]}) == 403
        entry["ops"][0]["value"] = "1"
        assert page.kafka("AlterClientQuotas", {"entries": [entry]}) == 400


@isolated
def test_internal_topics_stay_and_emptying_takes_a_restore_point():
    with ControlPlane("--set", "backup.interval.ms=3600000", dev=True) as plane, Browser(plane) as browser:
        create_topic(plane, "orders", 1)
        produce("orders", [{"value": "newest"}])
        wait_for("the offsets' topic", lambda: call("FindCoordinator", 2, key="app")["error_code"] == 0)
        browser.sign_in()
        browser.open("/clusters/_dev/topics/__consumer_offsets/settings")
        browser.see("Empty")
        assert "Delete" in browser.texts("main button:disabled")
        page, key = Page(), create_viewer(plane, allow(["DescribeTopic", "DeleteTopic"], "*"))
        assert page.sign_in(accessKeyId=key["accessKeyId"], secretAccessKey=key["secretAccessKey"]) == 200
        assert page.kafka("DeleteTopics", {"topic_names": ["orders", "__consumer_offsets"]}) == 400
        assert page.kafka("DeleteRecords", {"topics": [{"name": "__consumer_offsets", "partitions": []}]}) == 400

        browser.open("/clusters/_dev/topics/orders/settings")
        browser.click("Empty")
        browser.fill(confirmation="orders")
        browser.click("Empty topic")
        browser.see("The restore point of", ".toast")
        assert start_offsets("orders", [0]) == [1]


@isolated
def test_the_audit_trail_has_the_fraction_of_a_quota():
    values = ["12.5", "0.001", "0.29", "100", "123456789.1", "9007199254740991"]
    with ControlPlane(dev=True) as plane:
        key = create_viewer(plane, allow(["AlterClusterDynamicConfiguration"], "*"))
        page = Page()
        assert page.sign_in(accessKeyId=key["accessKeyId"], secretAccessKey=key["secretAccessKey"]) == 200
        for value in values:
            entry = {"entity": [{"entity_type": "user", "entity_name": "a"}],
                     "ops": [{"key": "request_percentage", "value": float(value)}]}
            assert page.kafka("AlterClientQuotas", {"entries": [entry]}) == 200
        wait_for("the events", lambda: len(audit_events(plane, "AlterClientQuotas")) == len(values))
        assert [event["detail"] for event in audit_events(plane, "AlterClientQuotas")] == [
            f"request_percentage={value}" for value in values]
