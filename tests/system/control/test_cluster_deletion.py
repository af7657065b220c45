"""`moldau clusters delete` asks no question, at which a script would wait."""

import os
import pty
import subprocess

from harness.cluster import BUILD
from harness.control_plane import ControlPlane
from harness.isolated import isolated
from harness.timing import scaled

DELETE = '"$MOLDAU" clusters delete demo'


def run_on_terminal(plane, command, typed):
    """The exit status, and what the terminal shows."""
    keyboard, terminal = pty.openpty()
    with open(keyboard, "r+b", buffering=0) as screen, open(terminal, "wb", buffering=0) as device:
        screen.write(typed)
        done = subprocess.run(["setsid", "--wait", "--ctty", "bash", "-c", f"{command}; exit $?"],
                              env=os.environ | plane.env | {"MOLDAU": f"{BUILD}/moldau"},
                              stdin=device, stdout=device, stderr=device, timeout=scaled(150), check=False)
        device.write(b"\0")
        shown = b""
        while not shown.endswith(b"\0"):
            shown += screen.read(4096)
    return done.returncode, shown.decode()


def create(plane):
    created = plane.clusters("create", "demo", "--zones", "a")
    assert created.returncode == 0, created.stderr


@isolated
def test_a_script_is_not_asked_even_on_a_terminal():
    with ControlPlane() as plane:
        for command in DELETE, f"exec {DELETE}", f"set -m; {DELETE}", f"set -m; (exec {DELETE})", f"{DELETE} --yes":
            create(plane)
            status, shown = run_on_terminal(plane, command, b"n\n")
            assert status == 0 and "[y/N]" not in shown, (command, shown)
            assert "demo" not in plane.clusters("list").stdout
