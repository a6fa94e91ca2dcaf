"""The calls of flows. Each becomes a method of `Client` and of `AsyncClient`."""

import contextlib
from collections.abc import Iterable, Mapping

from ..errors import Denied, NotFound
from ..values import Change, Children, ChildResult, Filter, Item, JobId, NewItem, Progress, ResultPage, State
from . import convert, find, pb, queues
from .session import Session
from .steps import Steps

_LIVE: tuple[State, ...] = ("ready", "leased", "delayed")


def save(
    session: Session,
    lease: Item | int,
    version: int,
    *,
    checkpoint: bytes | str | None = None,
    progress: Progress | None = None,
    children: Mapping[str, Iterable[NewItem | bytes | str]] | None = None,
    drop_results_through: int = 0,
    wait: int | None = None,
    allow_siblings: bool = False,
) -> Steps[Children]:
    """Stores a running job's checkpoint and progress, and starts its children, all or nothing. Returns their counts.

    Tasks use `Job.step` and `Job.spawn` instead. After an error, send no different save on this lease.

    Args:
        version: One more than that of `Item.saved`; 1 at first. A repeat changes nothing.
        checkpoint: Up to 64 KiB. By default it stays, like the progress.
        children: Up to 100 jobs, by queue, to up to 8 queues. With the checkpoint they can have 1 MiB.
        drop_results_through: Removes the results up to this number, the first 1,000 of them.
        wait: Ends the lease. The job is delivered again once no more than this many children are live.
        allow_siblings: From now on, its children can add children to it.

    Raises:
        LeaseLost: The lease no longer counts.
    """
    request = pb.SaveRequest(
        lease=convert.lease(lease),
        version=version,
        checkpoint=checkpoint.encode() if isinstance(checkpoint, str) else checkpoint,
        progress=pb.Progress(done=progress.done, total=progress.total) if progress else None,
        children=convert.for_queues(children),
        drop_results_through=drop_results_through,
        wait=wait,
        allow_siblings=allow_siblings,
    )
    return convert.children((yield from session.call("Save", request)).children)


def list_results(session: Session, of: Item | int | JobId, *, after: int = 0, limit: int = 1000) -> Steps[ResultPage]:
    """Lists up to `limit` results of a job's children, by arrival. Long results make the page shorter.

    Args:
        of: The job's lease; or its `JobId`, which needs the permission `read`.
        after: Only results with higher numbers.
        limit: 1 to 1,000.
    """
    if isinstance(of, JobId):
        request = pb.ListResultsRequest(job=convert.job_id(of), after=after, page_size=limit)
    else:
        request = pb.ListResultsRequest(lease=convert.lease(of), after=after, page_size=limit)
    page = yield from session.call("ListResults", request)
    results = [ChildResult(number=each.number, body=each.body) for each in page.results]
    return ResultPage(results=results, more=page.more, children=convert.children(page.children))


def find_children(
    session: Session, queue: str, id: int, *, state: State | None = None, limit: int = 100
) -> Steps[list[Item]]:
    """Lists up to `limit` stored children of a job, in all queues that the caller can read. Dead ones tell why it failed."""
    # Otherwise a missing permission on the parent's queue would look like no children.
    yield from _counts(session, parent := JobId(queue, id))
    found: list[Item] = []
    for name in (yield from _queues_with_children(session)):
        if (left := limit - len(found)) > 0:
            with contextlib.suppress(Denied, NotFound):
                found += yield from find.find_items(session, name, Filter(parent=parent, state=state), limit=left)
    return found


def cancel_flow(session: Session, queue: str, id: int) -> Steps[int]:
    """Cancels a job and then its descendants. Returns how many jobs that were. After an error, call it again.

    Raises:
        NotFound: There is no such job.
        Denied: Some children are in a queue that the caller cannot read or change.
    """
    yield from queues.get_item(session, queue, id=id)
    total, parents = (yield from find.change_items(session, queue, "cancel", [id])), [JobId(queue, id)]
    for parent in parents:
        # A child can add siblings and end between the search and the change.
        before = None
        while (counts := (yield from _counts(session, parent))).live:
            changed = yield from _change_children(session, parent, "cancel", _LIVE)
            if not changed and counts == before:
                raise _hidden(parent, counts.live)
            total, before = total + changed, counts
        parents += yield from _parents_below(session, parent)
    return total


def retry_flow(session: Session, queue: str, id: int) -> Steps[int]:
    """Retries the dead descendants of a job, and then the job. Returns how many jobs that were.

    Parents resume from their checkpoints, and finished children do not run again. It raises as `cancel_flow` does.
    """
    yield from queues.get_item(session, queue, id=id)
    total, parents = 0, [JobId(queue, id)]
    for parent in parents:
        parents += yield from _parents_below(session, parent)
    # A parent that ran before its children were live again would fail at once.
    for parent in reversed(parents):
        if (counts := (yield from _counts(session, parent))).dead:
            changed = yield from _change_children(session, parent, "retry", ("dead",))
            if not changed and counts == (yield from _counts(session, parent)):
                raise _hidden(parent, counts.dead)
            total += changed
    return total + (yield from find.change_items(session, queue, "retry", [id]))


def _hidden(parent: JobId, count: int) -> Denied:
    message = f"{count} children of job {parent.id} of queue {parent.queue!r} are beyond the caller's permissions"
    return Denied(message, code="PERMISSION_DENIED", reason="RIGHT_MISSING")


def _counts(session: Session, parent: JobId) -> Steps[Children]:
    try:
        return (yield from list_results(session, parent, limit=1)).children
    except NotFound:
        return Children()


def _queues_with_children(session: Session) -> Steps[list[str]]:
    listed = yield from queues.list_queues(session)
    return [queue.name for queue in listed if queue.children]


def _change_children(session: Session, parent: JobId, change: Change, states: tuple[State, ...]) -> Steps[int]:
    total = 0
    for queue in (yield from _queues_with_children(session)):
        # The queue may hold only the children of other flows. The parent's counts tell.
        with contextlib.suppress(Denied, NotFound):
            total += yield from find.change_items(session, queue, change, Filter(parent=parent, state=states))
    return total


def _parents_below(session: Session, parent: JobId) -> Steps[list[JobId]]:
    found: list[JobId] = []
    wanted = convert.item_filter(Filter(parent=parent, has_children=True))
    for queue in (yield from _queues_with_children(session)):
        with contextlib.suppress(Denied, NotFound):
            ids, _ = yield from find.select(session, pb.FindItemsRequest(queue=queue, filter=wanted, ids_only=True))
            found += [JobId(queue, id) for id in ids]
    return found
