"""Any Kafka request and response as dictionaries, encoded by the schemas in proto/kafka. Tagged fields are skipped
when reading, and written only when the dictionary has them."""
import base64
import dataclasses
import functools
import glob
import hashlib
import hmac
import os
import socket
import struct

from harness import logins, polling
from harness.timing import scaled
from harness.x509 import strict_context

SCHEMAS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../../proto/kafka/*.wire")
NUMBERS = {"bool": "?", "int8": "b", "int16": "h", "uint16": "H", "int32": "i", "uint32": "I", "int64": "q",
           "float64": "d"}


@dataclasses.dataclass
class Field:
    name: str
    kind: str
    array: bool
    versions: range
    default: object
    tag: object


@dataclasses.dataclass
class Api:
    key: int
    name: str
    flexible: range
    sides: dict  # "request" or "response" -> structure name ("" for the message) -> fields


def parse_versions(text):
    low, _, high = text.rstrip("+").partition("-")
    return range(0) if text == "none" else range(int(low), 999 if text.endswith("+") else int(high or low) + 1)


def parse_field(words):
    def after(word):
        return words[words.index(word, 2) + 1] if word in words[2:] else None
    kind, default = words[1].strip("[]?"), after("default")
    if default not in (None, "null") and kind in NUMBERS:
        default = default == "true" if kind == "bool" else int(default, 0)
    elif default != "null":
        default = [] if words[1][0] == "[" else 0 if kind in NUMBERS else "" if kind == "string" else \
            bytes(16) if kind == "uuid" else b"" if kind in ("bytes", "records") else {}
    else:
        default = None
    versions = parse_versions(words[2]) if len(words) > 2 and words[2][0].isdigit() else range(999)
    return Field(words[0], kind, words[1][0] == "[", versions, default, after("tag") and int(after("tag")))


def load_apis(paths):
    apis, side, fields = {}, {}, []
    for path in paths:
        with open(path) as f:
            lines = [line.split("#")[0] for line in f]
        for line in filter(str.strip, lines):
            words = line.split()
            if line[0] == "\t":
                fields.append(parse_field(words))
            elif words[0] == "api":
                flexible = words[words.index("flexible") + 1] if "flexible" in words else "none"
                api = apis[words[2]] = Api(int(words[1]), words[2], parse_versions(flexible), {})
            elif words[0] == "struct":
                fields = side[words[1]] = []
            else:
                fields = []
                side = {"": fields}
                if words[0] != "message":
                    api.sides[words[0]] = side
    return apis


APIS = load_apis(glob.glob(SCHEMAS))
OWN_SCHEMAS = [path for name in ("mirror*", "backup") for path in glob.glob(SCHEMAS.replace("kafka/*", name))]
ALL_APIS = {**APIS, **load_apis(OWN_SCHEMAS)}


def varint(n):
    return bytes([n]) if n < 0x80 else bytes([n & 0x7F | 0x80]) + varint(n >> 7)


class Codec:
    def __init__(self, api, side, version):
        self.structures, self.version, self.flexible = api.sides[side], version, version in api.flexible
        self.data, self.at = b"", 0
        self.reads_tags = api.name in ("ApiVersions", "Metadata")     # features and origins; other tags are skipped
        self.keeps_null = api.name == "StreamsGroupHeartbeat"       # its null arrays mean "unchanged", not "none"

    def fields(self, structure):
        return [f for f in self.structures[structure] if self.version in f.versions]

    def encode_length(self, n, code):
        return varint(n + 1) if self.flexible else struct.pack(">" + code, n)

    def encode_value(self, kind, value):
        if kind in NUMBERS:
            return struct.pack(">" + NUMBERS[kind], value)
        if kind == "uuid":
            return value
        if kind in self.structures:
            return b"\xff" if value is None else self.encode(value, kind)
        data = value.encode() if isinstance(value, str) else value
        return self.encode_length(-1 if data is None else len(data), "h" if kind == "string" else "i") + (data or b"")

    def encode_field(self, f, value):
        if not f.array and f.kind in self.structures and f.default is None and value is not None:
            return b"\1" + self.encode_value(f.kind, value)       # a nullable structure that is present
        if not f.array:
            return self.encode_value(f.kind, value)
        return self.encode_length(-1 if value is None else len(value), "i") + \
            b"".join(self.encode_value(f.kind, v) for v in value or [])

    def encode(self, values, structure=""):
        fields = self.fields(structure)
        data = b"".join(self.encode_field(f, values.get(f.name, f.default)) for f in fields if f.tag is None)
        tagged = [(f.tag, self.encode_field(f, values[f.name])) for f in fields
                  if f.tag is not None and f.name in values]
        tags = varint(len(tagged)) + b"".join(varint(tag) + varint(len(v)) + v for tag, v in tagged)
        return data + (tags if self.flexible else b"")

    def take(self, n):
        self.at += n
        assert self.at <= len(self.data), "the response is truncated"
        return self.data[self.at - n:self.at]

    def take_varint(self):
        byte = self.take(1)[0]
        return byte if byte < 0x80 else byte & 0x7F | self.take_varint() << 7

    def take_number(self, code):
        return struct.unpack(">" + code, self.take(struct.calcsize(">" + code)))[0]

    def take_length(self, code):
        return self.take_varint() - 1 if self.flexible else self.take_number(code)

    def decode_value(self, kind):
        if kind in NUMBERS:
            return self.take_number(NUMBERS[kind])
        if kind == "uuid":
            return self.take(16)
        if kind in self.structures:
            return self.decode(kind)
        n = self.take_length("h" if kind == "string" else "i")
        return None if n < 0 else self.take(n).decode() if kind == "string" else self.take(n)

    def decode_field(self, f):
        if f.array:
            n = self.take_length("i")
            return None if n < 0 and self.keeps_null else [self.decode_value(f.kind) for _ in range(n)]
        if f.kind in self.structures and f.default is None and self.take_number("b") < 0:
            return None
        return self.decode_value(f.kind)

    def decode(self, structure=""):
        values = {f.name: self.decode_field(f) for f in self.fields(structure) if f.tag is None}
        for _ in range(self.take_varint() if self.flexible else 0):
            tag, size = self.take_varint(), self.take_varint()
            known = [f for f in self.fields(structure) if self.reads_tags and f.tag == tag]
            if known:
                values[known[0].name] = self.decode_field(known[0])
            else:
                self.take(size)
        return values


salted_password = functools.cache(hashlib.pbkdf2_hmac)
context_trusting = functools.cache(lambda ca_file: strict_context(cafile=ca_file))


class Connection:
    """call() returns the response, or None if the broker closes the connection instead.

    Unless `tls` is given, it logs in at an address that logins.py knows."""

    def __init__(self, address, tls=None, client_id="test", timeout=None):
        host, port = address.rsplit(":", 1)
        login = None if tls else logins.find(address)
        self.client_id = client_id.encode()
        self.socket = socket.create_connection((host, int(port)), timeout or scaled(30))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if login:
            tls = context_trusting(login.ca_file)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname=host)
        if login:
            self.login_with_scram(login.user, login.password)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.socket.close()

    def send_frame(self, frame):
        self.socket.sendall(struct.pack(">i", len(frame)) + frame)

    def receive(self, n):
        data = bytearray()
        while len(data) < n:
            more = self.socket.recv(n - len(data))
            if not more:
                raise ConnectionResetError
            data += more
        return bytes(data)

    def receive_frame(self):
        return self.receive(struct.unpack(">i", self.receive(4))[0])

    def send(self, api_name, version, values):
        codec = Codec(ALL_APIS[api_name], "request", version)
        header = struct.pack(">hhih", ALL_APIS[api_name].key, version, 7, len(self.client_id)) + self.client_id
        self.send_frame(header + bytes(codec.flexible) + codec.encode(values))

    def call(self, api_name, version, **values):
        codec = Codec(ALL_APIS[api_name], "response", version)
        try:
            self.send(api_name, version, values)
            codec.data = self.receive_frame()
        except TimeoutError as e:
            raise TimeoutError(f"{api_name} v{version}") from e
        except OSError:
            return None
        codec.at = 4 + (codec.flexible and api_name != "ApiVersions")
        response = codec.decode()
        assert codec.at == len(codec.data), f"{api_name} v{version}: bytes follow the response"
        return response

    def authenticate(self, mechanism, token):
        """A login of one message. Returns the SaslAuthenticate response."""
        assert self.call("SaslHandshake", 1, mechanism=mechanism)["error_code"] == 0
        return self.call("SaslAuthenticate", 2, auth_bytes=token)

    def login(self, user, password):
        response = self.authenticate("PLAIN", f"\0{user}\0{password}".encode())
        assert response["error_code"] == 0, response
        return self

    def login_with_scram(self, user, password):
        """SCRAM-SHA-512. Raises ConnectionError, and closes the connection, if the broker does not accept it."""
        def call(api, **values):
            response = Connection.call(self, api, 1, **values)
            if not response or response["error_code"] != 0:
                self.socket.close()
                raise ConnectionError(f"{api}: {response}")
            return response

        call("SaslHandshake", mechanism="SCRAM-SHA-512")
        first = f"n={user},r={os.urandom(16).hex()}"
        challenge = call("SaslAuthenticate", auth_bytes=f"n,,{first}".encode())["auth_bytes"].decode()
        fields = dict(field.split("=", 1) for field in challenge.split(","))
        salted = salted_password("sha512", password.encode(), base64.b64decode(fields["s"]), int(fields["i"]))
        key, final = hmac.digest(salted, b"Client Key", "sha512"), f"c=biws,r={fields['r']}"
        signature = hmac.digest(hashlib.sha512(key).digest(), f"{first},{challenge},{final}".encode(), "sha512")
        proof = base64.b64encode(bytes(a ^ b for a, b in zip(key, signature, strict=True))).decode()
        call("SaslAuthenticate", auth_bytes=f"{final},p={proof}".encode())


def shared_connection(address, timeout=None):
    """For a with statement whose requests leave no state in the connection. See polling.py."""
    return polling.borrow((address, timeout), lambda: Connection(address, timeout=timeout))
