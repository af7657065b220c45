"""Clusters of `moldau hosts` after a wrong change, a leak, a lost directory and a disaster."""
import json
import re
import shutil
from pathlib import Path

import confluent_kafka

from harness.cluster import wait_for
from harness.isolated import isolated_with_users, sh
from harness.machines import (
    PATIENT,
    Application,
    World,
    can_log_in,
    can_write_to_quorum,
    install_all,
    moldau,
    wait_healthy,
)
from harness.manual import examples


def run_manual(heading):
    example, = (example for example in examples("recovery/lost-secrets.md",
                                                "run by tests/system/hosts/test_recovery.py")
                if example.heading == heading)
    example.run()


def edit(path, old, new):
    text = Path(path).read_text()
    assert old in text
    Path(path).write_text(text.replace(old, new))


def broker_key():
    return moldau("quorum", "get", "/tokens/broker-key").stdout


def settings(host):
    return host.file("/etc/moldau/broker.conf").read_text()


@isolated_with_users
def test_a_host_goes_back_from_a_change_with_which_it_does_not_replicate():
    world = World()
    hosts = world.set_up(options=PATIENT)
    application, before = Application(), settings(hosts[0])
    hosts[0].run("ip address add 10.0.1.1/24 dev eth0")
    edit("shop/host-1/broker.conf", "REPLICATION://10.0.0.1:", "REPLICATION://10.0.1.1:")
    moldau("hosts", "update", "shop")
    shown = hosts[0].install("shop/host-1.tar", "--dry-run").stdout
    assert "-> CLIENTS://10.0.0.1:9092,REPLICATION://10.0.1.1:9095" in shown
    assert settings(hosts[0]) == before

    # No other host has a route to that address.
    result = hosts[0].install("shop/host-1.tar", "--restart", "--timeout", "45", check=False)
    assert result.returncode == 1 and "The host is ready again" in result.stderr, result
    assert settings(hosts[0]) == before
    wait_healthy()
    assert "take effect after" in hosts[0].install("shop/host-1.tar").stdout
    result = hosts[0].run("moldau hosts restart --timeout 45", check=False)
    assert result.returncode == 1 and "The host is ready again" in result.stderr, result
    assert "REPLICATION://10.0.0.1:9095" in settings(hosts[0])
    wait_healthy()
    for number in 2, 3:
        hosts[number - 1].run(f"ip address add 10.0.1.{number}/24 dev eth0")
    hosts[0].install("shop/host-1.tar", "--restart")
    assert "REPLICATION://10.0.1.1:9095" in settings(hosts[0])

    # A CA that the other hosts do not trust.
    identity = hosts[1].file("/etc/moldau/host.pem").read_text()
    moldau("quorum", "certs", "new", "client", "unused")
    sh("cat new/ca.pem >>shop/ca.pem", "cat new/ca.key new/ca.pem >shop/ca.key")
    moldau("hosts", "renew", "shop")
    result = hosts[1].install("shop/host-2.tar", "--timeout", "10", check=False)
    assert result.returncode == 1 and "Rolling this host back" in result.stderr, result
    assert hosts[1].file("/etc/moldau/host.pem").read_text() == identity
    application.stop()
    application.check_records()
    world.check_logs()


@isolated_with_users
def test_a_failure_does_not_bring_back_the_files_from_before_a_change_that_was_interrupted_long_ago():
    world = World()
    hosts = world.set_up(options=PATIENT)
    hosts[0].run("mkdir /root/former && cp /etc/moldau/* /root/former")
    moldau("hosts", "update", "shop", "--set", "log.retention.ms=999999999999")
    install_all(hosts)
    # What that installation leaves behind if it is interrupted in its last wait.
    hosts[0].run("mv /root/former /etc/moldau/.former && touch -d '2 months ago' /etc/moldau/.former")
    for host in hosts[1:]:
        host.power_off()
    hosts[0].run("MOLDAU_START_WAITS=no /etc/init.d/moldau-quorum restart")
    assert "timed out after" in hosts[0].install("shop/host-1.tar", "--timeout", "3", check=False).stderr
    assert "log.retention.ms=999999999999" in settings(hosts[0])


@isolated_with_users
def test_a_rotation_retires_every_secret_and_clients_with_the_old_ca_go_on():
    world = World()
    hosts = world.set_up(options=PATIENT)
    application, old_key = Application(), broker_key()
    shutil.copytree("shop", "stolen")
    assert can_write_to_quorum("stolen/host-1/host.pem") and can_log_in("stolen/admin.properties")
    run_manual("Replacing all secrets")
    assert not can_write_to_quorum("stolen/host-1/host.pem") and not can_write_to_quorum("stolen/operator.pem")
    assert not can_log_in("stolen/admin.properties") and broker_key() != old_key
    assert Path("stolen/ca.pem").read_text() not in Path("shop/ca.pem").read_text()
    wait_healthy()
    moldau("hosts", "status", "shop")
    application.stop()
    application.check_records()

    moldau("hosts", "pull", "stolen")
    assert not Path("stolen/ca.key").exists() and not Path("stolen/admin.properties").exists()
    install_all(hosts, directory="stolen")
    world.check_logs()


@isolated_with_users
def test_root_on_the_hosts_gets_back_the_directory_the_administrator_and_a_ca():
    world = World()
    hosts = world.set_up(options=PATIENT)
    application, daemons = Application(), [host.daemons() for host in hosts]
    moldau("users", "delete", "admin")
    sh("rm -r shop machines/profiles.json")
    run_manual("Making a new directory")
    run_manual("Resetting the administrator")
    moldau("profile", "use", "shop")
    wait_healthy()
    install_all(hosts, "--restart")
    assert [host.daemons() for host in hosts] == daemons
    application.stop()

    assert "Give that file to all clients" in moldau("hosts", "rotate", "shop", check=False).stderr
    assert "may still work" in moldau("hosts", "status", "shop", check=False).stdout
    application.check_records()
    application.settings["ssl.ca.pem"] = Path("shop/ca.pem").read_text()
    moldau("hosts", "rotate", "shop")
    moldau("hosts", "renew", "shop")
    install_all(hosts)
    application.check_records()
    world.check_logs()


@isolated_with_users
def test_a_new_password_of_the_administrator_ends_the_connections_with_the_old_one():
    world = World()
    world.set_up(options=PATIENT)
    moldau("topics", "create", "t")
    password = re.search(r'password="(.*?)"', Path("shop/admin.properties").read_text())[1]
    errors = []
    producer = confluent_kafka.Producer({
        "bootstrap.servers": "10.0.0.1:9092", "security.protocol": "SASL_SSL", "ssl.ca.location": "shop/ca.pem",
        "sasl.mechanism": "SCRAM-SHA-512", "sasl.username": "admin", "sasl.password": password, "log_level": 0,
        "error_cb": lambda error: errors.append(error.code())})
    producer.produce("t", b"before")
    assert producer.flush(60) == 0
    moldau("hosts", "reset-admin", "shop")

    def is_refused():
        producer.produce("t", b"after")
        producer.poll(0.2)
        return confluent_kafka.KafkaError._AUTHENTICATION in errors
    wait_for("the client has to log in again, and fails", is_refused, 60)
    producer.produce("t", b"refused")
    assert producer.flush(2) > 0


@isolated_with_users
def test_no_host_restarts_while_a_running_quorum_node_has_a_revoked_certificate():
    world = World()
    hosts = world.set_up(options=PATIENT)
    daemons = hosts[0].daemons()
    moldau("hosts", "replace", "shop", "3", "--zone", "zone-4")
    install_all(hosts[:2])
    refused = hosts[0].run("moldau hosts restart --timeout 30", check=False)
    assert refused.returncode == 1 and "cannot open a new TLS connection" in refused.stderr, refused
    assert hosts[0].daemons() == daemons
    assert "role=(null)" not in hosts[2].install("shop/host-3.tar", "--restart").stderr
    hosts[0].run("moldau hosts restart")
    wait_healthy()
    world.check_logs()


def lose_third_host(world, hosts, address):
    hosts[2].power_off()
    hosts[2] = world.add(address)
    hosts[2].unpack_bundle()


@isolated_with_users
def test_a_lost_host_is_replaced_from_a_stale_directory_and_without_any():
    world = World()
    hosts = world.set_up(options=PATIENT)
    edit("shop/host-3/broker.conf", "auto.create", "log.retention.bytes=33333333333\nauto.create")
    moldau("hosts", "update", "shop")
    shutil.copytree("shop", "stale")
    moldau("hosts", "update", "shop", "--set", "log.retention.ms=999999999999")
    install_all(hosts)
    lose_third_host(world, hosts, "10.0.0.5")
    moldau("hosts", "replace", "stale", "3", "10.0.0.5")
    assert "lacks changes" in hosts[2].install("stale/host-3.tar", check=False).stderr and not hosts[2].daemons()
    assert "--force" in moldau("hosts", "pull", "stale", check=False).stderr
    moldau("hosts", "pull", "stale", "--force")
    moldau("hosts", "replace", "stale", "3", "10.0.0.5")
    install_all(hosts, directory="stale")
    assert "log.retention.ms=999999999999" in settings(hosts[2]) and "bytes=33333333333" in settings(hosts[2])
    wait_healthy()

    lose_third_host(world, hosts, "10.0.0.6")
    sh("rm -r shop stale machines/profiles.json")
    moldau("hosts", "pull", "shop", "10.0.0.1", "--force")
    assert "Give that file" in moldau("hosts", "rotate", "shop", check=False).stderr
    assert "host 3 failed" in moldau("hosts", "rotate", "shop", check=False).stderr
    moldau("hosts", "replace", "shop", "3", "10.0.0.6")
    moldau("hosts", "rotate", "shop")
    moldau("profile", "use", "shop")
    wait_healthy()
    assert "log.retention.ms=999999999999" in settings(hosts[2])
    world.check_logs()


def set_up_by_hand(host, number):
    """With other files, listeners and ports than `moldau hosts` chooses."""
    moldau("quorum", "certs", "certs", "node", f"kafka{number}", host.address)
    host.unpack_bundle()
    sh(f"cd certs && cat kafka{number}.key kafka{number}.pem >{host.file('/etc/moldau/own.pem')}",
       f"cp certs/ca.pem {host.file('/etc/trusted.pem')}")
    tls = "{0}certificate=/etc/moldau/own.pem\n{0}key=/etc/moldau/own.pem\n{0}ca=/etc/trusted.pem\n"
    host.file("/etc/moldau/quorum.conf").write_text(
        f"node.id={number}\ndata.dir=/var/lib/moldau/quorum\nlisten={host.address}:7003\nmetrics=127.0.0.1:7405\n"
        "voters=1@10.0.0.1:7004,2@10.0.0.2:7004,3@10.0.0.3:7004\n" + tls.format("tls."))
    host.file("/etc/moldau/broker.conf").write_text(
        f"node.id={number}\nlog.dirs=/var/lib/moldau/broker\nrun.dir=/run/moldau/broker\ndefault.replication.factor=3\n"
        f"listeners=SASL_SSL://{host.address}:7002\nsasl.enabled.mechanisms=SCRAM-SHA-512\n"
        "ssl.keystore.location=/etc/moldau/own.pem\nssl.truststore.location=/etc/trusted.pem\n"
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nsuper.users=User:root\n"
        "initial.scram.users=SCRAM-SHA-512=[name=root,password=forgotten]\nmetrics.listeners=127.0.0.1:7404\n"
        "quorum.bootstrap=10.0.0.1:7003,10.0.0.2:7003,10.0.0.3:7003\n" + tls.format("quorum.tls.") +
        "".join(f"{setting}\n" for setting in PATIENT[1::2]))
    host.run("chmod a+r /etc/trusted.pem && chown root:moldau /etc/moldau/own.pem && for d in quorum broker; do "
             "MOLDAU_START_WAITS=no /etc/init.d/moldau-$d start; done")


@isolated_with_users
def test_a_cluster_that_was_set_up_by_hand_gets_a_directory_while_it_serves():
    world = World()
    hosts = [world.add(f"10.0.0.{number}") for number in (1, 2, 3)]
    for number, host in enumerate(hosts, 1):
        set_up_by_hand(host, number)
    wait_for("the brokers serve", lambda: all(len(host.daemons()) == 2 for host in hosts), 120)
    moldau("hosts", "pull", "shop", *(host.address for host in hosts))
    assert "forgotten" not in Path("shop/host-1/broker.conf").read_text()
    moldau("hosts", "reset-admin", "shop")
    moldau("profile", "use", "shop")
    wait_healthy()
    application = Application()
    sh("cat certs/ca.key certs/ca.pem >shop/ca.key")
    moldau("hosts", "renew", "shop")
    install_all(hosts, "--restart")
    moldau("hosts", "status", "shop")
    assert "own.pem" not in settings(hosts[0])
    application.stop()
    application.check_records()
    world.check_logs()


@isolated_with_users
def test_a_cluster_is_rebuilt_at_new_addresses_with_the_present_password_and_refuses_the_old_keys():
    world = World()
    old_hosts = world.set_up(options=PATIENT)
    shutil.copytree("shop", "retired")
    moldau("hosts", "reset-admin", "shop")
    for number, host in enumerate(old_hosts, 1):
        host.power_off()
        moldau("hosts", "replace", "shop", str(number), f"10.0.0.1{number}")
    hosts = [world.add(f"10.0.0.1{number}") for number in (1, 2, 3)]
    for host in hosts:
        host.unpack_bundle()
    install_all(hosts, "--timeout", "100")
    wait_healthy()
    assert can_log_in("shop/admin.properties") and not can_log_in("retired/admin.properties")
    assert can_write_to_quorum("shop/host-3/host.pem") and not can_write_to_quorum("retired/host-3/host.pem")
    world.check_logs()


def remove_history(directory):
    """As release 0.6.0 wrote it."""
    for path in Path(directory, "cluster.json"), *Path(directory).glob("host-*/host.json"):
        inventory = json.loads(path.read_text())
        del inventory["history"]
        inventory["format"] = 1
        path.write_text(json.dumps(inventory))
    for number in 1, 2, 3:
        sh(f"tar -cf {directory}/host-{number}.tar -C {directory}/host-{number} .")


@isolated_with_users
def test_directories_and_hosts_without_a_history_keep_working_and_a_stale_copy_is_refused():
    world = World()
    hosts = [world.add(f"10.0.0.{number}") for number in (1, 2, 3)]
    moldau("hosts", "init", "shop", *(host.address for host in hosts), *PATIENT)
    remove_history("shop")
    shutil.copytree("shop", "stale")
    moldau("hosts", "update", "shop", "--set", "log.retention.ms=999999999999")
    remove_history("shop")
    for host in hosts:
        host.unpack_bundle()
    install_all(hosts)
    moldau("hosts", "renew", "stale")
    moldau("hosts", "renew", "stale")
    assert "lacks changes" in hosts[0].install("stale/host-1.tar", check=False).stderr
    moldau("hosts", "renew", "shop")
    install_all(hosts)
    assert all("log.retention.ms=999999999999" in settings(host) for host in hosts)


@isolated_with_users
def test_hosts_behind_a_nat_advertise_other_addresses_than_they_bind():
    world = World()
    hosts = [world.add(f"10.0.0.{number}") for number in (1, 2, 3)]
    moldau("hosts", "init", "shop", *(f"10.0.0.2{number}=10.0.0.{number}" for number in (1, 2, 3)), *PATIENT)
    moldau("profile", "use", "shop")
    sh("sysctl -q net.ipv4.ip_forward=1 net.ipv4.conf.all.send_redirects=0 net.ipv4.conf.lan.send_redirects=0",
       "nft 'add table nat; add chain nat in { type nat hook prerouting priority -100; }; "
       "add chain nat own { type nat hook output priority -100; }; "
       "add chain nat out { type nat hook postrouting priority 100; }; add rule nat out ct status dnat masquerade'")
    for number, host in enumerate(hosts, 1):
        sh(f"ip address add 10.0.0.2{number}/24 dev lan",
           *(f"nft add rule nat {chain} ip daddr 10.0.0.2{number} dnat to {host.address}" for chain in ("in", "own")))
        host.unpack_bundle()
    install_all(hosts, "--timeout", "100")
    wait_healthy()
    moldau("hosts", "status", "shop")
    assert sorted(re.findall(r"10\.0\.0\.\d+", moldau("brokers", "list").stdout)) == [f"10.0.0.2{n}" for n in (1, 2, 3)]
    application = Application()
    application.stop()
    application.check_records()
