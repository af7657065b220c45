"""Clusters of `moldau hosts` with names and with own certificates, after a blackout, and through rarer repairs."""
import glob
import shutil
import subprocess
from pathlib import Path

from harness.cluster import BUILD, wait_for
from harness.isolated import isolated_with_users, sh
from harness.machines import BUNDLE, Application, World, install_all, moldau, playbook, wait_healthy
from harness.x509 import make_certificate


def issue_own_certificates(names):
    for name in names:
        make_certificate(f"own/{name}.pem", f"/CN={name}", f"DNS:{name}", issuer="own/ca.pem", issuer_key="company.key")


def hosts_file(own_name):
    """As in Debian, a machine's own name is an address of its loopback."""
    lines = [f"127.0.1.1 {own_name}"] if own_name else []
    lines += [f"10.0.0.{number} kafka-{number}" for number in (1, 2, 3) if f"kafka-{number}" != own_name]
    return "127.0.0.1 localhost\n" + "\n".join(lines) + "\n"


@isolated_with_users
def test_the_role_sets_up_named_hosts_with_own_certificates_that_survive_a_blackout():
    world = World()
    hosts = [world.add(f"10.0.0.{number}", f"kafka-{number}") for number in (1, 2, 3)]
    names = [host.name for host in hosts]
    Path("hosts").write_text(hosts_file(None))
    sh("mount --bind hosts /etc/hosts", "mkdir own")
    for host in hosts:
        host.file("/etc/hosts").write_text(hosts_file(host.name))
    make_certificate("own/ca.pem", "/CN=company", key="company.key")
    issue_own_certificates(names)
    moldau("hosts", "init", "shop", *names, "--certificates", "own")
    moldau("profile", "use", "shop")
    bundle = f"moldau_bundle={Path(BUNDLE).resolve()}"
    playbook(hosts, "site.yml", bundle, is_check=True)
    assert not hosts[0].file("/opt/moldau").exists()
    playbook(hosts, "site.yml", bundle)
    application = Application()
    assert application.settings["ssl.ca.pem"].strip() == Path("own/ca.pem").read_text().strip()
    assert playbook(hosts, "site.yml", bundle).count("changed=0") == 3

    assert "--certificates" in moldau("hosts", "renew", "shop", check=False).stderr
    issue_own_certificates(names)
    moldau("hosts", "renew", "shop", "--certificates", "own")
    assert playbook(hosts, "site.yml", bundle, is_check=True).count("changed=1") == 3
    assert moldau("hosts", "status", "shop", check=False).stdout.count("outdated") == 3
    install_all(hosts)
    moldau("hosts", "status", "shop")
    assert "already uses this key" in moldau("hosts", "rotate", "shop", "--certificates", "own", check=False).stderr

    for host in hosts:
        host.power_off()
    for host in hosts:
        host.boot()
    wait_healthy()
    application.wait_for_progress()

    hosts[2].run("/etc/init.d/moldau-broker stop")
    daemons = hosts[0].daemons()
    playbook(hosts, "restart.yml", "moldau_wait_seconds=4", succeeds=False)
    assert hosts[0].daemons() == daemons
    application.stop()
    application.check_records()
    world.check_logs()


@isolated_with_users
def test_the_ca_is_replaced_as_the_man_page_says_and_nothing_restarts():
    world = World()
    hosts = world.set_up()
    moldau("quorum", "certs", "new", "client", "unused")
    daemons = [host.daemons() for host in hosts]
    sh("cat new/ca.pem >>shop/ca.pem")
    application = Application()
    moldau("hosts", "update", "shop")
    install_all(hosts)
    sh("cat new/ca.key new/ca.pem >shop/ca.key", "cp shop/operator.pem old-operator.pem")
    moldau("hosts", "renew", "shop")
    install_all(hosts)
    shutil.copy("new/ca.pem", "shop/ca.pem")
    moldau("hosts", "update", "shop")
    install_all(hosts)
    assert [host.daemons() for host in hosts] == daemons
    moldau("quorum", "status")
    assert moldau("quorum", "status", "--tls-certificate", "old-operator.pem", "--tls-key", "old-operator.pem",
                  check=False).returncode == 3
    hosts[0].run("moldau hosts restart")
    application.stop()
    application.check_records()
    world.check_logs()


@isolated_with_users
def test_a_cluster_whose_certificates_have_expired_is_repaired_by_renewing_them():
    world = World()
    hosts = world.set_up()
    application = Application()
    application.stop()
    library, = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")
    subprocess.run(["env", f"LD_PRELOAD={library}", "FAKETIME=-3d", f"{BUILD}/moldau", "hosts", "renew",
                    "shop", "--days", "1"], check=True)
    for number, host in enumerate(hosts, 1):
        host.power_off()
        host.file("/etc/moldau/host.pem").write_text(Path(f"shop/host-{number}/host.pem").read_text())
    for host in hosts:
        host.boot()
    assert moldau("health", "--timeout", "3", check=False).returncode != 0
    moldau("hosts", "renew", "shop")
    install_all(hosts)
    wait_healthy()
    application.check_records()


@isolated_with_users
def test_a_broker_outlives_the_replacement_of_every_quorum_node_and_an_old_host_does_no_harm():
    world = World()
    hosts = world.set_up()
    hosts.append(world.add("10.0.0.4"))
    moldau("hosts", "add", "shop", "10.0.0.4")
    hosts[3].unpack_bundle()
    hosts[3].install("shop/host-4.tar")
    application, broker, replaced = Application(), hosts[3].daemons(), hosts[:3]
    for number in 1, 2, 3:
        hosts[number - 1].power_off()
        hosts[number - 1] = world.add(f"10.0.0.1{number}")
        hosts[number - 1].unpack_bundle()
        moldau("hosts", "replace", "shop", str(number), f"10.0.0.1{number}")
        hosts[number - 1].install(f"shop/host-{number}.tar")
        install_all(hosts)
        wait_healthy(4)
        application.wait_for_progress()
    assert hosts[3].daemons() == broker
    application.stop()
    application.settings["bootstrap.servers"] = "10.0.0.4:9092"
    for host in hosts:
        host.power_off()
    for host in hosts:
        host.boot()
    wait_healthy(4)

    # It still knows the new addresses of the two other quorum nodes.
    sh(f"rm {replaced[2].file('/var/log/moldau')}/*.log")
    replaced[2].boot()
    wait_for("the old host is turned away", lambda: "certificate revoked" in replaced[2].log(), 60)
    wait_healthy(4)
    assert "10.0.0.13:9094" in moldau("quorum", "status").stdout and "10.0.0.13" in moldau("brokers", "list").stdout
    assert "not an address of this host" in replaced[2].install("shop/host-3.tar", check=False).stderr
    application.check_records()
    world.check_logs()
