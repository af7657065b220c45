"""/metrics by topic, partition and group; service discovery and the shipped rules, with a real Prometheus."""

import json
import re
import shutil
import signal
import subprocess
import urllib.error
import urllib.parse
import urllib.request
from pathlib import Path

import pytest

from harness.cluster import BUILD, wait_for
from harness.control_plane import ControlPlane
from harness.groups import commit
from harness.isolated import isolated
from harness.metrics import get
from harness.replicated import ReplicatedCluster
from harness.timing import scaled

EXAMPLES = Path(__file__).parents[3] / "examples/monitoring"
PROGRAMS = Path(BUILD).absolute() / "prometheus/usr/bin"
TRAFFIC, BY_TOPIC = "kafka_server_brokertopicmetrics_", "moldau_topic_"
ODD_GROUP = 'a "quoted" \\ group\nwith ü'
ODD_LABEL = r'a \"quoted\" \\ group\nwith ü'


@pytest.fixture(scope="module", autouse=True)
def unpack_prometheus():
    """Debian's package is not installed, because that would start a server."""
    unpack = """for name in prometheus promtool; do  # since Debian 13, promtool is a package of its own
        [ -e prometheus/usr/bin/$name ] ||
            { apt-get download -qq $name && dpkg -x ${name}_*.deb prometheus && rm ${name}_*.deb; } || exit
    done"""
    subprocess.run(["flock", "prometheus.lock", "sh", "-c", unpack], cwd=BUILD, check=True, timeout=scaled(300))


def series(cluster, prefix):
    """{labels: sum over the running brokers}"""
    sums = {}
    for broker in cluster.brokers.values():
        for name, value in broker.metrics().items() if broker.running() else ():
            if name.startswith(prefix):
                sums[name[len(prefix):]] = sums.get(name[len(prefix):], 0) + value
    return sums


def test_lag_is_exact_for_groups_without_members_and_absent_when_unknown(replicated):
    cluster = replicated(brokers=3)
    cluster.create_topic("t", partitions=3, replicas=1)
    for partition in range(3):
        cluster.moldau("produce", "t", "--partition", str(partition), stdin="x\n" * (10 * partition + 10))
    commit(cluster.bootstrap, "plain", "t", {0: 4, 1: 20, 2: 5})
    commit(cluster.bootstrap, ODD_GROUP, "t", {2: 29})

    def labels(group, partition):
        return f'consumergroup="{group}",topic="t",partition="{partition}"}}'
    lag = {labels("plain", 0): 6, labels("plain", 1): 0, labels("plain", 2): 25, labels(ODD_LABEL, 2): 1}
    wait_for("the lag", lambda: series(cluster, "kafka_consumergroup_lag{") == lag)
    cluster.moldau("produce", "t", "--partition", "1", stdin="x\n" * 7)
    wait_for("the sum",
             lambda: series(cluster, 'kafka_consumergroup_lag_sum{consumergroup="plain"') == {',topic="t"}': 38})
    for broker in cluster.brokers.values():
        page = get(f"http://{broker.host}:{broker.metrics_port}/metrics")
        checked = subprocess.run([PROGRAMS / "promtool", "check", "metrics"], input=page, capture_output=True,
                                 check=False)
        # Status 3 is advice on style, which Kafka's names do not follow.
        assert checked.returncode in (0, 3), checked.stderr

    cluster.leader("t", 2).kill()
    lag = {labels("plain", 0): 6, labels("plain", 1): 7}
    wait_for("no lag of the offline partition", lambda: series(cluster, "kafka_consumergroup_lag{") == lag)
    wait_for("no sum", lambda: series(cluster, "kafka_consumergroup_lag_sum{") == {})
    assert series(cluster, "moldau_consumergroup_lag_complete")[""] < 2


def test_traffic_sizes_and_latencies(replicated):
    cluster = replicated(brokers=3)
    cluster.create_topic("small", partitions=2)
    cluster.create_topic("rolled", configs={"segment.bytes": 1 << 20})
    cluster.moldau("produce", "small", stdin="x\n" * 5)
    cluster.moldau("produce", "rolled", stdin=("y" * 9999 + "\n") * 300)
    cluster.moldau("consume", "small", "--from-beginning", "--count", "5")

    assert series(cluster, TRAFFIC + "messagesin_total") == {"": 305}
    assert series(cluster, BY_TOPIC + "messagesin_total") == {'{topic="small"}': 5, '{topic="rolled"}': 300}
    produced = series(cluster, TRAFFIC + "bytesin_total") | series(cluster, BY_TOPIC + "bytesin_total")
    small = produced['{topic="small"}']
    assert series(cluster, TRAFFIC + "bytesout_total") == {"": small}
    assert series(cluster, BY_TOPIC + "bytesout_total") == {'{topic="small"}': small, '{topic="rolled"}': 0}
    sizes = {',partition="0"}': 3 * produced['{topic="rolled"}']}
    wait_for("the size of three replicas", lambda: series(cluster, 'kafka_log_log_size{topic="rolled"') == sizes)
    wait_for("the size of all", lambda: series(cluster, "moldau_log_size_bytes") == {"": 3 * produced[""]})
    assert series(cluster, TRAFFIC + "replicationbytesout_total")[""] >= 2 * produced[""]

    buckets = list(series(cluster, 'moldau_request_duration_seconds_bucket{request="Produce"').values())
    requests = series(cluster, 'kafka_network_requestmetrics_requests_total{request="Produce"}')[""]
    assert buckets == sorted(buckets) and buckets[-1] == requests > 0
    stages = series(cluster, "moldau_produce_stage_seconds_count")
    assert {stages[f'{{stage="{stage}"}}'] for stage in ("queue", "write", "commit", "response")} == {requests}
    assert all(stages[f'{{stage="{stage}"}}'] > 0 for stage in ("leader_sync", "follower_fetch", "follower_sync"))
    wait_for("one controller",
             lambda: series(cluster, "kafka_controller_kafkacontroller_activecontrollercount")[""] == 1)

    cluster.moldau("topics", "delete", "small")
    cluster.create_topic("small", partitions=2)
    cluster.moldau("produce", "small", stdin="x\n")
    wait_for("a new count", lambda: series(cluster, BY_TOPIC + 'messagesin_total{topic="small"}') == {"": 1})
    broker = cluster.brokers[1]
    assert b"topic=" not in get(f"http://{broker.host}:{broker.metrics_port}/metrics?partitions=false&topics=false")


def evaluate(expression):
    try:
        body = get("http://127.0.0.1:9090/api/v1/query?" + urllib.parse.urlencode({"query": expression}))
    except urllib.error.URLError as error:
        assert getattr(error, "code", 503) == 503, expression
        return []
    return json.loads(body)["data"]["result"]


@isolated
def test_prometheus_discovers_brokers_and_every_shipped_query_finds_its_series():
    with ControlPlane() as plane:
        plane.create("unmonitored")
        cluster = plane.create("shop", OpenMonitoring={"Prometheus": {"JmxExporter": {"EnabledInBroker": True}}})
        cluster.create_topic("t", 3)
        cluster.moldau("produce", "t", stdin="x\n")
        commit(cluster.bootstrap(), "g", "t", {0: 0})
        key = plane.env["AWS_ACCESS_KEY_ID"]
        for headers in ({}, {"Authorization": f"Bearer {key}:"}, {"Authorization": f"Bearer {key}:wrong"}):
            with pytest.raises(urllib.error.HTTPError, match="403"):
                get(plane.url + "/prometheus/targets", **headers)

        shutil.copytree(EXAMPLES, ".", dirs_exist_ok=True)
        Path("access-key").write_text(f"{key}:{plane.env['AWS_SECRET_ACCESS_KEY']}\n")
        Path("prometheus.yml").write_text(Path("prometheus.yml").read_text().replace("15s", "1s"))
        for arguments in (["check", "config", "prometheus.yml"], ["test", "rules", "alerts_test.yml"]):
            subprocess.run([PROGRAMS / "promtool", *arguments], check=True, timeout=scaled(120))
        Path("alerts.yml").write_text(re.sub(r"for: \w+", "for: 1s", Path("alerts.yml").read_text()))
        server = subprocess.Popen([PROGRAMS / "prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=tsdb",
                                   "--web.listen-address=127.0.0.1:9090", "--log.level=warn"])
        wait_for("three targets", lambda: len(evaluate("up == 1")) == 3, 90)
        assert sorted((t["metric"]["cluster"], t["metric"]["zone"], t["metric"]["instance"][-6:])
                      for t in evaluate("up")) == [("shop", f"subnet-{zone}", ":11001") for zone in "abc"]

        for panel in json.loads(Path("grafana-dashboard.json").read_text())["panels"]:
            for target in panel["targets"]:
                expression = target["expr"].replace("$cluster", "shop").replace("$__rate_interval", "1m")
                wait_for(expression, lambda expression=expression: evaluate(expression))
        for name in re.findall(r"\b(?:kafka|moldau)_\w+", Path("alerts.yml").read_text()):
            assert name.startswith("moldau_mirror_") or evaluate(name), name  # this cluster has no mirror

        assert len(evaluate('kafka_server_ReplicaManager_Value{name="UnderReplicatedPartitions"}')) == 3
        assert not evaluate('kafka_server_socket_server_metrics_connection_count{listener!=""}')  # as in 0.4.0

        assert not evaluate('ALERTS{alertname="MoldauProblem", alertstate="firing"}')
        plane.stop()                            # or it would heal the node
        cluster.signal("quorum-2", signal.SIGKILL)
        wait_for("the alert", lambda: evaluate(
            'ALERTS{alertname="MoldauProblem", alertstate="firing", cluster="shop", code="quorum_node_down"}'), 90)
        server.terminate()
        server.wait(60)


@isolated
def test_prometheus_alerts_once_for_each_application():
    cluster = ReplicatedCluster(brokers=1, settings={"group.stall.warning.ms": 1000})
    cluster.start()
    broker = cluster.brokers[1]
    cluster.create_topic("t")
    cluster.moldau("produce", "t", stdin="x\n" * 10)
    Path("alerts.yml").write_text(re.sub(r"for: \w+", "for: 0s", (EXAMPLES / "alerts.yml").read_text()))
    Path("prometheus.yml").write_text(json.dumps({
        "global": {"scrape_interval": "1s", "evaluation_interval": "1s"}, "rule_files": ["alerts.yml"],
        "scrape_configs": [{"job_name": "moldau", "static_configs": [
            {"targets": [f"{broker.host}:{broker.metrics_port}"], "labels": {"cluster": "shop", "broker": "1"}}]}]}))
    server = subprocess.Popen([PROGRAMS / "prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=tsdb",
                               "--web.listen-address=127.0.0.1:9090", "--log.level=warn"])

    def exceed_limit(group):
        commit(cluster.bootstrap, group, "t", {0: 1})
        cluster.moldau("configs", "set", "--group", group, "delay.warning.ms=1000")

    def alerts():
        firing = evaluate('ALERTS{alertname="MoldauApplicationWarning", code="group_stalled", alertstate="firing"}')
        return {alert["metric"].get("consumergroup") for alert in firing}
    exceed_limit("first")
    wait_for("its alert", lambda: alerts() == {"first"}, 90)
    exceed_limit(ODD_GROUP)
    wait_for("a second alert", lambda: alerts() == {"first", ODD_GROUP}, 90)
    for number in range(10):
        exceed_limit(f"more-{number}")
    wait_for("one alert for the rest", lambda: None in alerts(), 90)
    assert len(series(cluster, 'moldau_application_problems{code="group_stalled"')) <= 9
    assert not evaluate('ALERTS{alertname="MoldauWarning", code="group_stalled"}')
    server.terminate()
    server.wait(60)
    cluster.finish()
