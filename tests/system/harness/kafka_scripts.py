"""Runs the moldau command by the names of Kafka's command line tools."""
import os
import shlex
import subprocess

from harness.cluster import BUILD
from harness.timing import scaled


def start_tool(line: str, bootstrap: str | None, **options) -> subprocess.Popen:
    """The line begins with the tool's name. The bootstrap address, if there is one, follows that name."""
    name, *words = shlex.split(line)
    address = ["--bootstrap-server", bootstrap] if bootstrap else []
    return subprocess.Popen([name, *address, *words], executable=os.path.join(BUILD, "moldau"), text=True,
                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, **options)


def run_tool(line: str, bootstrap: str | None, stdin: str = "", **options) -> subprocess.CompletedProcess:
    with start_tool(line, bootstrap, **options) as process:
        try:
            output, errors = process.communicate(stdin, scaled(90))
        finally:
            process.kill()
    return subprocess.CompletedProcess(line, process.returncode, output, errors)
