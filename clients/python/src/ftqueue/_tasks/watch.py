"""A thread that watches the jobs of this process. It goes on while one of them blocks the event loop."""

import asyncio
import contextlib
import contextvars
import os
import signal
import threading
import time

from .. import _log_queue
from .._logger import log
from .call import Call
from .job import JobStopped
from .remains import listed
from .stacks import packages, place
from .time_limit import reached

# In seconds: between two looks, and between two lines about the same block.
_LOOK = 0.25
_REPEAT = 60.0
# The log names a block of the event loop after so many seconds, and jobs that stand still in all slots after so many.
_BLOCKED = 5.0
_STILL = 60.0
# A job that blocks the event loop past its time limit is interrupted after this, and loses its process after that.
_BLOCKS_FOR_SIGNAL = 1.0
_BLOCKS_FOR_PROCESS = 60.0
_DEBUGGERS = {"bdb", "pydevd", "_pydevd_bundle"}


class Interrupted(JobStopped, Exception):
    """For the event loop's thread. That serves later jobs, so `except Exception` must clean up."""


class Watch:
    """Make it on the event loop, before the first job. The owner keeps `running` up to date."""

    def __init__(self, running: set[Call], slots: int) -> None:
        self._running, self._slots = running, slots
        self._loop, self._loop_thread = asyncio.get_running_loop(), threading.current_thread()
        # Only a signal ends a blocking call, and only in the main thread. Programs ignore this one by default.
        self._has_handler = False
        with contextlib.suppress(AttributeError, ValueError):
            if signal.getsignal(signal.SIGURG) == signal.SIG_DFL:
                signal.signal(signal.SIGURG, self._interrupt)
                self._has_handler = True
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
        if self._has_handler and signal.getsignal(signal.SIGURG) == self._interrupt:
            signal.signal(signal.SIGURG, signal.SIG_DFL)

    def _run(self) -> None:
        while not self._closed.wait(_LOOK) and not self._loop.is_closed():
            if self._asked is None:
                self._asked, self._report_after, self._holder = time.monotonic(), _BLOCKED, None
                with contextlib.suppress(RuntimeError):
                    self._loop.call_soon_threadsafe(self._answer)
                self._look_at_slots()
            elif (asked := self._asked) and not _DEBUGGERS.intersection(packages(self._loop_thread)):
                self._look_at_block(time.monotonic() - asked)

    def _answer(self) -> None:
        self._asked = None

    def _blocker(self) -> Call | None:
        """The call whose function runs on the event loop just now."""
        task = asyncio.current_task(self._loop)
        return next((it for it in self._running.copy() if it.awaiter is task), None) if task else None

    def _interrupt(self, *_: object) -> None:
        """Runs inside the code that it interrupts, so the job cannot have given way to another meanwhile."""
        call = self._blocker()
        if call and call.limit and call.limit.is_in_step and call.limit.left() < 0 and not call.job._stopped:
            call.job._stopped = reached(call.task.time_limit or 0)
            raise Interrupted

    def _look_at_block(self, seconds: float) -> None:
        call = self._blocker()
        # One look cannot tell a block from a loop that is busy with many jobs.
        if call and call is self._holder and call.task.name not in self._named:
            self._named.add(call.task.name)
            message = "%r holds up all jobs of its process%s. Await that call, or make the task a plain function"
            log.warning(message, call.job, place(self._loop_thread))
        self._holder = call
        if seconds > self._report_after:
            self._report_after = seconds + _REPEAT
            message = "%s has blocked the event loop for %d s%s. Make blocking calls in a plain function"
            log.warning(message, repr(call.job) if call else "a call", seconds, place(self._loop_thread))
        if call and call.limit and (overdue := min(-call.limit.left(), seconds)) > 0:
            if overdue > _BLOCKS_FOR_SIGNAL and self._has_handler and not call.job._stopped:
                signal.pthread_kill(self._loop_thread.ident or 0, signal.SIGURG)
            if overdue > _BLOCKS_FOR_PROCESS:
                # A supervisor would have killed this process. Without one, each retry would hang another worker for good.
                message = "the worker ends: %r still blocks the event loop %d s after its time limit%s"
                log.critical(message, call.job, overdue, place(self._loop_thread))
                _log_queue.flush()
                os._exit(1)

    def _look_at_slots(self) -> None:
        """Nothing tells a job that hangs from a long one, unless it has a time limit. So this only logs."""
        calls, now = self._running.copy(), time.monotonic()
        if len(calls) < self._slots or any(call.limit for call in calls):
            self._places = {}
            return
        places = {call.job.item.lease: f"{call.job!r}{place(call.offshoots.thread)}" for call in calls}
        if places != self._places:
            self._places, self._still_since, self._report_at = places, now, now + _STILL
        elif now > self._report_at:
            self._report_at = now + (seconds := now - self._still_since)
            message = "for %d s, jobs without a time_limit have waited in all %d slots, so no other job runs here: %s"
            log.warning(message, seconds, self._slots, listed(sorted(places.values())))
