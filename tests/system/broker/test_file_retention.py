"""While the brokers' files disagree on retention, the longest counts."""
import os
import time

from harness.cluster import wait_for
from harness.isolated import isolated
from harness.replicated import ReplicatedCluster

# With a limit, the free share of a broker's volume does not depend on this machine's disk.
SETTINGS = {"log.retention.check.interval.ms": 100, "log.dirs.max.bytes": 1 << 30}


def read(cluster, topic):
    return cluster.moldau("consume", topic, "--from-beginning", "--exit-at-end", check=False).stdout


def wait_for_warning(cluster, text):
    wait_for(text, lambda: text in cluster.moldau("health", check=False).stdout)


@isolated
def test_a_broker_with_an_old_file_deletes_nothing_that_another_would_keep():
    cluster = ReplicatedCluster(brokers=2, settings=SETTINGS)
    cluster.brokers[2].settings["log.retention.hours"] = 720
    cluster.start()
    wait_for_warning(cluster, "file says: broker 2 has log.retention.ms=2592000000")
    cluster.moldau("configs", "set", "--broker", "2", "log.retention.bytes=1000000")
    defeated = cluster.moldau("configs", "set", "--broker-defaults", "log.retention.bytes=-1", check=False)
    assert defeated.returncode == 1 and "configs reset --broker 2 log.retention.bytes" in defeated.stderr, defeated
    for name, status, said in ("retention.ms", 1, "log.retention.ms"), ("log.retension.ms", 1, ""), ("plugin.x", 0, ""):
        result = cluster.moldau("configs", "set", "--broker-defaults", f"{name}=-1", check=False)
        assert result.returncode == status and "has no effect" in result.stderr and said in result.stderr, result
    # Without a stored time, a broker that starts alone expires nothing.
    wait_for("the stored time of broker 1", lambda: os.path.exists(f"{cluster.brokers[1].log_dir}/moldau-time"))
    # Broker 1 starts alone, so it can have the other's value only from the quorum.
    cluster.brokers[2].stop()
    cluster.brokers[1].stop()
    cluster.brokers[1].start()
    for topic, age in ("kept", "240h"), ("expired", "744h"):
        cluster.create_topic(topic, replicas=1)
        cluster.moldau("produce", topic, "--timestamp", age, stdin="old\n")
    wait_for("a run of retention", lambda: read(cluster, "expired") == "")
    assert read(cluster, "kept") == "old\n"
    cluster.moldau("brokers", "unregister", "2")
    wait_for("the retention of the only file", lambda: read(cluster, "kept") == "")
    cluster.finish()


@isolated
def test_a_broker_with_an_old_policy_keeps_records_until_it_is_short_of_space():
    cluster = ReplicatedCluster(brokers=2, settings=SETTINGS)
    cluster.brokers[2].settings["log.cleanup.policy"] = "compact"
    cluster.start()
    wait_for_warning(cluster, "broker 2 has a different log.cleanup.policy")
    cluster.brokers[2].stop()
    line = "x" * 500_000 + "\n"
    for topic, configs in ("kept", {}), ("own", {"cleanup.policy": "delete"}):
        cluster.create_topic(topic, replicas=1, configs=configs)
        cluster.moldau("produce", topic, "--timestamp", "240h", stdin=line * 4)
    wait_for("a run of retention", lambda: read(cluster, "own") == "")
    assert read(cluster, "kept").count(line) == 4
    cluster.moldau("configs", "set", "--broker", "1", f"log.dirs.max.bytes={1 << 20}")
    wait_for("the policy of its own file", lambda: read(cluster, "kept") == "")
    cluster.finish()


@isolated
def test_a_coordinator_with_an_old_file_keeps_the_offsets():
    cluster = ReplicatedCluster(brokers=2, settings={
        "offsets.retention.check.interval.ms": 500, "offsets.topic.num.partitions": 1,
        "offsets.topic.replication.factor": 2})
    cluster.brokers[1].settings["offsets.retention.minutes"] = 1
    cluster.start()
    wait_for_warning(cluster, "file says: broker 2 has offsets.retention.minutes=10080")
    cluster.create_topic("t")
    cluster.moldau("groups", "reset", "idle", "--topic", "t", "--to-latest")
    cluster.brokers[2].stop()
    time.sleep(65)
    cluster.moldau("groups", "describe", "idle")
    cluster.brokers[2].settings["offsets.retention.minutes"] = 1
    cluster.brokers[2].start()
    wait_for("the expiry", lambda: "no such group" in cluster.moldau("groups", "describe", "idle", check=False).stderr)
    cluster.finish()
