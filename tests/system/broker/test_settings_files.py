"""Settings files as people and tools write them, and -n against the start."""

import os
import re
import subprocess
from pathlib import Path

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, ConfigResource

from harness.cluster import BUILD, free_port, preload, wait_for
from harness.procs import Pair
from harness.timing import scaled

SAMPLES = Path(__file__).resolve().parents[2] / "fuzz/corpus/properties"
BROKER, QUORUM = (os.path.abspath(f"{BUILD}/moldau-{name}") for name in ("broker", "quorum"))
PROVIDERS = """config.providers=env,file,dir,vault
config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
config.providers.env.param.allowlist.pattern=TEST_.*
config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider
config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
config.providers.dir.param.allowed.paths=secrets
config.providers.vault.class=com.example.Vault
"""


@pytest.fixture()
def pair():
    p = Pair()
    yield p
    p.finish()


def run(*command, **more):
    return subprocess.run(command, capture_output=True, text=True, errors="replace", timeout=scaled(60), check=False,
                          **more)


def write_broker_file(pair, text, encoding="utf-8", without=()):
    base = "".join(f"{name}={value}\n" for name, value in pair.settings().items() if name not in without)
    Path(pair.dir, "server.properties").write_bytes((base + text).encode(encoding))
    return [BROKER, "-c", f"{pair.dir}/server.properties"]


def described(pair):
    admin = AdminClient({"bootstrap.servers": f"127.0.0.1:{pair.port}"})
    (future,) = admin.describe_configs([ConfigResource("broker", "1")]).values()
    return {name: entry.value for name, entry in future.result(scaled(30)).items()}


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "latin-1"])
def test_java_syntax_reaches_every_process(pair, encoding):
    text = f"num.partitions: 4\r\nlog.dirs {pair.dir}/caf\\u00e9\\\\\\\r\n    x\r\nbroker.rack = é\\\\n\\n${{x}}\r\n"
    pair.start_quorum().start_broker(command=write_broker_file(pair, text, encoding))
    settings = described(pair)
    assert (settings["num.partitions"], settings["broker.rack"]) == ("4", "é\\n\n${x}")
    pair.moldau("topics", "create", "t")
    wait_for("the partitions are in the directory", Path(pair.dir, "café\\x/t-3").is_dir)


@pytest.mark.parametrize("name", ["caf\\u00e9", "${env:DATA}", "café"])
def test_a_path_that_was_taken_literally_keeps_its_data(pair, name):
    literal = os.fsdecode(f"{pair.dir}/{name}".encode("latin-1"))
    pair.start(f"log.dirs={literal}").moldau("topics", "create", "t")
    run(f"{BUILD}/moldau", "produce", "t", "--bootstrap", f"127.0.0.1:{pair.port}", input="kept\n")
    pair.end(pair.broker)
    pair.start_broker(command=write_broker_file(pair, f"log.dirs={pair.dir}/{name}\n", "latin-1"))
    assert "exists under exactly this name" in pair.log(since_start=True)
    assert pair.moldau("consume", "t", "--from-beginning", "--count", "1") == "kept\n"


@pytest.mark.parametrize("literal_has_data", [False, True])
def test_zoo_cfg_has_the_same_syntax(tmp_path, literal_has_data):
    text = f"dataDir: caf\\u00e9\r\nclientPortAddress 127.0.\\\r\n  0.1\r\nclientPort={free_port()}\r\n"
    (tmp_path / "zoo.cfg").write_text(text, "utf-8-sig")
    if literal_has_data:
        (tmp_path / "caf\\u00e9/moldau").mkdir(parents=True)
    with subprocess.Popen(
        [QUORUM, "--zookeeper-config", "zoo.cfg", "--pid-file", "pid"], cwd=tmp_path, stderr=subprocess.PIPE, text=True
    ) as node:
        try:
            wait_for("it runs", (tmp_path / "pid").exists)
        finally:
            node.terminate()
        assert ("exists under exactly this name" in node.communicate()[1]) == literal_has_data
    assert [p.name for p in tmp_path.glob("caf*")] == ["caf\\u00e9" if literal_has_data else "café"]


def test_placeholders_are_expanded_once(pair):
    Path(pair.dir, "secrets").mkdir()
    Path(pair.dir, "secrets/partitions").write_text("7\n")
    Path(pair.dir, "more").write_text("zone: a\n")
    text = PROVIDERS + "broker.rack=${env:TEST_REGION}-${file:more:zone}\nnum.partitions=${dir:secrets:partitions}\n"
    pair.start_quorum().start_broker(
        command=write_broker_file(pair, text), cwd=pair.dir, env=dict(os.environ, TEST_REGION="${env:HOME}")
    )
    settings = described(pair)
    assert (settings["broker.rack"], settings["num.partitions"]) == ("${env:HOME}-a", "7")


@pytest.mark.parametrize(
    "placeholder, reason",
    [
        ("${other:X}", "do not define other"),
        ("${env:TEST_UNSET}", "is not set"),
        ("${env:PATH}", "allowlist.pattern excludes"),
        ("${file:server.properties:x}", "no such key"),
        ("${dir:secrets/..:server.properties}", "allowed.paths excludes"),
        ("${dir:secrets:../server.properties}", "not a file name"),
        ("${vault:a:b}", "Java class com.example.Vault"),
    ],
)
def test_a_placeholder_that_cannot_be_expanded_is_refused_by_name(pair, placeholder, reason):
    Path(pair.dir, "secrets").mkdir()
    r = run(*write_broker_file(pair, f"{PROVIDERS}log.dirs={placeholder}\n"), cwd=pair.dir)
    assert r.returncode == 2 and f"log.dirs: cannot expand {placeholder}" in r.stderr and reason in r.stderr, r.stderr


@pytest.mark.parametrize("sample", ["msk", "bitnami", "strimzi"])
def test_files_of_other_distributions_are_valid(tmp_path, sample):
    r = run(
        BROKER,
        "-n",
        "-c",
        SAMPLES / f"{sample}.properties",
        "--set",
        "node.id=1",
        "--set",
        f"log.dirs={tmp_path}",
        env=dict(os.environ, RACK="a"),
    )
    assert r.returncode == 0 and "has no effect in Moldau" in r.stderr, r.stderr


def test_host_name_warns_that_it_does_not_restrict_binding(pair):
    command = write_broker_file(pair, f"host.name=127.0.0.1\nlisteners=PLAINTEXT://:{pair.port}\n")
    assert "does not restrict binding" in run(*command, "-n").stderr
    assert "does not restrict binding" in pair.start_quorum().start_broker(command=command).log()


@pytest.mark.parametrize("value, warning", [("a # b", "needs a line"), ("C:\\users", "four hexadecimal")])
def test_a_value_that_is_probably_a_mistake_gets_a_warning(tmp_path, value, warning):
    (tmp_path / "broker").write_text(f"node.id=1\nlog.dirs={value}\n")
    (tmp_path / "zoo").write_text(f"clientPort=2181\ndataDir={value}\n")
    for command in ([BROKER, "-c", "broker"], [QUORUM, "--zookeeper-config", "zoo"]):
        r = run(*command, "-n", cwd=tmp_path)
        assert r.returncode == 0 and ":2: " in r.stderr and warning in r.stderr, r.stderr


def test_the_default_worker_count_follows_cpu_affinity(pair):
    pair.start_quorum().start_broker(
        "workers=0", preexec_fn=lambda: os.sched_setaffinity(0, [min(os.sched_getaffinity(0))])
    )
    assert len(pair.pids("worker")) == 1


def assert_both_refuse(command, word, cwd):
    before = set(os.listdir(cwd))
    check, start = run(*command, "-n", cwd=cwd), run(*command, cwd=cwd)
    assert check.returncode == start.returncode != 0 and word in check.stderr and word in start.stderr, (check, start)
    assert set(os.listdir(cwd)) == before, "something was created"


@pytest.mark.parametrize(
    "lines",
    [
        "metrics.listeners=9100",
        "metrics.listeners=:1,:2,:3,:4,:5",
        "metrics.listeners=:PORT",
        "metrics.listeners=127.0.0.1:none",
        "listeners=PLAINTEXT://192.0.2.1:PORT",
        "listeners=A://0.0.0.0:PORT,B://127.0.0.1:PORT\nlistener.security.protocol.map=A:PLAINTEXT,B:PLAINTEXT",
        "log.dirs=server.properties/x",
        "log.dirs=/proc/x",
        "log.dirs=" + "x/" * 130,
        "run.dir=" + "x" * 100,
        "run.dir=/dev/shm",
        "run.dir=",
        "log.output=missing/log",
        "log.output=.",
        "log.output=syslog:/" + "x" * 110,
        "quorum.tls.certificate=missing.pem\nquorum.tls.key=missing.pem\nquorum.tls.ca=missing.pem",
    ],
    ids=lambda lines: lines[:40],
)
def test_the_brokers_check_agrees_with_its_start(pair, lines):
    command = write_broker_file(pair, lines.replace("PORT", str(pair.port)))
    assert_both_refuse(command, lines.split("=")[0].replace("certificate", ""), pair.dir)


@pytest.mark.parametrize(
    "line",
    [
        "listen=192.0.2.1:PORT",
        "metrics=127.0.0.1:PORT",
        "peer-listen=:PORT",
        "zookeeper-listen=127.0.0.1:none",
        "data-dir=quorum.conf/x",
        "log-output=missing/log",
        "pid-file=missing/pid",
        "zookeeper-tls-listen=127.0.0.1:0\nzookeeper-tls-certificate=x\nzookeeper-tls-key=x\nzookeeper-tls-client-auth=none",
    ],
    ids=lambda line: line[:30],
)
def test_the_quorums_check_agrees_with_its_start(tmp_path, line):
    text = f"data-dir=data\r\nlisten=127.0.0.1:PORT\r\nallow-plaintext=True\r\n{line}"
    (tmp_path / "quorum.conf").write_text(text.replace("PORT", str(free_port())), "utf-8-sig")
    assert_both_refuse([QUORUM, "-c", "quorum.conf"], line.split("=")[0].replace("tls-listen", "tls-"), tmp_path)


def test_the_check_passes_while_the_broker_runs(pair):
    command = write_broker_file(pair, "")
    pair.start_quorum().start_broker(command=command)
    assert run(*command, "-n").returncode == 0


def test_every_setting_that_is_said_to_work_is_read():
    top = Path(__file__).resolve().parents[3]
    table = (top / "proto/settings.def").read_text()
    code = "".join(path.read_text() for path in (top / "src").rglob("*.[ch]"))
    topic_rows = re.findall(r'(?m)^TOPIC\("([^"]+)", .*, "([^"]*)",$', table)
    synonyms = {name.split("*")[0] for _, names in topic_rows for name in names.split(",")}
    working = set(re.findall(r'(?m)^BROKER\("([^"]+)"', table)) - synonyms | {name for name, _ in topic_rows}
    assert len(working) > 50 and not [name for name in working if f'"{name}"' not in code]


SLOW_SYNC = r"""
#include <sys/syscall.h>
#include <unistd.h>
int fdatasync(int fd)
{
    while (access("stalled", F_OK) == 0)
        usleep(10000);
    return (int)syscall(SYS_fdatasync, fd);
}
"""


@pytest.mark.parametrize(
    "setting, acks, waits",
    [
        ("log.flush.interval.messages=1", 1, True),
        ("log.flush.interval.ms=0", 1, True),
        ("log.flush.interval.messages=1000", -1, True),
        ("log.flush.interval.messages=1000", 1, True),       # the only replica
        ("num.partitions=1", 1, False),
        ("num.partitions=1", -1, False),
    ],
)
def test_flush_settings_make_responses_wait_for_a_sync(pair, setting, acks, waits):
    library = preload(pair.dir, SLOW_SYNC, "moldau-broker")
    if not library:
        pytest.skip("no library can be preloaded into this build")
    pair.start_quorum()
    pair.start_broker("durability=replicated", setting, cwd=pair.dir, env=dict(os.environ, LD_PRELOAD=library))
    pair.moldau("topics", "create", "t")
    producer = Producer({"bootstrap.servers": f"127.0.0.1:{pair.port}", "acks": acks})
    errors = []
    producer.produce("t", b"first", on_delivery=lambda error, _: errors.append(error))
    assert producer.flush(30) == 0
    Path(pair.dir, "stalled").touch()
    try:
        producer.produce("t", b"second", on_delivery=lambda error, _: errors.append(error))
        assert producer.flush(1 if waits else 20) == waits
    finally:
        Path(pair.dir, "stalled").unlink()
    assert producer.flush(30) == 0 and errors == [None, None]


def test_the_cleaners_settings_change_at_run_time(pair):
    pair.start("log.cleaner.backoff.ms=100")
    admin = AdminClient({"bootstrap.servers": f"127.0.0.1:{pair.port}"})
    change = {"log.cleaner.backoff.ms": "200", "log.cleaner.dedupe.buffer.size": "1048576", "log.cleaner.threads": "2"}
    (future,) = admin.alter_configs([ConfigResource("broker", "1", set_config=change)]).values()
    future.result(30)
    wait_for("all are in force", lambda: change.items() <= described(pair).items())


def test_dynamic_settings_without_effect_are_described(pair):
    pair.start()
    admin = AdminClient({"bootstrap.servers": f"127.0.0.1:{pair.port}"})
    shown = {"background.threads": "12", "num.io.threads": "16"}
    hidden = {"plugin.of.ours": "token", "cruise.control.metrics.reporter.ssl.key.password": "secret"}
    (future,) = admin.alter_configs([ConfigResource("broker", "1", set_config=shown | hidden)]).values()
    future.result(30)
    wait_for("all are listed", lambda: (shown | dict.fromkeys(hidden)).items() <= described(pair).items())


def test_kafkas_settings_without_effect_are_described_with_their_default_or_the_files_value(pair):
    pair.start("num.network.threads=5", "delegation.token.secret.key=secret")
    expected = {"background.threads": "10", "num.network.threads": "5", "delegation.token.secret.key": None,
                "log.cleaner.enable": "true", "create.topic.policy.class.name": None}
    assert expected.items() <= described(pair).items()


def test_the_other_daemons_trim_values_and_ignore_the_case_of_booleans(tmp_path):
    (tmp_path / "channel.conf").write_text(
        "name=lake \ntopic=orders\t\nbootstrap.servers=127.0.0.1:1\niceberg.table=sales.orders \n"
        "iceberg.maintenance=False \niceberg.catalog.url=http://127.0.0.1:1 \n"
        "storage.s3.endpoint.url=http://127.0.0.1:1\n")
    (tmp_path / "control.conf").write_text(f"data.dir={tmp_path}/control\nstrict=True \nallow-http=FALSE\n")
    for command in (f"{BUILD}/moldau-channel", "--check", tmp_path / "channel.conf"), \
                   (f"{BUILD}/moldau-control", "-n", "-c", tmp_path / "control.conf"):
        r = run(*command)
        assert r.returncode == 0, r.stderr


@pytest.mark.parametrize("name, warns", [("NOPE", True), ("plaintext", False)])
def test_an_inter_broker_listener_that_does_not_exist_gets_a_warning(pair, name, warns):
    r = run(*write_broker_file(pair, f"inter.broker.listener.name={name}\n"), "-n")
    assert r.returncode == 0 and ("inter.broker.listener.name" in r.stderr) == warns, r.stderr
