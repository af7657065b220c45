"""What one ZooKeeper client may cost the others: time of the loop, memory, descriptors. Each was an attack that worked."""
import contextlib
import os
import resource
import select
import socket
import struct
import threading
import time
import urllib.request

import pytest

from harness.cluster import Late, free_port, loop_seconds, wait_for
from harness.timing import scaled
from harness.zkwire import Wire
from harness.zookeeper import Server, exchanges as x

CREATE, SET, CHILDREN, CHECK, MULTI, MULTI_READ, AUTH, ADD_WATCH, EXISTS, PING = 1, 5, 8, 13, 14, 22, 100, 106, 3, 11
DELETE, GET, SET_WATCHES, COUNT_ALL, EPHEMERALS = 2, 4, 101, 104, 103
OPEN = x.i4(1) + x.i4(31) + x.s4("world") + x.s4("anyone")
PATIENCE_S = 1.2                        # beyond it followers elect another leader; under a sanitizer everything is slower


def acl(n):
    """n rights of others before one that everybody has."""
    return x.i4(n) + b"".join(x.i4(31) + x.s4("digest") + x.s4(f"v{i}:xxxxx") for i in range(n - 1)) + OPEN[4:]


def create(path, rights=OPEN):
    return x.s4(path) + x.buf(b"") + rights + x.i4(0)


def multi(ops):
    return b"".join(struct.pack(">i?i", op, False, -1) + body for op, body in ops) + struct.pack(">i?i", -1, True, -1)


class Client(Wire):
    def __init__(self, server):
        super().__init__("127.0.0.1", server.port, 0, bytes(16), 30000, answer=120)

    def send(self, op, body, xid=1):
        self.s.sendall(x.buf(x.i4(xid) + x.i4(op) + body))

    def ask(self, op, body, xid=1):
        """The code of the answer; None: the connection was closed."""
        self.send(op, body, xid)
        f = self.frame()
        return None if f is None else struct.unpack_from(">i", f, 12)[0]


class Honest(threading.Thread):
    """Pings all the time; longest: the most processor time that the server's loop spent while a ping waited."""

    def __init__(self, server):
        super().__init__(daemon=True)
        self.c, self.pid, self.longest, self.going = Client(server), server.proc.pid, 0, True
        self.start()

    def run(self):
        while self.going:
            self.c.send(PING, b"", -2)
            before = loop_seconds(self.pid)
            assert struct.unpack_from(">i", self.c.frame(), 12)[0] == 0
            self.longest = max(self.longest, loop_seconds(self.pid) - before)
            time.sleep(.005)

    def stop(self):
        self.going = False
        self.join()
        return self.longest


@pytest.fixture
def server(request):
    s = Server("--zookeeper-words", "*", *getattr(request, "param", ()), "--metrics", f"127.0.0.1:{free_port()}")
    yield s
    s.finish()


def test_no_request_holds_the_loop(server):
    c = Client(server)
    c.ask(CREATE, create("/a"))
    for i in range(0, 20000, 1000):
        assert c.ask(MULTI, multi([(CREATE, create(f"/a/{i + j}")) for j in range(1000)])) == 0
    assert c.ask(CREATE, create("/guarded", acl(1024))) == 0
    honest = Honest(server)
    # An answer that is too long is not made to its end.
    assert Client(server).ask(MULTI_READ, multi([(CHILDREN, x.s4("/a") + b"\0")] * 10000)) is None
    # Many requests that each take a while leave time for the others.
    c = Client(server)
    c.s.sendall(x.buf(x.i4(1) + x.i4(CHILDREN) + x.s4("/a") + b"\0") * 400)
    for _ in range(400):
        assert c.frame() is not None
    # Rights are judged once a list, not once an op.
    assert c.ask(MULTI, multi([(CHECK, x.s4("/guarded") + x.i4(-1))] * 30000)) == 0
    assert honest.stop() < PATIENCE_S


def test_many_steps_on_one_node_keep_its_value_once(server):
    c = Client(server)
    steps = [(SET, x.s4("/") + x.buf(bytes(n)) + x.i4(-1)) for n in [0] * 2000 + [500000]]
    assert c.ask(MULTI, multi(steps)) == 0
    with open(f"/proc/{server.proc.pid}/status") as f:
        assert next(int(line.split()[1]) for line in f if line.startswith("VmHWM")) < 300000    # KiB; it was a gigabyte


def test_rot_in_a_segment_that_the_snapshot_has_costs_nothing(server):
    """rlog.h K3"""
    c = Client(server)
    for _ in range(19):
        assert c.ask(SET, x.s4("/") + x.buf(bytes(1000000)) + x.i4(-1)) == 0
    server.snapshot()
    assert c.ask(CREATE, create("/late")) == 0
    server.kill()
    with open(f"{server.dir}/data/log-{1:020}", "r+b") as f:
        f.seek(5000)
        f.write(b"!")
    server.start()
    assert Client(server).ask(EXISTS, x.s4("/late") + b"\0") == 0


def test_a_small_request_makes_no_huge_entry(server):
    c = Client(server)
    assert c.ask(AUTH, x.i4(0) + x.s4("digest") + x.buf(b"u" * 16000 + b":p"), -4) == 0
    assert c.ask(CREATE, create("/a", x.i4(700) + b"".join(x.i4(i) + x.s4("auth") + x.s4("") for i in range(700)))) == -114


@pytest.mark.parametrize("server", [("--zookeeper-enforce-quota", "true")], indirect=True)
def test_long_texts_are_not_read_for_each_op(server):
    c, quota = Client(server), "/zookeeper/quota/q"
    assert c.ask(CREATE, create("/i", x.i4(1) + x.i4(31) + x.s4("ip") + x.s4("0" * 1000000 + "1.1.1.1"))) == 0
    for path in "/q", quota, quota + "/zookeeper_limits", quota + "/zookeeper_stats":
        assert c.ask(CREATE, create(path)) == 0
    assert c.ask(SET, x.s4(quota + "/zookeeper_limits") + x.buf(b"a," * 500000) + x.i4(-1)) == 0
    honest = Honest(server)
    assert c.ask(MULTI_READ, multi([(GET, x.s4("/i") + b"\0")] * 4000)) == 0
    assert c.ask(MULTI, multi([(SET, x.s4("/q") + x.buf(b"") + x.i4(-1))] * 1000)) == 0
    assert honest.stop() < PATIENCE_S


def test_large_writes_of_many_take_turns(server):
    crowd, honest = [Client(server) for _ in range(50)], Honest(server)
    large = multi([(SET, x.s4("/") + x.buf(b"") + x.i4(-1))] * 20000)
    seen = []

    def write(c):
        c.s.sendall(b"".join(x.buf(x.i4(i) + x.i4(MULTI) + large) for i in range(3)))
        seen.append([struct.unpack_from(">i", c.frame())[0] for _ in range(3)])

    started = loop_seconds(server.proc.pid)
    writers = [threading.Thread(target=write, daemon=True, args=(c,)) for c in crowd]
    for w in writers:
        w.start()
    for w in writers:
        w.join()
    assert seen == [[0, 1, 2]] * len(crowd)
    assert honest.stop() < max((loop_seconds(server.proc.pid) - started) / 5, .5)


def test_a_read_that_has_to_wait_sees_no_later_write(server):
    """Its answer waits for the client to read, or for time, and so do the writes behind it (Z1)."""
    c = Client(server)
    assert c.ask(CREATE, create("/k")) == c.ask(CREATE, x.s4("/big") + x.buf(bytes(100000)) + OPEN + x.i4(0)) == 0
    rounds = [(SET, x.s4("/k") + x.buf(b"") + x.i4(-1)), (GET, x.s4("/big") + b"\0"), (CHILDREN, x.s4("/") + b"\0"),
              (GET, x.s4("/k") + b"\0")]
    for reads in rounds, [rounds[0], rounds[1], rounds[3]]:
        c.s.sendall(b"".join(x.buf(x.i4(1) + x.i4(op) + body) for op, body in reads) * 300)
        seen = []
        for _ in range(300):
            answers = [c.frame() for _ in reads]
            seen.append(struct.unpack_from(">i", answers[-1], 16 + 4 + 32)[0])
        assert seen == list(range(seen[0], seen[0] + 300))


def test_quotas_and_counts_do_not_walk_the_tree(server):
    c = Client(server)
    c.ask(CREATE, create("/a"))
    for top in "/a", "/zookeeper/quota":
        for i in range(0, 50000, 5000):
            assert c.ask(MULTI, multi([(CREATE, create(f"{top}/n{i + j}")) for j in range(5000)])) == 0
    assert c.ask(CREATE, create("/zookeeper/quota/a")) == 0
    honest, stats = Honest(server), "/zookeeper/quota/a/zookeeper_stats"
    # A new zookeeper_stats says what is there; every write looks for the quota that binds it.
    assert c.ask(MULTI, multi([(CREATE, create(stats)), (DELETE, x.s4(stats) + x.i4(-1))] * 3000)) == 0
    assert c.ask(MULTI, multi([(SET, x.s4("/a") + x.buf(b"") + x.i4(-1))] * 10000)) == 0
    c.s.sendall(x.buf(x.i4(1) + x.i4(COUNT_ALL) + x.s4("/")) * 3000)
    for _ in range(3000):
        assert struct.unpack_from(">i", c.frame(), 16)[0] > 100000
    assert honest.stop() < PATIENCE_S


def test_long_lists_of_rights_cost_little(server):
    ids = [x.i4(0) + x.s4("digest") + x.buf(b"u%d-" % i + b"x" * 400 + b":p") for i in range(30)]
    c, watching = Client(server), [Client(server) for _ in range(8)]
    assert all(k.ask(AUTH, one, -4) == 0 for one in ids for k in [c, *watching])
    # "auth" stands for all of them: 16 KB would make 16 MB.
    auth = x.i4(1024) + b"".join(x.i4(i + 1) + x.s4("auth") + x.s4("") for i in range(1024))
    assert c.ask(CREATE, create("/x", auth)) == -114
    assert c.ask(CREATE, create("/a", acl(1024))) == 0
    for k in watching:
        assert k.ask(ADD_WATCH, x.s4("/a") + x.i4(0)) == 0
    honest = Honest(server)
    assert c.ask(MULTI, multi([(SET, x.s4("/a") + x.buf(b"") + x.i4(-1))] * 20000)) == 0
    assert honest.stop() < PATIENCE_S


def test_ids_of_a_connection_are_limited(server):
    c = Client(server)
    codes = [c.ask(AUTH, x.i4(0) + x.s4("digest") + x.buf(b"u%d:p" % i), -4) for i in range(32)]
    assert codes == [0] * 31 + [-115]    # its address is the first one


def test_what_nobody_reads_is_limited(server):
    def watches():
        return int(server.word("wchs").split("Total watches:")[1])
    c = Client(server)
    assert c.ask(EXISTS, x.s4("/" + "x" * 5000) + b"\1") == -101
    assert watches() == 0                # nothing can be made there
    c.ask(CREATE, create("/a"))
    assert c.ask(ADD_WATCH, x.s4("/") + x.i4(1)) == 0
    other, sets = Client(server), multi([(SET, x.s4("/a") + x.buf(b"") + x.i4(-1))] * 20000)
    for _ in range(36):
        assert other.ask(MULTI, sets) == 0
    wait_for("the client that reads no events to be cut off", lambda: watches() == 0)


def memory_mb(pid):
    with open(f"/proc/{pid}/status") as f:
        return next(int(line.split()[1]) for line in f if line.startswith("VmRSS:")) / 1024


def test_answers_that_nobody_reads_are_not_made(server):
    """Also not those that have waited behind a write or a sync."""
    c, other = Client(server), Client(server)
    size = 900000
    assert c.ask(CREATE, x.s4("/big") + x.buf(bytes(size)) + OPEN + x.i4(0)) == c.ask(CREATE, create("/a")) == 0
    before, reads = memory_mb(server.proc.pid), 300
    get = x.buf(x.i4(2) + x.i4(GET) + x.s4("/big") + b"\0")
    c.s.sendall(x.buf(x.i4(1) + x.i4(SET) + x.s4("/a") + x.buf(b"") + x.i4(-1)) + get * reads)
    for _ in range(20):                 # those that can be made are made by then
        assert other.ask(EXISTS, x.s4("/big") + b"\0") == 0
    most = memory_mb(server.proc.pid) - before
    assert most < 60, f"{most} MB"
    codes = [struct.unpack_from(">i", c.frame(), 12)[0] for _ in range(1 + reads)]
    assert codes == [0] * (1 + reads)   # nothing is lost by the wait


def test_answers_that_many_do_not_read_are_limited_together(server):
    """Each connection may have one long answer; all of them together would take 2.4 GB."""
    c, crowd = Client(server), [Client(server) for _ in range(40)]
    assert c.ask(CREATE, x.s4("/big") + x.buf(bytes(900000)) + OPEN + x.i4(0)) == 0
    body, honest, most = multi([(GET, x.s4("/big") + b"\0")] * 70), Honest(server), 0
    for k in crowd:
        k.send(MULTI_READ, body)
    for _ in range(30):
        assert c.ask(GET, x.s4("/big") + b"\0") == 0
        most = max(most, memory_mb(server.proc.pid))
        time.sleep(.05)
    longest = honest.stop()
    assert most < 300, f"{most} MB"
    for k in crowd[4:]:
        k.close()
    # Who reads gets a long one, too, when those who do not have been cut off.
    c.send(MULTI_READ, body)
    left = 70 * 900000
    while left > 0 and (got := len(c.s.recv(1 << 20))):
        left -= got
    assert left <= 0
    assert longest < PATIENCE_S


def test_watches_of_many_are_limited_together(server):
    """Sixteen connections, each below its own bound."""
    def watched():
        return int(server.word("wchs").split("Total watches:")[1])
    crowd = [Client(server) for _ in range(16)]
    n = 0
    for k, c in enumerate(crowd):
        for idle in crowd:              # no session may expire on a slow machine; the server has closed some
            with contextlib.suppress(ConnectionError):
                idle.ask(PING, b"", -2)
        for i in range(14):             # 1.8 MB each time, with what a watch takes
            body = b"".join(x.s4(f"/{k}-{i}-{j:05}-" + "x" * 60) for j in range(11000))
            c.send(SET_WATCHES, x.i8(2 ** 62) + x.i4(0) + x.i4(11000) + body + x.i4(0), -8)
            if c.frame() is None:
                break
            n += 11000
    assert memory_mb(server.proc.pid) < 450 and n < 16 * 14 * 11000 and watched() > 0
    assert Client(server).ask(EXISTS, x.s4("/") + b"\1") == 0


def test_who_does_not_read_takes_no_turns_from_others(server):
    """Requests behind answers that wait for their client are not at work."""
    def syncs():
        text = urllib.request.urlopen(f"http://{server.more[-1]}/metrics", timeout=scaled(10)).read().decode()
        return int(text.split("\nmoldau_quorum_log_syncs_total ")[1].split()[0])
    c = Client(server)
    assert c.ask(CREATE, x.s4("/big") + x.buf(bytes(900000)) + OPEN + x.i4(0)) == c.ask(CREATE, create("/a")) == 0
    write = x.buf(x.i4(1) + x.i4(SET) + x.s4("/a") + x.buf(b"") + x.i4(-1))
    read = x.buf(x.i4(2) + x.i4(MULTI_READ) + multi([(GET, x.s4("/big") + b"\0")] * 12))
    crowd = [Client(server) for _ in range(4)]
    for k in crowd:
        k.s.sendall(write + read * 900)
    wait_for("requests to wait", lambda: int(server.word("srvr").split("\nOutstanding: ")[1].split()[0]) > 900)
    before = syncs()
    c.s.sendall(write * 500)
    assert [struct.unpack_from(">i", c.frame(), 12)[0] for _ in range(500)] == [0] * 500
    assert syncs() - before < 100


def test_who_reads_slowly_keeps_its_session(server):
    """Its pings come in time, behind answers that it is still reading."""
    c, other = Client(server), Client(server)
    assert c.ask(CREATE, x.s4("/big") + x.buf(bytes(900000)) + OPEN + x.i4(0)) == 0
    slow = Wire("127.0.0.1", server.port, 0, bytes(16), 4000)
    slow.s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
    slow.s.sendall(x.buf(x.i4(1) + x.i4(CREATE) + x.s4("/mine") + x.buf(b"") + OPEN + x.i4(1)) +
                   x.buf(x.i4(2) + x.i4(GET) + x.s4("/big") + b"\0") * 14)
    for i in range(80):                 # 0.5 MB/s for 8 s
        time.sleep(0.1)
        assert slow.s.recv(50000, socket.MSG_WAITALL), "its session has ended"
        if i % 10 == 0:
            slow.s.sendall(x.buf(x.i4(-2) + x.i4(PING)))
    assert other.ask(EXISTS, x.s4("/mine") + b"\0") == 0
    time.sleep(6)                       # and when it says nothing any more it is over
    assert other.ask(EXISTS, x.s4("/mine") + b"\0") == -101


def test_ephemerals_far_down_are_named_quickly(server):
    c, far = Client(server), "/a" * 1000
    for i in range(0, 1000, 250):
        assert c.ask(MULTI, multi([(CREATE, create("/a" * (i + j + 1))) for j in range(250)])) == 0
    for i in range(0, 14000, 400):
        ops = [(CREATE, x.s4(f"{far}/{i + j}") + x.buf(b"") + OPEN + x.i4(1)) for j in range(400)]
        assert c.ask(MULTI, multi(ops)) == 0
    start = loop_seconds(server.proc.pid)
    assert [c.ask(EPHEMERALS, x.s4("/b")) for _ in range(30)] == [0] * 30
    took = loop_seconds(server.proc.pid) - start
    c.send(EPHEMERALS, x.s4(far + "/1399"))
    assert c.frame()[16:] == x.i4(11) + b"".join(x.s4(f"{far}/{n}") for n in (1399, *range(13990, 14000)))
    assert took < PATIENCE_S


@pytest.mark.parametrize("server", [("--zookeeper-connections-max", "0")], indirect=True)
def test_clients_leave_descriptors_to_the_brokers(server):
    pid = server.proc.pid
    limits = resource.prlimit(pid, resource.RLIMIT_NOFILE)
    resource.prlimit(pid, resource.RLIMIT_NOFILE, (200, limits[1]))
    crowd = [socket.create_connection(("127.0.0.1", server.port)) for _ in range(250)]
    wait_for("them to be taken", lambda: len(os.listdir(f"/proc/{pid}/fd")) >= 170)
    assert server.q("get", "/").startswith("/")
    if select.select([crowd[0]], [], [], 0)[0]:
        raise Late("the server has closed those that never said a word")
    for k in crowd:
        k.close()


def test_proofs_of_identity_leave_time_to_others():
    """Each has a hash made of 4 kB."""
    s = Server("--zookeeper-connections-max", "0")
    honest, left = Honest(s), {Client(s).s: b"" for _ in range(300)}
    proofs, end = x.buf(x.i4(-4) + x.i4(AUTH) + x.i4(0) + x.s4("digest") + x.buf(b"u:" + bytes(4000))) * 50, time.monotonic() + 4
    for c in left:
        c.setblocking(False)
    while time.monotonic() < end:
        for c in left:
            with contextlib.suppress(BlockingIOError):
                data = left[c] or proofs
                left[c] = data[c.send(data):]
            with contextlib.suppress(BlockingIOError):
                c.recv(1 << 20)
    longest = honest.stop()
    s.finish()
    assert longest < PATIENCE_S


def test_pages_that_nobody_reads_are_limited():
    admin = free_port()
    s = Server("--zookeeper-admin", f"127.0.0.1:{admin}")
    c = Client(s)
    for i in range(0, 1600, 200):
        ops = [(CREATE, x.s4(f"/{i + j:04}-" + "x" * 4000) + x.buf(b"") + OPEN + x.i4(1)) for j in range(200)]
        assert c.ask(MULTI, multi(ops)) == 0

    def get(page):
        k = socket.create_connection(("127.0.0.1", admin))
        k.sendall(f"GET /commands/{page} HTTP/1.1\r\nHost: x\r\n\r\n".encode())
        return k
    before = memory_mb(s.proc.pid)
    start = time.monotonic()
    crowd = [get("dump") for _ in range(40)]
    response = get("ruok").recv(100)
    if (seconds := time.monotonic() - start) >= 30:     # the server closes connections that it has not read by then
        s.finish()
        raise Late(f"{seconds:.0f} s")
    assert b" 200 OK" in response
    assert memory_mb(s.proc.pid) - before < 120
    for k in crowd:
        k.close()
    wait_for("a long page", lambda: b" 200 OK" in get("dump").recv(100))
    s.finish()


def test_connections_to_the_pages_do_not_eat_the_processor(server):
    """Without a descriptor left, who waits at /metrics is turned away: no line a try in the log, no loop."""
    port = int(server.more[-1].split(":")[1])
    pid, before = server.proc.pid, os.path.getsize(server.dir + "/log")
    limits = resource.prlimit(pid, resource.RLIMIT_NOFILE)
    resource.prlimit(pid, resource.RLIMIT_NOFILE, (40, limits[1]))

    def cpu():
        with open(f"/proc/{pid}/stat") as f:
            return sum(map(int, f.read().split()[13:15])) / os.sysconf("SC_CLK_TCK")
    crowd = [socket.create_connection(("127.0.0.1", port)) for _ in range(60)]
    wait_for("all descriptors to be taken", lambda: len(os.listdir(f"/proc/{pid}/fd")) >= 40)
    from_s = cpu()
    time.sleep(0.5)
    assert cpu() - from_s < 0.25
    assert os.path.getsize(server.dir + "/log") - before < 10000
    for s in crowd:
        s.close()
    wait_for("the server to be reached again", lambda: "Mode: " in server.word("srvr"))
