"""Whoever has logged in with a password loses the connection when that password is replaced, if the client asks."""
import hashlib
import json
import os
import socket
import subprocess
import threading

import pytest

from harness import secured
from harness.cluster import BUILD, wait_for
from harness.old_kafka import DUPLICATE_RESOURCE, relay_as_kafka_2_8
from harness.timing import scaled

BOTH = {"SCRAM-SHA-256", "SCRAM-SHA-512"}


@pytest.fixture(scope="module", name="cluster")
def cluster_fixture():
    for cluster in secured.serve(brokers=1, settings={"workers": 1}):
        cluster.moldau("users", "set", "admin", stdin="secret")
        yield cluster


@pytest.fixture(name="run")
def run_fixture(cluster, tmp_path, monkeypatch):
    login = cluster.properties("by-password", {
        "security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-512", "sasl.username": "admin",
        "sasl.password": "secret", "ssl.ca.location": cluster.ca.certificate})
    monkeypatch.chdir(tmp_path)

    def run(way, user, password, *options):
        (tmp_path / "password").write_text(password)
        (tmp_path / "kafka.yaml").write_text(f"users: {{{user}: {{password: {{file: password}}}}}}")
        words = {"set": ["users", "set", user, "--password-file", "password"],
                 "create": ["users", "create", user, "--reset-password", "--password-file", "password"],
                 "apply": ["apply", "kafka.yaml"]}[way]
        result = cluster.command("SCRAM", login, *words, *options)
        assert result.returncode == 0, result
        return result
    return run


def is_open(connection):
    try:
        return connection.call("ApiVersions", 0) is not None
    except OSError:
        return False


def list_mechanisms(cluster, user):
    return {row["mechanism"] for row in json.loads(cluster.moldau("users", "list", user, "--output", "json").stdout)}


@pytest.mark.parametrize("way", ["set", "create", "apply"])
@pytest.mark.parametrize("had", [None, *sorted(BOTH)])
def test_the_old_connections_are_closed(cluster, run, way, had):
    user = f"{way}-{had}"
    run("set", user, "leaked", *(["--mechanism", had] if had else []))
    with cluster.connect("SCRAM").login(user, "leaked") as thief:
        run(way, user, "new")
        wait_for("the connection is closed", lambda: not is_open(thief))
    assert list_mechanisms(cluster, user) == BOTH
    with cluster.connect("SCRAM").login(user, "new") as application:
        run("apply", user, "new")
        run(way, user, "routine", "--keep-connections")
        assert is_open(application)


def test_one_mechanism_is_replaced_alone(cluster, run):
    run("set", "one", "leaked", "--mechanism", "SCRAM-SHA-512")
    with cluster.connect("SCRAM").login("one", "leaked") as thief:
        run("set", "one", "new", "--mechanism", "SCRAM-SHA-512")
        wait_for("the connection is closed", lambda: not is_open(thief))
    assert list_mechanisms(cluster, "one") == {"SCRAM-SHA-512"}


def test_the_command_says_that_it_keeps_the_connections_of_its_own_user(cluster, run):
    assert "the connections of admin stay open" in run("set", "admin", "secret").stderr
    assert list_mechanisms(cluster, "admin") == BOTH


def alter(cluster, user, passwords, deletions=0):
    """With SCRAM-SHA-512 and a new salt, as Kafka's clients do. Returns the error code."""
    salt, credential = os.urandom(16), {"name": user, "mechanism": 2}
    upsertions = [{**credential, "iterations": 4096, "salt": salt,
                   "salted_password": hashlib.pbkdf2_hmac("sha512", password.encode(), salt, 4096)}
                  for password in passwords]
    with cluster.connect("SCRAM").login("admin", "secret") as connection:
        result, = connection.call("AlterUserScramCredentials", 0, deletions=[credential] * deletions,
                                  upsertions=upsertions)["results"]
    return result["error_code"]


def test_kafkas_request_closes_connections_only_if_it_deletes_the_credential_too(cluster):
    assert alter(cluster, "operated", ["first"]) == 0
    with cluster.connect("SCRAM").login("operated", "first") as application:
        for password in "first", "first", "second":
            assert alter(cluster, "operated", [password]) == 0
            with cluster.connect("SCRAM").login("operated", password):
                assert is_open(application)
        for passwords, deletions in (["a", "b"], 0), (["a", "b"], 1), (["a"], 2), ([], 2):
            assert alter(cluster, "operated", passwords, deletions) == DUPLICATE_RESOURCE
        assert is_open(application)
        assert alter(cluster, "operated", ["third"], deletions=1) == 0
        wait_for("the connection is closed", lambda: not is_open(application))
    with cluster.connect("SCRAM").login("operated", "third") as application:
        assert is_open(application)


def test_the_command_says_that_apache_kafka_keeps_the_connections(replicated):
    listener = socket.create_server(("127.0.0.1", 0))
    address = f"127.0.0.1:{listener.getsockname()[1]}"
    kafka = replicated(brokers=1, settings={"advertised.listeners": f"PLAINTEXT://{address}"}, plaintext=True)
    threading.Thread(target=relay_as_kafka_2_8, args=(listener, kafka.brokers[1]), daemon=True).start()

    def set_password(iterations, *options):
        errors = subprocess.run(
            [f"{BUILD}/moldau", "users", "set", "app", "--iterations", str(iterations), "--bootstrap", address,
             *options], input="secret", capture_output=True, text=True, timeout=scaled(60), check=True).stderr
        rows = json.loads(kafka.moldau("users", "list", "--output", "json").stdout)
        assert [row["iterations"] for row in rows] == [iterations] * 2
        return errors

    assert "stay open" not in set_password(4096)
    assert "the connections of app stay open" in set_password(4097)
    assert "stay open" not in set_password(4098, "--keep-connections")
