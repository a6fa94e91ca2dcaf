"""A log can block for ever, as a full pipe does. That must not keep a worker from renewing, settling or supervising.

So in a worker's process, one thread writes the lines of the logger `ftqueue` to streams. Other handlers, and all
filters, stay on the caller's thread: they can need its event loop or its database connection.

The application's filters, handlers and record factory can also raise. The line then goes to standard error.
"""

import atexit
import contextlib
import contextvars
import logging
import os
import queue
import sys
import threading
import time
import traceback
from collections import deque
from collections.abc import Callable
from functools import partial
from typing import Any

from ._logger import FORMAT, log

# In seconds: a log that is this far behind counts as blocked, and a process that exits waits this long for a line.
_PATIENCE = 0.25
_AT_EXIT = 5.0
_BACKLOG = 1000


class _Line:
    def __init__(self, write: Callable[[], object]) -> None:
        # Tracers and error reporters find their job by the context.
        self.write, self.context, self.time = write, contextvars.copy_context(), time.monotonic()
        self.dropped_after = 0
        self.unwritten = threading.Lock()
        self.unwritten.acquire()


class _Writer:
    """Callers share no lock, because a signal handler can log too, and a stop can raise at any line."""

    def __init__(self) -> None:
        self.process = os.getpid()
        self._lines: deque[_Line] = deque()
        self._wakes: queue.SimpleQueue[None] = queue.SimpleQueue()
        self.thread = threading.Thread(target=self._run, name="ftqueue-log", daemon=True)
        self.thread.start()

    def add(self, write: Callable[[], object], patience: float) -> None:
        """Waits for the write, unless the log is blocked. So a crash loses no line, and a job's own keep their places."""
        line = _Line(write)
        if len(self._lines) >= _BACKLOG:
            self._lines[-1].dropped_after += 1
            return
        self._lines.append(line)
        self._wakes.put(None)
        with contextlib.suppress(IndexError):
            line.unwritten.acquire(timeout=max(self._lines[0].time + patience - time.monotonic(), 0))

    def flush(self, seconds: float) -> bool:
        # A stop can have ended `add` halfway.
        self._wakes.put(None)
        fewest, since = len(self._lines), time.monotonic()
        while self._lines and time.monotonic() < since + seconds:
            time.sleep(0.01)
            # A slow log is not a blocked one.
            if len(self._lines) < fewest:
                fewest, since = len(self._lines), time.monotonic()
        return not self._lines

    def _run(self) -> None:
        while True:
            self._wakes.get()
            while self._lines:
                self._write(self._lines[0])
                self._lines.popleft().unwritten.release()

    def _write(self, line: _Line) -> None:
        try:
            line.context.run(line.write)
            if line.dropped_after:
                log.warning("the log was blocked, so %d lines were dropped", line.dropped_after)
        except BaseException:  # noqa: BLE001 - later lines need this thread
            with contextlib.suppress(Exception):
                traceback.print_exc()


_writer: _Writer | None = None


def start() -> None:
    """It holds for the rest of this process."""
    global _writer
    if not _own_writer():
        _writer = _Writer()
        # Unlike a handler of ours, this leaves the application's configuration as it is, and its later changes too.
        vars(log).update(callHandlers=_call_handlers, _log=_log)
        atexit.register(_at_exit)


def _log(level: int, msg: object, args: Any, exc_info: Any = None, *, stacklevel: int = 1, **more: Any) -> None:
    """Each method of the logger ends here, before its record is made."""
    try:
        type(log)._log(log, level, msg, args, exc_info, stacklevel=stacklevel + 1, **more)
    except Exception as error:  # noqa: BLE001 - the caller may have a job to settle
        # For `log.exception`, the exception that was being handled.
        cause = exc_info[1] if isinstance(exc_info, tuple) else exc_info and error.__context__
        trace = (type(cause), cause, cause.__traceback__) if cause else None
        write_plainly(logging.LogRecord(log.name, level, "", 0, msg, args, trace), error)


def write_plainly(record: logging.LogRecord, error: Exception) -> None:
    """For a record that could not be logged because of `error`. It uses nothing that the application has set up."""
    with contextlib.suppress(Exception):
        plain = logging.Formatter(FORMAT + " (logging raised %(error)r)", defaults={"error": error})
        add(partial(print, plain.format(record) + "\n", end="", file=sys.stderr, flush=True))


def _call_handlers(record: logging.LogRecord) -> None:
    handlers, logger = [logging.lastResort], log
    while True:
        handlers += logger.handlers
        if not (logger.propagate and logger.parent):
            break
        logger = logger.parent
    for handler in handlers:
        is_file = isinstance(handler, logging.FileHandler) and not handler.baseFilename.startswith(("/dev/", "/proc/"))
        if (
            isinstance(handler, logging.StreamHandler)
            and not is_file
            and type(handler).handle is logging.Handler.handle
        ):
            vars(handler).setdefault("handle", partial(_handle, handler))
    type(log).callHandlers(log, record)


def _handle(handler: logging.Handler, record: logging.LogRecord) -> object:
    def write() -> None:
        with handler.lock or contextlib.nullcontext():
            handler.emit(passed if isinstance(passed, logging.LogRecord) else record)

    if record.name != log.name:
        return type(handler).handle(handler, record)
    if passed := handler.filter(record):
        add(write)
    return passed


def add(write: Callable[[], object]) -> None:
    if (writer := _own_writer()) and writer.thread.ident != threading.get_ident():
        writer.add(write, _PATIENCE)
    else:
        write()


def later(write: Callable[[], object]) -> None:
    """For a caller that can hold a lock which `write` needs. A fork has no thread for it, and drops it."""
    if writer := _own_writer():
        writer.add(write, 0)


def flush(seconds: float = 1.0) -> bool:
    """Waits up to `seconds` for each line. Returns whether all are written."""
    return writer.flush(seconds) if (writer := _own_writer()) else True


def _own_writer() -> _Writer | None:
    """A fork lacks the thread, and must not repeat the lines of its parent."""
    return _writer if _writer and _writer.process == os.getpid() else None


def _at_exit() -> None:
    if not flush(_AT_EXIT):
        # Python would flush these next, and wait for ever for the locks that the blocked write holds.
        vars(logging)["_handlerList"].clear()
        vars(sys).update(stdout=None, stderr=None, __stdout__=None, __stderr__=None)
