"""docs/managed/kubernetes-platform.md: templates, admission, upgrades of the chart, and drains. Start it with ./run.

The tests run in order, and leave the installation as they found it.
"""

import contextlib
import json
import os
import signal
import socket
import ssl
import subprocess
import threading

import pytest
from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient, NewTopic

from chart import CHART, MOLDAU, VALUES, helm, manual_values, upgrade
from drilled import KAFKA_VERSION, judged_by_applications
from harness.control_plane import refusal
from judge import Effect
from managed import Load, say
from policies import QUOTA, kubectl, require_label

KINDS = ("pods", "statefulsets", "services", "secrets", "persistentvolumeclaims", "poddisruptionbudgets")
THROTTLE = "follower.replication.throttled."


@pytest.fixture(scope="module")
def cluster(site):
    return site.create("shop", KafkaVersion=KAFKA_VERSION).wait_until_well()


@pytest.fixture(scope="module")
def load(site, cluster):
    return Load(site, cluster.bootstrap(), topic="ledger")


def moldau(cluster, *arguments, stdin=None, check=True):
    return subprocess.run([MOLDAU, *arguments, "--bootstrap", cluster.bootstrap(), "--timeout", "120"], input=stdin,
                          stdout=subprocess.PIPE, text=True, timeout=300, check=check).stdout


def pod_uids(cluster):
    return {pod["metadata"]["labels"]["moldau/node"]: pod["metadata"]["uid"] for pod in cluster.objects("pods")}


def wait_for_problem(site, cluster, text, code="kubernetes_refuses"):
    site.wait(f"health says {text}", lambda: any(
        problem["code"] == code and text in problem["message"]
        for problem in json.loads(moldau(cluster, "health", "--output", "json", check=False))["details"]))


def refused_upgrade(*arguments):
    result = subprocess.run(["helm", "upgrade", "moldau", CHART, "--namespace", "moldau", *VALUES, *arguments],
                            capture_output=True, text=True, timeout=600, check=False)
    assert result.returncode != 0, arguments
    return result.stderr


class IsrWatch(threading.Thread):
    """An idempotent producer retries NOT_ENOUGH_REPLICAS without a word, so the ISRs are watched as well."""

    def __init__(self, cluster):
        super().__init__(daemon=True)
        self.admin = AdminClient({"bootstrap.servers": cluster.bootstrap(), "log_level": 0})
        self.sizes, self.stopping = set(), threading.Event()
        self.start()

    def run(self):
        while not self.stopping.wait(0.2):
            try:
                partitions = self.admin.list_topics("ledger", 5).topics["ledger"].partitions
            except KafkaException:
                continue
            self.sizes.update(len(partition.isrs) for partition in partitions.values())

    def smallest(self):
        self.stopping.set()
        self.join()
        return min(self.sizes)


def drain_every_machine(site):
    for machine in reversed(site.machines.zones):
        kubectl("drain", machine, "--delete-emptydir-data", "--timeout", "10m")
        kubectl("uncordon", machine)
        say(f"{machine} is drained")


def test_the_chart_renders_the_same_twice_and_its_certificate_has_the_full_name(site):
    first, second = (subprocess.check_output(["helm", "template", "moldau", CHART, *VALUES]) for _ in range(2))
    assert first == second and b"PRIVATE KEY" not in first and b"kind: Secret" not in first
    assert "PRIVATE KEY" not in site.secret("moldau-api-tls")["tls.crt"]
    context = ssl.create_default_context(cafile="api-ca.pem")

    def connect():
        """kube-proxy learns of the ready pod a moment after Helm does."""
        with contextlib.suppress(ConnectionRefusedError):
            return socket.create_connection(("moldau.moldau.svc", 9080), 30)

    with site.wait("the service has an endpoint", connect) as plain:
        context.wrap_socket(plain, server_hostname="moldau.moldau.svc.cluster.local").close()


def test_unknown_and_wrong_values_are_refused_and_nothing_prunes_the_certificates(site):
    def render(values):
        return subprocess.check_output(["helm", "template", "moldau", CHART, *VALUES, "--set", values], text=True)
    bucket = "tieredStorage.bucket=b,tieredStorage.endpoint=https://s3.test,tieredStorage.credentialsSecret=s3"
    rendered = render(f"{bucket},tieredStorage.prefix=2026")
    assert "rsm.config.key.prefix=2026" in rendered
    for value, named in ("store.siz=1", "siz"), ("nodes.volumeExpansion=cold", "volumeExpansion"):
        assert named in refused_upgrade("--set", value), value
    for name in ("moldau-api-tls", "moldau-store-tls"):
        annotations = site.get(f"secrets/{name}")["metadata"]["annotations"]
        assert annotations["helm.sh/resource-policy"] == "keep"
        assert "Prune=false" in annotations["argocd.argoproj.io/sync-options"]


def test_a_change_that_cannot_take_effect_is_refused_beforehand(site):
    for value, reason in (("commonLabels.moldau/role=x", "moldau/role"), ("store.size=2Gi", "--cascade=orphan"),
                          ("control.hostnames={msk.example.com}", "which the API's certificate lacks"),
                          ("nodes.podTemplate.spec.containers[0].name=moldau,"
                           "nodes.podTemplate.spec.containers[0].image=other", "image")):
        assert reason in refused_upgrade("--set", value), value
    assert len(json.loads(helm("history", "moldau", "--output", "json", wait=False))) == 1


def test_a_rolling_change_waits_for_the_broker_that_a_drain_has_just_evicted(site, cluster, load):
    name = cluster.pod("broker-1")["metadata"]["name"]
    with site.machines.lock:                    # no kubelet ends the pod meanwhile
        site.kube.call("POST", f"pods/{name}/eviction",
                       {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}, "moldau")
        reboot = site.msk.reboot_broker(ClusterArn=cluster.arn, BrokerIds=["2"])["ClusterOperationArn"]
        cluster.wait_for_operation("REBOOT_IN_PROGRESS", "broker-1 is being evicted")
        assert "deletionTimestamp" not in cluster.pod("broker-2")["metadata"]
    cluster.finish(reboot)
    load.wait_for_progress()


def test_a_restart_obeys_a_budget_that_only_the_api_server_knows(site, cluster, load):
    """The control plane leaves the budget alone for as long as its annotation is that of its manifest."""
    budget, = (b["metadata"]["name"] for b in cluster.objects("poddisruptionbudgets")
               if b["metadata"]["name"].endswith("broker"))
    before = pod_uids(cluster)
    site.kube.call("PATCH", f"poddisruptionbudgets/{budget}", {"spec": {"minAvailable": 3}}, "moldau")
    reboot = site.msk.reboot_broker(ClusterArn=cluster.arn, BrokerIds=["3"])["ClusterOperationArn"]
    cluster.wait_for_operation("REBOOT_IN_PROGRESS", "broker-3 cannot be stopped now", "disruption budget")
    assert pod_uids(cluster) == before
    site.kube.call("PATCH", f"poddisruptionbudgets/{budget}", {"spec": {"minAvailable": 2}}, "moldau")
    cluster.finish(reboot)
    assert pod_uids(cluster)["broker-3"] != before["broker-3"]


def test_a_second_budget_is_named_by_the_operation_and_by_health(site, cluster, load):
    site.kube.call("POST", "poddisruptionbudgets", {"metadata": {"name": "second"}, "spec": {
        "minAvailable": 1, "selector": {"matchLabels": {"moldau/role": "broker"}}}}, "moldau")
    reboot = site.msk.reboot_broker(ClusterArn=cluster.arn, BrokerIds=["3"])["ClusterOperationArn"]
    cluster.wait_for_operation("REBOOT_IN_PROGRESS", "broker-3 cannot be stopped now", "more than one")
    wait_for_problem(site, cluster, "has a second PodDisruptionBudget")
    site.delete("poddisruptionbudgets/second")
    cluster.finish(reboot)


def test_a_pod_that_exceeds_the_quota_shows_in_the_operation_and_in_health(site, cluster, load):
    def set_quota(cpus):
        site.kube.call("PATCH", "resourcequotas/team", {"spec": {"hard": {"limits.cpu": cpus}}}, "moldau")
        site.wait("it applies", lambda: site.get("resourcequotas/team")["status"]["hard"]["limits.cpu"] == cpus)
    set_quota("1")
    site.delete(f"pods/{cluster.pod('broker-1')['metadata']['name']}")
    cluster.wait_for_operation("HEAL_BROKER UPDATE_IN_PROGRESS", "Kubernetes refuses its pod", "exceeded quota: team")
    wait_for_problem(site, cluster, "exceeded quota: team")
    set_quota(QUOTA["limits.cpu"])
    cluster.wait_until_well()
    site.wait("health no longer says so", lambda: "quota" not in moldau(cluster, "health", check=False))
    load.wait_for_progress()


def test_a_template_that_never_serves_costs_one_node_of_one_cluster_and_is_undone(site, cluster, load):
    other = site.create("other").wait_until_well()
    upgrade(site, "--set", "nodes.brokerTemplate.spec.nodeSelector.pool=kafak,control.settings.change-timeout-s=60")

    def with_template():
        return [(each, pod["metadata"]["labels"]["moldau/node"]) for each in (cluster, other)
                for pod in each.objects("pods") if "pool" in pod["spec"]["nodeSelector"]]
    (tried, node), = site.wait("one pod has it", with_template)
    spared = other if tried is cluster else cluster
    before = pod_uids(spared)
    wait_for_problem(site, tried, "cannot be scheduled", "node_waits")
    victim = tried.pod("broker-2" if node == "broker-3" else "broker-3")["metadata"]
    site.machines.find(victim["name"]).signal(signal.SIGKILL)
    tried.wait_for_operation("HEAL_BROKER UPDATE_COMPLETE", f"{victim['labels']['moldau/node']} exited")
    assert with_template() in ([(tried, node)], []) and victim["uid"] in pod_uids(tried).values()
    tried.wait_for_operation("UPDATE_POD_TEMPLATE UPDATE_FAILED", "cannot be scheduled", "was rolled back")
    wait_for_problem(site, tried.wait_until_well(), f"{node} did not come back", "change_undone")
    assert not with_template() and pod_uids(spared) == before
    upgrade(site)
    site.wait("health no longer says so", lambda: "undone" not in moldau(tried, "health", check=False))
    other.delete()
    load.wait_for_progress()


def test_a_template_with_which_a_broker_is_killed_later_reaches_no_other(site, cluster, load):
    before = pod_uids(cluster)
    upgrade(site, "--set", "nodes.brokerTemplate.metadata.labels.memory=low,control.settings.change-trial-s=900")
    cluster.wait_for_operation("UPDATE_POD_TEMPLATE UPDATE_IN_PROGRESS", "broker-1 must run successfully")
    site.machines.find(cluster.pod("broker-1")["metadata"]["name"]).run_out_of_memory()
    cluster.wait_for_operation("UPDATE_POD_TEMPLATE UPDATE_FAILED", "OOMKilled", "was rolled back")
    assert [node for node, uid in pod_uids(cluster.wait_until_well()).items() if uid != before[node]] == ["broker-1"]
    assert "memory" not in cluster.pod("broker-1")["metadata"]["labels"]
    upgrade(site)
    load.wait_for_progress()


def test_a_mistyped_template_restarts_nothing_and_another_storage_class_breaks_nothing(site, cluster, load):
    before = pod_uids(cluster)
    upgrade(site, "--set", "nodes.brokerTemplate.spec.priorityClass=high,storageClass=standard,store.size=1024Mi")
    wait_for_problem(site, cluster, 'unknown field "spec.template.spec.priorityClass"')
    assert pod_uids(cluster) == before and cluster.info()["State"] == "ACTIVE"
    site.delete(f"pods/{cluster.pod('broker-2')['metadata']['name']}")
    site.wait("healing keeps the old template", lambda: pod_uids(cluster).get("broker-2") not in (None,
                                                                                                 before["broker-2"]))
    cluster.wait_until_well()


def test_every_machine_is_drained_while_the_manuals_templates_are_rolled_out(site, cluster, load):
    isrs = IsrWatch(cluster)
    with judged_by_applications(cluster, Effect.MOVES):
        upgrade(site, *manual_values("Labels and annotations"), *manual_values("Pod templates"),
                *manual_values("Istio"))
        cluster.wait_for_operation("UPDATE_POD_TEMPLATE UPDATE_IN_PROGRESS")
        drain_every_machine(site)
        cluster.wait_for_operation("UPDATE_POD_TEMPLATE UPDATE_COMPLETE")
        cluster.wait_until_well()
    load.wait_for_progress()
    assert isrs.smallest() == 2

    for kind in KINDS:
        assert {thing["metadata"]["annotations"].get("example.com/owner") for thing in cluster.objects(kind)} == {
            "streaming@example.com"}, kind
    for pod in site.kube.list("pods", "moldau"):
        annotations = pod["metadata"]["annotations"]
        assert annotations["traffic.sidecar.istio.io/excludeInboundPorts"] == "2888,9093"
        assert "karpenter.sh/do-not-disrupt" not in annotations
        assert "dedicated" in [toleration["key"] for toleration in pod["spec"]["tolerations"]]
    own, sidecar = cluster.pod("broker-1")["spec"]["containers"]
    assert own["resources"] == {"requests": {"cpu": "1", "memory": "6Gi"}, "limits": {"cpu": "2", "memory": "8Gi"}}
    assert {"name": "TZ", "value": "UTC"} in own["env"] and sidecar["name"] == "agent"
    assert len(cluster.pod("quorum-1")["spec"]["containers"]) == 1


def test_every_machine_is_drained_during_a_rebalance(site, cluster, load):
    """The throttle keeps broker 3 out of the ISRs of its new replicas throughout."""
    def is_copying():
        return any(len(partition.replicas) == 3 for partition in
                   admin.list_topics("bulk", 60).topics["bulk"].partitions.values())
    admin, rate = AdminClient({"bootstrap.servers": cluster.bootstrap(), "log_level": 0}), THROTTLE + "rate"
    admin.create_topics([NewTopic("bulk", 3, replica_assignment=[[1, 2]] * 3, config={
        "min.insync.replicas": "1", THROTTLE + "replicas": "*"})])["bulk"].result(60)
    moldau(cluster, "produce", "bulk", stdin="".join(f"{n}{os.urandom(500).hex()}\n" for n in range(60000)))
    moldau(cluster, "configs", "set", "--broker-defaults", f"{rate}=1")
    isrs = IsrWatch(cluster)
    with subprocess.Popen([MOLDAU, "rebalance", "--bootstrap", cluster.bootstrap()]) as rebalance:
        site.wait("replicas are being added", is_copying)
        rebalance.terminate()       # the moves go on
    drain_every_machine(site)
    assert is_copying()
    moldau(cluster, "configs", "reset", "--broker-defaults", rate)
    site.wait("the moves end", lambda: not is_copying())
    cluster.wait_until_well()
    load.wait_for_progress()
    assert isrs.smallest() == 2


def test_one_cluster_gets_its_own_label_and_the_class_of_its_key(site, cluster, load):
    storage_class, classes = manual_values("Encrypted volumes")[1::2]
    kubectl("apply", "-f", storage_class)
    key = json.loads(kubectl("get", "-f", storage_class, "-o", "json").stdout)["parameters"]["kmsKeyId"]
    encrypted = {"EncryptionInfo": {"EncryptionAtRest": {"DataVolumeKMSKeyId": key},
                                    "EncryptionInTransit": {"ClientBroker": "PLAINTEXT"}}}
    values = [*manual_values("Labels and annotations"), *manual_values("Pod templates"),
              *manual_values("Istio"), "--values", classes]
    assert refusal(lambda: site.create("payments", ["zone-a"], **encrypted))[::2] == (400, "encryptionAtRest")
    require_label(site, "cost-center", "object.kind == 'Pod' && object.metadata.?name.orValue('').startsWith('pay')")
    before = pod_uids(cluster)
    upgrade(site, *values, "--set", "clusters=null")
    payments = site.create("payments", ["zone-a"], **encrypted)
    payments.wait_for_operation("CREATE_IN_PROGRESS", "it needs the label cost-center")
    site.wait("its description says so",
              lambda: "cost-center" in payments.info().get("StateInfo", {}).get("Message", ""))
    upgrade(site, *values)
    payments.wait_until_well()
    assert {claim["spec"]["storageClassName"] for claim in payments.objects("persistentvolumeclaims")} == {
        "payments-encrypted"}
    for kind in KINDS:
        site.wait(f"its {kind} have the label", lambda kind=kind: all(
            thing["metadata"]["labels"].get("cost-center") == "4711" for thing in payments.objects(kind)))
        assert not any("cost-center" in thing["metadata"]["labels"] for thing in cluster.objects(kind))
    assert pod_uids(cluster) == before
    payments.delete()


def test_what_is_taken_out_of_the_values_leaves_the_objects_and_nothing_is_lost(site, cluster, load):
    cluster.seen.update(cluster.operations())
    upgrade(site)
    cluster.wait_for_operation("UPDATE_POD_TEMPLATE UPDATE_COMPLETE")
    for kind in KINDS:
        assert not any("example.com/owner" in thing["metadata"]["annotations"] for thing in cluster.objects(kind)), kind
    assert len(cluster.pod("broker-1")["spec"]["containers"]) == 1
    load.verify()
    cluster.delete()
