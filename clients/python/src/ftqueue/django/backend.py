"""The backend for `django.tasks`: `TASKS = {"default": {"BACKEND": "ftqueue.django.backend.Backend"}}`.

An item's header `task` has the task's dotted path. Its body is `{"args": [...], "kwargs": {...}, "id": "..."}`.
"""

from collections.abc import Mapping, Sequence
from typing import Any, cast

from django.core.exceptions import ImproperlyConfigured
from django.tasks import Task, TaskResult, task_backends
from django.tasks.backends.base import BaseTaskBackend
from django.tasks.exceptions import InvalidTask
from django.tasks.signals import task_enqueued
from django.utils import timezone

from .. import App, TaskOptions
from .. import Task as NativeTask
from .._tasks.signature import is_generator
from . import _using
from ._attempt import function_for, new_result
from ._commit import after_commit, check_before_commit
from ._project import get_app
from ._results import imported_tasks, load, new_id, update
from .outbox import Outbox

__all__ = ["Backend", "add_tasks"]

_TASK_OPTIONS = {"max_attempts", "time_limit", "ttl"}


class Backend(BaseTaskBackend):
    """Sends tasks through the project's app.

    OPTIONS:
        on_commit: Inside `atomic`, `enqueue` waits for the commit, as `Task.send` does. True by default.
        outbox: True, or the alias of a database: `enqueue` writes to the outbox, in the open transaction.
        keep_result: For how long results are kept. Without it, `get_result` is not supported.
        max_attempts, time_limit, ttl: As for `App.task`, for all tasks of this backend.
    """

    supports_defer = True
    supports_async_task = True
    supports_priority = True

    def __init__(self, alias: str, params: dict[str, Any]) -> None:
        super().__init__(alias, params)
        if unknown := self.options.keys() - _TASK_OPTIONS - {"on_commit", "outbox", "keep_result"}:
            raise ImproperlyConfigured(f"the task backend {alias!r} has no option {min(unknown)!r}")
        self.supports_get_result = self.options.get("keep_result") is not None

    def validate_task(self, task: Task) -> None:
        """Django calls this when a task is defined."""
        super().validate_task(task)
        if is_generator(task.func):
            raise InvalidTask(f"the task {task.module_path} cannot be a generator")

    def enqueue(self, task: Task, args: Sequence[Any], kwargs: Mapping[str, Any]) -> TaskResult:
        """Sends the task. The result's `enqueued_at` is None until the cluster or the outbox has it.

        Raises:
            TypeError: The arguments are not JSON, or do not fit the function.
            ftqueue.InvalidRequest: The job is too large, or due too late. The outbox raises `ValueError` instead.
            ftqueue.Error: The send failed. Inside `atomic`, the end of the block raises this, after the commit.
        """
        self.validate_task(task)
        id, key = new_id(task.queue_name)
        result = new_result(task, id, args, kwargs, self.alias)
        due = task.run_after
        if due and timezone.is_naive(due):
            due = timezone.make_aware(due, timezone.get_default_timezone())
        native = NativeTask(get_app(), function_for(task, self), self._options_of(task))
        native = native.using(
            priority=_using.our_priority(task),
            due_time=due,
            key=key if self.supports_get_result else "",
            headers={_using.HEADER: _using.encode(task)},
        )
        item = native.item(args=result.args, kwargs=result.kwargs, id=result.id)
        if outbox := self.options.get("outbox"):
            Outbox(None if outbox is True else outbox)._push(native, [item])

        def send() -> None:
            if not outbox:
                native._push([item])
            update(result, enqueued_at=timezone.now())
            task_enqueued.send(type(self), task_result=result)

        if self.options.get("on_commit", True):
            check_before_commit(native, item)
            after_commit(send)
        else:
            send()
        return result

    def get_result(self, result_id: str) -> TaskResult:
        """The job as it is now. It does not wait.

        Raises:
            TaskResultDoesNotExist: There is no such job or result, or this process has not imported its task.
            ftqueue.Error: A call failed.
        """
        if not self.supports_get_result:
            raise NotImplementedError(f"the task backend {self.alias!r} keeps no results: set its option keep_result")
        return load(str(result_id), self.alias)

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
    for task in imported_tasks() if ours else ():
        if task.module_path in app.tasks:
            continue
        # `using` can move a task of another backend to ours. Its own queue may be none of ours.
        backend = ours.get(task.backend) or next(iter(ours.values()))
        options = backend._options_of(task)
        if backend.queues and task.queue_name not in backend.queues:
            options["queue"] = min(backend.queues)
        app.task(function_for(task, backend), keep_result=backend.options.get("keep_result"), **options)
