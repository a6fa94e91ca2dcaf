"""A publisher reads its event as the app's own handlers would. One that does not fit would hold up its group for a day.

The worker cannot shorten that wait: even if its own code wrote the event, a deploy can bring code that reads it.
`Task.send` needs nothing of this, because it encodes by the task's annotations.
"""

import contextlib
import json
from typing import Any

from .._json.hints import signature_of
from ..values import NewItem
from .events import matches
from .options import WrongType
from .task import Owner, Task


def checked_event(app: Owner, topic: str, item: NewItem, *, in_job: bool) -> NewItem:
    """Raises `TypeError`, or warns once for each handler. A refusal `in_job` could kill that job during a deploy."""
    for task in list(app.tasks.values()):
        if any(matches(pattern, topic) for pattern in task.topics) and (why := _misfit(task, item)):
            if not in_job:
                raise WrongType(f"cannot publish to {topic!r}: the task {task.name} cannot read the event: {why}")
            message = "the task %s cannot read an event of %r, so its job waits up to a day for other code: %r"
            task._warn(message, task.name, topic, why)
    return item


def _misfit(task: Task[Any], item: NewItem) -> str:
    # Any other error, as from a constructor, fails the attempt and causes no wait.
    with contextlib.suppress(Exception):
        try:
            arguments = task._read_event(task._checking_codec, json.loads(item.body), item.headers)
        except ValueError as error:
            return str(error)
        try:
            task._binder.by_name((), arguments)
        except TypeError:
            try:
                # A decorator can supply what is missing.
                signature_of(task.function, follow_wrapped=False).bind(None, **arguments)
            except TypeError as error:
                return str(error)
    return ""
