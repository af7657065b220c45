"""The console restores a topic and a deleted cluster from MinIO. Started by `run`."""

import os

from harness.browser import Browser
from harness.control.backups import SMALL, clusters, fill, launch, read
from harness.control.tiering import write_properties
from harness.control_plane import ControlPlane
from harness.tiered.minio import Minio
from harness.tiered.s3_mock import KEY_ID, SECRET, without_key


def test_the_console_restores_from_a_bucket(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with Minio(os.environ["MOLDAU_MINIO"]) as store:
        keys = write_properties(tmp_path / "keys", {"aws_access_key_id": KEY_ID, "aws_secret_access_key": SECRET})
        settings = write_properties("tier.conf", without_key(store.url, aws_credentials_file=keys))
        with ControlPlane("--tiered-storage", settings) as plane, Browser(plane) as browser:
            shop = launch(plane, "create", "shop", *SMALL, "--backup", "1s")
            # A restore waits for several of these intervals before it takes the store over.
            clusters(plane, "configure", "shop", "--set", "remote.log.sweep.interval.ms=6000")
            fill(shop)
            assert store.objects()
            shop.moldau("topics", "delete", "orders", "--yes")
            browser.sign_in()
            browser.open("/clusters/shop/topics")
            browser.click("Restore orders")
            browser.submit("Restore")
            browser.see("with 2 offsets", ".restores")
            assert read(shop) == "one\ntwo\n"

            browser.expect_deletion("shop")
            assert plane.clusters("delete", "shop").returncode == 0
            browser.open("/")
            browser.click("Restore the backup of shop")
            browser.submit("Restore", name="heir")
            browser.see("Restore backup Completed", ".timeline > li:first-child summary")
            browser.open("/clusters/heir/topics/orders?from=oldest")
            browser.see("one\ntwo", ".record-value")
