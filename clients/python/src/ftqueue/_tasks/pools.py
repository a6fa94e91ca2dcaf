"""The process pools that one job has made. Those that serve no other job end with it."""

import asyncio
import contextlib
import functools
import sys
import weakref
from concurrent.futures import Future, InvalidStateError, ProcessPoolExecutor
from concurrent.futures.process import BrokenProcessPool
from multiprocessing.pool import AsyncResult, Pool
from typing import Any

from .helpers import is_held_by_app

# The search for what holds a pool blocks the event loop.
_MOST = 8
# The lease of the job that has made each pool, until another job uses it.
_only_users = weakref.WeakKeyDictionary[ProcessPoolExecutor | Pool, int]()


class Pools:
    def __init__(self, lease: int) -> None:
        self._lease = lease
        self._made: set[weakref.ref[ProcessPoolExecutor | Pool]] = set()

    def add(self, pool: ProcessPoolExecutor | Pool) -> None:
        _only_users[pool] = self._lease
        self._made.add(weakref.ref(pool, self._made.discard))

    def use(self, pool: ProcessPoolExecutor) -> None:
        if _only_users.get(pool) != self._lease:
            _only_users.pop(pool, None)

    def give_up(self) -> list[object]:
        """Returns the processes of the pools that only this job needs. The caller must end them."""
        found: list[object] = []
        for reference in list(self._made.copy())[:_MOST]:
            pool = reference()
            if pool and pool in _only_users and (processes := _processes(pool)) and not is_held_by_app(pool):
                found += processes
                _prepare_for_end(pool)
        return found


def _processes(pool: Any) -> list[object]:
    return list(vars(pool)["_pool"] if isinstance(pool, Pool) else dict(pool._processes or {}).values())


def _prepare_for_end(pool: Any) -> None:
    if isinstance(pool, Pool):
        _shut_down(pool)
    elif sys.version_info < (3, 12):
        # There, a pool that breaks with a cancelled call never fails its other calls.
        for item in dict(pool._pending_work_items).values():
            vars(item.future)["set_exception"] = functools.partial(_fail_unless_cancelled, item.future)


def _shut_down(pool: Any) -> None:
    """Replaces `terminate`, which blocks for ever if a process has ended while it held a lock of the pool's pipes."""
    pool._terminate.cancel()
    # Otherwise it would replace its processes, and go on with its work.
    for part in pool, pool._worker_handler, pool._task_handler, pool._result_handler:
        part._state = "TERMINATE"
    # Its threads then see the end of the processes, also in the middle of a call or a result.
    pool._inqueue._reader.close()
    pool._outqueue._writer.close()
    pool._outqueue._wlock = None
    # Another job's fork can keep the pipes open, and so the threads alive. The worker waits for the processes.
    pool.join = lambda: None
    # By then the job's thread was told to stop. So it raises that, and not this error.
    asyncio.get_running_loop().call_soon(_fail_calls, pool)


def _fail_calls(pool: Any) -> None:
    """A `Pool` never notices that a process has ended. So `map` would wait for ever."""
    error = BrokenProcessPool("the pool has ended, because its job was stopped")
    for call in pool._cache.copy().values():
        if isinstance(call, AsyncResult):
            vars(call).update(_success=False, _value=error)
            vars(call)["_event"].set()
        else:
            with call._cond:
                call._items.append((False, error))
                call._length = call._index
                call._cond.notify_all()


def _fail_unless_cancelled(future: Future[Any], error: BaseException) -> None:
    with contextlib.suppress(InvalidStateError):
        Future.set_exception(future, error)
