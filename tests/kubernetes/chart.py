"""Helm, and the values with which the tests install the chart."""

import re
import subprocess
from pathlib import Path

from machines import ZONE

TOP = Path(__file__).parents[2]
CHART = TOP / "packaging/helm/moldau"
MOLDAU = "bundle/rootfs/usr/bin/moldau"
VALUES = ["--set", "image=moldau:test,commonLabels.team=streaming,control.settings.change-trial-s=15",
          "--set-json", f'control.nodeSelector={{"{ZONE}": "system"}}']


def helm(*arguments, wait=True):
    waiting = ["--wait", "--timeout", "10m"] if wait else []
    return subprocess.run(["helm", *arguments, "--namespace", "moldau", *waiting], check=True, text=True,
                          stdout=subprocess.PIPE).stdout


def upgrade(site, *options):
    """To VALUES and these options, which must change the control plane's pods."""
    def control_pods():
        return {pod.name for pod in list(site.machines.pods.values()) if pod.name.startswith("moldau-control")}

    old = control_pods()
    helm("upgrade", "moldau", CHART, *VALUES, *options)
    site.wait("the old replicas are gone", lambda: not old & control_pods())


def manual_values(heading, page="managed/kubernetes-platform.md"):
    """["--values", FILE, ...] for the examples of that section of the manual."""
    section = (TOP / "docs" / page).read_text().split(f"## {heading}\n")[1].split("\n## ")[0]
    options = []
    for number, block in enumerate(re.findall(r"```yaml\n(.*?)```", section, re.DOTALL)):
        file = Path(f"{heading.replace(' ', '-')}-{number}.yaml")
        file.write_text(block)
        options += ["--values", str(file)]
    return options
