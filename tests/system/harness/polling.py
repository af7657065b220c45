"""Connections that the polls of one wait_for() share.

A TLS handshake and a login cost far more than the request that follows, and a wait polls dozens of times. No
connection outlives its wait, so a test that counts connections, or stops a broker, finds none of these."""
import contextlib
import select
import threading

this_thread = threading.local()


def is_open(sock):
    """For a socket that expects no response."""
    poll = select.poll()
    poll.register(sock, select.POLLIN)
    return not poll.poll(0)


@contextlib.contextmanager
def sharing_connections():
    outer, this_thread.idle = getattr(this_thread, "idle", None), {}
    try:
        yield
    finally:
        for connection in this_thread.idle.values():
            connection.socket.close()
        this_thread.idle = outer


@contextlib.contextmanager
def borrow(key, connect):
    """The connection that an earlier poll has left under that key, or else a new one."""
    idle = getattr(this_thread, "idle", None)
    connection = idle.pop(key, None) if idle else None
    if connection and not is_open(connection.socket):
        connection.socket.close()
        connection = None
    connection = connection or connect()
    with contextlib.ExitStack() as closing:
        closing.callback(connection.socket.close)
        yield connection
        if idle is not None and key not in idle:
            idle[key] = connection
            closing.pop_all()
