"""A relay that makes a broker offer only the API versions of Kafka 2.8, and change users as Kafka does."""

import contextlib
import socket
import struct
import threading

from harness.kafka_schema import ALL_APIS, Codec

FETCH, LIST_GROUPS, API_VERSIONS, LAST_KEY_OF_KAFKA_2_8 = 1, 16, 18, 64
ALTER_USER_SCRAM_CREDENTIALS, DUPLICATE_RESOURCE = 51, 92
# ListOffsets, OffsetFetch, ListGroups, the three for ACLs, and DescribeLogDirs
VERSIONS_OF_KAFKA_2_8 = {2: 6, 9: 7, 16: 4, 29: 2, 30: 2, 31: 2, 35: 2}


def read_frame(connection):
    head = connection.recv(4, socket.MSG_WAITALL)
    return len(head) == 4 and connection.recv(int.from_bytes(head, "big"), socket.MSG_WAITALL)


def limit_versions(response):
    rows = [row for row in struct.iter_unpack(">3h", response[10:]) if row[0] <= LAST_KEY_OF_KAFKA_2_8]
    packed = [struct.pack(">3h", key, low, VERSIONS_OF_KAFKA_2_8.get(key, high)) for key, low, high in rows]
    return response[:6] + struct.pack(">i", len(rows)) + b"".join(packed)


def refuse_repeated_user(request: bytes) -> bytes | None:
    """The response, if the request changes one user twice."""
    api = ALL_APIS["AlterUserScramCredentials"]
    codec = Codec(api, "request", 0)
    codec.data, codec.at = request, 11 + struct.unpack_from(">h", request, 8)[0]
    message = codec.decode()
    names = [change["name"] for change in message["deletions"] + message["upsertions"]]
    if len(names) < 2 or len(set(names)) > 1:
        return None
    results = [{"user": names[0], "error_code": DUPLICATE_RESOURCE}]
    return request[4:8] + b"\0" + Codec(api, "response", 0).encode({"results": results})


def relay_as_kafka_2_8(listener, broker):
    """Offers the versions of Kafka 2.8, and closes the connection at a request of a later one."""

    def relay(client):
        with contextlib.suppress(OSError), client, socket.create_connection((broker.host, broker.port)) as server:
            while request := read_frame(client):
                key, version = struct.unpack_from(">hh", request)
                if key > LAST_KEY_OF_KAFKA_2_8 or version > VERSIONS_OF_KAFKA_2_8.get(key, version):
                    return
                if key == ALTER_USER_SCRAM_CREDENTIALS and (refusal := refuse_repeated_user(request)):
                    client.sendall(len(refusal).to_bytes(4, "big") + refusal)
                    continue
                server.sendall(len(request).to_bytes(4, "big") + request)
                response = read_frame(server) or b""
                response = limit_versions(response) if (key, version) == (API_VERSIONS, 0) else response
                client.sendall(len(response).to_bytes(4, "big") + response)

    while True:
        threading.Thread(target=relay, args=(listener.accept()[0],), daemon=True).start()
