"""Django's results, on those of `ftqueue.ResultTask`.

Django needs an id before the item is sent. So an id is the queue's name and a random token, which is the item's key.
"""

import functools
import json
import re
import sys
import uuid
from datetime import datetime
from typing import Any

from django.conf import settings
from django.tasks import Task, TaskResult, TaskResultStatus
from django.tasks.base import TaskError
from django.tasks.exceptions import TaskResultDoesNotExist
from django.utils import timezone
from django.utils.json import normalize_json

from .. import Item, Reject
from .._plain import convert, pb
from .._plain.status import look_up
from .._plain.steps import run
from .._tasks.arguments import HEADER, RETURNED
from . import _using
from ._project import get_app

_ID = re.compile(r"(.+)-([0-9a-f]{32})", re.DOTALL)
_TIMES = ("enqueued_at", "started_at", "last_attempted_at", "finished_at")
# These last errors only say why a job has not begun.
_HOLDS = ("waits for the earlier flow", "waits for a failure handler")
_STATUS = {"leased": TaskResultStatus.RUNNING, "dead": TaskResultStatus.FAILED}


def new_id(queue: str) -> tuple[str, str]:
    """The id of a result, and the key of its item."""
    key = uuid.uuid4().hex
    return f"{queue}-{key}", key


def blank(task: Task, id: str, args: Any, kwargs: Any, backend: str) -> TaskResult:
    """Raises TypeError if the arguments are not JSON."""
    return TaskResult(
        task=task,
        id=id,
        status=TaskResultStatus.READY,
        args=args,
        kwargs=kwargs,
        backend=backend,
        errors=[],
        worker_ids=[],
        **dict.fromkeys(_TIMES),
    )


def update(result: TaskResult, **fields: object) -> None:
    """A result is frozen. Django's own backends change it in this way too."""
    for name, value in fields.items():
        object.__setattr__(result, name, value)


def update_from_item(result: TaskResult, item: Item) -> None:
    update(
        result,
        task=_using.of_item(result.task, item),
        status=_STATUS.get(item.state, TaskResultStatus.READY),
        enqueued_at=_as_in_settings(item.push_time),
        # Django counts attempts by this list. The cluster keeps only the last worker's name.
        worker_ids=[""] * (item.attempts - 1) + [item.worker] if item.attempts else [],
    )


def as_json(value: object) -> Any:
    try:
        return normalize_json(value)
    except (TypeError, ValueError) as error:
        raise Reject(f"cannot keep the result: {error}") from error


def record(result: TaskResult) -> dict[str, Any]:
    """What is kept of a job that has succeeded."""
    times = {name: time.isoformat() for name in _TIMES if (time := getattr(result, name))}
    fields = {name: getattr(result, name) for name in ("args", "kwargs", "worker_ids", "return_value")}
    return times | fields | {"using": _using.encode(result.task)}


def load(id: str, backend: str) -> TaskResult:
    """Raises `TaskResultDoesNotExist`, also if this process has not imported the task."""
    parts = _ID.fullmatch(id)
    if parts and id.isprintable() and len(parts[1].encode()) <= 100:
        queue, key = parts.groups()
        found = run(look_up(get_app().client._session, pb.GetJobRequest(queue=queue, key=key)))
        if found.state != pb.GetJobResponse.STATE_GONE:
            try:
                return _read(found, id, backend)
            except (LookupError, TypeError, ValueError, AttributeError, RecursionError) as error:
                raise TaskResultDoesNotExist(id) from error
    raise TaskResultDoesNotExist(id)


def imported_tasks() -> list[Task]:
    modules = [getattr(module, "__dict__", {}) for module in list(sys.modules.values())]
    # `isinstance` would evaluate lazy objects.
    return [value for names in modules for value in list(names.values()) if issubclass(type(value), Task)]


def _read(found: pb.GetJobResponse, id: str, backend: str) -> TaskResult:
    item = convert.item(found.item) if found.HasField("item") else None
    fields = json.loads(item.body) if item else json.loads(found.result.json)[RETURNED]
    task = _task_named(item.headers[HEADER] if item else found.result.task)
    result = blank(task, id, fields["args"], fields["kwargs"], backend)
    if not item:
        times = {name: datetime.fromisoformat(fields[name]) for name in _TIMES if name in fields}
        update(result, status=TaskResultStatus.SUCCESSFUL, worker_ids=fields["worker_ids"], **times)
        update(result, _return_value=fields["return_value"], task=_using.apply(result.task, fields.get("using", "{}")))
    else:
        update_from_item(result, item)
        if item.last_error and not item.last_error.startswith(_HOLDS):
            result.errors.append(TaskError(exception_class_path="ftqueue.JobFailed", traceback=item.last_error))
    return result


@functools.cache
def _task_named(path: str) -> Task:
    """Raises `KeyError`, which is not cached."""
    return {task.module_path: task for task in imported_tasks()}[path]


def _as_in_settings(time: datetime | None) -> datetime | None:
    return timezone.make_naive(time, timezone.get_default_timezone()) if time and not settings.USE_TZ else time
