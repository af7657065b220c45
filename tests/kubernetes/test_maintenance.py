"""A machine with static local volumes is drained for long, and returns. Start it with ./run."""

from chart import upgrade
from machines import ZONES
from managed import Load, problems_of
from policies import kubectl

DRAINED = "zone-b-1"


def claim_ids(cluster):
    return {claim["metadata"]["uid"] for claim in cluster.objects("persistentvolumeclaims")}


def drain_until_placeholders_wait(site, cluster):
    def count_waiting():
        return sum(condition.get("reason") == "Unschedulable" for pod in cluster.objects("pods")
                   if pod["metadata"]["labels"]["moldau/role"] == "placeholder"
                   for condition in pod["status"].get("conditions", []))
    kubectl("drain", DRAINED, "--delete-emptydir-data", "--timeout", "10m")
    site.wait("both placeholders find no machine", lambda: count_waiting() == 2)
    site.wait("health says why", lambda: "is unavailable; the volume is kept until another machine is available"
              in problems_of(cluster).get("node_waits", ""))


def add_volumes(site, machine, *sizes):
    for gib in sizes:
        site.machines.add_static_volume(machine, gib)


def test_a_node_keeps_its_volume_until_it_has_a_place_apart_from_its_peers(site):
    for zone in ZONES:
        add_volumes(site, f"{zone}-1", 10, 20)
    upgrade(site, "--set", "storageClass=static,zoneLabel=none,nodes.readMachines=true",
            "--set", "control.settings.replace-machine-after-s=2")
    cluster = site.create("static", volume_gib=20).wait_until_well()
    load, before = Load(site, cluster.bootstrap()), claim_ids(cluster)
    nodes = [pod["metadata"]["labels"]["moldau/node"] for pod in cluster.objects("pods")
             if pod["spec"]["nodeName"] == DRAINED]
    add_volumes(site, "zone-a-1", 11, 21)      # the only free ones are beside a broker and a quorum node

    drain_until_placeholders_wait(site, cluster)
    kubectl("uncordon", DRAINED)
    cluster.wait_until_well()
    site.wait("nothing is left over", lambda: claim_ids(cluster) == before and len(cluster.objects("pods")) == 6)

    drain_until_placeholders_wait(site, cluster)
    add_volumes(site, "zone-b-2", 10, 20)
    for node in nodes:
        cluster.wait_for_operation("UPDATE_COMPLETE", node, "the old volume's machine is gone")
        assert cluster.pod(node)["spec"]["nodeName"] == "zone-b-2"
    site.wait("the old claims are gone", lambda: len(claim_ids(cluster)) == 6 and not problems_of(cluster))

    kubectl("delete", "pvc", "--wait=false", "-l", f"moldau/cluster=static,moldau/node={max(nodes)}")
    site.wait("health names the machine with two quorum nodes",
              lambda: "zone-a-1 runs quorum-" in problems_of(cluster).get("depends_on_one_machine", ""))
    load.verify()
    kubectl("uncordon", DRAINED)
    cluster.delete()
    upgrade(site)
