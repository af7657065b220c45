"""Backups of managed clusters through the console, in a real browser."""

from browser import Browser
from cluster import wait_for
from control.test_control_operations import configure
from control_plane import ControlPlane
from isolated import isolated
from tiered.test_managed_backup import QUICK, directories, fill, launch, listed, read


@isolated
def test_a_cluster_is_backed_up_deleted_and_restored():
    with ControlPlane() as plane, Browser(plane) as browser:
        one_zone = {"InstanceType": "kafka.m5.large", "ClientSubnets": ["a"]}
        cluster = plane.create("shop", NumberOfBrokerNodes=1, BrokerNodeGroupInfo=one_zone,
                               ConfigurationInfo=configure(plane, "quick", QUICK))
        browser.sign_in()
        browser.open("/clusters/shop/settings")
        browser.click("Change backups")
        browser.submit("Apply", backup=True, backupSeconds="0.4", backupDays="2")
        browser.see("Update backup Completed", ".timeline > li:first-child summary")
        fill(cluster)
        browser.see("interval 400 ms", ".backup")
        browser.click("Settings")
        browser.expect_deletion("shop")
        browser.click("Delete cluster")
        browser.see("Its backup stays for 2 d.", "dialog")
        browser.submit("Delete", confirmation="shop")

        browser.click("Restore the backup of shop")
        browser.see("0 ACLs, 1 user", "dialog")
        browser.submit("Restore", name="heir")
        browser.see("Restore backup Completed", ".timeline > li:first-child summary")
        assert read(launch(plane, "describe", "heir")) == "one\ntwo\n"
        browser.expect_deletion("heir")
        plane.clusters("delete", "heir")
        browser.open("/")
        browser.click("Delete the backup of heir")
        browser.submit("Delete", confirmation="heir")
        wait_for("the purge", lambda: not listed(plane))
        assert directories(plane) == []

        browser.open("/create")
        browser.fill(name="new", backup=True)
        browser.click("Create cluster")
        browser.see("interval 1 min", ".backup")
