"""An OpenID Connect provider that can misbehave. tests/interop/single-sign-on uses a real one."""

import base64
import hashlib
import json
import os
import secrets
import threading
import time
import urllib.parse
from pathlib import Path

from harness import mock_http
from harness.console import Page, moldau
from harness.secured import AUDIENCE, Authority, Issuer, base64url

CLIENT_ID, CLIENT_SECRET = "moldau-console", "canary+secret/%:"
MANY_GROUPS = [f"{i:08x}-aaaa-bbbb-cccc-0123456789ab" for i in range(200)]  # the most that Entra ID sends


class Handler(mock_http.Handler):
    def route(self):
        name = self.url.path.rsplit("/", 1)[1].replace("-", "_")
        if name not in ("openid_configuration", "keys", "authorize", "token", "userinfo"):
            raise mock_http.Refusal(404, "not_found")
        return name, getattr(self, name)

    def format_refusal(self, _, code):
        """Some providers repeat what they were sent."""
        return json.dumps({"error": code, "error_description": f"the secret is {CLIENT_SECRET}"}).encode()

    def openid_configuration(self):
        url = self.server.issuer
        document = {"issuer": url, "jwks_uri": f"{url}/keys", "authorization_endpoint": f"{url}/authorize?tenant=1",
                    "token_endpoint": f"{url}/token", "userinfo_endpoint": f"{url}/userinfo"}
        return 200, json.dumps(document | self.server.discovery).encode(), {}

    def keys(self):
        return 200, self.server.signer.key_set.encode(), {}

    def authorize(self):
        return 302, b"", {"Location": self.server.authorize(self.path)}

    def client(self, form):
        if "Authorization" not in self.headers:
            return form.get("client_id"), form.get("client_secret")
        name, secret = base64.b64decode(self.headers["Authorization"].split()[1]).decode().split(":", 1)
        return name, urllib.parse.unquote(secret)

    def token(self):
        form = dict(urllib.parse.parse_qsl(self.body.decode()))
        name, secret = self.client(form)
        if form["grant_type"] == "client_credentials":
            if secret != f"{name}-secret":
                raise mock_http.Refusal(401, "invalid_client")
            self.server.grants.append((name, form.get("scope")))
            token = self.server.token(name, aud=AUDIENCE, groups=self.server.applications[name])
            return 200, json.dumps({"access_token": token, "expires_in": 600}).encode(), {}
        asked, claims = self.server.codes.get(form["code"], ({}, None))  # it accepts a code twice
        if (name, secret) != (CLIENT_ID, self.server.secret):
            raise mock_http.Refusal(401, "invalid_client")
        challenge = base64url(hashlib.sha256(form["code_verifier"].encode()).digest())
        if (challenge, form["redirect_uri"]) != (asked.get("code_challenge"), asked.get("redirect_uri")):
            raise mock_http.Refusal(400, "invalid_grant")
        claims = {"aud": CLIENT_ID, "nonce": asked["nonce"], "iat": int(time.time())} | claims
        tokens = {"id_token": self.server.token(claims["sub"], **claims), "access_token": "a"}
        return 200, json.dumps(tokens).encode(), {}

    def userinfo(self):
        assert self.headers["Authorization"] == "Bearer a"
        return 200, json.dumps(self.server.user_info).encode(), {}


class IdentityProvider(mock_http.Server):
    """On HTTPS, with a CA of its own. Whoever comes to it is signed in at once, with the claims in `person`."""

    def __init__(self):
        self.ca, self.signer = Authority(os.getcwd(), "provider-ca"), Issuer(os.getcwd())
        super().__init__(Handler, "127.0.0.1", certificate=self.ca.issue("provider", "/CN=provider"))
        self.issuer, self.secret = f"{self.url}/realm", CLIENT_SECRET
        self.person, self.user_info, self.discovery, self.codes, self.applications = {}, {}, {}, {}, {}
        self.grants, self.hangs, self.released = [], set(), threading.Event()
        self.refusal = None  # the parameters of an error, which it sends instead of a code

    def take_fault(self, operation, _):
        return self.released if operation in self.hangs else None

    def token(self, subject, **claims):
        return self.signer.token(subject, **{"iss": self.issuer} | claims)

    def authorize(self, url):
        """The address to which the browser returns."""
        self.asked = dict(urllib.parse.parse_qsl(urllib.parse.urlsplit(url).query))
        code = secrets.token_hex()
        self.codes[code] = self.asked, self.person
        response = (self.refusal or {"code": code}) | {"state": self.asked["state"]}
        return self.asked["redirect_uri"] + "?" + urllib.parse.urlencode(response)

    def set_up(self, plane, *options, console_url=None):
        Path("client-secret").write_text(CLIENT_SECRET + "\r\n")
        return moldau(plane, "roles", "set-provider", self.issuer, "--client-id", CLIENT_ID, "--client-secret-file",
                      "client-secret", "--console-url", console_url or plane.url + "/", "--provider-ca",
                      self.ca.certificate, *options)

    def visit(self, page, **claims):
        """Goes to the provider as a person, and returns what the page would send to finish the sign-in."""
        self.person = {"sub": "1", "preferred_username": "alice"} | claims
        return self.go(page)

    def go(self, page):
        """The same with exactly the claims in `person`."""
        assert page.send("POST", "/console/sign-in", {}) == 200, page.body
        query = urllib.parse.urlsplit(self.authorize(page.body["url"])).query
        return dict(urllib.parse.parse_qsl(query), ticket=page.body["ticket"])

    def sign_in(self, page=None, **claims):
        """The page's body has the session, or the failure."""
        page = page or Page()
        page.sign_in(**self.visit(page, **claims))
        return page
