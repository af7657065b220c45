"""The image under Debian's Docker: the commands of docs/start/ci.md, the Compose file, and Testcontainers' modules.

Start it with ./run. There is no registry, so the image is loaded and not built, and Compose does not start moto.
"""

import os
import re
import subprocess
from pathlib import Path

import pytest

from harness.control_plane import OFFLINE_AWS
from guest import ADDRESS, PATIENCE_S, Guest
from managed import say

TOP = Path(__file__).resolve().parents[2]
DOCKER = {"DOCKER_HOST": f"tcp://{ADDRESS}:2375", "TESTCONTAINERS_RYUK_DISABLED": "true",
          "TESTCONTAINERS_CHECKS_DISABLE": "true", **OFFLINE_AWS}


def run(*command):
    subprocess.run(command, env={**os.environ, **DOCKER}, timeout=2 * PATIENCE_S, check=True)


@pytest.fixture(scope="module")
def guest():
    guest = Guest(forwarded=[9080, *range(9100, 9103)])
    guest.run("DEBIAN_FRONTEND=noninteractive dpkg -i /mnt/apparmor.deb")
    guest.run(f"systemd-run -u engine dockerd -H unix:///run/docker.sock -H {DOCKER['DOCKER_HOST']} --tls=false")
    guest.wait_for("docker info")
    name, = re.findall(r"^Loaded image: (moldau:\S+)$", guest.run("docker load -i /mnt/moldau.oci.tar"), re.MULTILINE)
    guest.run(f"docker tag {name} moldau")
    say(f"{guest.run('docker --version').strip()} has loaded {name}")
    yield guest
    guest.stop()


def test_the_commands_of_the_manual(guest):
    """Docker's commands run in the guest, and the clients here, to which its loopback ports are forwarded."""
    block = re.search(r"```sh\n(.*?)```", (TOP / "docs/start/ci.md").read_text(), re.DOTALL)[1]
    engine, clients = block.split("\n\n")
    guest.run(engine.removeprefix("docker build -t moldau .\n"))
    guest.wait_for("docker logs moldau | grep ^ready")
    run("sh", "-ec", clients)
    assert "BEGIN CERTIFICATE" in Path("ca.pem").read_text()
    assert guest.run("docker exec moldau moldau console").startswith("http://127.0.0.1:9080/")
    guest.run("docker stop -t 120 moldau")
    assert guest.run("docker wait moldau; docker rm -v moldau").split() == ["0", "moldau"]
    say("the commands of start/ci.md have run")


def test_the_python_fixtures(guest):
    run("tools/python/bin/python", "-B", "-m", "pytest", "-q", "-p", "no:cacheprovider",
        TOP / "examples/testcontainers")
    say("the fixtures for Python have run")


def test_the_python_module_with_kraft(guest):
    """The module takes the tag for a release of Confluent Platform."""
    guest.run("docker tag moldau moldau:7.6.0")
    run("tools/python/bin/python", "-B", "-c", f"""if True:
        import runpy
        from testcontainers.community.kafka import KafkaContainer
        write_and_read = runpy.run_path("{TOP}/examples/testcontainers/test_msk.py")["write_and_read"]
        kafka = KafkaContainer("moldau:7.6.0").with_kraft().start(timeout={PATIENCE_S})
        write_and_read(kafka.get_bootstrap_server())
        assert b"orders" in kafka.exec("moldau topics list").output
        kafka.stop()""")


def test_the_java_fixtures(guest):
    run("java", "-XX:TieredStopAtLevel=1", "-cp", "tools/java/target/test-classes:tools/java/target/dependency/*",
        "org.junit.runner.JUnitCore", "MoldauTest")
    say("the fixtures for Java have run")


def test_the_compose_file(guest):
    compose = ["tools/compose/bin/docker-compose", "-f", TOP / "examples/compose/compose.yaml"]
    run(*compose, "up", "--wait", "--no-build", "moldau")
    guest.run("docker exec compose-moldau-1 moldau clusters create demo --zones a --timeout 600")
    assert "moldau.localhost:9100" in guest.run("docker exec compose-moldau-1 moldau clusters describe demo")
    run(*compose, "down", "--volumes")
    say("the Compose file has run")
