"""A stop raises in a job's thread at any line. At some, that harms what other jobs share."""

import contextlib
import linecache
import logging
import sys
import threading
import traceback
from types import FrameType

_RLock = type(threading.RLock())
# These wait for a `Condition` in a loop, so a needless wake-up does no harm.
_WAITERS = {"Semaphore.acquire", "Queue.get", "Queue.put"}


class Damage:
    """Make it just before the stop is raised in the thread with this id.

    Attributes:
        lasting: What only a new process mends, as the end of a sentence for the log. Empty if there is nothing.
    """

    def __init__(self, thread: int) -> None:
        top = sys._current_frames()[thread]
        self.lasting = ""
        self._condition: threading.Condition | None = None
        if any(frame.f_code.co_filename == "<frozen importlib._bootstrap>" for frame, _ in traceback.walk_stack(top)):
            self.lasting = "in an import, and may have left a module half loaded"
        elif top.f_code is threading.Condition.wait.__code__:
            if top.f_back and top.f_back.f_code.co_qualname in _WAITERS:
                self._condition = top.f_locals["self"]
        elif top.f_globals.get("__name__") not in ("logging", "threading") and ".acquire(" in _line_of(top):
            self.lasting = "in `acquire()`, and may have kept the lock: take locks by `with`"

    def pass_on_wake_up(self) -> None:
        """The thread may have been woken for a free place in a pool, and has not taken it."""
        if self._condition:
            with self._condition:
                self._condition.notify()


def _line_of(frame: FrameType) -> str:
    return linecache.getline(frame.f_code.co_filename, frame.f_lineno or 0)


def release_logging() -> None:
    """Before Python 3.13, `logging` takes its locks ahead of a `try`. A stop in between would block every later log line."""
    handlers = [reference() for reference in vars(logging)["_handlerList"].copy()]
    for lock in [vars(logging)["_lock"], *(getattr(handler, "lock", None) for handler in handlers)]:
        # Only this kind refuses a thread that does not hold it.
        with contextlib.suppress(RuntimeError):
            while isinstance(lock, _RLock):
                lock.release()
