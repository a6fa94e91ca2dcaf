"""Under gevent's monkey patches, threads are greenlets. gRPC waits in C, which would block all of them.

With gRPC's support for gevent, only that wait moves to a real thread. Whole calls cannot move there: gRPC's locks are
then gevent's, and they deadlock between real threads.
"""

import importlib
import os
import sys
import time
from typing import Any

import grpc.experimental.gevent

# One for each connection that has a call in flight. They start on demand.
_MAX_THREADS = 1000
# How many seconds a fork waits at most.
_TIMEOUT = 0.25
# By process id, because threads do not survive a fork.
_pools: dict[int, Any] = {}


def is_patched() -> bool:
    monkey = sys.modules.get("gevent.monkey")
    return bool(monkey and monkey.is_module_patched("threading"))


def cooperate() -> bool:
    """If the caller is a greenlet of the main thread, makes gRPC wait on real threads, and returns True."""
    if not is_patched():
        return False
    hub = sys.modules["gevent"].get_hub()
    if hub.main_hub and os.getpid() not in _pools:
        pool = _pools[os.getpid()] = importlib.import_module("gevent.threadpool").ThreadPool(_MAX_THREADS)
        # gRPC keeps the pool that the hub has at this moment. The hub's own has 10 threads, and DNS lookups need it.
        own, hub.threadpool = hub.threadpool, pool
        try:
            grpc.experimental.gevent.init_gevent()
        finally:
            hub.threadpool = own
    return bool(hub.main_hub)


def before_fork() -> None:
    """Wakes the thread on which gRPC waits for callbacks. If it waits during a fork, the child hangs at its exit."""
    if busy := len(pool := _pools.get(os.getpid(), ())):
        sys.modules["grpc._cython.cygrpc"].async_callback_func(lambda: None, ())
        # No greenlet may run now, because one of them would make the thread wait again.
        sleep = sys.modules["gevent.monkey"].get_original("time", "sleep")
        deadline = time.monotonic() + _TIMEOUT
        while len(pool) >= busy and time.monotonic() < deadline:
            sleep(0.001)
