"""The body of a batch: one job that carries its children."""

import itertools
import json
from collections.abc import Iterator
from typing import Any, NamedTuple

from .._plain import convert
from .._tasks import limits
from .._tasks.arguments import without_defaults
from .._tasks.job import Reject
from ..values import NewItem
from .checkpoint import to_bytes
from .inputs import Child
from .values import LABEL

# The parameter of the last task.
RESULTS = "results"
# The options that its jobs can have, besides keys and groups.
_TIMES = ("delay", "ttl", "keep_key", "key_window")
_OTHERS = ("priority", "key_scope", "on_failure")


class Batch(NamedTuple):
    children: list[Child]
    allow_failures: bool


def write(batch: Batch, arguments: bytes, *, notes_defaults: bool = False) -> bytes:
    """Raises `ValueError` if it is too long, or a child has an option that it cannot carry."""
    jobs = []
    for shared, alike in itertools.groupby(batch.children, lambda child: _shared(child, notes_defaults)):
        items = [child.item for child in alike]
        limits.check_name("queue", shared["queue"])
        limits.check_item(items[0])
        own = {"keys": [item.key for item in items], "groups": [item.group for item in items]}
        bodies = [json.loads(item.body) for item in items]
        jobs.append(shared | {name: texts for name, texts in own.items() if any(texts)} | {"bodies": bodies})
    body = to_bytes({"arguments": json.loads(arguments), "allow_failures": batch.allow_failures, "jobs": jobs})
    if len(body) > convert.MAX_BYTES:
        if notes_defaults:
            return write(batch, arguments)
        raise ValueError(f"a batch can have 1 MiB, not {len(body):,} bytes: send a task that calls job.spawn instead")
    return body


def read(body: dict[str, Any]) -> tuple[Batch, dict[str, Any]]:
    """The batch, and the arguments of its last task."""
    try:
        children = [child for jobs in body["jobs"] for child in _children(jobs)]
        return Batch(children, body.get("allow_failures") is True), {**body.get("arguments", {})}
    except (TypeError, ValueError, LookupError, AttributeError, OverflowError) as error:
        raise Reject(f"the body is not a batch: {error!r}") from None


def _shared(child: Child, notes_defaults: bool) -> dict[str, Any]:
    item = child.item
    if item.due_time or item.replace or item.max_age:
        raise ValueError("the jobs of a batch cannot have due_time, replace or max_age: use job.spawn")
    times = {name: convert.seconds(time) for name in _TIMES if (time := getattr(item, name))}
    others = {name: value for name in _OTHERS if (value := getattr(item, name))}
    headers = item.headers if notes_defaults else without_defaults(item.headers)
    return {"queue": child.queue, "headers": headers} | times | others


def _children(jobs: dict[str, Any]) -> Iterator[Child]:
    headers = {name: value for name, value in jobs.get("headers", {}).items() if name != LABEL}
    options = {name: jobs[name] for name in (*_TIMES, *_OTHERS) if jobs.get(name)}
    limits.check_name("queue", jobs["queue"])
    limits.check_item(NewItem(b"", headers=headers, **options))
    none = [""] * len(jobs["bodies"])
    for body, key, group in zip(jobs["bodies"], jobs.get("keys") or none, jobs.get("groups") or none, strict=True):
        item = NewItem(
            to_bytes(body), headers=headers, key=limits.shortened(key), group=limits.shortened(group), **options
        )
        yield Child(jobs["queue"], headers.get("task", ""), item)
