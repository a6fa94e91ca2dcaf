"""Opens connections to one address, and finds out what it speaks. Only health checks are sent for that."""

import contextlib
import math
import random
import socket
import ssl
import time
from typing import Any

from ..settings import Settings
from ..steps import run
from . import credentials
from .connection import Connection

HEALTH = "/grpc.health.v1.Health/Check"
# HTTP/2's preface with empty settings. A server begins with its own settings: a frame of type 4, on stream 0.
_SETTINGS = b"\x04\0\0\0\0\0"
_PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0" + _SETTINGS
Address = tuple[socket.AddressFamily, Any]


class NeedsGrpc(Exception):
    """The peer speaks HTTP/2, but not Connect with heartbeats. The argument says what it did."""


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
            "host": settings.tls_name or self.endpoint,
            "authorization": credentials.authorization(settings),
            "content-type": "application/proto",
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
        try:
            connection, health = self._greet()
        except (ConnectionRefusedError, ssl.SSLCertVerificationError):
            raise
        except (ConnectionError, ssl.SSLError) as error:
            if self._speaks_http_2():
                raise NeedsGrpc(str(error)) from None
            raise
        if not connection.has_heartbeats():
            if self._speaks_http_2():
                connection.close()
                raise NeedsGrpc("it sends no heartbeats, so it is a proxy or is short of connections")
            connection.silence = math.inf
        return connection, health

    def _greet(self) -> tuple[Connection, bytes]:
        timeout = self.settings.failover_after
        connection = Connection(self._connect(self._tls), timeout)
        response = run(connection.exchange(self.request(HEALTH, b"", timeout), time.monotonic() + timeout))
        if response and response.is_message() and connection.is_reusable:
            return connection, response.body
        connection.close()
        if not response:
            raise TimeoutError(f"it was silent for {timeout:g} s")
        if response.is_message():
            raise ConnectionError("it closes the connection after one request")
        raise ConnectionError(f"it answers Connect with HTTP {response.status}")

    def _speaks_http_2(self) -> bool:
        """A proxy without a live replica closes a connection as an old replica does. That must not load gRPC."""
        try:
            with self._connect(credentials.tls(self.settings, "h2")) as probe, probe.makefile("rb") as reader:
                probe.sendall(_PREFACE)
                return reader.read(9)[3:] == _SETTINGS
        except (OSError, ValueError):
            return False

    def _connect(self, tls: ssl.SSLContext | None) -> socket.socket:
        family, address = self._address
        plain = socket.socket(family)
        try:
            plain.settimeout(self.settings.failover_after)
            plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            plain.connect(address)
            name = self.settings.tls_name or _host(self.endpoint).partition("%")[0]
            return tls.wrap_socket(plain, server_hostname=name.rstrip(".")) if tls else plain
        except BaseException:
            plain.close()
            raise
