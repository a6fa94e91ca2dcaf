"""The queues, schedules and subscriptions that an app declares."""

import dataclasses
import hashlib
import logging
from collections.abc import Callable, Iterable
from functools import partial

from .._plain import convert, queues, topics
from .._plain.session import Session
from .._plain.steps import Steps
from ..errors import NotFound
from ..values import NewItem, QueueSettings
from . import events, limits
from .cron import check_cron
from .missing import Declaration

log = logging.getLogger("ftqueue")

# Marks the item of a declared schedule, so that pruning spares those that an operator has set.
_MARK = "declared-in-code"


class Declared:
    """The declarations of the app with the name `app`, which can be empty. `settings` has those of its queues."""

    def __init__(self, app: str) -> None:
        self.app = app
        self.settings: dict[str, QueueSettings] = {}
        # Whether workers serve a queue, where the app says so.
        self.works: dict[str, bool] = {}
        self._schedules: dict[tuple[str, str], tuple[str, str, NewItem]] = {}
        # Whether each is lossy, by queue and pattern.
        self._subscriptions: dict[tuple[str, str], bool] = {}

    def add_queue(self, name: str, settings: QueueSettings) -> None:
        # Validate now, so that the traceback of a mistake points at the declaration.
        limits.check_name("queue", name)
        convert.set_queue(name, settings)
        self.settings[name] = self.settings.get(name, QueueSettings()) | settings

    def add_schedule(self, queue: str, name: str, cron: str, time_zone: str, item: NewItem) -> None:
        if (queue, name) in self._schedules:
            raise ValueError(f"queue {queue!r} has a schedule {name!r} already: give this one another name")
        marked = dataclasses.replace(item, headers={**item.headers, _MARK: "1"}, delay=None, due_time=None)
        limits.check_name("schedule", name)
        check_cron(cron)
        limits.check_item(marked)
        if len(marked.body) + limits.header_bytes(marked.headers) > limits.MAX_SCHEDULED:
            raise ValueError(f"the arguments and headers of the schedule {name!r} exceed 32 KiB")
        self._schedules[queue, name] = (cron, time_zone, marked)

    def add_subscriptions(self, queue: str, patterns: list[str], lossy: bool) -> None:
        """Those of one task."""
        for pattern in patterns:
            events.check_pattern(pattern)
            # A queue gets an event once, and each handler needs its own attempts.
            if taken := [other for other in self.patterns(queue) if events.overlap(pattern, other)]:
                message = f"another task of queue {queue!r} handles {taken[0]!r}, which overlaps {pattern!r}"
                raise ValueError(f"{message}: give this one another queue")
        self._subscriptions |= {(queue, pattern): lossy for pattern in patterns}

    def queue_names(self) -> list[str]:
        return list(dict.fromkeys([*self.settings, *(queue for queue, _ in [*self._schedules, *self._subscriptions])]))

    def warn_of_reruns(self, of_tasks: set[str]) -> None:
        """Warns of each dead-letter queue that workers serve only because it has been declared."""
        targets = {settings.get("dead_queue") for settings in self.settings.values()}
        for queue in self.settings:
            if queue in targets and queue not in of_tasks and queue not in self.works:
                message = "this worker runs the dead letters in %r again: give app.queue work=False, or work=True"
                log.warning(message, queue)

    def patterns(self, queue: str) -> list[str]:
        return [pattern for of_queue, pattern in self._subscriptions if of_queue == queue]

    def subscribers(self, topic: str) -> list[str]:
        return [queue for queue, pattern in self._subscriptions if events.matches(pattern, topic)]

    def schedule_names(self, queue: str) -> list[str]:
        return [name for of_queue, name in self._schedules if of_queue == queue]

    def digest(self, more: Iterable[str]) -> str:
        """The same in every process that declares the same and gives the same texts."""
        parts = [text.encode() for text in more]
        parts += [convert.set_queue(*each).SerializeToString(deterministic=True) for each in self.settings.items()]
        parts += [repr(each).encode() for each in self._subscriptions.items()]
        for place, (cron, time_zone, item) in self._schedules.items():
            message = convert.new_item(item).SerializeToString(deterministic=True)
            parts.append(repr((place, cron, time_zone, message)).encode())
        return hashlib.sha256(repr(sorted(parts)).encode()).hexdigest()[:16]

    def all(self, session: Session) -> list[Declaration]:
        return [each for queue in self.queue_names() for each in self.of_queue(session, queue)]

    def of_queue(
        self, session: Session, queue: str, before_settings: Callable[[], Steps[None]] | None = None
    ) -> list[Declaration]:
        """Its settings, subscriptions and schedules, in that order."""
        keep_keys = 0.0

        def set_queue() -> Steps[None]:
            nonlocal keep_keys
            if before_settings:
                yield from before_settings()
            policy = (yield from queues.set_queue(session, queue, **self.settings[queue])).policy
            keep_keys = (policy.key_window or policy.keep_keys) if policy else 0

        def set_schedule(name: str) -> Steps[None]:
            cron, time_zone, item = self._schedules[queue, name]
            yield from queues.set_schedule(session, queue, name, cron, item, time_zone=time_zone)
            # No two firings are closer than a minute.
            if item.key and keep_keys >= 60:
                message = "schedule %r has a key, so it skips each firing within %d s after a job: queue %r keeps keys"
                log.warning(message, name, keep_keys, queue)

        found = []
        if queue in self.settings:
            found.append(Declaration(queue, "the settings", set_queue, _has_limit(self.settings[queue])))
        for pattern in self.patterns(queue):
            subscribe = partial(topics.subscribe, session, queue, pattern, lossy=self._subscriptions[queue, pattern])
            found.append(Declaration(queue, f"the subscription {pattern!r}", subscribe))
        for name in self.schedule_names(queue):
            found.append(Declaration(queue, f"the schedule {name!r}", partial(set_schedule, name)))
        return found

    def prune(self, session: Session, queue: str) -> Steps[None]:
        """Deletes the schedules of a queue that any code once declared, and this app does not."""
        try:
            stored = yield from queues.list_schedules(session, queue)
        except NotFound:
            return
        for schedule in stored:
            if _MARK in schedule.item.headers and (queue, schedule.name) not in self._schedules:
                yield from queues.delete_schedule(session, queue, schedule.name)


def _has_limit(settings: QueueSettings) -> bool:
    """Whether jobs could run too fast or too often without these settings."""
    rates = [rate[0] for rate in (settings.get("rate"), settings.get("rate_per_group")) if rate]
    others = [settings.get(name) for name in ("max_per_hour", "max_leased", "paused")]
    return any([*rates, *others]) or settings.get("max_attempts") == 1
