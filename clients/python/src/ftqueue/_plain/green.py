"""Under gevent's monkey patches, threads are greenlets. gRPC waits in C, which would block all of them.

With gRPC's support for gevent, only that wait moves to a real thread. Whole calls cannot move there: gRPC's locks are
then gevent's, and they deadlock between real threads.
"""

import importlib
import os
import sys
import time
from collections.abc import Callable

# One for each connection that has a call in flight. They start on demand.
_MAX_THREADS = 1000
# How many seconds a fork waits at most.
_TIMEOUT = 5.0


class _Threads:
    """What gRPC gets in place of the hub's pool. That has only 10 threads, and DNS lookups need them."""

    def __init__(self) -> None:
        pool = importlib.import_module("gevent.threadpool").ThreadPool
        self._for_calls, self._for_callbacks = pool(_MAX_THREADS), pool(_MAX_THREADS)

    def apply(self, wait: Callable[..., object], arguments: tuple[object, ...] = ()) -> object:
        # Only the wait for callbacks has no arguments.
        return (self._for_calls if arguments else self._for_callbacks).apply(wait, arguments)

    def wake(self) -> None:
        """Ends the wait for callbacks. It begins again when other greenlets next run, so this lets none run."""
        for _ in range(len(self._for_callbacks)):
            sys.modules["grpc._cython.cygrpc"].async_callback_func(lambda: None, ())
        sleep = sys.modules["gevent.monkey"].get_original("time", "sleep")
        deadline = time.monotonic() + _TIMEOUT
        while len(self._for_callbacks) and time.monotonic() < deadline:
            sleep(0.001)


# By process id, because threads do not survive a fork.
_threads: dict[int, _Threads] = {}


def is_patched() -> bool:
    monkey = sys.modules.get("gevent.monkey")
    return bool(monkey and monkey.is_module_patched("threading"))


def cooperate() -> bool:
    """If the caller is a greenlet of the main thread, makes gRPC wait on real threads, and returns True."""
    if not is_patched():
        return False
    hub = sys.modules["gevent"].get_hub()
    if hub.main_hub and os.getpid() not in _threads:
        import grpc.experimental.gevent

        # gRPC keeps the pool that the hub has at this moment.
        own, hub.threadpool = hub.threadpool, _threads.setdefault(os.getpid(), _Threads())
        try:
            grpc.experimental.gevent.init_gevent()
        finally:
            hub.threadpool = own
    return bool(hub.main_hub)


def before_fork() -> None:
    """If gRPC waits for callbacks during a fork, the child hangs at its exit."""
    if threads := _threads.get(os.getpid()):
        threads.wake()
