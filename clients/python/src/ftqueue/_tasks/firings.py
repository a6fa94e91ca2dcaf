"""A deploy or a rollback that renames a cron task can come between a firing and its job's start."""

import contextlib
import dataclasses
import logging
from collections.abc import Collection

from .._plain import find, items, pb, queues
from .._plain.session import Session
from .._plain.steps import Steps
from ..errors import Denied, Full, InvalidRequest, NotFound, Unsupported
from ..values import Filter, Schedule
from .arguments import HEADER

log = logging.getLogger("ftqueue")


def make_up(
    session: Session, queue: str, old: Collection[str], new: Collection[str], tasks: Collection[str]
) -> Steps[None]:
    """Repeats the last firing of each `old` schedule by its successor, if no worker is left to run that job.

    The successor is among the `new` schedules, has the same times and arguments, and has not fired yet.
    """
    try:
        stored = list((yield from queues.list_schedules(session, queue)))
        unfired = [it for it in stored if it.name in new and not it.last_time]
        for last in (it for it in stored if it.name in old and it.item.headers.get(HEADER) not in ("", None, *tasks)):
            alike = [it for it in unfired if _shape(it) == _shape(last)]
            if not last.last_time or not alike or not (yield from _waits(session, last)):
                continue
            for each in alike:
                # All workers of the release do this, and the name makes it count once.
                name = f"firing/{queue}/{each.name}/{round(last.last_time.timestamp() * 1000)}"
                item = dataclasses.replace(each.item, due_time=last.last_time)
                if item.key:
                    # As at a firing, the key that an earlier one has kept must not skip it.
                    request = pb.FreeKeyRequest(queue=queue, key=item.key, key_scope=item.key_scope)
                    with contextlib.suppress(Denied, Unsupported, NotImplementedError):
                        yield from session.call("FreeKey", request)
                yield from items.push(session, queue, [item], request_id=name)
                log.info("schedule %r of queue %r makes up the last firing of %r", each.name, queue, last.name)
    except NotFound:
        pass
    except (Denied, Full, InvalidRequest) as error:
        log.warning("a renamed schedule of queue %r can have missed a firing: %s", queue, error)


def _shape(schedule: Schedule) -> object:
    return schedule.cron, schedule.time_zone, schedule.item.body


def _waits(session: Session, schedule: Schedule) -> Steps[bool]:
    """Whether the job of its last firing is still there."""
    wanted = Filter(state=("ready", "delayed", "leased"), task=schedule.item.headers[HEADER], since=schedule.last_time)
    jobs = yield from find.find_items(session, schedule.queue, wanted)
    return any(job.due_time == schedule.last_time for job in jobs)
