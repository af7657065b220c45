"""Whoever has logged in with a password loses the connection when the moldau command replaces that password."""
import json

import pytest

from harness import secured
from harness.cluster import wait_for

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
