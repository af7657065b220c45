"""A mock of Kubernetes' API server, for the launcher. tests/kubernetes has the real one."""

import itertools
import json
import queue
import ssl
import threading
import time
import urllib.parse
from collections import defaultdict
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from harness.cluster import wait_for
from harness.x509 import LOOPBACK, make_certificate


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def log_message(self, *_):
        pass

    def respond(self, status, body=None, headers=()):
        """In chunks: to a newer libcurl, a body that ends with its connection is cut short. A watch has no `body`."""
        self.send_response(status)
        for header in (*headers, ("Transfer-Encoding", "chunked"), ("Connection", "close")):
            self.send_header(*header)
        self.end_headers()
        if body is not None:
            self.write_chunk(json.dumps(body).encode())
            self.write_chunk(b"")

    def write_chunk(self, data):
        self.wfile.write(b"%x\r\n%s\r\n" % (len(data), data))

    def note(self, name=None):
        url = urllib.parse.urlparse(self.path)
        self.kind, self.query = url.path.split("/namespaces/streams/")[1], dict(urllib.parse.parse_qsl(url.query))
        self.server.requests.append({"method": self.command, "kind": self.kind, "name": name, "at": time.monotonic(),
                                     "token": self.headers["Authorization"], **self.query})

    def do_GET(self):
        self.note()
        if "watch" not in self.query:
            self.respond(200, {"metadata": {"resourceVersion": "1"}, "items": self.server.objects[self.kind]})
            return
        self.respond(200)
        while event := self.server.events[self.kind].get():
            self.write_chunk(json.dumps(event).encode() + b"\n")
        self.write_chunk(b"")

    def do_POST(self):
        manifest = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.note(manifest["metadata"]["name"])
        if self.kind in self.server.refusals:
            status, reason, *headers = self.server.refusals[self.kind]
            self.respond(status, {"reason": reason, "message": f"refused: {reason}"}, headers)
            return
        manifest["metadata"]["resourceVersion"] = str(next(self.server.versions))
        self.server.objects[self.kind].append(manifest)
        self.server.events[self.kind].put({"type": "ADDED", "object": manifest})
        self.respond(201, manifest)

    def do_PUT(self):
        self.note()
        self.respond(409, {"reason": "Conflict", "message": "the object has been modified"})

    do_PATCH = do_PUT

    def do_DELETE(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        if not self.server.allows_deletion:
            self.do_PUT()
            return
        self.note()
        kind, name = self.kind.split("/")
        self.server.objects[kind] = [kept for kept in self.server.objects[kind] if kept["metadata"]["name"] != name]
        self.respond(200, {})


class ApiServer(ThreadingHTTPServer):
    """Creates objects and tells one watcher. None in `events` ends a watch."""
    request_queue_size = 64
    allows_deletion = False

    def __init__(self):
        super().__init__(("127.0.0.1", 6443), Handler)
        make_certificate("api.crt", "/CN=api", LOOPBACK, key="api.key")
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain("api.crt", "api.key")
        self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        self.requests, self.refusals, self.versions = [], {}, itertools.count(2)
        self.objects = defaultdict(list)
        self.events = {kind: queue.Queue() for kind in (
            "pods", "statefulsets", "services", "persistentvolumeclaims", "secrets", "poddisruptionbudgets")}
        Path("token").write_text("first\n")
        Path("kubeconfig").write_text(json.dumps({
            "current-context": "c",
            "contexts": [{"name": "c", "context": {"cluster": "k", "user": "u", "namespace": "streams"}}],
            "clusters": [{"name": "k", "cluster": {"server": "https://127.0.0.1:6443",
                                                   "certificate-authority": "api.crt"}}],
            "users": [{"name": "u", "user": {"tokenFile": "token"}}]}))
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def find(self, **wanted):
        return [request for request in self.requests if wanted.items() <= request.items()]

    def wait_for(self, count=1, **wanted):
        return wait_for(f"{count} requests with {wanted}", lambda: len(found := self.find(**wanted)) >= count and found)
