"""Sending after a transaction has committed."""

import functools
from collections.abc import Callable
from typing import Any, ParamSpec

from django.db import connections

from .. import Task

P = ParamSpec("P")
# For each `FakeCluster` in use: the callbacks since its start, each with the connection for whose commit it waits.
fakes: list[list[tuple[Any, Callable[[], None]]]] = []


def send_on_commit(task: Task[P], /, *args: P.args, **kwargs: P.kwargs) -> None:
    """Sends a task when this thread's open transactions have committed, and never if one is rolled back.

    Outside `atomic` it sends at once. The arguments are checked and copied now, while an error still rolls back.

    Raises:
        TypeError: The arguments do not fit the function.
        ftqueue.Error: The send failed. Inside `atomic`, the end of the block raises this, after the commit.
    """
    item = task.item(*args, **kwargs)
    after_commit(lambda: task._push([item]))


def after_commit(send: Callable[[], object]) -> None:
    """`transaction.on_commit` for all databases. Unlike that, it opens no connection."""
    waiting = [each for each in connections.all(initialized_only=True) if each.in_atomic_block]
    left = set(waiting)

    def committed(connection: Any) -> None:
        # Both a fake cluster and `captureOnCommitCallbacks` can call this.
        if connection in left:
            left.remove(connection)
            if not left:
                send()

    for connection in waiting:
        connection.on_commit(callback := functools.partial(committed, connection))
        if fakes:
            fakes[-1].append((connection, callback))
    flush_to_fake()
    if not waiting:
        send()


def flush_to_fake() -> None:
    """A `TestCase` never commits. So for a fake cluster, a send counts as committed once only the test's blocks are open."""
    for connection, callback in fakes[-1].copy() if fakes else ():
        if all(block._from_testcase for block in connection.atomic_blocks) and (connection, callback) in fakes[-1]:
            fakes[-1].remove((connection, callback))
            # A rollback has removed it from this list.
            if any(each[1] is callback for each in connection.run_on_commit):
                callback()
