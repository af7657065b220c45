"""A cluster on hosts with a spare, in which nobody steps in when a host is lost."""
import contextlib
import json
from pathlib import Path

from harness.cluster import wait_for
from harness.isolated import isolated_with_users
from harness.machines import PATIENT, Application, World, moldau
from harness.manual import examples

ACTIVE, SPARE = ("active", "voter"), ("spare", "observer")


def read_roles():
    rows = json.loads(moldau("hosts", "status", "shop", "--output", "json", check=False).stdout)
    return {row["host"]: (row["role"], row["quorum"]) for row in rows}


def wait_for_roles(expected, spare_is_ready=False):
    def have_settled():
        health = moldau("health", check=False)
        is_ready = "spare_not_ready" not in health.stdout
        return health.returncode == 0 and is_ready == spare_is_ready and read_roles() == expected
    with contextlib.suppress(AssertionError):
        wait_for("the roles", have_settled, 120)
        return
    raise AssertionError((read_roles(), moldau("health", check=False).stdout))


def run_manual(heading):
    for example in examples("hosts/maintenance.md", "run by tests/system/hosts/test_spare.py"):
        if example.heading == heading:
            example.run()


def take_over_after(delay_ms):
    moldau("configs", "set", "--broker-defaults", f"spare.takeover.delay.ms={delay_ms}")


@isolated_with_users
def test_two_hosts_are_lost_in_turn_and_the_first_returns_as_the_spare():
    world = World()
    hosts = [world.add(f"10.0.0.{number}") for number in (1, 2, 3, 4)]
    for host in hosts:
        host.unpack_bundle()
    moldau("hosts", "init", "shop", "10.0.0.1", "10.0.0.2", "10.0.0.3", "--spare", "10.0.0.4", *PATIENT)
    moldau("hosts", "apply", "shop")
    moldau("profile", "use", "shop")
    take_over_after(3000)
    application = Application()
    wait_for_roles({1: ACTIVE, 2: ACTIVE, 3: ACTIVE, 4: SPARE}, spare_is_ready=True)

    hosts[2].power_off()
    wait_for_roles({1: ACTIVE, 2: ACTIVE, 3: SPARE, 4: ACTIVE})
    application.wait_for_progress()
    hosts[0].power_off()
    application.wait_for_progress()

    # The first host returns as the spare, and so takes over from the second.
    hosts[2].boot()
    wait_for_roles({1: SPARE, 2: ACTIVE, 3: ACTIVE, 4: ACTIVE})
    hosts[0].boot()
    wait_for_roles({1: SPARE, 2: ACTIVE, 3: ACTIVE, 4: ACTIVE}, spare_is_ready=True)
    application.stop()
    application.check_records()
    take_over_after(900000)
    assert "All 4 hosts are up to date" in moldau("hosts", "apply", "shop", "--set", "num.partitions=2").stdout
    assert read_roles() == {1: SPARE, 2: ACTIVE, 3: ACTIVE, 4: ACTIVE}
    world.check_logs()


def replace_with_empty_machine(world, old):
    if old.process:
        old.power_off()
    new = world.add(old.address)
    new.unpack_bundle()
    return new, moldau("hosts", "replace", "shop", old.address, "--apply").stdout


@isolated_with_users
def test_the_commands_follow_the_roles_after_a_takeover():
    world = World()
    hosts = world.set_up(options=PATIENT)
    application = Application()
    spare = world.add("10.0.0.4")
    spare.unpack_bundle()
    run_manual("Adding a spare")
    take_over_after(3000)
    hosts[2].power_off()
    taken_over = {1: ACTIVE, 2: ACTIVE, 3: SPARE, 4: ACTIVE}
    wait_for_roles(taken_over)
    take_over_after(900000)

    assert "moldau hosts remove shop 3" in moldau("hosts", "apply", "shop", check=False).stderr
    hosts[0].run("moldau hosts restart")
    assert "one of the three quorum nodes" in moldau("hosts", "remove", "shop", "4", check=False).stderr

    # Empty machines get the roles that their hosts have now, and not those of their files.
    third, output = replace_with_empty_machine(world, hosts[2])
    assert "will be a spare" in output, output
    _, output = replace_with_empty_machine(world, spare)
    assert "will be a spare" not in output, output
    wait_for_roles(taken_over, spare_is_ready=True)

    third.power_off()
    wait_for_roles(taken_over)
    run_manual("After a takeover")
    assert read_roles() == {1: ACTIVE, 2: ACTIVE, 4: ACTIVE}
    assert "voters=1@10.0.0.1:9094,2@10.0.0.2:9094,4@10.0.0.4:9094" in Path("shop/host-4/quorum.conf").read_text()
    assert "broker.spare" not in Path("shop/host-4/broker.conf").read_text()
    assert "10.0.0.3" not in moldau("quorum", "status").stdout
    application.stop()
    application.check_records()
    world.check_logs()
