"""A mirror of a secured source, created and promoted in the console."""

from pathlib import Path

from harness.browser import Browser
from harness.console import look
from harness.control_plane import ControlPlane
from harness.isolated import isolated
from harness.secured import SecuredCluster

PASTE = "document.querySelector('dialog textarea').focus(); document.execCommand('insertText', false, arguments[0])"


def write_properties(source):
    """With the contents of PEM files as they are, and a chain of two certificates."""
    name = source.ca.issue("mirror", "/OU=Services/CN=admin").removesuffix(".pem")
    key, certificate, ca = (Path(path).read_text() for path in (f"{name}.key", f"{name}.crt", source.ca.certificate))
    return (f"ssl.truststore.certificates={ca}security.protocol=SSL\n"
            f"ssl.keystore.certificate.chain={certificate}{ca}\nssl.keystore.key=\n{key}")


@isolated
def test_pem_text_is_pasted_and_a_promotion_accepts_only_what_was_shown():
    source = SecuredCluster()
    try:
        source.start().create_topic("orders")
        source.moldau("produce", "orders", stdin="first\n")
        with ControlPlane(dev=True) as plane, Browser(plane) as browser:
            browser.sign_in()
            browser.open("/clusters/_dev/mirrors")
            browser.click("Create mirror")
            browser.fill(name="old", servers=source.address("TLS"))
            browser.script(PASTE, write_properties(source))
            browser.click("Create")
            browser.see("every client can read the copies", "dialog")
            browser.submit("Create")
            browser.see("orders\tmirroring\t1\t0")
            browser.see("different or unknown", ".mirror-facts")
            look(browser, "inventory")

            browser.click("Promote")
            browser.see("different authorizer acl", "dialog")
            browser.click("Promote now")
            browser.see("different or unknown, beginning with", "dialog .refusal")
            browser.see("different authorizer acl", "dialog")

            source.moldau("users", "set", "late", stdin="a-password")
            browser.fill(accepts=True)
            browser.click("Promote now")
            browser.see("1 item is different or unknown, beginning with user:late", "dialog .refusal")
            browser.see("different late user", "dialog")
            assert browser.script("return document.querySelector('[name=accepts]').checked") is False
            look(browser, "promotion")
            browser.submit("Promote now", accepts=True)
            browser.see("orders\tpromoted")
            look(browser, "promoted")
        source.finish()
    finally:
        source.kill_all()
