"""How signals stop a worker."""

import asyncio
import contextlib
import os
import signal
import threading
from collections.abc import Iterator

from .worker import Worker


@contextlib.contextmanager
def handle_signals(worker: Worker) -> Iterator[list[int]]:
    """The first SIGTERM or SIGINT lets the jobs finish, the second stops them, and the third ends the process.

    It gives the list of the signals so far.
    """
    loop = asyncio.get_running_loop()
    process = os.getpid()
    received: list[int] = []

    def handle(number: int, _: object) -> None:
        received.append(number)
        # A job may block the event loop. And a process that a job has forked inherits this handler.
        if len(received) > 2 or os.getpid() != process:
            signal.signal(number, signal.SIG_DFL)
            signal.raise_signal(number)
        loop.call_soon_threadsafe(worker.drain if len(received) == 1 else worker.abort)

    is_main = threading.current_thread() is threading.main_thread()
    before = {number: signal.signal(number, handle) for number in (signal.SIGTERM, signal.SIGINT) if is_main}
    try:
        yield received
    finally:
        for number, handler in before.items():
            signal.signal(number, signal.SIG_DFL if handler is None else handler)
