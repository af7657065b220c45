"""The console in a real browser. A test fails if the browser's own console shows an error."""

import signal

from confluent_kafka import Consumer

from harness.browser import Browser
from harness.cluster import wait_for
from harness.control_plane import ControlPlane, ManagedCluster
from harness.isolated import isolated

MARKUP = "<img src=x onerror=alert(1)><script>document.title='owned'</script> &amp;"
READ_FROM_FORMER_LEADERS = """
import('/console/assets/reader.js').then(async ({ Reader }) => {
  const reader = new Reader('shop', 'orders', { from: 'oldest' });
  reader.cursors = await reader.open();
  for (const cursor of reader.cursors) cursor.leader = arguments[0] ?? (cursor.leader % 3) + 1;
  await reader.loadPage();
  arguments[1]([reader.records.length, [...reader.problems]]);
});"""
POLL_WHILE_SIGNING_OUT = """
const realFetch = fetch;
window.fetch = async (path, options) => {
  const response = await realFetch(path, options);
  if (options.method === 'DELETE') {
    const { msk } = await import('/console/assets/api.js');
    window.latePoll = await msk('GET', '/api/v2/clusters').catch((error) => error.message);
  }
  return response;
};"""

# The links of 0.9.0, each with the tabs that are selected when it is open.
TABS_OF_LINKS = {
    "": ["Overview", "Summary"], "/metrics": ["Overview", "Metrics"], "/balance": ["Overview", "Balance"],
    "/activity": ["Overview", "Activity"], "/topics": ["Topics", "All topics"], "/schemas": ["Topics", "Schemas"],
    "/groups": ["Consumer groups"], "/traffic": ["Traffic", "Load and clients"],
    "/mirrors": ["Integrations", "Mirrors"], "/channels": ["Integrations", "Channels"],
    "/access": ["Access", "Users and ACLs"], "/audit": ["Access", "Audit"], "/settings": ["Settings"],
}


def follow_the_links_of_an_earlier_release(browser):
    for path, tabs in TABS_OF_LINKS.items():
        browser.script("history.pushState(null, '', arguments[0]); m.redraw()", f"/clusters/shop{path}")
        wait_for(f"the tabs {tabs}", lambda tabs=tabs: browser.texts("main nav [aria-current=true]") == tabs, 60)


@isolated
def test_a_warning_shows_in_the_api_the_command_and_the_console():
    with ControlPlane() as plane, Browser(plane) as browser:
        configuration = plane.msk.create_configuration(Name="few", ServerProperties="group.stall.warning.ms=1000")
        cluster = plane.create("shop", ConfigurationInfo={"Arn": configuration["Arn"], "Revision": 1})
        cluster.create_topic("t", 1)
        cluster.moldau("produce", "t", stdin="x\n" * 9)
        consumer = Consumer({"bootstrap.servers": cluster.bootstrap(), "group.id": MARKUP, "enable.auto.commit": False,
                             "auto.offset.reset": "earliest"})
        consumer.subscribe(["t"])
        consumer.commit(wait_for("a record", lambda: consumer.poll(1), 60), asynchronous=False)
        message = f"group {MARKUP} is stuck in 1 partition, with a lag of 8"
        wait_for("stateInfo", lambda: cluster.info().get("StateInfo") == {
            "Code": "GROUP_STALLED", "Message": f"warning: {message}"}, 90)
        assert message in plane.clusters("list").stdout and message in cluster.moldau("health")
        browser.sign_in()
        browser.click("shop")
        browser.see(message, "[data-problem=group_stalled]")
        assert browser.texts("main :is(img, script)") == []
        consumer.close()


@isolated
def test_the_life_of_a_cluster():
    with ControlPlane() as plane, Browser(plane) as browser:
        browser.open("/")
        browser.see("Secret access key")
        browser.sign_in()
        assert "token" not in browser.driver.current_url

        browser.click("Create cluster")
        browser.fill(name="shop", tags="owner=<i>me</i>")
        browser.click("Create cluster")
        browser.see("6 of 6 serving")
        assert browser.texts(".zone h3") == ["zone-a", "zone-b", "zone-c"]
        cluster = ManagedCluster(plane, plane.msk.list_clusters()["ClusterInfoList"][0]["ClusterArn"]).wait()
        strings = plane.request("GET", f"/v1/clusters/{cluster.quoted_arn}/bootstrap-brokers")[1]
        browser.see(strings["bootstrapBrokerStringTls"], ".copyable")

        browser.click("Topics")
        browser.click("Create topic")
        browser.submit("Create", name="orders", partitions="3")
        browser.click("Produce record")
        browser.submit("Produce", key="<b>key</b>", value=MARKUP, headers="<i>name</i>=<u>value</u>")
        browser.see(MARKUP, ".record-value")
        browser.act("//tr[contains(@class, 'record')]", lambda row: row.click())
        browser.see("<i>name</i>: <u>value</u>", ".detail")
        assert browser.texts(".detail pre")[:2] == ["<b>key</b>", MARKUP]
        assert browser.texts("main :is(img, script, b, i, u)") == []
        for gone_broker in None, 9:
            assert browser.driver.execute_async_script(READ_FROM_FORMER_LEADERS, gone_broker) == [1, []]
        consumer = Consumer(
            {
                "bootstrap.servers": strings["bootstrapBrokerStringTls"],
                "security.protocol": "SSL",
                "ssl.ca.pem": strings["moldau"]["caCertificate"],
                "group.id": "g",
                "auto.offset.reset": "earliest",
            }
        )
        consumer.subscribe(["orders"])
        record = wait_for("the record", lambda: consumer.poll(1), 60)
        consumer.close()
        assert (record.value(), record.headers()) == (MARKUP.encode(), [("<i>name</i>", b"<u>value</u>")])

        browser.click("shop")
        browser.click("Scale")
        browser.submit("Apply", brokers="6")
        browser.see("Increase broker count Completed", ".timeline summary")
        browser.see("9 of 9 serving")
        assert cluster.info()["NumberOfBrokerNodes"] == 6

        killed = cluster.pid("broker-2")
        cluster.signal("broker-2", signal.SIGKILL)
        browser.see("Heal broker-2 Completed", ".timeline summary")
        browser.see("signal 9", ".timeline")
        browser.see("Serving", "[data-node=broker-2]")
        assert cluster.pid("broker-2") != killed
        browser.see("% of ", "[data-node=broker-2] .volume")
        is_volume = browser.text("[data-node=broker-2] .volume").startswith("Volume: ")
        browser.see("of 1,000 GiB" if is_volume else "The settings let each broker store up to 1,000 GiB.")

        def count_leaders():
            return sum(int(n) for n in browser.texts(".node.broker dl div:first-child dd") if n.isdigit())

        browser.see("with 3 partitions; internal topics have 50 more")
        wait_for("a leader for each partition", lambda: count_leaders() == 53, 60)

        follow_the_links_of_an_earlier_release(browser)
        browser.see("owner=<i>me</i>")
        browser.expect_deletion("shop")
        browser.click("Delete cluster")
        browser.submit("Delete", confirmation="shop")
        browser.see("Create your first cluster")
        assert plane.msk.list_clusters()["ClusterInfoList"] == []
        browser.script(POLL_WHILE_SIGNING_OUT)
        browser.click("Sign out")
        browser.see("Secret access key")
        assert browser.script("return window.latePoll") == "You are signing out."
        browser.sign_in()
        browser.see("Create your first cluster")
