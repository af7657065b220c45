"""The console's HTTP API without a browser, and clusters and records for it to show."""

import contextlib
import http.client
import json
import os
import shutil
import time
from pathlib import Path

from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic

from harness.browser import sign_in_link
from harness.cluster import BUILD
from harness.control_plane import PORT
from harness.timing import scaled

CLIENT = {"bootstrap.servers": "127.0.0.1:9092"}
SIZES = {"laptop": (1280, 800), "tablet": (1024, 768), "phone": (390, 800)}
FIND_OVERFLOW = """
const boxes = 'html, .card, dialog, dialog form > .stack' + (innerWidth > 800 ? ', .scroll' : '');
return [...document.querySelectorAll(boxes)].filter((box) => box.scrollWidth > box.clientWidth + 1)
  .map((box) => `${box.scrollWidth - box.clientWidth} px at ${innerWidth} px: ${box.innerText.slice(0, 40)}`);
"""


@contextlib.contextmanager
def running(cluster):
    try:
        yield cluster.start()
        cluster.finish()
    finally:
        cluster.kill_all()


def create_topics(**partitions):
    admin = AdminClient(CLIENT)
    topics = [NewTopic(name, count, config={"retention.ms": "-1"}) for name, count in partitions.items()]
    for future in admin.create_topics(topics).values():
        future.result(scaled(30))


def produce(topic, records, **settings):
    producer = Producer({**CLIENT, **settings})
    for record in records:
        producer.produce(topic, **record)
    assert producer.flush(scaled(30)) == 0


def moldau(plane, *arguments):
    r = plane.run(f"{BUILD}/moldau", *arguments)
    assert r.returncode == 0, r.stderr
    return r.stdout


def look(browser, name):
    """Nothing overflows. CONSOLE_SCREENSHOTS=DIRECTORY also saves the views."""
    for size, (width, height) in SIZES.items():
        browser.resize(width, height)
        time.sleep(0.3)  # charts resize themselves
        if directory := os.getenv("CONSOLE_SCREENSHOTS"):
            browser.driver.save_screenshot(f"{directory}/{name}-{size}.png")
        assert browser.script(FIND_OVERFLOW) == []
    browser.resize(*SIZES["laptop"])


def copy_client_settings(browser, cluster, listener, client):
    """Writes client.properties as the cluster's page shows it, for the user alice. Returns the settings."""
    browser.open(f"/clusters/{cluster}")
    if listener:
        browser.click(listener)
    browser.click(client)
    browser.see(client, "[aria-pressed=true]")
    text = browser.texts(".copyable pre")[1].replace("=USER", "=alice").replace('"USER"', '"alice"')
    text = text.replace("PASSWORD", "secret-password")
    Path("client.properties").write_text(text + "\n")
    shutil.copy(f"{browser.plane.dir}/ca.pem", "ca.pem")
    return dict(line.split("=", 1) for line in text.splitlines())


class Page:
    """Sends what the page sends. A header that is given as None is left out."""

    def __init__(self, port=PORT):
        self.port = port
        self.headers = {"Host": f"127.0.0.1:{port}", "Origin": f"http://127.0.0.1:{port}"}

    def send(self, method, path, body=None, **headers):
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=scaled(60))
        given = {**self.headers, **{name.replace("_", "-"): value for name, value in headers.items()}}
        connection.request(
            method,
            path,
            body if isinstance(body, bytes | None) else json.dumps(body),
            {name: value for name, value in given.items() if value is not None},
        )
        self.response = connection.getresponse()
        text = self.response.read()
        connection.close()
        self.body = json.loads(text) if self.response.getheader("Content-Type") == "application/json" else text
        return self.response.status

    def sign_in(self, **credentials):
        status = self.send("POST", "/console/session", credentials)
        if status == 200:
            self.headers["Cookie"] = self.response.getheader("Set-Cookie").split(";")[0]
            self.headers["X-Moldau-CSRF"] = self.body["csrf"]
        return status

    def kafka(self, call, request, cluster="_dev", **members):
        return self.send("POST", "/console/kafka", {"cluster": cluster, "call": call, "request": request, **members})


def new_token(plane, **variables):
    return sign_in_link(plane, **variables).split("#token=")[1]
