"""The way to production: the commands of bucket.md and kubernetes-production.md. Start it with ./run.

The test leaves the installation as it found it."""

import os
import re
import subprocess
from pathlib import Path

from chart import MOLDAU, TOP, manual_values, upgrade
from harness.manual import Example, examples, run_in_one_shell
from harness.tiered.s3_mock import BUCKET, KEY_ID, REGION, SECRET, S3Mock
from kube import HOST
from managed import find_leader, in_container
from policies import create, kubectl

LABEL = "run by tests/kubernetes/test_production.py"
PAGE = "managed/kubernetes-production.md"
EXEC = "kubectl -n moldau exec -i deployment/moldau-control --"
OPERATOR = "monitoring.coreos.com"


def define_kinds_of_the_prometheus_operator():
    """Nothing acts on them, and their contents are not validated."""
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    for kind in "PodMonitor", "PrometheusRule":
        plural = f"{kind.lower()}s"
        create({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
                "metadata": {"name": f"{plural}.{OPERATOR}"},
                "spec": {"group": OPERATOR, "scope": "Namespaced", "names": {"kind": kind, "plural": plural},
                         "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}]}})
        kubectl("wait", "--for", "condition=established", "--timeout", "300s", f"crd/{plural}.{OPERATOR}")


def save_files(s3):
    bucket = Path(manual_values("On Kubernetes", "operating/bucket.md")[1]).read_text()
    for name, value in ("bucket", BUCKET), ("region", REGION), ("endpoint", s3.url):
        bucket = re.sub(rf"\b{name}: .*", f"{name}: {value}", bucket)
    assert "amazonaws" not in bucket
    Path("bucket.yaml").write_text(bucket)
    Path(manual_values("1. Turn on backups and monitoring", PAGE)[1]).rename("production.yaml")
    Path("s3.credentials").write_text(f"aws_access_key_id={KEY_ID}\naws_secret_access_key={SECRET}\n")


def control_pods(site):
    return [pod for pod in list(site.machines.pods.values()) if pod.name.startswith("moldau-control")]


def test_the_manual_leads_to_a_secured_cluster_with_backups_and_alerts(site):
    def moldau(arguments, stdin=None):
        return subprocess.run([MOLDAU, *arguments.split()], input=stdin, capture_output=True, text=True, env=shell,
                              timeout=600, check=False)

    keys = {name: value for name, value in site.secret("moldau-credentials").items() if name.startswith("AWS_")}
    shell = {**os.environ, **keys, "AWS_ENDPOINT_URL": "https://moldau.moldau.svc:9080", "AWS_CA_BUNDLE": "api-ca.pem",
             "PATH": f"{os.environ['PATH']}:{Path(MOLDAU).parent.resolve()}"}
    turn_on, load_alerts = examples(PAGE, LABEL)
    for block in turn_on, load_alerts:
        block.script = re.sub(r" (packaging|examples)/", rf" {TOP}/\1/", block.script)
    define_kinds_of_the_prometheus_operator()
    with S3Mock(host=HOST) as s3:
        save_files(s3)
        old_pods = set(control_pods(site))
        run_in_one_shell([*examples("operating/bucket.md", LABEL), turn_on], env=shell)
        site.wait("the old replicas are gone", lambda: not old_pods & set(control_pods(site)))

        # kubectl may choose either replica.
        standby, = set(control_pods(site)) - {find_leader(site)}
        msk = re.search(r"^msk\(\).*\n", (TOP / "docs/managed/kubernetes.md").read_text(), re.MULTILINE)[0]
        blocks = examples(PAGE, "run by tests/system/control/test_manual_on_kubernetes.py")
        blocks[0].script = msk + blocks[0].script
        blocks[-1].script = blocks[-1].script.replace(EXEC, in_container(standby))
        is_done = Example(TOP / "docs" / PAGE, "done", "", "until moldau health; do sleep 1; done\n",
                          "cluster healthy")
        run_in_one_shell([*blocks, load_alerts, is_done], env=shell)

        assert moldau("produce orders --command-config billing.properties", "hello\n").returncode == 0
        assert "AUTHORIZATION_FAILED" in moldau("topics create salaries --command-config billing.properties").stderr
        read = "consume orders --group billing --from-beginning --count 1 --command-config billing.properties"
        assert moldau(read).stdout == "hello\n"
        site.wait("the bucket has the topic", lambda: "orders" in moldau("clusters restore shop --dry-run").stdout)
        alerts = re.findall(r"- alert: (\w+)", (TOP / "examples/monitoring/alerts.yml").read_text())
        loaded = kubectl("get", "prometheusrule/moldau-alerts", "-o", "jsonpath={.spec.groups[*].rules[*].alert}")
        assert loaded.stdout.split() == alerts

        for command in "clusters delete shop --timeout 300", "clusters delete-backup shop":
            assert moldau(command).returncode == 0
        upgrade(site)
    kubectl("delete", "secret/moldau-bucket", "secret/moldau-backup-key", f"crd/podmonitors.{OPERATOR}",
            f"crd/prometheusrules.{OPERATOR}")
