"""The examples of the pages on separate hosts, run as printed on machines with init scripts."""
import os
import re
import subprocess
from pathlib import Path

from harness.cluster import wait_for
from harness.isolated import isolated_with_users
from harness.machines import BUNDLE, Application, World, moldau, playbook, wait_healthy
from harness.manual import examples
from harness.tiered import s3_mock

LABEL = "run by tests/system/hosts/test_manual_on_hosts.py"
PAGES = ("hosts/setup.md", "hosts/maintenance.md", "recovery/lost-host.md",
         "operating/bucket.md", "recovery/restoring-a-cluster.md")


def with_init_scripts(script):
    """These machines have no systemd, so they get the commands that the pages name for that case."""
    script = script.replace("systemctl disable --now moldau-broker",
                            "'systemctl stop moldau-broker && update-rc.d moldau-broker disable'")
    return re.sub(r"systemctl (start|stop) (moldau-\w+)", r"/etc/init.d/\2 \1", script)


class Manual:
    """The examples with that label, by the heading that they stand below."""

    def __init__(self):
        self.blocks = {}
        for example in (example for page in PAGES for example in examples(page, LABEL)):
            example.script = with_init_scripts(example.script)
            self.blocks.setdefault(example.heading, []).append(example)

    def run(self, heading):
        """Runs the next block of that section, and returns what it prints."""
        return self.blocks[heading].pop(0).run()

    def repeat_until_shown(self, heading, status):
        return self.blocks[heading].pop(0).repeat_until_shown(status)

    def unused(self):
        return [heading for heading, blocks in self.blocks.items() if blocks]


def set_up(world, manual):
    hosts = [world.add(f"10.0.0.{number}") for number in (1, 2, 3)]
    for heading in ("1. Install Moldau on the hosts", "2. Describe the cluster", "3. Set the hosts up",
                    "4. Connect an application", "4. Connect an application"):
        manual.run(heading)
    return hosts


def check_access(hosts):
    """The application has what it was given and no more, and no secret on a host can be read by other users."""
    moldau("topics", "create", "salaries")
    refused = moldau("produce", "salaries", "--command-config", "billing.properties", stdin="x\n", check=False)
    assert refused.returncode == 1 and "TOPIC_AUTHORIZATION_FAILED" in refused.stderr, refused
    assert moldau("topics", "list", "--bootstrap", "10.0.0.1:9092", "--timeout", "2", check=False).returncode != 0
    at_replication = moldau("topics", "list", "--command-config", "shop/admin.properties", "--bootstrap",
                            "10.0.0.1:9095", "--timeout", "2", check=False)
    assert at_replication.returncode != 0, at_replication
    for host in hosts:
        listing = host.run("cd /etc/moldau && stat -c '%n %U:%G %a' broker.conf quorum.conf host.pem ca.pem").stdout
        assert listing.splitlines() == ["broker.conf root:moldau 640", "quorum.conf root:moldau 640",
                                        "host.pem root:moldau 640", "ca.pem root:moldau 644"]
        assert set(host.run("ps -o user= -p " + ",".join(host.daemons())).stdout.split()) == {"moldau"}


def renew(manual, hosts, application):
    def shown(port):
        command = f"openssl s_client -connect 10.0.0.2:{port} </dev/null 2>/dev/null | openssl x509 -noout -serial"
        return subprocess.check_output(command, shell=True)
    daemons, serials = [host.daemons() for host in hosts], {port: shown(port) for port in (9092, 9093, 9094, 9095)}
    manual.run("Renewing the certificates")
    assert all(shown(port) != serial for port, serial in serials.items())
    assert [host.daemons() for host in hosts] == daemons
    application.wait_for_progress()


@isolated_with_users
def test_the_manual_leads_to_a_secured_cluster():
    world, manual = World(), Manual()
    hosts = set_up(world, manual)
    check_access(hosts)
    application = Application()
    manual.run("Users and their permissions")
    assert "orders" in manual.run("Users and their permissions")
    renew(manual, hosts, application)
    application.stop()
    application.check_records()
    world.check_logs()


def brokers_with_replicas(topic):
    described = subprocess.check_output(["kcat", "-F", "admin.kcat", "-L", "-t", topic], text=True)
    lists = re.findall(r"replicas: ([\d,]+\d)", described)
    return {int(broker) for replicas in lists for broker in replicas.split(",")}


def replace_host(world, manual, hosts):
    hosts[2].power_off()
    wait_for("health names the lost host", lambda: "broker_down" in moldau("health", check=False).stdout, 60)
    manual.repeat_until_shown("1. Find out what is down", status=1)
    refused = hosts[0].run("moldau hosts restart", check=False)
    assert refused.returncode == 1 and "nothing was restarted" in refused.stderr, refused
    daemons = [host.daemons() for host in hosts[:2]]
    hosts[2] = world.add("10.0.0.5")
    manual.run("2. Install Moldau on an empty machine")
    manual.run("3. Give it the lost host's place")
    assert [host.daemons() for host in hosts[:2]] == daemons
    assert "10.0.0.5:9094" in moldau("quorum", "status").stdout


def upgrade_by_role(hosts):
    # Programs of another date stand for another release. tests/upgrade has real earlier releases.
    subprocess.run(f"mkdir new && tar -xzf {BUNDLE} -C new && touch -d '1 hour ago' new/*/bin/* && "
                   "tar -C new -I 'gzip -1' -cf new.tar.gz $(ls new)", shell=True, check=True)
    daemons = [host.daemons() for host in hosts]
    print(playbook(hosts, "upgrade.yml", f"moldau_bundle={os.getcwd()}/new.tar.gz"))
    for host, before in zip(hosts, daemons, strict=True):
        after = host.daemons()
        assert len(after) == len(before) and not set(after) & set(before)
        assert all("deleted" not in host.run(f"readlink /proc/{pid}/exe").stdout for pid in after)
    assert "down" not in moldau("upgrade", "status").stdout


def lose_last_copy(manual, host):
    moldau("topics", "create", "scratch", "--partitions", "3", "--replication-factor", "1")
    for partition in "012":
        moldau("produce", "scratch", "-p", partition, stdin="x\n")
    manual.run("Replacing a disk")
    host.run("mv /var/lib/moldau/broker /var/lib/moldau/broker.old")
    manual.run("Replacing a disk")
    wait_for("health names the command", lambda: "accept-loss" in moldau("health", check=False).stdout, 60)
    lost = re.search(r"scratch-\d", moldau("health", check=False).stdout)[0]
    for example in manual.blocks["The last copy is lost"]:
        example.shown = example.shown.replace("scratch-2", lost)  # replicas are placed at random
    manual.repeat_until_shown("The last copy is lost", status=1)
    manual.run("The last copy is lost")
    wait_healthy()


def recover_from_disaster(world, manual, hosts, application):
    def is_backed_up():
        verified = moldau("restore", "--config", "shop/store.conf", "--dry-run", check=False)
        is_complete = "older than the restore point" not in verified.stdout
        return verified.returncode == 0 and "last-topic" in verified.stdout and is_complete
    moldau("configs", "set", "--broker-defaults", "backup.interval.ms=1000")
    moldau("topics", "create", "last-topic")
    wait_for("a restore point after the last record", is_backed_up, 120)
    for number, host in enumerate(hosts, 1):
        host.power_off()
        hosts[number - 1] = world.add(host.address)
    for host in hosts:
        host.unpack_bundle()
    moldau("hosts", "apply", "shop")
    assert "ledger" in manual.run("A cluster on separate hosts")
    application.check_records()


@isolated_with_users
def test_a_cluster_goes_through_its_life_as_the_manual_says():
    world, manual = World(), Manual()
    hosts = set_up(world, manual)
    application = Application()
    Path("admin.kcat").write_text(moldau("users", "create", "viewer", "--consume", "*", "--client", "kcat").stdout)
    manual.run("Users and their permissions")
    manual.run("Users and their permissions")
    manual.run("Restarting a host's daemons")
    manual.run("Changing settings")
    manual.run("Several administrators")
    for broker in "123":
        assert re.search(r"^num.partitions +6 ", moldau("configs", "describe", "--broker", broker).stdout, re.MULTILINE)
    renew(manual, hosts, application)

    s3_mock.BUCKET, s3_mock.REGION = "kafka", "us-east-1"
    s3_mock.S3Mock(host="10.0.0.100", port=9000, parent=".")
    Path("s3.credentials").write_text(f"aws_access_key_id={s3_mock.KEY_ID}\naws_secret_access_key={s3_mock.SECRET}\n")
    manual.run("On separate hosts")
    wait_healthy()
    wait_for("the backup",
             lambda: "The backup contains all records" in moldau("backup", "status", check=False).stdout, 300)
    assert "__moldau_check" not in moldau("backup", "status", check=False).stdout

    replace_host(world, manual, hosts)
    application.wait_for_progress()
    fourth = world.add("10.0.0.4")
    fourth.unpack_bundle()
    manual.run("Adding a host")
    assert brokers_with_replicas("ledger") == {1, 2, 3, 4}
    upgrade_by_role([*hosts, fourth])
    application.wait_for_progress()
    manual.run("Removing a host")
    wait_healthy()
    old_key = Path("shop/backup.key").read_text()
    moldau("hosts", "rotate", "shop", "--bucket-credentials", "s3.credentials")
    assert Path("shop/backup.key.1").read_text() == old_key != hosts[0].file("/etc/moldau/backup.key").read_text()
    lose_last_copy(manual, hosts[1])
    application.stop()
    application.check_records()

    recover_from_disaster(world, manual, hosts, application)
    assert not manual.unused()
    world.check_logs()
