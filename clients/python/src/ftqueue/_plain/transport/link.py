"""The way to one replica."""

import contextlib
import copy
import time

from ...errors import Error
from .. import failure
from ..steps import Steps
from . import poll
from .connection import Connection
from .dialer import Dialer
from .pool import Pool
from .waits import Waits


class Link:
    """It closes with its last reference, so calls in flight can still end."""

    def __init__(self, dialer: Dialer) -> None:
        self.endpoint = dialer.endpoint
        self._dialer = dialer
        self._pool = Pool(dialer)

    def open(self) -> bytes | Error:
        """Connects, and returns the response to a health check. It blocks."""
        if isinstance(dialed := self._dialer.dial(), Error):
            return dialed
        self._pool.add(dialed[0])
        return dialed[1]

    def call(self, path: str, request: bytes, timeout: float, waits: Waits | None = None) -> Steps[bytes | Error]:
        """Sends a request at most once.

        Args:
            waits: For a call that asks the replica to wait. If they end it early, its response is empty.
        """
        deadline = time.monotonic() + timeout
        connection = yield from self._pool.take(deadline, is_long=waits is not None)
        if isinstance(connection, Error):
            return copy.copy(connection)
        watch = poll.current.get() or poll.Poll()
        try:
            watch.connection = connection
            with waits.holding(connection) if waits else contextlib.nullcontext():
                result = yield from self._exchange(connection, path, request, deadline)
        finally:
            watch.connection = None
            connection.is_reusable &= not connection.has_hung_up
            self._pool.give(connection)
        if connection.has_hung_up and isinstance(result, Error):
            return failure.closed() if watch.has_hung_up else b""
        return result

    def aside(self) -> "Link":
        """For the client's own calls. On this link, one could take the only connection just before the user's call."""
        return self if self._pool.is_closed else Link(self._dialer)

    def close(self) -> None:
        self._pool.close()

    def _exchange(self, connection: Connection, path: str, message: bytes, deadline: float) -> Steps[bytes | Error]:
        if (left := deadline - time.monotonic()) <= 0:
            return failure.not_sent()
        try:
            response = yield from connection.exchange(self._dialer.request(path, message, left), deadline)
        except OSError as error:
            if not connection.has_hung_up:
                # They would otherwise wait for the same silence again.
                self._pool.fail_waiting(failure.not_connected(f"{self.endpoint}: {error}"))
            return failure.connection_lost(f"{self.endpoint}: {error}")
        if not response:
            return failure.no_answer(self.endpoint)
        if not response.is_message():
            return failure.of_response(self.endpoint, response.status, response.body)
        return response.body
