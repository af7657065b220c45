"""Which servers the HTTP client trusts. A schema registry stands for all of them."""

import subprocess

import pytest

from cluster import Cluster
from schema_registry import Registry, framed

ADDRESS = "subjectAltName=IP:127.0.0.1"


@pytest.fixture(scope="module")
def cluster():
    c = Cluster(workers=1).start()
    c.moldau("topics", "create", "t", "-p", "1")
    c.moldau("produce", "t", "--input", "json", stdin=f'{{"value_hex": "{framed(1, bytes([14])).hex()}"}}\n')
    yield c
    c.finish()


def issue(path, subject, issuer=None, extension="basicConstraints=critical,CA:TRUE"):
    """Writes a key and its certificate."""
    command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -config /dev/null".split()
    command += ["-subj", f"/CN={subject}", "-addext", extension, "-keyout", path, "-out", path]
    subprocess.run(command + (["-CA", issuer, "-CAkey", issuer] if issuer else []), check=True, capture_output=True)


@pytest.mark.parametrize(
    "subject, extension, trusted, is_accepted",
    [
        ("r", ADDRESS, "root", True),
        ("r", ADDRESS, "SSL_CERT_FILE", True),
        ("r", ADDRESS, "intermediate", False),
        ("r", ADDRESS, "stranger", False),
        ("r", ADDRESS, "no certificate", False),
        ("r", "subjectAltName=IP:127.0.0.2", "root", False),
        ("r", "subjectAltName=DNS:127.0.0.1", "root", False),
        ("127.0.0.1", "basicConstraints=CA:FALSE", "root", False),
    ],
)
def test_a_server_needs_its_address_and_a_chain_to_a_trusted_root(
    cluster, tmp_path, monkeypatch, subject, extension, trusted, is_accepted
):
    root, intermediate, server = tmp_path / "root", tmp_path / "intermediate", tmp_path / "server"
    issue(root, "root")
    issue(tmp_path / "stranger", "root")
    issue(intermediate, "intermediate", root)
    issue(server, subject, intermediate, extension)
    server.write_text(server.read_text() + intermediate.read_text())
    (tmp_path / "no certificate").write_text("")
    # With a CA of its own, a client does not trust the system's.
    monkeypatch.setenv("SSL_CERT_FILE", str(root))
    options = [] if trusted == "SSL_CERT_FILE" else ["-X", f"schema.registry.ssl.ca.location={tmp_path / trusted}"]
    options += ["-o", "beginning", "-e", "--output", "json"]
    with Registry(identity=server) as registry:
        assert registry.add("s", '"long"') == 1
        output = cluster.moldau("consume", "t", "-r", registry.url, *options)
    assert ("value_decoded" in output.stdout) == is_accepted, output.stdout
    assert ("not trusted" in output.stdout) != is_accepted
    assert bool(registry.requests) == is_accepted
