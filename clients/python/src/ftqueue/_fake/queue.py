"""A queue, and the limits that follow from its settings."""

import dataclasses
import math

from .._plain import pb
from .settings import Settings


def share_key(first: str, second: str) -> bool:
    """Whether equal keys with these scopes are one key."""
    return not first or not second or first == second


@dataclasses.dataclass
class _Pace:
    """The deliveries that count against one rate.

    Without a burst, they are spread evenly over whole seconds: there have been `count` since `start`. A burst has as many slots,
    which share the rate. `held` tells until when each is held, and whether it serves one delivery more in a period than others.
    """

    rate: pb.Rate
    start: float = -math.inf
    count: int = 0
    held: list[tuple[float, bool]] = dataclasses.field(default_factory=list)

    @property
    def has_burst(self) -> bool:
        return self.rate.burst > math.ceil(self.rate.count / self.rate.period.seconds)

    def _slot(self, is_short: bool, now: float) -> tuple[float, bool]:
        return now + self.rate.period.seconds / (self.rate.count // self.rate.burst + is_short), is_short

    def next(self) -> float:
        if not self.has_burst:
            return self.start + self.count * self.rate.period.seconds // self.rate.count
        return sorted(self.held)[-self.rate.burst][0] if len(self.held) >= self.rate.burst else -math.inf

    def spend(self, now: float) -> None:
        if self.has_burst:
            self.held = [slot for slot in self.held if slot[0] > now]
            self.held.append(self._slot(sum(short for _, short in self.held) < self.rate.count % self.rate.burst, now))
        # Unused time is not saved up.
        elif now >= self.start + math.ceil(self.count * self.rate.period.seconds / self.rate.count):
            self.start, self.count = now, 0
        self.count += 1

    def refund(self) -> None:
        if self.count and self.has_burst:
            del self.held[-1:]
        self.count = max(self.count - 1, 0)

    def under(self, rate: pb.Rate, now: float) -> "_Pace":
        """A spent burst outlasts a change of the rate, but no slot is held longer than a new one would be."""
        if rate == self.rate:
            return self
        new = _Pace(rate, held=[slot for slot in self.held if slot[0] > now])
        if new.has_burst:
            last = {short: (until, short) for until, short in sorted(new.held)}
            new.held = [min(last[short], new._slot(short, now)) for _, short in new.held]
        return new


class Queue:
    """Times are those of `Store.now`."""

    def __init__(self, name: str, now: float, last_id: int) -> None:
        self._settings = Settings(name)
        self.settings = self._settings.in_force()
        self.policy = self.settings.policy
        self.last_id = last_id
        # When a worker last used it, and when `keep_dead` was turned on.
        self.used = self.keeps_dead_since = now
        # By key and scope: until when it stays taken, whether its job had `replace`, and that job's id in a window.
        self._kept: dict[str, dict[str, tuple[float, bool, int]]] = {}
        # When each group was last served, or else created. The lowest one is next. Jobs without a group have the oldest.
        self.turns = {"": -1}
        # Whether each pattern is lossy.
        self.subscriptions: dict[str, bool] = {}
        self.schedules: dict[str, pb.Schedule] = {}
        # By group. That of the whole queue has no name.
        self._paces: dict[str, _Pace] = {}

    def change(self, request: pb.SetQueueRequest, now: float) -> None:
        self.used = now
        if not self.policy.keep_dead.seconds:
            self.keeps_dead_since = now
        self._settings.change(request)
        self.settings = self._settings.in_force()
        self.policy = self.settings.policy
        rates = {name: self._rates(name).get(name) for name in self._paces}
        self._paces = {name: self._paces[name].under(rate, now) for name, rate in rates.items() if rate}

    def max_attempts(self, item: pb.Item) -> int:
        own = 0 if item.topic else self.settings.task_attempts.get(item.headers.get("task", ""), 0)
        most = self.settings.max_attempts
        return own if own and (self.settings.default_attempts or not most or own < most) else most

    def keep(self, item: pb.Item, until: float) -> None:
        holder = item.id if self.policy.key_window.seconds else 0
        self._kept.setdefault(item.key, {})[item.key_scope] = (until, item.replace, holder)

    def free(self, key: str, scope: str) -> None:
        self._kept[key] = {its: kept for its, kept in self._kept.get(key, {}).items() if not share_key(its, scope)}

    def kept(self, key: str, scope: str) -> tuple[float, int]:
        """Until when the key is kept, and the id of the job that has opened its window."""
        found = [(it[0], it[2]) for its, it in self._kept.get(key, {}).items() if share_key(its, scope)]
        return max(found, default=(-math.inf, 0))

    def is_kept(self, item: pb.Item, now: float) -> bool:
        """Whether a job that is gone, or a window, skips this one."""
        return any(
            share_key(scope, item.key_scope) and until > now and not (replace and item.replace)
            for scope, (until, replace, _) in self._kept.get(item.key, {}).items()
        )

    @property
    def has_burst(self) -> bool:
        return any(_Pace(rate).has_burst for rate in self._rates("").values())

    def allows_at(self, group: str) -> float:
        """From when the rates allow a delivery of this group."""
        times = (self._paces[name].next() for name in self._rates(group) if name in self._paces)
        return max(times, default=-math.inf)

    def spend(self, group: str, now: float) -> None:
        for name, rate in self._rates(group).items():
            self._paces.setdefault(name, _Pace(rate)).spend(now)

    def refund(self, group: str) -> None:
        for name in self._rates(group).keys() & self._paces.keys():
            self._paces[name].refund()

    def exceeds(self, sizes: list[int], more: int, more_bytes: int) -> bool:
        """Whether jobs of these sizes would grow, and end above a limit."""
        return (more > 0 and 0 < self.policy.max_items < len(sizes) + more) or (
            more_bytes > 0 and 0 < self.policy.max_bytes < sum(sizes) + more_bytes
        )

    def _rates(self, group: str) -> dict[str, pb.Rate]:
        policy, rates = self.policy, {}
        if policy.max_per_hour:
            count, period = policy.rate.count or policy.max_per_hour, policy.rate.period.seconds or 3600
            rates[""] = pb.Rate(count=count, period={"seconds": period}, burst=policy.rate.burst)
        if group and policy.rate_per_group.count:
            rates[group] = policy.rate_per_group
        return rates
