"""The sender's side: from a send to rows. The caller inserts them inside `with`, so that hooks see a failure."""

import contextlib
import dataclasses
import hashlib
from collections.abc import Iterator, Mapping
from datetime import timedelta
from typing import Any

from .._flows import signals
from .._plain import clock, convert
from .._tasks import events, limits
from .._tasks.app import App
from .._tasks.hooks import around_send
from .._tasks.task import Task
from ..values import ItemOptions, NewItem
from . import control

Rows = list[dict[str, Any]]


@contextlib.contextmanager
def of_jobs(app: App, task: Task[Any], items: list[NewItem]) -> Iterator[Rows]:
    """`app` is the one through which the relay sends."""
    _check_app(app, task)
    with task._sending(items) as (_, whole):
        try:
            limits.check_name("queue", task.queue)
            rows = [_row(f"queue:{task.queue}", item, task._request_id, at) for at, item in enumerate(whole)]
        except ValueError as error:
            raise ValueError(f"cannot send {task.name}: {error}") from None
        yield rows


@contextlib.contextmanager
def of_event(
    app: App, topic: str, arguments: Mapping[str, Any] | None, request_id: str | None, options: ItemOptions
) -> Iterator[Rows]:
    with around_send(app._hooks, app._event(topic, arguments, request_id, options)) as [item]:
        try:
            events.check_topic(topic)
            row = _row(f"topic:{topic}", item, request_id, 0)
        except ValueError as error:
            raise ValueError(f"cannot publish to {topic!r}: {error}") from None
        yield [row | {"event_group": _digest(item.group) if item.group else None}]


@contextlib.contextmanager
def of_call(app: App, task: Task[Any], key: str, signal: tuple[Any, object] | None = None) -> Iterator[Rows]:
    """A cancel, unless it has the name and the value of a signal."""
    _check_app(app, task)
    if not key or not isinstance(key, str):
        raise TypeError("the outbox names a job by its key, a string that is not empty")
    limits.check_name("queue", task.queue)
    fields = {"call": "cancel", **task._which(None, key)}
    if signal:
        name, body = signals.encoded(*signal)
        limits.check_signal(name, body)
        fields |= {"call": "signal", "name": name, "text": body.decode()}
    # A relay forms its batches without reading the items.
    yield [{"target": f"queue:{task.queue}", "item": control.encode(fields), "request_id": fields["call"]}]


def _check_app(app: App, task: Task[Any]) -> None:
    if task._app.client is not app.client and set(task._app.client._endpoints) != set(app.client._endpoints):
        raise ValueError(f"cannot send {task.name}: its app has other endpoints than the app of the outbox")


def _row(target: str, item: NewItem, request_id: str | None, at: int) -> dict[str, Any]:
    limits.check_item(item)
    if request_id == "":
        raise ValueError("request_id cannot be empty")
    return {
        "target": target,
        # The repeat of a request_id must be the same request, so it cannot have the time of its send.
        "item": convert.new_item(item if request_id else _counted_from_now(item)).SerializeToString(),
        "request_id": _digest(f"{at}:{request_id}") if request_id else None,
    }


def _counted_from_now(item: NewItem) -> NewItem:
    """The cluster would count a delay and a ttl from when the relay sends the row."""
    # Later jobs of a group can overtake one with a due time, even if that time has passed.
    if item.delay or (item.ttl and not item.due_time and not item.group):
        due = clock.now() + timedelta(seconds=convert.seconds(item.delay or 0))
        return dataclasses.replace(item, delay=None, due_time=due)
    return item


def _digest(text: str) -> str:
    """Fits a column, whatever the text's length and the database's encoding."""
    return hashlib.sha256(text.encode()).hexdigest()[:32]
