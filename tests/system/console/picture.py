"""Takes docs/images/console.png again: a managed cluster under load, after a killed broker was healed. It is no test,
so pytest runs it only when it is named: pytest tests/system/console/picture.py"""

import signal
import threading
import time

from confluent_kafka import Consumer, Producer

from harness.browser import Browser
from harness.cluster import wait_for
from harness.control_plane import ControlPlane
from harness.isolated import isolated
from harness.manual import TOP

TOPICS = ["orders", "payments", "clicks", "shipments"]
BROKERS = {"InstanceType": "kafka.m5.large", "ClientSubnets": ["zone-a", "zone-b", "zone-c"],
           "StorageInfo": {"EbsStorageInfo": {"VolumeSize": 20}}}
SECONDS_OF_CHARTS = 20


def keep_busy(bootstrap, ended):
    settings = {"bootstrap.servers": bootstrap, "log_level": 0}
    producer = Producer({**settings, "enable.idempotence": True})
    consumer = Consumer({**settings, "group.id": "billing", "auto.commit.interval.ms": 200})
    consumer.subscribe(TOPICS)
    while not ended.wait(0.05):
        for number in range(24):
            producer.produce(TOPICS[number // 6], b"x" * 500, partition=number % 6)
        producer.poll(0)
        consumer.consume(1000, 0)


@isolated
def test_take_the_picture():
    with ControlPlane(dev=True) as plane, Browser(plane) as browser:
        cluster, ended = plane.create("shop", BrokerNodeGroupInfo=BROKERS), threading.Event()
        for topic in TOPICS:
            cluster.create_topic(topic, 6)
        threading.Thread(target=keep_busy, args=(cluster.bootstrap(), ended), daemon=True).start()
        # A topic that is created while a broker is down gets no leaders on that broker.
        wait_for("the group", lambda: "billing" in cluster.moldau("groups", "list"), 60)
        cluster.signal("broker-2", signal.SIGKILL)
        cluster.next_healing("broker-2")
        time.sleep(SECONDS_OF_CHARTS)
        browser.sign_in()
        browser.click("shop")
        browser.see("records/s")
        browser.see("all partitions are in sync")
        browser.driver.save_screenshot(str(TOP / "docs/images/console.png"))
        ended.set()
