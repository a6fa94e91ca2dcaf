"""Ends the wait for a database that has gone silent. Drivers have no common time limit, and most have none."""

import contextlib
import contextvars
import socket
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future
from typing import Any, TypeVar

T = TypeVar("T")
# Seconds for a query of a relay that is stopping.
_GRACE = 5
_MAX_STUCK = 8


class Watchdog:
    def __init__(self, seconds: float, stop: threading.Event) -> None:
        self.seconds = seconds
        self._stop = stop
        self._stuck: list[threading.Thread] = []

    def why_not_live(self) -> str:
        is_full = sum(thread.is_alive() for thread in self._stuck) >= _MAX_STUCK
        return f"{_MAX_STUCK} calls of the database's driver hang" if is_full else ""

    def run(self, query: Callable[[], T], abort: Callable[[], object]) -> T:
        """Runs `query` in a thread. If it takes too long, calls `abort`, and raises `TimeoutError`.

        A query that cannot be aborted, as while it connects, is left behind. It may still run, like that of a slow relay.
        """
        if problem := self.why_not_live():
            raise TimeoutError(problem)
        outcome: Future[T] = Future()

        def work() -> None:
            try:
                outcome.set_result(query())
            except BaseException as error:  # noqa: BLE001 - the waiting thread raises it
                outcome.set_exception(error)

        thread = threading.Thread(target=contextvars.copy_context().run, args=[work], name="ftqueue-query", daemon=True)
        start = time.monotonic()
        thread.start()
        try:
            while not outcome.done():
                limit = min(self.seconds, _GRACE) if self._stop.is_set() else self.seconds
                if time.monotonic() > start + limit:
                    raise TimeoutError(f"the database has not answered in {limit:g} s")
                thread.join(0.1)
        finally:
            if not outcome.done():
                abort()
                thread.join(1)
                self._stuck = [each for each in (*self._stuck, thread) if each.is_alive()]
        return outcome.result()


def cut(connection: Any) -> None:
    """Breaks a connection of psycopg, which wakes the thread that waits for it. A cancel would wait for the server too."""
    # It may be closed already, or of a driver that does not show its socket.
    with contextlib.suppress(Exception), socket.socket(fileno=socket.dup(connection.fileno())) as copy:
        copy.shutdown(socket.SHUT_RDWR)
