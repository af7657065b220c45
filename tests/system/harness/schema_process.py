"""moldau-schema, asked directly for the registry's two operations. src/schema/protocol.h describes them."""
import json
import os
import socket
import struct
import subprocess
from typing import Any

from harness.cluster import BUILD

SCHEMA_PARSE, SCHEMA_CHECK = 15, 16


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

    def request(self, operation: int, body: dict[str, Any]) -> str:
        payload = json.dumps(body).encode()
        self.socket.sendall(struct.pack(">BBI", operation, 0, len(payload)) + payload)
        header = self.responses.read(5)
        assert header, f"moldau-schema has ended with status {self.process.wait()} on {payload[:2000]!r}"
        is_done, length = struct.unpack(">BI", header)
        result = self.responses.read(length).decode()
        if not is_done:
            raise Refused(result)
        return result

    def parse(self, definition: dict[str, Any], **options: bool) -> str:
        return self.request(SCHEMA_PARSE, {**definition, **options})

    def check(self, new: dict[str, Any], old: dict[str, Any], reader: str = "new") -> list[str]:
        messages: list[str] = json.loads(self.request(SCHEMA_CHECK, {"new": new, "old": old, "reader": reader}))
        return messages
