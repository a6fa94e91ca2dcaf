"""The way to one replica.

A link begins with Connect, and changes to gRPC for good if it must, and if gRPC passes. A try chooses before it sends
its first byte, and is never sent again here. So the change cannot double a request.
"""

import copy
import functools
import logging
import threading
import time
from concurrent.futures import Future
from typing import TYPE_CHECKING

from ...errors import Error, ForkError
from .. import failure, fork
from ..steps import Steps, Try, Wait, run
from . import poll
from .connection import Connection
from .dialer import Dialer, NeedsGrpc
from .pool import MAX_CONNECTIONS, Pool
from .probe import HEALTH

if TYPE_CHECKING:
    from .channel import Channel

log = logging.getLogger("ftqueue")
# A Receive can hold its connection for long, so other calls cannot queue behind these.
MAX_RECEIVES = MAX_CONNECTIONS * 3 // 4
# In seconds.
_LONGEST_IMPORT = 10
_import_ends = 0.0


class Link:
    """It closes with its last reference, so calls in flight can still end."""

    def __init__(self, dialer: Dialer) -> None:
        self.endpoint = dialer.endpoint
        self._dialer = dialer
        self._pool = Pool(dialer)
        self._receives: set[object] = set()
        self._lock = threading.Lock()
        self._channel: Future[Channel | Error] | None = None
        self._is_closed = False

    def open(self) -> bytes | Error:
        """Connects, and returns the response to a health check. It blocks."""
        try:
            connection, health = self._dialer.dial()
        except NeedsGrpc as why:
            self._pool.retire(copy.copy(why))
        except OSError as error:
            return failure.not_connected(f"{self.endpoint}: {error}")
        else:
            self._pool.add(connection)
            return health
        return run(self.call(HEALTH, b"", self._dialer.settings.connect_timeout))

    def call(self, path: str, request: bytes, timeout: float) -> Steps[bytes | Error]:
        """Sends a request at most once."""
        deadline, this = time.monotonic() + timeout, object()
        try:
            if path.endswith("/Receive"):
                self._receives.add(this)
                if self._dialer.is_proxy:
                    self._pool.limit = MAX_CONNECTIONS + max(len(self._receives) - MAX_RECEIVES, 0)
                elif len(self._receives) > MAX_RECEIVES:
                    fork.check()
                    self._pool.retire(NeedsGrpc(f"over {MAX_RECEIVES} receives are in flight"))
            taken = self._pool.end or (yield from self._pool.take(deadline))
            if isinstance(taken, Connection):
                return (yield from self._by_connect(taken, path, request, deadline))
            if isinstance(taken, NeedsGrpc):
                return (yield from self._by_grpc(path, request, deadline))
            return copy.copy(taken)
        except ForkError as error:
            # Only the session knows whether an earlier try may have been executed.
            return error
        finally:
            self._receives.discard(this)

    def aside(self) -> "Link":
        """For the client's own calls. On this link, one could take the only connection just before the user's call."""
        return self if self._pool.end else Link(self._dialer)

    def close(self) -> None:
        with self._lock:
            self._is_closed = True
        self._pool.close()
        if self._channel:
            self._channel.add_done_callback(_close)

    def _by_connect(self, connection: Connection, path: str, message: bytes, deadline: float) -> Steps[bytes | Error]:
        watch = poll.current.get() or poll.Poll()
        try:
            watch.connection = connection
            if (left := deadline - time.monotonic()) <= 0:
                return failure.not_sent()
            response = yield from connection.exchange(self._dialer.request(path, message, left), deadline)
        except OSError as error:
            if watch.has_hung_up:
                return failure.closed()
            # They would otherwise wait for the same silence again.
            self._pool.fail_waiting(failure.not_connected(f"{self.endpoint}: {error}"))
            return failure.of_status(self.endpoint, "UNAVAILABLE", str(error))
        finally:
            watch.connection = None
            connection.is_reusable &= not watch.has_hung_up
            self._pool.give(connection)
        if not response:
            return failure.of_status(self.endpoint, "DEADLINE_EXCEEDED", "")
        if not response.is_message():
            if watch.has_hung_up:
                return failure.closed()
            return failure.of_response(self.endpoint, response.status, response.body)
        return response.body

    def _by_grpc(self, path: str, request: bytes, deadline: float) -> Steps[bytes | Error]:
        with self._lock:
            if self._is_closed:
                return failure.closed()
            if not (loaded := self._channel):
                # On a thread, the import neither blocks an event loop nor is cut short by an alarm.
                loaded = Future()
                threading.Thread(target=self._load, args=(loaded,), name="ftqueue-grpc", daemon=True).start()
                self._channel = loaded
        if not loaded.done():
            yield Wait(deadline - time.monotonic(), loaded)
        if not loaded.done():
            return failure.not_sent()
        if isinstance(channel := loaded.result(), Error):
            return copy.copy(channel)
        result: bytes | Error = yield Try(channel, path, request, deadline - time.monotonic())
        return result

    def _load(self, loaded: "Future[Channel | Error]") -> None:
        log.debug("calls to %s use gRPC: %s", self.endpoint, self._pool.end)
        end_call = fork.begin_call(is_long=False)
        try:
            fork.check()
            loaded.set_result(_import_grpc()(self.endpoint, self._dialer.settings))
        except Error as error:
            loaded.set_result(error)
        except Exception as error:  # noqa: BLE001 - the calls get it
            loaded.set_result(failure.not_connected(f"{self.endpoint} needs gRPC ({self._pool.end}): {error}"))
        finally:
            end_call()


def has_imported_since(moment: float) -> bool:
    """Whether the import of gRPC has taken some of the time since then. That delay is no replica's fault."""
    return _import_ends > moment


@functools.cache
def _import_grpc() -> "type[Channel]":
    global _import_ends
    _import_ends = time.monotonic() + _LONGEST_IMPORT
    try:
        from .channel import Channel
    finally:
        _import_ends = time.monotonic()
    return Channel


def _close(loaded: "Future[Channel | Error]") -> None:
    if not isinstance(channel := loaded.result(), Error):
        channel.close()
