"""A node pool and a namespace that one test has to itself, for an installation beside the shared one."""

import contextlib
import itertools
import subprocess
from pathlib import Path

from chart import CHART
from managed import Installation, problems_of
from policies import kubectl


def count_machines(cluster, role):
    return len({pod["spec"].get("nodeName") for pod in cluster.objects("pods")
                if pod["metadata"]["labels"]["moldau/role"] == role} - {None})


class Pool:
    def __init__(self, site, name):
        self.name, self.members, self.numbers = name, [], itertools.count(1)
        self.site = Installation(site.kube, site.machines, name, name, patience_s=600)

    def add_machine(self, zone):
        self.members.append(f"{self.name}-{next(self.numbers)}")
        self.site.machines.add(self.members[-1], zone)

    def drain(self, machine, seconds=600):
        kubectl("drain", machine, "--delete-emptydir-data", "--timeout", f"{seconds}s")

    def delete_machine(self, machine):
        self.site.machines.delete(machine)
        self.members.remove(machine)

    def helm(self, verb, *options, check=True):
        command = ["helm", verb, self.name, "--namespace", self.name, "--timeout", "10m", *options]
        if verb != "uninstall":
            command += [CHART, "--set", "image=moldau:test,commonLabels.team=streaming"]
        result = subprocess.run(command, capture_output=True, text=True, check=False)
        assert result.returncode == 0 or not check, result.stderr
        return result

    def connect(self):
        Path(f"{self.name}-ca.pem").write_text(self.site.secret(f"{self.name}-api-tls")["ca.crt"])
        self.site.connect(f"https://{self.name}.{self.name}.svc:9080", f"{self.name}-ca.pem")
        return self.site

    def objects(self, kind):
        return self.site.kube.list(kind, self.name)

    def wait_until_redundant(self, cluster):
        def is_redundant():
            if [budget["status"]["disruptionsAllowed"] for budget in self.objects("poddisruptionbudgets")] != [1] * 4:
                return False
            return count_machines(cluster, "broker") == count_machines(cluster, "quorum") == 3
        self.site.wait("all nodes are in sync, and apart", is_redundant)
        self.site.wait("nothing is left over",
                       lambda: (len(self.objects("persistentvolumeclaims")), len(self.objects("pods"))) == (9, 11))
        self.site.wait("health lists nothing", lambda: not problems_of(cluster))


@contextlib.contextmanager
def own_pool(site, name, zones):
    """With a machine for each of these zones. All others are cordoned meanwhile."""
    others = [node["metadata"]["name"] for node in site.kube.list("nodes") if not node["spec"].get("unschedulable")]
    kubectl("cordon", *others)
    pool = Pool(site, name)
    for zone in zones:
        pool.add_machine(zone)
    yield pool
    pool.helm("uninstall")
    site.wait("its pods are gone", lambda: not pool.objects("pods"))
    for machine in list(pool.members):
        pool.delete_machine(machine)
    kubectl("uncordon", *others)
