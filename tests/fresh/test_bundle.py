"""The bundle in a foreign root. tests/fresh/bundle prepares the root and runs these."""

import contextlib
import os
import shutil
import signal
import socket
import struct
import threading
from pathlib import Path

from confluent_kafka import Producer

from harness.browser import Browser
from harness.cluster import BUILD, Cluster, children, run, wait_for
from harness.control_plane import ControlPlane
from harness.isolated import isolated
from harness.tiered.s3_mock import S3Mock, s3_settings
from harness.tiered.store_check import check as check_store
from harness.x509 import make_certificate

ROOT, HOME = Path(os.environ["BUNDLE_ROOT"]), Path(os.environ["BUNDLE_HOME"])
CAS_OF_RHEL = ROOT / "etc/pki/tls/certs/ca-bundle.crt"


@contextlib.contextmanager
def trusted_by_system(certificate):
    CAS_OF_RHEL.parent.mkdir(parents=True, exist_ok=True)
    shutil.copy(certificate, CAS_OF_RHEL)
    try:
        yield
    finally:
        CAS_OF_RHEL.unlink()


def test_the_libraries_are_listed_with_versions_and_licences():
    docs = HOME / "share/doc/moldau"
    rows = {row[0]: row[1:] for row in map(str.split, (docs / "THIRD-PARTY.txt").read_text().splitlines()[3:])}
    assert {"curl", "glibc", "libevent", "openssl", "mithril", "protobuf", "re2"} <= rows.keys()
    for name, (version, *licence) in rows.items():
        assert version[0].isdigit() and licence and (docs / "third-party" / name).stat().st_size > 0
    assert (HOME / "share/man/man8/moldau-broker.8").exists()


@isolated
def test_a_managed_cluster_serves_records_over_tls_and_in_the_console():
    with ControlPlane(dev=True) as plane, Browser(plane) as browser:
        cluster = plane.create("shop", EncryptionInfo={"EncryptionInTransit": {"ClientBroker": "TLS"}})
        brokers = plane.msk.get_bootstrap_brokers(ClusterArn=cluster.arn)["BootstrapBrokerStringTls"]
        Path("tls.properties").write_text("security.protocol=SSL\n")
        over_tls = ["--bootstrap", brokers, "--command-config", "tls.properties"]
        assert plane.run(f"{BUILD}/moldau", "topics", "list", *over_tls, "--timeout", "3").returncode != 0
        with trusted_by_system("data/ca.pem"):
            run(f"{BUILD}/moldau", "topics", "create", "t", *over_tls)
            settings = {"bootstrap.servers": brokers, "security.protocol": "SSL", "ssl.ca.location": str(CAS_OF_RHEL)}
            for codec in "gzip", "snappy", "lz4", "zstd":
                producer = Producer({**settings, "compression.type": codec})
                producer.produce("t", codec * 50)
                assert producer.flush(60) == 0
            read = run(f"{BUILD}/moldau", "consume", "t", "--from-beginning", "--count", "4", *over_tls)
        assert read.split() == [codec * 50 for codec in ("gzip", "snappy", "lz4", "zstd")]
        browser.sign_in()
        browser.open("/clusters/shop/topics/t")
        browser.see("zstdzstd")


@isolated
def test_a_settings_file_in_utf16_is_read():
    cluster = Cluster().start()
    Path("client.properties").write_text("client.id=café\n", encoding="utf-16")
    cluster.moldau("topics", "create", "t", "--command-config", "client.properties")
    assert "t" in cluster.moldau("topics", "list").stdout.split()


@isolated
def test_workers_are_confined_and_a_new_release_takes_over():
    cluster = Cluster().start()
    cluster.moldau("topics", "create", "t")
    cluster.moldau("produce", "t", stdin="before\n")
    for pid in cluster.roles()["worker"]:
        assert "Seccomp:\t2" in Path(f"/proc/{pid}/status").read_text()
    program = HOME / "bin/moldau-broker"
    os.rename(shutil.copy(program, f"{program}.new"), program)
    os.kill(cluster.roles()["supervisor"][0], signal.SIGUSR2)
    wait_for("the upgrade", lambda: "every process was replaced" in cluster.tail(1000), 60)
    assert {os.stat(f"/proc/{pid}/exe").st_ino for pid in cluster.roles()["worker"]} == {program.stat().st_ino}
    assert cluster.moldau("consume", "t", "--from-beginning", "--count", "1").stdout == "before\n"
    assert not any(".so" in Path(f"/proc/{pid}/maps").read_text() for pid in children(cluster.proc.pid))
    cluster.finish()


def serve_names(server):
    """Every name has the address 127.0.0.1, and no IPv6 address."""
    while True:
        query, client = server.recvfrom(512)
        question = query[12 : query.index(b"\0", 12) + 5]
        is_ipv4 = question[-4:-2] == b"\0\1"
        answer = struct.pack(">HHHIH4B", 0xC00C, 1, 1, 60, 4, 127, 0, 0, 1) if is_ipv4 else b""
        server.sendto(query[:2] + struct.pack(">5H", 0x8180, 1, is_ipv4, 0, 0) + question + answer, client)


@isolated
def test_names_resolve_and_the_systems_cas_are_trusted():
    (ROOT / "etc/nsswitch.conf").write_text("hosts: myhostname resolve [!UNAVAIL=return] sss\npasswd: sss\n")
    (ROOT / "etc/hosts").write_text("127.0.0.1 listed.test\n")
    (ROOT / "etc/resolv.conf").write_text("nameserver 127.0.0.1\n")
    make_certificate("ca.pem", "/CN=ca")
    make_certificate("s3.pem", "/CN=s3", "DNS:listed.test,DNS:served.test", issuer="ca.pem")
    with S3Mock("s3.pem") as s3, socket.socket(type=socket.SOCK_DGRAM) as names:

        def check(host):
            return check_store(s3_settings(f"https://{host}:{s3.port}", s3_path_style_access_enabled="true"))

        assert check("listed.test").returncode != 0
        with trusted_by_system("ca.pem"):
            assert (result := check("listed.test")).returncode == 0, result
            names.bind(("127.0.0.1", 53))
            threading.Thread(target=serve_names, args=(names,), daemon=True).start()
            assert (result := check("served.test")).returncode == 0, result
            assert check("other.test").returncode != 0
