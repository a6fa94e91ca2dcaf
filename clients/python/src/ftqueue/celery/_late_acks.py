"""Makes a worker ack each task after it has run, unless the app or the task has set otherwise.

By its own default, Celery acks a task as it begins, or when the child that runs it dies. A crash then loses the task.
"""

from typing import Any

from celery.app.annotations import resolve_all

# By a task's attribute: the setting that is its default, in Celery's new and old spelling.
_SETTINGS = {
    "acks_late": ("task_acks_late", "CELERY_ACKS_LATE"),
    "reject_on_worker_lost": ("task_reject_on_worker_lost", "CELERY_REJECT_ON_WORKER_LOST"),
}


def make_default(app: Any) -> None:
    """Call it before the worker builds its strategies, which copy `acks_late`."""
    # The last layer has Celery's defaults, in a copy for this app. Whatever the app has set lies above it.
    defaults = app.conf.maps[-1]
    for attribute, names in _SETTINGS.items():
        defaults.update({name: True for name in names if name in defaults})
        for task in app.tasks.values():
            if not _has_own(task, attribute):
                setattr(task, attribute, app.conf[names[0]])


def _has_own(task: Any, attribute: str) -> bool:
    annotated = any(attribute in annotation for annotation in resolve_all(task.app.annotations, task))
    return annotated or attribute in vars(task) or any(_declares(kind, attribute) for kind in type(task).__mro__)


def _declares(kind: type, attribute: str) -> bool:
    """`Task.bind` has already copied the old default into the class. It did so after it had set `__bound__` there."""
    for name, value in vars(kind).items():
        if name == "__bound__":
            break
        if name == attribute:
            return value is not None
    return False
