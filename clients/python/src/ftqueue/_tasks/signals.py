"""How signals stop a worker."""

import asyncio
import contextlib
import math
import os
import signal
import threading
import time
from collections.abc import Iterator

from . import stop_signals
from .worker import Worker

# Seconds after a signal in which further ones do not count.
_ECHO = 1.0


class Echoes:
    """A wrapper such as `timeout` passes on a Ctrl-C that the worker has got already."""

    def __init__(self) -> None:
        self._until = -math.inf

    def counts(self) -> bool:
        """Call it once for each signal."""
        if (now := time.monotonic()) < self._until:
            return False
        self._until = now + _ECHO
        return True


@contextlib.contextmanager
def handle_signals(worker: Worker) -> Iterator[list[int]]:
    """The first SIGTERM or SIGINT lets the jobs finish, the second stops them, and the third ends the process.

    It gives the list of the signals so far.
    """
    loop = asyncio.get_running_loop()
    process = os.getpid()
    received: list[int] = []
    echoes = Echoes()

    def handle(number: int, _: object) -> None:
        # Not through the event loop, which can see the failure of a job first.
        worker.note_signal()
        if os.getpid() == process and not echoes.counts():
            return
        received.append(number)
        # A job may block the event loop. And in a fork, the application's own handler can call this one.
        if len(received) > 2 or os.getpid() != process:
            signal.signal(number, signal.SIG_DFL)
            signal.raise_signal(number)
        loop.call_soon_threadsafe(worker.drain if len(received) == 1 else worker.abort)

    is_main = threading.current_thread() is threading.main_thread()
    before = stop_signals.install(handle) if is_main else {}
    try:
        yield received
    finally:
        for number, handler in before.items():
            signal.signal(number, signal.SIG_DFL if handler is None else handler)
