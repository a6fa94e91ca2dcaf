"""The jobs of a fake cluster. It has only the rules that decide whether a job runs, and in which order."""

import collections
import dataclasses
import itertools
import math
import time
from collections.abc import Collection

from .._plain import convert, pb
from .._tasks.outcome import GiveBack


def unsupported(what: str) -> NotImplementedError:
    return NotImplementedError(f"the fake cluster cannot {what}: use a real one, such as the fixture ftqueue_cluster")


@dataclasses.dataclass(eq=False)
class Entry:
    """A job. `item` is what a replica would answer, except for its state. Times are those of `Store.now`."""

    new: pb.NewItem
    item: pb.Item
    pushed: float
    delay: float
    due: float
    place: tuple[float, int]
    status: str = "waiting"
    deliveries: int = 0
    is_outdated: bool = False
    parent: "Entry | None" = None
    children: "list[Entry]" = dataclasses.field(default_factory=list)
    results: list[bytes] = dataclasses.field(default_factory=list)
    allows_siblings: bool = False


class Store:
    """Its clock `now` counts seconds and moves only when told to, so a slow machine changes no test."""

    def __init__(self) -> None:
        self.now = 0.0
        self.entries: list[Entry] = []
        self.queues: dict[str, pb.Queue] = {}
        self._ids: collections.Counter[str] = collections.Counter()
        self._places = itertools.count()
        # Until when keys stay taken, by queue and key.
        self._kept: dict[tuple[str, str], float] = {}

    def queue(self, name: str) -> pb.Queue:
        policy = pb.Policy(max_leased_per_group=1, retry_delay={"seconds": 1}, max_retry_delay={"seconds": 600})
        new = pb.Queue(name=name, max_attempts=20, lease_duration={"seconds": 60}, policy=policy)
        return self.queues.setdefault(name, new)

    def of_queue(self, queue: str) -> list[Entry]:
        return [entry for entry in self.entries if entry.item.queue == queue and entry.status != "done"]

    def new_entry(self, new: pb.NewItem, topic: str) -> Entry:
        item = pb.Item(body=new.body, headers=new.headers, group=new.group, key=new.key, priority=new.priority)
        item.topic, now = topic, time.time()
        delay = new.due_time.ToNanoseconds() / 1e9 - now if new.HasField("due_time") else convert._length(new.delay)
        item.push_time.FromMilliseconds(round(now * 1000))
        if delay:
            item.due_time.FromMilliseconds(round((now + delay) * 1000))
        if new.HasField("ttl"):
            item.expire_time.FromMilliseconds(round((now + delay + convert._length(new.ttl)) * 1000))
        due = self.now + max(delay, 0)
        return Entry(new, item, self.now, delay, due, (due, next(self._places)))

    def add(self, queue: str, entry: Entry) -> int:
        """Returns its id, or 0 if its key is taken."""
        policy = self.queue(queue).policy
        if entry.new.key and not self._take_key(queue, entry.new, entry.item.topic):
            entry.status = "skipped"
            return 0
        if policy.max_items or policy.max_bytes:
            sizes = [len(each.new.body) for each in [*self.of_queue(queue), entry]]
            if 0 < policy.max_items < len(sizes) or 0 < policy.max_bytes < sum(sizes):
                raise unsupported(f"refuse a job because queue {queue!r} is full")
        self._ids[queue] += 1
        entry.item.queue, entry.item.id = queue, self._ids[queue]
        self.entries.append(entry)
        return entry.item.id

    def state(self, entry: Entry) -> str:
        expiry = entry.pushed + entry.delay + (convert._length(entry.new.ttl) or math.inf)
        if entry.status == "waiting" and expiry <= self.now:
            entry.status, last = "dead", entry.item.last_error
            entry.item.last_error = f"expired; last error: {last}" if last else "expired"
        if entry.status != "waiting":
            return entry.status
        return "delayed" if entry.due > self.now or self._waits_for_children(entry) else "ready"

    def children(self, entry: Entry) -> pb.Children:
        states = map(self.state, entry.children)
        return pb.Children(
            **collections.Counter("live" if it in ("ready", "leased", "delayed") else it for it in states)
        )

    def wait(self, entry: Entry, live: int) -> None:
        entry.status, entry.item.saved.wait, entry.item.attempts = "waiting", live, 0
        entry.due, entry.place, entry.deliveries = self.now, (self.now, next(self._places)), 0

    def _waits_for_children(self, entry: Entry) -> bool:
        saved = entry.item.saved
        return bool(entry.children) and saved.HasField("wait") and self.children(entry).live > saved.wait

    def waiting(self, queues: Collection[str]) -> list[Entry]:
        found = [each for each in self.entries if each.status == "waiting" and each.item.queue in queues]
        found = [each for each in found if not self._waits_for_children(each)]
        return [each for each in found if self.state(each) != "dead" and not self.queues[each.item.queue].paused]

    def next_ready(self, queues: Collection[str]) -> Entry | None:
        waiting = self.waiting(queues)
        blocked = {
            (each.item.queue, each.item.group)
            for each in waiting
            if each.item.group and each.deliveries and each.due > self.now
            if self.queues[each.item.queue].policy.max_leased_per_group == 1
        }
        ready = [each for each in waiting if each.due <= self.now and (each.item.queue, each.item.group) not in blocked]
        return min(ready, key=lambda each: (-each.item.priority, each.place), default=None)

    def lease(self, entry: Entry) -> None:
        queue = self.queues[entry.item.queue]
        if 0 < convert._length(queue.policy.max_age) <= self.now - entry.pushed:
            raise unsupported(f"remove a job by the max_age of queue {queue.name!r}")
        entry.status = "leased"
        entry.deliveries += 1
        entry.item.attempts += 1
        entry.item.lease, entry.item.max_attempts = next(self._places), queue.max_attempts

    def ack(self, entry: Entry) -> None:
        entry.status, policy = "done", self.queues[entry.item.queue].policy
        if not convert._length(policy.key_window):
            self._kept[entry.item.queue, entry.item.key] = self.now + convert._length(policy.keep_keys)

    def release(self, entry: Entry, back: GiveBack) -> None:
        item, policy = entry.item, self.queues[entry.item.queue].policy
        item.attempts -= back.untried
        item.last_error = back.error.encode(errors="backslashreplace")[:1000].decode(errors="ignore")
        entry.status = "dead" if back.dead or 0 < item.max_attempts <= item.attempts else "waiting"
        usual = min(policy.retry_delay.seconds * 2 ** max(item.attempts - 1, 0), policy.max_retry_delay.seconds)
        entry.due = self.now + (usual if back.delay is None else back.delay)
        if not item.group:
            entry.place = (entry.due, next(self._places))
        if entry.is_outdated and not entry.children:
            entry.status = "removed" if entry.parent else "done"
            self.entries.remove(entry)

    def _take_key(self, queue: str, new: pb.NewItem, topic: str) -> bool:
        policy = self.queues[queue].policy
        window = convert._length(policy.key_window)
        holding = ("ready", "delayed", "leased") if convert._length(policy.keep_keys) else ("ready", "delayed")
        holders = [each for each in self.of_queue(queue) if each.item.key == new.key and self.state(each) in holding]
        # A parent holds its key as a running job does.
        holders = [each for each in holders if "leased" in holding or not each.children]
        last = holders[-1] if holders and not holders[-1].children else None
        replaces = last and new.replace and last.new.replace and last.status == "waiting"
        if not replaces and (self._kept.get((queue, new.key), 0) > self.now or (holders and not window)):
            return False
        for old in self.of_queue(queue) if new.replace else ():
            if old.new.replace and old.item.key == new.key and topic in ("", old.item.topic) and not old.children:
                old.is_outdated = True
                if old.status == "waiting":
                    old.status = "removed"
                    self.entries.remove(old)
        self._kept[queue, new.key] = self.now + window
        return True
