"""Configurations and changes to a cluster through the console, in a real browser."""

from harness.browser import Browser
from harness.control.load import steady_load
from harness.control.operations import brokers_of
from harness.control_plane import ControlPlane
from harness.isolated import isolated


def change(browser, setting, operation, **values):
    browser.click("Settings")
    browser.click(f"Change {setting}")
    browser.submit("Apply", **values)
    browser.see(f"{operation} Completed", ".timeline > li:first-child summary")


@isolated
def test_another_configuration_shows_the_settings_that_it_removes():
    with ControlPlane() as plane, Browser(plane) as browser:
        present = plane.msk.create_configuration(Name="present", ServerProperties="log.retention.hours=720")["Arn"]
        plane.msk.create_configuration(Name="hardened", ServerProperties="metrics.restricted=true")
        plane.create("shop", NumberOfBrokerNodes=2, BrokerNodeGroupInfo=brokers_of("kafka", "a"),
                     ConfigurationInfo={"Arn": present, "Revision": 1})
        browser.sign_in()
        browser.open("/clusters/shop/settings")
        browser.click("Change configuration")
        browser.fill(arn="hardened")
        browser.see("− log.retention.hours=720\n+ metrics.restricted=true", "dialog .diff")


@isolated
def test_configurations_and_changes():
    with ControlPlane().with_failing_settings() as plane, Browser(plane) as browser:
        zones = {"InstanceType": "kafka.m5.large", "ClientSubnets": ["a", "b"]}
        cluster = plane.create("shop", NumberOfBrokerNodes=2, BrokerNodeGroupInfo=zones, Tags={"old": "1", "a=b": "c "})
        browser.sign_in()
        browser.click("Configurations")
        browser.click("Create configuration")
        browser.submit("Create", name="tuned", text="num.partitions=2\nlog.retention.hours=1")
        browser.click("New revision")
        browser.submit("Save", text="log.retention.hours=1\nnum.partitions=4")
        browser.see("  log.retention.hours=1\n− num.partitions=2\n+ num.partitions=4", ".diff")

        browser.click("shop")
        change(browser, "configuration", "Update cluster configuration", harm="records older than 1 h")
        change(browser, "storage", "Update storage", storage="2000")
        browser.see("1000 GiB → 2000 GiB", ".timeline")
        browser.click("Settings")
        browser.click("Change auto-scaling")
        browser.submit("Save", target="70", maximum="3000")
        browser.see("At 70 %, up to 3,000 GiB")
        change(browser, "broker type", "Update broker type", type="kafka.m7g.large")
        change(browser, "kafka version", "Update cluster kafka version", version="3.7.x")
        change(browser, "open monitoring", "Update monitoring")
        hanging = plane.msk.create_configuration(Name="hanging", ServerProperties="num.partitions=15")["Arn"]
        plane.msk.update_cluster_configuration(
            ClusterArn=cluster.arn,
            CurrentVersion=cluster.info()["CurrentVersion"],
            ConfigurationInfo={"Arn": hanging, "Revision": 1},
        )
        browser.click("Cancel change")
        browser.submit("Cancel the change")
        browser.see("Update cluster configuration Cancelled", ".timeline > li:first-child summary")
        before = cluster.pid("broker-2")
        browser.click("Reboot broker-2")
        browser.submit("Reboot")
        browser.see("Reboot broker-2 Completed", ".timeline summary")
        assert cluster.pid("broker-2") != before
        browser.click("Settings")
        browser.click("Edit tags")
        browser.submit("Save", tags="a=b=c \nnew=<b>2</b>")
        browser.see("new=<b>2</b>")

        info = cluster.info()
        software, group = info["CurrentBrokerSoftwareInfo"], info["BrokerNodeGroupInfo"]
        assert (software["ConfigurationRevision"], software["KafkaVersion"]) == (2, "3.7.x")
        assert (group["InstanceType"], group["StorageInfo"]["EbsStorageInfo"]["VolumeSize"]) == (
            "kafka.m7g.large",
            2000,
        )
        assert info["OpenMonitoring"]["Prometheus"]["JmxExporter"]["EnabledInBroker"]
        assert info["Tags"] == {"a=b": "c ", "new": "<b>2</b>"}


@isolated
def test_options_without_effect_and_serverless_clusters_are_shown_as_such():
    with ControlPlane("--aws-only-options", "store") as plane, Browser(plane) as browser:
        plane.create("shop", LoggingInfo={"BrokerLogs": {"S3": {"Enabled": True}}})
        plane.msk.create_cluster_v2(ClusterName="events", Serverless={"VpcConfigs": [{"SubnetIds": ["a", "b"]}]})
        browser.sign_in()
        browser.see("Serverless · IAM only")
        browser.open("/clusters/shop")
        browser.see("have no effect: loggingInfo.brokerLogs.s3.enabled")
        browser.open("/clusters/events")
        browser.see("6 of 6 serving")
        browser.open("/clusters/events/activity")
        browser.see("3 of 3 brokers are ready", ".timeline")
        browser.open("/clusters/events/settings")
        browser.see("Broker type")
        assert browser.texts("button[aria-label^=Change]:enabled") == []


@isolated
def test_the_load_and_the_moves_are_shown():
    with ControlPlane("--rebalance-after-s", "3") as plane, Browser(plane) as browser:
        cluster = plane.create("shop", NumberOfBrokerNodes=2, BrokerNodeGroupInfo=brokers_of("kafka", "a"))
        browser.sign_in()
        browser.click("shop")
        browser.click("Balance")
        browser.see("Nothing has moved")
        browser.click("Turn rebalancing on")
        browser.submit("Apply")
        browser.see("Update rebalancing Completed", ".timeline summary")
        cluster.create_topic("hot", 4, replica_assignment=[[1, 2]] * 4)
        browser.click("Balance")
        with steady_load(cluster, "hot", 4):
            browser.see("Leadership from 1 to 2")
            browser.see("of client traffic, and its share is")
            browser.see("kB/s", "label")
        browser.click("Edit rules")
        browser.submit("Save", excluded="hot, logs-*", hours="22-6")
        browser.see("Excluded topics: hot, logs-*")
        browser.see("in the hours 22-6 UTC")


@isolated
def test_a_partition_is_moved_by_hand():
    with ControlPlane() as plane, Browser(plane) as browser:
        cluster = plane.create("shop", NumberOfBrokerNodes=3, BrokerNodeGroupInfo=brokers_of("kafka", "a"))
        cluster.create_topic("orders", 1, replica_assignment=[[1, 2]])
        browser.sign_in()
        browser.open("/clusters/shop/topics/orders/partitions")
        browser.click("Move partition 0")
        browser.submit("Apply", brokers="2, 1")
        browser.see("Broker 2", "td")
        browser.click("Move partition 0")
        browser.submit("Apply", brokers="3, 1")
        browser.see("Broker 3", "td")
        browser.click("Move partition 0")
        browser.fill(brokers="3")
        browser.see("Name 2 brokers: a move keeps the number of replicas.", "dialog")
        assert not browser.is_enabled("Apply")


@isolated
def test_a_replica_that_is_copied_for_load_is_not_shown_as_under_replicated():
    with ControlPlane("--rebalance-after-s", "3", "--rebalance-day-s", "5") as plane, Browser(plane) as browser:
        cluster = plane.create("shop", NumberOfBrokerNodes=2, BrokerNodeGroupInfo=brokers_of("express", "a"))
        cluster.moldau("configs", "set", "--broker", "2", "follower.replication.throttled.rate=1000")
        cluster.create_topic("hot", 4, replica_assignment=[[1]] * 4)
        browser.sign_in()
        with steady_load(cluster, "hot", 4):
            browser.open("/clusters/shop/balance")
            browser.see("Partitions being copied: 2")
            for path in ("/clusters/shop/topics", "/clusters/shop/topics/hot"):
                browser.open(path)
                browser.see("In sync")
            browser.open("/clusters/shop/balance")
            browser.see("Partitions being copied: 2")
