"""A second installation on local volumes loses a machine for good. Start it with ./run."""

import json
import subprocess
import time
from pathlib import Path

from chart import CHART
from drilled import KAFKA_VERSION, judged_by_applications
from judge import Effect
from managed import Installation, Load, problems_of, say
from policies import kubectl

LOST = "zone-b-1"
VALUES = {"image": "moldau:test", "storageClass": "local", "commonLabels": {"team": "streaming"},
          "control": {"settings": {"replace-machine-after-s": 20}},
          "store": {"podTemplate": {"spec": {"tolerations": [
              {"key": "node.kubernetes.io/unreachable", "operator": "Exists", "effect": "NoExecute",
               "tolerationSeconds": 1}]}}}}


def helm(*arguments):
    subprocess.run(["helm", *arguments, "--namespace", "metal", "--wait", "--timeout", "10m"], check=True,
                   stdout=subprocess.DEVNULL)


def install(site):
    Path("metal.json").write_text(json.dumps(VALUES))
    helm("install", "metal", CHART, "--create-namespace", "--values", "metal.json")
    metal = Installation(site.kube, site.machines, "metal", "metal", patience_s=600)
    Path("metal-ca.pem").write_text(metal.secret("metal-api-tls")["ca.crt"])
    metal.connect("https://metal.metal.svc:9080", "metal-ca.pem")
    return metal


def claims(metal):
    """{name: the machine of its volume}"""
    found = [claim["metadata"] for claim in metal.kube.list("persistentvolumeclaims", "metal")]
    return {claim["name"]: claim.get("annotations", {}).get("volume.kubernetes.io/selected-node") for claim in found}


def store_is_whole(metal):
    pods = metal.kube.list("pods", "metal", "app.kubernetes.io/component%3Dstore")
    return sum(pod["spec"].get("nodeName") != LOST and condition["status"] == "True" for pod in pods
               for condition in pod["status"].get("conditions", []) if condition["type"] == "Ready") == 3


def lose_machine(site, metal, cluster, spares, judge):
    """Returns the ids of the pods that served before the machine came back."""
    bootstrap = cluster.bootstrap()
    old = [name for name, machine in claims(metal).items() if machine == LOST]
    assert len(old) == 3

    site.machines.disconnect(LOST)      # its processes run on, and meet their successors later
    lost_at = time.monotonic()
    metal.wait("health says so", lambda: "cannot be scheduled" in problems_of(cluster).get("node_waits", ""))
    assert [name for name, machine in claims(metal).items() if machine == LOST] == old, "no machine has room yet"
    judge.go_on_without_host()
    kubectl("uncordon", *spares)
    for node in ("broker-2", "quorum-2"):
        cluster.wait_for_operation("UPDATE_COMPLETE", node, "the old volume's machine is gone")
        assert cluster.pod(node)["spec"]["nodeName"] == "zone-b-2"
    metal.wait("the cluster is healthy", lambda: not problems_of(cluster))
    say(f"healthy {time.monotonic() - lost_at:.0f} s after the loss")
    metal.wait("the store is whole", lambda: store_is_whole(metal))
    say(f"the store is whole {time.monotonic() - lost_at:.0f} s after the loss")
    metal.wait("the old claims are gone", lambda: LOST not in claims(metal).values())
    assert cluster.wait_until_well().bootstrap() == bootstrap

    pods = {pod["metadata"]["uid"] for pod in cluster.objects("pods")}
    site.machines.reconnect(LOST)
    metal.wait("its containers end", lambda: not any(pod.node == LOST and "control" not in pod.name
                                                     for pod in list(site.machines.pods.values())))
    return pods


def test_a_broker_a_quorum_node_and_a_node_of_the_store_are_replaced_with_their_machine(site):
    spares = [name for name, zone in site.machines.zones.items() if zone == "system" or name.endswith("-2")]
    kubectl("cordon", *spares)
    metal = install(site)
    cluster = metal.create("shop", KafkaVersion=KAFKA_VERSION).wait_until_well()
    load = Load(metal, cluster.bootstrap(), topic="ledger")
    load.wait_for_progress()
    with judged_by_applications(cluster, Effect.FAILURE) as judge:
        pods = lose_machine(site, metal, cluster, spares, judge)
    load.verify()
    assert {pod["metadata"]["uid"] for pod in cluster.wait_until_well().objects("pods")} == pods
    cluster.delete()
    helm("uninstall", "metal")
