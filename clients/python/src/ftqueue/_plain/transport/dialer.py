"""Opens connections to one address, and finds out what it speaks. Only health checks are sent for that."""

import contextlib
import errno
import math
import os
import random
import socket
import ssl
import struct
import time
from collections.abc import Callable
from typing import Any

from .. import failure
from ..settings import Settings
from ..steps import run
from . import credentials, probe
from .connection import Connection, Response
from .probe import HEALTH

# A proxy gives these if it does not pass the health check's path, but can still pass the calls.
_NOT_ROUTED = (401, 403, 404)
# A `struct linger` that makes `close` reset the connection. Windows has shorter fields.
_RESET = struct.pack("HH" if os.name == "nt" else "ii", 1, 0)
Address = tuple[socket.AddressFamily, Any]


class NeedsGrpc(Exception):
    """gRPC passes, and Connect with heartbeats does not. The argument says what it did."""


def resolve(endpoint: str) -> list[Address]:
    """A name can stand for several replicas, so the order is random."""
    found = socket.getaddrinfo(_host(endpoint).encode(), int(endpoint.rpartition(":")[2]), type=socket.SOCK_STREAM)
    addresses: list[Address] = list({(family, address) for family, _, _, _, address in found})
    random.SystemRandom().shuffle(addresses)
    return addresses


def _host(endpoint: str) -> str:
    return endpoint.rpartition(":")[0].strip("[]")


class Dialer:
    """Raises `OSError` or `ValueError` if a file of the settings cannot be used.

    Attributes:
        is_proxy: Connect passes, without heartbeats, and gRPC does not. New connections then need no check.
    """

    def __init__(self, endpoint: str, address: Address, settings: Settings) -> None:
        self.endpoint, self.settings, self._address = endpoint, settings, address
        self._authority = settings.tls_name or endpoint
        self.is_proxy = False
        self._read_credentials()

    def refresh(self) -> None:
        """Resolves the name and reads the files again. It blocks, and raises `OSError` if the name has moved."""
        # What has worked so far outlasts an outage of DNS, or a file that is half written.
        with contextlib.suppress(socket.gaierror):
            if self._address not in resolve(self.endpoint):
                raise ConnectionError(f"the name no longer resolves to {self._address[1][0]}")
        with contextlib.suppress(OSError, ValueError):
            self._read_credentials()

    def _read_credentials(self) -> None:
        settings = self.settings
        self._tls = credentials.tls(settings, "http/1.1")
        headers = {
            "host": self._authority,
            "authorization": credentials.authorization(settings),
            "content-type": "application/proto",
            "connect-protocol-version": 1,
            # Without it, a proxy can choose any encoding.
            "accept-encoding": "identity",
            # The kernel of a paused replica keeps its connections open. Only heartbeats tell it from a long wait.
            "connection": "heartbeat-ms",
            "heartbeat-ms": round(min(settings.failover_after / 4, 60) * 1000),
        }
        self._headers = "".join(f"{name}: {value}\r\n" for name, value in headers.items() if value).encode()

    def request(self, path: str, message: bytes, timeout: float) -> bytes:
        """A unary call of the Connect protocol."""
        form = b"POST %b HTTP/1.1\r\n%bconnect-timeout-ms: %d\r\ncontent-length: %d\r\n\r\n%b"
        return form % (path.encode(), self._headers, min(max(timeout * 1000, 1), 1e9), len(message), message)

    def dial(self) -> tuple[Connection, bytes]:
        """A new connection, and the response to its health check. It blocks, and raises `OSError` or `NeedsGrpc`."""
        if self.is_proxy:
            return Connection(self._connect(self._tls), math.inf), b""
        try:
            connection, response = self._greet()
        except (ConnectionRefusedError, ssl.SSLCertVerificationError):
            raise
        except (ConnectionError, ssl.SSLError) as error:
            # A proxy without a live replica closes a connection as an old replica does. That must not load gRPC.
            if self._probe(probe.speaks_http_2):
                raise NeedsGrpc(str(error)) from None
            raise
        if response.is_message() and connection.has_heartbeats():
            return self._reusable(connection), response.body
        if self._probe(lambda connected: probe.passes_grpc(connected, self._authority)):
            if response.is_message():
                raise NeedsGrpc("it sends no heartbeats, so it is a proxy or is short of connections")
            raise NeedsGrpc(f"it answers Connect with HTTP {response.status}")
        if not response.is_message() and response.status not in _NOT_ROUTED:
            refusal = failure.of_response(self.endpoint, response.status, response.body)
            raise ConnectionError(refusal.message.removeprefix(f"{self.endpoint}: "))
        self.is_proxy, connection.silence = True, math.inf
        return self._reusable(connection), response.body if response.is_message() else b""

    def _greet(self) -> tuple[Connection, Response]:
        timeout = self.settings.failover_after
        connection = Connection(self._connect(self._tls), timeout)
        response = run(connection.exchange(self.request(HEALTH, b"", timeout), time.monotonic() + timeout))
        if not response:
            raise TimeoutError(f"it was silent for {timeout:g} s")
        return connection, response

    def _reusable(self, checked: Connection) -> Connection:
        """Some proxies close each connection after one request."""
        return checked if checked.is_reusable else Connection(self._connect(self._tls), checked.silence)

    def _probe(self, ask: Callable[[socket.socket], bool]) -> bool:
        try:
            with self._connect(credentials.tls(self.settings, "h2")) as connected:
                return ask(connected)
        except (OSError, ValueError):
            return False

    def _connect(self, tls: ssl.SSLContext | None) -> socket.socket:
        family, address = self._address
        plain = socket.socket(family)
        try:
            plain.settimeout(self.settings.failover_after)
            plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            plain.connect(address)
            _refuse_itself(plain)
            name = self.settings.tls_name or _host(self.endpoint).partition("%")[0]
            return tls.wrap_socket(plain, server_hostname=name.rstrip(".")) if tls else plain
        except BaseException:
            plain.close()
            raise


def _refuse_itself(connected: socket.socket) -> None:
    """While a local replica is down, the system can give a client that very port. TCP then connects it to itself."""
    if connected.getsockname() == connected.getpeername():
        # An orderly close would keep the replica from its port for a minute.
        connected.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, _RESET)
        raise ConnectionRefusedError(errno.ECONNREFUSED, os.strerror(errno.ECONNREFUSED))
