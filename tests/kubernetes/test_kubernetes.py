"""The Helm chart and the Kubernetes launcher against a real Kubernetes control plane. Start it with ./run.

The tests run in order and share one installation.
"""

import base64
import contextlib
import os
import re
import signal
import socket
import ssl
import subprocess
from pathlib import Path

import pytest

from cluster import children
from control_plane import OFFLINE_AWS, refusal
from kube import HOST, Kubernetes, write_kubeconfig
from machines import ZONE, ZONES, Machines
from managed import Installation, Load, say

TOP = Path(__file__).parents[2]
CHART = TOP / "packaging/helm/moldau"
MOLDAU = "bundle/rootfs/usr/bin/moldau"
SECURE = {"EncryptionInfo": {"EncryptionInTransit": {"ClientBroker": "TLS"}},
          "ClientAuthentication": {"Sasl": {"Scram": {"Enabled": True}}}}


def helm(*arguments):
    subprocess.run(["helm", *arguments, "--namespace", "moldau", "--wait", "--timeout", "10m"], check=True,
                   stdout=subprocess.DEVNULL)


@pytest.fixture(scope="module")
def site(request):
    assert os.getenv("KUBERNETES_TEST_DIRECTORY") == os.getcwd(), "start this with tests/kubernetes/run"
    os.environ.update(OFFLINE_AWS)
    kube = Kubernetes()
    machines = Machines(kube)
    kube.call("POST", "namespaces",
              {"metadata": {"name": "moldau", "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}})
    say("Kubernetes is ready")
    site = Installation(kube, machines, "moldau", "moldau")
    try:
        helm("install", "moldau", CHART, "--set", "image=moldau:test",
             "--set-json", f'control.nodeSelector={{"{ZONE}": "system"}}')
        Path("api-ca.pem").write_text(site.secret("moldau-api-tls")["ca.crt"])
        site.connect("https://moldau.moldau.svc:9080", "api-ca.pem")
        say("the chart is installed")
        yield site
    finally:
        machines.stop()
        kube.stop()
        for log in sorted(Path("logs").iterdir()) if request.session.testsfailed or not hasattr(site, "msk") else []:
            print(f"--- {log.name}\n{log.read_text(errors='replace')[-2500 if 'control' in log.name else -500:]}")
    for log in Path("logs").iterdir():
        for bad in ("must:", "a process ended and is replaced"):
            assert bad not in log.read_text(errors="replace"), (log, bad)


@pytest.fixture(scope="module")
def cluster(site):
    cluster = site.create("Demo_1").wait_until_well()
    cluster.wait_for_operation("CREATE_COMPLETE")
    return cluster


@pytest.fixture(scope="module")
def load(site, cluster):
    return Load(site, cluster.bootstrap())


@pytest.fixture(autouse=True)
def announce(request):
    print()
    say(request.node.name)


def find_leader(site):
    def find():
        return [pod for pod in list(site.machines.pods.values()) if pod.name.startswith("moldau-control")
                and pod.is_running() and "elected as the leader" in pod.log.read_text().rsplit("standing by")[-1]]
    leader, = site.wait("a replica leads", find)
    return leader


def claim_names(cluster, node):
    return [claim["metadata"]["name"].split(node)[1] for claim in cluster.objects("persistentvolumeclaims", node)]


def test_nodes_get_their_zones_resources_and_volumes(site, cluster, load):
    for number, zone in enumerate(ZONES, 1):
        broker = cluster.pod(f"broker-{number}")["spec"]
        assert broker["nodeName"].startswith(zone)
        assert cluster.pod(f"quorum-{number}")["spec"]["nodeName"].startswith(zone)
        assert broker["containers"][0]["resources"]["requests"] == {"cpu": "2", "memory": "8Gi"}
        claim, = cluster.objects("persistentvolumeclaims", f"broker-{number}")
        assert claim["status"]["capacity"]["storage"] == "100Gi"
    load.wait_for_progress()


def test_a_deleted_pod_and_a_killed_container_come_back(site, cluster, load):
    bootstrap = cluster.bootstrap()
    site.delete(f"pods/{cluster.pod('broker-2')['metadata']['name']}")
    cluster.wait_for_operation("HEAL_BROKER UPDATE_COMPLETE", "broker-2", "old volume reused")
    cluster.wait_until_well()
    for node, kind in (("broker-1", "HEAL_BROKER"), ("quorum-1", "HEAL_QUORUM_NODE")):
        site.machines.find(cluster.pod(node)["metadata"]["name"]).signal(signal.SIGKILL)
        cluster.wait_for_operation(f"{kind} UPDATE_COMPLETE", node, "old volume reused")
        cluster.wait_until_well()
    assert cluster.bootstrap() == bootstrap
    load.wait_for_progress()


def test_a_frozen_broker_is_replaced(site, cluster, load):
    container = site.machines.find(cluster.pod("broker-3")["metadata"]["name"])
    for pid in children(container.process.pid):
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGSTOP)
    cluster.wait_for_operation("HEAL_BROKER UPDATE_COMPLETE", "broker-3 stopped sending heartbeats")
    cluster.wait_until_well()
    load.wait_for_progress()


def test_scaling_goes_on_when_the_leading_replica_is_killed(site, cluster, load):
    leader = find_leader(site)
    operation = cluster.begin(site.msk.update_broker_count, TargetNumberOfBrokerNodes=6)
    leader.signal(signal.SIGKILL)
    cluster.finish(operation)
    assert find_leader(site) is not leader
    assert len(cluster.objects("pods")) == 9
    load.wait_for_progress()
    cluster.update(site.msk.update_broker_count, TargetNumberOfBrokerNodes=3)
    assert len(cluster.objects("persistentvolumeclaims")) == len(cluster.objects("services")) == 6
    load.wait_for_progress()


def test_type_storage_configuration_and_reboot(site, cluster, load):
    cluster.update(site.msk.update_broker_type, TargetInstanceType="kafka.m5.xlarge")
    assert cluster.pod("broker-3")["spec"]["containers"][0]["resources"]["requests"] == {"cpu": "4", "memory": "16Gi"}

    def volumes(gib):
        return {"TargetBrokerEBSVolumeInfo": [{"KafkaBrokerNodeId": "All", "VolumeSizeGB": gib}]}
    cluster.update(site.msk.update_broker_storage, **volumes(1024))
    assert cluster.objects("persistentvolumeclaims", "broker-3")[0]["status"]["capacity"]["storage"] == "1Ti"
    assert refusal(lambda: cluster.begin(site.msk.update_broker_storage, **volumes(100)))[0] == 400

    arn = site.msk.create_configuration(Name="short", ServerProperties=b"log.retention.hours=48")["Arn"]
    cluster.update(site.msk.update_cluster_configuration, ConfigurationInfo={"Arn": arn, "Revision": 1})
    before = cluster.pod("broker-1")["metadata"]["uid"]
    cluster.finish(site.msk.reboot_broker(ClusterArn=cluster.arn, BrokerIds=["1"])["ClusterOperationArn"])
    assert cluster.pod("broker-1")["metadata"]["uid"] != before
    load.wait_for_progress()


def test_an_outage_of_the_api_server_delays_only_operations(site, cluster, load):
    before = cluster.pod("broker-3")["metadata"]["uid"]
    site.kube.kill_api_server()
    operation = site.msk.reboot_broker(ClusterArn=cluster.arn, BrokerIds=["3"])["ClusterOperationArn"]
    cluster.wait_for_operation("REBOOT_IN_PROGRESS", "the Kubernetes API server is unreachable")
    load.wait_for_progress()
    site.kube.start_api_server()
    cluster.finish(operation)
    assert cluster.pod("broker-3")["metadata"]["uid"] != before
    load.wait_for_progress()


def test_a_pod_on_a_lost_machine_is_fenced_before_its_replacement_serves(site, cluster, load):
    old = cluster.pod("broker-2")
    machine, container = old["spec"]["nodeName"], site.machines.find(old["metadata"]["name"])
    site.machines.disconnect(machine)
    cluster.wait_for_operation("HEAL_BROKER UPDATE_IN_PROGRESS", "FENCE: broker-2: Pod", "is being deleted")
    load.wait_for_progress()
    cluster.wait_for_operation("HEAL_BROKER UPDATE_IN_PROGRESS", "START: broker-2: pod", "is starting")
    assert container.is_running() and "containerStatuses" not in cluster.pod("broker-2")["status"]
    site.machines.power_off(machine)
    cluster.wait_for_operation("HEAL_BROKER UPDATE_COMPLETE", "broker-2", "old volume reused")
    assert cluster.wait_until_well().pod("broker-2")["spec"]["nodeName"] != machine
    load.wait_for_progress()


def test_a_deleted_claim_is_replaced_and_filled(site, cluster, load):
    for node in ("broker-3", "quorum-3"):
        site.delete(f"persistentvolumeclaims/{cluster.objects('persistentvolumeclaims', node)[0]['metadata']['name']}")
        cluster.wait_for_operation("UPDATE_COMPLETE", f"{node} lost its volume", "new volume")
        site.wait("the old claim is gone", lambda node=node: claim_names(cluster, node) == ["-data-2"])
        cluster.wait_until_well()
    load.wait_for_progress()


def test_an_upgrade_of_the_chart_leaves_clusters_running(site, cluster, load):
    before = [pod["metadata"]["uid"] for pod in cluster.objects("pods")]
    helm("upgrade", "moldau", CHART, "--reuse-values", "--set", "image=moldau:next")
    site.wait("the old replicas are gone",
              lambda: len(site.kube.list("pods", "moldau", "app.kubernetes.io/component%3Dcontrol")) == 2)
    assert [pod["metadata"]["uid"] for pod in cluster.wait_until_well().objects("pods")] == before
    load.wait_for_progress()


def test_nothing_is_lost_and_deletion_removes_only_what_was_labelled(site, cluster, load):
    load.verify()
    labels = cluster.objects("secrets", "broker-1")[0]["metadata"]["labels"]
    foreign = site.kube.call("POST", "secrets", {"metadata": {"name": "foreign", "labels": {
        **labels, "moldau/installation": "another"}}}, "moldau")
    cluster.selector += ",moldau/installation%3Dmoldau"
    cluster.delete()
    assert site.get("secrets/foreign") == foreign


def test_a_pod_that_cannot_be_scheduled_shows_why(site):
    cluster = site.create("nowhere", ["zone-a", "zone-x"])
    cluster.wait_for_operation("CREATE_IN_PROGRESS", "cannot be scheduled", "didn't match Pod's node affinity/selector")
    cluster.delete()


def test_the_commands_of_the_manual(site):
    """`kubectl port-forward` and `kubectl exec` need a kubelet, so the Service and nsenter take their places."""
    _install, *blocks = re.findall(r"```sh\n(.*?)```", (TOP / "docs/kubernetes.md").read_text(), re.DOTALL)
    runner = find_leader(site).process.pid
    container = Path(f"/proc/{runner}/task/{runner}/children").read_text().strip()
    script = "".join(blocks).replace("localhost:", "moldau.moldau.svc:").replace(
        "kubectl -n moldau port-forward service/moldau 9080 &", "").replace(
        "kubectl -n moldau exec deployment/moldau-control --",
        f"nsenter -t {container} -m -n -p -r -w -S 10001 -G 10001")
    script += f"{MOLDAU} clusters delete demo >&2"
    output = subprocess.run(["sh", "-ec", script], stdout=subprocess.PIPE, text=True, timeout=600, check=True).stdout
    assert output.endswith("\nhello\n")


def use_public_access(site, cluster):
    cluster.wait_until_well().add_user("alice", "secret-password")
    cluster.update(site.msk.update_connectivity, ConnectivityInfo={"PublicAccess": {"Type": "SERVICE_PROVIDED_EIPS"}})
    bootstrap = cluster.bootstrap("PublicSaslScram")
    Load(site, bootstrap, 2, **{
        "security.protocol": "SASL_SSL", "ssl.ca.location": site.broker_ca, "sasl.mechanism": "SCRAM-SHA-512",
        "sasl.username": "alice", "sasl.password": "secret-password"}).verify()
    return [address.split(":") for address in bootstrap.split(",")]


def test_public_access_through_load_balancers(site):
    cluster = site.create("public", ["zone-a", "zone-c"], **SECURE)
    assert [(host[:9], port) for host, port in use_public_access(site, cluster)] == [("10.200.0.", "9196")] * 2
    cluster.update(site.msk.update_connectivity, ConnectivityInfo={"PublicAccess": {"Type": "DISABLED"}})
    site.wait("the public Services are gone", lambda: len(cluster.objects("services")) == 5)
    cluster.delete()


def read_certificate(site, host, port):
    context = ssl.create_default_context(cafile=site.broker_ca)
    with socket.create_connection((host, port), 30) as plain, context.wrap_socket(plain, server_hostname=host) as tls:
        return tls.getpeercert()["serialNumber"]


def test_a_kubeconfig_node_ports_and_renewed_certificates(site):
    site.kube.call("POST", "rolebindings", {
        "metadata": {"name": "outside"}, "subjects": [{"kind": "User", "name": "outside"}],
        "roleRef": {"kind": "Role", "name": "moldau-control"}}, "moldau")
    write_kubeconfig("outside.conf", {"client-certificate": "client.crt", "client-key-data": base64.b64encode(
        Path("client.key").read_bytes()).decode()}, "moldau")
    with open("logs/outside-control.log", "wb") as log:
        control = subprocess.Popen(
            [f"{MOLDAU}-control", "--data-dir", "outside", "--launcher", "kubernetes",
             "--kubeconfig", "outside.conf", "--kubernetes-installation", "outside",
             "--kubernetes-image", "moldau:test", "--kubernetes-public-service", "NodePort",
             "--kubernetes-public-host", HOST,
             "--kubernetes-resources", "false", "--certificate-lifetime-s", "180"], stderr=log)
    outside = Installation(site.kube, site.machines, "moldau", "outside")
    outside.connect("http://127.0.0.1:9080")
    cluster = outside.create("9-ports", ["zone-a", "zone-c"], **SECURE)
    (host, port), _ = use_public_access(outside, cluster)
    assert host == HOST and int(port) >= 30000
    pod, first = cluster.pod("broker-1")["metadata"]["uid"], read_certificate(outside, host, port)
    outside.wait("the broker has a new certificate", lambda: read_certificate(outside, host, port) != first)
    assert cluster.pod("broker-1")["metadata"]["uid"] == pod
    cluster.delete()
    control.terminate()
    assert control.wait(60) == 0
