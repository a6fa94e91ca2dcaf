"""Messages on the socket pair between a supervisor and a child. No other process can connect, so they travel as pickle."""

import asyncio
import contextlib
import errno
import io
import pickle
import socket
import struct
import threading
from collections.abc import Iterator, Mapping
from datetime import UTC, datetime, timedelta
from typing import Any, SupportsFloat, SupportsIndex

_LENGTH = struct.Struct("!I")
_CHUNK = 1 << 16


class Channel:
    """One end. Use `send` if its socket blocks, and `post` if not. What goes to an end that is gone is dropped."""

    def __init__(self, end: socket.socket) -> None:
        self.socket = end
        self.is_closed = False
        self._unread, self._unsent = bytearray(), bytearray()
        self._sending = threading.Lock()

    def send(self, message: object) -> None:
        """Blocks until the kernel has the message, so that it arrives even if this process dies. For any thread."""
        _Plain(buffer := io.BytesIO()).dump(message)
        with self._sending, contextlib.suppress(OSError):
            self.socket.sendall(_framed(buffer.getvalue()))

    def post(self, message: object) -> None:
        """Never blocks, because the other end may be frozen."""
        # Only the supervisor posts, and it has no values of the application's classes.
        self._unsent += _framed(pickle.dumps(message))
        if self._write():
            loop = asyncio.get_running_loop()
            loop.add_writer(self.socket, lambda: self._write() or loop.remove_writer(self.socket))

    def receive(self) -> Iterator[Any]:
        """All messages that have arrived. It does not wait."""
        try:
            while data := self.socket.recv(_CHUNK, socket.MSG_DONTWAIT):
                self._unread += data
            self.is_closed = True
        except OSError as error:
            self.is_closed = not isinstance(error, BlockingIOError)
        while len(self._unread) >= _LENGTH.size:
            end = _LENGTH.size + _LENGTH.unpack_from(self._unread)[0]
            if len(self._unread) < end:
                return
            message = pickle.loads(self._unread[_LENGTH.size : end])
            del self._unread[:end]
            yield message

    def close(self) -> None:
        loop = asyncio.get_running_loop()
        loop.remove_reader(self.socket)
        loop.remove_writer(self.socket)
        self.socket.close()

    def _write(self) -> bool:
        """Returns whether something is left."""
        try:
            del self._unsent[: self.socket.send(self._unsent)]
        except OSError as error:
            # macOS reports a passing lack of kernel buffers.
            if error.errno not in (errno.EAGAIN, errno.ENOBUFS):
                self._unsent.clear()
        return bool(self._unsent)


class _Plain(pickle.Pickler):
    """Writes options such as a `StrEnum` as plain values. To read their classes, the parent would import the application."""

    def reducer_override(self, value: object) -> Any:
        if isinstance(value, type) or type(value).__module__.partition(".")[0] == "ftqueue":
            return NotImplemented
        match value:
            case str():
                return str, (str.__str__(value),)
            case datetime() if value.tzinfo:
                utc = value.astimezone(UTC)
                return datetime, (*utc.timetuple()[:6], utc.microsecond, UTC)
            case timedelta():
                return timedelta, (0, value.total_seconds())
            case Mapping():
                return dict, (dict(value),)
            case tuple() | list():
                return tuple, (list(value),)
            case _ if value is UTC:
                return NotImplemented
            case SupportsIndex():
                return int, (int(value),)
            case SupportsFloat():
                return float, (float(value),)
        return NotImplemented


def _framed(data: bytes) -> bytes:
    return _LENGTH.pack(len(data)) + data
