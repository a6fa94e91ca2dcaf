"""Work that a job has started beside itself: subprocesses, and calls of `asyncio.to_thread`.

Some of it can serve other jobs too, such as a cached browser, and nothing tells which. So it is only noted, and ends
with the process. The one exception is the subprocess of `subprocess.run`, whose handle no other job can get.
"""

import asyncio
import contextvars
import functools
import subprocess
import sys
import threading
import traceback
import weakref
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

from .._plain import family

_STARTS_PROCESS = frozenset({"subprocess.Popen", "os.system", "os.fork"})


class Offshoots:
    """Those of the job with this lease.

    Attributes:
        thread: Set while its plain function runs there.
        calls: Its unfinished calls in the event loop's pool of threads.
        command: The last process that this thread has started by `subprocess.run` or the like.
    """

    # How many processes have started outside any job's context, as in a pool's thread.
    _strays = 0

    def __init__(self, lease: int) -> None:
        self.lease = lease
        self.thread: threading.Thread | None = None
        self.calls: set[Future[Any]] = set()
        self.command: weakref.ref[subprocess.Popen[Any]] | None = None
        self._borrowed: set[threading.Thread] = set()
        # The handle of a running process outlives its last reference.
        self._handles: set[weakref.ref[subprocess.Popen[Any]]] = set()
        self._has_started_a_process, self._strays_before = False, Offshoots._strays

    def may_have_started_a_process(self) -> bool:
        return self._has_started_a_process or Offshoots._strays != self._strays_before

    def lent_threads(self) -> list[threading.Thread]:
        """The worker's threads that run its code now."""
        return [*filter(None, [self.thread]), *self._borrowed.copy()]

    def processes(self) -> set[int]:
        """Those that it has started, and that still run. `poll` would take the exit code away from asyncio."""
        handles = [it for each in self._handles.copy() if (it := each())]
        return {it.pid for it in handles if it.pid and it.returncode is None and family.lives(it.pid)}

    def _note_popen(self) -> None:
        """The audit event has no handle, so this finds it on the stack of the calling thread."""
        frames = [it for it, _ in traceback.walk_stack(sys._getframe()) if it.f_globals is vars(subprocess)]
        if frames and (process := frames[0].f_locals.get("self")):
            self._handles.add(weakref.ref(process, self._handles.discard))
            # Another job's work can run in this job's context, as on a thread that has inherited it.
            is_own = threading.current_thread() is self.thread
            if is_own and any(it.f_code.co_name in ("run", "call") for it in frames):
                self.command = weakref.ref(process)

    def _call(self, function: Callable[[], object]) -> object:
        self._borrowed.add(thread := threading.current_thread())
        collect_in(self)
        try:
            return function()
        finally:
            collect_in(None)
            self._borrowed.discard(thread)


_current: contextvars.ContextVar[Offshoots | None] = contextvars.ContextVar("ftqueue_offshoots", default=None)


def collect_in(offshoots: Offshoots | None) -> None:
    """They get what the current context starts from now on."""
    _current.set(offshoots)


def current_lease() -> int | None:
    """That of the job whose code runs in this thread now."""
    return offshoots.lease if (offshoots := _current.get()) else None


class LoopExecutor(ThreadPoolExecutor):
    """The default executor of a worker's event loop. Cancelling a job does not end its calls here."""

    def __init__(self) -> None:
        super().__init__(thread_name_prefix="ftqueue-call")

    def submit(self, fn: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Future[Any]:
        if not (offshoots := _current.get()):
            return super().submit(fn, *args, **kwargs)
        future = super().submit(offshoots._call, functools.partial(fn, *args, **kwargs))
        offshoots.calls.add(future)
        future.add_done_callback(offshoots.calls.discard)
        return future


def follow() -> None:
    """Call it on the event loop, before the first job. An executor that the application has chosen stays."""
    _add_audit_hook()
    loop = asyncio.get_running_loop()
    executor = getattr(loop, "_default_executor", NotImplemented)
    if executor is None or getattr(executor, "_thread_name_prefix", "") == "asyncio":
        loop.set_default_executor(LoopExecutor())


@functools.cache
def _add_audit_hook() -> None:
    def note(event: str, _: object) -> None:
        if event not in _STARTS_PROCESS:
            return
        if not (offshoots := _current.get()):
            Offshoots._strays += 1
            return
        offshoots._has_started_a_process = True
        if event == "subprocess.Popen":
            offshoots._note_popen()

    sys.addaudithook(note)
