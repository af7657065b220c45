"""Runs a test in namespaces of its own: it is root there, has only a loopback interface, and may mount."""

import functools
import json
import os
import signal
import subprocess
import sys
import tempfile

import pytest

from harness.cluster import BUILD
from harness.timing import scaled

SYSTEM_TESTS = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
WITH_NAMESPACES = os.path.join(SYSTEM_TESTS, "with-namespaces")
NAMESPACES = ["--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
UNSHARE = [WITH_NAMESPACES, *NAMESPACES]
# As a plugin, the harness has its asserts rewritten too.
PYTEST_ARGUMENTS = ["-q", "-s", "--noconftest", "-p", "harness", "-p", "no:cacheprovider", "--showlocals",
                    "--tb", "short", os.path.join(SYSTEM_TESTS, "harness/in_namespaces.py")]
# Below pytest's own limit, which would end the test without its output.
LIMIT_SECONDS = int(os.getenv("PYTEST_TIMEOUT", "900")) * 2 // 3


def sh(*commands):
    for command in commands:
        subprocess.run(command, shell=True, check=True, timeout=scaled(30))


@functools.cache
def start_fork_server(*options):
    """None if this machine has no such namespaces. The options are those of with-namespaces."""
    if subprocess.run([WITH_NAMESPACES, *options, *NAMESPACES, "true"], capture_output=True, check=False).returncode:
        return None
    command = [WITH_NAMESPACES, *options, "--", sys.executable, "-B", os.path.join(SYSTEM_TESTS, "fork-server")]
    return subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)


def ask_fork_server(server, **request):
    """Returns the test's exit status. If the wait is interrupted, the test ends with the server."""
    try:
        print(json.dumps(request), file=server.stdin, flush=True)
        return int(server.stdout.readline())
    except BaseException:
        start_fork_server.cache_clear()
        server.kill()
        server.wait()
        raise


def isolated_with_users(test):
    """Like isolated(), for a test that needs more users than root. Only the real root can run it."""
    return isolated(test, ["--real-root"], "hosts need root and namespaces")


def isolated(test, options=(), lack="user namespaces are not available"):
    """The test takes no arguments, and starts in an empty directory. Whatever it leaves running ends with it."""

    @functools.wraps(test)
    def run():
        server = start_fork_server(*options) or pytest.skip(lack)
        environment = dict(
            os.environ,
            ISOLATED_TEST=f"{test.__module__}:{test.__name__}",
            PYTEST_DISABLE_PLUGIN_AUTOLOAD="1",
            PYTHONPATH=f"{SYSTEM_TESTS}:{os.getenv('PYTHONPATH', '')}".rstrip(":"),
            MOLDAU_BUILD=os.path.abspath(BUILD),
            PATH=os.environ["PATH"] + ":/usr/sbin:/sbin",
        )
        with (tempfile.TemporaryDirectory(prefix="moldau-isolated-") as directory,
              tempfile.NamedTemporaryFile("r", prefix="moldau-isolated-", errors="replace") as output):
            status = ask_fork_server(server, arguments=PYTEST_ARGUMENTS, environment=environment, directory=directory,
                                     output=output.name, seconds=LIMIT_SECONDS)
            late = f"\nThe test did not end within {LIMIT_SECONDS} s." if status == -signal.SIGALRM else ""
            assert status == 0, output.read()[-25000:] + late

    return run
