"""The backend for `django.tasks`: `TASKS = {"default": {"BACKEND": "ftqueue.django.backend.Backend"}}`.

An item's header `task` has the task's dotted path. Its body is `{"args": [...], "kwargs": {...}, "id": "..."}`.
"""

import bisect
import sys
import uuid
from collections.abc import Mapping, Sequence
from typing import Any, cast

from django.core.exceptions import ImproperlyConfigured
from django.tasks import Task, TaskResult, task_backends
from django.tasks.backends.base import BaseTaskBackend
from django.tasks.signals import task_enqueued
from django.utils import timezone

from .. import App, TaskOptions
from .. import Task as NativeTask
from ._attempt import function_for, new_result, update
from ._commit import after_commit
from ._project import get_app

__all__ = ["Backend", "add_tasks"]

# The lowest of Django's priorities for each of ours, 1 to 9. Small and round numbers stay distinct.
_PRIORITIES = (1, 2, 3, 5, 10, 20, 50, 75, 100)
_TASK_OPTIONS = {"max_attempts", "time_limit", "ttl"}


class Backend(BaseTaskBackend):
    """Sends tasks through the project's app. It keeps no results.

    OPTIONS:
        on_commit: Inside `atomic`, `enqueue` sends as `send_on_commit` does. True by default.
        max_attempts, time_limit, ttl: As for `App.task`, for all tasks of this backend.
    """

    supports_defer = True
    supports_async_task = True
    supports_priority = True
    supports_get_result = False

    def __init__(self, alias: str, params: dict[str, Any]) -> None:
        super().__init__(alias, params)
        if unknown := self.options.keys() - _TASK_OPTIONS - {"on_commit"}:
            raise ImproperlyConfigured(f"the task backend {alias!r} has no option {min(unknown)!r}")

    def enqueue(self, task: Task, args: Sequence[Any], kwargs: Mapping[str, Any]) -> TaskResult:
        """Sends the task. The result's `enqueued_at` is None until the cluster has stored it.

        Raises:
            TypeError: The arguments are not JSON, or do not fit the function.
            ftqueue.Error: The send failed. Inside `atomic`, the end of the block raises this, after the commit.
        """
        self.validate_task(task)
        result = new_result(task, uuid.uuid4().hex, args, kwargs, self.alias)
        priority = bisect.bisect(_PRIORITIES, abs(task.priority)) * (-1 if task.priority < 0 else 1)
        due = task.run_after
        if due and timezone.is_naive(due):
            due = timezone.make_aware(due, timezone.get_default_timezone())
        native = NativeTask(get_app(), function_for(task, self), self._options_of(task))
        native = native.using(priority=priority, due_time=due)
        item = native.item(args=result.args, kwargs=result.kwargs, id=result.id)

        def send() -> None:
            native._push([item])
            update(result, enqueued_at=timezone.now())
            task_enqueued.send(type(self), task_result=result)

        if self.options.get("on_commit", True):
            after_commit(send)
        else:
            send()
        return result

    def _options_of(self, task: Task) -> TaskOptions:
        options = cast(TaskOptions, {name: value for name, value in self.options.items() if name in _TASK_OPTIONS})
        return TaskOptions(name=task.module_path, queue=task.queue_name) | options


def add_tasks(app: App) -> None:
    """Makes the app's workers run the Django tasks of all imported modules, and receive from the backends' QUEUES.

    A worker never imports a name that an item gives it, so a sender cannot make it run any other function.
    """
    ours = {backend.alias: backend for backend in task_backends.all() if isinstance(backend, Backend)}
    for backend in ours.values():
        for queue in sorted(backend.queues):
            app.queue(queue)
    for task in _imported_tasks() if ours else ():
        if task.module_path in app.tasks:
            continue
        # `using` can move a task of another backend to ours. Its own queue may be none of ours.
        backend = ours.get(task.backend) or next(iter(ours.values()))
        options = backend._options_of(task)
        if backend.queues and task.queue_name not in backend.queues:
            options["queue"] = min(backend.queues)
        app.task(function_for(task, backend), **options)


def _imported_tasks() -> list[Task]:
    modules = [getattr(module, "__dict__", {}) for module in list(sys.modules.values())]
    # `isinstance` would evaluate lazy objects.
    return [value for names in modules for value in list(names.values()) if issubclass(type(value), Task)]
