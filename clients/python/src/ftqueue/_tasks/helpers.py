"""Tells a job's own work from the helpers that it only happened to start, such as a pool's thread or a cached browser.

A helper serves later jobs too. So no stopped job waits for it, and it ends with its process.
"""

import asyncio
import functools
import gc
import linecache
import os
import re
import signal
import site
import subprocess
import sys
import sysconfig
import threading
import time
import traceback
from types import AsyncGeneratorType, CoroutineType, FrameType, GeneratorType, ModuleType

from .._plain import family

# A C function has no frame, so only the calling line shows a wait for time, for a lock or for a queue.
_WAITS = re.compile(r"\b(sleep|acquire)\(|\.get\((\)|block=|timeout=)")
# Seconds between SIGTERM and SIGKILL.
_PATIENCE = 2.0
# What these refer to is work in progress.
_RUNNING = (FrameType, CoroutineType, GeneratorType, AsyncGeneratorType, threading.Thread, asyncio.AbstractEventLoop)
# The bounds of the search for what holds an object. Each level reads the whole heap.
_LEVELS, _WIDTH = 8, 32


def is_helper_thread(thread: threading.Thread, package: str) -> bool:
    """Whether it was made a daemon, and is idle or runs only libraries. `package` is that of the job's task."""
    if thread.daemon is not True or not (top := sys._current_frames().get(thread.ident or 0)):
        return False
    if all(_is_library(frame, package) for frame, _ in traceback.walk_stack(top)):
        return True
    return bool(_WAITS.search(linecache.getline(top.f_code.co_filename, top.f_lineno or 0)))


def is_helper_task(coroutine: object, package: str) -> bool:
    """Whether the caller is a library that starts an asyncio task with a library's code."""
    if not (frame := getattr(coroutine, "cr_frame", None)) or not _is_library(frame, package):
        return False
    callers = (it for it, _ in traceback.walk_stack(sys._getframe()) if package_of(it) not in ("asyncio", "ftqueue"))
    return (caller := next(callers, None)) is not None and _is_library(caller, package)


def is_held_by_app(handle: object) -> bool:
    """Whether a global variable leads to it, as through a cache. A job's local variables do not count."""
    modules = {id(vars(it)): name for name, it in sys.modules.copy().items() if type(it) is ModuleType}
    level, seen = [handle], {id(handle)}
    for _ in range(_LEVELS):
        seen.add(id(level))
        holders = [it for it in gc.get_referrers(*level) if id(it) not in seen and not issubclass(type(it), _RUNNING)]
        packages = {modules[id(it)].partition(".")[0] for it in holders if id(it) in modules}
        if packages - sys.stdlib_module_names - {"ftqueue"}:
            return True
        seen.update(map(id, holders), [id(holders)])
        if not (level := [it for it in holders if id(it) not in modules][:_WIDTH]):
            break
    return False


def end_processes() -> None:
    """Ends the subprocesses to which the application still refers, and their descendants.

    One that a job has started and forgotten is that job's work, and can finish.
    """
    gc.collect()
    forgotten = getattr(subprocess, "_active", None) or ()
    # `isinstance` would wake lazy objects.
    handles = [it for it in gc.get_objects() if issubclass(type(it), subprocess.Popen) and it not in forgotten]
    if not (handles := [it for it in handles if getattr(it, "pid", None) and it.poll() is None]):
        return
    pids = {it.pid for it in handles}
    descendants = {pid: family.start_time(pid) for pid in family.descendants(pids) - pids}

    def living() -> set[int]:
        others = {pid for pid, began in descendants.items() if family.start_time(pid) == began}
        return {it.pid for it in handles if it.poll() is None} | family.descendants(others)

    family.send_signal(living(), signal.SIGTERM)
    deadline = time.monotonic() + _PATIENCE
    while (left := living()) and time.monotonic() < deadline:
        time.sleep(0.05)
    family.send_signal(left, signal.SIGKILL)


@functools.cache
def library_folders() -> tuple[str, ...]:
    folders = [sysconfig.get_path(name) for name in ("stdlib", "purelib", "platlib")]
    folders += [*site.getsitepackages(), site.getusersitepackages()]
    return (*(os.path.join(folder, "") for folder in folders), "<frozen ")


def _is_library(frame: FrameType, package: str) -> bool:
    """The application can be installed among the libraries."""
    name = package_of(frame)
    return name == "ftqueue" or (name != package and frame.f_code.co_filename.startswith(library_folders()))


def package_of(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__")).partition(".")[0]
