"""The connections of a job's other threads, as of `asyncio.to_thread`. Only its own thread can safely close each."""

import functools
import threading
import weakref
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from django import db

from .._tasks.offshoots import LoopExecutor, current_lease

_thread = threading.local()


def close_after_calls() -> None:
    """A pool's thread outlives the job, and would keep a pooled or broken connection for good."""
    original: Any = ThreadPoolExecutor.submit

    @functools.wraps(original)
    def submit(pool: Any, call: Any, /, *args: Any, **kwargs: Any) -> Any:
        # With a single thread, as asgiref's, the next call can count on the same session.
        if current_lease() is not None and type(pool) in (ThreadPoolExecutor, LoopExecutor) and pool._max_workers > 1:
            call = functools.partial(_call_and_close, call)
        return original(pool, call, *args, **kwargs)

    ThreadPoolExecutor.submit = submit  # type: ignore[method-assign]


def close_with_thread(connection: Any, **_: object) -> None:
    """Receives `connection_created`. A pool never replaces a connection that is only garbage-collected."""
    if _is_pooled(connection) and connection.alias not in vars(_thread):
        vars(_thread)[connection.alias] = mark = threading.Event()
        weakref.finalize(mark, _close_if_own, connection).atexit = False


def _call_and_close(call: Callable[..., object], /, *args: object, **kwargs: object) -> object:
    try:
        return call(*args, **kwargs)
    finally:
        for each in db.connections.all(initialized_only=True):
            # Others stay open: a connect for each call would slow down a `map`.
            if (_is_pooled(each) or each.errors_occurred) and not each.in_atomic_block:
                each.close_if_unusable_or_obsolete()


def _close_if_own(connection: Any) -> None:
    # A fork also frees the locals of all other threads, whose connections the parent still uses.
    if connection._thread_ident == threading.get_ident() and not connection.allow_thread_sharing:
        connection.close()


def _is_pooled(connection: Any) -> bool:
    return bool(connection.settings_dict["OPTIONS"].get("pool"))
