"""The queues and schedules that an app declares."""

import dataclasses
import logging
from collections.abc import Iterable

from .._plain import convert, queues
from .._plain.session import Session
from .._plain.steps import Steps
from ..errors import NotFound
from ..values import NewItem, QueueSettings

log = logging.getLogger("ftqueue")

# Marks the item of a declared schedule, so that pruning spares those that an operator has set.
_MARK = "declared-in-code"


class Declared:
    def __init__(self) -> None:
        self._queues: dict[str, QueueSettings] = {}
        self._schedules: dict[tuple[str, str], tuple[str, str, NewItem]] = {}

    def add_queue(self, name: str, settings: QueueSettings) -> None:
        # Validate now, so that the traceback of a mistake points at the declaration.
        convert.set_queue(name, settings)
        self._queues[name] = self._queues.get(name, QueueSettings()) | settings

    def add_schedule(self, queue: str, name: str, cron: str, time_zone: str, item: NewItem) -> None:
        if (queue, name) in self._schedules:
            raise ValueError(f"queue {queue!r} has a schedule {name!r} already: give this one another name")
        marked = dataclasses.replace(item, headers={**item.headers, _MARK: "1"}, delay=None, due_time=None)
        self._schedules[queue, name] = (cron, time_zone, marked)

    def store(self, session: Session, prune: Iterable[str] = ()) -> Steps[None]:
        """Stores all declarations. In the queues of `prune`, deletes the schedules that are no longer declared."""
        keep_keys: dict[str, float] = {}
        for name, settings in self._queues.items():
            if policy := (yield from queues.set_queue(session, name, **settings)).policy:
                keep_keys[name] = policy.keep_keys
        for (queue, name), (cron, time_zone, item) in self._schedules.items():
            yield from queues.set_schedule(session, queue, name, cron, item, time_zone=time_zone)
            # No two firings are closer than a minute.
            if item.key and keep_keys.get(queue, 0) >= 60:
                message = "schedule %r has a key, so it skips each firing within %d s after a job: queue %r keeps keys"
                log.warning(message, name, keep_keys[queue], queue)
        for queue in prune:
            try:
                stored = yield from queues.list_schedules(session, queue)
            except NotFound:
                continue
            for schedule in stored:
                if _MARK in schedule.item.headers and (queue, schedule.name) not in self._schedules:
                    yield from queues.delete_schedule(session, queue, schedule.name)

    def queue_names(self) -> list[str]:
        return [*self._queues, *(queue for queue, _ in self._schedules)]
