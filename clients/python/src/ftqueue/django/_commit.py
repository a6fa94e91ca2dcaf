"""Sending after a transaction has committed."""

from collections.abc import Callable
from typing import ParamSpec

from django.db import connections

from .. import Task

P = ParamSpec("P")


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
    left = len(waiting)

    def committed() -> None:
        nonlocal left
        left -= 1
        if not left:
            send()

    for connection in waiting:
        connection.on_commit(committed)
    if not waiting:
        send()
