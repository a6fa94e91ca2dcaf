"""The jobs of a deleted schedule whose task the app lacks, as after a rename.

Old workers can still finish them, and can outlast the worker that deletes the schedule. So a note keeps what is needed.
"""

import contextlib
import dataclasses
import logging
from collections.abc import Collection, Iterable
from datetime import UTC, datetime, timedelta
from typing import Any

from .._plain import find, items, pb, queues
from .._plain.session import Session
from .._plain.steps import Steps
from ..errors import Denied, Full, InvalidRequest, NotFound
from ..values import Filter, Item, Schedule
from .arguments import HEADER
from .register import Note, Register, new_note

log = logging.getLogger("ftqueue")
_WAITING = ("STATE_READY", "STATE_DELAYED")
# A worker that has the task leaves a note so long, because a deploy step writes it before the new workers start.
_FOR_SUCCESSORS = timedelta(days=1)
_REFUSED = "old jobs of a deleted schedule can stay in queue %r, and hold up their group: %s"


class Orphans:
    """`tasks` are those of the app."""

    def __init__(self, session: Session, app: str, tasks: Collection[str]) -> None:
        self._session, self._register, self._tasks = session, Register(session, app), tasks

    def note(self, queue: str, names: Collection[str], own: Collection[str]) -> Steps[None]:
        """Call it before the schedules with these `names` are deleted, and after the app's `own` are stored."""
        try:
            stored = list((yield from queues.list_schedules(self._session, queue)))
            deleted, notes = [it for it in stored if it.name in names], []
            for old in deleted:
                task, fired = old.item.headers.get(HEADER), _millis(old.last_time)
                if not task or task in self._tasks or not (fired or old.item.group):
                    continue
                new = [it.name for it in stored if it.name in own and not it.last_time and _shape(it) == _shape(old)]
                is_certain = len(new) == 1 and sum(_shape(it) == _shape(old) for it in deleted) == 1
                fields = {"queue": queue, "task": task, "group": old.item.group or "", "job_key": old.item.key or ""}
                more = {"fired": fired, "successor": new[0] if is_certain else ""}
                notes.append(new_note("deleted", f"{queue}/{old.name}/{fired}", fields | more))
            if notes:
                yield from self._register.write(notes)
        except NotFound:
            pass
        except (Denied, Full) as error:
            log.warning(_REFUSED, queue, error)

    def settle(self, queue: str, notes: Iterable[Note], own: Collection[str]) -> Steps[None]:
        """Call it only while no worker with other declarations serves the queue. That one could have the task."""
        for note in (it for it in notes if it.fields["queue"] == queue):
            try:
                if note.fields["task"] in self._tasks:
                    if datetime.now(UTC) - note.time < _FOR_SUCCESSORS:
                        continue
                elif not (yield from self._settle(note.fields, own)):
                    continue
            except NotFound:
                pass
            except (Denied, InvalidRequest) as error:
                log.warning(_REFUSED, queue, error)
            yield from self._register.remove([note])

    def _settle(self, fields: dict[str, Any], own: Collection[str]) -> Steps[bool]:
        """Cancels the job that it makes up, and those that hold up the group. Returns whether none is left."""
        queue, task, group, fired = (fields[name] for name in ("queue", "task", "group", "fired"))
        since = None if group else datetime.fromtimestamp(fired // 1000, UTC)
        wanted = Filter(state=("ready", "delayed", "leased"), task=task, group=group or None, since=since)
        jobs = list((yield from find.find_items(self._session, queue, wanted, limit=None)))
        ids = {job.id for job in jobs if group and fields["job_key"] in ("", job.key)}
        if last := next((job for job in jobs if fired and _millis(job.due_time) == fired), None):
            if last.state == "leased":
                return False
            if fields["successor"] in own and (yield from self._make_up(queue, last, fields["successor"])):
                ids.add(last.id)
            else:
                message = "no schedule makes up job %d of queue %r, the last firing of the missing task %r"
                log.warning(message, last.id, queue, task)
        count = 0
        for at in range(0, len(ids), queues.MAX_TOUCHED):
            some = sorted(ids)[at : at + queues.MAX_TOUCHED]
            request = pb.ChangeItemsRequest(queue=queue, action="ACTION_CANCEL", ids=some, states=_WAITING)
            count += (yield from self._session.call("ChangeItems", request)).changed
        if count:
            log.warning("cancelled %d job(s) of queue %r: the app no longer has the task %r", count, queue, task)
        return count == len(ids)

    def _make_up(self, queue: str, job: Item, successor: str) -> Steps[bool]:
        stored = yield from queues.list_schedules(self._session, queue)
        item = next((it.item for it in stored if it.name == successor), None)
        # A new job would repeat the steps that this one has saved.
        if not item or job.saved:
            return False
        if item.key:
            # As at a firing, the key that an earlier one has kept must not skip it.
            request = pb.FreeKeyRequest(queue=queue, key=item.key, key_scope=item.key_scope)
            with contextlib.suppress(Denied, NotImplementedError):
                yield from self._session.call("FreeKey", request)
        # All workers of the release do this, and the name makes it count once.
        name = f"firing/{queue}/{successor}/{_millis(job.due_time)}"
        item = dataclasses.replace(item, due_time=job.due_time)
        try:
            yield from items.push(self._session, queue, [item], request_id=name)
        except (Denied, Full):
            return False
        log.info("schedule %r of queue %r makes up job %d", successor, queue, job.id)
        return True


def _shape(schedule: Schedule) -> object:
    """What a rename keeps. A spare key counts as the declared one."""
    item = schedule.item
    key = (item.key or "").removeprefix(f"{item.headers.get(HEADER)}:")
    return schedule.cron, schedule.time_zone, item.body, item.group, key


def _millis(time: datetime | None) -> int:
    return round(time.timestamp() * 1000) if time else 0
