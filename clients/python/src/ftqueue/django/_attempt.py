"""One attempt at a Django task, with its context and its signals."""

import inspect
import traceback
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from asgiref.sync import sync_to_async
from django.tasks import Task, TaskContext, TaskResult, TaskResultStatus
from django.tasks.backends.base import BaseTaskBackend
from django.tasks.base import TaskError
from django.tasks.signals import task_finished, task_started
from django.utils import timezone

from .. import Job
from .._json.hints import signature_of
from .._tasks.causes import only_retries
from .._tasks.misfit import unfit_arguments
from .._tasks.signature import check_ran
from ._results import as_json, blank, record, update, update_from_item


def function_for(task: Task, backend: BaseTaskBackend) -> Callable[..., object]:
    """The function of an `ftqueue.Task` that runs this Django task."""
    sender, keeps = type(backend), backend.supports_get_result

    def run(job: Job, args: Any = (), kwargs: Any = None, id: str = "") -> object:
        result = _started(task, job, id, args, kwargs, backend.alias)
        task_started.send(sender, task_result=result)
        try:
            return _succeeded(result, _call(result), keeps)
        except BaseException as error:
            _failed(result, error)
            raise
        finally:
            # A receiver's error must not make a finished job run again. Django logs it.
            task_finished.send_robust(sender, task_result=result)

    async def run_async(job: Job, args: Any = (), kwargs: Any = None, id: str = "") -> object:
        result = _started(task, job, id, args, kwargs, backend.alias)
        await task_started.asend(sender, task_result=result)
        try:
            return _succeeded(result, await _call(result), keeps)
        except BaseException as error:
            _failed(result, error)
            raise
        finally:
            # Receivers read `sys.exc_info`, which `asend_robust` can lose.
            await sync_to_async(task_finished.send_robust)(sender, task_result=result)

    return run_async if inspect.iscoroutinefunction(task.func) else run


def new_result(task: Task, id: str, args: Sequence[Any], kwargs: Mapping[str, Any], backend: str) -> TaskResult:
    """Raises TypeError if the arguments are not JSON, or do not fit the function."""
    context = [None] if task.takes_context else []
    try:
        signature_of(task.func, follow_wrapped=False).bind(*context, *args, **kwargs)
    except TypeError as error:
        raise TypeError(f"wrong arguments for {task.module_path}: {error}") from None
    return blank(task, id, args, kwargs, backend)


def _started(task: Task, job: Job, id: str, args: Any, kwargs: Any, backend: str) -> TaskResult:
    try:
        result = new_result(task, id or f"{job.item.queue}-{job.id}", args, kwargs or {}, backend)
    except TypeError as error:
        raise unfit_arguments(str(error)) from None
    now = timezone.now()
    update_from_item(result, job.item)
    update(result, started_at=now, last_attempted_at=now)
    return result


def _call(result: TaskResult) -> Any:
    context = [TaskContext(task_result=result)] if result.task.takes_context else []
    return result.task.func(*context, *result.args, **result.kwargs)


def _succeeded(result: TaskResult, value: object, keeps: bool) -> object:
    """Returns what the backend keeps, if anything."""
    check_ran(value, result.task.module_path)
    value = as_json(value) if keeps else value
    update(result, status=TaskResultStatus.SUCCESSFUL, finished_at=timezone.now(), _return_value=value)
    return record(result) if keeps else None


def _failed(result: TaskResult, error: BaseException) -> None:
    if only_retries(error):
        update(result, status=TaskResultStatus.READY)
        return
    path = f"{type(error).__module__}.{type(error).__qualname__}"
    result.errors.append(TaskError(exception_class_path=path, traceback="".join(traceback.format_exception(error))))
    update(result, status=TaskResultStatus.FAILED, finished_at=timezone.now())
