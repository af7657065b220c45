"""`moldau hosts apply`: a change reaches all hosts, or the applications keep the cluster that they had."""
import json
import os
import shutil
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness.cluster import wait_for
from harness.isolated import isolated_with_users, sh
from harness.machines import PATIENT, Application, World, moldau, playbook, wait_healthy
from harness.tiered import s3_mock
from harness.timing import scaled

MONTH = f"log.retention.ms={30 * 86400 * 1000}"
MECHANISMS = "listener.name.clients.sasl.enabled.mechanisms"


def apply(*options):
    return moldau("hosts", "apply", "shop", *options).stdout


def fails(verb, *options):
    result = moldau("hosts", verb, "shop", *options, check=False)
    assert result.returncode == 1, result
    return result.stderr


def settings(hosts):
    return [host.file("/etc/moldau/broker.conf").read_text() for host in hosts]


def warnings():
    return " ".join(json.loads(moldau("health", "--output", "json", check=False).stdout)["warnings"])


def start_bucket():
    """Returns the options for it. Its key is in the file "right"."""
    s3_mock.BUCKET, s3_mock.REGION = "kafka", "us-east-1"
    s3_mock.S3Mock(host="10.0.0.100", port=9000, parent=".")
    Path("right").write_text(f"aws_access_key_id={s3_mock.KEY_ID}\naws_secret_access_key={s3_mock.SECRET}\n")
    return "--bucket", "kafka", "--bucket-endpoint", "http://10.0.0.100:9000", "--bucket-credentials", "right"


def finish(world, application):
    application.stop()
    application.check_records()
    assert "__moldau_check" not in moldau("topics", "list", "--internal").stdout
    world.check_logs()


@isolated_with_users
def test_valid_settings_with_which_clients_fail_stay_on_no_host():
    world = World()
    hosts = world.set_up(options=PATIENT)
    application, before, own = Application(), settings(hosts), Path("shop/host-1/broker.conf")
    plan = json.loads(apply("--set", "num.partitions=2", "--dry-run", "--output", "json"))["changes"]
    assert [host["settings"][0]["new"] for host in plan] == ["2"] * 3
    assert "lock the clients out" in fails("apply", "--set", f"{MECHANISMS}=SCRAM-SHA-256")
    moldau("hosts", "update", "shop", "--set", f"{MECHANISMS}=SCRAM-SHA-256")
    assert "lock the clients out" in hosts[0].install("shop/host-1.tar", check=False).stderr
    for number, text in enumerate(before, 1):
        Path(f"shop/host-{number}/broker.conf").write_text(text)
    said = fails("apply", "--set", "message.max.bytes=1000", "--timeout", "10")
    assert "failed the produce and consume check" in said
    assert settings(hosts) == before and own.read_text() == before[0]

    own.write_text(before[0].replace(":9092", ":9029"))
    moldau("hosts", "update", "shop")
    assert "They use port 9092" in fails("apply")
    own.write_text(before[0] + "advertised.listeners=CLIENTS://10.0.0.100:9092,REPLICATION://10.0.0.1:9095\n")
    said = fails("apply")
    assert "failed the login check" in said and "The host is ready again" in said, said
    assert settings(hosts) == before

    own.write_text(before[0])
    apply("--set", f"{MECHANISMS}=SCRAM-SHA-256,SCRAM-SHA-512", "--host", "2")
    assert ["SCRAM-SHA-256," in text for text in settings(hosts)] == [False, True, False]
    finish(world, application)


@isolated_with_users
def test_install_changes_the_port_of_the_clients_only_when_that_is_allowed():
    host, own = World().set_up(options=PATIENT)[0], Path("shop/host-1/broker.conf")
    own.write_text(own.read_text().replace(":9092", ":9029"))
    moldau("hosts", "update", "shop")
    assert "They use port 9092" in fails("apply")
    refused = host.install("shop/host-1.tar", "--restart", check=False)
    assert refused.returncode == 1 and "They use port 9092" in refused.stderr and "--allow-lockout" in refused.stderr
    host.install("shop/host-1.tar", "--restart", "--allow-lockout")
    assert "admin" in moldau("users", "list", "--command-config", "shop/admin.properties", "--bootstrap",
                             "10.0.0.1:9029").stdout


@isolated_with_users
def test_neither_a_repeated_command_nor_the_role_spreads_a_wrong_change():
    world = World()
    hosts = world.set_up(options=PATIENT)
    before = settings(hosts)
    with subprocess.Popen(["moldau", "hosts", "apply", "shop", "--set", "message.max.bytes=100"],
                          stderr=subprocess.PIPE, text=True, start_new_session=True) as process:
        assert any("still checking host 1" in line for line in process.stderr)
        os.killpg(process.pid, signal.SIGKILL)
    assert "stopped at host 1" in fails("apply", "--timeout", "10")
    assert settings(hosts) == before
    said = playbook(hosts, "site.yml", "moldau_wait_seconds=10", succeeds=False)
    assert "failed the produce and consume check" in said
    assert settings(hosts) == before
    # A host that has the fault already has nothing to go back to.
    hosts[0].install("shop/host-1.tar")
    assert "cannot be written through that host" in fails("apply", "--timeout", "10")
    assert settings(hosts)[1:] == before[1:]
    apply("--unset", "message.max.bytes")
    world.check_logs()


@isolated_with_users
def test_edits_on_the_hosts_reach_the_directory_and_the_successor_of_a_lost_host():
    world = World()
    hosts = world.set_up(options=(*PATIENT, "--set", "log.retention.check.interval.ms=500"))
    hosts[0].edit(MONTH)
    wait_for("the warning", lambda: f"broker 1 has {MONTH}, broker 2 has log.retention.ms=604800000" in warnings())
    assert "host-1/broker.conf: log.retention.ms" in moldau("hosts", "pull", "shop").stdout
    assert [MONTH in Path(f"shop/host-{number}/broker.conf").read_text() for number in (1, 2)] == [True, False]
    for host in hosts[1:]:
        host.edit(MONTH)
    wait_for("the end of the warning", lambda: "differ" not in warnings())
    moldau("topics", "create", "orders", "--partitions", "3")
    for partition in "012":
        moldau("produce", "orders", "-p", partition, "--timestamp", "480h", stdin="old\n" * 100)

    hosts[2].power_off()
    assert "cannot read host 3" in fails("apply")
    hosts[2] = world.add("10.0.0.5")
    hosts[2].unpack_bundle()
    moldau("hosts", "replace", "shop", "3", "10.0.0.5", "--apply")
    assert all(MONTH in text for text in settings(hosts))

    hosts[1].edit("message.max.bytes=2000000")
    moldau("hosts", "update", "shop", "--set", "message.max.bytes=3000000")
    for verb in "pull", "apply":
        assert "message.max.bytes is 3000000 in shop/host-2/broker.conf, but 2000000 on the host" in fails(verb)
    apply("--set", "message.max.bytes=4000000")
    assert all("message.max.bytes=4000000" in text for text in settings(hosts)) and "differ" not in warnings()
    assert moldau("consume", "orders", "--from-beginning", "--exit-at-end").stdout == "old\n" * 300
    world.check_logs()


@isolated_with_users
def test_an_edit_that_was_undone_on_the_hosts_does_not_return():
    world = World()
    hosts = world.set_up(options=PATIENT)
    before, hour = settings(hosts), "log.retention.ms=3600000"

    def edit(line):
        for host, text in zip(hosts, before, strict=True):
            host.file("/etc/moldau/broker.conf").write_text(f"{text}{line}\n")

    def pull_retentions(directory):
        moldau("hosts", "pull", directory, "10.0.0.1")
        return [line for path in Path(directory).glob("host-?/broker.conf")
                for line in path.read_text().splitlines() if line.startswith("log.retention.ms")]

    edit(hour)
    assert pull_retentions("shop") == pull_retentions("hers") == [hour] * 3
    edit("")
    plan = json.loads(apply("--dry-run", "--output", "json"))["changes"]
    assert [host["settings"] for host in plan] == [[]] * 3, plan
    assert pull_retentions("hers") == []
    edit(MONTH)
    assert pull_retentions("shop") == [MONTH] * 3
    edit("")
    hosts[2].power_off()
    assert pull_retentions("shop") == []
    moldau("hosts", "update", "shop", "--set", MONTH)
    assert pull_retentions("shop") == [MONTH] * 3


@isolated_with_users
def test_a_host_with_the_only_copy_of_a_record_is_not_removed():
    world = World()
    world.set_up(options=PATIENT)
    host = world.add("10.0.0.4")
    host.unpack_bundle()
    moldau("hosts", "add", "shop", host.address)
    host.install("shop/host-4.tar")
    moldau("topics", "create", "single", "--partitions", "1", "--replication-factor", "1")
    moldau("topics", "move", "single:0", "--to", "4")
    moldau("produce", "single", stdin="only\n")
    host.run("/etc/init.d/moldau-broker stop")
    assert "may still need host 4" in fails("remove", "4", "--apply")
    host.install("shop/host-4.tar")
    moldau("brokers", "drain", "4")
    host.run("/etc/init.d/moldau-broker stop")
    # As a command that was interrupted has done.
    moldau("brokers", "unregister", "4")
    moldau("hosts", "remove", "shop", "4", "--apply")
    assert moldau("consume", "single", "--from-beginning", "--exit-at-end").stdout == "only\n"
    world.check_logs()


@isolated_with_users
def test_a_key_that_the_bucket_refuses_replaces_none_that_works():
    world = World()
    hosts = world.set_up(options=(*PATIENT, *start_bucket()))
    right = Path("right").read_text()
    Path("short").write_text(right[:-2] + "\n")
    assert "not with the new one" in fails("rotate", "--bucket-credentials", "short")
    assert Path("shop/host-2/s3.credentials").read_text() == right
    shutil.copy("short", "shop/host-2/s3.credentials")
    assert "cannot use the bucket" in fails("apply")
    assert "cannot use the bucket" in hosts[1].install("shop/host-2.tar", check=False).stderr
    assert all(host.file("/etc/moldau/s3.credentials").read_text() == right for host in hosts)

    hosts[1].run("echo '# By hand.' >>/etc/moldau/s3.credentials")
    assert "both here and on the host" in fails("pull")
    shutil.copy("right", "shop/host-2/s3.credentials")
    assert apply().count("bucket, health") == 3
    assert "By hand" in Path("shop/host-2/s3.credentials").read_text()
    world.check_logs()


@isolated_with_users
def test_a_bucket_is_added_although_health_misses_it_on_the_hosts_that_come_later():
    world = World()
    world.set_up(options=PATIENT)
    moldau("topics", "create", "orders")
    # The check of the bucket precedes that of health. The first one lasts until health has the error.
    Path("slow-ssh").write_text("""#!/bin/sh
        case $* in *"tier check --config /etc/moldau/broker.conf"*)
            until grep -qs backup_impossible health; do moldau health >health; sleep 0.2; done
        esac
        exec ssh "$@"
        """)
    Path("slow-ssh").chmod(0o755)
    assert "the cluster is healthy" in apply(*start_bucket(), "--ssh", "./slow-ssh root@%h")
    assert "backup_impossible" in Path("health").read_text()
    world.check_logs()


@isolated_with_users
def test_restarts_take_turns_follow_new_programs_and_need_no_quorum():
    world = World()
    hosts = world.set_up(options=PATIENT)
    application = Application()
    # The init script reads this file, so host 1 stays in its restart, with all daemons up, until the test lets it go.
    hosts[0].file("/etc/default/moldau-quorum").write_text(
        '[ "$1" != stop ] || until [ -e /root/go ]; do touch /root/stopping; sleep 0.1; done\n')
    with ThreadPoolExecutor() as pool:
        restarts = [pool.submit(hosts[0].run, "moldau hosts restart")]
        wait_for("the first restart", hosts[0].file("/root/stopping").exists, 60)
        restarts.append(pool.submit(hosts[0].install, "shop/host-1.tar"))
        second = hosts[1].run("moldau hosts restart --timeout 3", check=False)
        hosts[0].file("/root/go").touch()
        assert second.returncode == 1 and "the restart of host 1" in second.stderr and not second.stdout, second
        assert "waiting for another" in [restart.result() for restart in restarts][1].stderr

    daemons = [host.daemons() for host in hosts]
    hosts[2].unpack_bundle()
    assert "moldau upgrade finalize" in apply()
    assert [len(set(host.daemons()) & set(old)) for host, old in zip(hosts, daemons, strict=True)] == [2, 2, 0]
    for host in hosts[1:]:
        host.run("/etc/init.d/moldau-quorum stop")
    apply()
    finish(world, application)


@isolated_with_users
def test_a_cluster_whose_daemons_are_all_stopped_is_started():
    world = World()
    for host in world.set_up(options=PATIENT):
        host.run("rm /etc/rc2.d/S*moldau-*")
        host.power_off()
        host.boot()
    assert "the cluster is healthy" in apply("--timeout", "90")


@isolated_with_users
def test_the_checks_leave_a_new_cluster_ready_for_a_restore():
    world = World()
    for number in 1, 2, 3:
        world.add(f"10.0.0.{number}").unpack_bundle()
    moldau("hosts", "init", "shop", "10.0.0.1", "10.0.0.2", "10.0.0.3", *PATIENT, *start_bucket())
    said = apply("--set", "backup.interval.ms=1000")
    assert "it can still be restored" in said and "produce and consume" not in said
    assert "it can still be restored" in moldau("hosts", "check", "shop", "--host", "1").stdout
    moldau("topics", "create", "orders", "--profile", "shop")
    assert "produce and consume" in moldau("hosts", "check", "shop").stdout


def as_colleague(*arguments):
    return subprocess.run(["moldau", *arguments], env={**os.environ, "MOLDAU_PROFILES": os.path.abspath("hers.json")},
                          capture_output=True, text=True, timeout=scaled(200), check=False)


@isolated_with_users
def test_a_new_password_reaches_the_archives_and_a_colleague_who_does_as_she_is_told():
    world = World()
    hosts = world.set_up(options=PATIENT)
    shutil.copytree("shop", "hers")
    as_colleague("hosts", "update", "hers")
    # As release 0.7.0 wrote her profile.
    assert as_colleague("profile", "set", "shop", "--unset", "moldau.login.location").returncode == 0
    moldau("hosts", "reset-admin", "shop")
    assert "moldau hosts pull hers" in as_colleague("hosts", "apply", "hers").stderr
    assert "Copy admin.properties to hers" in as_colleague("hosts", "pull", "hers").stdout
    shutil.copy("shop/admin.properties", "hers")
    assert as_colleague("users", "list", "--profile", "shop").returncode == 0

    moldau("users", "set", "admin", stdin='a "new" pass\\word\n')
    wait_healthy()
    for host in hosts:
        host.power_off()
    for number, host in enumerate(hosts, 1):
        empty = world.add(host.address)
        empty.unpack_bundle()
        empty.install(f"shop/host-{number}.tar")
    wait_healthy()


@isolated_with_users
def test_a_host_that_was_lost_with_the_directory_is_replaced_by_the_rotation():
    world = World()
    hosts = world.set_up(options=PATIENT)
    hosts[2].power_off()
    world.add("10.0.0.5").unpack_bundle()
    sh("rm -r shop machines/profiles.json")
    moldau("hosts", "pull", "shop", "10.0.0.1", "--force")
    moldau("hosts", "replace", "shop", "3", "10.0.0.5", "--force")
    assert "the clients need the new CA" in fails("rotate")
    left = moldau("hosts", "rotate", "shop").stdout
    assert "are all yours: admin." in left and "mirror" not in left
    moldau("hosts", "check", "shop")
    world.check_logs()
