"""What `Task.using` chose, on its way from `enqueue` to the task's context and its result."""

import bisect
import json
from datetime import datetime

from django.core.exceptions import ImproperlyConfigured
from django.tasks import Task
from django.tasks.exceptions import InvalidTask

from .. import Item
from .._tasks.misfit import DJANGO

HEADER = DJANGO
# The lowest of Django's priorities for each of ours, 1 to 9. Small and round numbers stay distinct.
_PRIORITIES = (1, 2, 3, 5, 10, 20, 50, 75, 100)


def our_priority(task: Task) -> int:
    return bisect.bisect(_PRIORITIES, abs(task.priority)) * (-1 if task.priority < 0 else 1)


def encode(task: Task) -> str:
    chosen = {"backend": task.backend, "queue_name": task.queue_name, "priority": int(task.priority)}
    if task.run_after:
        chosen["run_after"] = task.run_after.isoformat()
    return json.dumps(chosen, separators=(",", ":"))


def of_item(task: Task, item: Item) -> Task:
    """The task as it was enqueued. Without the header, the item still tells its queue and about its priority."""
    priority = task.priority
    if our_priority(task) != item.priority:
        priority = (0, *_PRIORITIES)[abs(item.priority)] * (-1 if item.priority < 0 else 1)
    return apply(task, item.headers.get(HEADER) or json.dumps({"queue_name": item.queue, "priority": priority}))


def apply(task: Task, encoded: str) -> Task:
    try:
        chosen = json.loads(encoded)
        if "run_after" in chosen:
            chosen["run_after"] = datetime.fromisoformat(chosen["run_after"])
        return task.using(**chosen)
    except (TypeError, ValueError, RecursionError, InvalidTask, ImproperlyConfigured):
        # The job must run even if its sender had other settings, such as a backend that this process lacks.
        return task
