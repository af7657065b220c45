"""The rows of bench/sweep for what serializers ask of the schema registry, and for records with schemas.

The floor of a request to the registry is to receive as many bytes, and to send as many as its response has."""
import functools
import itertools
import json
import socket
import subprocess
import sys
from pathlib import Path
from typing import Any

from harness.cluster import free_port
from registry_requests import Request, list_family, send_all, wait_until_served
from sweep_floors import connect_client
from sweep_measure import Clock, Scene, Servers, Step, Work, make_orders, require, row
from systems import cpu_seconds

PEER = "Python"
PEER_PACKAGES = ["protobuf==7.37.1", "jsonschema==4.26.0"]
REQUESTS_A_CONNECTION = 100
HEADER_BYTES = 120
ORDER_PROTO = """syntax = "proto3"; message Order { int32 id = 1; string customer = 2; double price = 3;
    string status = 4; string session = 5; repeated string products = 6; }"""
ORDER_JSON = json.dumps({"type": "object", "required": ["id"], "properties": {
    "id": {"type": "integer"}, "customer": {"type": "string"}, "price": {"type": "number"},
    "status": {"enum": ["placed", "paid", "shipped", "returned"]}, "session": {"type": "string"},
    "products": {"type": "array", "items": {"type": "string"}}}})


def fetch_peer(cache: str) -> str:
    """Returns the directory for PYTHONPATH."""
    directory = Path(cache, "-".join(PEER_PACKAGES).replace("==", "-")).absolute()
    if not directory.exists():
        subprocess.run([sys.executable, "-m", "pip", "install", "--quiet", "--only-binary", ":all:", "--target",
                        directory, *PEER_PACKAGES], check=True)
    return str(directory)


def make_avro(version: int = 0) -> dict[str, Any]:
    """Twenty fields, and another one in each version. All versions are fully compatible."""
    names = [*(f"field_{number}" for number in range(20)), f"extra_{version}"]
    fields = [{"name": name, "type": ["null", "string"], "default": None} for name in names]
    return {"schema": json.dumps({"type": "record", "name": "Event", "fields": fields})}


def make_protobuf(name: str, types: list[str], imports: list[str]) -> dict[str, Any]:
    lines = ['syntax = "proto3";', *(f'import "{file}";' for file in imports), f"message {name} {{",
             *(f"{kind} field_{number} = {number};" for number, kind in enumerate(types, 1)), "}"]
    return {"schemaType": "PROTOBUF", "schema": " ".join(lines),
            "references": [{"name": file, "subject": file, "version": 1} for file in imports]}


def registration(subject: str, body: dict[str, Any]) -> Request:
    return "POST", f"/subjects/{subject}/versions", json.dumps(body)


def set_level(level: str) -> Request:
    return "PUT", "/config", json.dumps({"compatibility": level})


def exchange(scene: Scene, request_bytes: int, response_bytes: int) -> Step:
    def ask(client: socket.socket) -> None:
        while client.send(bytes(request_bytes)) and client.recv(response_bytes, socket.MSG_WAITALL):
            pass

    def step() -> None:
        for _ in range(REQUESTS_A_CONNECTION):
            server.recv(request_bytes, socket.MSG_WAITALL)
            server.sendall(response)

    server, response = connect_client(scene, ask), bytes(response_bytes)
    return step


class WithRegistry(Scene):
    def start_moldau(self) -> None:
        self.port = free_port()
        self.system.options = ["--registry-port", str(self.port)]
        self.system.start()
        wait_until_served(self.port, set_level("NONE"))

    def send(self, *requests: Request) -> bytes:
        """Returns the last response."""
        return send_all(self.port, requests)[-1]

    def make_clock(self) -> Clock:
        return functools.partial(cpu_seconds, list_family(self.system.launcher.pid))

    def repeat(self, request: Request) -> Work:
        floor = exchange(self, HEADER_BYTES + len(request[2] or ""), HEADER_BYTES + len(self.send(request)))
        return Work(functools.partial(self.send, *[request] * REQUESTS_A_CONNECTION), REQUESTS_A_CONNECTION,
                    self.make_clock(), floor=floor)


class Versions(WithRegistry):
    sizes, size_text = (100, 1000), "versions"

    def prepare(self) -> None:
        self.latest_id = json.loads(self.send(*(registration("events-value", make_avro(version))
                                                for version in range(self.size))))["id"]

    @row("Looking up an Avro schema of 21 fields by id", "request", floor="a bare exchange")
    def schema_by_id(self) -> Work:
        return self.repeat(("GET", f"/schemas/ids/{self.latest_id}", None))

    @row("Reading a subject's latest version", "request", floor="a bare exchange")
    def schema_latest(self) -> Work:
        return self.repeat(("GET", "/subjects/events-value/versions/latest", None))

    @row("Registering a known Avro schema", "request", floor="a bare exchange")
    def schema_known(self) -> Work:
        return self.repeat(registration("events-value", make_avro()))

    @row("Checking a schema with `FULL_TRANSITIVE`", "version")
    def schema_transitive(self) -> Work:
        def check() -> None:
            body = json.dumps(make_avro(next(versions)))
            result = json.loads(self.send(("POST", "/compatibility/subjects/events-value/versions", body)))
            require(result["is_compatible"], "the schema is not compatible")

        versions = itertools.count(self.size)
        self.send(set_level("FULL_TRANSITIVE"))
        check()     # starts the process that compares, so that the clock finds it
        return Work(check, self.size, self.make_clock())


class ThreeBrokers(WithRegistry):
    """With several replicas of _schemas, the broker also asks the quorum who leads it. Compare with schema-latest."""
    sizes, size_text = (10, 100), "versions"
    servers = Servers(brokers=3)

    @row("Reading a subject's latest version, on three brokers", "request", floor="a bare exchange")
    def schema_latest_replicated(self) -> Work:
        self.send(*(registration("events-value", make_avro(version)) for version in range(self.size)))
        return self.repeat(("GET", "/subjects/events-value/versions/latest", None))


class Imports(WithRegistry):
    sizes, size_text = (5, 50), "imports"

    @row("Registering a known Protobuf schema", "request", floor="a bare exchange")
    def schema_imports(self) -> Work:
        names = [f"Part{number}" for number in range(self.size)]
        self.send(*(registration(f"{name}.proto", make_protobuf(name, ["string"] * 20, [])) for name in names))
        return self.repeat(registration("events-value",
                                        make_protobuf("Event", names, [f"{name}.proto" for name in names])))


class Records(WithRegistry):
    sizes, size_text = (10_000, 100_000), "records"

    def prepare(self) -> None:
        Path(self.system.dir, "orders.json").write_bytes(b"\n".join(make_orders(self.size)) + b"\n")
        Path(self.system.dir, "order.proto").write_text(ORDER_PROTO)
        Path(self.system.dir, "order.json").write_text(ORDER_JSON)

    def peer_line(self, action: str, topic: str, file: str) -> str:
        script = Path(__file__).with_name("sweep_serde.py")
        return f"PYTHONPATH={{serde}} {sys.executable} {script} {action} {{broker}} {topic} {file}"

    def produce(self, file: str) -> tuple[str, Work]:
        topic = self.create_topic("orders")
        self.compare_commands(f"{{moldau}} schemas register {topic}-value {file} -b {{broker}}").step()
        return topic, self.compare_commands(
            f"{{moldau}} produce {topic} -b {{broker}} --value-schema {topic}-value < orders.json",
            f"{self.peer_line('produce', topic, file)} < orders.json", self.size)

    def consume(self, file: str) -> Work:
        topic, filling = self.produce(file)
        filling.step()
        return self.compare_commands(f"{{moldau}} consume {topic} -b {{broker}} --from-beginning --count {self.size}",
                                     f"{self.peer_line('consume', topic, file)} {self.size}", self.size)

    @row("`moldau produce` as Protobuf", "record", PEER, is_command=True)
    def produce_protobuf(self) -> Work:
        return self.produce("order.proto")[1]

    @row("`moldau produce` with JSON Schema", "record", PEER, is_command=True)
    def produce_json(self) -> Work:
        return self.produce("order.json")[1]

    @row("`moldau consume` of Protobuf", "record", PEER, is_command=True)
    def consume_protobuf(self) -> Work:
        return self.consume("order.proto")

    @row("`moldau consume` with JSON Schema", "record", PEER, is_command=True)
    def consume_json(self) -> Work:
        return self.consume("order.json")


SCENES: list[type[Scene]] = [Versions, ThreeBrokers, Imports, Records]
