"""Messages between a process and its agent. They are pickled: only these two have the sockets, and bodies stay bytes."""

import pickle
import select
import socket
from typing import Any


def frame(message: object) -> bytes:
    data = pickle.dumps(message)
    return len(data).to_bytes(4) + data


def read(source: socket.socket) -> Any:
    """Reads no further than the message's end, so that the socket stays readable if another one follows."""
    return pickle.loads(_read_bytes(source, int.from_bytes(_read_bytes(source, 4))))


def is_readable(source: socket.socket, seconds: float) -> bool:
    """Waits at most this long for a message, or for the end."""
    readable = select.poll()
    readable.register(source, select.POLLIN)
    return bool(readable.poll(1000 * seconds))


def _read_bytes(source: socket.socket, count: int) -> bytearray:
    data = bytearray()
    while len(data) < count:
        if not (more := source.recv(count - len(data))):
            raise EOFError
        data += more
    return data
