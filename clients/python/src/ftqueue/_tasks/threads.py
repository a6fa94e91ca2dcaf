"""The threads on which plain functions run."""

import asyncio
import contextlib
import ctypes
import itertools
import queue
import threading
from collections import deque
from collections.abc import Callable
from typing import TypeVar, cast

from .damage import Damage, release_logging
from .job import JobStopped

T = TypeVar("T")
# Seconds between two looks at a thread that frees its thread-locals.
_POLL = 0.005


class _Call:
    def __init__(self, function: Callable[[], object], ended: asyncio.Future[None]) -> None:
        self._function = function
        self._lock = threading.Lock()
        self._thread: int | None = None
        self._is_stopped = False
        self.spoils_thread = False
        self.damage: Damage | None = None
        self.ended_thread: threading.Thread | None = None
        self.ended = ended
        self.has_ended = False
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
            self.spoils_thread |= isinstance(error, JobStopped)
        if self.spoils_thread:
            release_logging()
        if self.damage:
            self.damage.pass_on_wake_up()

    def stop(self) -> None:
        """At most once."""
        with self._lock:
            self._is_stopped = True
            if self._thread is not None:
                self.spoils_thread, self.damage = True, Damage(self._thread)
                # The thread raises it when it next runs Python code.
                ctypes.pythonapi.PyThreadState_SetAsyncExc(ctypes.c_ulong(self._thread), ctypes.py_object(JobStopped))


class Threads:
    """A pool, so that what a thread keeps, such as a database connection, serves many jobs.

    Its threads are daemons, unlike those of `concurrent.futures`: a job that hangs must not keep the process alive.

    A thread ends after JobStopped. That skips `except Exception`, so the next job could commit half a transaction.

    Attributes:
        has_run_hook: Later jobs need what the hook has opened on its thread, so no thread ends early.
        spoiled: Where a job was stopped, if later jobs need a new process for that.
    """

    def __init__(self) -> None:
        self._calls: queue.SimpleQueue[_Call | None] = queue.SimpleQueue()
        self._threads = 0
        self._busy = 0
        self._ended: deque[_Call] = deque()
        self._is_waking = False
        self._owners = 1
        self._names = (f"ftqueue-job-{number}" for number in itertools.count())
        self.has_run_hook, self.spoiled = False, ""

    async def run(self, function: Callable[[], T]) -> T:
        """If cancelled, stops the function and waits until it has ended. If cancelled again, leaves it behind."""
        loop = asyncio.get_running_loop()
        if self._busy == self._threads:
            threading.Thread(target=self._serve, args=(loop,), name=next(self._names), daemon=True).start()
            self._threads += 1
        call = _Call(function, loop.create_future())
        self._busy += 1
        self._calls.put(call)
        try:
            await call.ended
        except asyncio.CancelledError:
            call.stop()
            if not call.has_ended:
                call.ended = loop.create_future()
                await call.ended
        self._busy -= 1
        self._threads -= bool(call.ended_thread)
        if call.spoils_thread and self.has_run_hook:
            self.spoiled = "on the thread of the start hooks, and may have left work half done"
        elif call.damage and call.damage.lasting:
            self.spoiled = call.damage.lasting
        while call.ended_thread and call.ended_thread.is_alive():
            await asyncio.sleep(_POLL)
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
        ends = False
        while not ends and (call := self._calls.get()):
            call.run()
            if ends := call.spoils_thread and not self.has_run_hook:
                call.ended_thread = threading.current_thread()
            self._ended.append(call)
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
            call = self._ended.popleft()
            call.has_ended = True
            if not call.ended.done():
                call.ended.set_result(None)
