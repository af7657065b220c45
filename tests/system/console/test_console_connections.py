"""The first connection of a client, and the console's own: over TLS, and with a session that expires."""

import glob
import subprocess
from pathlib import Path

from confluent_kafka.admin import AdminClient

from harness.browser import Browser
from harness.cluster import BUILD, wait_for
from harness.console import copy_client_settings
from harness.control.operations import brokers_of
from harness.control.security import SCRAM, create
from harness.control_plane import ControlPlane
from harness.isolated import isolated, sh
from harness.timing import scaled


def connect_with_copied_settings(browser, cluster, listener):
    settings = copy_client_settings(browser, cluster, listener, "kcat and librdkafka")
    listed = subprocess.run(["kcat", "-F", "client.properties", "-L", "-m", "30"], capture_output=True, text=True,
                            timeout=scaled(60), check=False)
    assert "1 brokers" in listed.stdout, (settings, listed.stderr)
    assert len(AdminClient(settings).list_topics(timeout=scaled(30)).brokers) == 1


@isolated
def test_kcat_and_librdkafka_connect_with_the_copied_settings():
    sh(f"{BUILD}/moldau quorum certs pki node client 127.0.0.1", "cat pki/client.key pki/client.pem > client.pem")
    with ControlPlane() as plane, Browser(plane) as browser:
        size = {"NumberOfBrokerNodes": 1, "BrokerNodeGroupInfo": brokers_of("kafka", "a")}
        ca = plane.clusters("import-ca", "pki/ca.pem").stdout.strip()
        create(plane, "open", EncryptionInfo={"EncryptionInTransit": {"ClientBroker": "TLS_PLAINTEXT"}}, **size)
        browser.sign_in()
        connect_with_copied_settings(browser, "open", "TLS")
        connect_with_copied_settings(browser, "open", "Plaintext")
        closed = create(plane, "closed", **size,
                        ClientAuthentication={"Sasl": SCRAM, "Tls": {"CertificateAuthorityArnList": [ca]}})
        closed.moldau("users", "set", "alice", stdin="secret-password\n")
        connect_with_copied_settings(browser, "closed", "SCRAM")
        connect_with_copied_settings(browser, "closed", "TLS")


@isolated
def test_the_console_over_tls():
    sh(f"{BUILD}/moldau quorum certs pki node api 127.0.0.1")
    tls = ("--tls-certificate", "pki/api.pem", "--tls-key", "pki/api.key")
    with ControlPlane(*tls) as plane, Browser(plane) as browser:
        browser.sign_in(AWS_CA_BUNDLE="pki/ca.pem")
        assert browser.driver.current_url.startswith("https://")
        (cookie,) = browser.driver.execute_cdp_cmd("Network.getAllCookies", {})["cookies"]
        assert cookie["secure"] and cookie["httpOnly"]
        browser.click("Create cluster")
        browser.fill(name="shop", zones="a", scram=True)
        browser.click("Create cluster")
        browser.see("4 of 4 serving")
        browser.click("Access")
        browser.click("Add user")
        browser.submit("Add", user="alice", password="secret-password")
        browser.see("alice\tSCRAM-SHA-512")


@isolated
def test_an_expired_session_keeps_the_open_dialog():
    plane = ControlPlane()
    (library,) = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")
    clock = Path("clock").absolute()
    clock.write_text("+0\n")
    plane.command[:0] = ["env", f"LD_PRELOAD={library}", f"FAKETIME_TIMESTAMP_FILE={clock}", "FAKETIME_NO_CACHE=1",
                         "DONT_FAKE_MONOTONIC=0", "NO_FAKE_STAT=1", "ASAN_OPTIONS=verify_asan_link_order=0"]
    with plane, Browser(plane) as browser:
        browser.allow_refusals()
        browser.sign_in()
        browser.click("Configurations")
        browser.click("Create configuration")
        browser.fill(name="tuned")
        Path("later").write_text("+13h\n")
        Path("later").replace(clock)
        browser.see("Your session has ended.")
        browser.fill(accessKeyId=plane.env["AWS_ACCESS_KEY_ID"], secretAccessKey=plane.env["AWS_SECRET_ACCESS_KEY"])
        browser.click("Sign in")
        wait_for("the dialog", lambda: browser.value("name") == "tuned")
        browser.submit("Create")
        browser.see("Revision 1")
