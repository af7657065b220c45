"""What an init system does with the daemons: the SysV scripts are run, the systemd units are checked."""
import grp
import os
import pwd
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import time
from pathlib import Path

import pytest

from harness.cluster import BUILD, children, free_port, preload, wait_for
from harness.procs import metadata
from harness.replicated import has_exited
from harness.timing import scaled
from harness.units import UNITS

HERE = os.path.dirname(os.path.abspath(__file__))
SOURCE = os.path.join(HERE, "..", "..", "..", "init")
INIT = os.path.join(BUILD, "init")


class Sysv:
    def __init__(self):
        self.dir = tempfile.mkdtemp(prefix="moldau-init-")
        self.run = tempfile.mkdtemp(prefix="moldau-init-", dir="/dev/shm")
        self.port, self.quorum_port = free_port(), free_port()
        self.me = pwd.getpwuid(os.getuid()).pw_name
        for d, conf in (("broker", f"node.id=1\nquorum.bootstrap=127.0.0.1:{self.quorum_port}\n"
                                   f"listeners=PLAINTEXT://127.0.0.1:{self.port}\nworkers=2\nrun.dir={self.run}/broker\n"
                                   f"log.dirs={self.dir}/broker\n"),
                        ("quorum", f"node.id=1\ndata.dir={self.dir}/quorum\nlisten=127.0.0.1:{self.quorum_port}\n")):
            with open(f"{self.dir}/{d}.conf", "w") as f:
                f.write(conf)
            with open(f"{self.dir}/{d}.default", "w") as f:
                f.write(f"DAEMON={os.path.abspath(BUILD)}/moldau-{d}\nCONF={self.dir}/{d}.conf\nRUNDIR={self.run}\n"
                        f"IDENTITY_DIR={self.dir}/identity\n"
                        f"DAEMON_USER={self.me}\nLOG={self.dir}/log/moldau-{d}.log\nSTART_SECONDS=60\nSTOP_SECONDS=60\n")

    def do(self, which, verb):
        r = subprocess.run(["sh", f"{INIT}/moldau-{which}.init", verb], capture_output=True, text=True,
                           timeout=scaled(150),
                           env=dict(os.environ, DEFAULTS=f"{self.dir}/{which}.default"))
        return r.returncode, r.stdout + r.stderr

    def pid(self, which):
        try:
            with open(f"{self.run}/moldau-{which}.pid") as f:
                return int(f.read())
        except (OSError, ValueError):
            return None

    def log(self, which):
        with open(f"{self.dir}/log/moldau-{which}.log", errors="replace") as f:
            return f.read()

    def set(self, line):
        with open(f"{self.dir}/broker.conf", "a") as f:
            f.write(line + "\n")

    def close(self):
        for which in ("broker", "quorum"):
            self.do(which, "stop")
        shutil.rmtree(self.dir)
        shutil.rmtree(self.run)


@pytest.fixture()
def sysv():
    if not shutil.which("start-stop-daemon"):
        pytest.skip("no start-stop-daemon here")
    s = Sysv()
    yield s
    s.close()


def test_a_start_that_waits_for_the_quorum_says_so(sysv):
    p = subprocess.Popen(["sh", f"{INIT}/moldau-broker.init", "start"], stdout=subprocess.PIPE, text=True,
                         env=dict(os.environ, DEFAULTS=f"{sysv.dir}/broker.default"))
    assert "waiting" in p.stdout.readline() and "no session with the quorum" in p.stdout.readline()
    assert sysv.do("quorum", "start")[0] == 0
    assert "serves" in p.communicate(timeout=scaled(60))[0] and p.returncode == 0


def test_a_daemon_that_is_killed_while_it_starts_is_started_again(sysv):
    p = subprocess.Popen(["sh", f"{INIT}/moldau-broker.init", "start"], stdout=subprocess.PIPE, text=True,
                         env=dict(os.environ, DEFAULTS=f"{sysv.dir}/broker.default"))
    assert "waiting" in p.stdout.readline()		# for the quorum, and it has no pid file
    with open(f"{sysv.run}/moldau-broker.keeper.pid") as f:
        keeper = int(f.read())
    with open(f"/proc/{keeper}/task/{keeper}/children") as f:
        os.kill(int(f.read()), signal.SIGKILL)
    assert sysv.do("quorum", "start")[0] == 0
    assert "serves" in p.communicate(timeout=scaled(60))[0] and p.returncode == 0
    old = sysv.pid("broker")
    shutil.rmtree(f"{sysv.run}/broker")			# it fails, with the next death of a process of it
    os.kill(next(p for p, cmd in children(old).items() if "--role worker" in cmd), signal.SIGKILL)
    wait_for("it is started again", lambda: sysv.pid("broker") not in (None, old) and metadata(sysv.port))


def test_a_node_starts_without_its_volume_only_after_an_explicit_step(sysv):
    for which in ("quorum", "broker"):
        assert sysv.do(which, "start")[0] == 0
    for which in ("broker", "quorum"):
        assert sysv.do(which, "stop")[0] == 0
        os.rename(f"{sysv.dir}/{which}", f"{sysv.dir}/{which}.volume")
        status, said = sysv.do(which, "start")
        assert status == 1 and "is empty, but this node has had data there: is its volume mounted?" in said, said
        assert not os.path.exists(f"{sysv.dir}/{which}")
    os.rename(f"{sysv.dir}/quorum.volume", f"{sysv.dir}/quorum")
    assert sysv.do("quorum", "start")[0] == 0
    os.unlink(re.search(r"delete (\S+) and start again", sysv.log("broker"))[1])
    assert sysv.do("broker", "start")[0] == 0
    assert sysv.do("broker", "stop")[0] == 0
    shutil.rmtree(f"{sysv.dir}/broker")
    os.rename(f"{sysv.dir}/broker.volume", f"{sysv.dir}/broker")
    status, said = sysv.do("broker", "start")
    assert status == 1 and "is not this node's previous directory" in said, said


KILLED = 'msg="the server is frozen and is killed"'


def start_watched(sysv):
    for which in ("quorum", "broker"):
        with open(f"{sysv.dir}/{which}.default", "a") as f:
            f.write("WATCHDOG_SECONDS=1\n")
        assert sysv.do(which, "start")[0] == 0


def watchdogs(pid):
    with open(f"/proc/{pid}/task/{pid}/children") as f:
        pids = f.read().split()
    names = subprocess.run(["ps", "-o", "pid=,comm=", *pids], capture_output=True, text=True, check=False).stdout
    return [int(line.split()[0]) for line in names.splitlines() if line.endswith(" moldau-watchdog")]


def test_a_frozen_server_is_killed_and_started_again(sysv):
    start_watched(sysv)
    first = watchdogs(sysv.pid("broker"))
    os.kill(sysv.pid("broker"), signal.SIGUSR2)     # the program is executed anew, and needs a new watchdog
    wait_for("the upgrade is over", lambda: "every process was replaced" in sysv.log("broker"), 60)
    assert len(first) == 1 and len(watchdogs(sysv.pid("broker"))) == 1 and watchdogs(sysv.pid("broker")) != first
    for which, stop in (("broker", os.killpg), ("broker", os.kill), ("quorum", os.killpg)):
        old = sysv.pid(which)
        frozen = [old, *children(old), *watchdogs(old)]
        stop(old, signal.SIGSTOP)
        wait_for(f"{which} is started again", lambda w=which, o=old: sysv.pid(w) not in (None, o), 60)
        assert all(map(has_exited, frozen))
        wait_for("clients are served", lambda: metadata(sysv.port))
    assert (sysv.log("broker").count(KILLED), sysv.log("quorum").count(KILLED)) == (2, 1)


def test_a_pause_of_everything_kills_nothing(sysv):
    start_watched(sysv)
    daemons = [sysv.pid("broker"), sysv.pid("quorum")]
    init_loops = [int(Path(f"{sysv.run}/moldau-{which}.keeper.pid").read_text()) for which in ("broker", "quorum")]
    for pid in init_loops + daemons:
        os.killpg(os.getpgid(pid), signal.SIGSTOP)
    time.sleep(8)       # longer than both limits
    for pid in init_loops + daemons:
        os.killpg(os.getpgid(pid), signal.SIGCONT)
    wait_for("clients are served", lambda: metadata(sysv.port))
    time.sleep(2)
    assert [sysv.pid("broker"), sysv.pid("quorum")] == daemons
    assert KILLED not in sysv.log("broker") + sysv.log("quorum") and "is replaced" not in sysv.log("broker")


def test_a_stuck_server_is_killed_but_not_one_that_starts_slowly(tmp_path):
    """The library holds the quorum node's main thread: before its loop runs, and later in the loop."""
    library = preload(tmp_path, r"""
        #define _GNU_SOURCE
        #include <dlfcn.h>
        #include <unistd.h>
        int listen(int fd, int n) { sleep(8); return ((int (*)(int, int))dlsym(RTLD_NEXT, "listen"))(fd, n); }
        int accept4(int fd, void *a, void *n, int flags) { for (;;) pause(); }""", "moldau-quorum")
    if not library:
        pytest.skip("no library can be preloaded here")
    port = free_port()
    with open(tmp_path / "log", "w") as log:
        node = subprocess.Popen([f"{BUILD}/moldau-quorum", "--data-dir", tmp_path / "data", "--listen",
                                 f"127.0.0.1:{port}", "--pid-file", tmp_path / "pid"], stderr=log,
                                env=dict(os.environ, LD_PRELOAD=library, MOLDAU_WATCHDOG_SECONDS="1"))
    try:
        wait_for("it serves", lambda: (tmp_path / "pid").exists() or node.poll() is not None, 60)
        time.sleep(2)       # for its first heartbeat
        assert node.poll() is None
        with socket.create_connection(("127.0.0.1", port)):
            assert node.wait(60) == -signal.SIGKILL
        assert "sends no heartbeats" in (tmp_path / "log").read_text()
    finally:
        node.kill()


def test_a_server_that_a_stalled_log_has_frozen_is_killed(tmp_path):
    """The node logs that it has read its certificate again, into a pipe that is full."""
    subprocess.run([f"{BUILD}/moldau", "quorum", "certs", tmp_path, "node", "q", "127.0.0.1"], check=True)
    reader, writer = os.pipe()
    node = subprocess.Popen([f"{BUILD}/moldau-quorum", "--data-dir", tmp_path / "data", "--listen",
                             f"127.0.0.1:{free_port()}", "--pid-file", tmp_path / "pid", "--tls-ca",
                             tmp_path / "ca.pem", "--tls-certificate", tmp_path / "q.pem", "--tls-key",
                             tmp_path / "q.key"], stderr=writer, env=dict(os.environ, MOLDAU_WATCHDOG_SECONDS="1"))
    filler = os.open(f"/proc/self/fd/{writer}", os.O_WRONLY | os.O_NONBLOCK)
    try:
        wait_for("it serves", (tmp_path / "pid").exists, 60)
        time.sleep(2)       # for its first heartbeat
        for size in 4096, 1:
            with pytest.raises(BlockingIOError):
                while True:
                    os.write(filler, b"\n" * size)
        node.send_signal(signal.SIGHUP)
        assert node.wait(60) == -signal.SIGKILL
    finally:
        node.kill()
        for fd in reader, writer, filler:
            os.close(fd)


def test_sysv_scripts(sysv):
    for which in ("quorum", "broker"):
        assert sysv.do(which, "status")[0] == 3
        rc, out = sysv.do(which, "start")
        assert rc == 0 and "serves" in out, out
        assert sysv.do(which, "status")[0] == 0
        rc, out = sysv.do(which, "start")
        assert rc == 0 and "runs already" in out
    assert metadata(sysv.port), "start returned before clients were served"

    for which in ("broker", "quorum"):		# killed: started again, as systemd does
        old = sysv.pid(which)
        os.kill(old, signal.SIGKILL)
        wait_for(which + " is started again", lambda: sysv.pid(which) not in (None, old) and
                 sysv.do(which, "status")[0] == 0, 60)
    wait_for("clients are served", lambda: metadata(sysv.port))

    pid = sysv.pid("broker")
    sysv.set("log.retention.hours=1")
    assert sysv.do("broker", "reload")[0] == 0
    wait_for("it was reloaded", lambda: "the settings were read again" in sysv.log("broker"))
    os.rename(f"{sysv.dir}/log/moldau-broker.log", f"{sysv.dir}/log/moldau-broker.log.1")
    os.kill(pid, signal.SIGUSR1)
    wait_for("a new log", lambda: os.path.exists(f"{sysv.dir}/log/moldau-broker.log"))
    os.rename(f"{sysv.dir}/log/moldau-quorum.log", f"{sysv.dir}/log/moldau-quorum.log.1")
    os.kill(sysv.pid("quorum"), signal.SIGUSR1)
    wait_for("a new log", lambda: os.path.exists(f"{sysv.dir}/log/moldau-quorum.log"))

    sysv.set("log.retention.hour=1")		# a wrong file stops nothing
    for verb in ("reload", "restart", "try-restart"):
        rc, out = sysv.do("broker", verb)
        assert rc == 6 and "the settings" in out and "did you mean log.retention.hours?" in out, (verb, rc, out)
    assert sysv.pid("broker") == pid and metadata(sysv.port)
    with open(f"{sysv.dir}/broker.conf") as f:
        text = f.read().replace("log.retention.hour=1\n", "")
    with open(f"{sysv.dir}/broker.conf", "w") as f:
        f.write(text)
    rc, out = sysv.do("broker", "restart")
    assert rc == 0 and sysv.pid("broker") != pid, out
    assert "everything is on the disk" in sysv.log("broker")

    assert sysv.do("broker", "stop")[0] == 0
    assert sysv.do("broker", "status")[0] == 3 and not metadata(sysv.port)
    assert sysv.do("broker", "stop")[0] == 0, "stop of what is stopped is fine"
    assert sysv.do("broker", "try-restart")[0] == 0 and sysv.do("broker", "status")[0] == 3
    assert sysv.do("broker", "reload")[0] == 7
    with socket.socket() as s:			# cannot start: start says so at once
        s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        s.bind(("127.0.0.1", sysv.port))
        s.listen()
        start = time.monotonic()
        rc, out = sysv.do("broker", "start")
        assert rc == 1 and "could not be started" in out and "in use by another program" in out, out
        assert time.monotonic() - start < 30
    assert sysv.do("broker", "status")[0] == 3
    assert sysv.do("broker", "dance")[0] == 2
    assert sysv.do("quorum", "stop")[0] == 0


@pytest.fixture()
def units(tmp_path):
    if not shutil.which("systemd-analyze"):
        pytest.skip("no systemd-analyze here: the units were not verified")
    for name in UNITS:
        with open(f"{INIT}/{name}") as f:
            text = f.read()
        text = re.sub(r"(?m)(?<==)\S*/sbin/", os.path.abspath(BUILD) + "/", text)	# where the programs are here
        (tmp_path / name).write_text(text)
    shutil.copy(f"{SOURCE}/moldau.target", tmp_path)
    return tmp_path


def test_systemd_units(units):
    files = [str(units / n) for n in (*UNITS, "moldau.target")]
    r = subprocess.run(["systemd-analyze", "verify", "--man=no", "--recursive-errors=no", *files], capture_output=True,
                       text=True, timeout=scaled(60))
    ours = [x for x in (r.stdout + r.stderr).splitlines() if "moldau" in x and "User" not in x]
    assert r.returncode == 0 and not ours, r.stdout + r.stderr
    for f in files[:-1]:
        r = subprocess.run(["systemd-analyze", "security", "--offline=true", "--threshold=20", "--no-pager", f],
                           capture_output=True, text=True, timeout=scaled(60))
        last = [x for x in r.stdout.splitlines() if "Overall exposure level" in x]
        print(os.path.basename(f), *last)
        assert r.returncode == 0, r.stdout[-1500:] + r.stderr


def test_systemd_unit_says_what_the_daemon_needs():
    text = open(f"{INIT}/moldau-broker.service").read()
    for line in ("Type=notify", "ExecReload=/bin/kill -HUP $MAINPID", "KillMode=mixed", "RuntimeDirectoryPreserve=yes",
                 "Restart=on-failure", "RestartPreventExitStatus=2 3", "OOMPolicy=continue",
                 "Wants=network-online.target"):
        assert line in text.splitlines(), line


def test_after_a_rotation_both_daemons_are_told(tmp_path):
    """Under systemd there is no pid file. A stand-in for systemctl writes down whom it was to tell."""
    with open(os.path.join(SOURCE, "moldau.logrotate")) as f:
        script = f.read().split("postrotate\n")[1].split("endscript")[0].replace("/run/", f"{tmp_path}/run/")
    os.makedirs(tmp_path / "run/systemd/system")
    (tmp_path / "systemctl").write_text(f'#!/bin/sh\necho "$@" >>{tmp_path}/told\n')
    (tmp_path / "systemctl").chmod(0o755)
    subprocess.run(["sh", "-c", script], env=dict(os.environ, PATH=f"{tmp_path}:{os.environ['PATH']}"), check=True)
    told = (tmp_path / "told").read_text()
    assert "USR1" in told and "moldau-broker.service" in told and "moldau-quorum.service" in told, told


def test_logrotate_file(tmp_path):
    """logrotate does not read past an unknown user, so the test's own user stands in for the package's."""
    if not shutil.which("logrotate"):
        pytest.skip("no logrotate here")
    su = f"su {pwd.getpwuid(os.geteuid()).pw_name} {grp.getgrgid(os.getegid()).gr_name}"
    config = tmp_path / "moldau"
    with open(os.path.join(SOURCE, "moldau.logrotate")) as f:
        config.write_text(re.sub(r"su moldau \w+", su, f.read()).replace("/var/", f"{tmp_path}/var/"))
    config.chmod(0o644)
    r = subprocess.run(["logrotate", "--debug", "--state", "/dev/null", config],
                       capture_output=True, text=True, timeout=scaled(30))
    assert r.returncode == 0 and "error:" not in r.stderr and "Handling 2 logs" in r.stderr, r.stderr


def test_an_install_below_a_folder_with_a_blank_in_its_name(tmp_path):
    """An uninstall removes what the install put there but for the settings, and nothing of others."""
    root, other = tmp_path / "a root", tmp_path / "a"
    other.write_text("of somebody else")

    def make(target):
        r = subprocess.run(["make", "-s", "-C", BUILD, target, f"DESTDIR={root}"], capture_output=True, text=True,
                           timeout=scaled(60))
        assert r.returncode == 0, r.stderr
        return {f for _, _, files in os.walk(root) for f in files}

    assert {"moldau-broker.service", "moldau.target", "quorum.conf"} < make("install-data-local")
    assert make("uninstall-local") == {"broker.conf", "channel.conf", "control.conf", "quorum.conf"} and other.exists()
