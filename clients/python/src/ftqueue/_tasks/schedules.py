"""How a declared schedule is stored, and how its jobs get their time."""

import contextlib
import dataclasses
import functools
import logging
from collections.abc import Collection
from datetime import tzinfo
from typing import NamedTuple

from .._plain import queues
from .._plain.session import Session
from .._plain.steps import Steps
from ..errors import Denied, NotFound
from ..values import Item, NewItem
from .arguments import HEADER, ZONE
from .cron import zone_named
from .limits import shortened

log = logging.getLogger("ftqueue")
# Marks the item of a declared schedule, so that pruning spares those that an operator has set.
MARK = "declared-in-code"


class NewSchedule(NamedTuple):
    queue: str
    name: str
    cron: str
    time_zone: str
    item: NewItem

    def store(self, session: Session, tasks: Collection[str]) -> Steps[None]:
        """`tasks` are those of the app."""
        item, rival = yield from self.item_to_store(session, tasks)
        yield from queues.store_schedule(session, self.queue, self.name, self.cron, item, self.time_zone)
        if rival:
            message = (
                "schedule %r of queue %r uses the key %r for now, because the task %r, which this app lacks, has %r. "
                "Once that task has no job or schedule left, the next declaration returns to that key"
            )
            log.warning(message, self.name, self.queue, item.key, rival, self.item.key)

    def item_to_store(self, session: Session, tasks: Collection[str]) -> Steps[tuple[NewItem, str]]:
        """Also returns the unknown task that has its key, if there is one. The item then has another key.

        After a task was renamed, no worker runs the jobs of its old name. They would skip each firing.
        """
        item, others = self.item, list[Item | NewItem]()
        if not item.key:
            return item, ""
        # The schedules come first, because one can fire between the two calls.
        with contextlib.suppress(NotFound, Denied):
            others += [
                it.item for it in (yield from queues.list_schedules(session, self.queue)) if it.name != self.name
            ]
            job = yield from queues.get_item(session, self.queue, key=item.key, key_scope=item.key_scope)
            others += [] if job.state == "dead" or job.topic else [job]
        for other in others:
            task = other.headers.get(HEADER, "")
            is_shared = other.key == item.key and len({other.key_scope, item.key_scope} - {""}) < 2
            if is_shared and task and task not in tasks:
                return dataclasses.replace(item, key=shortened(f"{item.headers[HEADER]}:{item.key}")), task
        return item, ""


def in_its_zone(item: Item) -> Item:
    """The job with its due time in its schedule's zone. In UTC, Berlin's run of 1 February would say January."""
    if ZONE in item.headers and item.due_time and (zone := _known_zone(item.headers[ZONE])):
        return dataclasses.replace(item, due_time=item.due_time.astimezone(zone))
    return item


@functools.lru_cache(100)
def _known_zone(name: str) -> tzinfo | None:
    try:
        return zone_named(name)
    except (LookupError, ValueError, OSError):
        log.error("due times stay in UTC, because this machine lacks the time zone %r: install tzdata", name)
        return None
