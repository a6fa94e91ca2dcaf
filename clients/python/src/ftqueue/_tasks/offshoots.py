"""Work that a job has started beside itself, as with `asyncio.to_thread`. Stopping the job does not stop that.

Python does not record who has started what. So a worker wraps the calls that start work. Outside a job they do nothing more.
"""

import asyncio
import concurrent.futures
import contextvars
import functools
import multiprocessing.pool
import multiprocessing.process
import subprocess
import sys
import threading
import weakref
from collections.abc import Callable
from typing import Any

from . import waits
from .helpers import is_helper_task, is_helper_thread
from .pools import Pools
from .subprocesses import Subprocesses

# `env` is the next parameter of `Popen`.
_BEFORE_ENV = 10
_AUDITED = frozenset({"socket.connect", "subprocess.Popen", "os.system", "os.fork"})


class Offshoots:
    """Those of the job with this lease, whose task is in `module`.

    Attributes:
        processes: None until it has started one.
        connections: The inodes of the sockets that it has connected from Python, by descriptor.
    """

    def __init__(self, lease: int, module: str) -> None:
        self.lease = lease
        self._package = module.partition(".")[0]
        self.processes: Subprocesses | None = None
        self.has_started_a_process = False
        self.connections: dict[int, int | None] = {}
        self._futures: set[Any] = set()
        self._threads: set[weakref.ref[threading.Thread]] = set()
        self._borrowed: set[threading.Thread] = set()
        self._pools = Pools(lease)
        # While it is held, no thread goes on from this job to another.
        self.returning = threading.Lock()

    def any_works(self) -> bool:
        """Leaves out threads, asyncio tasks and processes, which are often idle helpers that later jobs use too."""
        return any(isinstance(future, concurrent.futures.Future) for future in self._futures.copy())

    def any_runs(self, spared: set[int]) -> bool:
        """Leaves out the processes in `spared`, and their descendants."""
        return bool(self._futures or self.threads() or (self.processes and self.processes.may_run(spared)))

    def threads(self) -> list[threading.Thread]:
        """Its own except helpers, and those of pools that work for it now."""
        own = [thread for each in self._threads.copy() if (thread := each()) and thread.is_alive()]
        return [*(it for it in own if not is_helper_thread(it, self._package)), *self.borrowed()]

    def borrowed(self) -> set[threading.Thread]:
        """The threads of pools that work for it now."""
        return self._borrowed.copy()

    def tasks(self) -> list[asyncio.Task[Any]]:
        return [future for future in self._futures.copy() if isinstance(future, asyncio.Task)]

    def adopt_pools(self) -> bool:
        """Adds the processes of the pools that it has made only for itself. Returns whether there are any."""
        found = self._pools.give_up()
        for process in found:
            self._subprocesses().add(process)
        return bool(found)

    def _run_in_pool(self, function: Callable[..., object], /, *args: object, **kwargs: object) -> object:
        self._borrowed.add(thread := threading.current_thread())
        try:
            try:
                collect_in(self)
                return function(*args, **kwargs)
            finally:
                with self.returning:
                    self._borrowed.discard(thread)
        finally:
            # JobStopped can have interrupted the lines above.
            self._borrowed.discard(thread)
            collect_in(None)

    def _add_future(self, future: Any) -> Any:
        self._futures.add(future)
        future.add_done_callback(self._futures.discard)
        return future

    def _subprocesses(self) -> Subprocesses:
        self.processes = self.processes or Subprocesses(self.lease)
        return self.processes


_current: contextvars.ContextVar[Offshoots | None] = contextvars.ContextVar("ftqueue_offshoots", default=None)


def collect_in(offshoots: Offshoots | None) -> None:
    """They get what the current context starts from now on."""
    _current.set(offshoots)


def current_lease() -> int | None:
    """That of the job whose code runs in this thread now."""
    return offshoots.lease if (offshoots := _current.get()) else None


@functools.cache
def follow_pools() -> None:
    """Follows calls in pools of threads or processes. Such a call is always work of the job that makes it."""
    _follow(concurrent.futures.ThreadPoolExecutor, "submit", _submit_to_thread)
    _follow(concurrent.futures.ProcessPoolExecutor, "submit", _submit_to_process)


@functools.cache
def follow_audit_events() -> None:
    """Notes connections, and whether a job starts a process. A driver that connects in C, such as libpq, raises no event."""

    def note(event: str, arguments: tuple[Any, ...]) -> None:
        if event not in _AUDITED or not (offshoots := _current.get()):
            return
        if event != "socket.connect":
            offshoots.has_started_a_process = True
        elif sys.platform == "linux":
            file = arguments[0].fileno()
            offshoots.connections[file] = waits.socket_at(file)

    sys.addaudithook(note)


@functools.cache
def follow_all() -> None:
    """Also follows what can be a library's helper, and never end. So this is only for a process that can be replaced."""
    _follow(asyncio.BaseEventLoop, "create_task", _create_task)
    _follow(threading.Thread, "__init__", _make_thread)
    _follow(threading.Thread, "start", _start_thread)
    _follow(subprocess.Popen, "__init__", _open_process)
    _follow(multiprocessing.process.BaseProcess, "start", _start_process)
    _follow(concurrent.futures.ProcessPoolExecutor, "__init__", _make_pool)
    _follow(multiprocessing.pool.Pool, "__init__", _make_pool)


def _follow(owner: type, name: str, in_job: Callable[..., object]) -> None:
    original = getattr(owner, name)

    @functools.wraps(original)
    def start(*args: object, **kwargs: object) -> object:
        if (offshoots := _current.get()) is None:
            return original(*args, **kwargs)
        return in_job(offshoots, original, *args, **kwargs)

    setattr(owner, name, start)


def _submit(offshoots: Offshoots, submit: Any, /, *args: object, **kwargs: object) -> object:
    # The threads and processes of a pool can serve other jobs too.
    token = _current.set(None)
    try:
        return offshoots._add_future(submit(*args, **kwargs))
    finally:
        _current.reset(token)


def _submit_to_thread(offshoots: Offshoots, submit: Any, pool: Any, call: Any, /, *args: Any, **kwargs: Any) -> object:
    # A subclass can send the call to another interpreter.
    if type(pool) is concurrent.futures.ThreadPoolExecutor:
        call = functools.partial(offshoots._run_in_pool, call)
    return _submit(offshoots, submit, pool, call, *args, **kwargs)


def _submit_to_process(offshoots: Offshoots, submit: Any, pool: Any, /, *args: object, **kwargs: object) -> object:
    offshoots._pools.use(pool)
    # The pool starts its processes outside the job, or has them already.
    offshoots.has_started_a_process = True
    return _submit(offshoots, submit, pool, *args, **kwargs)


def _make_pool(offshoots: Offshoots, make: Any, pool: Any, /, *args: object, **kwargs: object) -> None:
    make(pool, *args, **kwargs)
    if not isinstance(pool, multiprocessing.pool.ThreadPool):
        offshoots._pools.add(pool)


def _create_task(offshoots: Offshoots, create: Any, loop: object, /, coro: object, **kwargs: object) -> object:
    is_helper = is_helper_task(coro, offshoots._package)
    task = create(loop, coro, **kwargs)
    return task if is_helper else offshoots._add_future(task)


def _make_thread(_: Offshoots, make: Any, thread: Any, /, *args: object, **kwargs: object) -> None:
    make(thread, *args, **kwargs)
    # Jobs run on daemons, and a new thread inherits that. Only `True` then shows that its author has asked for it.
    if thread.daemon and kwargs.get("daemon") is None:
        thread.daemon = 1


def _start_thread(offshoots: Offshoots, start: Any, thread: threading.Thread) -> None:
    start(thread)
    offshoots._threads.add(weakref.ref(thread, offshoots._threads.discard))


def _open_process(offshoots: Offshoots, start: Any, process: object, /, *args: object, **kwargs: object) -> None:
    processes = offshoots._subprocesses()
    if len(args) <= _BEFORE_ENV:
        kwargs["env"] = processes.marked(kwargs.get("env"))
    start(process, *args, **kwargs)
    processes.add(process)


def _start_process(offshoots: Offshoots, start: Any, process: object) -> None:
    start(process)
    offshoots._subprocesses().add(process)
