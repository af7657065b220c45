"""Builds the C programs of versus-kafka-client/, and reads the passes of its librdkafka client."""
import json
import os
import subprocess
from typing import Any

SOURCES = os.path.join(os.path.dirname(os.path.abspath(__file__)), "versus-kafka-client")


def build_load_client(directory: str, *libraries: str) -> str:
    program = f"{directory}/versus-kafka-load"
    subprocess.run(["cc", "-O2", "-o", program, f"{SOURCES}/load.c", *(libraries or ["-lrdkafka"]), "-pthread"],
                   check=True)
    return program


def build_sync_delay(directory: str, delay_ms: float) -> dict[str, str]:
    """Returns the environment in which each sync of a program takes so much longer."""
    library = os.path.abspath(f"{directory}/slow_sync.so")
    subprocess.run(["cc", "-O2", "-shared", "-fPIC", "-o", library, f"{SOURCES}/slow_sync.c"], check=True)
    return {"LD_PRELOAD": library, "SLOW_SYNC_US": str(round(delay_ms * 1000))}


def await_line(client: subprocess.Popen[str], word: str) -> None:
    """A pass is "begin", "end" and its result."""
    assert client.stdout and client.stdout.readline() == f"{word}\n", "the client failed"


def read_result(client: subprocess.Popen[str]) -> dict[str, Any]:
    assert client.stdout
    result: dict[str, Any] = json.loads(client.stdout.readline())
    assert result["missing"] == result["wrong"] == 0, "{missing} records missing, {wrong} wrong".format(**result)
    return result
