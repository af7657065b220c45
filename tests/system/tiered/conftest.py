"""The fixture `tiered`: a ReplicatedCluster whose brokers share a directory as their store.

    def test_reads(tiered):
        cluster = tiered(brokers=3, settings={"log.retention.check.interval.ms": 100})
        cluster.create_tiered_topic("t", partitions=2)
        ...
        wait_for("an upload", lambda: cluster.objects(".segment"))
        with cluster.store_away():
            ...
"""

import pytest

from tiered.tiered_cluster import TieredCluster


@pytest.fixture
def tiered():
    clusters = []

    def start(**options):
        clusters.append(TieredCluster(**options))
        return clusters[-1].start()

    yield start
    for cluster in clusters:
        cluster.finish()
