"""A Receive that waits holds a connection. Together they must leave connections for the client's other calls."""

import contextlib
import os
import threading
import time
from collections.abc import Iterator

from .connection import Connection

# For so many seconds, a refused connection lowers the limit.
_SHORTAGE = 30.0


class Waits:
    """Those of one client, at all replicas."""

    def __init__(self) -> None:
        self._holding: set[Connection] = set()
        self._places: set[object] = set()
        self._lock = threading.RLock()
        self._limit = self._lowered = _half_of_files()
        self._shortage_ends = 0.0

    @contextlib.contextmanager
    def place(self) -> Iterator[bool]:
        """Tells whether a Receive can wait. Otherwise it must poll."""
        this = object()
        try:
            with self._lock:
                if len(self._places) < (self._lowered if time.monotonic() < self._shortage_ends else self._limit):
                    self._places.add(this)
            yield this in self._places
        finally:
            self._places.discard(this)

    @contextlib.contextmanager
    def holding(self, connection: Connection) -> Iterator[None]:
        """While a Receive waits on it. Afterwards it can serve another call, which `make_room` must not end."""
        try:
            with self._lock:
                self._holding.add(connection)
            yield
        finally:
            with self._lock:
                self._holding.discard(connection)

    def make_room(self) -> None:
        """After a replica has refused a connection: ends half of the waits, and lets no others take their places."""
        with self._lock:
            holding = [connection for connection in self._holding if not connection.has_hung_up]
            if not holding:
                return
            self._lowered, self._shortage_ends = len(holding) // 2, time.monotonic() + _SHORTAGE
            for connection in holding[self._lowered :]:
                connection.hang_up()


def _half_of_files() -> int:
    """Of those that this process can open. Windows has no such limit, but its `select` takes 512 sockets."""
    most = os.sysconf("SC_OPEN_MAX") if hasattr(os, "sysconf") else 0
    return most // 2 if most > 0 else 256
