"""One connection of HTTP/1.1. Its socket never blocks, so it can serve any thread or event loop, one at a time."""

import contextlib
import math
import os
import socket
import ssl
import time
import weakref
import zlib
from typing import NamedTuple

import httptools

from ..steps import Ready, Steps

# In bytes. A replica's longest response has under 2 MiB.
_LONGEST_RESPONSE = 16 << 20
_READ = 64 << 10
_WOULD_BLOCK = (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)
# How a server of HTTP/2 begins: after three bytes of length, the head of a frame with its settings.
_SETTINGS = bytes([4, 0, 0, 0, 0, 0])


class SpeaksHttp2(OSError):
    """The peer has answered in HTTP/2."""


class Response(NamedTuple):
    status: int
    content_type: bytes
    body: bytes

    def is_message(self) -> bool:
        return self.status == 200 and self.content_type == b"application/proto"


class _Reader:
    """Gets the parser's callbacks."""

    def __init__(self) -> None:
        self.parser = httptools.HttpResponseParser(self)
        self.responses: list[Response] = []
        self.has_heartbeats = self.keeps_alive = self.is_gzip = False
        self._headers: dict[bytes, bytes] = {}
        self._body: list[bytes] = []

    def on_header(self, name: bytes, value: bytes) -> None:
        self._headers[name.lower()] = value

    def on_body(self, body: bytes) -> None:
        self._body.append(body)

    def on_message_complete(self) -> None:
        if (status := self.parser.get_status_code()) < 200:
            self.has_heartbeats |= status == 102
        else:
            self.responses.append(Response(status, self._headers.get(b"content-type", b""), b"".join(self._body)))
            self.is_gzip = self._headers.get(b"content-encoding") == b"gzip"
            self.keeps_alive = self.parser.should_keep_alive()
        self._headers, self._body = {}, []


def _unzip(response: Response) -> Response:
    reader = zlib.decompressobj(wbits=31)
    with contextlib.suppress(zlib.error):
        body = reader.decompress(response.body, _LONGEST_RESPONSE)
        if reader.eof:
            return response._replace(body=body)
    raise ConnectionError(f"its response is not valid gzip, or has over {_LONGEST_RESPONSE >> 20} MiB")


class Connection:
    """It closes with its last reference.

    Attributes:
        has_hung_up: Whether this side has closed its half.
        is_reusable: Whether no exchange is unfinished, and the peer takes another.
        last_used: When a byte last moved.
    """

    def __init__(self, connected: socket.socket, silence: float) -> None:
        """Once a heartbeat has come, an exchange fails after `silence` seconds without a byte."""
        self._socket, self._process = connected, os.getpid()
        self._reader = _Reader()
        self._silence = silence
        self.has_hung_up = False
        self.is_reusable = True
        self.last_used = time.monotonic()
        connected.setblocking(False)
        _all.add(self)

    def __del__(self) -> None:
        self._socket.close()

    def has_heartbeats(self) -> bool:
        return self._reader.has_heartbeats

    def is_open(self) -> bool:
        """For an idle connection. A request on one that the peer has closed would have an unknown outcome."""
        try:
            self._socket.recv(1)
        except OSError as error:
            return isinstance(error, _WOULD_BLOCK)
        return False

    def exchange(self, request: bytes, deadline: float) -> Steps[Response | None]:
        """Returns None at the deadline. Raises `OSError` if the connection fails, and `TimeoutError` for silence."""
        self.is_reusable = False
        reader, room = self._reader, _LONGEST_RESPONSE
        self.last_used = now = time.monotonic()
        unsent = self._write(memoryview(request))
        while True:
            yield Ready(self._socket.fileno(), bool(unsent), min(deadline, self._patient_until()) - now)
            # The time comes before the read, so that a pause of this process is not taken for the peer's silence.
            now = time.monotonic()
            room = self._read(room)
            if reader.responses:
                # In this order, an interrupt cannot leave the response for the next call.
                response = _unzip(reader.responses.pop(0)) if reader.is_gzip else reader.responses.pop(0)
                self.is_reusable = reader.keeps_alive and not unsent and not reader.responses
                return response
            if now >= deadline:
                return None
            unsent = self._write(unsent)
            if now >= self._patient_until():
                raise TimeoutError(f"it was silent for {self._silence:g} s")

    def interrupt(self) -> None:
        """Ends the connection, from any thread. Its descriptor stays open, because an exchange may wait on it."""
        self._shut(socket.SHUT_RDWR)

    def hang_up(self) -> None:
        """Closes this side's half, from any thread. A response can still arrive."""
        self.has_hung_up = True
        self._shut(socket.SHUT_WR)

    def close(self) -> None:
        self.interrupt()
        self._socket.close()

    def _patient_until(self) -> float:
        return self.last_used + self._silence if self._reader.has_heartbeats else math.inf

    def _shut(self, how: int) -> None:
        if self._process == os.getpid():
            with contextlib.suppress(OSError):
                # The method of a TLS socket would first turn encryption off, while another thread can still write.
                socket.socket.shutdown(self._socket, how)

    def _write(self, unsent: memoryview) -> memoryview:
        try:
            while unsent and (sent := self._socket.send(unsent)):
                unsent, self.last_used = unsent[sent:], time.monotonic()
        except (*_WOULD_BLOCK, ConnectionError, ssl.SSLEOFError):
            # If the peer has closed, the next read fails. But first it gets a refusal that the peer has sent.
            pass
        return unsent

    def _read(self, room: int) -> int:
        """Parses what has arrived. `room` and the result are how many more bytes the response can have."""
        try:
            while not self._reader.responses:
                if not (data := self._socket.recv(_READ)):
                    raise ConnectionError("it closed the connection")
                if (room := room - len(data)) < 0:
                    raise ConnectionError(f"its response has over {_LONGEST_RESPONSE >> 20} MiB")
                self.last_used = time.monotonic()
                self._reader.parser.feed_data(data)
        except _WOULD_BLOCK:
            pass
        except httptools.HttpParserCallbackError as error:
            # The parser wraps what interrupts a callback, such as KeyboardInterrupt or JobStopped.
            raise (error.__context__ or error) from None
        except (httptools.HttpParserError, httptools.HttpParserUpgrade) as error:
            if data[3:9] == _SETTINGS:
                raise SpeaksHttp2("its response is not HTTP/1.1, but HTTP/2") from None
            raise ConnectionError(f"its response is not HTTP/1.1: {error}") from None
        return room


_all: weakref.WeakSet[Connection] = weakref.WeakSet()


def _close_inherited() -> None:
    """Otherwise a Receive would outlive its process, and lease jobs that nobody gets."""
    for connection in list(_all):
        connection.close()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_close_inherited)
