"""What calls take and return. Times that are returned are seconds, or datetimes in UTC."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field
from datetime import datetime, timedelta
from types import MappingProxyType
from typing import Any, Literal, NamedTuple, Self, TypedDict, TypeVar

Seconds = float | timedelta
State = Literal["ready", "leased", "delayed", "dead"]
Change = Literal["retry", "retry_now", "cancel", "remove"]
Misfit = Literal["code", "room"]
T = TypeVar("T")


class ItemOptions(TypedDict, total=False):
    """The options of an item. `NewItem` explains them."""

    headers: Mapping[str, str]
    group: str
    key: str
    replace: bool
    priority: int
    delay: Seconds | None
    due_time: datetime | None
    ttl: Seconds | None
    key_scope: str
    max_age: Seconds | None
    max_delay: Seconds | None


@dataclass(frozen=True, slots=True)
class NewItem:
    """An item to push.

    Attributes:
        body: At most 1 MiB. Text is sent as UTF-8.
        headers: At most 16. With the body, they can have 1 MiB and 4 KiB.
        group: Up to 100 bytes. Groups take turns. By default a group runs one item at a time, in order.
        key: Up to 100 bytes. The item is skipped if another one with this key waits in the queue.
        replace: If the item that waits with this key has `replace` too, that one is removed, and this one is stored.
        priority: -9 to 9. Higher priorities are handed out first.
        delay: It is handed out no sooner than this after the push: up to 366 days.
        due_time: The same as a time, which must have a time zone. Not together with `delay`.
        ttl: It is dead if no worker has it this long after it is due.
        key_scope: Up to 100 bytes. Jobs of two different scopes neither skip nor replace each other. By default it is
            the topic, or else the header `task`. A job with none of these shares its key with all scopes.
        max_age: It is removed this long after its push, unless a worker has it: 1 s to 366 days. Not together with
            `ttl`.
        keep_key: Its task's `keep_keys`. It counts only in a queue that has neither that setting nor `key_window`.
        key_window: Likewise its task's `key_window`.
        on_failure: Its task has a failure handler. It then gets one, even if no worker has declared that yet.
        max_delay: With `replace`: it is due at most this long after the push of the first item that it replaces, also
            through others. So a stream of pushes cannot delay the work for ever: 1 ms to 366 days.
    """

    body: bytes | str
    _: KW_ONLY
    headers: Mapping[str, str] = field(default_factory=dict)
    group: str = ""
    key: str = ""
    replace: bool = False
    priority: int = 0
    delay: Seconds | None = None
    due_time: datetime | None = None
    ttl: Seconds | None = None
    key_scope: str = ""
    max_age: Seconds | None = None
    keep_key: Seconds | None = None
    key_window: Seconds | None = None
    on_failure: bool = False
    max_delay: Seconds | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class Source:
    """The queue in which an item died. If it has died in several, this is the first one.

    Attributes:
        id: The id that the item had there.
        attempts: How often it was handed out before it came to its present queue.
    """

    queue: str
    id: int
    attempts: int


@dataclass(frozen=True, slots=True)
class JobId:
    """Names one job: its queue, and its id there."""

    queue: str
    id: int


@dataclass(frozen=True, slots=True)
class Progress:
    """How far a job is, in a unit of its choice. `total` is 0 if it is unknown."""

    done: int
    total: int = 0


@dataclass(frozen=True, slots=True, kw_only=True)
class Children:
    """All children that a job has started. Each counts in exactly one field.

    Attributes:
        live: They are ready, leased or delayed, or dead and not settled yet.
        removed: They were removed without an ack, for example by a purge.
        skipped: Their keys were kept.
    """

    live: int = 0
    done: int = 0
    dead: int = 0
    removed: int = 0
    skipped: int = 0

    @property
    def failed(self) -> int:
        """How many are dead, removed or skipped."""
        return self.dead + self.removed + self.skipped

    @property
    def total(self) -> int:
        return self.live + self.done + self.failed


@dataclass(frozen=True, slots=True, kw_only=True)
class Signal:
    """A named value that was sent to a job.

    Attributes:
        number: It rises with each signal to one job, from 1.
        sender: The name of the caller that sent it; empty without a callers file.
    """

    number: int
    name: str
    body: bytes
    sender: str
    send_time: datetime | None


@dataclass(frozen=True, slots=True, kw_only=True)
class SignalWait:
    """A job's wait for a signal, or for a time.

    Attributes:
        name: That of the signal; empty for a sleep.
        end_time: When its timeout ends, if it has one.
        other_names: A signal with one of these ends the wait too.
    """

    name: str
    state: Literal["waiting", "signalled", "timed_out"]
    end_time: datetime | None
    other_names: Sequence[str] = ()


class _HasSteps:
    """They are no field, so that a handler can still turn its `Failure` into JSON, or pass it to another task."""

    __slots__ = ("_steps",)

    @property
    def steps(self) -> Mapping[str, Any]:
        """In a failure handler, the values of the dead job's finished steps, by name. Elsewhere it is empty.

        A value is plain JSON if this worker has not imported its class, or the task had no handler when it was saved.
        """
        return MappingProxyType(getattr(self, "_steps", {}))


@dataclass(frozen=True, slots=True, kw_only=True)
class Failure(_HasSteps):
    """The death of a job.

    Attributes:
        queue: Where it died. `id` is its id there.
        error: Its last error.
    """

    queue: str
    id: int
    task: str
    key: str
    cause: Literal["failed", "expired", "cancelled"]
    error: str
    attempts: int


@dataclass(frozen=True, slots=True, kw_only=True)
class Saved:
    """What a job has saved.

    Attributes:
        version: That of its last save, from 1. It is 0 if the job has only got signals.
        checkpoint: Only from `receive` and `get_item`.
        wait: It is not delivered while more children than this are live.
        signals: Those that it has not read, by arrival. Only from `receive` and `get_item`.
        wait_for: Its last wait for a signal or a time, until it saves a checkpoint.
        archive_bytes: The length of what has outgrown its checkpoint.
    """

    version: int
    checkpoint: bytes = b""
    progress: Progress | None = None
    children: Children = Children()
    wait: int | None = None
    signals: Sequence[Signal] = ()
    wait_for: SignalWait | None = None
    archive_bytes: int = 0


@dataclass(frozen=True, slots=True, kw_only=True)
class ChildResult:
    """What a child has returned. `number` rises with each result of one parent, from 1."""

    number: int
    body: bytes


@dataclass(frozen=True, slots=True, kw_only=True)
class ResultPage:
    """A page of `list_results`, whether more follow, and the job's children as they are now.

    Attributes:
        first_failure: On the last page, the job's first dead child.
    """

    results: Sequence[ChildResult]
    more: bool
    children: Children
    first_failure: Failure | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class Item:
    """An item in a queue.

    Attributes:
        id: Unique in its queue.
        lease: For `ack`, `renew` and `release`. It rises with every hand-out, so it can serve as a fencing token.
        attempts: How often it was handed out, including this time.
        time_left: How many seconds its lease or delay lasted at least, when the replica answered.
        worker: The name of the worker that got it last.
        body_lost: Body and headers are empty, because they are damaged at all replicas.
        waits_for: For a listed item, the id of the one that takes its group's capacity or its key's turn, or of its
            failure handler.
        topic: The topic to which it was published; empty if it was pushed.
        source: Where it died, if the setting `dead_queue` has brought it here.
        move_time: When `move_items` last moved it.
        due_time: For a task's job from a declared schedule, it is in that schedule's time zone.
        suspect: Its last two attempts both ended with their leases. It may be what crashes its workers.
        max_attempts: For a received item, its queue's limit; 0 for none.
        task: Its header `task`, or for a listed job of Celery, Celery's name for it. Empty if it has neither.
        saved: Its checkpoint, progress and children; None if it has never saved.
        child: Another job has started it.
        parent: For a listed child, that job, if the caller can read its queue.
        failure: For the job of a failure handler, the death that it is for.
        remove_time: When its own `max_age` removes it.
        replace: It was sent with `replace`.
        handler: For a dead job or a dead letter, how far its failure handler is; None if it gets none.
        outdated: It is dead, and a later job with its key has ended since. No retry takes it until that key is freed.
        failure_checkpoint: For a received failure handler, the checkpoint of the dead job.
        failure_archive_bytes: Likewise the length of its archive.
    """

    id: int
    lease: int
    queue: str
    body: bytes
    headers: Mapping[str, str]
    state: State
    attempts: int
    last_error: str
    time_left: float
    group: str
    key: str
    priority: int
    push_time: datetime | None
    due_time: datetime | None
    expire_time: datetime | None
    worker: str
    body_lost: bool
    waits_for: int | None = None
    topic: str = ""
    source: Source | None = None
    move_time: datetime | None = None
    suspect: bool = False
    max_attempts: int | None = None
    task: str = ""
    saved: Saved | None = None
    child: bool = False
    parent: JobId | None = None
    failure: Failure | None = None
    key_scope: str = ""
    remove_time: datetime | None = None
    replace: bool = False
    handler: Literal["pending", "succeeded", "failed"] | None = None
    outdated: bool = False
    failure_checkpoint: bytes = b""
    failure_archive_bytes: int = 0


@dataclass(frozen=True, slots=True, kw_only=True)
class Filter:
    """Which items are meant. An item must match all that is given, so `Filter()` matches all items.

    Attributes:
        state: It is in this state, or in one of these.
        error: Its last error contains this text, in the same case.
        headers: It has these headers, and perhaps others.
        since: It was pushed at this time or later. It must have a time zone, like `before`.
        before: It was pushed before this time.
        cause: It died of this: it is dead, or a dead letter.
        source: It is a dead letter that died in this queue.
        task: Its task has this name: see `Item.task`.
        body: Its body contains this text, in the same case.
        parent: It is a child of this job.
        has_children: If true, it has started children.
    """

    state: State | Sequence[State] | None = None
    group: str | None = None
    key: str | None = None
    error: str | None = None
    headers: Mapping[str, str] | None = None
    since: datetime | None = None
    before: datetime | None = None
    cause: Literal["failed", "expired", "cancelled"] | None = None
    source: str | None = None
    task: str | None = None
    body: str | None = None
    parent: JobId | None = None
    has_children: Literal[True] | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class Key:
    """The state of a key in a queue.

    Attributes:
        taken: A push with this key is skipped, unless it replaces the holder.
        holder: The id of the item that holds it, if any. With `key_window`, that item can be gone.
        kept_for: For how many more seconds it is kept by `keep_keys` or `key_window`, if it is.
    """

    taken: bool
    holder: int | None
    kept_for: float | None


class _Rate(NamedTuple):
    items: int
    """0 for no limit."""
    period: Seconds
    """Whole seconds, from 1 s to 366 days."""


class Rate(_Rate):
    """A limit on deliveries, such as `Rate(500, timedelta(days=1), burst=50)`. No span of the period's length has more.

    As a tuple it is `(items, period)`.
    """

    burst = 0
    """How many deliveries can follow each other at once, after enough idle time: up to `items`. 0 spreads them evenly."""

    def __new__(cls, items: int, period: Seconds, burst: int = 0) -> Self:
        rate = super().__new__(cls, items, period)
        rate.burst = burst
        return rate

    def __eq__(self, other: object) -> bool:
        return isinstance(other, tuple) and (*self, self.burst) == (*other, getattr(other, "burst", 0))

    def __ne__(self, other: object) -> bool:
        return not self == other

    def __hash__(self) -> int:
        return tuple.__hash__(self)

    def __repr__(self) -> str:
        return f"Rate(items={self.items!r}, period={self.period!r}{f', burst={self.burst}' if self.burst else ''})"


class QueueSettings(TypedDict, total=False):
    """The settings of a queue. One that is left out stays as it is. 0 turns a limit off."""

    paused: bool
    lease: Seconds
    """The lease of a `receive` that names none: 1 s to 12 h; 60 s in a new queue."""
    max_attempts: int
    """After how many failed attempts an item is dead; 20 in a new queue."""
    max_items: int
    max_bytes: int
    max_leased: int
    max_per_hour: int
    """The most hand-outs in an hour. They are spread evenly."""
    rate: Rate | tuple[int, Seconds] | None
    """The same limit for any period, and with a burst. Give only one of the two."""
    rate_per_group: Rate | tuple[int, Seconds] | None
    """The same limit for each group. Jobs without a group are exempt. A count of 0 turns it off."""
    exempt_wakes: bool
    """A job that wakes from a wait does not count against `rate_per_group`."""
    max_leased_per_group: int
    """1 in a new queue, which keeps each group in order."""
    retry_delay: Seconds
    """The delay after the first failed attempt. It doubles up to `max_retry_delay`."""
    max_retry_delay: Seconds
    retry_jitter: bool
    keep_keys: Seconds
    """A key is also taken while its item runs, and for this long after its ack."""
    keep_dead: Seconds
    """Dead items are removed after this time."""
    max_age: Seconds
    """Items are removed this long after their push, in any state: up to 366 days."""
    max_idle: Seconds
    """The queue is deleted once no worker has used it for this long, and no item is leased: up to 366 days."""
    key_window: Seconds
    """A key is taken for this long after its push, whatever becomes of the item, and no longer: up to 366 days."""
    dead_queue: str
    """An item that dies of its attempts or of a release moves to this queue, if that exists. Empty turns it off."""
    keep_arguments: bool
    """The job history keeps the first 200 bytes of each finished job's body."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Policy:
    """A queue's limits, retry delays, and how long it keeps things. `QueueSettings` explains them."""

    max_items: int
    max_bytes: int
    max_leased: int
    max_per_hour: int
    max_leased_per_group: int
    retry_delay: float
    max_retry_delay: float
    retry_jitter: bool
    keep_keys: float
    keep_dead: float
    rate: Rate | None = None
    """Only if its period is not an hour, or it has a burst. `max_per_hour` is then rounded up."""
    rate_per_group: Rate | None = None
    max_age: float = 0
    max_idle: float = 0
    key_window: float = 0
    dead_queue: str = ""
    exempt_wakes: bool = False
    keep_arguments: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class Overrides:
    """The settings of a queue that are overridden. The other fields have the values that return when all are cleared.

    Attributes:
        settings: Their names in `QueueSettings`. `rate` also stands for `max_per_hour`.
    """

    settings: Sequence[str]
    paused: bool
    lease: float
    max_attempts: int
    policy: Policy


@dataclass(frozen=True, slots=True, kw_only=True)
class Queue:
    """A queue's settings and counts."""

    name: str
    queue_id: int
    paused: bool
    lease: float
    max_attempts: int
    ready: int
    leased: int
    delayed: int
    dead: int
    bytes: int
    policy: Policy | None
    children: int = 0
    """How many of its jobs, in all states, are children."""
    waiting_parents: int = 0
    """How many of its delayed jobs wait for their children."""
    waiting_for_signals: int = 0
    """How many of its delayed jobs wait for a signal, or sleep."""
    overrides: Overrides | None = None
    """None if it has none. The fields above have the values that hold."""
    default_attempts: bool = False
    """Whether `max_attempts` is only the default, which a task's own can exceed."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Schedule:
    """An item that the cluster pushes at fixed times, once each time."""

    queue: str
    name: str
    cron: str
    time_zone: str
    item: NewItem
    next_time: datetime | None
    last_time: datetime | None
    """The time for which it last pushed its item."""
    skipped: int = 0
    """How many firings pushed nothing, because an earlier one with their key had not begun."""
    last_skipped_time: datetime | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class Subscription:
    """A queue gets the items of the topics that match a pattern. `Client.subscribe` explains the fields."""

    queue: str
    pattern: str
    lossy: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class Published:
    """What became of a published item. A queue that skipped it because of its key counts in neither field.

    Attributes:
        stored: How many queues have stored it.
        dropped: How many queues with a lossy subscription have lost it.
    """

    stored: int
    dropped: int


@dataclass(frozen=True, slots=True, kw_only=True)
class Moved:
    """The counts of `move_items`.

    Attributes:
        moved: How many items have moved.
        stayed: How many have not: they have no source, that queue is gone, a worker has just got them, or their
            group holds them back.
        skipped: How many of those that stayed are dead letters that cannot return. A warning says why.
    """

    moved: int
    stayed: int
    skipped: int = 0


class Received(list[Item]):
    """The items of a `receive`. `lost` has the leases among its `acks` that no longer count."""

    def __init__(self, items: Iterable[Item] = (), lost: Iterable[int] = ()) -> None:
        super().__init__(items)
        self.lost = list(lost)


class Page(list[T]):
    """A part of a listing. Pass `next_page_token` as `page_token` for the next part; it is empty after the last."""

    next_page_token = ""
