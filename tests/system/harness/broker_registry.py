"""The schema registry of a ReplicatedCluster's brokers, over HTTP.

    cluster = replicated(settings=listeners())
    registry = Registry(cluster.brokers[1])
    assert registry.register("orders-value", record("a")) == 1
"""
import base64
import http.client
import itertools
import json
import ssl
import threading
import time
import urllib.parse
from pathlib import Path
from typing import Any

from confluent_kafka import Producer

from harness import logins
from harness.cluster import children, free_port, wait_for
from harness.polling import is_open
from harness.timing import scaled
from harness.x509 import strict_context

MEDIA_TYPE = "application/vnd.schemaregistry.v1+json"


def listeners(scheme: str = "https") -> dict[str, str]:
    """A setting for all brokers. Each listens on its own host."""
    return {"schema.registry.listeners": f"{scheme}://{{host}}:{free_port()}"}


def record(*fields: str, name: str = "Order") -> str:
    """An Avro schema. A field is a string, or with a final ? an optional one."""
    return json.dumps({"type": "record", "name": name, "fields": [
        {"name": f[:-1], "type": ["null", "string"], "default": None} if f.endswith("?") else
        {"name": f, "type": "string"} for f in fields]}, separators=(",", ":"))


def basic(user: str, password: str) -> str:
    return "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()


class Registry:
    """By default it logs in as the cluster's super user, if there is one."""

    def __init__(self, broker: Any, authorization: str | None = None, context: ssl.SSLContext | None = None,
                 timeout: float = 40, source: str | None = None) -> None:
        self.this_thread = threading.local()
        self.source = (source, 0) if source else None
        self.url = urllib.parse.urlsplit(broker.settings["schema.registry.listeners"].split(",")[0])
        self.authorization, self.context, self.timeout = authorization, context, scaled(timeout)
        if login := logins.find(broker.address):
            self.authorization = authorization or basic(login.user, login.password)
            self.context = context or strict_context(cafile=login.ca_file)

    def connect(self) -> http.client.HTTPConnection:
        if self.url.scheme == "https":
            return http.client.HTTPSConnection(self.url.netloc, timeout=self.timeout, source_address=self.source,
                                               context=self.context)
        return http.client.HTTPConnection(self.url.netloc, timeout=self.timeout, source_address=self.source)

    def send(self, method: str, path: str, body: bytes | None, headers: dict[str, str]) -> tuple[int, bytes]:
        """Each thread keeps its connection, as a serializer does."""
        connection = self.this_thread.connection = getattr(self.this_thread, "connection", None) or self.connect()
        if connection.sock and not is_open(connection.sock):
            connection.close()
        try:
            connection.request(method, path, body,
                               headers | ({"Authorization": self.authorization} if self.authorization else {}))
            response = connection.getresponse()
            return response.status, response.read()
        except BaseException:
            connection.close()
            raise

    def call(self, method: str, path: str, body: Any = None) -> tuple[int, Any]:
        status, text = self.send(method, path, None if body is None else json.dumps(body).encode(),
                                 {"Content-Type": MEDIA_TYPE})
        return status, json.loads(text)

    def ok(self, method: str, path: str, body: Any = None) -> Any:
        status, response = self.call(method, path, body)
        assert status == 200, (method, path, response)
        return response

    def get(self, path: str) -> Any:
        return self.ok("GET", path)

    def error(self, method: str, path: str, body: Any = None) -> int:
        """Confluent's error code, which begins with the status."""
        status, response = self.call(method, path, body)
        assert status != 200 and str(response["error_code"]).startswith(str(status)), (status, response)
        return int(response["error_code"])

    def register(self, subject: str, schema: str, **more: Any) -> int:
        path = f"/subjects/{urllib.parse.quote(subject, safe='')}/versions"
        return int(self.ok("POST", path, {"schema": schema, **more})["id"])


def confluent_version(subject: str, version: int, number: int, schema: str, **more: Any) -> tuple[Any, Any]:
    """The key and the value with which Confluent's registry stores a version."""
    return ({"keytype": "SCHEMA", "subject": subject, "version": version, "magic": 1},
            {"subject": subject, "version": version, "id": number, **more, "schema": schema, "deleted": False})


def find_helpers(broker: Any) -> list[int]:
    """The children of the role's launchers: the parser, and then the checker."""
    pids = [pid for pid, command in children(broker.process.pid).items() if "--role registry" in command]
    for _ in range(2):
        pids = [int(child) for pid in pids for child in Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]
    return pids


def write_records(cluster: Any, records: list[tuple[Any, Any]]) -> None:
    """Writes to _schemas as another registry does. Keys and values are bytes, None, or objects for JSON."""
    def encode(value: Any) -> bytes | None:
        return value if value is None or isinstance(value, bytes) else json.dumps(value, separators=(",", ":")).encode()

    errors: list[Any] = []
    producer = Producer({**logins.librdkafka(cluster.bootstrap), "compression.type": "gzip"})
    for key, value in records:
        producer.produce("_schemas", encode(value), encode(key), on_delivery=lambda error, _: errors.append(error))
    assert producer.flush(scaled(60)) == 0 and errors == [None] * len(records), errors


class Crowd:
    """Twenty clients that register schemas through all brokers, and repeat a request that has failed.

    Two clients register each schema, under the same subject. Another pair registers it under a second subject.
    """

    CLIENTS = 20

    def __init__(self, cluster: Any, prefix: str) -> None:
        self.registries = [Registry(broker) for broker in cluster.brokers.values()]
        self.prefix = prefix
        self.acknowledged: list[tuple[str, str, int]] = []
        self.faults: list[Any] = []
        self.counts = [0] * self.CLIENTS
        self.stopping = threading.Event()
        self.threads = [threading.Thread(target=self.run, args=(i,), daemon=True) for i in range(self.CLIENTS)]
        for thread in self.threads:
            thread.start()

    def run(self, client: int) -> None:
        turns = itertools.count(client)
        while not self.stopping.wait(0.05):
            subject = f"{self.prefix}{client // 2}-value"
            schema = record(f"{self.prefix}{client // 4}_{self.counts[client]}?")
            try:
                status, response = self.registries[next(turns) % len(self.registries)].call(
                    "POST", f"/subjects/{subject}/versions", {"schema": schema})
            except (OSError, http.client.HTTPException):
                continue
            if status == 200:
                self.acknowledged.append((subject, schema, response["id"]))
                self.counts[client] += 1
            elif status != 500:
                self.faults.append((status, response))

    def wait_for_progress(self) -> None:
        """Until every client has registered two more."""
        before = list(self.counts)

        def has_advanced() -> bool:
            time.sleep(0.05)
            assert not self.faults
            return all(now >= then + 2 for now, then in zip(self.counts, before, strict=True))
        wait_for("every client registers", has_advanced, 90)

    def finish(self) -> list[tuple[str, str, int]]:
        self.stopping.set()
        for thread in self.threads:
            thread.join()
        assert not self.faults
        return self.acknowledged


def register_while_killing(cluster: Any, prefix: str) -> list[tuple[str, str, int]]:
    """Kills each broker in turn under a Crowd. Returns the subject, the schema and the id of each success."""
    crowd = Crowd(cluster, prefix)
    try:
        crowd.wait_for_progress()
        for broker in cluster.brokers.values():
            cluster.wait_in_sync("_schemas")
            broker.kill()
            crowd.wait_for_progress()
            broker.start()
        crowd.wait_for_progress()
    finally:
        acknowledged = crowd.finish()
    return acknowledged


def check_ids(acknowledged: list[tuple[str, str, int]]) -> None:
    """Each schema has one id, and each id one schema."""
    pairs = {(schema, number) for _, schema, number in acknowledged}
    assert len(pairs) == len({schema for schema, _ in pairs}) == len({number for _, number in pairs})


def check_none_lost(cluster: Any, acknowledged: list[tuple[str, str, int]]) -> None:
    """Every broker has each registration, once."""
    for broker in cluster.brokers.values():
        registry, stored = Registry(broker), []
        while page := registry.get(f"/schemas?offset={len(stored)}"):
            stored += [(entry["subject"], entry["schema"], entry["id"]) for entry in page]
        assert len(stored) == len(set(stored))
        assert set(acknowledged) <= set(stored)
        check_ids(stored)
