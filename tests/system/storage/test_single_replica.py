"""A partition with one replica, as in most test setups."""
from harness.authorization_table import batch, error_codes
from harness.held_disk import start_holding_broker
from harness.kafka_schema import Connection

SLOW_SYNCS = """
#include <sys/syscall.h>
#include <unistd.h>
int fdatasync(int fd) { usleep(50000); return syscall(SYS_fdatasync, fd); }
"""
LATEST = -1


def test_a_record_with_acks_1_is_readable_once_it_is_acknowledged(monkeypatch):
    data = [{"name": "orders", "partition_data": [{"index": 0, "records": batch(b"x")}]}]
    query = [{"name": "orders", "partitions": [{"partition_index": 0, "timestamp": LATEST}]}]
    with start_holding_broker(monkeypatch, SLOW_SYNCS, {}) as (cluster, _), Connection(cluster.bootstrap) as kafka:
        for end in range(2, 7):
            assert not error_codes(kafka.call("Produce", 9, transactional_id=None, acks=1, timeout_ms=60_000,
                                              topic_data=data))
            response = kafka.call("ListOffsets", 1, replica_id=-1, topics=query)
            assert response["topics"][0]["partitions"][0]["offset"] == end
