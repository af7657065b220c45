"""MOLDAU_PROXY_COMMAND and `moldau relay`."""

import os
import shlex
import subprocess
from pathlib import Path

import pytest

from harness.cluster import BUILD, Cluster
from harness.timing import scaled

MOLDAU = os.path.abspath(f"{BUILD}/moldau")
RELAY = f"{shlex.quote(MOLDAU)} relay"


@pytest.fixture(scope="module", name="cluster")
def cluster_fixture():
    cluster = Cluster().start()
    yield cluster
    cluster.finish()


def moldau(proxy, *arguments, stdin=None):
    return subprocess.run([MOLDAU, *arguments], input=stdin, capture_output=True, text=True, timeout=scaled(120),
                          env={**os.environ, "MOLDAU_PROXY_COMMAND": proxy}, check=False)


def test_every_connection_goes_through_the_command_which_alone_knows_the_host(cluster, tmp_path):
    proxy = f'f() {{ echo "$1" >>{tmp_path}/addresses; {RELAY} {cluster.bootstrap}; }}; f'
    where = "--bootstrap", "broker.invalid:9092"
    lines = "".join(f"{i:01000}\n" for i in range(3000))
    assert moldau(proxy, "topics", "create", "relayed", "--partitions", "1", *where).returncode == 0
    assert moldau(proxy, "produce", "relayed", *where, stdin=lines).returncode == 0
    assert moldau(proxy, "consume", "relayed", "--from-beginning", "--count", "3000", *where).stdout == lines
    assert set((tmp_path / "addresses").read_text().split()) == {"broker.invalid:9092", cluster.bootstrap}


def test_a_command_that_fails_is_named_and_not_bypassed(cluster):
    for command in "health", "topics list":
        result = moldau("echo no pod >&2; false", *command.split(), "--bootstrap", cluster.bootstrap)
        assert result.returncode == 3
        assert "no pod" in result.stderr and "MOLDAU_PROXY_COMMAND" in result.stderr


@pytest.mark.parametrize("host", ["a;b", "$(b)", "-oa"])
def test_an_address_that_is_no_host_name_does_not_reach_the_command(host, tmp_path):
    result = moldau(f"touch {tmp_path}/started; false", "topics", "list", f"--bootstrap={host}:9092")
    assert result.returncode in (2, 3)
    assert not Path(tmp_path, "started").exists()


@pytest.mark.parametrize("arguments", [[], ["localhost"], [":1"], ["localhost:0"], ["localhost:65536"], ["a:1", "b:1"]])
def test_the_relay_needs_one_address(arguments):
    assert moldau("", "relay", *arguments, stdin="").returncode == 2
