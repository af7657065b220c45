"""Hosts whose machines and disks are lost apart from each other."""
import re

from harness.isolated import isolated_with_users, sh
from harness.machines import PATIENT, World, moldau
from harness.manual import examples

DATA = "/var/lib/moldau"


def write_records(replicas):
    moldau("topics", "create", "ledger", "--partitions", "3", "--replication-factor", str(replicas))
    for partition in "012":
        moldau("produce", "ledger", "-p", partition, stdin="x\n" * 100)


def check_records():
    assert moldau("consume", "ledger", "--from-beginning", "--exit-at-end").stdout == "x\n" * 300


def refusal(*options):
    result = moldau("hosts", "apply", "shop", *options, check=False)
    assert result.returncode == 1, result
    return result.stderr


def replace_machine(world, old, keeps_volume):
    old.power_off()
    new = world.add(old.address)
    new.unpack_bundle()
    if keeps_volume:
        sh(f"mv -T {old.file(DATA)} {new.file(DATA)}")
        new.run(f"chown -R 777:777 {DATA}")  # the number that the user moldau had there
    return new


def run_manual(heading):
    example, = (example for example in examples("recovery/lost-host.md", "run by tests/system/hosts/test_volumes.py")
                if example.heading == heading)
    example.script = re.sub(r"systemctl (start|stop) (moldau-\w+)", r"/etc/init.d/\2 \1", example.script)
    example.run()


@isolated_with_users
def test_new_machines_serve_from_the_old_volumes_and_from_no_other():
    world = World()
    hosts = world.set_up(options=PATIENT)
    write_records(replicas=1)
    meta = replace_machine(world, hosts[2], keeps_volume=True).file(f"{DATA}/broker/meta.properties")
    right = meta.read_text()
    for name, message in ("cluster.id=", "data of another cluster"), ("node.id=", "data of host 13"):
        meta.write_text(right.replace(name, name + "1"))
        assert message in refusal()
    meta.write_text(right)
    run_manual("A new machine with the old volume")
    check_records()

    for host in hosts[:2]:
        replace_machine(world, host, keeps_volume=True)
    assert "apply DIR --old-volume" in refusal()
    moldau("hosts", "apply", "shop", "--old-volume")
    check_records()
    world.check_logs()


@isolated_with_users
def test_a_new_disk_is_filled_only_when_the_operator_says_so():
    world = World()
    host = world.set_up(options=PATIENT)[1]
    write_records(replicas=3)
    host.run(f"/etc/init.d/moldau-broker stop && mv {DATA} {DATA}.old && mkdir -m 755 {DATA}")
    moldau("hosts", "apply", "shop", "--host", "2", "--new-disk", "--dry-run")
    assert "--host 2 --new-disk" in refusal()
    assert moldau("hosts", "apply", "shop", "--new-disk", check=False).returncode == 2
    moldau("hosts", "apply", "shop", "--host", "2", "--new-disk")
    moldau("hosts", "check", "shop")
    check_records()


@isolated_with_users
def test_one_host_of_three_brings_the_cluster_back():
    world = World()
    hosts = world.set_up(options=PATIENT)
    write_records(replicas=3)
    check_records()
    for host in hosts[1:]:
        replace_machine(world, host, keeps_volume=False)
    run_manual("Two lost hosts of three")
    check_records()
