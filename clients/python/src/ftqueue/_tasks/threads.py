"""The threads on which plain functions run."""

import asyncio
import contextlib
import ctypes
import queue
import threading
from collections import deque
from collections.abc import Callable
from typing import TypeVar, cast

from .job import JobStopped

T = TypeVar("T")


def raise_in(thread: int) -> None:
    """Raises JobStopped in the thread when it next runs Python code."""
    ctypes.pythonapi.PyThreadState_SetAsyncExc(ctypes.c_ulong(thread), ctypes.py_object(JobStopped))


class _Call:
    def __init__(self, function: Callable[[], object]) -> None:
        self._function = function
        self._lock = threading.Lock()
        self._thread: int | None = None
        self._is_stopped = False
        self.ended = asyncio.Event()
        self.result: object = None
        self.error: BaseException | None = None

    def run(self) -> None:
        try:
            try:
                with self._lock:
                    if self._is_stopped:
                        raise JobStopped
                    self._thread = threading.get_ident()
                self.result = self._function()
            finally:
                # From here on, no exception can be sent to this thread.
                with self._lock:
                    self._thread = None
        except BaseException as error:  # noqa: BLE001 - `Threads.run` raises it
            self.error = error

    def stop(self) -> None:
        """At most once."""
        with self._lock:
            self._is_stopped = True
            if self._thread is not None:
                raise_in(self._thread)


class Threads:
    """A pool, so that what a thread keeps, such as a database connection, serves many jobs.

    Its threads are daemons, unlike those of `concurrent.futures`: a job that hangs must not keep the process alive.
    """

    def __init__(self) -> None:
        self._calls: queue.SimpleQueue[_Call | None] = queue.SimpleQueue()
        self._threads = 0
        self._busy = 0
        self._ended: deque[asyncio.Event] = deque()
        self._is_waking = False
        self._owners = 1

    async def run(self, function: Callable[[], T]) -> T:
        """If cancelled, stops the function and waits until it has ended. If cancelled again, leaves it behind."""
        if self._busy == self._threads:
            loop = asyncio.get_running_loop()
            threading.Thread(target=self._serve, args=(loop,), name=f"ftqueue-job-{self._threads}", daemon=True).start()
            self._threads += 1
        call = _Call(function)
        self._busy += 1
        self._calls.put(call)
        try:
            await call.ended.wait()
        except asyncio.CancelledError:
            call.stop()
            await call.ended.wait()
        self._busy -= 1
        if call.error is not None:
            try:
                raise call.error
            finally:
                call.error = None
        return cast(T, call.result)

    def shared(self) -> "Threads":
        """For a further owner. The threads end once each owner has called `close`."""
        self._owners += 1
        return self

    def close(self) -> None:
        self._owners -= 1
        for _ in range(0 if self._owners else self._threads):
            self._calls.put(None)

    def _serve(self, loop: asyncio.AbstractEventLoop) -> None:
        while call := self._calls.get():
            call.run()
            self._ended.append(call.ended)
            # An idle thread must not keep what its last job has raised.
            del call
            # Calls that end together wake the loop once. Each waking is a system call, and hands the GIL over.
            if not self._is_waking:
                self._is_waking = True
                with contextlib.suppress(RuntimeError):
                    loop.call_soon_threadsafe(self._announce)

    def _announce(self) -> None:
        self._is_waking = False
        while self._ended:
            self._ended.popleft().set()
