"""The one installation that all tests share, in a namespace with a company's policies."""

import os
from pathlib import Path

import pytest

from chart import CHART, VALUES, helm
from harness.control_plane import OFFLINE_AWS
from kube import Kubernetes, make_stub_network
from machines import Machines
from managed import Installation, say
from policies import create_namespace


@pytest.fixture(scope="session")
def site(request):
    assert os.getenv("KUBERNETES_TEST_DIRECTORY") == os.getcwd(), "start this with tests/kubernetes/run"
    os.environ.update(OFFLINE_AWS)
    make_stub_network()
    kube = Kubernetes()
    kube.start_proxy()
    machines = Machines(kube)
    provisioners = {"local": "test/directory", "ssd": "test/directory", "static": "kubernetes.io/no-provisioner"}
    for name, provisioner in provisioners.items():
        kube.call("POST", "storageclasses", {"metadata": {"name": name}, "provisioner": provisioner,
                                             "volumeBindingMode": "WaitForFirstConsumer"})
    say("Kubernetes is ready")
    site = Installation(kube, machines, "moldau", "moldau")
    try:
        create_namespace(site)
        helm("install", "moldau", CHART, *VALUES)
        Path("api-ca.pem").write_text(site.secret("moldau-api-tls")["ca.crt"])
        site.connect("https://moldau.moldau.svc:9080", "api-ca.pem")
        say("the chart is installed")
        yield site
    finally:
        machines.stop()
        kube.stop()
        for log in sorted(Path("logs").iterdir()) if request.session.testsfailed or not hasattr(site, "msk") else []:
            print(f"--- {log.name}\n{log.read_text(errors='replace')[-2500 if 'control' in log.name else -500:]}")
    for log in Path("logs").iterdir():
        for bad in ("must:", "a process ended and is replaced"):
            assert bad not in log.read_text(errors="replace"), (log, bad)


@pytest.fixture(autouse=True)
def announce(request):
    print()
    say(request.node.name)
