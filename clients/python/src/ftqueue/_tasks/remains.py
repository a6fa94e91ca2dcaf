"""What is left of a job that was stopped or has failed: the wait for its end, and how the log names it."""

import asyncio
import atexit
import contextlib
import gc
import inspect
import os
import signal
import sys
import threading
import time
from collections.abc import Callable

from .._logger import log
from .._plain import family
from . import tracebacks
from .call import Call
from .causes import free_frames
from .stacks import place

# Seconds between two looks.
_POLL = 0.1
_MOST_NAMES = 5


class Command:
    """The `subprocess.run` in which a job waits, if any. Its thread sees the stop only once that process has ended.

    Make it before the thread is stopped: `run` then kills the process alone, which makes its descendants orphans.
    """

    def __init__(self, call: Call) -> None:
        self._job = call.job
        process = call.offshoots.command and call.offshoots.command()
        self._process = process if process and process.pid and process.returncode is None else None
        self.living = family.Known({self._process.pid} if self._process else set()).living

    def terminate(self) -> None:
        if living := self.living():
            log.warning("%r is stopped, so this ends too: %s", self._job, listed([*map(family.name_of, living)]))
            family.send_signal(living, signal.SIGTERM)
        elif self._process:
            self._process.terminate()

    def kill(self) -> None:
        if living := self.living():
            family.send_signal(living, signal.SIGKILL)
        elif self._process:
            self._process.kill()


async def end(
    call: Call,
    running: asyncio.Task[BaseException | None],
    command: Command,
    patience: float,
    has_left_work: Callable[[Call], bool],
) -> None:
    """Waits until nothing is left of a stopped job. Its command gets SIGTERM, and SIGKILL after `patience` seconds."""
    kill_at = time.monotonic() + patience
    command.terminate()
    try:
        while not running.done() or has_left_work(call) or command.living():
            await (asyncio.sleep(_POLL) if running.done() else asyncio.wait([running], timeout=_POLL))
            if time.monotonic() > kill_at:
                command.kill()
    finally:
        # A worker that ends leaves the job behind.
        running.cancel()
    if not running.cancelled() and (error := running.result()) is not None:
        call.traceback = tracebacks.text_of(error)
        free_frames(error)
    if not inspect.iscoroutinefunction(call.task.function):
        await _collect()


async def _collect() -> None:
    """A connection of an ended thread can be in a cycle, as SQLite's is, and keep its locks. Jobs that end together share this."""
    before = gc.get_stats()[-1]["collections"]
    await asyncio.sleep(0)
    if gc.get_stats()[-1]["collections"] == before:
        gc.collect()


async def end_of_calls(call: Call) -> None:
    """Waits for the calls that a failed job has left in the event loop's pool."""
    while call.offshoots.calls:
        await asyncio.sleep(_POLL)


def goes_on(call: Call) -> bool:
    """Whether a stuck job can still do work. A thread that only waits in a call raises the stop when that returns."""
    offshoots = call.offshoots
    computes = (thread := offshoots.thread) and family.computes(os.getpid(), thread.native_id or 0)
    return bool(computes or offshoots.calls or offshoots.processes())


def abandon(calls: list[Call]) -> None:
    """Keeps these calls from holding up the end of the program, and ends their subprocesses with it."""

    def end_program() -> None:
        if pids := {pid for call in calls for pid in call.offshoots.processes()}:
            family.send_signal(pids | family.descendants(pids), getattr(signal, "SIGKILL", signal.SIGTERM))
        if any(call.offshoots.lent_threads() for call in calls):
            atexit._run_exitfuncs()
            with contextlib.suppress(OSError, ValueError, AttributeError):
                sys.stdout.flush()
            os._exit(1)

    # Python joins the threads of pools before it calls the handlers of `atexit`. Only this comes earlier.
    threading._register_atexit(end_program)  # type: ignore[attr-defined]


def describe(call: Call) -> str:
    offshoots = call.offshoots
    parts = [f"thread {it.name!r}{place(it)}" for it in offshoots.lent_threads()]
    return listed([*parts, *map(family.name_of, offshoots.processes())]) or "its function"


def listed(names: list[str]) -> str:
    more = [f"{len(names) - _MOST_NAMES} more"] if len(names) > _MOST_NAMES else []
    return "; ".join(names[:_MOST_NAMES] + more)
