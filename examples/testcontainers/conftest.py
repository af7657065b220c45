"""Testcontainers fixtures for Moldau: `bootstrap_servers` of one broker, and `msk`, a boto3 client. See
docs/start/ci.md.

pip install testcontainers boto3 confluent-kafka pytest && pytest
"""

import os
from collections.abc import Iterator
from typing import Any

import boto3
import pytest
from testcontainers.community.kafka import KafkaContainer
from testcontainers.core.container import DockerContainer
from testcontainers.core.wait_strategies import LogMessageWaitStrategy

IMAGE = os.environ.get("MOLDAU_IMAGE", "moldau")
START_TIMEOUT_S = 600
API_PORT = 9080
MSK_PORTS = range(9100, 9106)  # one for each listener of each broker


@pytest.fixture(scope="session")
def bootstrap_servers() -> Iterator[str]:
    """The stock Kafka module, with only the image changed."""
    kafka = KafkaContainer(IMAGE).start(timeout=START_TIMEOUT_S)
    yield kafka.get_bootstrap_server()
    kafka.stop()


@pytest.fixture(scope="session")
def msk() -> Iterator[Any]:
    """Starts the container, tells it which ports it has got, and waits until it is ready."""
    container = DockerContainer(IMAGE).with_command("msk").with_exposed_ports(API_PORT, *MSK_PORTS)
    container.with_env("MOLDAU_ACCESS_KEY", "test:test").with_env("MOLDAU_AWAIT_ADDRESS", "true")
    with container.with_kwargs(shm_size="1g"):
        host = container.get_container_host_ip()
        mapped = [str(container.get_exposed_port(port)) for port in MSK_PORTS]
        status, output = container.exec(["moldau-advertise", host, *mapped])
        assert status == 0, output
        LogMessageWaitStrategy("(?m)^ready").with_startup_timeout(START_TIMEOUT_S).wait_until_ready(container)
        yield boto3.client("kafka", endpoint_url=f"http://{host}:{container.get_exposed_port(API_PORT)}",
                           region_name="us-east-1", aws_access_key_id="test", aws_secret_access_key="test")
