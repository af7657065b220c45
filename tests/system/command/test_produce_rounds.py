"""`moldau produce` with many batches in flight, and with many records in one call of moldau-schema."""
import json
import random
import subprocess
import time

import pytest

from harness import logins
from harness.cluster import BUILD, wait_for
from harness.metrics import scrape, total
from harness.timing import scaled


def read(cluster, topic, *options):
    result = cluster.moldau("consume", topic, "-o", "beginning", "-e", "--output", "json", *options)
    return [json.loads(line) for line in result.stdout.split("\n")[:-1]]


def test_each_key_keeps_its_order_while_leaders_are_killed(replicated):
    cluster, count = replicated(brokers=3), 6000
    cluster.create_topic("t", 6)
    command = [f"{BUILD}/moldau", "produce", "t", "-K", ":", "--batch", "7", "--timeout", str(int(scaled(60))),
               *logins.command_options(cluster.brokers[1].address)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as producer:
        for victim in 1, 2, 3:
            # More than a pipe holds, so the producer is at work when this returns.
            numbers = range((victim - 1) * count, victim * count)
            producer.stdin.write("".join(f"k{n % 20}:{n:030}\n" for n in numbers))
            producer.stdin.flush()
            cluster.brokers[victim].kill()
            cluster.brokers[victim].start()
            cluster.wait_in_sync("t")
        said = producer.communicate(timeout=scaled(120))[1]
    assert producer.returncode == 0 and f"sent {3 * count} records" in said, said
    by_key = {}
    for record in read(cluster, "t"):
        by_key.setdefault(record["key"], []).append(int(record["value"]))
    assert by_key == {f"k{key}": list(range(key, 3 * count, 20)) for key in range(20)}


def test_pipelined_batches_arrive_in_order_so_none_is_sent_twice(replicated):
    cluster, count = replicated(brokers=1, plaintext=True), 100
    cluster.create_topic("t")
    cluster.wait_in_sync("t")
    cluster.moldau("produce", "t", "--batch", "1", stdin="".join(f"{n}\n" for n in range(count)))
    page = scrape(cluster, "names=moldau")
    assert total(page, "kafka_network_requestmetrics_requests_total", request="Produce") == count


def test_the_round_that_was_queued_behind_a_refused_batch_is_not_sent(replicated):
    cluster = replicated(brokers=1)
    cluster.create_topic("t", configs={"max.message.bytes": "1000"})
    lines = "".join(f"{'x' * 2000 if n == 12 else n}\n" for n in range(100))
    result = cluster.moldau("produce", "t", "--batch", "1", stdin=lines, check=False)
    assert result.returncode == 1 and "line 13 was refused" in result.stderr, result.stderr
    assert "sent 12 records" in result.stderr and "may have been stored" not in result.stderr, result.stderr
    assert [record["value"] for record in read(cluster, "t")] == [str(n) for n in range(12)]


def start_with_one_record(cluster, *options):
    command = [f"{BUILD}/moldau", "produce", "t", "--batch", "1", "--output", "json", *options,
               *logins.command_options(cluster.brokers[1].address)]
    producer = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                                text=True)
    producer.stdin.write("first\n")
    producer.stdin.flush()
    wait_for("the first record", lambda: read(cluster, "t"))
    return producer


def test_nothing_is_stored_behind_a_refused_batch_after_the_producer_has_expired(replicated):
    cluster = replicated(brokers=1, plaintext=True,
                         settings={"producer.id.expiration.ms": 2000, "log.retention.check.interval.ms": 1000})
    cluster.create_topic("t", configs={"max.message.bytes": "1000"})
    with start_with_one_record(cluster) as producer:
        time.sleep(6)
        summary, said = producer.communicate("x" * 2000 + "\n" + "later\n" * 30, timeout=scaled(60))
    assert producer.returncode == 1 and "line 2 was refused" in said, said
    assert json.loads(summary) == {"sent": 1, "batches": 1, "unknown": 0}
    assert [record["value"] for record in read(cluster, "t")] == ["first"]


def test_a_record_whose_response_timed_out_is_reported_as_unknown(replicated):
    cluster = replicated(brokers=1, plaintext=True)
    cluster.create_topic("t")
    with start_with_one_record(cluster, "--timeout", "3") as producer:
        cluster.brokers[1].freeze()
        summary, said = producer.communicate("second\n", timeout=scaled(60))
    cluster.brokers[1].thaw()
    assert producer.returncode != 0 and "may have been stored: 1." in said, said
    assert json.loads(summary) == {"sent": 1, "batches": 1, "unknown": 1}


@pytest.mark.parametrize("codec", ["gzip", "snappy", "lz4", "zstd"])
def test_batches_that_are_compressed_together_keep_their_places(replicated, codec):
    cluster, count = replicated(brokers=1), 20_000
    cluster.create_topic("t", 3)
    # The last record fills a batch to its limit, and compression makes it larger.
    values = [b"%0100d" % n for n in range(count)] + [random.Random(1).randbytes((900 << 10) - 72)]
    lines = "".join(json.dumps({"partition": n % 3, "value_hex": value.hex()}) + "\n" for n, value in enumerate(values))
    cluster.moldau("produce", "t", "--input", "json", "--compression", codec, "--batch", "500", stdin=lines)
    for partition in range(3):
        result = cluster.moldau("consume", "t", "-p", str(partition), "-o", "beginning", "-e", "--raw",
                                "-f", "%a{compression} %v{hex}\n")
        assert result.stdout.splitlines() == [f"{codec} {value.hex()}" for value in values[partition::3]]


def test_lines_that_are_encoded_together_stay_in_step_up_to_a_wrong_one(replicated, tmp_path):
    cluster, count = replicated(brokers=1), 30_000
    cluster.create_topic("t")
    (tmp_path / "key.avsc").write_text('"long"')
    (tmp_path / "value.avsc").write_text('"string"')
    schemas = ["--key-schema", str(tmp_path / "key.avsc"), "--value-schema", str(tmp_path / "value.avsc")]
    forms = ['{0}:"v{0}"\n', '{0}:"v{0}"\r\n', "{0}:\n", '"v{0}"\n']
    lines = "".join(forms[n % 4].format(n) for n in range(count)) + '1:2\n3:"after"\n'
    result = cluster.moldau("produce", "t", "-K", ":", "--tombstones", *schemas, stdin=lines, check=False)
    assert result.returncode == 1 and f"line {count + 1} was not sent" in result.stderr, result.stderr
    assert [(r.get("key_decoded"), r.get("value_decoded")) for r in read(cluster, "t", *schemas)] == [
        (None if n % 4 == 3 else n, None if n % 4 == 2 else f"v{n}") for n in range(count)]
