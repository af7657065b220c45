"""Transaction requests written by hand, for what no client does on purpose: late and repeated ones."""
import socket
import struct
import time

RETRIABLE = (3, 6, 14, 15, 16, 19, 51)


def varint(n):
    out = b""
    while n >= 0x80:
        out, n = out + bytes([n & 0x7F | 0x80]), n >> 7
    return out + bytes([n])


def string(text):
    return b"\0" if text is None else varint(len(text) + 1) + text.encode()


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def batch(value, producer, sequence):
    """A transactional batch of one record."""
    record = b"\0\0\0\1" + varint(2 * len(value)) + value + b"\0"
    now = int(time.time() * 1000)
    covered = struct.pack(">hiqqqhii", 0x10, 0, now, now, *producer, sequence, 1) + varint(2 * len(record)) + record
    return struct.pack(">qiibI", 0, len(covered) + 9, -1, 2, crc32c(covered)) + covered


class Connection:
    """Every request is in a flexible version and names one partition. A producer is (id, epoch)."""

    def __init__(self, address, transactional_id="raw"):
        host, port = address.split(":")
        self.socket = socket.create_connection((host, int(port)), 30)
        self.id = string(transactional_id)

    def send(self, key, version, body):
        frame = struct.pack(">hhih", key, version, 1, 0) + b"\0" + body + b"\0"
        self.socket.sendall(struct.pack(">i", len(frame)) + frame)

    def receive(self):
        data = b""
        while len(data) < 4 or len(data) < 4 + int.from_bytes(data[:4], "big"):
            size = 4 if len(data) < 4 else 4 + int.from_bytes(data[:4], "big")
            more = self.socket.recv(size - len(data))
            assert more, "the broker closed the connection"
            data += more
        return data[9:]

    def call(self, key, version, body, error_at):
        """Retries temporary errors. Returns the error code and the response."""
        deadline = time.monotonic() + 30
        while True:
            self.send(key, version, body)
            response = self.receive()
            error = struct.unpack_from(">h", response, error_at)[0]
            if error not in RETRIABLE or time.monotonic() > deadline:
                return error, response
            time.sleep(0.02)

    def coordinator(self):
        error, response = self.call(10, 3, self.id + b"\1", 4)
        assert error == 0
        return struct.unpack_from(">i", response, 6 + max(response[6], 1))[0]

    def init(self, timeout_ms=60000):
        self.coordinator()
        error, response = self.call(22, 5, self.id + struct.pack(">iqh", timeout_ms, -1, -1), 4)
        assert error == 0
        return struct.unpack_from(">qh", response, 6)

    def add(self, producer, topic):
        topics = b"\2" + string(topic) + b"\2" + struct.pack(">i", 0) + b"\0"
        return self.call(24, 3, self.id + struct.pack(">qh", *producer) + topics, -5)[0]

    def produce_body(self, producer, sequence, topic, value):
        records = batch(value, producer, sequence)
        return (self.id + struct.pack(">hi", -1, 10000) + b"\2" + string(topic) + b"\2" + struct.pack(">i", 0) +
                varint(len(records) + 1) + records + b"\0\0")

    def produce(self, version, producer, sequence, topic, value):
        return self.call(0, version, self.produce_body(producer, sequence, topic, value), len(topic) + 7)[0]

    def end(self, version, producer, commit):
        """Returns the error code and the producer to go on with."""
        error, response = self.call(26, version, self.id + struct.pack(">qh?", *producer, commit), 4)
        return error, struct.unpack_from(">qh", response, 6) if version >= 5 else producer

    def commit_offset(self, version, producer, group, topic, offset):
        partition = struct.pack(">iqi", 0, offset, -1) + string("") + b"\0"
        body = (self.id + string(group) + struct.pack(">qhi", *producer, -1) + string("") + string(None) +
                b"\2" + string(topic) + b"\2" + partition + b"\0")
        self.call(10, 3, string(group) + b"\0", 4)
        return self.call(28, version, body, -5)[0]

    def stable_offset(self, group, topic):
        """The error code and the offset of an OffsetFetch with require_stable."""
        body = string(group) + b"\2" + string(topic) + b"\2" + struct.pack(">i", 0) + b"\0\1"
        response = self.call(9, 7, body, -3)[1]
        return struct.unpack_from(">h", response, -7)[0], struct.unpack_from(">q", response, len(topic) + 11)[0]

    def marker(self, producer, topic, commit, coordinator_epoch):
        body = (b"\2" + struct.pack(">qh?", *producer, commit) + b"\2" + string(topic) + b"\2" +
                struct.pack(">ibib", 0, 0, coordinator_epoch, 2) + b"\0")
        return self.call(27, 2, body, -6)[0]
