"""Certificates as companies issue them: an intermediate CA as the trust anchor, and encrypted keys."""

import os
import subprocess

import pytest
from kazoo.client import KazooClient

from harness.cluster import BUILD, free_port
from harness.procs import Pair
from harness.timing import scaled
from harness.x509 import LOOPBACK, make_certificate

QUORUM = os.path.abspath(f"{BUILD}/moldau-quorum")


@pytest.fixture(scope="module")
def pki(tmp_path_factory):
    """root signs the CAs issuer and sibling, which sign node and stranger. node.pem also holds its encrypted key."""
    directory = tmp_path_factory.mktemp("pki")

    def issue(name, by, **options):
        signer = {"issuer": directory / f"{by}.crt", "issuer_key": directory / f"{by}.key"} if by else {}
        subject = f"/OU=moldau-quorum/CN={name}"
        make_certificate(directory / f"{name}.crt", subject, key=directory / f"{name}.key", **signer, **options)

    issue("root", None)
    for ca, leaf in (("issuer", "node"), ("sibling", "stranger")):
        issue(ca, "root", is_ca=True)
        issue(leaf, ca, names=LOOPBACK)
    key = subprocess.check_output(
        ["openssl", "pkcs8", "-topk8", "-in", directory / "node.key", "-passout", "pass:s3 cret"]
    )
    (directory / "node.pem").write_bytes(key + (directory / "node.crt").read_bytes())
    (directory / "password").write_text("s3 cret\n")
    return directory


def zoo_command(pki, tmp_path, port, password_line):
    (tmp_path / "zoo.cfg").write_text(
        f"dataDir={tmp_path}\nsecureClientPortAddress=127.0.0.1\nsecureClientPort={port}\n"
        f"ssl.keyStore.location={pki}/node.pem\n"
        f"ssl.trustStore.location={pki}/issuer.crt\nssl.trustStore.type=PEM\n{password_line}\n"
    )
    return [QUORUM, "--zookeeper-config", tmp_path / "zoo.cfg"]


@pytest.mark.parametrize("password_line", ["ssl.keyStore.password=s3 cret", "ssl.keyStore.passwordPath=password"])
def test_zookeeper_port(pki, tmp_path, password_line):
    port = free_port()

    def client(name):
        return KazooClient(
            f"127.0.0.1:{port}",
            use_ssl=True,
            certfile=f"{pki}/{name}.crt",
            keyfile=f"{pki}/{name}.key",
            verify_certs=False,
        )

    with subprocess.Popen(
        zoo_command(pki, tmp_path, port, password_line), cwd=pki, stderr=subprocess.PIPE, text=True
    ) as node:
        trusted, stranger = client("node"), client("stranger")
        try:
            trusted.start(30)
            assert trusted.create("/x") == "/x"
            stranger.start_async()
            assert any("a TLS connection was refused" in line for line in node.stderr) and not stranger.connected
        finally:
            trusted.stop()
            stranger.stop()
            node.terminate()


@pytest.mark.parametrize(
    "password_line, reason", [("", "no password is set"), ("ssl.keyStore.password=x", "password is wrong")]
)
def test_a_key_that_cannot_be_decrypted(pki, tmp_path, password_line, reason):
    r = subprocess.run(
        [*zoo_command(pki, tmp_path, free_port(), password_line), "-n"],
        capture_output=True,
        text=True,
        timeout=scaled(30),
        check=False,
    )
    assert r.returncode == 1 and "is encrypted" in r.stderr and reason in r.stderr, r.stderr


def test_broker_and_quorum(pki):
    pair = Pair(
        f"quorum.tls.certificate={pki}/node.crt",
        f"quorum.tls.key={pki}/node.pem",
        "quorum.tls.key.password=s3 cret",
        f"quorum.tls.ca={pki}/issuer.crt",
    )
    try:
        tls = ["--tls-certificate", "node.crt", "--tls-key", "node.pem", "--tls-key-password", "s3 cret"]
        listen = ["--listen", f"127.0.0.1:{pair.quorum_port}", "--tls-ca", "issuer.crt"]
        pair.quorum = subprocess.Popen([QUORUM, "--data-dir", f"{pair.dir}/quorum", *listen, *tls], cwd=pki)
        pair.start_broker().moldau("topics", "create", "t")
    finally:
        pair.finish()
