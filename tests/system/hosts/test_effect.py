"""`moldau hosts apply` reports success only if the running brokers have the change, by whatever SSH it gets there."""
import json
import shutil
from pathlib import Path

from harness.harms import (
    ASKED_FOR,
    BROKER_CHANGES,
    HARMLESS,
    MONTH_MS,
    OPTIONS,
    SIDE_EFFECT,
    set_and_unset,
    verdict_of_command,
)
from harness.isolated import isolated_with_users, sh
from harness.machines import PATIENT, World, moldau, wait_healthy
from harness.settings_model import CHECK_OFTEN, HOURS, MS, SettingsModel


def apply(*options, status=0):
    result = moldau("hosts", "apply", "shop", *options, check=False)
    assert status in (None, result.returncode), result.stdout + result.stderr
    return result


@isolated_with_users
def test_a_client_finds_each_change_in_effect():
    world = World()
    hosts = world.set_up(options=(*PATIENT, "--set", CHECK_OFTEN))
    client = json.loads(moldau("users", "create", "app", "--produce", "aged-*", "--consume", "aged-*", "--client",
                               "librdkafka").stdout)

    def edit(setting):
        for host in hosts:
            host.edit(setting)
        return apply(status=None)

    SettingsModel(lambda *options: apply(*options, status=None), lambda *words: moldau(*words, check=False), client,
                  is_open=False, edit=edit).run(rounds=1)
    world.check_logs()


@isolated_with_users
def test_harmful_changes_get_the_verdict_of_the_other_interfaces():
    hosts = World().set_up(options=PATIENT)
    for change in BROKER_CHANGES[:3]:  # each change takes several seconds here
        apply(*set_and_unset(change._replace(before={}, after=change.before)))
        verdict, messages = verdict_of_command(apply(*set_and_unset(change), status=None))
        assert verdict == change.verdict and change.words in messages, (change, verdict, messages)
        if verdict == SIDE_EFFECT:
            (name, value), = change.before.items()
            assert value in moldau("configs", "describe", "--broker", "1", name).stdout
            apply(*set_and_unset(change), *OPTIONS)

    moldau("topics", "create", "single", "--replication-factor", "1")
    assert verdict_of_command(apply("--set", "num.partitions=2", "--dry-run")) == (
        ASKED_FOR, "partitions with one replica are offline while their broker restarts: 1 of single")
    assert verdict_of_command(apply("--dry-run")) == (HARMLESS, "")

    apply("--set", f"{MS}={MONTH_MS}", "--host", "1")
    moldau("hosts", "update", "shop", "--unset", MS)
    verdict, messages = verdict_of_command(hosts[0].install("shop/host-1.tar", check=False))
    assert verdict == SIDE_EFFECT and "records older than 604800000 ms" in messages, messages
    assert MONTH_MS in hosts[0].file("/etc/moldau/broker.conf").read_text()
    hosts[0].install("shop/host-1.tar", "--allow-data-loss", "'*'")
    assert MONTH_MS not in hosts[0].file("/etc/moldau/broker.conf").read_text()


@isolated_with_users
def test_an_edit_gets_its_restart_and_an_override_is_named():
    world = World()
    host = world.set_up(options=PATIENT)[0]
    moldau("topics", "create", "own", "--config", "retention.ms=1000")
    host.run("/etc/init.d/moldau-broker restart")  # "moldau hosts" has not seen this broker start
    wait_healthy()
    host.edit(f"{HOURS}=720")
    moldau("hosts", "pull", "shop")
    host.install("shop/host-1.tar")  # so far gets an "apply" that is interrupted
    said = apply("--host", "1").stdout
    assert "Restarting moldau-broker" in said and "keep their own retention.ms: own." in said, said
    assert "720" in moldau("configs", "describe", "--broker", "1", HOURS).stdout

    moldau("configs", "set", "--broker-defaults", f"{MS}=1000000")
    remedy = f"moldau configs reset --broker-defaults {MS}"
    assert remedy in apply("--host", "1", "--set", f"{HOURS}=720", status=1).stderr
    other = apply("--host", "1", "--set", "message.max.bytes=2000000", "--output", "json")
    assert remedy in json.loads(other.stdout)["not_in_effect"][0] and "Restarting" not in other.stderr
    assert remedy in apply("--host", "1", "--unset", MS, status=1).stderr

    moldau("configs", "reset", "--broker-defaults", MS)
    host.edit(f"{MS}=3600000")
    assert f"--unset {MS}" in apply("--host", "1", "--set", f"{HOURS}=721", status=1).stderr
    world.check_logs()


@isolated_with_users
def test_edits_that_no_daemon_tells_get_a_restart_and_another_version_is_named():
    world = World()
    hosts = world.set_up(options=PATIENT)
    logins = "listener.name.clients.connections.max.reauth.ms=3600000"
    hosts[1].edit(logins)
    for host in hosts[:2]:
        host.run("/etc/init.d/moldau-quorum restart && /etc/init.d/moldau-broker restart")
        wait_healthy()
    hosts[0].edit(logins)
    hosts[0].run("echo metrics=10.0.0.1:9415 >>/etc/moldau/quorum.conf")
    before = [host.daemons() for host in hosts]
    apply()
    assert not set(hosts[0].daemons()) & set(before[0])
    assert [host.daemons() for host in hosts[1:]] == before[1:]

    version = json.loads(moldau("version", "--output", "json").stdout)["version"]
    other, program = version[:-1] + "x", hosts[2].file("/opt/moldau/bin/moldau")
    # The version is changed in what the host reports. In the program, it may also be that of the previous release.
    program.rename(program.with_name("real"))
    program.write_text(f"""#!/bin/sh
        case $* in *export*) ;; *) exec /opt/moldau/bin/real "$@" ;; esac
        /opt/moldau/bin/real "$@" | LC_ALL=C sed '/"version"/s/"{version}"/"{other}"/'
        """)
    program.chmod(0o755)
    result = apply(status=1)
    assert f"host 3 has {other}" in result.stderr and "Restarting" not in result.stdout, result
    assert "--allow-open-access" in apply("--unset", logins.partition("=")[0], status=1).stderr
    world.check_logs()


@isolated_with_users
def test_ssh_is_remembered_may_greet_and_is_not_enough_without_the_clients_port():
    world = World()
    hosts = world.set_up(options=PATIENT)
    Path("ssh").write_text(f'''#!/bin/sh
        echo "$*" >>calls
        echo 'This is {{production}}: {{"zone": "a"}}'
        case $* in *asks@*) echo "sudo: a password is required" >&2; exit 1; esac
        exec {shutil.which("ssh")} "$@"
        ''')
    Path("ssh").chmod(0o755)
    assert "NOPASSWD" in apply("--ssh", "./ssh asks@%h sudo", status=1).stderr
    assert "ssh root@10.0.0.1 moldau" in moldau("hosts", "update", "shop").stdout
    result = apply("--ssh", "./ssh -o ConnectTimeout=7 me@%h", "--set", f"{MS}=-1", "--output", "json")
    assert [host["settings"][0]["new"] for host in json.loads(result.stdout)["changes"]] == ["-1"] * 3
    assert "me@10.0.0.1 moldau" in moldau("hosts", "update", "shop").stdout

    daemons = [host.daemons() for host in hosts]
    sh("ip rule add to 10.0.0.2 ipproto tcp dport 9092 prohibit")
    assert "cannot connect to 10.0.0.2:9092" in apply("--set", "num.partitions=2", "--timeout", "20", status=1).stderr
    assert [host.daemons() for host in hosts] == daemons
    assert "-o ServerAliveInterval=5 -o ConnectTimeout=7 me@10.0.0.3" in Path("calls").read_text()
    Path("ssh").unlink()
    assert "is used instead: ssh root@10.0.0.1" in apply("--host", "1").stderr
    world.check_logs()
