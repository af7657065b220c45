"""`moldau perf`: its counts are those of the topic, it follows a failover, and it leaves nothing behind."""
import json
import os
import signal
import subprocess

from harness.cluster import BUILD, wait_for
from harness.logins import command_options
from harness.secured import SecuredCluster
from harness.timing import scaled

SHORT = ["--seconds", "2", "--warmup", "0"]


def test_it_reads_back_what_it_sent_across_a_failover(replicated):
    cluster = replicated()
    cluster.create_topic("t", partitions=7, configs={"compression.type": "lz4"})
    cluster.wait_in_sync("t")
    cluster.moldau("produce", "t", stdin="of another producer\n")
    victim = cluster.leader("t")
    with subprocess.Popen([os.path.join(BUILD, "moldau"), "perf", "t", "--rate", "500", "--seconds", "600", "--warmup",
                           "0", "--record-size", "40", "--output", "json", *command_options(cluster.bootstrap)],
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as perf:
        try:
            assert "records/s" in perf.stderr.readline()
            victim.kill()
            wait_for("new leaders", lambda: {p["leader"] for p in cluster.partitions("t")} ==
                     {broker.id for broker in cluster.serving()})
            assert perf.stderr.readline()
            perf.send_signal(signal.SIGINT)
            output, errors = perf.communicate(timeout=scaled(60))
        finally:
            perf.kill()
    assert perf.returncode == 0, errors
    result = json.loads(output)
    assert (result["missing"], result["unexpected"], result["partitions"]) == (0, 0, 7)
    assert 0 < result["sent"] <= 500 * result["seconds"] + 7
    assert 0 < result["p50_ms"] <= result["p99_ms"] <= result["max_ms"]
    stored = cluster.moldau("consume", "t", "--from-beginning", "--exit-at-end", "--output", "json").stdout
    assert stored.count("\n") == result["sent"] + 1


def test_a_temporary_topic_over_sasl_and_wrong_usage():
    cluster = SecuredCluster()
    try:
        cluster.start()
        result = cluster.json("perf", *SHORT, "--record-size", "24", "--partitions", "3", "--rate", "100000")
        assert result["sent"] > 0 and result["missing"] == 0 and result["topic"].startswith("moldau-perf-")
        assert cluster.moldau("perf", *SHORT, "--rate", "100").stdout.split()[0] == "RECORDS/S"
        for arguments, status, text in [(["--config", "max.message.bytes=100"], 1, "MESSAGE_TOO_LARGE"),
                                        (["--replication-factor", "2"], 1, "INVALID_REPLICATION_FACTOR"),
                                        (["nothing"], 1, "no such topic"), (["t", "--partitions", "2"], 2, "temporary"),
                                        (["--record-size", "23"], 2, "24"), (["--config", "x"], 2, "NAME=VALUE")]:
            refused = cluster.moldau("perf", *SHORT, *arguments, check=False)
            assert refused.returncode == status and text in refused.stderr, (arguments, refused.stderr)
        wait_for("the temporary topics are gone", lambda: "moldau-perf" not in cluster.moldau("topics", "list").stdout)
        cluster.finish()
    finally:
        cluster.kill_all()
