"""Between the package's values and the messages."""

import dataclasses
import operator
from collections.abc import Iterable, Iterator, Mapping
from datetime import UTC, datetime, timedelta
from typing import Any, TypeVar, cast, get_args

from google.protobuf.duration_pb2 import Duration

from ..values import (
    Children,
    Failure,
    Filter,
    Item,
    JobId,
    Key,
    NewItem,
    Overrides,
    Policy,
    Progress,
    Queue,
    QueueSettings,
    Rate,
    Saved,
    Schedule,
    Seconds,
    Signal,
    SignalWait,
    Source,
    State,
    Subscription,
)
from . import pb

T = TypeVar("T")

MAX_ITEMS = 100
MAX_BYTES = 1 << 20
SEND_A_NAME = "put large data into object storage or a database, and pass its name"
_EPOCH = datetime.fromtimestamp(0, UTC)
_STATES: tuple[State, ...] = get_args(State)
_CAUSES: dict[int, Any] = {2: "expired", 3: "cancelled"}
_HANDLERS = {1: "pending", 2: "succeeded", 3: "failed"}
_WAIT_STATES: dict[int, Any] = {2: "signalled", 3: "timed_out"}
_DURATIONS = ("retry_delay", "max_retry_delay", "keep_keys", "keep_dead", "max_age", "max_idle", "key_window")
_RATES = ("rate", "rate_per_group")
# The settings that overrides name otherwise.
_OVERRIDES = {"lease": "lease_duration", "max_per_hour": "rate"}
_options_of = operator.attrgetter(
    *(it.name for it in dataclasses.fields(NewItem) if it.name not in ("body", "headers"))
)
# What a job carries from the code of its task. The repeat of a request can differ in these.
CARRIED = ("keep_key", "key_window", "on_failure")
_NO_OPTIONS = _options_of(NewItem(b""))
ITEM_FIELDS = [field.name for field in dataclasses.fields(Item)]
# A frozen dataclass sets each field by a call. This twin has the same slots, and is made several times as fast.
ItemDraft = dataclasses.make_dataclass("ItemDraft", ITEM_FIELDS, repr=False, eq=False, slots=True)


def frozen(draft: object) -> Item:
    """Turns an `ItemDraft` into an `Item`."""
    draft.__class__ = Item
    return cast(Item, draft)


def seconds(time: Seconds) -> float:
    return time.total_seconds() if isinstance(time, timedelta) else float(time)


def duration(time: Seconds | None) -> dict[str, int] | None:
    if time is None:
        return None
    if (length := seconds(time)) < 0:
        raise ValueError(f"a duration cannot be negative: {time!r}")
    whole, micros = divmod(round(length * 1e6), 1_000_000)
    return {"seconds": whole, "nanos": micros * 1_000}


def timestamp(time: datetime | None, name: str) -> dict[str, int] | None:
    if time is None:
        return None
    if time.utcoffset() is None:
        raise ValueError(f"{name} needs a time zone, as in datetime.now(UTC): {time!r}")
    return duration(max(time - _EPOCH, timedelta()))


def _length(time: Duration) -> float:
    return time.seconds + time.nanos / 1e9


def _time(message: Any, field: str) -> datetime | None:
    return datetime.fromtimestamp(_length(getattr(message, field)), UTC) if message.HasField(field) else None


def value(kind: type[T], message: Any, **given: Any) -> T:
    """Makes a dataclass. The fields that are not given are numbers, texts or times, with the same names in the message."""
    for field in dataclasses.fields(cast(Any, kind)):
        if (name := field.name) in given:
            continue
        if not (inner := message.DESCRIPTOR.fields_by_name[name].message_type):
            given[name] = getattr(message, name)
        elif inner.name == "Timestamp":
            given[name] = _time(message, name)
        elif message.HasField(name) or field.default is not None:
            given[name] = _length(getattr(message, name))
    return kind(**given)


def state(name: State | None) -> str | None:
    if name is not None and name not in _STATES:
        raise ValueError(f"state must be one of {', '.join(_STATES)}, not {name!r}")
    return name and f"STATE_{name.upper()}"


def new_items(items: Iterable[NewItem | bytes | str]) -> list[pb.NewItem]:
    if isinstance(items, str | bytes):
        raise TypeError("expected a list of items, not one body")
    return [new_item(item) for item in items]


def new_item(item: NewItem | bytes | str) -> pb.NewItem:
    if not isinstance(item, NewItem):
        item = NewItem(item)
    body = item.body.encode() if isinstance(item.body, str) else item.body
    if not isinstance(body, bytes):
        raise TypeError(f"a body must be bytes or str, not {type(body).__name__}")
    if _options_of(item) == _NO_OPTIONS:
        return pb.NewItem(body=body, headers=item.headers)
    return pb.NewItem(
        body=body,
        headers=item.headers,
        group=item.group,
        key=item.key,
        replace=item.replace,
        priority=item.priority,
        delay=duration(item.delay),
        due_time=timestamp(item.due_time, "due_time"),
        ttl=duration(item.ttl),
        key_scope=item.key_scope if item.key else "",
        max_age=duration(item.max_age),
        keep_key=duration(item.keep_key),
        key_window=duration(item.key_window),
        on_failure=item.on_failure,
        max_delay=duration(item.max_delay),
    )


def scheduled_item(item: NewItem | bytes | str) -> pb.NewItem:
    """A schedule outlasts the code that has stored it, so its queue alone decides on kept keys and handlers."""
    message = new_item(item)
    for name in CARRIED:
        message.ClearField(name)
    return message


def for_queues(
    items: Mapping[str, Iterable[NewItem | bytes | str]] | None, *, siblings: bool = False
) -> list[pb.Batch]:
    made = (pb.Batch(queue=queue, items=new_items(some), siblings=siblings) for queue, some in (items or {}).items())
    return [batch for batch in made if batch.items]


def lease(of: Item | int) -> int:
    return of.lease if isinstance(of, Item) else of


def job_id(job: JobId) -> pb.JobId:
    return pb.JobId(queue=job.queue, id=job.id)


def has_options(item: pb.NewItem) -> bool:
    return any(field.name not in ("body", "headers", *CARRIED) for field, _ in item.ListFields())


def size(item: pb.NewItem) -> int:
    """Its bytes in a request. Its tag and its length take up to 4."""
    return item.ByteSize() + 4


def stored_size(item: pb.NewItem) -> int:
    """As a queue's `max_bytes` counts it."""
    return len(item.body) + sum(len(f"{name}{text}".encode()) + 2 for name, text in item.headers.items())


def batches(items: list[pb.NewItem]) -> Iterator[list[pb.NewItem]]:
    """Splits items into as few requests as the replicas' limits allow."""
    batch: list[pb.NewItem] = []
    total = 0
    for item in items:
        more = size(item)
        if batch and (len(batch) == MAX_ITEMS or total + more > MAX_BYTES):
            yield batch
            batch, total = [], 0
        batch.append(item)
        total += more
    if batch:
        yield batch


def _rate(rate: tuple[int, Seconds]) -> dict[str, Any]:
    count, period = rate
    return {"count": count, "period": duration(period or 0), "burst": getattr(rate, "burst", 0)}


def override_name(setting: str) -> str:
    return _OVERRIDES.get(setting, setting)


def set_queue(name: str, settings: QueueSettings) -> pb.SetQueueRequest:
    if unknown := settings.keys() - QueueSettings.__annotations__.keys():
        raise TypeError(f"a queue has no setting {min(unknown)!r}")
    given: dict[str, Any] = {key: value for key, value in settings.items() if value is not None}
    given |= {name: _rate(given[name]) for name in _RATES if name in given}
    return pb.SetQueueRequest(
        queue=name,
        paused=given.pop("paused", None),
        lease_duration=duration(given.pop("lease", None)),
        max_attempts=given.pop("max_attempts", None),
        policy={key: duration(value) if key in _DURATIONS else value for key, value in given.items()} or None,
    )


def item(message: pb.Item) -> Item:
    # `dict` would read the map through Python's abstract classes.
    given = message.headers
    headers = {name: given[name] for name in given}
    has_failure = message.HasField("failure")
    draft = ItemDraft(
        id=message.id,
        lease=message.lease,
        queue=message.queue,
        body=message.body,
        headers=headers,
        state=_STATES[message.state - 1],
        attempts=message.attempts,
        last_error=message.last_error,
        time_left=_length(message.time_left),
        group=message.group,
        key=message.key,
        priority=message.priority,
        push_time=_time(message, "push_time"),
        due_time=_time(message, "due_time"),
        expire_time=_time(message, "expire_time"),
        worker=message.worker,
        body_lost=message.body_lost,
        waits_for=message.waits_for or None,
        topic=message.topic,
        source=value(Source, message.source) if message.HasField("source") and message.source.queue else None,
        move_time=_time(message, "move_time"),
        task=message.task or headers.get("task", ""),
        suspect=message.suspect,
        max_attempts=message.max_attempts if message.HasField("max_attempts") else None,
        saved=saved(message.saved) if message.HasField("saved") else None,
        child=message.child,
        parent=JobId(message.parent.queue, message.parent.id) if message.HasField("parent") else None,
        failure=failure(message.failure) if has_failure else None,
        key_scope=message.key_scope,
        replace=message.replace,
        remove_time=_time(message, "remove_time"),
        handler=_HANDLERS.get(message.handler),
        outdated=message.outdated,
        failure_checkpoint=message.failure.checkpoint if has_failure else b"",
        failure_archive_bytes=message.failure.archive_bytes if has_failure else 0,
    )
    return frozen(draft)


def failure(message: pb.Failure) -> Failure:
    return value(Failure, message, cause=_CAUSES.get(message.cause, "failed"))


def saved(message: pb.Saved) -> Saved:
    return value(
        Saved,
        message,
        progress=value(Progress, message.progress) if message.HasField("progress") else None,
        children=value(Children, message.children),
        wait=message.wait if message.HasField("wait") else None,
        signals=tuple(value(Signal, it) for it in message.signals),
        wait_for=_signal_wait(message.wait_for) if message.HasField("wait_for") else None,
    )


def _signal_wait(message: pb.SignalWait) -> SignalWait:
    state = _WAIT_STATES.get(message.state, "waiting")
    return value(SignalWait, message, state=state, other_names=tuple(message.other_names))


def item_filter(filter: Filter) -> pb.ItemFilter:
    # To a replica, an empty field means any. A variable that is empty by mistake must not select every item.
    for name in ("state", "group", "key", "error", "headers", "cause", "source", "task", "body", "has_children"):
        if (value := getattr(filter, name)) is not None and not value:
            raise ValueError(f"the {name} of a filter cannot be empty: leave it out to match any")
    states = [filter.state] if isinstance(filter.state, str) else filter.state or ()
    return pb.ItemFilter(
        states=[name for name in map(state, states) if name],
        group=filter.group,
        key=filter.key,
        error=filter.error,
        headers=filter.headers,
        since_time=timestamp(filter.since, "since"),
        before_time=timestamp(filter.before, "before"),
        cause=filter.cause and f"CAUSE_{filter.cause.upper()}",
        source_queue=filter.source,
        task=filter.task,
        body=filter.body,
        parent=job_id(filter.parent) if filter.parent else None,
        has_children=filter.has_children,
    )


def retry_mode(from_start: bool, resume: bool) -> str | None:
    if from_start and resume:
        raise TypeError("give either from_start or resume")
    return "RETRY_MODE_RESTART" if from_start else "RETRY_MODE_RESUME" if resume else None


def key(message: pb.GetKeyResponse) -> Key:
    kept_for = _length(message.kept_for) if message.HasField("kept_for") else None
    return Key(taken=message.taken, holder=message.holder or None, kept_for=kept_for)


def _policy(message: pb.Policy) -> Policy:
    rates = {name: getattr(message, name) for name in _RATES}
    given = {name: Rate(it.count, _length(it.period), it.burst) if it.count else None for name, it in rates.items()}
    return value(Policy, message, **given)


def _overrides(message: pb.Overrides) -> Overrides:
    names = tuple("lease" if name == _OVERRIDES["lease"] else name for name in message.settings)
    return value(
        Overrides, message, settings=names, lease=_length(message.lease_duration), policy=_policy(message.policy)
    )


def queue(message: pb.Queue) -> Queue:
    policy = _policy(message.policy) if message.HasField("policy") else None
    overrides = _overrides(message.overrides) if message.HasField("overrides") else None
    return value(Queue, message, lease=_length(message.lease_duration), policy=policy, overrides=overrides)


def subscription(message: pb.Subscription) -> Subscription:
    return value(Subscription, message)


def schedule(message: pb.Schedule) -> Schedule:
    return value(Schedule, message, item=value(NewItem, message.item, headers=dict(message.item.headers)))
