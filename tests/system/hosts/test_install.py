"""`moldau hosts install` in careless hands: a mistake is named, changes nothing, and a second try works."""
import json
import re
import shutil
import ssl
import tarfile
import time
from pathlib import Path

from harness.cluster import wait_for
from harness.isolated import isolated_with_users, sh
from harness.machines import World, moldau, wait_healthy


def refused(host, archive, message, *options):
    before = {path: path.read_bytes() for path in host.file("/etc/moldau").rglob("*") if path.is_file()}
    result = host.install(archive, *options, check=False)
    assert result.returncode == 1 and message in result.stderr, result
    assert {path: path.read_bytes() for path in host.file("/etc/moldau").rglob("*") if path.is_file()} == before


def check_wrong_archives(host):
    with tarfile.open("shop/host-1.tar") as archive:
        Path("cut.tar").write_bytes(Path("shop/host-1.tar").read_bytes()[:archive.getmembers()[-1].offset])
    with tarfile.open("link.tar", "w") as archive:
        archive.add("shop/host-1", ".")
        link = tarfile.TarInfo("passwords")
        link.type, link.linkname = tarfile.SYMTYPE, "/etc/shadow"
        archive.addfile(link)
    with tarfile.open("other.tar", "w") as archive:
        archive.add("shop/ca.pem", "ca.pem")
    refused(host, "cut.tar", "not a complete host archive")
    refused(host, "shop/host-1/broker.conf", "cannot unpack")
    refused(host, "link.tar", "only ordinary files")
    refused(host, "other.tar", "not a complete host archive")
    refused(host, "shop/host-2.tar", "10.0.0.2, which is not an address of this host")


def check_certificate_from_the_future(host):
    """As if this host's clock were behind. The signature breaks, but the dates are checked first."""
    shutil.copytree("shop/host-1", "early")
    text = Path("early/host.pem").read_text()
    pem = re.search("-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----", text, re.DOTALL)[0]
    start = time.strftime("\x17\x0d%y%m%d%H%M%SZ", time.gmtime(time.time() + 600)).encode()
    early = re.sub(rb"\x17\x0d\d{12}Z", start, ssl.PEM_cert_to_DER_cert(pem), count=1)
    Path("early/host.pem").write_text(text.replace(pem, ssl.DER_cert_to_PEM_cert(early)))
    sh("tar -cf early.tar -C early .")
    refused(host, "early.tar", "Correct this host's clock")


def check_trial_installation_is_protected(host):
    """Somebody has tried the example settings on this machine. The steps are those of "Starting over"."""
    host.run("/etc/init.d/moldau-quorum start && /etc/init.d/moldau-broker start")
    refused(host, "shop/host-2.tar", "Starting over")
    host.run("/etc/init.d/moldau-broker stop && /etc/init.d/moldau-quorum stop")
    refused(host, "shop/host-2.tar", "Starting over")
    host.run("rm -rf /var/lib/moldau/broker /var/lib/moldau/quorum /var/lib/moldau-identity/* /run/moldau/broker")


def check_taken_port_is_no_success(host):
    host.run("setsid -f python3 -m http.server -b 10.0.0.1 9094 -d /opt >/dev/null 2>&1")
    wait_for("the port is taken", lambda: ":9094" in host.run("ss -ltn").stdout)
    result = host.install("shop/host-1.tar", check=False)
    assert result.returncode == 1 and "9094" in result.stderr, result
    host.run("kill $(ss -ltnp | sed -n 's/.*:9094 .*pid=\\([0-9]*\\).*/\\1/p')")


def check_edits_on_a_host(host):
    settings = host.file("/etc/moldau/broker.conf")
    settings.write_text(settings.read_text() + "# By hand.\nlog.retention.hours=24\n")
    moldau("hosts", "update", "shop", "--set", "message.max.bytes=2000000", "--set", "num.partitions=2")
    daemons = host.daemons()
    assert "take effect after `moldau hosts restart`: num.partitions\n" in host.install("shop/host-1.tar").stdout
    assert "# By hand.\nlog.retention.hours=24\n" in settings.read_text() and host.daemons() == daemons
    wait_for("the dynamic setting", lambda: "2000000" in moldau("configs", "describe", "--broker", "1").stdout)
    assert json.loads(host.install("shop/host-1.tar", "--output", "json").stdout) == {
        "name": "shop", "node": 1, "state": "serving", "changed": False, "needs_restart": True, "settings": []}
    host.install("shop/host-1.tar", "--restart")
    assert [new == old for new, old in zip(host.daemons(), daemons, strict=True)] == [False, True]
    assert "Restarting" not in host.install("shop/host-1.tar", "--restart").stdout

    moldau("hosts", "update", "shop", "--set", "log.retention.hours=48")
    refused(host, "shop/host-1.tar", "log.retention.hours")
    host.install("shop/host-1.tar", "--force")
    assert "log.retention.hours=48\n" in settings.read_text()
    moldau("hosts", "update", "shop", "--set", "inter.broker.listener.name=NONE")
    refused(host, "shop/host-1.tar", "nothing was changed")


def check_data_directory_moves_with_its_data(host):
    moldau("hosts", "update", "shop", "--set", "inter.broker.listener.name=REPLICATION",
           "--set", "log.dirs=/var/lib/moldau/other")
    refused(host, "shop/host-1.tar", "lacks its data")
    host.run("/etc/init.d/moldau-broker stop && mv /var/lib/moldau/broker /var/lib/moldau/other")
    host.install("shop/host-1.tar")


def check_restart_needs_the_others(hosts):
    """No partition exists, so no broker sees an under-replicated one."""
    hosts[1].run("/etc/init.d/moldau-broker stop")
    wait_for("the broker is fenced", lambda: "2 of 3 alive" in moldau("health", check=False).stdout)
    assert "another broker is down" in hosts[0].run("moldau hosts restart", check=False).stderr
    hosts[2].run("/etc/init.d/moldau-quorum stop")
    assert "no quorum node responds" in hosts[1].run("moldau hosts restart", check=False).stderr
    hosts[2].run("/etc/init.d/moldau-quorum start")
    hosts[1].run("/etc/init.d/moldau-broker start")
    wait_healthy()


def check_missing_metrics_are_no_permission_to_restart(host):
    settings = host.file("/etc/moldau/broker.conf")
    text = settings.read_text()
    settings.write_text(text.replace(":9404", ":9999"))
    assert "metrics cannot be read" in host.run("moldau hosts restart", check=False).stderr
    settings.write_text(text)


def check_interrupted_restart_leaves_nothing_stopped(host):
    """The init script reads this file. It presses Ctrl-C for the command's process group when it is to stop."""
    defaults = host.file("/etc/default/moldau-broker")
    defaults.write_text('[ "$1" != stop ] || kill -s INT -- "-$(cat /root/group)"\n')
    broker = host.daemons()[0]
    result = host.run("setsid -w sh -c 'echo $$ >/root/group; exec env --default-signal moldau hosts restart'",
                      check=False)
    assert result.returncode != 0 and result.stdout.endswith("Restarting moldau-broker.\n"), result
    defaults.unlink()
    wait_for("a new broker", lambda: len(daemons := host.daemons()) == 2 and daemons[0] != broker)
    wait_healthy()


def check_deleted_administrator_stays_deleted(hosts):
    Path("second.properties").write_text(moldau("users", "create", "second").stdout)
    moldau("acls", "add", "--allow-principal", "User:second", "--operation", "All", "--cluster-resource")
    moldau("users", "delete", "admin")
    hosts[1].run("moldau hosts restart")
    listed = moldau("users", "list", "--command-config", "second.properties").stdout
    assert "second" in listed and "admin" not in listed


@isolated_with_users
def test_mistakes_change_nothing_and_the_next_try_works():
    world = World()
    hosts = [world.add(f"10.0.0.{number}") for number in (1, 2, 3)]
    moldau("hosts", "init", "shop", *(host.address for host in hosts))
    moldau("hosts", "init", "second-try", *(host.address for host in hosts))
    moldau("profile", "use", "shop")
    for host in hosts:
        host.unpack_bundle(services=host is not hosts[2])
    hosts[2].run("chmod 700 /opt/moldau")       # as under umask 077
    check_wrong_archives(hosts[0])
    check_certificate_from_the_future(hosts[0])
    check_taken_port_is_no_success(hosts[0])
    check_trial_installation_is_protected(hosts[1])
    for _ in range(2):
        assert "is waiting for 10.0.0.2:9094, 10.0.0.3:9094" in hosts[0].install("shop/host-1.tar").stdout
    status = moldau("hosts", "status", "shop", check=False)
    assert status.returncode == 1 and "Host 2 does not respond" in status.stdout
    hosts[1].install("shop/host-2.tar")
    assert "Installed the services" in hosts[2].install("shop/host-3.tar").stdout
    wait_healthy()

    refused(hosts[0], "second-try/host-1.tar", "another `moldau hosts init`")
    refused(hosts[0], "shop/host-2.tar", "the archive is for host 2")
    assert "still runs" in moldau("hosts", "replace", "shop", "3", "10.0.0.5", check=False).stderr
    check_restart_needs_the_others(hosts)
    check_missing_metrics_are_no_permission_to_restart(hosts[0])
    check_interrupted_restart_leaves_nothing_stopped(hosts[0])
    shutil.copy("shop/host-1.tar", "old.tar")
    moldau("hosts", "renew", "shop")
    status = moldau("hosts", "status", "shop", "--output", "json", check=False)
    assert status.returncode == 1 and {host["certificate"] for host in json.loads(status.stdout)} == {"outdated"}
    check_edits_on_a_host(hosts[0])
    refused(hosts[0], "old.tar", "older than the one that is installed")
    check_data_directory_moves_with_its_data(hosts[0])
    check_deleted_administrator_stays_deleted(hosts)
    world.check_logs()


@isolated_with_users
def test_hosts_may_have_addresses_of_ipv6_and_names_for_either_kind():
    world = World()
    names = "127.0.0.1 localhost\nfd00::2 six.test\n10.0.0.3 four.test\n"
    Path("names").write_text(names)
    sh("ip address add fd00::100/64 dev lan nodad", "mount --bind names /etc/hosts")
    moldau("hosts", "init", "shop", "fd00::1", "six.test", "four.test")
    moldau("profile", "use", "shop")
    hosts = [world.add(f"10.0.0.{number}") for number in (1, 2, 3)]
    for number, host in enumerate(hosts, 1):
        host.run(f"ip address add fd00::{number}/64 dev eth0 nodad")
        host.unpack_bundle()
    for number, host in enumerate(hosts, 1):
        host.install(f"shop/host-{number}.tar", "--timeout", "60")
    wait_healthy()
    moldau("hosts", "status", "shop")
    world.check_logs()
