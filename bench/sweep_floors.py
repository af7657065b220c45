"""The floors of bench/sweep: what the kernel or a codec takes for a row's work, without any server around it.

Each function returns a step. Only the calling thread's CPU time counts, and another thread plays the client."""
import contextlib
import os
import socket
import tempfile
import threading
from collections.abc import Callable

from sweep_measure import Scene, Step

BUFFER_BYTES = 1 << 20


def connect_client(scene: Scene, run: Callable[[socket.socket], None]) -> socket.socket:
    """Returns the server's end of a TCP connection. The client ends when the scene closes that."""
    def run_until_closed() -> None:
        with contextlib.suppress(OSError), client:
            run(client)

    with socket.create_server(("127.0.0.1", 0)) as listener:
        client = socket.create_connection(listener.getsockname())
        server = scene.stack.enter_context(listener.accept()[0])
    for end in client, server:
        end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    threading.Thread(target=run_until_closed, daemon=True).start()
    return server


def open_file(scene: Scene) -> int:
    return scene.stack.enter_context(tempfile.TemporaryFile(dir=scene.system.dir)).fileno()


def send_file(scene: Scene, length: int) -> Step:
    """sendfile() from the page cache to a socket."""
    def drain(client: socket.socket) -> None:
        buffer = bytearray(BUFFER_BYTES)
        while client.recv_into(buffer):
            pass

    def step() -> None:
        sent = 0
        while sent < length:
            sent += os.sendfile(server.fileno(), file, sent, min(BUFFER_BYTES, length - sent))

    server, file = connect_client(scene, drain), open_file(scene)
    os.write(file, bytes(length))
    os.fdatasync(file)
    return step


def store(scene: Scene, length: int, codec: Step = lambda: None) -> Step:
    """Receives so many bytes, runs the codec, appends the bytes to a file, syncs it, and responds."""
    def send(client: socket.socket) -> None:
        request = bytes(length)
        while client.recv(1):
            client.sendall(request)

    def step() -> None:
        server.send(b"\0")
        server.recv_into(buffer, length, socket.MSG_WAITALL)
        codec()
        os.write(file, buffer)
        os.fdatasync(file)

    server, file, buffer = connect_client(scene, send), open_file(scene), bytearray(length)
    return step
