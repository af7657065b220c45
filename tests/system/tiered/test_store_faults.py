"""Uploads to an S3 store that misbehaves."""
from cluster import wait_for
from isolated import isolated

from tiered.fault_proxy import FaultProxy
from tiered.s3_mock import S3Mock, s3_settings
from tiered.tiered_cluster import TieredCluster
from tiered.tiered_topic import LAST_TIERED, TieredTopic

UPLOAD_LAG = "moldau_tier_upload_lag_seconds"


@isolated
def test_a_store_that_is_silent_or_refuses_delays_only_the_uploads():
    """aiven #820, automq #3177, KAFKA-17062"""
    with S3Mock() as s3, FaultProxy(s3.port) as proxy:
        cluster = TieredCluster(settings={**s3_settings(proxy.url, s3_progress_timeout_ms=300),
                                          "remote.log.sweep.interval.ms": 300})
        try:
            broker = cluster.start().brokers[1]
            topic = TieredTopic(cluster)
            proxy.always["PUT"] = "silent"      # each is stored, so each leaves an orphan
            topic.produce(200)
            wait_for("a timeout and a metric", lambda: "could not be uploaded" in broker.log() and
                     broker.metrics()[UPLOAD_LAG] > 0, 60)
            assert topic.offset(LAST_TIERED) == -1 and topic.segments(broker)[0] == 0

            proxy.always = {"*": "slow_down"}
            broker.kill()
            broker.start()
            topic.produce(10).assert_whole()

            closed = len(topic.segments(broker)) - 1
            proxy.heal()
            topic.wait_offloaded().assert_whole()
            wait_for("only the segments and a manifest are left", lambda: len(s3.objects()) == closed + 1, 60)
            wait_for("nothing waits", lambda: broker.metrics()[UPLOAD_LAG] == 0)
        finally:
            cluster.finish()
