"""What is left of a job that was stopped or has failed: how it is ended, and how the log names it."""

import asyncio
import atexit
import contextlib
import gc
import inspect
import logging
import os
import signal
import sys
import threading
import time
import traceback
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from .._plain import family
from . import tracebacks
from .call import Call
from .causes import free_frames
from .helpers import library_folders

log = logging.getLogger("ftqueue")
# Seconds between two looks.
_POLL = 0.1
_MOST_NAMES = 5


async def end(
    call: Call,
    running: asyncio.Task[BaseException | None],
    patience: float,
    helpers: set[int],
    others_run: Callable[[], bool],
) -> None:
    """Waits until nothing is left of a stopped job. Its processes get SIGTERM, and SIGKILL after `patience` seconds.

    Those in `helpers` are spared while other jobs run. The job does not wait for them, because they end with their child.
    """
    spared = helpers if others_run() else set()
    kill_at = time.monotonic() + patience
    _signal(call, signal.SIGTERM, spared)
    try:
        while not running.done() or call.offshoots.any_runs(spared):
            await (asyncio.sleep(_POLL) if running.done() else asyncio.wait([running], timeout=_POLL))
            if spared and not others_run():
                spared, kill_at = set(), time.monotonic() + patience
                _signal(call, signal.SIGTERM, spared)
            if call.offshoots.processes and time.monotonic() > kill_at:
                _signal(call, signal.SIGKILL, spared)
    finally:
        # A worker that ends leaves the job behind.
        running.cancel()
    if not running.cancelled() and (error := running.result()) is not None:
        call.traceback = tracebacks.text_of(error)
        free_frames(error)
    if not inspect.iscoroutinefunction(call.task.function):
        await _collect()


def end_pools(call: Call, helpers: set[int]) -> None:
    """Call it before a stopped job runs again: `with` would block the event loop until its pool's work is done."""
    if call.offshoots.adopt_pools():
        _signal(call, signal.SIGTERM, helpers)


async def _collect() -> None:
    """A connection of an ended thread can be in a cycle, as SQLite's is, and keep its locks. Jobs that end together share this."""
    before = gc.get_stats()[-1]["collections"]
    await asyncio.sleep(0)
    if gc.get_stats()[-1]["collections"] == before:
        gc.collect()


async def end_of_work(call: Call) -> None:
    """Waits for the calls that a failed job has left in pools. It ends nothing."""
    while call.offshoots.any_works():
        await asyncio.sleep(_POLL)


def abandon(calls: list[Call]) -> None:
    """Keeps the threads of these calls from holding up the end of `asyncio.run`, and that of the program."""
    if not (left := [it for call in calls for it in call.offshoots.threads()]):
        return
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor())

    def end_program() -> None:
        if any(thread.is_alive() for thread in left):
            atexit._run_exitfuncs()
            with contextlib.suppress(OSError, ValueError, AttributeError):
                sys.stdout.flush()
            os._exit(1)

    # Python joins the threads of pools before it calls the handlers of `atexit`. Only this comes earlier.
    threading._register_atexit(end_program)  # type: ignore[attr-defined]


def threads(call: Call) -> list[threading.Thread]:
    return [*filter(None, [call.thread]), *call.offshoots.threads()]


def describe(call: Call) -> str:
    offshoots = call.offshoots
    parts = [f"thread {thread.name!r}{place(thread)}" for thread in threads(call)]
    parts += [f"asyncio task {getattr(it.get_coro(), '__qualname__', it.get_name())!r}" for it in offshoots.tasks()]
    if call.job._stopped and offshoots.processes:
        parts += map(family.name_of, offshoots.processes.living())
    return listed(parts) or ("a call in a pool" if offshoots.any_works() else "its function or a process of it")


def _signal(call: Call, number: int, spared: set[int]) -> None:
    if call.offshoots.processes and (names := call.offshoots.processes.send_signal(number, spared)):
        log.warning("%r is stopped, so this ends too: %s", call.job, listed(names))


def place(thread: threading.Thread | None) -> str:
    """Its innermost frame, and the innermost one that is in no library."""
    if not thread or not (top := sys._current_frames().get(thread.ident or 0)):
        return ""
    places = [f"{it.f_code.co_filename}:{line} in {it.f_code.co_name}" for it, line in traceback.walk_stack(top)]
    own = next((it for it in places if not it.startswith(library_folders())), places[0])
    return f" at {own}" if own == places[0] else f" at {places[0]}, called from {own}"


def listed(names: list[str]) -> str:
    more = [f"{len(names) - _MOST_NAMES} more"] if len(names) > _MOST_NAMES else []
    return "; ".join(names[:_MOST_NAMES] + more)
