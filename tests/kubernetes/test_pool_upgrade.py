"""A cloud replaces or reboots the machines of a node pool, and nobody intervenes. Start it with ./run."""

import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka.admin import AdminClient, NewTopic

from chart import MOLDAU, TOP
from machines import ZONES
from managed import Load, problems_of, say
from policies import kubectl
from pool import count_machines, own_pool

DRAIN_TIMEOUT_S = 840       # within EKS's 15 minutes, and less than the default wait for a machine
VALUES = {
    "network": "storageClass=standard",
    "readable": "storageClass=local,nodes.readMachines=true",
    "local": "storageClass=local,control.settings.replace-machine-after-s=15",      # six waits would take 90 minutes
    "unnamed": "storageClass=ssd,control.settings.replace-machine-after-s=15",      # local, which no name reveals
}


@pytest.mark.parametrize("kind", VALUES)
def test_all_machines_are_replaced_twice_and_each_record_is_there_once(site, kind):
    with own_pool(site, kind, ZONES) as pool:
        notes = pool.helm("install", "--create-namespace", "--wait", "--set", VALUES[kind]).stdout
        assert ("set nodes.readMachines=true" in notes) == (kind != "readable")
        cluster = pool.connect().create("shop").wait_until_well()
        load = Load(pool.site, cluster.bootstrap())
        for zone in 2 * ZONES:
            oldest, began = pool.members[0], time.monotonic()
            pool.add_machine(zone)
            pool.drain(oldest, DRAIN_TIMEOUT_S)
            pool.delete_machine(oldest)
            say(f"the drain of {oldest} took {time.monotonic() - began:.0f} s")
            load.wait_for_progress()
        pool.wait_until_redundant(cluster)
        load.verify()
        cluster.delete()


def evict(pool, pod):
    """As a drain does, but regardless of the budget."""
    kubectl("cordon", pod["spec"]["nodeName"])
    pool.site.delete(f"pods/{pod['metadata']['name']}")


def test_two_drains_that_have_each_evicted_a_node_both_finish(site):
    def replace(machine):
        pool.drain(machine, DRAIN_TIMEOUT_S)
        pool.delete_machine(machine)

    with own_pool(site, "surge", ZONES) as pool:
        pool.helm("install", "--create-namespace", "--wait", "--set", VALUES["local"])
        cluster = pool.connect().create("shop").wait_until_well()
        load = Load(pool.site, cluster.bootstrap())
        for node in ("broker-1", "quorum-2"):
            evict(pool, cluster.pod(node))
        for zone in ZONES[:2]:
            pool.add_machine(zone)
        with ThreadPoolExecutor() as executor:
            list(executor.map(replace, pool.members[:2]))
        pool.wait_until_redundant(cluster)
        load.verify()
        cluster.delete()


def test_a_broker_moves_without_its_only_copy_and_can_return_to_it(site):
    def moldau(*arguments, stdin=None):
        return subprocess.run([MOLDAU, *arguments, "--bootstrap", cluster.bootstrap(), "--timeout", "120"], input=stdin,
                              stdout=subprocess.PIPE, text=True, timeout=300, check=True).stdout

    def claims(node):
        return [claim["metadata"]["name"] for claim in cluster.objects("persistentvolumeclaims", node)]

    def is_filled_and_holds_drains():
        status = cluster.objects("poddisruptionbudgets")[0]["status"]
        return (status["currentHealthy"], status["desiredHealthy"]) == (3, 3)

    with own_pool(site, "single", ZONES) as pool:
        pool.helm("install", "--create-namespace", "--wait", "--set", VALUES["local"])
        cluster = pool.connect().create("shop").wait_until_well()
        load = Load(pool.site, cluster.bootstrap())
        admin = AdminClient(load.settings)
        for topic in (NewTopic("single", 1, replica_assignment=[[1]]),
                      NewTopic("unclean", 1, replica_assignment=[[2]],
                               config={"unclean.leader.election.enable": "true"})):
            admin.create_topics([topic])[topic.topic].result(60)
            moldau("produce", topic.topic, stdin="the only copy\n")
        for zone in ZONES[:2]:
            pool.add_machine(zone)
        evict(pool, cluster.pod("broker-2"))
        cluster.wait_for_operation("HEAL_BROKER UPDATE_COMPLETE", "broker-2", "the old volume's machine is gone")

        old, = claims("broker-1")
        evict(pool, cluster.wait_until_well().pod("broker-1"))
        cluster.wait_for_operation("HEAL_BROKER UPDATE_FAILED", "broker-1 is back, but 1 of its partitions")
        site.wait("the next drain must wait", is_filled_and_holds_drains)
        assert "single-0" in problems_of(cluster)["partition_copy_missing"]

        kubectl("uncordon", pool.members[0])
        subprocess.run([TOP / "packaging/helm/release-claim", "--keep-data", pool.name, old], check=True, timeout=300)
        cluster.wait_for_operation("HEAL_BROKER UPDATE_COMPLETE", "broker-1", "new volume")
        assert moldau("consume", "single", "--from-beginning", "--count", "1") == "the only copy\n"
        cluster.wait_until_well()
        load.verify()
        assert len(claims("broker-2")) == 2, "an unclean election must not cost the old volume"
        cluster.delete()


def test_a_node_of_the_store_keeps_its_static_volume_until_another_is_free(site):
    def volumes():
        return {claim["spec"].get("volumeName") for claim in pool.objects("persistentvolumeclaims")}

    def finds_no_volume():
        return any("didn't find available persistent volumes" in condition.get("message", "")
                   for pod in pool.objects("pods") if pod["metadata"]["name"] == "static-store-next-0"
                   for condition in pod["status"].get("conditions", []))

    with own_pool(site, "static", ZONES) as pool:
        for machine in pool.members:
            site.machines.add_static_volume(machine, 1)
        pool.helm("install", "--create-namespace", "--wait", "--set",
                  "storageClass=static,control.settings.replace-machine-after-s=2")
        before = volumes()
        site.machines.add_static_volume("static-2", 2)      # beside a peer
        pool.add_machine("zone-a")
        pool.drain("static-1")
        site.wait("the placeholder finds no volume", finds_no_volume)
        time.sleep(5)       # for a wrong deletion to show
        assert volumes() == before | {None}
        site.machines.add_static_volume("static-4", 1)
        site.wait("the node has the new volume", lambda: volumes() == {f"local-pv-static-{n}-1" for n in (2, 3, 4)})
        site.wait("the store is whole",
                  lambda: pool.site.get("statefulsets/static-store")["status"].get("readyReplicas") == 3)


def test_nodes_that_a_reboot_has_put_together_move_apart_again(site):
    with own_pool(site, "reboot", 3 * ["zone-a"]) as pool:
        pool.helm("install", "--create-namespace", "--wait", "--set", "zoneLabel=none")
        cluster = pool.connect().create("shop").wait_until_well()
        load = Load(pool.site, cluster.bootstrap())
        pool.wait_until_redundant(cluster)
        pool.drain(pool.members[0])
        site.wait("health warns", lambda: "depends_on_one_machine" in problems_of(cluster))
        site.wait("a placeholder looks for room", lambda: len(cluster.objects("pods")) == 7)
        assert count_machines(cluster, "broker") == 2
        kubectl("uncordon", pool.members[0])
        pool.wait_until_redundant(cluster)
        cluster.wait_for_operation("HEAL_BROKER UPDATE_COMPLETE", "with a peer", "old volume reused")
        load.verify()
        cluster.delete()
