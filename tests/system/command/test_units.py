"""Every systemd unit in init/, with the settings that are shipped for it, under the restrictions that it declares."""

import ctypes
import ctypes.util
import errno
import functools
import os
import re
import shlex
import shutil
import signal
import socket
import subprocess
from pathlib import Path

import pytest

from harness.cluster import BUILD
from harness.isolated import isolated, sh
from harness.timing import scaled
from harness.units import SOURCE, UNITS

KILL_PROCESS, ERRNO, ALLOW = 0x80000000, 0x00050000, 0x7FFF0000


def directives(unit, name):
    return re.findall(rf"(?m)^{name}=(.*)$", Path(BUILD, "init", unit).read_text())


@functools.cache
def system_calls(name):
    """The calls that a word of SystemCallFilter= stands for."""
    if name[0] != "@":
        return {name}
    out = subprocess.check_output(["systemd-analyze", "syscall-filter", "--no-pager", name], text=True,
                                  timeout=scaled(30))
    names = [line.strip() for line in out.splitlines()[1:]]
    return {call for n in names if n and n[0] != "#" for call in system_calls(n)}


def seccomp_loader(unit):
    """A function that installs the unit's filter, as systemd.exec(5) describes it."""
    lines = directives(unit, "SystemCallFilter")
    if not lines:
        return None
    allowed = set(system_calls("@default"))
    for line in lines:
        named = {call for word in line.lstrip("~").split() for call in system_calls(word)}
        allowed = allowed - named if line[0] == "~" else allowed | named
    error = directives(unit, "SystemCallErrorNumber")
    lib = ctypes.CDLL(ctypes.util.find_library("seccomp"))
    lib.seccomp_init.restype = ctypes.c_void_p
    action = ERRNO | getattr(errno, error[-1]) if error else KILL_PROCESS
    rules = ctypes.c_void_p(lib.seccomp_init(ctypes.c_uint32(action)))
    for call in allowed:
        number = lib.seccomp_syscall_resolve_name(call.encode())
        assert number < 0 or lib.seccomp_rule_add(rules, ctypes.c_uint32(ALLOW), number, 0) == 0, call

    def load():
        if lib.seccomp_load(rules) != 0:
            os._exit(99)

    return load


def command_of(unit):
    """ExecStart=, with the program of the build and the settings file of the source tree."""
    program, *args = shlex.split(directives(unit, "ExecStart")[0])
    return [f"{BUILD}/{Path(program).name}", *(str(SOURCE / Path(a).name) if a.endswith(".conf") else a for a in args)]


def start(unit):
    for directive, parent in (("StateDirectory", "/var/lib"), ("RuntimeDirectory", "/run")):
        for name in " ".join(directives(unit, directive)).split():
            os.makedirs(f"{parent}/{name}", exist_ok=True)
    notify = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    Path(f"/run/{unit}.notify").unlink(missing_ok=True)
    notify.bind(f"/run/{unit}.notify")
    notify.settimeout(60)
    watchdog = dict(line.split("=") for line in directives(unit, "Environment") if "WATCHDOG" in line)
    with open(f"{unit}.log", "wb") as log:
        daemon = subprocess.Popen(
            command_of(unit),
            stderr=log,
            start_new_session=True,
            preexec_fn=seccomp_loader(unit),  # noqa: PLW1509
            env=dict(os.environ, NOTIFY_SOCKET=notify.getsockname(), INVOCATION_ID="1", **watchdog),
        )
    return daemon, notify


def moldau(*args, **more):
    return subprocess.check_output(
        [f"{BUILD}/moldau", *args, "--bootstrap", "127.0.0.1:9092"], text=True, timeout=scaled(60), **more
    )


@pytest.mark.skipif(not shutil.which("systemd-analyze"), reason="systemd is not installed")
@isolated
def test_all_units_work_under_their_own_system_call_filters():
    os.mkdir("state")
    sh("mount --bind state /var/lib", "mount -t tmpfs tmpfs /run")
    running = {unit: start(unit) for unit in UNITS}
    try:
        for unit, (_, notify) in running.items():
            while directives(unit, "Type") == ["notify"] and b"READY=1" not in notify.recv(4096):
                continue
        records = "".join(f"{i} {'x' * 1000}\n" for i in range(200))
        moldau("topics", "create", "t")
        moldau("produce", "t", input=records)
        assert moldau("consume", "t", "--from-beginning", "--count", "200") == records
        assert moldau("consume", "t", "--from-beginning", "--count", "200", "--group", "g") == records
        for unit in sorted(UNITS, key=lambda name: "quorum" in name):
            daemon = running[unit][0]
            assert daemon.poll() is None, unit
            daemon.terminate()
            assert daemon.wait(60) == 0, unit
            assert not re.search(r"is replaced|not implemented", Path(f"{unit}.log").read_text()), unit
        # systemd starts a unit again whose main process was killed.
        frozen = [start(unit) for unit in UNITS if "broker" in unit or "quorum" in unit]
        for _, notify in frozen:
            while b"READY=1" not in notify.recv(4096):
                continue
        for daemon, _ in frozen:
            os.killpg(daemon.pid, signal.SIGSTOP)
        assert [daemon.wait(60) for daemon, _ in frozen] == [-signal.SIGKILL] * 2
    finally:
        sh("tail -n 20 *.log")


@pytest.mark.parametrize("unit", UNITS)
def test_a_unit_keeps_data_wherever_it_is_and_never_gives_up(unit):
    assert directives(unit, "PrivateTmp") in ([], ["no"]), "it would delete a data directory under /tmp"
    assert directives(unit, "ProtectSystem") != ["strict"], "other data disks would be read-only"
    assert directives(unit, "StartLimitIntervalSec") == ["0"], "a slow network would exhaust the start limit"
    assert not directives(unit, "ExecStartPre"), "RestartPreventExitStatus= does not apply to it"
    assert "2" in directives(unit, "RestartPreventExitStatus")[0].split()
    assert (
        subprocess.run([*command_of(unit), "--no-such-option"], capture_output=True,
                       timeout=scaled(30), check=False).returncode
        == 2
    )


@isolated
def test_a_restriction_that_was_added_to_a_unit_is_named():
    private = "systemd-private-0123-moldau-broker.service-AbCdEf/tmp"
    sh(f"mkdir -p {private} private readonly", f"mount --bind {private} private", "mount -t tmpfs -o ro tmpfs readonly")
    for path, hint in (
        (os.path.abspath("private/data"), "PrivateTmp=no"),
        (os.path.abspath("readonly/data"), "ReadWritePaths=" + os.path.abspath("readonly/data")),
    ):
        for command in (
            [f"{BUILD}/moldau-broker", "--set", "node.id=1", "--set", f"log.dirs={path}"],
            [f"{BUILD}/moldau-quorum", "--listen", "127.0.0.1:9093", "--data-dir", path],
        ):
            r = subprocess.run(
                command,
                env=dict(os.environ, INVOCATION_ID="1"),
                capture_output=True,
                text=True,
                timeout=scaled(30),
                check=False,
            )
            assert r.returncode == 1 and hint in r.stderr and not os.path.exists(path), r.stderr
