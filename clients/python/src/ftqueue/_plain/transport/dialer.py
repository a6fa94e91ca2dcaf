"""Opens connections to one address. A health check shows whether it answers, and whether heartbeats pass."""

import contextlib
import errno
import os
import random
import socket
import struct
import time
from typing import Any

from ...errors import Error, Unsupported
from .. import failure
from ..settings import Settings
from ..steps import run
from . import credentials
from .connection import Connection, Response, SpeaksHttp2

_HEALTH = "/grpc.health.v1.Health/Check"
# A proxy gives these if it does not pass the health check's path, but can still pass the calls.
_NOT_ROUTED = (401, 403, 404)
# A `struct linger` that makes `close` reset the connection. Windows has shorter fields.
_RESET = struct.pack("HH" if os.name == "nt" else "ii", 1, 0)
Address = tuple[socket.AddressFamily, Any]


def resolve(endpoint: str) -> list[Address]:
    """A name can stand for several replicas, so the order is random."""
    found = socket.getaddrinfo(_host(endpoint).encode(), int(endpoint.rpartition(":")[2]), type=socket.SOCK_STREAM)
    addresses: list[Address] = list({(family, address) for family, _, _, _, address in found})
    random.SystemRandom().shuffle(addresses)
    return addresses


def _host(endpoint: str) -> str:
    return endpoint.rpartition(":")[0].strip("[]")


class Dialer:
    """Raises `OSError` or `ValueError` if a file of the settings cannot be used."""

    def __init__(self, endpoint: str, address: Address, settings: Settings) -> None:
        self.endpoint, self.settings, self._address = endpoint, settings, address
        self._authority = settings.tls_name or endpoint
        # Behind a proxy that drops heartbeats, a further check would tell nothing: each call can go to another replica.
        self._is_proxy = False
        self._read_credentials()

    def refresh(self) -> Error | None:
        """Resolves the name and reads the files again. It blocks, and returns an error if the name has moved."""
        # What has worked so far outlasts an outage of DNS, or a file that is half written.
        with contextlib.suppress(socket.gaierror):
            if self._address not in resolve(self.endpoint):
                return failure.not_connected(f"{self.endpoint}: the name has moved from {self._address[1][0]}")
        with contextlib.suppress(OSError, ValueError):
            self._read_credentials()
        return None

    def _read_credentials(self) -> None:
        settings = self.settings
        self._tls = credentials.tls(settings)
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

    def dial(self) -> tuple[Connection, bytes] | Error:
        """A new connection, and the response to its health check. It blocks."""
        try:
            connection = self._connect()
            if self._is_proxy:
                return connection, b""
            response = self._check(connection)
            if not response.is_message() and response.status not in _NOT_ROUTED:
                refusal = failure.of_response(self.endpoint, response.status, response.body)
                return refusal if isinstance(refusal, Unsupported) else failure.not_connected(refusal.message)
            self._is_proxy = not connection.has_heartbeats()
            # Some proxies close each connection after one request.
            connection = connection if connection.is_reusable else self._connect()
            return connection, response.body if response.is_message() else b""
        except SpeaksHttp2:
            return failure.only_grpc(self.endpoint, "it answers in HTTP/2")
        except OSError as error:
            if "no application protocol" in str(error):
                return failure.only_grpc(self.endpoint, "its TLS refuses HTTP/1.1")
            return failure.not_connected(f"{self.endpoint}: {error}")

    def _check(self, connection: Connection) -> Response:
        timeout = self.settings.failover_after
        try:
            response = run(connection.exchange(self.request(_HEALTH, b"", timeout), time.monotonic() + timeout))
        except ConnectionError as error:
            # These two causes look the same.
            raise ConnectionError(f"{error}, as a proxy does that has no replica, or takes no HTTP/1.1") from None
        if not response:
            raise TimeoutError(f"it was silent for {timeout:g} s")
        return response

    def _connect(self) -> Connection:
        family, address = self._address
        plain = socket.socket(family)
        try:
            plain.settimeout(self.settings.failover_after)
            plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            plain.connect(address)
            _refuse_itself(plain)
            name = self.settings.tls_name or _host(self.endpoint).partition("%")[0]
            connected = self._tls.wrap_socket(plain, server_hostname=name.rstrip(".")) if self._tls else plain
            return Connection(connected, self.settings.failover_after)
        except BaseException:
            plain.close()
            raise


def _refuse_itself(connected: socket.socket) -> None:
    """While a local replica is down, the system can give a client that very port. TCP then connects it to itself."""
    if connected.getsockname() == connected.getpeername():
        # An orderly close would keep the replica from its port for a minute.
        connected.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, _RESET)
        raise ConnectionRefusedError(errno.ECONNREFUSED, os.strerror(errno.ECONNREFUSED))
