"""Directories and hosts that the programs of 0.6.0 to 0.9.0 have made."""
import subprocess
from pathlib import Path

import pytest

from harness.cluster import BUILD
from harness.isolated import isolated_with_users, sh
from harness.machines import PATIENT, TOP, VERSION, Application, World, install_all, moldau, wait_healthy

RELEASES = {"0.6.0": "53427912", "0.7.0": "e36c8fc1", "0.8.0": "fe7ed5b8", "0.9.0": "b4d86ff1"}


@pytest.fixture(scope="module", autouse=True)
def built_releases():
    for commit in RELEASES.values():
        status = subprocess.call([TOP / "tests/upgrade/build-release", commit, f"{BUILD}/releases/{commit}"])
        if status == 77:
            pytest.skip(f"no git history with commit {commit}")
        assert status == 0


def put_programs(host, release):
    for name in "moldau", "moldau-broker", "moldau-quorum":
        sh(f"install -s {BUILD}/releases/{RELEASES[release]}/build/{name} {host.file('/opt/moldau/bin')}")


def set_up(world, release):
    hosts = [world.add(f"10.0.0.{number}") for number in (1, 2, 3)]
    subprocess.run([f"{BUILD}/releases/{RELEASES[release]}/build/moldau", "hosts", "init", "shop",
                    *(host.address for host in hosts), *PATIENT], check=True)
    moldau("profile", "use", "shop")
    for host in hosts:
        host.unpack_bundle()
        put_programs(host, release)
    install_all(hosts)
    wait_healthy()
    return hosts


def upgrade(hosts):
    for host in hosts:
        host.unpack_bundle()
    said = moldau("hosts", "apply", "shop").stdout
    assert said.count("Restarting moldau-broker") == 3 and "moldau upgrade finalize" in said, said


@isolated_with_users
def test_a_host_goes_back_to_0_6_0_after_an_upgrade_and_a_rotation():
    world = World()
    hosts = set_up(world, "0.6.0")
    application = Application()
    moldau("hosts", "renew", "shop")
    install_all(hosts)
    upgrade(hosts)
    moldau("hosts", "rotate", "shop")
    put_programs(hosts[0], "0.6.0")
    hosts[0].run("moldau hosts restart")
    assert "earlier release" in moldau("upgrade", "status").stdout

    hosts[0].unpack_bundle()
    moldau("hosts", "apply", "shop")
    moldau("upgrade", "finalize")
    moldau("hosts", "apply", "shop")
    assert all("storedkey=" in host.file("/etc/moldau/broker.conf").read_text() for host in hosts)
    application.stop()
    application.check_records()
    world.check_logs()


@isolated_with_users
def test_hosts_of_0_7_0_take_a_change_go_back_from_a_wrong_one_and_are_upgraded():
    world = World()
    hosts = set_up(world, "0.7.0")
    application, edit = Application(), "log.retention.ms=999999999999"
    hosts[0].edit(edit)
    moldau("hosts", "renew", "shop", "--apply")
    assert edit in Path("shop/host-1/broker.conf").read_text()
    before = [host.file("/etc/moldau/broker.conf").read_text() for host in hosts]
    for setting, message in (("message.max.bytes=1000", "goes back"),
                             ("listener.name.clients.sasl.enabled.mechanisms=SCRAM-SHA-256", "lock the clients out")):
        result = moldau("hosts", "apply", "shop", "--set", setting, "--timeout", "15", check=False)
        assert result.returncode == 1 and message in result.stderr, result
    assert [host.file("/etc/moldau/broker.conf").read_text() for host in hosts] == before
    upgrade(hosts)
    application.stop()
    application.check_records()
    world.check_logs()


def upgrade_one_host_and_go_back(release):
    world = World()
    hosts = set_up(world, release)
    hosts[0].unpack_bundle()
    result = moldau("hosts", "apply", "shop", check=False)
    assert result.returncode == 1 and f"host 2 has {release}" in result.stderr and "All 3" not in result.stdout, result
    assert "releases_differ" in moldau("health").stdout
    moldau("hosts", "apply", "shop", "--set", "message.max.bytes=2000000")
    put_programs(hosts[0], release)
    back = moldau("hosts", "apply", "shop")
    said = back.stdout
    assert said.count("Restarting moldau-broker") == 1 and "All 3 hosts are up to date" in said, said
    assert f"the restarted hosts run release {release}" in back.stderr and "finalize" not in said, back
    status = moldau("upgrade", "status").stdout
    assert f"No node runs release {VERSION} yet" in status and "is finalized" not in status
    assert all(release in hosts[0].run(f"/proc/{pid}/exe --version").stdout for pid in hosts[0].daemons())
    world.check_logs()


@isolated_with_users
def test_apply_names_a_host_that_is_left_with_0_7_0_and_takes_the_others_back():
    upgrade_one_host_and_go_back("0.7.0")


@isolated_with_users
def test_apply_names_a_host_that_is_left_with_0_8_0_and_takes_the_others_back():
    upgrade_one_host_and_go_back("0.8.0")


@isolated_with_users
def test_apply_names_a_host_that_is_left_with_0_9_0_and_takes_the_others_back():
    upgrade_one_host_and_go_back("0.9.0")
