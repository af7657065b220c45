"""A cluster under `moldau dev` for tests: start, processes by role, stop, and the checks every system test ends with."""
import fcntl
import os
import random
import re
import select
import shutil
import signal
import socket
import subprocess
import tempfile
import time

from harness.observe import observe
from harness.polling import sharing_connections
from harness.timing import BROKER_TIMEOUT_OPTIONS, scaled

BUILD = os.environ.get("MOLDAU_BUILD", "build")
os.environ["MOLDAU_PROFILES"] = os.devnull  # not those of whoever runs the tests

# A shell has what it runs in the background ignore SIGINT, and so would all that is started from here.
signal.signal(signal.SIGINT, signal.default_int_handler)


given = set()
# Byte N of this file is locked by the test process that was given port N, until that process ends.
port_locks = os.open(os.path.join(tempfile.gettempdir(), f"moldau-ports-{os.getuid()}.lock"),
                     os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW, 0o600)


def free_port():
    """A port that nobody has: below those that the kernel gives to connections, which could take it meanwhile."""
    while True:
        port = random.randrange(10000, 32000)
        with socket.socket() as s:
            try:
                s.bind(("127.0.0.1", port))
                fcntl.lockf(port_locks, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, port)
            except OSError:
                continue
        if port not in given:
            given.add(port)
            return port


def children(pid):
    """All living descendants of pid: {pid: command line}; but for one that was forked and executes nothing yet."""
    parent, cmd = {}, {}
    for d in os.listdir("/proc"):
        if not d.isdigit():
            continue
        try:
            with open(f"/proc/{d}/stat") as f:
                st = f.read()
            with open(f"/proc/{d}/cmdline", "rb") as f:
                cmd[int(d)] = f.read().replace(b"\0", b" ").decode(errors="replace").strip()
        except OSError:
            continue
        rest = st[st.rindex(")") + 2:].split()
        if rest[0] != "Z":
            parent[int(d)] = int(rest[1])
    found, todo = {}, [pid]
    while todo:
        p = todo.pop()
        for c, pp in parent.items():
            if pp == p and c not in found and not ("moldau-broker" in cmd[c] and cmd[c] == cmd.get(p)):
                found[c] = cmd.get(c, "")
                todo.append(c)
    return found


def open_files(pid):
    """Paths of the files that a process has open."""
    out = []
    try:
        for fd in os.listdir(f"/proc/{pid}/fd"):
            try:
                out.append(os.readlink(f"/proc/{pid}/fd/{fd}"))
            except OSError:
                pass
    except OSError:
        pass
    return out


@sharing_connections()
def wait_for(what, check, seconds=30.0):
    """Polls check() until it is true; the value. A failure shows what the last poll saw."""
    began, seconds = time.monotonic(), scaled(seconds)
    while True:
        waited = time.monotonic() - began
        v, seen = observe(check) if waited > seconds else (check(), None)
        if v:
            return v
        if waited > seconds:
            raise AssertionError(f"not within {seconds} s: {what}\n{seen}")
        # Many checks start a program or log in over TLS. At a fixed short pause, each long wait would take half a core.
        time.sleep(min(max(0.02, waited / 8), 0.2))


def preload(folder, source, program):
    """A library for the program's LD_PRELOAD; None: no C compiler, or a sanitizer wants to be the first."""
    lib = os.path.join(folder, "preload.so")
    with open(os.path.join(BUILD, program), "rb") as f:
        if b"__asan_init" in f.read() or not shutil.which("cc"):
            return None
    r = subprocess.run(["cc", "-shared", "-fPIC", "-o", lib, "-xc", "-"], input=source, text=True, check=False)
    return lib if r.returncode == 0 else None


class Late(AssertionError):
    """A timer of the product expired before the test could look, so the run proves nothing. conftest.py repeats it.
    Raise it when all processes of the test have ended, or belong to a fixture."""


def loop_seconds(pid):
    """The processor time of a process's event loop. Unlike the time of day, it does not depend on the machine's load."""
    with open(f"/proc/{pid}/task/{pid}/stat") as f:
        return sum(map(int, f.read().rsplit(") ", 1)[1].split()[11:13])) / os.sysconf("SC_CLK_TCK")


class Cluster:
    def __init__(self, *args, workers=2, folder="data"):
        self.dir = tempfile.mkdtemp(prefix="moldau-test-")
        self.port = free_port()
        self.args = list(args)
        self.data = os.path.join(self.dir, folder)
        self.workers = workers
        self.kills = {}
        self.proc = None

    @property
    def bootstrap(self):
        return f"127.0.0.1:{self.port}"

    def start(self, seconds=30.0):
        self.log = open(os.path.join(self.dir, "log"), "ab")
        before = self.log.tell()
        self.proc = subprocess.Popen(
            [os.path.join(BUILD, "moldau"), "dev", "--dir", self.data,
             "--port", str(self.port), "--workers", str(self.workers)] + BROKER_TIMEOUT_OPTIONS + self.args,
            stdout=subprocess.PIPE, stderr=self.log)
        end = time.monotonic() + scaled(seconds)
        line = b""
        while b"ready 127.0.0.1:%d\n" % self.port not in line:
            left = end - time.monotonic()
            assert left > 0 and self.proc.poll() is None, "not ready:\n" + self.tail()
            if select.select([self.proc.stdout], [], [], left)[0]:
                got = os.read(self.proc.stdout.fileno(), 4096)
                assert got, "moldau dev ended:\n" + self.tail()
                line += got

        def all_serve():	# the first answer needs one worker only
            with open(self.log.name, errors="replace") as f:
                f.seek(before)
                return 'role=supervisor msg="serving"' in f.read()
        wait_for("every process serves", all_serve)
        return self

    def tail(self, n=40):
        with open(os.path.join(self.dir, "log"), errors="replace") as f:
            return "".join(f.readlines()[-n:])

    def roles(self):
        """{role: [pid]} of the living processes; supervisor and quorum among them, the one that waits for a role not."""
        out = {}
        for pid, cmd in children(self.proc.pid).items():
            m = re.search(r"--role (\w+)", cmd)
            role = m.group(1) if m else "quorum" if "moldau-quorum" in cmd else "supervisor" if "moldau-broker" in cmd else "?"
            if role != "waiting":
                out.setdefault(role, []).append(pid)
        return out

    def kill9(self, role, index=0):
        # who was killed before may be dying still, and would be counted twice
        wait_for(role + " is replaced", lambda: self.restarts().get(role, 0) == self.kills.get(role, 0))
        pid = sorted(self.roles()[role])[index]
        os.kill(pid, signal.SIGKILL)
        self.kills[role] = self.kills.get(role, 0) + 1
        return pid

    def restarts(self):
        """How often the supervisors replaced a process, by role, as they logged it."""
        out = {}
        with open(os.path.join(self.dir, "log"), errors="replace") as f:
            for line in f:
                m = re.search(r'msg="a process ended and is replaced" detail="(\w+)-', line)
                if m:
                    out[m.group(1)] = out.get(m.group(1), 0) + 1
        return out

    def moldau(self, *args, stdin=None, check=True):
        r = subprocess.run([os.path.join(BUILD, "moldau"), *args, "--bootstrap", self.bootstrap], input=stdin,
                           capture_output=True, text=True, timeout=scaled(60))
        assert not check or r.returncode == 0, (args, r.stdout, r.stderr, self.tail())
        return r

    def stop(self):
        if self.proc and self.proc.poll() is None:
            self.proc.send_signal(signal.SIGTERM)
            try:
                status = self.proc.wait(scaled(40))
            except subprocess.TimeoutExpired:
                self.proc.kill()
                raise AssertionError("TERM did not end the cluster:\n" + self.tail())
            assert status == 0, f"status {status}:\n" + self.tail()

    def finish(self):
        """The end of every system test: clean stop, restarts equal kills, no core, no sanitizer report."""
        self.stop()
        with open(os.path.join(self.dir, "log"), errors="replace") as f:
            text = f.read()
        for bad in ("AddressSanitizer", "runtime error:", "must:", "ThreadSanitizer"):
            assert bad not in text, self.tail(80)
        got = self.restarts()
        for role in ("worker", "agent", "groups", "storage", "tier", "mirror", "supervisor", "quorum"):
            assert got.get(role, 0) == self.kills.get(role, 0), (role, got, self.kills, self.tail(80))
        for root, _, files in os.walk(self.dir):
            for f in files:
                assert not re.fullmatch(r"core(\.\d+)?", f), os.path.join(root, f)
        shutil.rmtree(self.dir, ignore_errors=True)


def run(*cmd, stdin=None, seconds=60):
    r = subprocess.run(cmd, input=stdin, capture_output=True, text=True, timeout=scaled(seconds))
    assert r.returncode == 0, (cmd, r.stdout[-2000:], r.stderr[-2000:])
    return r.stdout
