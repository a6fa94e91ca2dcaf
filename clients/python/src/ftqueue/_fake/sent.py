"""What a test sees of a job."""

import dataclasses
import json
from collections.abc import Mapping
from datetime import datetime
from typing import Any

from .._flows.values import BATCH
from .._json.hints import signature_of
from .._plain import convert, pb
from .._tasks.arguments import HEADER
from .._tasks.events import matches
from .._tasks.task import Task
from ..values import Progress

# A dead letter is listed where it died.
_ENDS: dict[int, str] = {
    pb.ListedJob.END_DONE: "done",
    pb.ListedJob.END_PUBLISHED: "done",
    pb.ListedJob.END_MOVED: "dead",
    pb.ListedJob.END_REMOVED: "removed",
}


@dataclasses.dataclass(frozen=True, kw_only=True)
class Sent:
    """A job or an event, as it was when the test asked. `NewItem` explains the options.

    Attributes:
        task: The task's name; empty for an event.
        arguments: By name, as the function gets them. They are plain JSON if the test has not said which task it means.
        state: `ready`, `delayed`, `leased`, `dead` or `done`. An event of `published` is done, and has no queue or id.
        delay: Seconds from the send to its due time; 0 if it has none.
        progress: The last that it has reported.
    """

    task: str
    arguments: Mapping[str, Any]
    state: str
    attempts: int
    last_error: str
    id: int
    queue: str
    topic: str
    headers: Mapping[str, str]
    group: str
    key: str
    replace: bool
    priority: int
    delay: float
    due_time: datetime | None
    ttl: float | None
    body: bytes = dataclasses.field(repr=False)
    progress: Progress | None = None
    key_scope: str = ""


def is_for(task: Any, item: pb.Item) -> bool:
    """`task` is ours or Django's."""
    if not item.topic:
        return item.headers.get(HEADER) == (task.name if isinstance(task, Task) else task.module_path)
    return isinstance(task, Task) and item.queue == task.queue and any(matches(it, item.topic) for it in task.topics)


def view(listed: pb.ListedJob, due_times: Mapping[int, datetime], task: Any = None) -> Sent:
    item = convert.item(listed.item)
    same = ("attempts", "last_error", "id", "queue", "topic", "group", "key", "key_scope", "priority", "body")
    return Sent(
        task="" if item.topic else item.headers.get(HEADER, ""),
        arguments=_arguments(listed.item, task),
        state=_ENDS.get(listed.end, item.state),
        headers=dict(item.headers),
        replace=listed.item.replace,
        delay=convert._length(listed.delay),
        progress=convert.saved(listed.item.saved).progress,
        due_time=due_times.get(listed.item.due_time.ToMilliseconds(), item.due_time),
        ttl=convert._length(listed.ttl) or None,
        **{name: getattr(item, name) for name in same},
    )


def _arguments(item: pb.Item, task: Any) -> dict[str, Any]:
    try:
        plain = json.loads(item.body)
    except ValueError:
        return {}
    if not isinstance(plain, dict):
        return {}
    if BATCH in item.headers:
        plain = dict(plain.get("arguments", {}))
    if isinstance(task, Task):
        headers = dict(item.headers)
        return task._read_event(task._codec, plain, headers) if item.topic else task._codec.decode(plain, headers)
    if task is None:
        return plain
    context = [None] * task.takes_context
    named = signature_of(task.func).bind_partial(*context, *plain["args"]).arguments
    return {**dict(list(named.items())[len(context) :]), **plain["kwargs"]}
