"""A thread that watches the jobs of this process. It goes on while one of them blocks the event loop."""

import asyncio
import contextlib
import contextvars
import functools
import logging
import os
import sys
import threading
import time
import traceback
from collections.abc import Callable
from types import FrameType

from .. import _log_queue
from . import remains
from .call import Call
from .helpers import package_of
from .sockets import Sockets
from .threads import Interrupted, raise_in
from .time_limit import reached

log = logging.getLogger("ftqueue")
# In seconds: between two looks, and between two lines about the same block.
_LOOK = 0.25
_REPEAT = 60.0
# The log names a block of the event loop after so many seconds, and jobs that stand still in all slots after so many.
_BLOCKED = 5.0
_STILL = 60.0
# A job that blocks the event loop past its time limit loses its connection after this, and its process after that.
_BLOCKS_FOR_SOCKET = 1.0
_BLOCKS_FOR_PROCESS = 60.0
_DEBUGGERS = {"bdb", "pydevd", "_pydevd_bundle"}


class Watch:
    """Make it on the event loop, before the first job.

    Args:
        running: The calls that have a slot. The owner keeps this and `stopping` up to date.
        patience: For how many seconds a call in `stopping` can wait for a connection.
        on_cut: Called on the event loop when a connection was shut down.
    """

    def __init__(
        self, running: set[Call], stopping: set[Call], slots: int, patience: float, on_cut: Callable[[], None]
    ) -> None:
        self._running, self._stopping, self._slots = running, stopping, slots
        self._patience, self._on_cut = patience, on_cut
        self._loop, self._loop_thread = asyncio.get_running_loop(), threading.current_thread()
        self._sockets = Sockets()
        self._closed = threading.Event()
        # Since when the event loop owes an answer, and after how many seconds of that the log says so.
        self._asked: float | None = None
        self._report_after = _BLOCKED
        # The call that held the event loop at the last look, and the tasks that the log has named for that.
        self._holder: Call | None = None
        self._named: set[str] = set()
        # Where the jobs of all slots are, since when, and when the log next says so.
        self._places: dict[int, str] = {}
        self._still_since = self._report_at = 0.0
        contextvars.Context().run(threading.Thread(target=self._run, name="ftqueue-watch", daemon=True).start)

    def close(self) -> None:
        self._closed.set()

    def _run(self) -> None:
        while not self._closed.wait(_LOOK) and not self._loop.is_closed():
            self._sockets.next_round()
            for call in self._stopping.copy():
                for thread in call.lent_threads():
                    self._wake(call, thread, self._patience)
            if self._asked is None:
                self._asked, self._report_after, self._holder = time.monotonic(), _BLOCKED, None
                self._on_loop(self._answer)
                self._look_at_slots()
            elif (asked := self._asked) and not _DEBUGGERS.intersection(map(package_of, self._frames())):
                self._look_at_block(time.monotonic() - asked)

    def _answer(self) -> None:
        self._asked = None

    def _on_loop(self, callback: Callable[[], None]) -> None:
        with contextlib.suppress(RuntimeError):
            self._loop.call_soon_threadsafe(callback)

    def _wake(self, call: Call, thread: threading.Thread, patience: float) -> None:
        self._sockets.wake(thread, call.offshoots.connections, patience, functools.partial(self._prepare, call, thread))

    def _prepare(self, call: Call, thread: threading.Thread, peer: str) -> bool:
        """The thread must raise when it wakes. Otherwise it could take the end of the connection for that of its data."""
        place = remains.place(thread)
        if thread is self._loop_thread:
            if self._blocker() is not call:
                return False
            call.job._stopped = call.job._stopped or reached(call.task.time_limit or 0)
            raise_in(thread.ident or 0, Interrupted)
        elif not call.stop_thread(thread):
            return False
        call.waited_for = call.waited_for or f"{peer}{place}"
        self._on_loop(
            lambda: log.warning("%r must stop, so its connection ends: it waits for %s", call.job, peer + place)
        )
        self._on_loop(self._on_cut)
        return True

    def _blocker(self) -> Call | None:
        """The call whose function runs on the event loop just now."""
        return next((it.f_locals.get("self") for it in self._frames() if it.f_code is Call._finish.__code__), None)

    def _frames(self) -> list[FrameType]:
        top = sys._current_frames().get(self._loop_thread.ident or 0)
        return [frame for frame, _ in traceback.walk_stack(top)] if top else []

    def _look_at_block(self, seconds: float) -> None:
        call = self._blocker()
        # One look cannot tell a block from a loop that is busy with many jobs.
        if call and call is self._holder and call.task.name not in self._named:
            self._named.add(call.task.name)
            message = "%r holds up all jobs of its process%s. Await that call, or make the task a plain function"
            log.warning(message, call.job, remains.place(self._loop_thread))
        self._holder = call
        if seconds > self._report_after:
            self._report_after = seconds + _REPEAT
            message = "%s has blocked the event loop for %d s%s. Make blocking calls in a plain function"
            log.warning(message, repr(call.job) if call else "a call", seconds, remains.place(self._loop_thread))
        if call and call.limit and (overdue := min(-call.limit.left(), seconds)) > 0:
            self._wake(call, self._loop_thread, _BLOCKS_FOR_SOCKET)
            if overdue > _BLOCKS_FOR_PROCESS:
                # A supervisor would have killed this process. Without one, each retry would hang another worker for good.
                message = "the worker ends: %r still blocks the event loop %d s after its time limit%s"
                log.critical(message, call.job, overdue, remains.place(self._loop_thread))
                _log_queue.flush()
                os._exit(1)

    def _look_at_slots(self) -> None:
        """Nothing tells a job that hangs from a long one, unless it has a time limit. So this only logs."""
        calls, now = self._running.copy(), time.monotonic()
        if len(calls) < self._slots or any(call.limit for call in calls):
            self._places = {}
            return
        places = {call.job.item.lease: f"{call.job!r}{remains.place(call.thread)}" for call in calls}
        if places != self._places:
            self._places, self._still_since, self._report_at = places, now, now + _STILL
        elif now > self._report_at:
            self._report_at = now + (seconds := now - self._still_since)
            message = "for %d s, jobs without a time_limit have waited in all %d slots, so no other job runs here: %s"
            log.warning(message, seconds, self._slots, remains.listed(sorted(places.values())))
