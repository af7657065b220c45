"""A broker whose calls to the file system a preloaded library holds while the directory $HELD exists."""
from contextlib import contextmanager
from pathlib import Path

import pytest

from harness.authorization_table import batch, error_codes
from harness.cluster import preload, wait_for
from harness.kafka_schema import Connection
from harness.replicated import ReplicatedCluster
from harness.timing import scaled

SMALL = batch(b"x")
REQUEST_TIMED_OUT = 7


def produce(cluster, topic, partition=0, records=SMALL, awaits_sync=True):
    request = {"transactional_id": None, "acks": -1, "timeout_ms": 100_000 if awaits_sync else 1,
               "topic_data": [{"name": topic, "partition_data": [{"index": partition, "records": records}]}]}
    allowed = set() if awaits_sync else {REQUEST_TIMED_OUT}
    with Connection(cluster.bootstrap, timeout=scaled(120)) as connection:
        wait_for(f"{topic} takes a record",
                 lambda: set(error_codes(connection.call("Produce", 9, **request))) <= allowed)


def start_with_library(cluster, monkeypatch, library_source, variable, directory):
    """The library finds the directory in that variable of the environment."""
    library = preload(cluster.dir, library_source, "moldau-broker")
    if not library:
        pytest.skip("no library can be preloaded")
    with monkeypatch.context() as patch:
        patch.setenv("LD_PRELOAD", library)
        patch.setenv(variable, str(directory))
        cluster.start()


@contextmanager
def start_holding_broker(monkeypatch, library_source, settings):
    """Yields the cluster, which has the topic orders, and that directory."""
    cluster = ReplicatedCluster(1, settings={"sandbox": "false", **settings})
    held = Path(cluster.dir, "held")
    try:
        start_with_library(cluster, monkeypatch, library_source, "HELD", held)
        cluster.create_topic("orders")
        produce(cluster, "orders")
        yield cluster, held
    finally:
        if held.exists():
            held.rename(f"{held}-over")
        cluster.finish()
