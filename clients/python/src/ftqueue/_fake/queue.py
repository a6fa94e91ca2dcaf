"""A queue's settings, and the limits that follow from them."""

import dataclasses
import math

from .._plain import pb
from ..errors import Full
from . import checks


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


class Queue:
    """Times are those of `Store.now`."""

    def __init__(self, name: str, now: float, last_id: int) -> None:
        policy = pb.Policy(max_leased_per_group=1, retry_delay={"seconds": 1}, max_retry_delay={"seconds": 600})
        # A response has each field, except for rates that are off.
        for field in policy.DESCRIPTOR.fields:
            if not field.message_type:
                setattr(policy, field.name, getattr(policy, field.name))
            elif field.message_type.name == "Duration":
                getattr(policy, field.name).SetInParent()
        self.settings = pb.Queue(name=name, max_attempts=20, lease_duration={"seconds": 60}, policy=policy)
        self.policy = self.settings.policy
        self._hide_unset()
        self.last_id = last_id
        # When a worker last used it, and when `keep_dead` was turned on.
        self.used = self.keeps_dead_since = now
        # Until when keys stay taken.
        self.kept: dict[str, float] = {}
        # When each group was last served, or else created. The lowest one is next. Jobs without a group have the oldest.
        self.turns = {"": -1}
        # Whether each pattern is lossy.
        self.subscriptions: dict[str, bool] = {}
        self.schedules: dict[str, pb.Schedule] = {}
        # By group. That of the whole queue has no name.
        self._paces: dict[str, _Pace] = {}

    def change(self, request: pb.SetQueueRequest, now: float) -> None:
        texts = {**self.settings.annotations, **request.annotations}
        texts = {key: text for key, text in texts.items() if key not in request.remove_annotations}
        if len(texts) > 200 or sum(len(f"{key}{text}".encode()) for key, text in texts.items()) > 64 << 10:
            message = "a queue can have 200 annotations, with 64 KiB"
            raise Full(message, code="RESOURCE_EXHAUSTED", reason="ANNOTATIONS_FULL", outcome="executed")
        handled = {
            name for name in (*self.settings.on_failure, *request.on_failure) if request.on_failure.get(name, True)
        }
        checks.require(len(handled) <= 200, "on_failure", "can have 200 tasks")
        self.settings.on_failure[:] = sorted(handled)
        self.settings.annotations.clear()
        self.settings.annotations.update(texts)

        policy, before, self.used = self.policy, self._rates("group"), now
        if not policy.keep_dead.seconds:
            self.keeps_dead_since = now
        if request.policy.HasField("max_per_hour"):
            policy.ClearField("rate")
        for given, target in ((request, self.settings), (request.policy, policy)):
            for field, value in given.ListFields():
                if hasattr(value, "nanos"):
                    getattr(target, field.name).FromSeconds(value.seconds + bool(value.nanos))
                elif isinstance(value, pb.Rate):
                    getattr(target, field.name).CopyFrom(value)
                elif given is not request or field.name in ("paused", "max_attempts"):
                    setattr(target, field.name, value)
        if policy.HasField("rate"):
            policy.max_per_hour = checks.per_hour(policy.rate)
        if not policy.rate.count or policy.rate.period.seconds == 3600:
            policy.ClearField("rate")
        if not policy.rate_per_group.count:
            policy.ClearField("rate_per_group")
        self._hide_unset()
        after = self._rates("group")
        self._paces = {
            name: pace
            for name, pace in self._paces.items()
            if before.get(name and "group") == after.get(name and "group")
        }

    def allows_at(self, group: str) -> float:
        """From when the rates allow a delivery of this group."""
        times = (self._paces[name].next(rate) for name, rate in self._rates(group).items() if name in self._paces)
        return max(times, default=-math.inf)

    def spend(self, group: str, now: float) -> None:
        for name, rate in self._rates(group).items():
            self._paces.setdefault(name, _Pace()).spend(rate, now)

    def refund(self, group: str) -> None:
        for name in self._rates(group).keys() & self._paces.keys():
            self._paces[name].count = max(self._paces[name].count - 1, 0)

    def exceeds(self, sizes: list[int], more: int, more_bytes: int) -> bool:
        """Whether jobs of these sizes would grow, and end above a limit."""
        return (more > 0 and 0 < self.policy.max_items < len(sizes) + more) or (
            more_bytes > 0 and 0 < self.policy.max_bytes < sum(sizes) + more_bytes
        )

    def _hide_unset(self) -> None:
        for name in ("exempt_wakes", "private_results"):
            if not getattr(self.policy, name):
                self.policy.ClearField(name)

    def _rates(self, group: str) -> dict[str, pb.Rate]:
        policy, rates = self.policy, {}
        if policy.max_per_hour:
            count, period = policy.rate.count or policy.max_per_hour, policy.rate.period.seconds or 3600
            rates[""] = pb.Rate(count=count, period={"seconds": period})
        if group and policy.rate_per_group.count:
            rates[group] = pb.Rate(count=policy.rate_per_group.count, period=policy.rate_per_group.period)
        return rates
