"""The Debian package under systemd. Start it with ./run.

The tests run in order and share one guest. The AWS CLI runs outside it, where it is faster.
"""

import json
import os
import re
import shlex
import subprocess
from pathlib import Path

import pytest

from harness.control_plane import OFFLINE_AWS
from guest import PATIENCE_S, Guest, wait_for
from managed import say

TOP = Path(__file__).parents[2]
CONTROL = "/var/lib/moldau/control"
SERVICES = "moldau-quorum moldau-broker moldau-control"
SINGLE_BROKER = "127.0.0.1:9092"
RECORDS = "".join(f"{number}\n" for number in range(1, 2001))


@pytest.fixture(scope="module")
def guest(request):
    guest = Guest(forwarded=[9080])
    yield guest
    if request.session.testsfailed:
        print(guest.attempt(f"journalctl -n 30 -u 'moldau-*'; tail -n 5 {CONTROL}/clusters/*/logs/*").stdout)
    guest.stop()


@pytest.fixture(autouse=True)
def announce(request):
    print()
    say(request.node.name)


def clusters(guest, arguments):
    return guest.run(f". {CONTROL}/aws.env; moldau clusters {arguments}")


def wait_until_active(guest, name):
    """Returns the bootstrap string."""
    def describe():
        description = json.loads(clusters(guest, f"describe {name} --output json"))
        return description["state"] == "ACTIVE" and description
    return wait_for(f"{name} is active", describe)["bootstrapBrokerString"]


def assert_records(guest, bootstrap):
    assert guest.run(f"kcat -b {bootstrap} -m 120 -C -t orders -e -q | sort -n") == RECORDS


def assert_brokers_are_sandboxed(guest, name):
    """A worker has one system call filter more than its supervisor, which has only those of systemd."""
    for number in 1, 2, 3:
        supervisor, worker = guest.run(f"""pid=$(cat {CONTROL}/clusters/{name}/run/broker-{number}.pid)
            for pid in $pid $(pgrep -o -P $pid -f 'role worker'); do
                grep Seccomp_filters /proc/$pid/status | cut -f 2
            done""").split()
        assert int(worker) > int(supervisor) > 0


def assert_services_are_well(guest):
    assert guest.run(f"systemctl show --value -p ActiveState -p NRestarts {SERVICES}").split() == ["0", "active"] * 3
    assert guest.run("stat -c '%a %U' /var/lib/moldau") == "750 moldau\n"


def test_the_last_release_installs_and_takes_records(guest):
    guest.run("dpkg -i /mnt/old.deb")
    assert guest.attempt("pgrep -u moldau").returncode == 1
    guest.run(f"systemctl enable --now {SERVICES}")
    clusters(guest, f"create old --timeout {PATIENCE_S}")
    for bootstrap in SINGLE_BROKER, wait_until_active(guest, "old"):
        guest.run(f"moldau topics create orders --partitions 3 --bootstrap {bootstrap} --timeout {PATIENCE_S}")
        guest.run(f"kcat -b {bootstrap} -m 120 -P -t orders -X enable.idempotence=true", RECORDS)


def test_an_upgrade_restarts_the_services_and_keeps_the_data(guest):
    main_pids = f"systemctl show --value -p MainPID {SERVICES}"
    old_programs = "for pid in $(pgrep -u moldau); do readlink /proc/$pid/exe || :; done | grep -c deleted || :"
    before = set(guest.run(main_pids).split())
    guest.run("dpkg -i /mnt/new.deb")
    assert before.isdisjoint(guest.run(main_pids).split())
    assert_services_are_well(guest)
    assert_records(guest, SINGLE_BROKER)
    assert_records(guest, wait_until_active(guest, "old"))
    assert int(guest.run(old_programs)) > 0

    clusters(guest, f"upgrade old --timeout {PATIENCE_S}")
    assert int(guest.run(old_programs)) == 0
    assert_brokers_are_sandboxed(guest, "old")
    assert_records(guest, wait_until_active(guest, "old"))
    clusters(guest, f"delete old --timeout {PATIENCE_S}")


def test_the_tour_of_the_readme(guest):
    tour = (TOP / "README.md").read_text().split("\n## Tour\n")[1].split("\n## ")[0]
    create, kill, ask = re.findall(r"^```sh\n(.*?)^```$", tour, re.MULTILINE | re.DOTALL)
    Path("data").mkdir()
    Path("data/aws.env").write_text(guest.run(f"cat {CONTROL}/aws.env"))
    ssh = shlex.join(guest.ssh)
    in_guest = f'kcat() {{ {ssh} kcat -m 120 "$@"; }}; kill() {{ {ssh} kill "$@"; }}; cat() {{ {ssh} cat "$@"; }}\n'
    in_guest += f'moldau() {{ {ssh} ". {CONTROL}/aws.env;" moldau "$@"; }}\n'
    steps = (create + kill).replace("build/moldau", "moldau").replace("data/control", CONTROL)

    def run(script):
        return subprocess.run(["sh", "-ec", script], env={**os.environ, **OFFLINE_AWS}, stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, text=True, timeout=PATIENCE_S, check=True).stdout
    healed = f"until {ask.strip()} | grep -q CATCH_UP; do sleep 2; done\n"
    output = run(in_guest + steps + healed + ask)
    assert "2000" in output.splitlines()
    assert "DETECT: broker-2 exited on signal 9" in output and "ATTACH_VOLUME: old volume reused" in output
    assert_records(guest, wait_until_active(guest, "demo"))
    assert_brokers_are_sandboxed(guest, "demo")


def test_logrotate_reaches_the_logs_of_nodes(guest):
    guest.run(f"logrotate --force /etc/logrotate.d/moldau; test -s {CONTROL}/clusters/demo/logs/broker-1.log.1.gz")
    assert_services_are_well(guest)


def test_everything_is_back_after_a_reboot(guest):
    guest.reboot()
    guest.wait_for(f"for name in {SERVICES}; do systemctl is-active $name; done")
    wait_for("the cluster is resumed", lambda: re.search("RESUME_CLUSTER.*COMPLETE", clusters(guest, "describe demo")))
    assert_records(guest, wait_until_active(guest, "demo"))
    assert_records(guest, SINGLE_BROKER)
    assert_services_are_well(guest)


def test_a_purge_stops_everything_and_keeps_the_data(guest):
    guest.run("dpkg --purge moldau")
    guest.wait_for("! pgrep -u moldau")
    guest.run(f"test ! -e /etc/moldau; test -d {CONTROL}/clusters/demo/volumes/broker-1")
