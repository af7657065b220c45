"""The three ready roles in a browser, behind nginx: what the pages offer, for a managed and an attached cluster."""

import json
from pathlib import Path

from harness import nginx
from harness.browser import TIMEOUT_S, Browser
from harness.console import moldau, running
from harness.control_plane import ControlPlane
from harness.groups import commit
from harness.identity_provider import IdentityProvider
from harness.isolated import isolated
from harness.secured import SecuredCluster

ROLES = ("--admins", "platform", "--viewers", "support", "--topic-users", "shop=shop.")
GROUPS = {"sso-admin": "platform", "sso-viewer": "support", "sso-topics-shop.": "shop"}
# What each page offers an administrator, apart from READING.
CHANGES = {
    "/": {"Create cluster"},
    "/configurations": {"Create configuration"},
    "/configurations/tuned": {"Delete", "New revision"},
    "/clusters/shop": {"Reboot broker-1", "Scale"},
    "/clusters/shop/balance": {"Edit rules"},
    "/clusters/shop/topics": {"Create topic"},
    "/clusters/shop/topics/shop.orders": {"Delete", "Empty", "Produce record", "Tail"},
    "/clusters/shop/topics/shop.orders/partitions": {"Add partitions", "Move partition 0"},
    "/clusters/shop/topics/shop.orders/settings": {"Edit retention.ms"},
    "/clusters/shop/schemas": {"Set registry", "Turn on the registry"},
    "/clusters/shop/group?id=shop.app": {"Delete", "Delay limit", "Reset offsets"},
    "/clusters/shop/quotas": {"Add quota"},
    "/clusters/shop/mirrors": {"Create mirror"},
    "/clusters/shop/access": {"Add ACL", "Remove"},
    "/clusters/shop/settings": {"Change security", "Delete cluster", "Edit tags"},
}
WITHOUT_CHANGES = [f"/clusters/shop/{view}"
                   for view in ("brokers", "activity", "transactions", "groups", "traffic", "channels")]
READING = {"Copy", "Java", "kcat and librdkafka", "Revision 1", "5 min", "15 min", "1 hour"}
USING = {"Create topic", "Produce record", "Tail", "Reset offsets"}
OF_RECORDS = {"Reload", "Stop", "Download these", "Record 0/0"}
# A control needs its data, and then the server's word that the role may use it. Pages poll, so they are never idle.
LIST_CONTROLS = """
const [path, done] = arguments;
if (!window.sent) {
  const send = fetch;
  const read = async (response) => new Response(await response.text(), response);
  window.sent = [];
  window.fetch = (...request) => sent[sent.push(send(...request).then(read)) - 1];
}
history.pushState(null, '', path);
dispatchEvent(new PopStateEvent('popstate'));
(async () => {
  for (let round = 0; round < 4; round = document.querySelector('main .loading') ? 0 : round + 1) {
    await Promise.allSettled(sent.splice(0));
    await new Promise((resume) => setTimeout(resume, 30));
    await new Promise(requestAnimationFrame);
  }
  const controls = [...document.querySelectorAll('main button, main a.button')].filter((e) => !e.closest('th'));
  done(controls.map((e) => e.ariaLabel ?? e.innerText.trim()));
})();
"""


def open_browser(plane):
    plane.url = nginx.URL
    return Browser(plane)


def sign_in(browser, provider, role):
    provider.person = {"sub": role, "preferred_username": "alice", "groups": [GROUPS[role]]}
    browser.driver.execute_cdp_cmd("Network.clearBrowserCookies", {})
    browser.open("/")
    browser.click("Sign in with single sign-on")
    browser.see(role, ".account")


def list_controls(browser, path):
    """With the message of each part that has failed to load."""
    browser.driver.set_script_timeout(TIMEOUT_S)
    controls = set(browser.driver.execute_async_script(LIST_CONTROLS, path))
    return controls - READING | set(browser.texts("main .not-loaded"))


@isolated
def test_the_pages_offer_each_role_only_what_it_may_do():
    with ControlPlane() as plane, IdentityProvider() as provider, nginx.nginx(f"proxy_pass {plane.url};"):
        provider.set_up(plane, *ROLES, console_url=nginx.URL)
        cluster = plane.create("shop", NumberOfBrokerNodes=2, BrokerNodeGroupInfo={
            "InstanceType": "kafka.m5.large", "ClientSubnets": ["a", "b"]})
        cluster.create_topic("shop.orders", 1)
        cluster.moldau("produce", "shop.orders", stdin="first\n")
        cluster.moldau("acls", "add", "--allow-principal", "Group:finance", "--consumer", "--topic", "other")
        commit(cluster.bootstrap(), "shop.app", "shop.orders", {0: 0})
        plane.msk.create_configuration(Name="tuned", ServerProperties=b"num.partitions=2")
        with open_browser(plane) as browser:
            offered, has_audit_trail, has_quotas = {}, {}, {}
            for role in "sso-viewer", "sso-topics-shop.", "sso-admin":
                sign_in(browser, provider, role)
                paths = [*CHANGES] if role == "sso-admin" else [*CHANGES, *WITHOUT_CHANGES]
                if role == "sso-topics-shop.":
                    paths.remove("/clusters/shop/quotas")  # it may not read them
                offered[role] = {path: list_controls(browser, path) for path in paths}
                has_audit_trail[role] = "Audit trail" in browser.text("nav")
                list_controls(browser, "/clusters/shop/traffic")
                has_quotas[role] = "Quotas" in browser.text("body")
            viewer, user = (set().union(*offered[role].values()) for role in ("sso-viewer", "sso-topics-shop."))
            assert (viewer, user - OF_RECORDS) == (set(), USING), offered
            assert [path for path, controls in CHANGES.items() if controls - offered["sso-admin"][path]] == [], offered
            assert list(has_audit_trail.values()) == list(has_quotas.values()) == [True, False, True]
            # No page has asked for something that the role is refused.
            assert browser.errors() == []

            list_controls(browser, "/clusters/shop/access")
            browser.click("Add ACL")
            browser.submit("Add", principal="Group:sales", operation="Read", resource="other")
            browser.see("Group:sales", "main")


@isolated
def test_a_person_uses_an_attached_cluster_with_the_consoles_login():
    with running(SecuredCluster()) as cluster, ControlPlane() as plane, IdentityProvider() as provider:
        provider.set_up(plane, *ROLES, console_url=nginx.URL)
        cluster.create_topic("billing")
        moldau(plane, "clusters", "attach", "legacy", "--bootstrap", cluster.address("ADMIN"), "--command-config",
               cluster.admin_properties)
        proxy = f"proxy_pass {plane.url}; proxy_set_header Host $host;"
        with nginx.nginx(proxy), open_browser(plane) as browser:
            sign_in(browser, provider, "sso-topics-shop.")
            browser.open("/clusters/legacy/topics")
            browser.click("Create topic")
            browser.submit("Create", name="shop.orders", partitions="1")
            browser.click("Produce record")
            browser.submit("Produce", value="first")
            browser.see("first", ".record-value")
            browser.open("/clusters/legacy/topics")
            browser.see("shop.orders", "main")
            assert "billing" not in browser.text("main")
            cookie, = browser.driver.execute_cdp_cmd("Storage.getCookies", {})["cookies"]
            assert cookie["secure"]

            sign_in(browser, provider, "sso-viewer")
            browser.open("/clusters/legacy/topics")
            browser.see("billing", "main")
            for view in "", "/access", "/topics/shop.orders":
                assert list_controls(browser, f"/clusters/legacy{view}") == set()
            assert "shop.orders" in browser.text("h1") and "first" not in browser.text("main")

            browser.allow_refusals()
            browser.click("Sign out")
            provider.refusal = {"error": "access_denied", "error_description": "<b>not assigned</b>"}
            browser.click("Sign in with single sign-on")
            browser.see("has refused the sign-in: <b>not assigned</b>")
        events = [json.loads(line) for line in Path(f"{plane.dir}/audit.log").read_text().splitlines()]
        assert [e["principal"].split(":")[-1] for e in events if e["action"] == "CreateTopics"] == \
            ["assumed-role/sso-topics-shop./alice"]
