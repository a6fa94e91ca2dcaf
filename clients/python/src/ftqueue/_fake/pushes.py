"""Stores new jobs, all or none: their keys, their topics and the limits of their queues."""

import copy
import dataclasses
from collections.abc import Collection, Sequence

from .._plain import pb
from .._tasks.events import matches
from ..errors import Full
from . import checks
from .queue import share_key
from .store import Entry, Store


@dataclasses.dataclass(eq=False)
class _Plan:
    """What becomes of one job in one queue."""

    queue: str
    entry: Entry
    is_lossy: bool = False
    is_stored: bool = True
    replaced: list[Entry] = dataclasses.field(default_factory=list)


class Pushes:
    def __init__(self, store: Store) -> None:
        self._store = store
        # Each event, with the queues that have got it.
        self.events: dict[Entry, set[str]] = {}

    def push(
        self, batches: Sequence[pb.Batch], *, acks: Collection[Entry] = (), parent: Entry | None = None
    ) -> dict[str, object]:
        """Returns the fields of a `CommitResponse`. `parent` gets the siblings; without acks, all jobs."""
        checks.batches(batches)
        plans, events = [], []
        for batch in sorted(batches, key=lambda batch: bool(batch.topic)):
            for new in batch.items:
                entry = self._store.new_entry(new, batch.topic)
                if batch.topic:
                    events.append(entry)
                    plans += self._copies(entry)
                else:
                    entry.parent = parent if batch.siblings or not acks else None
                    plans.append(_Plan(batch.queue, entry))
        dropped = self._carry_out(plans, acks)
        self.events |= {event: {plan.queue for plan in self._copies(event)} for event in events}
        ids = [plan.entry.item.id for plan in plans if not plan.entry.item.topic]
        stored = sum(plan.is_stored for plan in plans if plan.entry.item.topic)
        return {"ids": ids, "skipped": ids.count(0), "stored": stored, "dropped": dropped}

    def subscribe(self, subscription: pb.Subscription) -> bool:
        """Returns whether it is new."""
        checks.subscription(subscription)
        patterns = self._store.queue(subscription.queue).subscriptions
        is_new, patterns[subscription.pattern] = subscription.pattern not in patterns, subscription.lossy
        # In production the workers have subscribed long ago, but a test publishes first and runs them afterwards.
        for event, queues in self.events.items():
            plans = [plan for plan in self._copies(event) if plan.queue not in queues]
            self._carry_out(plans, ())
            queues.update(plan.queue for plan in plans)
        return is_new

    def _copies(self, event: Entry) -> list[_Plan]:
        plans = []
        for name, queue in self._store.queues.items():
            if lossy := [lossy for pattern, lossy in queue.subscriptions.items() if matches(pattern, event.item.topic)]:
                plans.append(_Plan(name, copy.deepcopy(event), is_lossy=all(lossy)))
        return plans

    def _carry_out(self, plans: list[_Plan], acks: Collection[Entry]) -> int:
        """Returns how many jobs lossy subscriptions have lost."""
        dropped = 0
        for name in dict.fromkeys(plan.queue for plan in plans):
            own = [plan for plan in plans if plan.queue == name]
            for at, plan in enumerate(own):
                if plan.entry.item.key:
                    self._ask_key(plan, own[:at], acks)
                if plan.is_lossy and plan.is_stored and self._overflows(own[: at + 1], acks):
                    plan.is_stored, dropped = False, dropped + 1
            if self._overflows(own, acks):
                message = f"queue {name!r} is at its max_items or max_bytes"
                policy = self._store.queues[name].policy
                limits = {"limit": policy.max_items, "limit_bytes": policy.max_bytes}
                raise Full(
                    message,
                    code="RESOURCE_EXHAUSTED",
                    reason="QUEUE_AT_LIMIT",
                    outcome="executed",
                    metadata={"queue": name} | {key: str(most) for key, most in limits.items() if most},
                )
        for entry in acks:
            self._store.ack(entry)
        for plan in plans:
            self._add(plan)
        return dropped

    def _ask_key(self, plan: _Plan, before: list[_Plan], acks: Collection[Entry]) -> None:
        item, queue = plan.entry.item, self._store.queues.get(plan.queue)
        earlier = [it for it in before if it.is_stored and it.entry.item.key == item.key]
        earlier = [it for it in earlier if share_key(it.entry.item.key_scope, item.key_scope)]
        same = [it for it in self._store.with_key(plan.queue, item.key, item.key_scope) if it.status != "dead"]
        # A job that has saved holds its key as a running one does.
        waiting = [it for it in same if it.status == "waiting" and not it.has_begun_flow]
        own = [it for it in same if it in acks and _replaces(item, it.item) and it.item.key_scope == item.key_scope]
        is_stale = own and all(it.is_outdated or self._store.has_later_version(it) for it in own)
        if is_stale and item.replace and not item.topic:
            plan.is_stored = False
        elif item.replace and any(it.item.replace for it in [*waiting, *(it.entry for it in earlier)]):
            plan.replaced = [it for it in waiting if _replaces(item, it.item)]
            for other in earlier:
                other.is_stored = not _replaces(item, other.entry.item)
        elif len(acks) == 1 and not plan.entry.parent and any(it in acks for it in same):
            # A job does not hold its key against its own follow-up.
            plan.is_stored = not (earlier or waiting or any(it.waits_for_signal and not item.replace for it in same))
        elif earlier or (queue and queue.is_kept(item, self._store.now)):
            plan.is_stored = False
        elif queue and not queue.policy.key_window.seconds:
            waiting += [it for it in same if it.waits_for_signal and not item.replace]
            holders = [it for it in same if not (item.replace and it.item.replace)]
            plan.is_stored = not (holders if queue.policy.keep_keys.seconds else waiting)

    def _overflows(self, plans: list[_Plan], acks: Collection[Entry]) -> bool:
        """All plans are for one queue."""
        name = plans[0].queue
        if not (queue := self._store.queues.get(name)) or not (queue.policy.max_items or queue.policy.max_bytes):
            return False
        parent = plans[0].entry.parent
        is_stuck = parent and parent.item.queue == name and not self._store.children(parent).live
        if is_stuck and not acks and len(plans) == 1:
            return False
        come = [plan.entry.size for plan in plans if plan.is_stored]
        leaving = {it for plan in plans if plan.is_stored for it in plan.replaced}
        go = [it.size for it in leaving.union(acks) if it.item.queue == name]
        # Dead jobs hold up no follow-up and no child.
        is_of_job = (acks or plans[0].entry.parent) and not plans[0].is_lossy
        sizes = [it.size for it in self._store.of_queue(name) if not (is_of_job and it.status == "dead")]
        return queue.exceeds(sizes, len(come) - len(go), sum(come) - sum(go))

    def _add(self, plan: _Plan) -> None:
        store, entry, item = self._store, plan.entry, plan.entry.item
        if entry.parent:
            item.child = True
            entry.parent.children.append(entry)
        if not plan.is_stored:
            entry.status = "skipped"
            return
        for old in plan.replaced:
            if old.is_stored:
                store.remove(old, is_replaced=True)
        if item.replace:
            self._outdate(plan.queue, item)
        store.add(plan.queue, entry)
        if item.key and (window := (queue := store.queues[plan.queue]).policy.key_window.seconds):
            queue.keep(item, store.now + window)

    def _outdate(self, name: str, item: pb.Item) -> None:
        """No older job can run again after this one: neither one that runs now, nor a dead one."""
        store = self._store
        for old in [it for it in store.with_key(name, item.key, item.key_scope) if _replaces(item, it.item)]:
            old.is_outdated |= old.status == "leased" and not old.children
            if (old.status == "dead" or old.waits_for_signal) and not store.children(old).live:
                store.remove(old, is_replaced=old.status != "dead")
        target = store.queue(name).policy.dead_queue
        for letter in store.with_key(target, item.key, item.key_scope) if target else ():
            if letter.item.source.queue == name and letter.status != "leased" and _replaces(item, letter.item):
                store.remove(letter)


def _replaces(new: pb.Item, old: pb.Item) -> bool:
    return old.replace and new.topic in ("", old.topic)
