"""What a developer does all day with `moldau consume`, `produce`, `topics` and `groups`."""

import json
import os
import subprocess
import time

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

from harness.cluster import BUILD, Cluster, wait_for
from harness.timing import scaled

START_MS = 1_790_000_000_000  # 2026-09-21T14:13:20Z
ALL = ("-o", "beginning", "-e")


@pytest.fixture(scope="module")
def cluster():
    c = Cluster("--set", "group.initial.rebalance.delay.ms=0", "--set", "log.retention.ms=-1", workers=1).start()
    c.moldau("topics", "create", "t", "-p", "3")
    write(
        c,
        "t",
        [
            {
                "key": f"k{i % 4}",
                "value": f"v{i}",
                "partition": i % 3,
                "timestamp": START_MS + 1000 * i,
                "headers": {"n": str(i)} if i % 2 else {},
            }
            for i in range(30)
        ],
    )
    yield c
    c.finish()


def write(cluster, topic, records, **settings):
    producer = Producer({"bootstrap.servers": cluster.bootstrap, **settings})
    for record in records:
        producer.produce(topic, **record)
    assert producer.flush(scaled(30)) == 0


def lines(cluster, *arguments):
    return cluster.moldau(*arguments).stdout.splitlines()


def as_json(cluster, *arguments):
    return json.loads(cluster.moldau(*arguments, "--output", "json").stdout)


def records(cluster, *arguments):
    return [json.loads(line) for line in lines(cluster, "consume", *arguments, *ALL, "--output", "json")]


@pytest.mark.parametrize(
    "options, numbers",
    [
        ("--last 4", [26, 27, 28, 29]),
        ("--last 100", range(30)),
        ("--last 3 --match-key ^k1$", [21, 25, 29]),
        ("--last 2 --until 2026-09-21T14:13:30", [8, 9]),
        ("--last 2 -p 0,1", [27, 28]),
        ("-p1 -o 8 -e", [25, 28]),
        ("-p 2 -o -2 -e", [26, 29]),
        ("-p 0 -o-99 -n 2", [0, 3]),
        ("-o end -e", []),
        ("-p 0 --from 2026-09-21T16:13:40+02:00 -e", [21, 24, 27]),
        ("--from 1m -e", []),
        (f"-p 0 -o s@{START_MS + 3000} -o e@{START_MS + 9000}", [3, 6]),
        ("-p 1-2 --until 2026-09-21T14:13:22.001Z", [1, 2]),
        ("-p 0 -o beginning -e --match-header n", [3, 9, 15, 21, 27]),
        ("-o beginning -e --match-header n=^2 --match-value [15]$", [21, 25]),
    ],
)
def test_records_are_selected(cluster, options, numbers):
    assert lines(cluster, "consume", "-t", "t", *options.split()) == [f"v{i}" for i in numbers]


def test_records_are_formatted(cluster):
    def show(*options):
        return cluster.moldau("consume", "t:1", "-o", "0", "-c", "1", *options).stdout

    assert show("--show", "all") == "t\t1\t0\t2026-09-21T14:13:21.000Z\tn=1\tk1\tv1\n"
    assert show("--show", "offset", "--keys") == "0\tk1\tv1\n"
    assert show("-f", r"%t[%p]@%o %T %K/%S %H %k{hex} %v%%\x21\n") == f"t[1]@0 {START_MS + 1000} 2/2 1 6b31 v1%!\n"
    assert json.loads(show("-f", "json")) == {
        "topic": "t",
        "partition": 1,
        "offset": 0,
        "timestamp": START_MS + 1000,
        "key": "k1",
        "value": "v1",
        "headers": [{"key": "n", "value": "1"}],
    }


@pytest.mark.parametrize(
    "arguments, said",
    [
        ("consume t -f %z", "unknown conversion"),
        ("consume t --match-value (", "regular expression"),
        ("consume t --from 2026-02-30", "must be a time"),
        ("consume t --from 1790000000", "must be a time"),
        ("consume t -g g --last 1", "groups reset"),
        ("consume t:x", "a partition must be a number"),
        ("consume t --isolation maybe", "committed or uncommitted"),
        ("consume t -X oops", "NAME=VALUE"),
        ("topics delete-records t", "needs exactly one of"),
        ("produce t --input csv", "lines or json"),
    ],
)
def test_a_wrong_option_is_explained(cluster, arguments, said):
    r = cluster.moldau(*arguments.split(), check=False, stdin="")
    assert (r.returncode, r.stdout) == (2, "") and said in r.stderr, r.stderr


def test_several_topics_are_read_also_in_a_group(cluster):
    cluster.moldau("topics", "create", "second", "-p", "1")
    cluster.moldau("produce", "second", stdin="s\n")
    assert lines(cluster, "consume", "t:2", "second", "--last", "2") == ["v29", "s"]
    assert len(lines(cluster, "consume", "t", "second", "t", "-G", "both", *ALL)) == 31
    assert lines(cluster, "groups", "export", "both") == ["second,0,1", "t,0,10", "t,1,10", "t,2,10"]


def test_aborted_and_open_transactions_are_marked_or_left_out(cluster):
    cluster.moldau("topics", "create", "txn", "txn-copy", "-p", "1")
    a, b = (Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": name}) for name in "ab")

    def begin(producer, value):
        producer.begin_transaction()
        producer.produce("txn", value)
        assert producer.flush(30) == 0

    for producer in a, b:
        producer.init_transactions(30)
    begin(a, "a1")
    begin(b, "b1")
    a.abort_transaction(30)
    begin(a, "a2")
    b.commit_transaction(30)
    a.commit_transaction(30)
    begin(a, "a3")
    a.abort_transaction(30)
    begin(b, "b2")
    expected = [("a1", "aborted"), ("b1", None), ("a2", None), ("a3", "aborted"), ("b2", "pending")]
    wait_for("the markers", lambda: [(r["value"], r.get("transaction")) for r in records(cluster, "txn")] == expected)
    assert lines(cluster, "consume", "txn", *ALL, "--isolation", "committed") == ["b1", "a2"]
    assert lines(cluster, "consume", "txn", "--last", "1", "-X", "isolation.level=read_committed") == ["a2"]
    plain = cluster.moldau("consume", "txn", *ALL)
    assert plain.stdout.split() == [value for value, _ in expected] and "aborted transactions" in plain.stderr
    copy = cluster.moldau(
        "produce", "txn-copy", "-f", "json", stdin="\n".join(map(json.dumps, records(cluster, "txn")))
    )
    assert "aborted transactions: 2" in copy.stderr
    assert lines(cluster, "consume", "txn-copy", *ALL) == ["b1", "a2", "b2"]
    b.abort_transaction(30)


def test_consume_and_produce_copy_records_exactly(cluster):
    cluster.moldau("topics", "create", "odd", "odd-copy", "-p", "2", "-c", "max.message.bytes=4000000")
    fields = [None, b"", b'\0\n\r"', bytes(range(256)), "\ufeffé".encode()]
    written = [
        {
            "key": key,
            "value": value,
            "partition": i % 2,
            "timestamp": START_MS - i,
            "headers": [("h", key), ("h", value), ("", b"x")],
        }
        for i, (key, value) in enumerate((k, v) for k in fields for v in fields)
    ]
    write(cluster, "odd", [*written, {"value": b"\xff" * 2_000_000, "partition": 1}], **{"message.max.bytes": 4000000})
    subprocess.run(
        [
            "bash",
            "-eo",
            "pipefail",
            "-c",
            '"$0" consume odd -o beginning -e -f json | "$0" produce odd-copy --input json',
            f"{BUILD}/moldau",
        ],
        env={**os.environ, "MOLDAU_BOOTSTRAP": cluster.bootstrap},
        check=True,
        timeout=scaled(60),
    )

    def read(topic):
        consumer = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "x", "enable.auto.commit": False})
        consumer.assign([TopicPartition(topic, p, 0) for p in range(2)])
        found = {
            (m.partition(), m.offset()): (m.key(), m.value(), m.timestamp(), m.headers())
            for m in consumer.consume(26, 30)
        }
        consumer.close()
        return found

    assert len(read("odd")) == 26 and read("odd") == read("odd-copy")


def test_produce_sets_headers_tombstones_and_timestamps(cluster):
    cluster.moldau("topics", "create", "made", "-p", "1")
    cluster.moldau(
        "produce",
        "made",
        "-K:",
        "-Z",
        "-k",
        "other",
        "-H",
        "a=1=2",
        "-H",
        "b:3",
        "-H",
        "c",
        "--timestamp",
        "2026-09-21 14:13:20",
        stdin="gone:\nplain\n",
    )
    headers = [{"key": "a", "value": "1=2"}, {"key": "b", "value": "3"}, {"key": "c", "value": None}]
    assert [(r["key"], r["value"], r["timestamp"], r["headers"]) for r in records(cluster, "made")] == [
        ("gone", None, START_MS, headers),
        ("other", "plain", START_MS, headers),
    ]


@pytest.mark.parametrize(
    "line, said",
    [
        ('{"key": "k", "vaule": "x"}', 'unknown record field "vaule"'),
        ('{"key": "k"}', "no value"),
        ("text", "not a JSON object"),
        ('{"value_hex": "0g"}', "pairs of the digits"),
        ('{"value": {"a": 1}}', "string or null"),
        ('{"value": "x", "partition": 1}', "--repartition"),
        ('{"value": "x", "headers": [{}]}', "has no key"),
    ],
)
def test_produce_stops_at_a_wrong_line(cluster, line, said):
    cluster.moldau("topics", "create", "wrong", "-p", "1", "--if-not-exists")
    r = cluster.moldau(
        "produce", "wrong", "--input", "json", stdin=f'{{"value": "a"}}\n\n{line}\n{{"value": "b"}}\n', check=False
    )
    assert r.returncode == 1 and said in r.stderr and "line 3 " in r.stderr and "sent 1 record " in r.stderr, r.stderr


def test_records_are_deleted_up_to_an_offset_or_a_time(cluster):
    cluster.moldau("topics", "create", "old", "-p", "2")
    write(cluster, "old", [{"value": "x", "partition": int(i >= 10), "timestamp": START_MS + i} for i in range(15)])

    def delete(*arguments, status=0):
        assert cluster.moldau("topics", "delete-records", *arguments, check=False).returncode == status
        return [
            (p["start_offset"], p["end_offset"]) for p in as_json(cluster, "topics", "describe", "old")[0]["partitions"]
        ]

    assert delete("old", "--all", "--dry-run") == delete("old", "--to-offset", "7", status=1) == [(0, 10), (0, 5)]
    assert delete("old:0", "--to-offset", "7") == delete("old:0", "--to-offset", "2") == [(7, 10), (0, 5)]
    assert delete("old", "--to-datetime", str(START_MS + 12)) == [(10, 10), (2, 5)]
    assert delete("old", "--all") == [(10, 10), (5, 5)]
    assert [line.split()[-2:] for line in lines(cluster, "topics", "describe", "old")] == [
        ["START", "END"],
        ["10", "10"],
        ["5", "5"],
    ]


def test_offsets_are_moved_by_partition_exported_and_imported(cluster, tmp_path):
    cluster.moldau("groups", "reset", "g", "--topic", "t", "--to-offset", "4")
    cluster.moldau("groups", "reset", "g", "--topic", "t:0,2", "--shift-by", "1")
    cluster.moldau("groups", "reset", "g", "-t", "t:2", "--to-latest")
    assert cluster.moldau("groups", "reset", "g", "--topic", "t:0,3", "--to-earliest", check=False).returncode == 1
    exported = cluster.moldau("groups", "export", "g").stdout
    assert exported == "t,0,5\nt,1,4\nt,2,10\n"
    age = int(time.time() - START_MS / 1000)
    seconds = [p["lag_seconds"] for p in as_json(cluster, "groups", "describe", "g", "--lag-seconds")[0]["offsets"]]
    assert 0 <= seconds[0] - (age - 15) < 60 and 0 <= seconds[1] - (age - 13) < 60 and seconds[2] == 0
    assert {"group": "g", "state": "Empty", "members": 0, "partitions": 3, "lag": 11} in as_json(
        cluster, "topics", "groups", "t"
    )

    texts = [
        exported,
        cluster.moldau("groups", "export", "g", "--output", "json").stdout,
        '\ufeffTopic;Partition;Offset\r\n"t";0;5\r\n\r\nt; 1 ;4;\r\nt;2;99\r\n',
        "other,t,0,1\nh3,t,0,5\nh3,t,1,4\nh3,t,2,10",
        'Offsets of May\n\nOffset,Note,Topic,Partition\n5,"a, ""b""\nc",t,0\n4,,t,1\n10.0,7,t,2\n',
        "partition\tlag\tcurrent-offset\tgroup\ttopic\n0\t1\t5\th5\tt\n1\t\t4\th5\tt\n2\t0\t10\th5\tt\n0\t0\t1\tother\tt",
    ]
    for number, text in enumerate(texts):
        cluster.moldau("groups", "import", f"h{number}", "-", stdin=text)
        assert cluster.moldau("groups", "export", f"h{number}").stdout == exported
    for text, said in [
        ("t,0,1\nt,1,x\n", "entry 2"),
        ("t,0,1\nt,7,1\n", "no partition 7"),
        ("t,0,1\nt,0,2", "repeats a partition"),
        ("t,0\nt,1,1", "entry 1"),
        ("topic,partition,offset\nt,0,1,000", "more cells"),
        ("topic;partition;offset\nt;0;1.000", "digits only"),
        ("topic,partition,offset,new offset\nt,0,1,2", "one column each"),
    ]:
        (tmp_path / "offsets").write_text(text)
        r = cluster.moldau("groups", "import", "g", str(tmp_path / "offsets"), check=False)
        assert r.returncode != 0 and said in r.stderr and cluster.moldau("groups", "export", "g").stdout == exported
