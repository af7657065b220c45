"""The Helm chart and the Kubernetes launcher against a real Kubernetes control plane. Start it with ./run.

The tests run in order and share one installation.
"""

import base64
import contextlib
import json
import os
import re
import shutil
import signal
import socket
import ssl
import subprocess
from pathlib import Path

import pytest
from confluent_kafka.admin import AdminClient, NewTopic

from chart import CHART, MOLDAU, TOP, VALUES, helm, manual_values, upgrade
from harness.cluster import children
from harness.control_plane import OFFLINE_AWS, refusal
from harness.manual import Example
from harness.tiered.s3_mock import BUCKET, KEY_ID, REGION, ROLE_ARN, SECRET, S3Mock
from kube import HOST, make_certificate, sh, write_kubeconfig
from machines import CAPACITY, EXTERNAL_DNS, ZONES
from managed import Installation, Load, find_leader, in_container
from pod import BROKEN_IMAGE

M5_LARGE = {"cpu": "1800m", "memory": "5500Mi", "pods": "29"}       # less than any cloud's Kubernetes leaves of it
SECURE = {"EncryptionInfo": {"EncryptionInTransit": {"ClientBroker": "TLS"}},
          "ClientAuthentication": {"Sasl": {"Scram": {"Enabled": True}}}}


def run_manual(site, heading, ending="", claim=""):
    """Runs the commands of a section of the manual, but for the installation. They must print what it shows.
    Returns what they print."""
    names = "managed/kubernetes.md", "managed/kubernetes-platform.md", "recovery/kubernetes-failures.md"
    pages = "\n".join((TOP / "docs" / name).read_text() for name in names)
    section = re.split(r"\n#+ ", pages.split(f"# {heading}\n")[1])[0]
    blocks = [block for block in re.findall(r"```sh\n(.*?)```", section, re.DOTALL) if "helm install" not in block]
    script = "".join(blocks).replace("localhost:", "moldau.moldau.svc:").replace(
        "kubectl -n moldau port-forward service/moldau 9080 &", "")
    script = re.sub("kubectl -n moldau exec (-i )?deployment/moldau-control --", in_container(find_leader(site)),
                    script)
    script = script.replace("packaging/", f"{TOP}/packaging/").replace("demo-1a2b3c4d-broker-1-data-1", claim)
    result = subprocess.run(["sh", "-ec", script + ending], capture_output=True, text=True, timeout=600, check=False)
    assert result.returncode == 0, result.stdout + result.stderr
    shown = "".join(re.findall(r"```text\n(.*?)```", section, re.DOTALL))
    Example(TOP / "docs/managed/kubernetes.md", heading, "", script, shown).compare(result.stdout + result.stderr)
    return result.stdout


@pytest.fixture(scope="module")
def cluster(site):
    cluster = site.create("Demo_1").wait_until_well()
    cluster.wait_for_operation("CREATE_COMPLETE")
    return cluster


@pytest.fixture(scope="module")
def load(site, cluster):
    return Load(site, cluster.bootstrap())


def claim_names(cluster, node):
    return [claim["metadata"]["name"].split(node)[1] for claim in cluster.objects("persistentvolumeclaims", node)]


def test_the_example_of_the_manual_fits_one_machine_of_its_type_in_each_zone(site):
    def set_allocatable(first, second):
        for zone in ZONES:
            for name, allocatable in (f"{zone}-1", first), (f"{zone}-2", second):
                site.machines.allocatable[name] = allocatable
                site.machines.report_ready(name)
    set_allocatable(M5_LARGE, {**CAPACITY, "pods": "0"})
    output = run_manual(site, "From `helm install` to a record", f"{MOLDAU} clusters delete demo >&2")
    assert output.endswith("\nhello\n")
    set_allocatable(CAPACITY, CAPACITY)


def test_nodes_get_their_zones_resources_and_volumes(site, cluster, load):
    for number, zone in enumerate(ZONES, 1):
        broker = cluster.pod(f"broker-{number}")["spec"]
        assert broker["nodeName"].startswith(zone)
        assert cluster.pod(f"quorum-{number}")["spec"]["nodeName"].startswith(zone)
        assert broker["containers"][0]["resources"]["requests"] == {"cpu": "1", "memory": "4Gi"}
        claim, = cluster.objects("persistentvolumeclaims", f"broker-{number}")
        assert claim["status"]["capacity"]["storage"] == "100Gi"
    load.wait_for_progress()


def test_the_store_is_spread_and_the_network_policy_closes_the_inner_ports(site, cluster):
    """The policies are evaluated here, since no network plugin enforces them."""
    def admits(source, target, port):
        def selects(selector, pod):
            return pod is not None and selector["matchLabels"].items() <= pod["metadata"]["labels"].items()
        policy, = (p["spec"] for p in site.kube.list("networkpolicies", "moldau")
                   if selects(p["spec"]["podSelector"], target))
        return any(port in [p["port"] for p in rule["ports"]] and
                   ("from" not in rule or any(selects(peer["podSelector"], source) for peer in rule["from"]))
                   for rule in policy["ingress"])
    stores, controls = (site.kube.list("pods", "moldau", f"app.kubernetes.io/component%3D{component}")
                        for component in ("store", "control"))
    assert len({pod["spec"]["nodeName"] for pod in stores}) == 3
    store, control, broker, quorum = stores[0], controls[0], cluster.pod("broker-1"), cluster.pod("quorum-1")
    for source, target, port in ((store, store, 2888), (control, store, 9093), (control, broker, 9093),
                                 (broker, broker, 9093), (broker, quorum, 9093), (quorum, quorum, 2888)):
        assert admits(source, target, port) and not admits(None, target, port)
    assert admits(control, broker, 9404) and not admits(None, broker, 9404) and admits(None, broker, 11001)
    assert not admits(broker, store, 9093) and admits(None, broker, 9092) and admits(None, control, 9080)


def test_a_broker_that_falls_behind_is_not_ready_and_blocks_a_drain(site, cluster, load):
    def is_ready():
        return {c["type"]: c["status"] for c in cluster.pod("broker-1")["status"]["conditions"]}["Ready"] == "True"
    before = cluster.pod("broker-1")["metadata"]["uid"]
    link = site.machines.find(cluster.pod("broker-1")["metadata"]["name"]).link
    brokers = ",".join(service["spec"]["clusterIP"] for node in ("broker-2", "broker-3")
                       for service in cluster.objects("services", node))
    Path("rules").write_text(f"table ip test {{ chain out {{ type filter hook output priority 0; "
                             f"ip daddr {{ {brokers} }} drop; }}; }}")
    sh(f"ip netns exec {link} nft -f rules")
    site.wait("it is not ready", lambda: not is_ready())
    site.wait("no broker may be evicted", lambda: [
        b["status"]["disruptionsAllowed"] for b in cluster.objects("poddisruptionbudgets")] == [0, 1])
    sh(f"ip netns exec {link} nft delete table ip test")
    assert cluster.wait_until_well().pod("broker-1")["metadata"]["uid"] == before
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
    assert cluster.pod("broker-3")["spec"]["containers"][0]["resources"]["requests"] == {"cpu": "3", "memory": "8Gi"}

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
        cluster.wait_for_operation("UPDATE_COMPLETE", f"{node} has a volume that is being deleted", "new volume")
        site.wait("the old claim is gone", lambda node=node: claim_names(cluster, node) == ["-data-2"])
        cluster.wait_until_well()
    load.wait_for_progress()


def test_the_claims_of_all_brokers_are_given_up_one_at_a_time(site, cluster, load):
    nodes = ("broker-1", "broker-2", "broker-3")
    old = {node: claim_names(cluster, node) for node in nodes}
    for node in nodes:
        site.delete(f"persistentvolumeclaims/{cluster.objects('persistentvolumeclaims', node)[0]['metadata']['name']}")

    def all_are_replaced():
        claims = {node: claim_names(cluster, node) for node in nodes}
        return all(len(claims[node]) == 1 and claims[node] != old[node] for node in nodes)
    site.wait("the old claims are gone", all_are_replaced)
    cluster.wait_until_well()
    load.wait_for_progress()


def test_a_last_copy_outlives_a_claim_that_is_deleted_during_a_restart(site, cluster, load):
    def moldau(*arguments, stdin=None):
        return subprocess.run([MOLDAU, *arguments, "--bootstrap", cluster.bootstrap(), "--timeout", "120"], input=stdin,
                              stdout=subprocess.PIPE, text=True, timeout=300, check=True).stdout
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap()})
    admin.create_topics([NewTopic("single", 1, replica_assignment=[[1]])])["single"].result(60)
    moldau("produce", "single", stdin="the only copy\n")
    claim = cluster.objects("persistentvolumeclaims", "broker-1")[0]["metadata"]["name"]
    with site.machines.lock:                    # no kubelet ends the pod meanwhile
        reboot = site.msk.reboot_broker(ClusterArn=cluster.arn, BrokerIds=["1"])["ClusterOperationArn"]
        site.wait("the pod is being stopped", lambda: "deletionTimestamp" in cluster.pod("broker-1")["metadata"])
        site.delete(f"persistentvolumeclaims/{claim}")
    cluster.wait_for_operation("HEAL_BROKER", "is kept until its partitions are safe elsewhere")
    run_manual(site, "A deleted claim", claim=claim)
    cluster.finish(reboot)
    cluster.wait_until_well()
    assert moldau("consume", "single", "--from-beginning", "--count", "1") == "the only copy\n"
    admin.delete_topics(["single"])["single"].result(60)
    site.wait("no claim has the finalizer", lambda: all(
        "moldau/stopped-node" not in c["metadata"]["finalizers"] for c in cluster.objects("persistentvolumeclaims")))
    load.wait_for_progress()


def test_empty_volumes_found_no_new_quorum(site, cluster, load):
    pods = [site.machines.find(cluster.pod(f"quorum-{n}")["metadata"]["name"]) for n in (1, 2, 3)]
    site.wait("the pods know that the cluster exists", lambda: all(
        subprocess.call([*in_container(pod).split(), "test", "-e", "/etc/moldau/tls/founded"]) == 0 for pod in pods))
    directories = [Path(*pod.volume_paths.values(), "data") for pod in pods]
    with site.machines.lock:
        for pod, directory in zip(pods, directories, strict=True):
            pod.signal(signal.SIGKILL)
            directory.rename(f"{directory}.away")
    site.wait("a node refuses", lambda: any("No new quorum is formed" in pod.log.read_text() for pod in pods))
    with site.machines.lock:
        for pod in (pod for pod in site.machines.pods.values() if "-quorum-" in pod.name):
            pod.signal(signal.SIGKILL)
        for directory in directories:
            shutil.rmtree(directory, ignore_errors=True)
            Path(f"{directory}.away").rename(directory)
    cluster.wait_until_well()
    load.wait_for_progress()


def test_an_upgrade_of_the_chart_leaves_clusters_running(site, cluster, load):
    before = [pod["metadata"]["uid"] for pod in cluster.objects("pods")]
    helm("upgrade", "moldau", CHART, "--reuse-values", "--set", "image=moldau:next")
    site.wait("the old replicas are gone",
              lambda: len(site.kube.list("pods", "moldau", "app.kubernetes.io/component%3Dcontrol")) == 2)
    assert [pod["metadata"]["uid"] for pod in cluster.wait_until_well().objects("pods")] == before
    load.wait_for_progress()


def images(cluster):
    return {pod["spec"]["containers"][0]["image"] for pod in cluster.objects("pods")}


def upgrade_cluster(site):
    environment = {**site.secret("moldau-credentials"), "AWS_ENDPOINT_URL": "https://moldau.moldau.svc:9080",
                   "AWS_CA_BUNDLE": "api-ca.pem", **OFFLINE_AWS}
    return subprocess.run([MOLDAU, "clusters", "upgrade", "Demo_1"], env=environment, capture_output=True, timeout=900,
                          check=False).returncode


def test_only_an_upgrade_changes_the_image(site, cluster, load):
    cluster.seen.update(cluster.operations())
    site.delete(f"pods/{cluster.pod('broker-1')['metadata']['name']}")
    cluster.wait_for_operation("HEAL_BROKER UPDATE_COMPLETE", "broker-1")
    cluster.wait_until_well().finish(
        site.msk.reboot_broker(ClusterArn=cluster.arn, BrokerIds=["1"])["ClusterOperationArn"])
    helm("upgrade", "moldau", CHART, "--reuse-values", "--set", "nodes.brokerTemplate.metadata.labels.cost=a")
    cluster.wait_for_operation("UPDATE_POD_TEMPLATE UPDATE_COMPLETE")
    assert images(cluster.wait_until_well()) == {"moldau:test"}
    assert upgrade_cluster(site) == 0 and images(cluster.wait_until_well()) == {"moldau:next"}
    load.wait_for_progress()


def test_an_image_that_does_not_start_is_taken_back(site, cluster, load):
    def wait_for_new_replicas():
        site.wait("the old replicas are gone",
                  lambda: len(site.kube.list("pods", "moldau", "app.kubernetes.io/component%3Dcontrol")) == 2)
    helm("upgrade", "moldau", CHART, "--reuse-values", "--set", f"control.settings.kubernetes-image={BROKEN_IMAGE}")
    wait_for_new_replicas()
    claims = claim_names(cluster.wait_until_well(), "quorum-1")
    assert upgrade_cluster(site) != 0
    cluster.wait_for_operation("UPGRADE_SOFTWARE UPDATE_FAILED", "quorum-1 did not come back", "was rolled back")
    assert images(cluster.wait_until_well()) == {"moldau:next"} and claim_names(cluster, "quorum-1") == claims
    helm("rollback", "moldau")
    wait_for_new_replicas()
    load.wait_for_progress()


def test_the_cluster_outlives_the_release_and_its_store_and_is_managed_again(site, cluster, load):
    """The second installation is that of Argo CD on OpenShift."""
    run_manual(site, "Backup")
    assert cluster.arn in Path("state.json").read_text() and cluster.arn in site.secret("moldau-state")["state"]
    credentials = site.secret("moldau-credentials")
    helm("uninstall", "moldau")
    for number in range(3):
        site.delete(f"persistentvolumeclaims/data-moldau-store-{number}")
    before = cluster.pod("broker-2")["metadata"]
    site.delete(f"pods/{before['name']}")
    site.wait("the pod is replaced", lambda: cluster.pod("broker-2")["metadata"]["uid"] != before["uid"])
    site.wait("it is ready without a control plane", lambda: [
        b["status"]["disruptionsAllowed"] for b in cluster.objects("poddisruptionbudgets")] == [1, 1])
    site.wait("the store is gone", lambda: not site.kube.list("persistentvolumeclaims", "moldau",
                                                              "app.kubernetes.io/component%3Dstore"))

    section = (TOP / "docs/managed/kubernetes-platform.md").read_text().split("# Argo CD and OpenShift\n")[1]
    subprocess.run(["sh", "-ec", re.search(r"```sh\n(.*?)```", section, re.DOTALL)[1]], check=True, capture_output=True)
    values = [*VALUES, "--set", "certificates.apiSecret=api,certificates.storeSecret=store,userId=none",
              "--set", "nodes.volumeExpansion=offline,nodes.forceDelete=false",
              "--set", "nodes.brokerTemplate.metadata.labels.cost=a", "--set-json",
              "privateAccess=" + json.dumps({"sourceRanges": ["10.0.0.0/8"],
                                             "annotations": {EXTERNAL_DNS: "{hostname}"},
                                             "hostname": "b-{broker_id}.{cluster}.kafka.test"})]
    first, second = (subprocess.check_output(["helm", "template", "moldau", CHART, *values]) for _ in range(2))
    assert first == second and b"kind: Secret" not in first and b"runAsUser" not in first
    helm("install", "moldau", CHART, *values)
    site.wait("the empty control plane says what to do", lambda: "--restore -" in find_leader(site).log.read_text())
    assert site.secret("moldau-credentials") == credentials
    run_manual(site, "Restore")
    Path("api-ca.pem").write_text(site.secret("api")["ca.crt"])
    site.connect("https://moldau.moldau.svc:9080", "api-ca.pem")
    site.wait("it serves", lambda: any("serving the MSK API" in pod.log.read_text()
                                       for pod in list(site.machines.pods.values())))
    assert site.secret("moldau-credentials") == credentials
    cluster.msk = site.msk
    cluster.wait_until_well()
    cluster.finish(site.msk.reboot_broker(ClusterArn=cluster.arn, BrokerIds=["2"])["ClusterOperationArn"])
    assert "runAsUser" not in cluster.pod("broker-2")["spec"]["securityContext"]
    assert [".kafka.test:" in address for address in cluster.bootstrap().split(",")] == [False, True, False]
    load.wait_for_progress()


def test_volumes_that_grow_only_while_detached(site, cluster, load):
    site.machines.expands_offline = True
    cluster.update(site.msk.update_broker_storage,
                   TargetBrokerEBSVolumeInfo=[{"KafkaBrokerNodeId": "All", "VolumeSizeGB": 2048}])
    assert [cluster.objects("persistentvolumeclaims", f"broker-{n}")[0]["status"]["capacity"]["storage"]
            for n in (1, 2, 3)] == ["2Ti"] * 3
    load.wait_for_progress()


def test_without_forced_deletion_the_pod_of_a_lost_machine_is_left_to_the_operator(site, cluster, load):
    old = cluster.pod("broker-1")
    site.machines.disconnect(old["spec"]["nodeName"])
    site.machines.power_off(old["spec"]["nodeName"])
    cluster.wait_for_operation("HEAL_BROKER UPDATE_IN_PROGRESS", "does not confirm", "out-of-service")
    assert cluster.pod("broker-1")["metadata"]["uid"] == old["metadata"]["uid"]
    site.kube.call("PATCH", f"nodes/{old['spec']['nodeName']}", {"spec": {"taints": [
        {"key": "node.kubernetes.io/out-of-service", "effect": "NoExecute"}]}})
    assert cluster.wait_until_well().pod("broker-1")["spec"]["nodeName"] != old["spec"]["nodeName"]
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


def allow_everything(site, cluster, principal):
    """Alice may still do that herself, since the cluster is open."""
    subprocess.run([MOLDAU, "acls", "add", "--allow-principal", principal, "--operation", "All", "--topic", "*",
                    "--group", "*", "--bootstrap", cluster.bootstrap("SaslScram"), "-X", "security.protocol=SASL_SSL",
                    "-X", f"ssl.ca.location={site.broker_ca}", "-X", "sasl.mechanism=SCRAM-SHA-512",
                    "-X", "sasl.username=alice", "-X", "sasl.password=secret-password", "--allow-lockout"], timeout=120,
                   check=True)


def use_public_access(site, cluster):
    cluster.wait_until_well().add_user("alice", "secret-password")
    public = {"PublicAccess": {"Type": "SERVICE_PROVIDED_EIPS"}}
    assert refusal(site.msk.update_connectivity, ClusterArn=cluster.arn, ConnectivityInfo=public,
                   CurrentVersion=cluster.info()["CurrentVersion"])[2] == "publicAccess"
    allow_everything(site, cluster, "User:alice")
    closed = site.msk.create_configuration(Name=f"closed-{cluster.info()['ClusterName']}",
                                           ServerProperties=b"allow.everyone.if.no.acl.found=false")
    cluster.update(site.msk.update_cluster_configuration, ConfigurationInfo={"Arn": closed["Arn"], "Revision": 1})
    cluster.update(site.msk.update_connectivity, ConnectivityInfo=public)
    bootstrap = cluster.bootstrap("PublicSaslScram")
    Load(site, bootstrap, 2, **{
        "security.protocol": "SASL_SSL", "ssl.ca.location": site.broker_ca, "sasl.mechanism": "SCRAM-SHA-512",
        "sasl.username": "alice", "sasl.password": "secret-password"}).verify()
    return [address.split(":") for address in bootstrap.split(",")]


def test_private_and_public_access_through_load_balancers(site):
    cluster = site.create("public", ["zone-a", "zone-c"], **SECURE)
    assert [(host[:9], port) for host, port in use_public_access(site, cluster)] == [("10.200.0.", "9196")] * 2
    host, port = cluster.bootstrap("SaslScram").split(",")[0].split(":")
    assert re.fullmatch(r"b-1\.public-\w{8}\.kafka\.test", host) and read_certificate(site, host, port)
    cluster.update(site.msk.update_connectivity, ConnectivityInfo={"PublicAccess": {"Type": "DISABLED"}})
    site.wait("the public Services are gone", lambda: len(cluster.objects("services")) == 7)
    cluster.delete()


def test_the_certificates_are_replaced_by_those_of_the_chart(site):
    credentials = site.secret("moldau-credentials")
    for name in "moldau-api-tls", "moldau-store-tls":       # of the first installation
        site.delete(f"secrets/{name}")
    subprocess.run(["helm", "upgrade", "moldau", CHART, *VALUES, "--namespace", "moldau"], check=True,
                   stdout=subprocess.DEVNULL)
    run_manual(site, "Replacing the certificates")
    Path("api-ca.pem").write_text(site.secret("moldau-api-tls")["ca.crt"])
    site.connect("https://moldau.moldau.svc:9080", "api-ca.pem")
    assert site.msk.list_configurations()["Configurations"] and site.secret("moldau-credentials") == credentials


@pytest.fixture(scope="module")
def s3_certificate(site):
    make_certificate("s3", "s3")
    sh("cat s3.crt s3.key >s3.pem")
    site.kube.call("POST", "secrets", {"metadata": {"name": "s3"}, "stringData": {
        "ca.crt": Path("s3.crt").read_text(),
        "credentials": f"aws_access_key_id={KEY_ID}\naws_secret_access_key={SECRET}\n"}}, "moldau")
    return "s3.pem"


def use_bucket(site, s3, *options, **credentials):
    """The addresses are always those of the mock."""
    values = {"bucket": BUCKET, "endpoint": s3.url, "region": REGION, "caSecret": "s3", **credentials}
    upgrade(site, "--set-json", f"tieredStorage={json.dumps(values)}", *options)


def test_tiered_storage_with_a_key_a_web_identity_and_a_pod_identity(site, s3_certificate):
    accounts = set()

    def review(token, audience="sts.amazonaws.com"):
        status = site.kube.call("POST", "tokenreviews", {"spec": {"token": token, "audiences": [audience]}})
        accounts.add((audience, status["status"].get("user", {}).get("username")))
        return status["status"].get("authenticated")

    def moldau(arguments, stdin=None):
        return subprocess.run([MOLDAU, *arguments.split(), "--bootstrap", cluster.bootstrap(), "--timeout", "120"],
                              input=stdin, stdout=subprocess.PIPE, text=True, timeout=300, check=True).stdout

    def local_start():
        return json.loads(moldau("topics describe old --output json"))[0]["partitions"][0]["local_log_start"]

    records = "".join(f"{number:999}\n" for number in range(4000))
    with S3Mock(s3_certificate, host=HOST) as s3:
        s3.trusts = review
        use_bucket(site, s3, credentialsSecret="s3")
        cluster = site.create("tiered", ["zone-a", "zone-c"], StorageMode="TIERED").wait_until_well()
        moldau("topics create old --partitions 1 --replication-factor 2 --config remote.storage.enable=true "
               "--config segment.bytes=1048576 --config local.retention.bytes=1")
        moldau("produce old", records)
        site.wait("the first records are only in the bucket", local_start)
        assert moldau("consume old --from-beginning --count 4000") == records

        moved = subprocess.run(["helm", "upgrade", "moldau", CHART, "--namespace", "moldau", "--reuse-values", "--set",
                                "tieredStorage.prefix=new"], capture_output=True, text=True, timeout=600, check=False)
        assert "cannot change while a cluster uses them" in moved.stderr

        irsa, pod_identity = manual_values("Without stored keys on Kubernetes", "operating/bucket.md")[1::2]
        for file, credentials in ((irsa, {"webIdentity": {"roleArn": ROLE_ARN, "stsEndpoint": s3.url}}),
                                  (pod_identity, {"podIdentity": {"url": f"{s3.url}/v1/credentials"}})):
            old_keys = list(s3.keys)
            use_bucket(site, s3, "--values", file, **credentials)
            for broker in "1", "2":
                reboot = site.msk.reboot_broker(ClusterArn=cluster.arn, BrokerIds=[broker])
                cluster.finish(reboot["ClusterOperationArn"])
            for key in old_keys:
                del s3.keys[key]
            assert moldau("consume old --from-beginning --count 4000") == records
        cluster.delete()
        assert s3.objects_of_clusters() == []
        assert accounts >= {(audience, f"system:serviceaccount:moldau:moldau-{name}") for audience, name in (
            ("sts.amazonaws.com", "tiered-storage"), ("pods.eks.amazonaws.com", "tiered-storage"),
            ("pods.eks.amazonaws.com", "control"))}
        assert all(name for _, name in accounts)


def test_a_deleted_cluster_is_restored_with_the_interval_and_the_key_of_the_chart(site, s3_certificate):
    def moldau(arguments, stdin=None):
        environment = {**site.secret("moldau-credentials"), "AWS_ENDPOINT_URL": "https://moldau.moldau.svc:9080",
                       "AWS_CA_BUNDLE": "api-ca.pem", **OFFLINE_AWS}
        return subprocess.run([MOLDAU, *arguments.split()], input=stdin, stdout=subprocess.PIPE, text=True,
                              env=environment, timeout=600, check=False).stdout

    def is_backed_up():
        contents = json.loads(moldau("clusters restore shop --dry-run --output json") or "{}")
        return contents.get("users") == 1 and any(topic["bytes"] for topic in contents["topics"])

    with S3Mock(s3_certificate, host=HOST) as s3:
        use_bucket(site, s3, "--set", "backup.intervalMs=1000", credentialsSecret="s3")
        cluster = site.create("shop", ["zone-a"]).wait_until_well()
        moldau("topics create orders --partitions 1 --cluster shop")
        moldau("produce orders --cluster shop", "one\n")
        moldau("users set alice --cluster shop", "secret-password\n")
        site.wait("the backup", is_backed_up)
        cluster.delete()
        assert json.loads(moldau("clusters restore shop --output json"))["state"] == "ACTIVE"
        assert moldau("consume orders --from-beginning --count 1 --cluster shop") == "one\n"
        assert "alice" in moldau("users list --cluster shop")
        moldau("clusters delete shop --timeout 300")
        moldau("clusters delete-backup shop")
        assert s3.objects_of_clusters() == []


def read_certificate(site, host, port):
    context = ssl.create_default_context(cafile=site.broker_ca)
    with socket.create_connection((host, port), 30) as plain, context.wrap_socket(plain, server_hostname=host) as tls:
        return tls.getpeercert()["serialNumber"]


def test_a_kubeconfig_node_ports_and_renewed_certificates(site):
    """Its Role allows neither evictions nor listing events."""
    rules = [rule for rule in site.get("roles/moldau-control")["rules"]
             if rule["resources"] not in (["pods/eviction"], ["events"])]
    site.kube.call("POST", "roles", {"metadata": {"name": "outside"}, "rules": rules}, "moldau")
    site.kube.call("POST", "rolebindings", {
        "metadata": {"name": "outside"}, "subjects": [{"kind": "User", "name": "outside"}],
        "roleRef": {"kind": "Role", "name": "outside"}}, "moldau")
    write_kubeconfig("outside.conf", {"client-certificate": "client.crt", "client-key-data": base64.b64encode(
        Path("client.key").read_bytes()).decode()}, "moldau")
    with open("logs/outside-control.log", "wb") as log:
        control = subprocess.Popen(
            [f"{MOLDAU}-control", "--data-dir", "outside", "--launcher", "kubernetes",
             "--kubeconfig", "outside.conf", "--kubernetes-installation", "outside",
             "--kubernetes-image", "moldau:test", "--kubernetes-public-service", "NodePort",
             "--kubernetes-public-host", HOST,
             "--kubernetes-templates", json.dumps({"labels": {"team": "streaming"}}),
             "--kubernetes-resources", "false", "--certificate-lifetime-s", "180"], stderr=log)
    outside = Installation(site.kube, site.machines, "moldau", "outside")
    outside.connect("http://127.0.0.1:9080")
    cluster = outside.create("9-ports", ["zone-a", "zone-c"], **SECURE)
    (host, port), _ = use_public_access(outside, cluster)
    assert host == HOST and int(port) >= 30000
    assert "pods are deleted without asking their disruption budget" in Path("logs/outside-control.log").read_text()
    pod, first = cluster.pod("broker-1")["metadata"]["uid"], read_certificate(outside, host, port)
    outside.wait("the broker has a new certificate", lambda: read_certificate(outside, host, port) != first)
    assert cluster.pod("broker-1")["metadata"]["uid"] == pod
    cluster.delete()
    control.terminate()
    assert control.wait(60) == 0
