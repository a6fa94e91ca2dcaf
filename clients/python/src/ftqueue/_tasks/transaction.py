"""Lets a send inside a transaction of Django wait for the commit. A program without Django imports none of it."""

import contextlib
import functools
import importlib
import sys
from collections.abc import Callable, Iterator
from typing import Any

from ..errors import InvalidRequest
from ..values import NewItem
from . import events, limits


def is_open() -> bool:
    """Whether the caller is inside a transaction, other than that of a `TestCase`."""
    if "django.db.transaction" not in sys.modules or sys.modules["django"].VERSION < (5, 2):
        return False
    return bool(_django().must_wait())


def at_commit(send: Callable[[], object]) -> None:
    """While `is_open`. After a rollback, `send` never runs."""
    _django().after_commit(send)


def check_jobs(task: str, queue: str, items: list[NewItem], request_id: str | None) -> None:
    with _before_commit(task, request_id):
        limits.check_name("queue", queue)
        for item in items:
            limits.check_item(item)


def check_event(topic: str, item: NewItem, request_id: str | None) -> None:
    with _before_commit(f"an event to {topic!r}", request_id):
        events.check_topic(topic)
        limits.check_item(item)


def check_signal(name: str, body: bytes, request_id: str | None) -> None:
    with _before_commit(f"the signal {name!r}", request_id):
        limits.check_signal(name, body)


@contextlib.contextmanager
def _before_commit(what: str, request_id: str | None) -> Iterator[None]:
    """Raises now what the cluster would raise when it is too late for a rollback."""
    try:
        if request_id == "":
            raise ValueError("request_id cannot be empty")
        yield
    except ValueError as error:
        message = f"cannot send {what}: {error}"
        raise InvalidRequest(
            message, code="INVALID_ARGUMENT", reason="FIELD_OUT_OF_RANGE", outcome="not_executed"
        ) from None


@functools.cache
def _django() -> Any:
    # Not through INSTALLED_APPS: a project that only sends need not list the package there.
    return importlib.import_module("ftqueue.django._commit")
