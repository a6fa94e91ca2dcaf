"""Refuses the values that a cluster refuses, with its reason and the field's name."""

import contextlib
import functools
import math
import re
import time
import zoneinfo
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from .._plain import convert, pb
from .._tasks import limits
from .._tasks.cron import check_cron
from .._tasks.events import is_pattern
from ..errors import InvalidRequest

_HALF_DAY, _YEAR = 12 * 3600, 366 * 86_400
# By field, in any message. Durations are in seconds, and texts in bytes.
_RANGES = {
    "body": (0, convert.MAX_BYTES),
    "text": (0, convert.MAX_BYTES),
    "headers": (0, 16),
    "group": (0, 100),
    "key": (0, 100),
    "key_scope": (0, 100),
    "priority": (-9, 9),
    "delay": (0, _YEAR),
    "ttl": (0.001, _YEAR),
    "timeout": (0, _YEAR),
    "lease_duration": (1, _HALF_DAY),
    "max_attempts": (0, 1_000_000),
    "max_items": (0, 2**48 - 1),
    "max_bytes": (0, 2**48 - 1),
    "retry_delay": (1, _HALF_DAY),
    "max_retry_delay": (1, _HALF_DAY),
    "keep_keys": (0, _YEAR),
    "keep_dead": (0, _YEAR),
    "max_age": (0, _YEAR),
    "max_idle": (0, _YEAR),
    "key_window": (0, _YEAR),
    "dead_queue": (0, 100),
}


def require(holds: object, field: str, why: str) -> None:
    if not holds:
        raise InvalidRequest(
            f"{field} {why}", code="INVALID_ARGUMENT", reason="FIELD_OUT_OF_RANGE", outcome="not_executed"
        )


def name(field: str, text: str) -> None:
    require(1 <= len(text.encode()) <= 100, field, "must have 1 to 100 bytes")


def ranges(message: Any) -> None:
    for field, value in message.ListFields():
        if field.name in _RANGES:
            least, most = _RANGES[field.name]
            if hasattr(value, "nanos"):
                # The cluster rounds up: a ttl to milliseconds, and settings to seconds.
                value = max(convert._length(value), least) if convert._length(value) > 0 else convert._length(value)
            elif not isinstance(value, int):
                value = len(value.encode() if isinstance(value, str) else value)
            require(least <= value <= most, field.name, f"is out of its range: {value} is not in {least} to {most}")


def item(new: pb.NewItem, most: int = convert.MAX_BYTES + 4096) -> None:
    ranges(new)
    size = len(new.body) + len(new.text.encode()) + limits.header_bytes(new.headers)
    require(size <= most, "body", f"and headers have {size} bytes, but can have up to {most}")
    require(not (new.body and new.text), "text", "is set as well as body")
    require(new.key or not new.replace, "replace", "is set, but key is not")
    require(new.key or not new.key_scope, "key_scope", "is set, but key is not")
    if new.HasField("max_age"):
        require(convert._length(new.max_age) >= 1, "max_age", "must be 1 s to 366 days")
        require(not new.HasField("ttl"), "max_age", "is set as well as ttl")
    if new.HasField("due_time"):
        require(not new.HasField("delay"), "due_time", "is set as well as delay")
        is_near = 0 <= new.due_time.ToSeconds() <= time.time() + _YEAR
        require(is_near, "due_time", "is before 1970, or more than 366 days ahead")


def batches(batches: Iterable[pb.Batch]) -> None:
    for batch in batches:
        name("topic" if batch.topic else "queue", batch.topic or batch.queue)
        require("*" not in batch.topic, "topic", "cannot have *")
        require(1 <= len(batch.items) <= convert.MAX_ITEMS, "items", "must have 1 to 100 items")
        for new in batch.items:
            item(new)


def settings(request: pb.SetQueueRequest) -> None:
    policy = request.policy
    name("queue", request.queue)
    ranges(request)
    ranges(policy)
    for field in ("rate", "rate_per_group"):
        rate = getattr(policy, field)
        is_whole = 1 <= rate.period.seconds <= _YEAR and not rate.period.nanos
        require(is_whole or not rate.count, f"policy.{field}.period", "must be whole seconds, from 1 s to 366 days")
        require(rate.burst <= rate.count or not rate.count, f"policy.{field}.burst", "exceeds the count")
    if policy.HasField("rate") and policy.HasField("max_per_hour"):
        require(policy.max_per_hour == per_hour(policy.rate), "policy.max_per_hour", "differs from policy.rate")
    for field in ("on_failure", "task_attempts"):
        require(
            all(1 <= len(it.encode()) <= 89 for it in getattr(request, field)), field, "needs names of 1 to 89 bytes"
        )
    require(all(it <= 1_000_000 for it in request.task_attempts.values()), "task_attempts", "can be up to 1,000,000")
    others = request.annotations or request.remove_annotations or request.on_failure or request.task_attempts
    require(not (request.as_override and others), "as_override", "is set with what cannot be an override")
    known = {"*", "paused", "lease_duration", "max_attempts", *policy.DESCRIPTOR.fields_by_name}
    require(known.issuperset(request.clear_overrides), "clear_overrides", "names no setting")
    require(policy.dead_queue != request.queue, "policy.dead_queue", "is the queue itself")
    require(not (request.must_exist and request.must_be_new), "must_be_new", "is set as well as must_exist")
    for field in ("annotations", "remove_annotations"):
        keys = getattr(request, field)
        fits = len(keys) <= 200 and all(1 <= len(key.encode()) <= 1000 for key in keys)
        require(fits, field, "can have 200 keys of 1 to 1,000 bytes")
    require(request.annotations.keys().isdisjoint(request.remove_annotations), "remove_annotations", "has a key to set")


def tracebacks(request: pb.AddTracebacksRequest) -> None:
    name("queue", request.queue)
    sizes, leases = (
        [len(it.text.encode()) for it in request.tracebacks],
        sum(len(it.leases) for it in request.tracebacks),
    )
    fits = 1 <= len(sizes) <= 100 and sum(sizes) <= 64 << 10 and leases <= 1000
    require(fits, "tracebacks", "must be 1 to 100, with up to 64 KiB of text and 1,000 leases")
    for it, size in zip(request.tracebacks, sizes, strict=True):
        require(it.leases, "tracebacks.leases", "is empty")
        require(size <= 16_000, "tracebacks.text", "can have 16,000 bytes")
        require(len(it.digest) == (0 if size else 8), "tracebacks.digest", "must have 8 bytes, or none beside a text")


def per_hour(rate: pb.Rate) -> int:
    return math.ceil(rate.count * 3600 / max(rate.period.seconds, 1))


def subscription(it: pb.Subscription) -> None:
    name("subscription.queue", it.queue)
    name("subscription.pattern", it.pattern)
    require(is_pattern(it.pattern), "subscription.pattern", "has a wildcard other than * at its end")


def schedule(it: pb.Schedule) -> None:
    name("schedule.queue", it.queue)
    name("schedule.name", it.name)
    try:
        check_cron(it.cron)
    except ValueError as error:
        require(False, "schedule.cron", f"is refused: {error}")
    prefix = re.match(r"\s*(?:CRON_)?TZ=(\S*)\s*", it.cron)
    require(len(it.cron) - len(prefix[0] if prefix else "") <= 200, "schedule.cron", "is longer than 200 bytes")
    if prefix:
        agrees = it.time_zone.lower() in ("", prefix[1].lower())
        require(agrees and _is_zone(prefix[1]), "schedule.cron", "has an unknown time zone, or another than time_zone")
    require(_is_zone(it.time_zone), "schedule.time_zone", "is not a known time zone")
    for field in ("delay", "due_time"):
        require(not it.item.HasField(field), f"schedule.item.{field}", "is set, but the schedule gives the time")
    item(it.item, limits.MAX_SCHEDULED)


def _is_zone(name: str) -> bool:
    return name.lower() in ("", "utc") or not _zones() or name.lower() in _zones()


@functools.cache
def _zones() -> set[str]:
    """Empty on a machine without a database. Some have no files for older names, which only their index lists."""
    for folder in zoneinfo.TZPATH:
        with contextlib.suppress(OSError):
            return set(re.findall(r"(?m)^(?:z|l \S+) (\S+)", Path(folder, "tzdata.zi").read_text("utf-8").lower()))
    return {name.lower() for name in zoneinfo.available_timezones()}
