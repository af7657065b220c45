"""The commands of docs/managed/kubernetes-production.md that talk to Moldau. There is no Kubernetes here: the control
plane has the settings that the chart gives it, and its nodes are processes."""

import os
import re
import subprocess
import urllib.request
from pathlib import Path

from harness.cluster import BUILD
from harness.control_plane import ControlPlane
from harness.isolated import isolated
from harness.manual import TOP, examples, run_in_one_shell
from harness.timing import scaled

LABEL = "run by tests/system/control/test_manual_on_kubernetes.py"
EXEC = "kubectl -n moldau exec -i deployment/moldau-control --"


def read_examples():
    """Like a pod, "env -i" passes on none of the reader's variables."""
    blocks = examples("managed/kubernetes-production.md", LABEL)
    for block in blocks:
        block.script = block.script.replace(EXEC, 'env -i PATH="$PATH"')
    msk = re.search(r"^msk\(\).*\n", (TOP / "docs/managed/kubernetes.md").read_text(), re.MULTILINE)[0]
    blocks[0].script = msk + blocks[0].script
    blocks[-1].script += "until moldau health; do sleep 1; done\n"
    return blocks


@isolated
def test_the_cluster_is_secured_and_has_backups_and_metrics():
    def as_application(*arguments):
        return subprocess.run([f"{BUILD}/moldau", *arguments, "--command-config", "billing.properties"],
                              input="hello\n", capture_output=True, text=True, timeout=scaled(120), check=False)

    subprocess.run([f"{BUILD}/moldau", "quorum", "certs", "pki", "node", "api", "localhost"], check=True)
    with ControlPlane("--tls-certificate", "pki/api.pem", "--tls-key", "pki/api.key",
                      "--backup-interval-ms", "60000") as plane:
        plane.env.update(AWS_ENDPOINT_URL="https://localhost:9080", AWS_CA_BUNDLE="pki/ca.pem")
        run_in_one_shell(read_examples(), env={**os.environ, **plane.env, "PATH": f"{BUILD}:/usr/bin:/bin"})

        assert as_application("produce", "orders").returncode == 0
        consumed = as_application("consume", "orders", "--group", "billing", "--from-beginning", "--count", "1")
        assert consumed.stdout == "hello\n"
        assert "AUTHORIZATION_FAILED" in as_application("topics", "create", "salaries").stderr
        assert "AUTHORIZATION_FAILED" in as_application("users", "set", "guest").stderr

        broker = re.search(r"bootstrap.servers=([\d.]+)", Path("billing.properties").read_text())[1]
        with urllib.request.urlopen(f"http://{broker}:11001/metrics?names=moldau", timeout=scaled(60)) as response:
            assert b"\nmoldau_quorum_lease " in response.read()
