"""How signals stop a worker."""

import asyncio
import contextlib
import os
import signal
import threading
from collections.abc import Iterator

from .worker import Worker


@contextlib.contextmanager
def handle_signals(worker: Worker) -> Iterator[None]:
    """The first SIGTERM or SIGINT lets the jobs finish, the second stops them, and the third ends the process."""
    loop = asyncio.get_running_loop()
    process, count = os.getpid(), 0

    def handle(number: int, _: object) -> None:
        nonlocal count
        count += 1
        # A job may block the event loop. And a process that a job has forked inherits this handler.
        if count > 2 or os.getpid() != process:
            signal.signal(number, signal.SIG_DFL)
            signal.raise_signal(number)
        loop.call_soon_threadsafe(worker.drain if count == 1 else worker.abort)

    is_main = threading.current_thread() is threading.main_thread()
    before = {number: signal.signal(number, handle) for number in (signal.SIGTERM, signal.SIGINT) if is_main}
    try:
        yield
    finally:
        for number, handler in before.items():
            signal.signal(number, signal.SIG_DFL if handler is None else handler)
