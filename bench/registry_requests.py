"""Requests to a schema registry, and its processes, for bench/registry and bench/sweep."""
import http.client
import json
import time
from collections.abc import Sequence
from pathlib import Path

START_TIMEOUT_S = 900
Request = tuple[str, str, str | None]


def list_family(pid: int) -> list[int]:
    """With all descendants. The harness's children() leaves out the launchers of moldau-schema, and so that too."""
    listed = (word for task in Path(f"/proc/{pid}/task").iterdir() for word in (task / "children").read_text().split())
    return [pid, *(member for child in listed for member in list_family(int(child)))]


def build_registration(n: int) -> Request:
    fields = [{"name": f"field_{i}", "type": ["null", "string"], "default": None} for i in range(10)]
    schema = json.dumps({"type": "record", "name": f"Record{n}", "fields": fields})
    return "POST", f"/subjects/topic-{n}-value/versions", json.dumps({"schema": schema})


def send_all(port: int, requests: Sequence[Request]) -> list[bytes]:
    connection, bodies = http.client.HTTPConnection("127.0.0.1", port, timeout=120), []
    for method, path, body in requests:
        connection.request(method, path, body and body.encode(), {"Content-Type": "application/json"})
        response = connection.getresponse()
        bodies.append(response.read())
        if response.status != 200:
            raise ConnectionError(f"{method} {path}: {response.status} {bodies[-1]!r}")
    connection.close()
    return bodies


def wait_until_served(port: int, request: Request) -> None:
    deadline = time.monotonic() + START_TIMEOUT_S
    while True:
        try:
            send_all(port, [request])
            return
        except (OSError, http.client.HTTPException):
            if time.monotonic() > deadline:
                raise
            time.sleep(0.02)
