"""Sending after a transaction has committed."""

import asyncio
import contextvars
import functools
import sys
from collections.abc import Callable
from types import FrameType
from typing import Any, ParamSpec

from django.conf import settings
from django.db import connections

from .. import NewItem, Task, Unavailable
from .._logger import log
from .._tasks import transaction
from . import _open

P = ParamSpec("P")
# For each `FakeCluster` in use: the callbacks since its start, each with the connection for whose commit it waits.
fakes: list[list[tuple[Any, Callable[[], None]]]] = []


def send_on_commit(task: Task[P], /, *args: P.args, **kwargs: P.kwargs) -> None:
    """`Task.send`, but it also waits for the transaction of a `TestCase`, as `transaction.on_commit` does."""
    item = task.item(*args, **kwargs)
    check_before_commit(task, item)
    after_commit(lambda: task._push([item]))


def check_before_commit(task: Task[Any], item: NewItem) -> None:
    if _open.transactions():
        transaction.check_jobs(task.name, task.queue, [item], task._request_id)


def must_wait() -> bool:
    """For `transaction.is_open`. Otherwise the send goes at once, so those that have committed must go first."""
    if settings.configured and any(map(_open.is_own, _open.transactions())):
        return True
    # An outbox needs the database for that, which a coroutine cannot use.
    if fakes and not asyncio._get_running_loop():
        flush_to_fake()
    return False


def after_commit(send: Callable[[], object]) -> None:
    """`transaction.on_commit` for all databases. Unlike that, it opens no connection."""
    if waiting := _open.transactions():
        # Hooks must see the context of the send, such as its trace.
        send = functools.partial(contextvars.copy_context().run, send)
    left = set(waiting)

    def committed(connection: Any) -> None:
        # Both a fake cluster and `captureOnCommitCallbacks` can call this.
        if connection in left:
            left.remove(connection)
            if not left:
                _send_in_callback(send, sys._getframe(1))

    for connection in waiting:
        callback = functools.partial(committed, connection)
        if not (connection.in_atomic_block and connection.commit_on_exit):
            callback = _at_manual_commit(connection, callback)
        if connection.in_atomic_block:
            connection.on_commit(callback)
        else:
            # `on_commit` refuses this. A rollback clears the list all the same.
            connection.run_on_commit.append((set(), callback, False))
        if fakes:
            fakes[-1].append((connection, callback))
    flush_to_fake()
    if not waiting:
        send()


class _Manual(functools.partial[None]):
    """A callback that waits for `transaction.commit()`."""


def _at_manual_commit(connection: Any, callback: Callable[[], None]) -> _Manual:
    """With autocommit off, Django runs callbacks only once it is on again. That can be never, or after a rollback."""
    if "commit" not in vars(connection):
        connection.commit = functools.partial(_commit_and_send, connection)
    return _Manual(callback)


def _commit_and_send(connection: Any) -> None:
    type(connection).commit(connection)
    callbacks = connection.run_on_commit
    if ours := [each for each in callbacks if isinstance(each[1], _Manual)]:
        connection.run_on_commit = ours
        try:
            connection.run_and_clear_commit_hooks()
        finally:
            connection.run_on_commit[:0] = [each for each in callbacks if not isinstance(each[1], _Manual)]


def in_own_atomic() -> bool:
    """Whether this thread is inside `atomic`, other than that of a `TestCase`."""
    return any(each.in_atomic_block and _open.is_own(each) for each in connections.all(initialized_only=True))


def _send_in_callback(send: Callable[[], object], caller: FrameType) -> None:
    """Django skips all callbacks after one that raises. So an error, as of one full queue, goes to the end of them."""
    try:
        send()
    except Unavailable:
        # Each later send would wait for its whole timeout too.
        raise
    except Exception as error:
        # Only this variable has the remaining callbacks. Django's `robust` would hide the error from the program.
        if not (remaining := caller.f_locals.get("current_run_on_commit")):
            raise
        # Only one error of a commit can be raised.
        log.error("a send failed after its commit: %s", error)
        remaining.append((set(), functools.partial(_raise, error), False))


def _raise(error: Exception) -> None:
    raise error


def flush_to_fake() -> None:
    """A `TestCase` never commits. So for a fake cluster, a send counts as committed once only the test's blocks are open."""
    for connection, callback in fakes[-1].copy() if fakes else ():
        if not _open.is_own(connection) and (connection, callback) in fakes[-1]:
            fakes[-1].remove((connection, callback))
            # A rollback has removed it from this list.
            if any(each[1] is callback for each in connection.run_on_commit):
                callback()
