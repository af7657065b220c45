"""Two administrators with copies of the directory change a cluster in a seeded order, and are interrupted.

HOSTS_SEED and HOSTS_STEPS choose another run.
"""
import json
import os
import random
import re
import shutil
import signal
import subprocess
from pathlib import Path

from harness.isolated import isolated_with_users
from harness.machines import PATIENT, Application, World, can_log_in, can_write_to_quorum, moldau, wait_healthy
from harness.timing import scaled

RETENTION_MS = 10 ** 12
# A broker takes each of these. The application's small batches still pass the first.
WRONG_SETTINGS = "message.max.bytes=1050", "listener.name.clients.sasl.enabled.mechanisms=SCRAM-SHA-256"
EDITS = "log.retention.bytes=99999999999", "log.cleaner.delete.retention.ms=999999999", "backup.retention.ms=999999999"
# Ends the command that calls it, before or after the call of that number.
FAILING_SSH = """#!/bin/sh
left=$(($(cat calls-left) - 1))
echo $left >calls-left
[ $left -gt 0 ] || { [ ! -e runs-last-call ] || ssh "$@"; kill -s KILL 0; }
exec ssh "$@"
"""


class Run:
    def __init__(self, seed):
        self.random, self.world = random.Random(seed), World()
        self.hosts = dict(enumerate(self.world.set_up(options=PATIENT), 1))
        self.application = Application()
        self.retention = dict.fromkeys(self.hosts, 0)   # it is only ever raised
        self.changes, self.next_address = 0, 10
        self.retired_keys, self.retired_logins, self.edits = [], [], []
        for directory in "ann", "bob":
            shutil.copytree("shop", directory)
        Path("failing-ssh").write_text(FAILING_SSH)
        Path("failing-ssh").chmod(0o755)

    def keep(self, path):
        return shutil.copy(path, f"retired-{len(self.retired_keys) + len(self.retired_logins)}")

    def use(self, directory):
        """Makes the profile again, with this directory's password."""
        moldau("profile", "delete", "shop", check=False)
        moldau("hosts", "update", directory)
        moldau("profile", "use", "shop")

    def pull(self, directory):
        """What no host has comes from the colleague."""
        moldau("hosts", "pull", directory, self.random.choice(list(self.hosts.values())).address)
        for name in "ca.key", "admin.properties":
            if not Path(directory, name).exists():
                shutil.copy(Path("safe", name), directory)

    def install(self, directory, numbers):
        """Returns False if a host refuses the archive as outdated."""
        for number in numbers:
            result = self.hosts[number].install(f"{directory}/host-{number}.tar", check=False)
            if re.search("lacks changes|is older than", result.stderr):
                return False
            assert result.returncode == 0, result
        return True

    def change(self, directory, *arguments):
        """Reaches some of the hosts, in any order."""
        numbers = self.random.sample(list(self.hosts), self.random.randint(1, len(self.hosts)))
        moldau("hosts", *arguments)
        if not self.install(directory, numbers):
            self.pull(directory)
            moldau("hosts", *arguments)
            assert self.install(directory, numbers)

    def update(self, directory):
        self.change(directory, "update", directory, "--set", self.raise_retention())

    def kill_installation(self, directory):
        self.pull(directory)
        moldau("hosts", "update", directory, "--set", self.raise_retention())
        number = self.random.choice(list(self.hosts))
        with open(f"{directory}/host-{number}.tar", "rb") as archive:
            self.hosts[number].run(f"timeout -s KILL {self.random.uniform(0.05, 0.8):.2f} moldau hosts install -",
                                   check=False, stdin=archive)

    def raise_retention(self):
        self.changes += 1
        return f"log.retention.ms={RETENTION_MS + self.changes}"

    def try_apply(self, directory, *options):
        """Does what the command says if the directory is outdated."""
        result = moldau("hosts", "apply", directory, *options, check=False)
        if re.search("lacks changes|current password", result.stderr):
            self.pull(directory)
            result = moldau("hosts", "apply", directory, *options, check=False)
        return result

    def apply(self, directory):
        setting = self.raise_retention()
        if self.random.random() < 0.5:
            self.pull(directory)
            self.interrupt(5 * len(self.hosts), "apply", directory, "--set", setting)
        result = self.try_apply(directory, "--set", setting)
        assert result.returncode == 0, result
        assert all(setting in host.file("/etc/moldau/broker.conf").read_text() for host in self.hosts.values())

    def apply_wrong_value(self, directory):
        setting = self.random.choice(WRONG_SETTINGS)
        result = self.try_apply(directory, "--set", setting, "--timeout", "15")
        assert result.returncode == 1 and re.search("lock the clients out|failed the .* check", result.stderr), result
        assert not any(setting in host.file("/etc/moldau/broker.conf").read_text() for host in self.hosts.values())

    def edit_on_hosts(self, _directory):
        """Each setting is edited once, so that nobody has a conflict to decide."""
        if len(self.edits) < len(EDITS):
            self.edits.append(EDITS[len(self.edits)])
            for host in self.hosts.values():
                host.edit(self.edits[-1])

    def interrupt(self, calls_max, *arguments):
        Path("calls-left").write_text(str(self.random.randint(1, calls_max)))
        Path("runs-last-call").unlink(missing_ok=True)
        if self.random.random() < 0.5:
            Path("runs-last-call").touch()
        result = subprocess.run(["moldau", "hosts", *arguments, "--ssh", "./failing-ssh root@%h"],
                                start_new_session=True, timeout=scaled(400), check=False)
        assert result.returncode == -signal.SIGKILL

    def renew(self, directory):
        self.change(directory, "renew", directory)

    def new_machine(self):
        self.next_address += 1
        machine = self.world.add(f"10.0.0.{self.next_address}")
        machine.unpack_bundle()
        return machine

    def add(self, directory):
        if len(self.hosts) > 3:
            return
        machine = self.new_machine()
        if "lacks changes" in moldau("hosts", "add", directory, machine.address, "--apply", check=False).stderr:
            self.pull(directory)
        moldau("hosts", "add", directory, machine.address, "--apply")
        self.hosts[4], self.retention[4] = machine, 0

    def replace(self, directory):
        number = self.random.choice(list(self.hosts))
        self.pull(directory)
        self.retired_keys.append(self.keep(self.hosts[number].file("/etc/moldau/host.pem")))
        self.hosts[number].power_off()
        self.hosts[number] = self.new_machine()
        moldau("hosts", "replace", directory, str(number), self.hosts[number].address)
        assert self.install(directory, [number, *self.hosts])

    def rotate(self, directory):
        keys = [host.file("/etc/moldau/host.pem").read_text() for host in self.hosts.values()]
        login = Path("safe/admin.properties").read_text()
        self.pull(directory)
        self.interrupt(22 * len(self.hosts), "rotate", directory)
        self.save_secrets(directory)
        if self.random.random() < 0.5:
            self.renew("bob" if directory == "ann" else "ann")
            self.pull(directory)
        moldau("hosts", "rotate", directory)
        self.save_secrets(directory)
        for secrets, text in (self.retired_keys, self.random.choice(keys)), (self.retired_logins, login):
            Path("secret").write_text(text)
            secrets.append(self.keep("secret"))

    def lose(self, directory):
        shutil.rmtree(directory)
        self.pull(directory)

    def save_secrets(self, directory):
        """The administrators share what the hosts do not have."""
        Path("safe").mkdir(exist_ok=True)
        for name in "ca.key", "admin.properties":
            shutil.copy(Path(directory, name), "safe")

    def check(self):
        for number, host in self.hosts.items():
            found = re.search(r"log.retention.ms=(\d+)", host.file("/etc/moldau/broker.conf").read_text())
            retention = int(found[1]) if found else 0
            assert retention >= self.retention[number], f"the retention of host {number} went back"
            self.retention[number] = retention
            assert all(edit in host.file("/etc/moldau/broker.conf").read_text() for edit in self.edits), number
        self.application.wait_for_progress()

    def finish(self):
        self.pull("ann")
        self.use("ann")
        wait_healthy(len(self.hosts))
        assert len(json.loads(Path("ann/cluster.json").read_text())["hosts"]) == len(self.hosts)
        assert can_write_to_quorum("ann/operator.pem", "ann") and can_log_in("ann/admin.properties", "ann")
        assert not [key for key in self.retired_keys if can_write_to_quorum(key, "ann")]
        assert not [login for login in self.retired_logins if can_log_in(login, "ann")]
        self.application.stop()
        self.application.settings["bootstrap.servers"] = self.hosts[1].address + ":9092"
        self.application.check_records()
        self.world.check_logs()


@isolated_with_users
def test_no_setting_goes_back_no_retired_secret_works_and_no_record_is_lost():
    run = Run(int(os.getenv("HOSTS_SEED", "1")))
    run.save_secrets("shop")
    steps = [run.add, run.replace, run.rotate, run.lose, run.apply, run.apply_wrong_value, run.edit_on_hosts]
    steps += run.random.choices([run.update, run.apply, run.renew, run.kill_installation, run.edit_on_hosts],
                                k=int(os.getenv("HOSTS_STEPS", "12")))
    run.random.shuffle(steps)
    for step in steps:
        directory = run.random.choice(["ann", "bob"])
        print(directory, step.__name__, flush=True)
        step(directory)
        run.check()
    run.finish()
