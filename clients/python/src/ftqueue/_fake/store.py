"""The jobs of a fake cluster: their states, their order, and what time does to them."""

import collections
import copy
import dataclasses
import itertools
import math
import time
from collections.abc import Collection, Iterable
from typing import Any

from .._flows.values import ON_FAILURE
from .._plain import convert, pb
from .._tasks.limits import shortened
from ..errors import LeaseLost, NotFound
from .queue import Queue, share_key

CAUSES = ("", "failed", "expired", "cancelled")


def unsupported(what: str) -> NotImplementedError:
    return NotImplementedError(f"the fake cluster cannot {what}: use a real one, such as the fixture ftqueue_cluster")


def scope_of(new: pb.NewItem, topic: str = "") -> str:
    """The scope that a cluster gives to the job's key."""
    return shortened(new.key_scope or topic or new.headers.get("task", "")) if new.key else ""


@dataclasses.dataclass(eq=False)
class Entry:
    """A job. `item` is what a replica would answer, except for its state. Times are those of `Store.now`.

    Attributes:
        status: `waiting`, `leased` or `dead` in a queue. Otherwise `done`, `moved` as a dead letter, `removed` or `skipped`.
        first_cause: Why it died. A later cancel changes only `cause`.
        is_outdated: A job with `replace` has come while it ran, so it gets no further attempt.
        is_superseded: A later job with its key and scope has succeeded.
        deadline: When its wait for a signal times out.
        is_woken: Its next or present delivery follows a wait.
        has_waited: It has waited for children, a signal or a time.
        has_place: Whether it holds up its group while it is delayed.
        failure: Its death, until a handler has it.
        handlers: Those of its deaths.
        handles: For a handler, its job.
        awaited: The handlers that must end before its retry runs.
    """

    new: pb.NewItem
    item: pb.Item
    pushed: float
    delay: float
    due: float
    expiry: float
    place: tuple[float, int]
    status: str = "waiting"
    deliveries: int = 0
    died: float = 0
    cause: str = ""
    first_cause: str = ""
    is_outdated: bool = False
    is_superseded: bool = False
    parent: "Entry | None" = None
    children: "list[Entry]" = dataclasses.field(default_factory=list)
    results: list[bytes] = dataclasses.field(default_factory=list)
    allows_siblings: bool = False
    deadline: float = math.inf
    signals_so_far: int = 0
    is_woken: bool = False
    has_waited: bool = False
    has_place: bool = True
    failure: pb.Failure | None = None
    handlers: "list[Entry]" = dataclasses.field(default_factory=list)
    handles: "Entry | None" = None
    awaited: "list[Entry]" = dataclasses.field(default_factory=list)

    @property
    def spends_rate(self) -> bool:
        """All do, except the failure handler of a job that was never delivered."""
        return not self.handles or self.handles.deliveries > 0

    @property
    def waits_for_signal(self) -> bool:
        return self.status == "waiting" and self.item.saved.wait_for.state == pb.SignalWait.STATE_WAITING

    @property
    def handlers_of_flow(self) -> "list[Entry]":
        """Its own, and those of its ancestors."""
        return self.handlers + (self.parent.handlers_of_flow if self.parent else [])

    @property
    def awaits_handler(self) -> bool:
        return any(it.status in ("waiting", "leased") for it in self.awaited)

    @property
    def is_outdated_handler(self) -> bool:
        """Whether its job was retried since, and no longer waits."""
        return self.handles is not None and self in self.handles.awaited and not self.handles.awaits_handler

    @property
    def has_begun_flow(self) -> bool:
        return bool(self.children or self.item.saved.checkpoint)

    @property
    def is_stored(self) -> bool:
        return self.status in ("waiting", "leased", "dead")

    @property
    def size(self) -> int:
        """As `max_bytes` counts it: each text of a header comes with its length."""
        lengths = [len(text.encode()) for header in self.item.headers.items() for text in header]
        return len(self.item.body) + sum(it + 1 + (it >= 1 << 7) + (it >= 1 << 14) for it in lengths)


class Store:
    """Its clock `now` counts seconds and moves only when told to, so a slow machine changes no test.

    Leases never end, as if their workers renewed them.
    """

    def __init__(self) -> None:
        self.now = 0.0
        self.entries: list[Entry] = []
        self.queues: dict[str, Queue] = {}
        # The jobs that have waited, by queue, group and key.
        self.parents: dict[tuple[str, str, str], set[Entry]] = {}
        # The failure handlers, by the queues and keys of their jobs.
        self._handlers: dict[tuple[str, str], list[Entry]] = {}
        self.last_lease = 0
        self.cancelled: set[int] = set()
        # The highest id of a deleted queue. New queues begin above it, so no id is used twice.
        self._used_ids = 0
        self._places = itertools.count()

    def queue(self, name: str) -> Queue:
        """Creates it if there is none."""
        if name not in self.queues:
            self.queues[name] = Queue(name, self.now, self._used_ids)
        return self.queues[name]

    def existing(self, name: str) -> Queue:
        if name not in self.queues:
            raise NotFound(
                f"no queue is named {name!r}", code="NOT_FOUND", reason="QUEUE_NOT_FOUND", outcome="executed"
            )
        return self.queues[name]

    def of_queue(self, queue: str) -> list[Entry]:
        return [entry for entry in self.entries if entry.is_stored and entry.item.queue == queue]

    def with_key(self, queue: str, key: str, scope: str) -> list[Entry]:
        return [it for it in self.of_queue(queue) if it.item.key == key and share_key(it.item.key_scope, scope)]

    def named(self, queue: str, id: int, key: str = "", scope: str = "") -> list[Entry]:
        """The jobs with this key, or else the one with this id. Raises `NotFound` if there is none."""
        self.existing(queue)
        found = self.with_key(queue, key, scope) if key else [it for it in self.of_queue(queue) if it.item.id == id]
        # A superseded job also hides the older ones in its state.
        hidden = {it.status: it.item.id for it in found if scope and it.is_superseded}
        if found := [it for it in found if it.item.id > hidden.get(it.status, 0)]:
            return found
        raise NotFound("there is no such item", code="NOT_FOUND", reason="ITEM_NOT_FOUND", outcome="executed")

    def holder(self, lease: int) -> Entry | None:
        return next((each for each in self.entries if each.status == "leased" and each.item.lease == lease), None)

    def leased(self, lease: int) -> Entry:
        if entry := self.holder(lease):
            return entry
        raise LeaseLost("the lease no longer counts", code="ABORTED", reason="LEASE_LOST", outcome="executed")

    def new_entry(self, new: pb.NewItem, topic: str) -> Entry:
        same = {name: getattr(new, name) for name in ("headers", "group", "key", "priority", "replace")}
        same["key_scope"] = scope_of(new, topic)
        item, now = pb.Item(body=new.body or new.text.encode(), topic=topic, **same), time.time()
        delay = new.due_time.ToNanoseconds() / 1e9 - now if new.HasField("due_time") else convert._length(new.delay)
        item.push_time.FromMilliseconds(round(now * 1000))
        if delay:
            item.due_time.FromMilliseconds(round((now + delay) * 1000))
        if new.HasField("ttl"):
            item.expire_time.FromMilliseconds(round((now + delay + convert._length(new.ttl)) * 1000))
        if new.HasField("max_age"):
            item.remove_time.FromMilliseconds(round((now + convert._length(new.max_age)) * 1000))
        due, expiry = self.now + max(delay, 0), self.now + delay + (convert._length(new.ttl) or math.inf)
        return Entry(new, item, self.now, delay, due, expiry, (due, next(self._places)))

    def add(self, name: str, entry: Entry) -> None:
        queue, group = self.queue(name), entry.item.group
        queue.last_id += 1
        entry.item.queue, entry.item.id = name, queue.last_id
        live = (it.item for it in reversed(self.entries) if it.status in ("waiting", "leased"))
        if group and not any(it.queue == name and it.group == group for it in live):
            queue.turns[group] = next(self._places)
        self.entries.append(entry)
        self._expire(entry)

    def state(self, entry: Entry) -> str:
        if entry.status != "waiting":
            return "dead" if entry.status == "moved" else entry.status
        return "delayed" if entry.due > self.now or entry.waits_for_signal or self._waits_for_jobs(entry) else "ready"

    def show(self, entry: Entry) -> pb.Item:
        item = pb.Item(state=convert.state(self.state(entry)), task=entry.item.headers.get("task"))  # type: ignore[arg-type]
        item.MergeFrom(entry.item)
        if entry.status == "waiting" and entry.due > self.now:
            item.time_left.FromMilliseconds(round((entry.due - self.now) * 1000))
        if entry.children:
            item.saved.children.CopyFrom(self.children(entry))
        if entry.parent:
            item.parent.queue, item.parent.id = entry.parent.item.queue, entry.parent.item.id
        return item

    def children(self, entry: Entry) -> pb.Children:
        statuses = ("live" if it.status in ("waiting", "leased") else it.status for it in entry.children)
        return pb.Children(**collections.Counter(statuses))

    def has_later_version(self, entry: Entry) -> bool:
        """Whether a live job was pushed later that could replace it."""
        old = entry.item
        live = [it.item for it in self.with_key(old.queue, old.key, old.key_scope) if it.status != "dead"]
        return old.replace and any(new.id > old.id and new.replace and new.topic in ("", old.topic) for new in live)

    def is_overtaken(self, entry: Entry) -> bool:
        """Whether it is a parent that gives way to a later version, if it fails, snoozes or rests."""
        return bool(entry.children) and not self.children(entry).live and self.has_later_version(entry)

    def waits_for_children(self, entry: Entry) -> bool:
        saved = entry.item.saved
        return bool(entry.children) and saved.HasField("wait") and self.children(entry).live > saved.wait

    def _waits_for_jobs(self, entry: Entry) -> bool:
        """For a failure handler, for its children, or for an earlier flow with its key and group."""
        item = entry.item
        if entry.awaits_handler or self._is_behind_key(entry):
            return True
        if item.lease or entry.parent or not (item.key and item.group):
            return self.waits_for_children(entry)
        policy = self.queues[item.queue].policy
        can_wait = policy.max_leased_per_group == 1 and (item.replace or not policy.key_window.seconds)
        return can_wait and any(
            it.children
            and it.status in ("waiting", "leased")
            and not it.waits_for_signal
            and share_key(it.item.key_scope, item.key_scope)
            for it in self.parents.get((item.queue, item.group, item.key), ())
        )

    def _is_behind_key(self, entry: Entry) -> bool:
        """Whether it is new, and waits for the first attempt of the handler of an earlier job with its task and key."""
        item = entry.item
        is_new = entry.status == "waiting" and entry.due <= self.now and not item.lease and not entry.parent
        return (
            is_new
            and item.priority <= 0
            and any(
                it.item.failure.task == item.headers.get("task")
                and (it.status == "leased" or (it.status == "waiting" and it.due <= self.now))
                and not (it.item.last_error or it.has_waited)
                for it in (self._handlers.get((item.queue, item.key), ()) if item.key else ())
            )
        )

    def advance(self, to: float, polled: Collection[str] = ()) -> None:
        """Moves the clock, while a worker waits at the queues in `polled`. Call it also after a change of settings."""
        passed, self.now = to - self.now, to
        self.use(polled)
        for entry in self.entries:
            # A worker judges a signal's age by Python's clock, which does not move.
            for signal in entry.item.saved.signals:
                signal.send_time.FromMilliseconds(signal.send_time.ToMilliseconds() - round(passed * 1000))
            if entry.deadline <= to and entry.item.saved.wait_for.state == pb.SignalWait.STATE_WAITING:
                entry.item.saved.wait_for.state = pb.SignalWait.STATE_TIMED_OUT
        for name, queue in list(self.queues.items()):
            policy, entries = queue.policy, self.of_queue(name)
            is_idle = 0 < policy.max_idle.seconds <= to - queue.used and all(it.status != "leased" for it in entries)
            for entry in entries:
                self._expire(entry)
                dead_for = to - max(entry.died, queue.keeps_dead_since) if entry.status == "dead" else 0
                if (
                    is_idle
                    or 0 < policy.max_age.seconds <= to - entry.pushed
                    or self._is_too_old(entry)
                    or 0 < policy.keep_dead.seconds <= dead_for
                ):
                    self.remove(entry)
            if is_idle:
                self._used_ids = max(self._used_ids, self.queues.pop(name).last_id)
        self.fire_handlers()

    def use(self, queues: Iterable[str]) -> None:
        for name in self.queues.keys() & queues:
            self.queues[name].used = self.now

    def waiting(self, queues: Collection[str]) -> list[Entry]:
        """The jobs that wait only for their turn, for a time, or for a signal."""
        served = {name for name, queue in self.queues.items() if name in queues and not queue.settings.paused}
        found = [each for each in self.entries if each.status == "waiting" and each.item.queue in served]
        return [each for each in found if not self._waits_for_jobs(each)]

    def allowed_at(self, entry: Entry) -> float:
        by_rate = self.queues[entry.item.queue].allows_at(self._rated_group(entry))
        return max(entry.due, by_rate, entry.deadline if entry.waits_for_signal else 0)

    def _rated_group(self, entry: Entry) -> str:
        return "" if entry.is_woken and self.queues[entry.item.queue].policy.exempt_wakes else entry.item.group

    def next_ready(self, queues: Collection[str]) -> Entry | None:
        """Among the next jobs of these queues, by priority and then by time."""
        self.use(queues)
        firsts = (entry for name in queues if (entry := self._next_of(name)))
        return min(firsts, key=lambda each: (-each.item.priority, each.place), default=None)

    def lease(self, entry: Entry, seconds: int = 0) -> pb.Item:
        queue = self.queues[entry.item.queue]
        if entry.spends_rate:
            queue.spend(self._rated_group(entry), self.now)
        queue.turns[entry.item.group] = next(self._places)
        self.last_lease += 1
        entry.status, entry.item.lease = "leased", self.last_lease
        entry.deliveries += 1
        entry.item.attempts += 1
        item = self.show(entry)
        if item.saved.wait_for.HasField("end_time"):
            item.saved.wait_for.end_time.FromMilliseconds(int((time.time() + entry.deadline - self.now) * 1000))
        item.max_attempts, item.time_left.seconds = (
            queue.max_attempts(entry.item),
            seconds or queue.settings.lease_duration.seconds,
        )
        return item

    def wait(self, entry: Entry) -> None:
        entry.item.attempts, entry.item.last_error, place = 0, "", entry.place
        self.make_ready(entry)
        self.parents.setdefault((entry.item.queue, entry.item.group, entry.item.key), set()).add(entry)
        # In a group, it returns to its position.
        entry.is_woken, entry.place = True, place if entry.item.group else entry.place
        self.advance(self.now)

    def ack(self, entry: Entry) -> None:
        entry.status, queue = "done", self.queues[entry.item.queue]
        queue.used = self.now
        if entry.item.key and not queue.policy.key_window.seconds:
            queue.keep(entry.item, self.now + queue.policy.keep_keys.seconds)
        if entry.item.key_scope:
            self._supersede(entry.item, queue.policy.dead_queue)

    def _supersede(self, done: pb.Item, letters: str) -> None:
        for queue, status in (done.queue, "dead"), (letters, "waiting"):
            for newest in [it for it in self.with_key(queue, done.key, done.key_scope) if it.status == status][-1:]:
                origin = newest.item if status == "dead" else newest.item.source
                is_earlier = origin.queue == done.queue and origin.id < done.id
                newest.is_superseded |= is_earlier and newest.item.key_scope == done.key_scope

    def release(self, entry: Entry, request: pb.ReleaseRequest) -> None:
        item, queue = entry.item, self.queues[entry.item.queue]
        policy, queue.used = queue.policy, self.now
        item.attempts -= request.untried
        if request.untried and request.not_begun and not request.snooze:
            if entry.spends_rate:
                queue.refund(self._rated_group(entry))
        else:
            entry.is_woken = False
        item.last_error = request.error.encode()[:1000].decode(errors="ignore") or item.last_error
        entry.status = "waiting"
        dies = request.dead or (not request.untried and 0 < queue.max_attempts(item) <= item.attempts)
        stays = (request.untried and not request.snooze) or (
            dies and item.headers.get("task") in queue.settings.on_failure
        )
        is_replaced = (entry.is_outdated and not entry.children) or (not stays and self.is_overtaken(entry))
        if is_replaced or self._is_too_old(entry):
            self.remove(entry, is_replaced=is_replaced)
        elif dies:
            self.kill(entry, "failed")
            self._move_dead(entry, policy.dead_queue)
        else:
            # Jitter adds nothing, so that a test always goes the same way.
            first, longest = policy.retry_delay.seconds, policy.max_retry_delay.seconds
            usual = max(min(first << min(max(item.attempts - 1, 0), 20), longest), first)
            delay = convert._length(request.delay) if request.HasField("delay") or request.untried else usual
            entry.status, entry.due = "waiting", self.now + delay
            is_offered = request.untried and not request.snooze and not request.not_begun
            entry.has_place = not (item.group and entry.has_waited and is_offered and delay)
            gives_way = request.snooze or not request.untried or (request.not_begun and delay and queue.has_burst)
            if not entry.has_place or (not item.group and gives_way):
                entry.place = (entry.due, next(self._places))
            self._expire(entry, entry.due)

    def make_ready(self, entry: Entry) -> None:
        """At the end of its queue or group."""
        entry.status, entry.deliveries, entry.is_outdated, entry.is_superseded = "waiting", 0, False, False
        entry.due, entry.place = self.now, (self.now, next(self._places))

    def kill(self, entry: Entry, cause: str) -> None:
        entry.status, entry.cause, entry.first_cause, entry.died = "dead", cause, cause, self.now
        entry.failure = None if entry.item.HasField("failure") else self.failure_of(entry)

    def failure_of(self, entry: Entry) -> pb.Failure:
        item = entry.item
        same = {name: getattr(item, name) for name in ("queue", "id", "key", "attempts")}
        cause: Any = CAUSES.index(entry.cause)
        return pb.Failure(task=item.headers.get("task"), cause=cause, error=item.last_error, **same)

    def fire_handlers(self) -> None:
        """Also for earlier deaths: in production the workers have declared long ago, but a test runs them last."""
        for entry in [each for each in self.entries if each.failure and each.status in ("dead", "moved")]:
            failure, queue = entry.failure, self.queues.get(entry.item.queue)
            if failure and queue and failure.task in queue.settings.on_failure:
                headers = {**entry.item.headers, "task": failure.task + ON_FAILURE}
                handler, entry.failure = self.new_entry(pb.NewItem(body=entry.item.body, headers=headers), ""), None
                handler.item.failure.CopyFrom(failure)
                self.add(failure.queue, handler)
                entry.handlers.append(handler)
                handler.handles = entry
                self._handlers.setdefault((failure.queue, failure.key), []).append(handler)

    def remove(self, entry: Entry, *, is_replaced: bool = False) -> None:
        entry.status = "skipped" if is_replaced else "removed"
        self.entries.remove(entry)

    def _next_of(self, name: str) -> Entry | None:
        if not (waiting := self.waiting([name])):
            return None
        queue = self.queues[name]
        leases = collections.Counter(each.item.group for each in self.of_queue(name) if each.status == "leased")
        if 0 < queue.policy.max_leased <= leases.total():
            return None
        most = queue.policy.max_leased_per_group
        closed = {group for group, count in leases.items() if 0 < most <= count}
        # In a group that runs in order, a job that waits for its retry holds up the others.
        retries = [each for each in waiting if each.deliveries and each.has_place and each.due > self.now]
        retries += filter(self._is_behind_key, self.of_queue(name))
        closed |= {each.item.group for each in retries if most == 1}
        return min(
            (each for each in waiting if self.allowed_at(each) <= self.now and each.item.group not in closed - {""}),
            key=lambda it: (-it.item.priority, leases[it.item.group], queue.turns[it.item.group], it.place),
            default=None,
        )

    def _is_too_old(self, entry: Entry) -> bool:
        return entry.status != "leased" and 0 < convert._length(entry.new.max_age) <= self.now - entry.pushed

    def _expire(self, entry: Entry, due: float = 0) -> None:
        """`due` is the end of a release's delay. A job that would expire before that is dead at once."""
        if entry.status == "waiting" and entry.expiry <= max(self.now, due):
            last = entry.item.last_error
            entry.item.last_error = f"expired; last error: {last}" if last else "expired"
            self.kill(entry, "expired")
            entry.died = max(min(entry.expiry, self.now), entry.pushed)

    def _move_dead(self, entry: Entry, target: str) -> None:
        if target not in self.queues or entry.parent or entry.children:
            return
        if self.queues[target].exceeds([each.size for each in self.of_queue(target)], 1, entry.size):
            return
        letter = dataclasses.replace(entry, item=copy.deepcopy(entry.item), expiry=math.inf, failure=None)
        item, entry.status = letter.item, "moved"
        if not item.HasField("source"):
            item.source.queue, item.source.id = item.queue, item.id
        item.source.attempts += item.attempts
        item.attempts = 0
        item.ClearField("expire_time")
        self.make_ready(letter)
        self.add(target, letter)
