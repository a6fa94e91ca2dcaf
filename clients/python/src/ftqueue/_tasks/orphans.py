"""The jobs of a deleted schedule whose task the app lacks. No worker runs them, so they would hold up their group."""

import logging
import time
from collections.abc import Collection

from .._plain import find, pb, queues
from .._plain.session import Session
from .._plain.steps import Steps
from ..errors import Denied, Error, NotFound
from .arguments import HEADER

log = logging.getLogger("ftqueue")
# For how many seconds a leased job is looked for again. Its worker may only be giving it back.
_PATIENCE = 300.0
_WAITING = ("STATE_READY", "STATE_DELAYED")


class Orphans:
    """`tasks` are those of the app."""

    def __init__(self, session: Session, tasks: Collection[str]) -> None:
        self._session, self._tasks = session, tasks
        # When the search ends, by queue, task, group and key.
        self._ends: dict[tuple[str, str, str, str], float] = {}

    def note(self, queue: str, names: Collection[str]) -> Steps[None]:
        """Call it before these schedules are deleted."""
        try:
            stored = yield from queues.list_schedules(self._session, queue)
        except (NotFound, Denied):
            return
        for item in (each.item for each in stored if each.name in names):
            task = item.headers.get(HEADER, "")
            if item.group and task and task not in self._tasks:
                self._ends[queue, task, item.group, item.key or ""] = time.monotonic() + _PATIENCE

    def forget(self, taken: Collection[str]) -> None:
        """Another release has these queues, and it can have the tasks."""
        self._ends = {jobs: end for jobs, end in self._ends.items() if jobs[0] not in taken}

    def cancel(self) -> Steps[None]:
        """Cancels those that wait. It raises no `Error`."""
        for jobs, end in list(self._ends.items()):
            try:
                is_done = time.monotonic() > end or (yield from self._cancel(*jobs))
            except Error as error:
                is_done = not error.temporary
                if is_done and not isinstance(error, NotFound):
                    message = "in queue %r, old jobs of the task %r can hold up the group %r until you cancel them: %s"
                    log.warning(message, *jobs[:3], error)
            if is_done:
                del self._ends[jobs]

    def _cancel(self, queue: str, task: str, group: str, key: str) -> Steps[bool]:
        """Returns whether none is left."""
        wanted = pb.ItemFilter(states=[*_WAITING, "STATE_LEASED"], task=task, group=group, key=key)
        ids, _ = yield from find.select(self._session, pb.FindItemsRequest(queue=queue, filter=wanted, ids_only=True))
        count = 0
        for at in range(0, len(ids), queues.MAX_TOUCHED):
            some = ids[at : at + queues.MAX_TOUCHED]
            request = pb.ChangeItemsRequest(queue=queue, action="ACTION_CANCEL", ids=some, states=_WAITING)
            count += (yield from self._session.call("ChangeItems", request)).changed
        if count:
            message = "cancelled %d job(s) that held up the group %r of queue %r: the app no longer has the task %r"
            log.warning(message, count, group, queue, task)
        return count == len(ids)
