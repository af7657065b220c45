"""moldau-schema, asked directly. src/schema/protocol.h describes the operations."""
import json
import os
import socket
import struct
import subprocess
from typing import Any

from harness.cluster import BUILD

SCHEMA_LOAD, SCHEMA_DECODE, SCHEMA_ENCODE, SCHEMA_ROW, SCHEMA_PARSE, SCHEMA_CHECK = 0, 1, 3, 13, 15, 16


class Refused(Exception):
    """The request has failed, for the reason in the message."""


def define(kind: str, schema: Any, references: dict[str, Any] | None = None) -> dict[str, Any]:
    """A schema that is not a string is written as JSON."""
    def write(value: Any) -> str:
        return value if isinstance(value, str) else json.dumps(value)

    return {"type": kind, "schema": write(schema),
            "references": [{"name": name, "schema": write(text)} for name, text in (references or {}).items()]}


class SchemaProcess:
    def __init__(self) -> None:
        self.socket, theirs = socket.socketpair()
        with theirs:
            self.process = subprocess.Popen([os.path.join(BUILD, "moldau-schema")], stdin=theirs, stdout=theirs)
        self.responses = self.socket.makefile("rb")

    def __enter__(self) -> "SchemaProcess":
        return self

    def __exit__(self, *_: object) -> None:
        self.responses.close()
        self.socket.close()
        self.process.wait()

    def exchange(self, operation: int, payload: bytes) -> bytes:
        self.socket.sendall(struct.pack(">BBI", operation, 0, len(payload)) + payload)
        header = self.responses.read(5)
        assert header, f"moldau-schema has ended with status {self.process.wait()} on {payload[:2000]!r}"
        is_done, length = struct.unpack(">BI", header)
        result = self.responses.read(length)
        if not is_done:
            raise Refused(result.decode())
        return result

    def request(self, operation: int, body: dict[str, Any]) -> str:
        return self.exchange(operation, json.dumps(body).encode()).decode()

    def load(self, definition: dict[str, Any]) -> "SchemaProcess":
        self.request(SCHEMA_LOAD, definition)
        return self

    def encode(self, text: str) -> bytes:
        return self.exchange(SCHEMA_ENCODE, text.encode())

    def decode(self, data: bytes) -> str:
        return self.exchange(SCHEMA_DECODE, data).decode()

    def parse(self, definition: dict[str, Any], **options: bool) -> str:
        return self.request(SCHEMA_PARSE, {**definition, **options})

    def check(self, new: dict[str, Any], old: dict[str, Any], reader: str = "new") -> list[str]:
        messages: list[str] = json.loads(self.request(SCHEMA_CHECK, {"new": new, "old": old, "reader": reader}))
        return messages
