"""How the Kubernetes launcher treats an API server that misbehaves. tests/kubernetes has the real one."""

import json
import shutil
import subprocess
from pathlib import Path

from harness.cluster import BUILD, wait_for
from harness.control.kubernetes_api import ApiServer
from harness.control_plane import ControlPlane, ManagedCluster, create_request, refusal
from harness.isolated import isolated
from harness.timing import scaled

OPTIONS = ["--launcher", "kubernetes", "--kubeconfig", "kubeconfig", "--kubernetes-image", "moldau"]


def wait_for_step(cluster, text):
    def steps():
        operation = cluster.plane.msk.list_cluster_operations(ClusterArn=cluster.arn)["ClusterOperationInfoList"][0]
        return " ".join(step["StepName"] for step in operation["OperationSteps"])
    wait_for(f"a step shows {text}", lambda: text in steps())


def check_watches(api):
    api.wait_for(kind="pods", resourceVersion="1")
    Path("token.new").write_text("second\n")
    Path("token.new").rename("token")
    api.events["pods"].put({"type": "BOOKMARK", "object": {"metadata": {"resourceVersion": "77"}}})
    api.events["pods"].put(None)
    assert api.wait_for(kind="pods", resourceVersion="77")[0]["token"] == "Bearer second"
    api.events["pods"].put({"type": "ERROR", "object": {"kind": "Status", "code": 410, "metadata": {}}})
    api.events["pods"].put(None)
    versions = [request.get("resourceVersion") for request in api.wait_for(5, kind="pods")]
    assert versions == [None, "1", "77", None, "1"]
    assert {request["labelSelector"] for request in api.find(method="GET")} == {
        "app.kubernetes.io/managed-by=moldau-control,moldau/installation=moldau"}


@isolated
def test_watches_resume_and_requests_are_retried_until_one_is_refused_for_good():
    api = ApiServer()
    with ControlPlane(*OPTIONS) as plane:
        check_watches(api)
        api.refusals = {"persistentvolumeclaims": (429, "TooManyRequests", ("Retry-After", "1")),
                        "services": (409, "AlreadyExists"), "statefulsets": (503, "ServiceUnavailable")}
        cluster = ManagedCluster(plane, plane.msk.create_cluster(**create_request("demo"))["ClusterArn"])
        wait_for_step(cluster, "responded 429")
        name = api.find(kind="persistentvolumeclaims", method="POST")[0]["name"]
        first, second, *_ = api.wait_for(2, name=name)
        assert second["at"] - first["at"] >= 0.99
        del api.refusals["persistentvolumeclaims"]
        wait_for_step(cluster, "exists without this installation's labels")
        del api.refusals["services"]
        wait_for_step(cluster, "responded 503")
        assert {request["method"] for request in api.requests} == {"GET", "POST"}
        api.refusals["statefulsets"] = (403, "Forbidden")
        assert "responded 403: refused: Forbidden" in cluster.wait("FAILED").info()["StateInfo"]["Message"]

        request = create_request("open")
        request["BrokerNodeGroupInfo"]["ConnectivityInfo"] = {"PublicAccess": {"Type": "SERVICE_PROVIDED_EIPS"}}
        assert refusal(plane.msk.create_cluster, **request) == (400, "BadRequestException", "type")
    local = subprocess.run([f"{BUILD}/moldau-control", "--data-dir", plane.dir], capture_output=True, text=True,
                           timeout=scaled(60), check=False)
    assert local.returncode == 1 and "kubernetes streams/moldau" in local.stderr


@isolated
def test_a_public_cluster_that_allows_everyone_is_refused():
    def public(name, sasl="Scram", **more):
        request = create_request(name, ClientAuthentication={"Sasl": {sasl: {"Enabled": True}}}, EncryptionInfo={},
                                 **more)
        request["BrokerNodeGroupInfo"]["ConnectivityInfo"] = {"PublicAccess": {"Type": "SERVICE_PROVIDED_EIPS"}}
        return request

    api = ApiServer()
    with ControlPlane(*OPTIONS) as plane:
        api.wait_for(kind="pods")
        assert refusal(plane.msk.create_cluster, **public("open")) == (400, "BadRequestException", "publicAccess")
        closed = plane.msk.create_configuration(Name="closed", ServerProperties=b"allow.everyone.if.no.acl.found=false")
        plane.msk.create_cluster(**public("closed", ConfigurationInfo={"Arn": closed["Arn"], "Revision": 1}))
        plane.msk.create_cluster(**public("policies", "Iam"))
        assert plane.clusters("list").stderr == ""


@isolated
def test_the_control_plane_asks_for_its_own_build_until_its_pod_shows_it():
    api = ApiServer()
    with ControlPlane(*OPTIONS, "--kubernetes-pod", "control-0") as plane:
        plane.msk.create_cluster(**create_request("demo"))
        api.wait_for(2, kind="pods", fieldSelector="metadata.name=control-0")


@isolated
def test_a_key_selects_its_storage_class_and_the_charts_secrets_are_created_once():
    def encrypted(name, key):
        return create_request(name, EncryptionInfo={"EncryptionAtRest": {"DataVolumeKMSKeyId": key}})

    def create_secrets(kind="api"):
        request = {kind: {"metadata": {"name": kind}, "hosts": ["msk.test"]}}
        return subprocess.run([f"{BUILD}/moldau-control", "--kubeconfig", "kubeconfig", "--kubernetes-create-secrets",
                               json.dumps(request)], capture_output=True, text=True, timeout=scaled(60), check=False)

    api = ApiServer()
    assert create_secrets().stdout == "Secret api is created\n"
    data = api.objects["secrets"].pop()["stringData"]
    assert ["PRIVATE KEY" in data[key] for key in ("ca.crt", "tls.crt", "tls.key")] == [False, False, True]
    keys = set()
    for _ in range(2):
        assert create_secrets("backup").stdout == "Secret backup is created\n"
        keys.add(api.objects["secrets"].pop()["stringData"]["backup.key"])
    assert [len(key) for key in keys] == [64, 64]
    api.refusals["secrets"] = (409, "AlreadyExists")
    assert create_secrets().stdout == "Secret api exists already\n"
    api.refusals["secrets"] = (403, "Forbidden")
    assert "refused: Forbidden" in create_secrets().stderr
    del api.refusals["secrets"]
    with ControlPlane(*OPTIONS, "--kubernetes-key-classes", '{"alias/pay": "encrypted"}') as plane:
        assert refusal(plane.msk.create_cluster, **encrypted("a", "other"))[::2] == (400, "encryptionAtRest")
        plane.msk.create_cluster(**encrypted("a", "alias/pay"))
        claim = wait_for("a claim", lambda: api.objects["persistentvolumeclaims"])[0]
        assert claim["spec"]["storageClassName"] == "encrypted" and "no effect" not in plane.clusters("list").stderr


@isolated
def test_the_charts_job_deletes_a_claim_of_the_store_only_as_it_was_seen():
    def reset(*targets):
        return subprocess.run([f"{BUILD}/moldau-control", "--kubeconfig", "kubeconfig", "--kubernetes-reset-store",
                               json.dumps(targets)], capture_output=True, text=True, timeout=scaled(60), check=False)

    api = ApiServer()
    claim = {"kind": "PersistentVolumeClaim", "name": "data-m-store-0", "preconditions": {"resourceVersion": "7"}}
    for mistake in ({"name": ""}, {"name": "?x=-store"}, {"kind": "Secret"}, {"preconditions": {"uid": "a"}}):
        result = reset(claim, {**claim, **mistake})
        assert result.returncode == 1 and "kind, name and preconditions" in result.stderr
    assert not api.requests
    assert reset(claim).stdout == "data-m-store-0 has changed, and is kept\n"
    api.allows_deletion = True
    assert reset(claim).stdout == "data-m-store-0 is deleted\n"


@isolated
def test_a_secret_keeps_start_afresh_from_applying_to_a_second_loss():
    api = ApiServer()
    api.objects["persistentvolumeclaims"].append({"metadata": {"name": "left", "labels": {"moldau/cluster-id": "a"}}})
    with ControlPlane(*OPTIONS, "--start-afresh", "true") as plane:
        api.wait_for(kind="secrets", name="moldau-start-afresh-used")
        plane.stop()
        shutil.rmtree(f"{plane.dir}/store")
        refused = plane.run(*plane.command)
        assert refused.returncode == 1 and "was set before this loss" in refused.stderr
        api.allows_deletion = True
        assert "set start-afresh to true" in plane.run(*plane.command, "--start-afresh", "false").stderr
        assert not plane.start().msk.list_clusters()["ClusterInfoList"]


def test_wrong_settings_are_named():
    for options, text in (
        (["--launcher", "docker"], "local or kubernetes"),
        (["--launcher", "kubernetes"], "kubernetes-image"),
        (["--store", "a:1"], "needs launcher kubernetes"),
        ([*OPTIONS, "--store", "a:1"], "store-tls-certificate"),
        ([*OPTIONS, "--kubernetes-installation", "a,b=c"], "kubernetes-installation"),
        ([*OPTIONS, "--kubernetes-pod-spec", "[]"], "JSON objects"),
        ([*OPTIONS, "--kubernetes-templates", '{"clusters": {"a": {"label": {}}}}'], "label of cluster a: there is no"),
        ([*OPTIONS, "--kubernetes-key-classes", '{"key": 1}'], "names of storage classes"),
        ([*OPTIONS, "--kubernetes-public-service", "NodePort"], "kubernetes-public-host"),
        ([*OPTIONS, "--kubernetes-private-ranges", '["10.0.0.0/33"]'], "10.0.0.0/8"),
        ([*OPTIONS, "--kubernetes-private-hostname", "b-{broker_id}.example.com"], "{cluster}"),
        ([*OPTIONS, "--kubernetes-user", "0"], "kubernetes-user"),
        ([*OPTIONS, "--kubernetes-volume-expansion", "cold"], "online or offline"),
    ):
        r = subprocess.run([f"{BUILD}/moldau-control", "-n", "--data-dir", "unused", *options], capture_output=True,
                           text=True, timeout=scaled(60), check=False)
        assert r.returncode == 2 and text in r.stderr, (options, r.stderr)
