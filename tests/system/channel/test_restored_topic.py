"""A channel whose topic comes back from a backup (docs/channels.md, "Resuming a suspended channel")."""

from channel_process import channels  # noqa: F401
from lake_mock import LakeMock
from topic_traffic import numbered, produce, read_lines

from cluster import wait_for
from tiered.conftest import tiered  # noqa: F401
from tiered.test_backup import FAST, wait_backed_up
from tiered.test_restore_points import now

# ruff: noqa: F811


def test_a_restored_topic_gives_each_record_once(tiered, channels):
    cluster = tiered(settings=FAST)
    cluster.create_topic("orders", partitions=2)

    def deliver(first, end, partition):
        produce(cluster.bootstrap, "orders", numbered(first, end), partition=partition)
        wait_for("the objects", lambda: len(find_numbers()) >= end, 90)
        assert find_numbers() == list(range(end))

    def find_numbers():
        return sorted(line["n"] for line in read_lines(lake.objects("s3://lake/p/")))

    with LakeMock() as lake:
        settings = lake.storage_settings() | {"s3.location": "s3://lake/p", "value.converter": "json"}
        channel = channels(cluster.bootstrap, "orders", settings)
        deliver(0, 5, 0)
        deliver(5, 10, 1)
        # A deleted topic comes back with a new id and all its records, and nobody has to decide anything.
        cluster.moldau("topics", "delete", "orders")
        channel.wait_status("the topic is missed", lambda status: "topic_missing" in str(status["problems"]))
        cluster.moldau("topics", "restore", "orders", "--yes")
        deliver(10, 15, 0)
        wait_backed_up(cluster)
        point = now()
        deliver(15, 20, 0)
        wait_backed_up(cluster)

        # Before the channel looks again, the restored partition grows beyond where the channel has stopped.
        channel.freeze()
        restored = now()
        cluster.moldau("topics", "restore", "orders", "--at", point, "--yes")
        produce(cluster.bootstrap, "orders", numbered(20, 30), partition=0)
        channel.thaw()
        status = channel.wait_state("SUSPENDED")
        assert status["problems"][0]["code"] == "topic_replaced" and find_numbers() == list(range(20))
        assert status["lag"] is None
        channel.stop()
        channel.settings |= {"resume.token": status["resume_token"], "resume.from": restored}
        channel.start()
        deliver(30, 35, 1)
        letters = b"".join(lake.objects("s3://lake/p/_dead_letters/orders/").values())
        assert b'"partition":0,"old_offset":15,"offset":10,' in letters and letters.count(b"\n") == 1
