"""The console shows a spare, and its takeover of a lost broker."""

from harness import records
from harness.browser import Browser
from harness.console import look
from harness.control_plane import ControlPlane
from harness.isolated import isolated
from harness.replicated import ReplicatedCluster


@isolated
def test_a_spare_and_its_takeover():
    cluster = ReplicatedCluster(brokers=3, plaintext=True)
    cluster.brokers[3].settings.update({"broker.spare": "true", "broker.rack": "zone-spare"})
    with ControlPlane() as plane, Browser(plane) as browser:
        try:
            cluster.start()
            cluster.create_topic("t", partitions=2, replicas=2)
            assert records.send(cluster, "t", records.numbered(0, 10)) == [None] * 10
            # Its only replica is lost with its broker, so the takeover lasts until the topic is deleted.
            cluster.moldau("topics", "create", "single", "--partitions", "1", "--replication-factor", "1")
            cluster.moldau("topics", "move", "single:0", "--to", "2")
            assert plane.clusters("attach", "shop", "--bootstrap", cluster.bootstrap).returncode == 0
            browser.sign_in()
            browser.open("/clusters/shop")
            browser.see("broker-3\tReady", ".spares")
            browser.see("Spare", "[data-node=broker-3]")
            look(browser, "spare")

            cluster.brokers[2].kill()
            cluster.moldau("configs", "set", "--broker-defaults", "spare.takeover.delay.ms=1000")
            browser.see("Broker 3 has 2 of its 3 partitions.", ".spares")
            look(browser, "takeover")
            cluster.moldau("topics", "delete", "single", "--yes")
            browser.see("broker-2\tNot ready\tIt cannot take over, because it is down.", ".spares")
        finally:
            cluster.kill_all()
