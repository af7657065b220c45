"""Machines are reimaged, expire together or lose their zone, or an image changes mid-upgrade. Start it with ./run."""

import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka.admin import AdminClient, NewTopic

from chart import MOLDAU
from harness.control_plane import OFFLINE_AWS
from machines import ZONES
from managed import Load, problems_of
from pod import is_ready
from policies import kubectl
from pool import own_pool

WAIT_S = 15
SHORT_WAIT = f"control.settings.replace-machine-after-s={WAIT_S}"


def volumes_of(pool):
    """Of the nodes and the store. A placeholder's claim is not among them."""
    mounted = {volume.get("persistentVolumeClaim", {}).get("claimName") for pod in pool.objects("pods")
               if pod["metadata"]["labels"].get("moldau/role") != "placeholder" for volume in pod["spec"]["volumes"]}
    return {claim["spec"].get("volumeName") for claim in pool.objects("persistentvolumeclaims")
            if claim["metadata"]["name"] in mounted}


def claims_of(pod):
    return [volume["persistentVolumeClaim"] for volume in pod["spec"]["volumes"] if "persistentVolumeClaim" in volume]


def placeholders_of(pool):
    return [pod for pod in pool.objects("pods") if pod["metadata"]["labels"].get("moldau/role") == "placeholder"]


def test_a_reimaged_machine_gets_new_volumes_and_one_that_starts_no_pod_keeps_its_own(site):
    # A broker takes more than half of a machine, so a placeholder of the broker's size would not fit beside it.
    large_brokers = ('nodes.brokerTemplate={"spec": {"containers": [{"name": "moldau", "resources": '
                     '{"requests": {"cpu": "10"}, "limits": {"cpu": "10"}}}]}}')
    with own_pool(site, "reimaged", ZONES) as pool:
        pool.helm("install", "--create-namespace", "--wait", "--set", f"storageClass=local,{SHORT_WAIT}",
                  "--set-json", large_brokers)
        cluster = pool.connect().create("shop").wait_until_well()
        load = Load(pool.site, cluster.bootstrap())
        machine, before = pool.members[0], volumes_of(pool)

        site.machines.cannot_start = lambda pod: pod["spec"]["nodeName"] == machine
        pool.drain(machine)
        kubectl("uncordon", machine)
        pool.add_machine(ZONES[0])      # which has room, and starts pods
        site.wait("three placeholders try the machine",
                  lambda: [pod["spec"].get("nodeName") for pod in placeholders_of(pool)] == 3 * [machine])
        site.wait("health says so", lambda: all("ContainerCreating" in problems_of(cluster).get(code, "")
                                                for code in ("node_waits", "state_store_node_down")))
        time.sleep(WAIT_S)      # for a wrong replacement to show
        site.machines.cannot_start = lambda pod: False
        pool.wait_until_redundant(cluster)
        assert volumes_of(pool) == before

        pool.delete_machine(pool.members[-1])
        pool.drain(machine)
        erased = site.machines.reimage(machine)
        kubectl("uncordon", machine)
        for node in ("broker-1", "quorum-1"):
            cluster.wait_for_operation("UPDATE_COMPLETE", node, "the old one does not mount")
        pool.wait_until_redundant(cluster)
        assert before - volumes_of(pool) == before & erased and len(before & erased) == 3
        load.verify()
        cluster.delete()


def test_a_broker_keeps_a_volume_that_does_not_mount_if_it_has_the_only_replica_of_a_partition(site):
    with own_pool(site, "unmounted", ZONES) as pool:
        pool.helm("install", "--create-namespace", "--wait", "--set", f"storageClass=local,{SHORT_WAIT}")
        cluster = pool.connect().create("shop").wait_until_well()
        admin = AdminClient({"bootstrap.servers": cluster.bootstrap(), "log_level": 0})
        topic = NewTopic("single", 1, replica_assignment=[[1]],
                         config={"min.insync.replicas": "1", "unclean.leader.election.enable": "true"})
        admin.create_topics([topic])["single"].result(60)
        machine, claims = cluster.pod("broker-1")["spec"]["nodeName"], claims_of(cluster.pod("broker-1"))

        pool.drain(machine)
        site.machines.reimage(machine)
        kubectl("uncordon", machine)
        cluster.wait_for_operation("UPDATE_COMPLETE", "quorum-1", "the old one does not mount")
        time.sleep(WAIT_S)      # for a wrong replacement to show
        assert "too few in-sync replicas elsewhere" in problems_of(cluster)["node_waits"]
        assert claims_of(cluster.pod("broker-1")) == claims
        cluster.delete()


@pytest.mark.parametrize("storage_class", ["standard", "local"])
def test_machines_that_expire_together_give_up_one_broker_at_a_time(site, storage_class):
    def replace(machine):
        pool.drain(machine, 1500)
        pool.delete_machine(machine)

    with own_pool(site, f"expiry-{storage_class}", ZONES) as pool:
        pool.helm("install", "--create-namespace", "--wait", "--set",
                  f"storageClass={storage_class},nodes.readMachines=true,{SHORT_WAIT}")
        cluster = pool.connect().create("shop").wait_until_well()
        load = Load(pool.site, cluster.bootstrap())
        expired, ready_brokers = list(pool.members), set()
        kubectl("cordon", *expired)
        for zone in ZONES:
            pool.add_machine(zone)
        with ThreadPoolExecutor() as executor:
            drains = [executor.submit(replace, machine) for machine in expired]
            while not all(drain.done() for drain in drains):
                ready_brokers.add(sum(is_ready(pod) for pod in cluster.objects("pods")
                                      if pod["metadata"]["labels"]["moldau/role"] == "broker"))
                time.sleep(0.5)
        assert [drain.exception() for drain in drains] == 3 * [None]
        assert min(ready_brokers) == 2
        pool.wait_until_redundant(cluster)
        load.verify()
        cluster.delete()


def test_health_warns_of_the_annotation_that_makes_karpenter_delete_all_pods_at_once(site):
    with own_pool(site, "annotated", ZONES) as pool:
        pool.helm("install", "--create-namespace", "--wait", "--set-json",
                  'podTemplate.metadata.annotations={"karpenter.sh/do-not-disrupt": "true"}')
        cluster = pool.connect().create("shop").wait_until_well()
        site.wait("health warns", lambda: "do-not-disrupt" in problems_of(cluster).get("pool_upgrade_at_risk", ""))
        cluster.delete()


def test_the_store_keeps_its_network_volume_while_its_zone_has_no_machine(site):
    def store_pod_on(machine):
        return next((pod for pod in pool.objects("pods")
                     if "-store-" in pod["metadata"]["name"] and pod["spec"].get("nodeName") == machine), None)

    with own_pool(site, "zonal", ZONES) as pool:
        pool.helm("install", "--create-namespace", "--wait", "--set", SHORT_WAIT)
        cluster = pool.connect().create("shop").wait_until_well()
        before = volumes_of(pool)
        pool.add_machine(ZONES[0])      # it has room for the node of the store
        pool.add_machine(ZONES[2])
        with_broker, with_store = pool.members[2], pool.members[-1]
        kubectl("cordon", with_broker)
        pool.site.delete(f"pods/{store_pod_on(with_broker)['metadata']['name']}")
        site.wait("the node of the store has a machine to itself",
                  lambda: (pod := store_pod_on(with_store)) and is_ready(pod))
        pool.drain(with_store)
        site.wait("health says so",
                  lambda: "keeps its volume" in problems_of(cluster).get("state_store_node_down", ""))
        pool.drain(with_broker)         # the node of the store does not hold the cluster's budgets
        time.sleep(WAIT_S)      # for a wrong replacement to show
        kubectl("uncordon", with_broker)
        pool.wait_until_redundant(cluster)
        assert volumes_of(pool) == before
        cluster.delete()


def test_an_upgrade_that_another_image_overtakes_ends_with_that_image_on_all_nodes(site):
    def control_pods():
        return {pod["metadata"]["uid"] for pod in pool.objects("pods") if "-control-" in pod["metadata"]["name"]}

    with own_pool(site, "patch", ZONES) as pool:
        pool.helm("install", "--create-namespace", "--wait", "--set", "control.settings.change-trial-s=1")
        cluster = pool.connect().create("shop").wait_until_well()
        environment = {**pool.site.secret("patch-credentials"), **OFFLINE_AWS, "AWS_CA_BUNDLE": "patch-ca.pem",
                       "AWS_ENDPOINT_URL": "https://patch.patch.svc:9080"}
        old_pod, old_replicas = cluster.pod("broker-2")["metadata"]["uid"], control_pods()
        site.machines.cannot_start = lambda pod: pod["metadata"]["labels"].get("moldau/node") == "broker-2"
        command = subprocess.Popen([MOLDAU, "clusters", "upgrade", "shop"], env=environment)
        site.wait("the upgrade waits for broker-2", lambda: cluster.pod("broker-2")["metadata"]["uid"] != old_pod)
        pool.helm("upgrade", "--reuse-values", "--wait", "--set", "control.settings.kubernetes-image=moldau:next")
        site.wait("the old replicas are gone", lambda: not old_replicas & control_pods())
        site.machines.cannot_start = lambda pod: False
        assert command.wait(1200) == 0
        assert {pod["spec"]["containers"][0]["image"] for pod in cluster.objects("pods")} == {"moldau:next"}
        cluster.delete()
