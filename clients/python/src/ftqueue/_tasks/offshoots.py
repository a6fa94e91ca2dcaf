"""Work that a job has started beside itself, as with `asyncio.to_thread`. Stopping the job does not stop that.

Python does not record who has started what. So a worker wraps the calls that start work. Outside a job they do nothing more.
"""

import asyncio
import concurrent.futures
import contextlib
import contextvars
import functools
import multiprocessing.process
import subprocess
import threading
import weakref
from collections import deque
from collections.abc import Callable, Iterator
from typing import Any

from .._plain import family

_MOST_PROCESSES = 10_000


class Offshoots:
    """Those of one job."""

    def __init__(self) -> None:
        self._futures: set[Any] = set()
        self._threads: set[weakref.ref[threading.Thread]] = set()
        self._processes: deque[int] = deque(maxlen=_MOST_PROCESSES)

    @contextlib.contextmanager
    def collecting(self) -> Iterator[None]:
        _current.set(self)
        try:
            yield
        finally:
            _current.set(None)

    def any_works(self, *, processes: bool) -> bool:
        """Leaves out threads and asyncio tasks, which are often a library's idle helpers."""
        if any(isinstance(future, concurrent.futures.Future) for future in self._futures.copy()):
            return True
        return processes and family.any_is_child(self._processes.copy())

    def any_runs(self) -> bool:
        if self._futures or any((thread := each()) and thread.is_alive() for each in self._threads.copy()):
            return True
        return bool(self._processes) and family.may_live_on(self._processes.copy())

    def _add_future(self, _: object, future: Any) -> None:
        self._futures.add(future)
        future.add_done_callback(self._futures.discard)

    def _add_thread(self, thread: threading.Thread, _: object) -> None:
        self._threads.add(weakref.ref(thread, self._threads.discard))

    def _add_process(self, process: Any, _: object) -> None:
        self._processes.append(process.pid)


_current: contextvars.ContextVar[Offshoots | None] = contextvars.ContextVar("ftqueue_offshoots", default=None)


@functools.cache
def follow_pools() -> None:
    """Follows calls in pools of threads or processes. Such a call is always work of the job that makes it."""
    for pool in (concurrent.futures.ThreadPoolExecutor, concurrent.futures.ProcessPoolExecutor):
        _follow(pool, "submit", Offshoots._add_future, is_pool=True)


@functools.cache
def follow_all() -> None:
    """Also follows what can be a library's helper, and never end. So this is only for a process that can be replaced."""
    _follow(asyncio.BaseEventLoop, "create_task", Offshoots._add_future)
    _follow(threading.Thread, "start", Offshoots._add_thread)
    _follow(subprocess.Popen, "__init__", Offshoots._add_process)
    _follow(multiprocessing.process.BaseProcess, "start", Offshoots._add_process)


def _follow(owner: type, name: str, add: Callable[[Offshoots, Any, Any], None], *, is_pool: bool = False) -> None:
    original = getattr(owner, name)

    @functools.wraps(original)
    def start(self: object, /, *args: object, **kwargs: object) -> object:
        if (offshoots := _current.get()) is None:
            return original(self, *args, **kwargs)
        # The threads and processes of a pool belong to no job.
        token = _current.set(None if is_pool else offshoots)
        try:
            result = original(self, *args, **kwargs)
        finally:
            _current.reset(token)
        add(offshoots, self, result)
        return result

    setattr(owner, name, start)
