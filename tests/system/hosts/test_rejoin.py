"""Machines that a cloud has replaced take their hosts' places at boot, as docs/hosts/auto-scaling.md says."""
import json
import shlex
import shutil
import subprocess
import textwrap
from pathlib import Path

from harness.cluster import wait_for
from harness.isolated import isolated_with_users, sh
from harness.machines import PATIENT, TOP, Application, World, can_write_to_quorum, install_all, moldau, wait_healthy
from harness.manual import examples
from harness.timing import scaled

DATA = "/var/lib/moldau"
PAGE = "hosts/auto-scaling.md"
REPLACED = "another machine has replaced this broker"
RETENTION = "log.retention.hours=999"


class Boot:
    """A command that runs on a machine while the test goes on."""

    def __init__(self, machine, command="moldau hosts rejoin /root/host.tar"):
        self.machine, self.path = machine, machine.file("root/boot.log")
        with open(self.path, "w") as log:
            self.process = subprocess.Popen(["ssh", f"root@{machine.name}", command], stdin=subprocess.DEVNULL,
                                            stdout=log, stderr=subprocess.STDOUT)

    def wait_until_printed(self, text):
        wait_for(text, lambda: text in self.path.read_text() or self.process.poll() is not None, 60)
        assert text in self.path.read_text() and self.process.poll() is None, self.path.read_text()

    def finish(self):
        try:
            self.process.wait(scaled(120))
        finally:
            assert self.process.returncode == 0, self.path.read_text() + self.machine.world.logs()
        return self.path.read_text()


def new_machine(world, address, number):
    """From an image with Moldau, and with the archive that was uploaded when the cluster was set up."""
    machine = world.add(address)
    machine.unpack_bundle()
    shutil.copy(f"uploaded/host-{number}.tar", machine.file("root/host.tar"))
    return machine


def attach(machine, volume):
    Path(volume).mkdir(exist_ok=True)
    machine.run(f"mount --bind {Path(volume).resolve()} {DATA}")


def refusal(machine, *options, status=1):
    result = machine.run(f"moldau hosts rejoin /root/host.tar --timeout 1 {' '.join(options)}", check=False)
    assert result.returncode == status and not machine.daemons(), result
    return result.stderr


def set_up():
    world = World()
    hosts = world.set_up(options=PATIENT)
    shutil.copytree("shop", "uploaded")
    moldau("hosts", "apply", "shop", "--set", RETENTION)
    return world, hosts


def write_single_copies():
    """Each host has the only copy of one partition."""
    moldau("topics", "create", "single", "--partitions", "3", "--replication-factor", "1")
    for partition in "012":
        moldau("produce", "single", "-p", partition, stdin="x\n" * 100)


def check_single_copies():
    assert moldau("consume", "single", "--from-beginning", "--exit-at-end").stdout == "x\n" * 300


def check_twin_waits(world):
    """The address is on its loopback, since the old machine still has it on the network."""
    twin = new_machine(world, "10.0.0.9", 3)
    assert "this machine has the address 10.0.0.3" in refusal(twin, "--volume /")
    twin.run("echo 1 >/proc/sys/net/ipv4/conf/all/arp_ignore && ip address add 10.0.0.3/32 dev lo")
    assert "the old machine of host 3 is gone" in refusal(twin, "--volume /")
    twin.power_off()


def check_missing_volumes(machine):
    assert f"a volume is mounted at {DATA}" in refusal(machine)
    assert "cannot tell which volume" in refusal(machine, "--volume /opt", status=2)
    machine.run(f"echo LABEL=quorum {DATA}/quorum xfs nofail >/etc/fstab")
    assert f"a volume is mounted at {DATA}/quorum" in refusal(machine, "--volume /")
    machine.run(f"rm /etc/fstab && ln -s /mnt/missing/broker {DATA}/broker")
    assert f"a volume is mounted at {DATA}/broker" in refusal(machine, "--volume /")
    machine.run(f"rm {DATA}/broker")
    assert not list(machine.file(DATA).iterdir()) and not machine.file("etc/moldau/host.json").exists()


def replace_with_old_volume(world, old):
    old.power_off()
    segments = {path: path.stat().st_ino for path in old.file(DATA).glob("broker/ledger-*/*.log")}
    new = new_machine(world, old.address, 3)
    check_missing_volumes(new)
    attach(new, old.file(DATA))
    new.run(f"chown -R 777:777 {DATA}")  # the number that the user moldau had there
    meta = old.file(f"{DATA}/broker/meta.properties")
    right = meta.read_text()
    for name, message in ("cluster.id=", "data of another cluster"), ("node.id=", "data of host 13"):
        meta.write_text(right.replace(name, name + "1"))
        assert message in refusal(new)
    meta.write_text(right)
    for path, moved, message in ((meta, meta.with_name("lost"), "is not empty"),
                                 (meta.parent, meta.parent.with_name("other"), "a broker's data elsewhere")):
        path.rename(moved)
        assert message in refusal(new)
        moved.rename(path)
    example, = examples(PAGE, "run by tests/system/hosts/test_rejoin.py")
    example.script = "ssh root@10.0.0.3 " + shlex.quote(f"cp /root/host.tar /root/host-3.tar && {example.script}")
    assert "takes those from the quorum" in example.run()
    assert RETENTION in new.file("etc/moldau/broker.conf").read_text()
    assert len(segments) == 6 and segments == {path: path.stat().st_ino for path in segments}


def run_user_data(machine):
    """The script of the page's cloud-config, with a stand-in for the download."""
    script = textwrap.dedent((TOP / "docs" / PAGE).read_text().split("content: |\n")[1].split("```")[0])
    for name, text in ("aws", "#!/bin/sh\ncat /root/host.tar\n"), ("user-data", script):
        machine.file(f"usr/local/bin/{name}").write_text(text)
        machine.file(f"usr/local/bin/{name}").chmod(0o755)
    return Boot(machine, "user-data")


def replace_with_empty_volume(world, old):
    old.power_off()
    new = new_machine(world, old.address, 2)
    attach(new, "empty-volume")
    boot = run_user_data(new)
    boot.wait_until_printed("no partition is offline")
    moldau("topics", "delete", "single", "--yes")
    assert "Started moldau-broker on an empty directory" in boot.finish()
    assert RETENTION in new.file("etc/moldau/broker.conf").read_text()
    return new


def reboot(machine, volume):
    """The volume arrives after the command has started."""
    machine.power_off()
    machine.boot(starts_services=False)
    boot = Boot(machine)
    boot.wait_until_printed("waiting until a volume is mounted")
    attach(machine, volume)
    return boot.finish()


@isolated_with_users
def test_machines_rejoin_with_their_volumes_and_without_while_an_application_writes():
    world, hosts = set_up()
    application = Application()
    write_single_copies()
    check_twin_waits(world)
    # A change that is being tried on one host must not reach the new machines, even with a newer archive.
    moldau("hosts", "apply", "shop", "--set", "log.retention.hours=1", "--host", "1")
    shutil.copy("shop/host-2.tar", "uploaded")
    replace_with_old_volume(world, hosts[2])
    application.wait_for_progress()
    check_single_copies()

    new = replace_with_empty_volume(world, hosts[1])
    application.wait_for_progress()
    new.edit("num.partitions=7")
    assert "Started moldau-broker on its old data" in reboot(new, "empty-volume")
    assert "Started moldau-broker on an empty directory" in reboot(new, "instance-store")
    assert "num.partitions=7" in new.file("etc/moldau/broker.conf").read_text()
    assert json.loads(new.run("moldau hosts rejoin - --output json </root/host.tar").stdout)["state"] == "serving"

    new.run(f"ip address del {new.address}/24 dev eth0")
    assert "this machine has the address" in refusal(new)
    new.power_off()
    last = new_machine(world, new.address, 2)
    attach(last, hosts[1].file(DATA))
    assert "quorum.superseded-1" in Boot(last).finish()

    # Only the two new machines have the records now.
    hosts[0].power_off()
    application.stop()
    application.check_records()
    world.check_logs()


def check_new_secret_needs_new_archive(world, old):
    """The host is away during the change."""
    old.power_off()
    for number in 1, 2, 3:
        Path(f"shop/host-{number}/token").write_text("secret")
    moldau("hosts", "apply", "shop", "--host", "1", "--host", "2")
    new = new_machine(world, old.address, 3)
    assert "older than the cluster's settings" in refusal(new, "--volume /")
    moldau("hosts", "replace", "shop", "3")
    moldau("hosts", "apply", "shop", "--host", "1", "--host", "2")
    assert "do not accept each other's certificates" in refusal(new, "--volume /")
    assert not new.file("etc/moldau/host.json").exists()
    shutil.copy("shop/host-3.tar", new.file("root/host.tar"))
    Boot(new, "moldau hosts rejoin /root/host.tar --volume /").finish()


@isolated_with_users
def test_three_new_machines_found_no_cluster_and_bring_the_old_one_back_from_its_volumes():
    world, hosts = set_up()
    write_single_copies()
    for host in hosts:
        host.power_off()
    machines = [new_machine(world, host.address, number) for number, host in enumerate(hosts, 1)]
    for number, machine in enumerate(machines, 1):
        attach(machine, f"empty-{number}")
    boots = [Boot(machine) for machine in machines]
    for boot in boots:
        boot.wait_until_printed("never creates a cluster")
    assert not list(Path().glob("empty-*/*")) and not any(machine.daemons() for machine in machines)

    for machine, host in zip(machines, hosts, strict=True):
        attach(machine, host.file(DATA))
    for boot in boots:
        boot.finish()
        assert RETENTION in boot.machine.file("etc/moldau/broker.conf").read_text()
    wait_healthy()
    check_single_copies()
    moldau("topics", "delete", "single", "--yes")
    check_new_secret_needs_new_archive(world, machines[2])
    wait_healthy()
    world.check_logs()


@isolated_with_users
def test_an_old_machine_that_boots_beside_its_replacement_gets_no_vote_and_loses_no_record():
    """It has no boot script, and its own /etc/hosts still leads the host's name to itself."""
    names = "127.0.0.1 localhost\n10.0.0.1 h1\n10.0.0.2 h2\n10.0.0.3 h3\n"
    Path("names").write_text(names)
    sh("mount --bind names /etc/hosts")
    world = World()
    hosts = [world.add(f"10.0.0.{number}", f"h{number}") for number in (1, 2, 3)]
    moldau("hosts", "init", "shop", "h1", "h2", "h3", *PATIENT)
    moldau("profile", "use", "shop")
    for host in hosts:
        host.unpack_bundle()
    install_all(hosts)
    application = Application()
    application.wait_for_progress()

    old = hosts[2]
    old.power_off()
    old.name = "old"
    for path in Path("names"), hosts[0].file("etc/hosts"), hosts[1].file("etc/hosts"):
        path.write_text(names.replace("10.0.0.3", "10.0.0.13"))
    new = world.add("10.0.0.13", "h3")
    new.unpack_bundle()
    shutil.copy("shop/host-3.tar", new.file("root/host.tar"))
    Boot(new, "moldau hosts rejoin /root/host.tar --volume /").finish()
    write_single_copies()

    old.boot()
    wait_for("the old broker exits", lambda: REPLACED in old.log(), 60)
    application.wait_for_progress()
    wait_healthy()

    # The old quorum node does not make a majority with host 1.
    new.run("/etc/init.d/moldau-quorum stop")
    hosts[1].run("/etc/init.d/moldau-quorum stop")
    assert not can_write_to_quorum("shop/operator.pem")
    hosts[1].run("/etc/init.d/moldau-quorum start")
    new.run("/etc/init.d/moldau-quorum start")
    assert can_write_to_quorum("shop/operator.pem")

    # The old broker does not take the id while it is free.
    new.run("/etc/init.d/moldau-broker stop")
    assert old.run("/etc/init.d/moldau-broker start", check=False).returncode != 0
    assert old.log().count(REPLACED) == 2

    # It does if the operator says so, but does not pass for the new one's only copy.
    old.run("rm /var/lib/moldau-identity/var-lib-moldau-broker.id && /etc/init.d/moldau-broker start")
    wait_for("the old broker registers", lambda: "their last copy was in another log directory" in old.log(), 60)
    old.power_off()
    new.run("rm /var/lib/moldau-identity/var-lib-moldau-broker.id && /etc/init.d/moldau-broker start")
    wait_healthy()
    application.stop()
    application.check_records()
    check_single_copies()
    world.check_logs()
