"""The jobs of a deleted schedule or subscription whose task the app lacks. They would hold up their group."""

import logging
import time
from collections.abc import Collection, Sequence
from typing import NamedTuple

from .._plain import find, pb, queues
from .._plain.session import Session
from .._plain.steps import Steps
from ..errors import Denied, Error, NotFound
from .arguments import HEADER
from .events import matches

log = logging.getLogger("ftqueue")
# For how many seconds a leased job is looked for again. Its worker may only be giving it back.
_PATIENCE = 300.0
_WAITING = ("STATE_READY", "STATE_DELAYED")
# No filter takes a topic, so one look reads only this many pages of the oldest jobs.
_MOST_PAGES = 10


class _Firings(NamedTuple):
    queue: str
    task: str
    group: str
    key: str

    def find(self, session: Session) -> Steps[list[int]]:
        wanted = pb.ItemFilter(states=[*_WAITING, "STATE_LEASED"], task=self.task, group=self.group, key=self.key)
        return (yield from find.select(session, pb.FindItemsRequest(queue=self.queue, filter=wanted, ids_only=True)))[0]

    def describe(self) -> tuple[str, str]:
        return f"the group {self.group!r}", f"the task {self.task!r}"


class _Events(NamedTuple):
    queue: str
    pattern: str
    spared: tuple[str, ...]

    def find(self, session: Session) -> Steps[list[int]]:
        wanted, ids = pb.ItemFilter(states=[*_WAITING, "STATE_LEASED"]), list[int]()
        search = pb.FindItemsRequest(queue=self.queue, filter=wanted, page_size=1000)
        for _ in range(_MOST_PAGES):
            page = yield from session.call("FindItems", search)
            events = [it for it in page.items if it.group and it.topic and matches(self.pattern, it.topic)]
            ids += [it.id for it in events if not any(matches(pattern, it.topic) for pattern in self.spared)]
            search.page_token = page.next_page_token
            if not search.page_token:
                break
        return ids

    def describe(self) -> tuple[str, str]:
        return "groups", f"the subscription {self.pattern!r}"


class Orphans:
    """`tasks` are those of the app."""

    def __init__(self, session: Session, tasks: Collection[str]) -> None:
        self._session, self._tasks = session, tasks
        # When each search ends.
        self._ends: dict[_Firings | _Events, float] = {}

    def note(self, queue: str, names: Collection[str]) -> Steps[None]:
        """Call it before these schedules are deleted."""
        try:
            stored = yield from queues.list_schedules(self._session, queue)
        except (NotFound, Denied):
            return
        for item in (each.item for each in stored if each.name in names):
            task = item.headers.get(HEADER, "")
            if item.group and task and task not in self._tasks:
                self._ends[_Firings(queue, task, item.group, item.key or "")] = time.monotonic() + _PATIENCE

    def cancel_events(self, queue: str, pattern: str, spared: Sequence[str]) -> Steps[None]:
        """Call it after the queue has unsubscribed. Events that match one of `spared` still have a task."""
        self._ends[_Events(queue, pattern, tuple(spared))] = time.monotonic() + _PATIENCE
        yield from self.cancel()

    def forget(self, taken: Collection[str]) -> None:
        """Another release has these queues, and it can have the tasks."""
        self._ends = {jobs: end for jobs, end in self._ends.items() if jobs.queue not in taken}

    def cancel(self) -> Steps[None]:
        """Cancels those that wait. It raises no `Error`."""
        for jobs, end in list(self._ends.items()):
            try:
                is_done = time.monotonic() > end or (yield from self._cancel(jobs))
            except Error as error:
                is_done = not error.temporary
                if is_done and not isinstance(error, NotFound):
                    message = "in queue %r, old jobs of %s can hold up %s until you cancel them: %s"
                    log.warning(message, jobs.queue, *reversed(jobs.describe()), error)
            if is_done:
                del self._ends[jobs]

    def _cancel(self, jobs: _Firings | _Events) -> Steps[bool]:
        """Returns whether none is left."""
        ids = yield from jobs.find(self._session)
        count = 0
        for at in range(0, len(ids), queues.MAX_TOUCHED):
            some = ids[at : at + queues.MAX_TOUCHED]
            request = pb.ChangeItemsRequest(queue=jobs.queue, action="ACTION_CANCEL", ids=some, states=_WAITING)
            count += (yield from self._session.call("ChangeItems", request)).changed
        if count:
            groups, source = jobs.describe()
            message = "cancelled %d job(s) that held up %s of queue %r: the app no longer has %s"
            log.warning(message, count, groups, jobs.queue, source)
        # More events can lie beyond the pages that were read.
        return count == len(ids) and not (ids and isinstance(jobs, _Events))
