"""The ready roles in a browser, behind nginx."""

import json
from pathlib import Path

from harness import nginx
from harness.browser import TIMEOUT_S, Browser
from harness.console import moldau, running
from harness.control_plane import ControlPlane
from harness.identity_provider import IdentityProvider
from harness.isolated import isolated
from harness.secured import SecuredCluster

ROLES = ("--admins", "platform", "--viewers", "support", "--topic-users", "shop=shop.")
GROUPS = {"sso-admin": "platform", "sso-viewer": "support", "sso-topics-shop.": "shop"}
READING = {"Copy", "Java", "kcat and librdkafka", "Revision 1", "5 min", "15 min", "1 hour"}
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
