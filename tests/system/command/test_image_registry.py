"""The schema registry in the image: in the broker's container, and in place of a Compose file's registry service."""

import pytest

from harness.image import ImageContainer, make_image, share_image
from harness.isolated import isolated_with_users
from harness.schema_registry import OwnRegistry

BROKER = {"KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://localhost:9092"}
SERVICE = {
    "SCHEMA_REGISTRY_HOST_NAME": "schema-registry",
    "SCHEMA_REGISTRY_KAFKASTORE_BOOTSTRAP_SERVERS": "PLAINTEXT://absent:9092,PLAINTEXT://kafka:9092",
    "SCHEMA_REGISTRY_LISTENERS": "http://0.0.0.0:8085",
    "SCHEMA_REGISTRY_SCHEMA_COMPATIBILITY_LEVEL": "full",
}


@pytest.fixture(scope="module", autouse=True)
def image(tmp_path_factory):
    yield from share_image(tmp_path_factory)


def start_service(name, **changes):
    return ImageContainer(make_image(), name, variables=SERVICE | changes, hosts={"kafka": "127.0.0.1"}).start()


@isolated_with_users
def test_the_registrys_service_waits_for_the_brokers_registry_and_forwards_to_it():
    service = start_service("schema-registry")
    service.wait_for_log("needs KAFKA_SCHEMA_REGISTRY_LISTENERS")
    assert service.attempt("moldau-health").returncode == 1 and "SCHEMA_REGISTRY_HOST_NAME" in service.log()
    broker = ImageContainer(make_image(), variables=BROKER | {"KAFKA_SCHEMA_REGISTRY_LISTENERS": "http://0.0.0.0:8081"})
    broker.start().wait_for_log("^registry http://127.0.0.1:8081")
    service.wait_for_log()
    service.run("moldau-health")
    registry = OwnRegistry("http://127.0.0.1:8085")
    assert registry.call("GET", "/config") == {"compatibilityLevel": "FULL"}
    assert registry.add("orders-value", {"type": "enum", "name": "E", "symbols": [f"S{i}" for i in range(20000)]}) == 1
    assert "orders-value" in broker.run("moldau schemas list")
    assert service.stop() == broker.stop() == 0


@isolated_with_users
def test_the_service_refuses_security_that_it_cannot_provide():
    for name, changes in {"tls": {"SCHEMA_REGISTRY_LISTENERS": "https://0.0.0.0:8081"},
                          "basic": {"SCHEMA_REGISTRY_AUTHENTICATION_METHOD": "BASIC"}}.items():
        service = start_service(name, **changes)
        assert service.wait() == 2 and next(iter(changes)) in service.log()
