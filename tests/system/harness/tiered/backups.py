"""Clusters with a backup: their settings, their records, and what has reached the store."""

import contextlib
import json
import pathlib
import time

from confluent_kafka import Consumer, Producer, TopicPartition

from harness.cluster import wait_for
from harness.logins import librdkafka
from harness.timing import scaled

KEY = "backup.secrets.key=" + "k" * 32
FAST = {"backup.interval.ms": 400, "remote.log.sweep.interval.ms": 2000, "offsets.topic.num.partitions": 2,
        "transaction.state.log.num.partitions": 1, "backup.secrets.key": "k" * 32}


def store_of(cluster):
    return "--set", f"rsm.config.storage.root={cluster.store}"


def beside(tiered, original, brokers=1, settings=None):
    """A new cluster with the same store."""
    return tiered(brokers=brokers, settings=FAST | {"rsm.config.storage.root": original.store} | (settings or {}))


def destroy(cluster):
    for broker in cluster.brokers.values():
        broker.kill()


def outcome(cluster, *args):
    done = cluster.moldau(*args, check=False)
    return done.returncode, done.stderr


def as_json(cluster, *args):
    return json.loads(cluster.moldau(*args, "--output", "json", check=False).stdout or "{}")


def wait_backed_up(cluster):
    now_ms = time.time() * 1000
    wait_for("a backup of all", lambda: (as_json(cluster, "restore", "--dry-run", *store_of(cluster), "--from",
             as_json(cluster, "backup", "status")["backup_id"]).get("complete_ms") or 0) > now_ms + 500)


def turn_backups_off(cluster):
    """The backup manager publishes the new interval a moment after the setting has changed."""
    cluster.moldau("configs", "set", "--broker-defaults", "backup.interval.ms=0")
    wait_for("backups are off", lambda: as_json(cluster, "backup", "status").get("enabled") is False)


def produce(cluster, topic, values, producer=None, **record):
    settings = {**librdkafka(cluster.bootstrap), "enable.idempotence": True}
    own = Producer(settings) if producer is None else producer
    for value in values:
        own.produce(topic, value, **({"partition": 0} | record))
    assert own.flush(scaled(30)) == 0


def read(cluster, topic, partition=0):
    """Offsets and values, as a read_committed consumer sees them."""
    consumer = Consumer({**librdkafka(cluster.bootstrap), "group.id": "reader", "enable.partition.eof": True,
                         "enable.auto.commit": False, "isolation.level": "read_committed", "fetch.wait.max.ms": 10})
    consumer.assign([TopicPartition(topic, partition, -2)])
    records = []
    while (message := consumer.poll(scaled(30))) is not None and not message.error():
        records.append((message.offset(), message.value()))
    consumer.close()
    assert message is not None
    return records


def committed(cluster, topic, offset=None):
    consumer = Consumer({**librdkafka(cluster.bootstrap), "group.id": "app"})
    if offset is not None:
        consumer.commit(offsets=[TopicPartition(topic, 0, offset)], asynchronous=False)
    found = consumer.committed([TopicPartition(topic, 0)], 30)[0].offset
    consumer.close()
    return found


def options_of(settings):
    return [word for name, value in settings.items() for word in ("--set", f"{name}={value}")]


def wait_for_complete_point(cluster):
    since_ms = time.time() * 1000

    def is_stored():
        now_ms = time.time() * 1000
        age_ms = as_json(cluster, "backup", "status")["age_ms"]
        return age_ms is not None and now_ms - age_ms > since_ms + 100

    wait_for("a complete point", is_stored, 60)


def is_stored(cluster, text):
    """Whether an object of any kind has these bytes."""
    for path in cluster.objects():
        with contextlib.suppress(FileNotFoundError):
            if text in pathlib.Path(path).read_bytes():
                return True
    return False


def wait_erased(cluster, text):
    wait_for(f"no object has {text}", lambda: not is_stored(cluster, text), 60)
