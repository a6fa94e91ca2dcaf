"""Cancels or retries a flow job by job, for replicas of 0.5.0. Later ones do that themselves."""

import contextlib

from ..errors import Denied, NotFound
from ..values import Change, Children, Filter, JobId, State
from . import convert, find, pb, queues
from .session import Session
from .steps import Steps

_LIVE: tuple[State, ...] = ("ready", "leased", "delayed")


def cancel_flow(session: Session, queue: str, id: int) -> Steps[int]:
    total, parents = (yield from find.change_items(session, queue, "cancel", [id])), [JobId(queue, id)]
    for parent in parents:
        # A child can add siblings and end between the search and the change.
        before = None
        while (counts := (yield from counts_of(session, parent))).live:
            changed = yield from _change_children(session, parent, "cancel", _LIVE)
            if not changed and counts == before:
                raise hidden(parent, counts.live)
            total, before = total + changed, counts
        parents += yield from _parents_below(session, parent)
    return total


def retry_flow(session: Session, queue: str, id: int) -> Steps[int]:
    total, parents = 0, [JobId(queue, id)]
    for parent in parents:
        parents += yield from _parents_below(session, parent)
    # A parent that ran before its children were live again would fail at once.
    for parent in reversed(parents):
        if (counts := (yield from counts_of(session, parent))).dead:
            changed = yield from _change_children(session, parent, "retry", ("dead",))
            if not changed and counts == (yield from counts_of(session, parent)):
                raise hidden(parent, counts.dead)
            total += changed
    return total + (yield from find.change_items(session, queue, "retry", [id]))


def hidden(parent: JobId, count: int) -> Denied:
    message = f"{count} children of job {parent.id} of queue {parent.queue!r} are beyond the caller's permissions"
    return Denied(message, code="PERMISSION_DENIED", reason="RIGHT_MISSING")


def counts_of(session: Session, parent: JobId) -> Steps[Children]:
    try:
        request = pb.ListResultsRequest(job=convert.job_id(parent), page_size=1)
        return convert.children((yield from session.call("ListResults", request)).children)
    except NotFound:
        return Children()


def queues_with_children(session: Session) -> Steps[list[str]]:
    listed = yield from queues.list_queues(session)
    return [queue.name for queue in listed if queue.children]


def _change_children(session: Session, parent: JobId, change: Change, states: tuple[State, ...]) -> Steps[int]:
    total = 0
    for queue in (yield from queues_with_children(session)):
        # The queue may hold only the children of other flows. The parent's counts tell.
        with contextlib.suppress(Denied, NotFound):
            total += yield from find.change_items(session, queue, change, Filter(parent=parent, state=states))
    return total


def _parents_below(session: Session, parent: JobId) -> Steps[list[JobId]]:
    found: list[JobId] = []
    wanted = convert.item_filter(Filter(parent=parent, has_children=True))
    for queue in (yield from queues_with_children(session)):
        with contextlib.suppress(Denied, NotFound):
            ids, _ = yield from find.select(session, pb.FindItemsRequest(queue=queue, filter=wanted, ids_only=True))
            found += [JobId(queue, id) for id in ids]
    return found
