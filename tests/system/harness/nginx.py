"""Debian's nginx as a reverse proxy in front of the console. Use it inside an @isolated test."""

import contextlib
import os
import socket
import subprocess
from pathlib import Path

from harness.cluster import wait_for
from harness.x509 import make_certificate

URL = "https://kafka.test"
TLS = "listen 127.0.0.1:443 ssl; ssl_certificate nginx.crt; ssl_certificate_key nginx.key;"


def is_listening():
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", 443)) == 0


@contextlib.contextmanager
def nginx(location, others=""):
    """Serves URL. location: the directives for all its paths. others: further blocks in `http`."""
    make_certificate("nginx.crt", "/CN=kafka.test", "DNS:kafka.test", key="nginx.key")
    temporary = "".join(f"{kind}_temp_path nginx; " for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    Path("nginx.conf").write_text(f"""daemon off; master_process off; user root; pid nginx.pid; events {{}}
        error_log errors.log;
        http {{ access_log nginx.log; {temporary} {others} server {{ {TLS} location / {{ {location} }} }} }}""")
    with subprocess.Popen(["nginx", "-p", os.getcwd(), "-c", "nginx.conf", "-e", "errors.log"]) as process:
        try:
            wait_for("nginx listens", lambda: process.poll() is not None or is_listening())
            assert process.poll() is None, Path("errors.log").read_text()
            yield
        finally:
            process.terminate()
