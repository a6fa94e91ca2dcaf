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
    """Spreads deliveries evenly over whole seconds. It has counted `count` of them since `start`."""

    start: float = -math.inf
    count: int = 0

    def next(self, rate: pb.Rate) -> float:
        return self.start + self.count * rate.period.seconds // rate.count

    def spend(self, rate: pb.Rate, now: float) -> None:
        # Unused time is not saved up.
        if now >= self.start + math.ceil(self.count * rate.period.seconds / rate.count):
            self.start, self.count = now, 0
        self.count += 1

    def refund(self) -> None:
        self.count = max(self.count - 1, 0)


class _Burst:
    """Has as many slots as the burst, which share the count. One that serves n deliveries in a period is held for an n-th of it."""

    def __init__(self) -> None:
        # Until when each is held, and whether it serves one delivery more than the others.
        self._held: list[tuple[float, bool]] = []

    def next(self, rate: pb.Rate) -> float:
        return min(self._held)[0] if len(self._held) >= rate.burst else -math.inf

    def spend(self, rate: pb.Rate, now: float) -> None:
        self._held = [slot for slot in self._held if slot[0] > now]
        each, more = divmod(rate.count, rate.burst)
        is_short = sum(short for _, short in self._held) < more
        self._held.append((now + rate.period.seconds / (each + is_short), is_short))

    def refund(self) -> None:
        del self._held[-1:]


class Queue:
    """Times are those of `Store.now`."""

    def __init__(self, name: str, now: float, last_id: int) -> None:
        self._settings = Settings(name)
        self.settings = self._settings.in_force()
        self.policy = self.settings.policy
        self.last_id = last_id
        # When a worker last used it, and when `keep_dead` was turned on.
        self.used = self.keeps_dead_since = now
        # By key and scope: until when it stays taken, and whether its job had `replace`.
        self._kept: dict[str, dict[str, tuple[float, bool]]] = {}
        # When each group was last served, or else created. The lowest one is next. Jobs without a group have the oldest.
        self.turns = {"": -1}
        # Whether each pattern is lossy.
        self.subscriptions: dict[str, bool] = {}
        self.schedules: dict[str, pb.Schedule] = {}
        # By group. That of the whole queue has no name.
        self._paces: dict[str, _Pace | _Burst] = {}

    def change(self, request: pb.SetQueueRequest, now: float) -> None:
        before, self.used = self._rates("group"), now
        if not self.policy.keep_dead.seconds:
            self.keeps_dead_since = now
        self._settings.change(request)
        self.settings = self._settings.in_force()
        self.policy = self.settings.policy
        after = self._rates("group")
        self._paces = {
            name: pace
            for name, pace in self._paces.items()
            if before.get(name and "group") == after.get(name and "group")
        }

    def max_attempts(self, item: pb.Item) -> int:
        own = 0 if item.topic else self.settings.task_attempts.get(item.headers.get("task", ""), 0)
        most = self.settings.max_attempts
        return own if own and (self.settings.default_attempts or not most or own < most) else most

    def keep(self, item: pb.Item, until: float) -> None:
        self._kept.setdefault(item.key, {})[item.key_scope] = (until, item.replace)

    def is_kept(self, item: pb.Item, now: float) -> bool:
        """Whether a job that is gone, or a window, skips this one."""
        return any(
            share_key(scope, item.key_scope) and until > now and not (replace and item.replace)
            for scope, (until, replace) in self._kept.get(item.key, {}).items()
        )

    def allows_at(self, group: str) -> float:
        """From when the rates allow a delivery of this group."""
        times = (self._paces[name].next(rate) for name, rate in self._rates(group).items() if name in self._paces)
        return max(times, default=-math.inf)

    def spend(self, group: str, now: float) -> None:
        for name, rate in self._rates(group).items():
            self._paces.setdefault(name, _Burst() if rate.burst * rate.period.seconds > rate.count else _Pace()).spend(
                rate, now
            )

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
