"""Sending after a transaction has committed."""

import functools
import logging
import sys
from collections.abc import Callable
from types import FrameType
from typing import Any, ParamSpec

from django.db import connections

from .. import InvalidRequest, NewItem, Task, Unavailable
from .._tasks import limits

log = logging.getLogger("ftqueue")
P = ParamSpec("P")
# For each `FakeCluster` in use: the callbacks since its start, each with the connection for whose commit it waits.
fakes: list[list[tuple[Any, Callable[[], None]]]] = []


def send_on_commit(task: Task[P], /, *args: P.args, **kwargs: P.kwargs) -> None:
    """Sends a task when this thread's open transactions have committed, and never if one is rolled back.

    Outside `atomic` it sends at once. The job is checked and copied now, while an error still rolls back.

    Raises:
        TypeError: The arguments do not fit the function.
        ftqueue.InvalidRequest: The job is too large, or an option is out of its range.
        ftqueue.Error: The send failed. Inside `atomic`, the end of the block raises this, after the commit.
    """
    item = task.item(*args, **kwargs)
    check_before_commit(task, item)
    warn_if_manual()
    after_commit(lambda: task._push([item]))


def check_before_commit(task: Task[Any], item: NewItem) -> None:
    """Inside `atomic`, raises now what the cluster would raise when it is too late for a rollback."""
    if not _in_atomic():
        return
    try:
        limits.check_name("queue", task.queue)
        limits.check_item(item)
        if task._request_id == "":
            raise ValueError("request_id cannot be empty")
    except ValueError as error:
        message = f"cannot send {task.name}: {error}"
        raise InvalidRequest(
            message, code="INVALID_ARGUMENT", reason="FIELD_OUT_OF_RANGE", outcome="not_executed"
        ) from None


def warn_if_manual() -> None:
    """Outside `atomic`, a send cannot wait for a manual commit: a program that only reads may never make one."""
    for each in connections.all(initialized_only=True):
        if each.connection is not None and not each.autocommit and not each.in_atomic_block:
            _warn_once(each.alias)


@functools.cache
def _warn_once(alias: str) -> None:
    message = "the database %r has autocommit off, so a send outside atomic() does not wait for its commit: send inside atomic()"
    log.warning(message, alias)


def after_commit(send: Callable[[], object]) -> None:
    """`transaction.on_commit` for all databases. Unlike that, it opens no connection."""
    waiting = _in_atomic()
    left = set(waiting)

    def committed(connection: Any) -> None:
        # Both a fake cluster and `captureOnCommitCallbacks` can call this.
        if connection in left:
            left.remove(connection)
            if not left:
                _send_in_callback(send, sys._getframe(1))

    for connection in waiting:
        callback = functools.partial(committed, connection)
        if not connection.commit_on_exit:
            callback = _at_manual_commit(connection, callback)
        connection.on_commit(callback)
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
    return any(not block._from_testcase for connection in _in_atomic() for block in connection.atomic_blocks)


def _in_atomic() -> list[Any]:
    return [each for each in connections.all(initialized_only=True) if each.in_atomic_block]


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
        if all(block._from_testcase for block in connection.atomic_blocks) and (connection, callback) in fakes[-1]:
            fakes[-1].remove((connection, callback))
            # A rollback has removed it from this list.
            if any(each[1] is callback for each in connection.run_on_commit):
                callback()
