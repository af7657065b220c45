"""The registry of a broker with 256 MiB: its share of the memory, and clients that take more than theirs."""
import collections
import concurrent.futures
import contextlib
import http.client
import json
import os
import signal
import socket
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from harness.broker_registry import Registry, basic, confluent_version, find_helpers, listeners, record, write_records
from harness.cluster import children, wait_for
from harness.replicated import ReplicatedCluster
from harness.timing import scaled


@pytest.fixture(scope="module")
def cluster():
    started = ReplicatedCluster(brokers=1, settings=listeners() | {"memory.bytes": 256 << 20, "workers": 1})
    try:
        yield started.start()
        started.finish()
    finally:
        started.kill_all()


@pytest.fixture
def registry(cluster):
    return Registry(cluster.brokers[1])


def padded(size, name="Order"):
    return json.dumps(json.loads(record("a", name=name)) | {"doc": "x" * size}, separators=(",", ":"))


def begin_request(stack, registry, head):
    plain = socket.create_connection((registry.url.hostname, registry.url.port), scaled(30))
    connection = stack.enter_context(registry.context.wrap_socket(plain, server_hostname=registry.url.hostname))
    connection.sendall(b"POST /subjects/fleet HTTP/1.1\r\nHost: registry\r\n" + head)
    return connection


def test_a_fleet_that_starts_together_loses_no_connection(registry):
    """Its requests are twice as large as the bound on those that are arriving."""
    number, gate = registry.register("fleet", padded(200_000)), threading.Barrier(40)
    body = json.dumps({"schema": padded(200_000)}).encode()

    def start_instance(_):
        with contextlib.ExitStack() as stack:
            connection = begin_request(stack, registry, f"Authorization: {registry.authorization}\r\n"
                                                        f"Content-Length: {len(body)}\r\n\r\n".encode())
            gate.wait(scaled(30))
            connection.sendall(body)
            response = http.client.HTTPResponse(connection)
            response.begin()
            return response.status, json.loads(response.read()).get("id")

    with ThreadPoolExecutor(gate.parties) as pool:
        results = set(pool.map(start_instance, range(gate.parties)))
    assert results - {(429, None)} == {(200, number)}, results


@pytest.mark.parametrize("framing", [b"Content-Length: 300000\r\n\r\n", b"Transfer-Encoding: chunked\r\n\r\n"])
def test_requests_that_never_end_are_dropped(registry, framing):
    body = b"x" * 60_000 if b"Length" in framing else (b"3e8\r\n" + b"x" * 1000 + b"\r\n") * 60
    with contextlib.ExitStack() as stack:
        connections = [begin_request(stack, registry, framing + body) for _ in range(80)]
        connections[0].settimeout(20)       # idle connections are closed after 30 s
        with contextlib.suppress(ConnectionResetError):
            assert connections[0].recv(100) == b""
        assert registry.register("large", padded(200_000)) > 0


def test_a_client_gets_in_although_idle_connections_have_taken_all_places(cluster, registry):
    pid, = (pid for pid, command in children(cluster.brokers[1].process.pid).items() if "--role registry" in command)
    before = len(os.listdir(f"/proc/{pid}/fd"))
    with contextlib.ExitStack() as stack, ThreadPoolExecutor(1) as pool:
        for _ in range(600):
            stack.enter_context(socket.create_connection((registry.url.hostname, registry.url.port), scaled(30)))
        served, most = pool.submit(registry.get, "/schemas/types"), 0
        while concurrent.futures.wait([served], 0.05).not_done:
            most = max(most, len(os.listdir(f"/proc/{pid}/fd")) - before)
        assert "AVRO" in served.result() and 400 < most <= 520, most


def test_wrong_passwords_do_not_keep_a_new_user_out(cluster, registry):
    """Many instances repeat an outdated password, and another address guesses."""
    def send(source, authorization):
        connection = http.client.HTTPSConnection(registry.url.netloc, timeout=scaled(40), context=registry.context,
                                                 source_address=(source, 0))
        with contextlib.closing(connection):
            while not stopping.is_set():
                connection.request("GET", "/", headers={"Authorization": authorization()})
                response = connection.getresponse()
                refused[source].add(response.status)
                response.read()
                stopping.wait(0.05)

    names, stopping, refused = [f"late{i}" for i in range(5)], threading.Event(), collections.defaultdict(set)
    for name in names:
        cluster.moldau("users", "set", name, stdin="a long password\n")
    with ThreadPoolExecutor(300) as pool:
        try:
            floods = [pool.submit(send, "127.0.0.8", lambda: basic("late0", "outdated")) for _ in range(150)]
            floods += [pool.submit(send, "127.0.0.9", lambda: basic("late0", os.urandom(8).hex())) for _ in range(150)]
            wait_for("both are refused", lambda: 401 in refused["127.0.0.8"] and 429 in refused["127.0.0.9"])
            statuses = [Registry(cluster.brokers[1], basic(name, "a long password")).call("GET", "/")[0]
                        for name in names]
        finally:
            stopping.set()
        for flood in floods:
            flood.result()
    assert statuses == [200] * len(names), statuses


def test_a_cheap_request_passes_a_queue_of_costly_ones(cluster, registry):
    for fields in ("a",), ("a", "b?"):
        registry.register("turns", record(*fields))
    _, checker = find_helpers(cluster.brokers[1])
    costly = json.dumps(json.loads(record("a", *(f"f{i}?" for i in range(300)))))
    with ThreadPoolExecutor(5) as pool:
        os.kill(checker, signal.SIGSTOP)
        try:
            queue = [pool.submit(registry.register, "turns", costly.replace("f0", f"g{i}")) for i in range(4)]
            for i in range(10):     # Each passes the parser after those that were sent before it.
                registry.register(f"turns{i}", costly)
            cheap = pool.submit(registry.register, "turns", record("a", "c?"))
            for i in range(10, 20):
                registry.register(f"turns{i}", costly)
        finally:
            os.kill(checker, signal.SIGCONT)
        ids = [each.result() for each in queue]
    assert sum(number < cheap.result() for number in ids) <= 1, (ids, cheap.result())


def test_many_small_checks_wait_for_one_slow_check_of_another_client(cluster, registry):
    other = Registry(cluster.brokers[1], source="127.0.0.7")
    registry.ok("PUT", "/config/long", {"compatibility": "BACKWARD_TRANSITIVE"})
    for i in range(8):
        registry.register("long", record("a", f"v{i}?"))
    registry.register("noisy", record("a"))

    def pass_the_parser(step):
        """These come after all requests that were sent before, and need no check."""
        for i in range(10):
            registry.register(f"filler{step}.{i}", record("a", f"w{step}x{i}"))

    _, checker = find_helpers(cluster.brokers[1])
    with ThreadPoolExecutor(6) as pool:
        os.kill(checker, signal.SIGSTOP)
        try:
            pool.submit(registry.ok, "POST", "/compatibility/subjects/noisy/versions", {"schema": record("a", "b?")})
            pass_the_parser(0)
            queue = [pool.submit(registry.register, "noisy", record("a", f"n{i}?")) for i in range(4)]
            patient = pool.submit(other.register, "long", record("a", "last?"))
            for step in 1, 2:
                pass_the_parser(step)
        finally:
            os.kill(checker, signal.SIGCONT)
        ids = [each.result() for each in queue]
    assert patient.result() < min(ids), (ids, patient.result())


def test_new_schemas_are_refused_at_its_share_and_the_stored_ones_served(cluster, registry):
    def is_refused():
        subject = f"big{len(stored)}"
        status, response = registry.call("POST", f"/subjects/{subject}/versions", {"schema": padded(900_000, subject)})
        assert status == 200 or "8 MiB of schemas" in response["message"], response
        stored.extend([subject] * (status == 200))
        return status != 200 or len(stored) > 12

    stored = []
    wait_for("a refusal", is_refused)
    assert 7 <= len(stored) <= 10, stored
    assert len(json.loads(registry.get("/subjects/big0/versions/1")["schema"])["doc"]) == 900_000
    for subject in stored:
        registry.ok("DELETE", f"/subjects/{subject}")
        registry.ok("DELETE", f"/subjects/{subject}?permanent=true")
    assert registry.register("small", '"int"') > 0
    assert cluster.brokers[1].metrics()['moldau_process_restarts_total{role="registry"}'] == 0


def test_stored_schemas_beyond_its_share_are_served_from_files(replicated):
    """A broker with more memory, or another registry, has stored them."""
    def find_files():
        return [line for line in Path(f"/proc/{pid}/maps").read_text().splitlines() if broker.log_dir in line]

    cluster = replicated(brokers=1, plaintext=True, settings=listeners("http") | {"memory.bytes": 256 << 20})
    broker, texts = cluster.brokers[1], {number: padded(900_000, f"Big{number}") for number in range(2, 50)}
    registry = Registry(broker)
    assert registry.register("first", '"int"') == 1
    write_records(cluster, [confluent_version("big", number, number, text) for number, text in texts.items()])
    assert all(registry.get(f"/schemas/ids/{number}")["schema"] == text for number, text in texts.items())
    assert registry.register("big", texts[40]) == 40
    pid, = (pid for pid, command in children(broker.process.pid).items() if "--role registry" in command)
    assert len(find_files()) == 3, find_files()
    assert "Set a lower limit" in registry.call("GET", "/schemas")[1]["message"]
    write_records(cluster, [(confluent_version("big", number, number, "")[0], None) for number in texts])
    assert registry.get("/subjects") == ["first"] and find_files() == []


def test_neither_a_compressed_log_nor_a_burst_of_lookups_stops_the_heartbeat(replicated):
    """One Fetch returns the whole log, and one turn of the loop finds all lookups."""
    cluster = replicated(brokers=1, plaintext=True, settings=listeners("http") | {"process.hang.timeout.ms": 1000})
    broker, texts = cluster.brokers[1], {number: padded(900_000, f"Big{number}") for number in range(2, 150)}
    registry = Registry(broker)
    assert registry.register("first", '"int"') == 1
    write_records(cluster, [confluent_version("big", number, number, text) for number, text in texts.items()])
    broker.kill_role("registry")
    wait_for("the log is read", lambda: registry.call("GET", "/subjects") == (200, ["big", "first"]), 60)
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(contextlib.closing(registry.connect())) for _ in range(300)]
        for connection in connections:
            connection.connect()
        for connection in connections:
            connection.request("GET", "/schemas/ids/149")
        responses = {(response.status, response.read()) for response in (c.getresponse() for c in connections)}
    assert {status for status, _ in responses} <= {200, 503}
    assert [json.loads(body) for status, body in responses if status == 200] == [{"schema": texts[149]}]
    assert "does not respond and is killed" not in broker.log()


def test_no_request_sees_half_of_a_batch_that_takes_many_turns(replicated):
    cluster = replicated(brokers=1, plaintext=True, settings=listeners("http"))
    registry, count = Registry(cluster.brokers[1]), 9000
    assert registry.register("first", '"int"') == 1
    write_records(cluster, [confluent_version("long", number, 1, '"int"') for number in range(1, count + 1)])
    defaults = {"mode": "READWRITE", "config": {"compatibility": "NONE"}}
    registry.ok("POST", "/takeover", registry.get("/takeover") | defaults)
    registry.ok("DELETE", "/subjects/long")
    with ThreadPoolExecutor(1) as pool:
        deletion, seen = pool.submit(Registry(cluster.brokers[1]).ok, "DELETE", "/subjects/long?permanent=true"), set()
        while not deletion.done():
            seen.add(len(registry.get("/schemas/ids/1/versions?deleted=true")))
    assert len(deletion.result()) == count and seen <= {count + 1, 1}, seen


def test_a_schema_that_exhausts_the_parser_is_refused_and_never_called_unknown(replicated):
    def wide(fields, **options):
        return json.dumps(json.loads(record(*(f"f{i}?" for i in range(fields)))), **options)

    cluster = replicated(brokers=1, plaintext=True, settings=listeners("http") | {"memory.bytes": 256 << 20})
    registry, stored = Registry(cluster.brokers[1]), []
    for fields in 2000, 5000, 7000, 8000, 9000, 10000, 11000:
        status, response = registry.call("POST", f"/subjects/wide{fields}/versions", {"schema": wide(fields)})
        assert status == 200 or "more than 16 MiB" in response["message"], (fields, response)
        if status == 200:
            assert json.loads(registry.get(f"/schemas/ids/{response['id']}")["schema"]) == json.loads(wide(fields))
            stored.append(fields)
    assert stored[0] == 2000 and stored[-1] < 11000, stored
    write_records(cluster, [confluent_version("copied", 1, 5000, wide(11000))])
    assert registry.ok("POST", "/subjects/copied", {"schema": wide(11000)})["id"] == 5000
    for text in wide(11000, separators=(",", ":")), wide(1):
        assert registry.error("POST", "/subjects/copied", {"schema": text}) == 42201
