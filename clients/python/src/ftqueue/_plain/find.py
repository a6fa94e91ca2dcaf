"""The calls that find and change items, and those for keys. Each becomes a method of `Client` and of `AsyncClient`."""

import dataclasses
import logging
from collections.abc import Iterable
from typing import Any, get_args

from .._logger import log
from ..values import Change, Filter, Item, Key, Moved, Page, State
from . import convert, pb
from .queues import MAX_TOUCHED, list_pages, warn_of_dead
from .session import Session
from .steps import Steps

# The most ids of one request.
_MOST_IDS = 10_000
# A correct program meets these reasons all the time, so they are no warnings.
_EXPECTED = {
    pb.LeftOut.WHY_CANCELLED,
    pb.LeftOut.WHY_EXPIRED,
    pb.LeftOut.WHY_NO_SUCH_JOB,
    pb.LeftOut.WHY_UNCHANGED,
    pb.LeftOut.WHY_SETTLING,
}


def find_items(
    session: Session, queue: str, filter: Filter, *, limit: int | None = 100, page_token: str = ""
) -> Steps[Page[Item]]:
    """Lists the first `limit` items that match, by id, with their bodies; all if it is None."""
    request = pb.FindItemsRequest(queue=queue, filter=convert.item_filter(filter), page_token=page_token)
    return list_pages(session, "FindItems", request, limit, lambda answer: map(convert.item, answer.items))


def change_items(
    session: Session,
    queue: str,
    change: Change,
    which: Filter | Iterable[int],
    *,
    from_start: bool = False,
    resume: bool = False,
) -> Steps[int]:
    """Retries, cancels or removes the items that match a filter, or those with these ids. Returns how many.

    It takes no job that is sent after it has begun, and retries none that has run since. So each is changed once.
    After a failover the count can be too low. A filter on more than `state`, `key` and `cause` needs the right `read`.

    A retry also sends dead letters back to their source, with new ids: those that died in this queue, and those that
    lie in it. `retry_items` revives a dead-letter queue's own failures in place.
    It takes cancelled and expired jobs only by their ids, or by a filter with a key or a cause.
    A cancel takes failure handlers only by their ids or their task. The log says what was left out, and why.

    Args:
        change: `retry` revives dead jobs, each with its flow. `retry_now` makes delayed ones ready too. `cancel` makes
            jobs and their descendants dead, and their workers stop them. It also marks dead jobs that have failed as
            cancelled. `remove` removes them.
        from_start: For a retry, like `resume`: see `retry_flow`.
    """
    if change not in get_args(Change):
        raise ValueError(f"change must be one of {', '.join(get_args(Change))}, not {change!r}")
    is_retry = change in ("retry", "retry_now")
    if (mode := convert.retry_mode(from_start, resume)) and not is_retry:
        raise TypeError("from_start and resume are only for a retry")
    request = pb.ChangeJobsRequest(queue=queue, change=f"CHANGE_{change.upper()}", mode=mode)
    request.without_letters = not is_retry
    if isinstance(which, Filter) and which.state is None and not is_retry:
        # Without states, a cancel would leave the dead jobs, and a removal of all jobs would free their keys too.
        which = dataclasses.replace(which, state=get_args(State))
    responses = yield from _change(session, request, which)
    return sum(it.changed for it in responses)


def remove_items(
    session: Session,
    queue: str,
    *,
    ids: Iterable[int] | None = None,
    state: State | None = None,
    key: str | None = None,
) -> Steps[int]:
    """Removes all items with these ids, in this state or with this key. Returns how many.

    A job that others wait for is cancelled, and leaves once it is settled. Its descendants leave with it.
    After a failover the count can be too low.
    """
    if [ids, state, key].count(None) != 2:
        raise TypeError("give exactly one of ids, state and key")
    return change_items(session, queue, "remove", Filter(state=state, key=key) if ids is None else ids)


def retry_items(session: Session, queue: str, *, ids: Iterable[int] | None = None) -> Steps[int]:
    """Retries the dead jobs with these ids, or all that have failed, each with its flow. Returns how many.

    It takes no dead letters. Without ids, cancelled and expired jobs stay dead. So does any job that dies again
    meanwhile. If a job cannot return, a warning says why. After a failover the count can be too low.
    """
    request = pb.ChangeJobsRequest(queue=queue, change="CHANGE_RETRY", without_letters=True)
    responses = yield from _change(session, request, Filter() if ids is None else ids)
    return sum(it.changed for it in responses)


def _change(
    session: Session, request: pb.ChangeJobsRequest, which: Filter | Iterable[int]
) -> Steps[list[pb.ChangeJobsResponse]]:
    if isinstance(which, Filter):
        request.filter.CopyFrom(convert.item_filter(which))
        return [(yield from _all_pages(session, request))]
    # No ids make no request: one without ids would take all jobs.
    ids, responses = sorted(set(which)), []
    for at in range(0, len(ids), _MOST_IDS):
        request.ids[:] = ids[at : at + _MOST_IDS]
        responses.append((yield from _all_pages(session, request)))
    return responses


def _all_pages(session: Session, request: pb.ChangeJobsRequest) -> Steps[pb.ChangeJobsResponse]:
    """Makes all calls of a request, and logs what it has left out. The last response has the counts of all."""
    # With the token of a dry run, each call can be repeated at another replica.
    request.dry_run, request.page_token = True, ""
    token = (yield from session.call("ChangeJobs", request)).start_token
    while True:
        request.dry_run, request.page_token = False, token
        page: pb.ChangeJobsResponse = yield from session.call("ChangeJobs", request)
        if not (token := page.next_page_token):
            break
    for left in page.left_out:
        log.log(logging.INFO if left.why in _EXPECTED else logging.WARNING, "queue %r: %s", request.queue, left.message)
    warn_of_dead(request.queue, page.left_dead)
    return page


def move_items(session: Session, queue: str, *, to: str | None = None, limit: int | None = None) -> Steps[Moved]:
    """Moves ready items, by rising id: all, or `limit`. They become new items, without attempts.

    It takes no item that arrives after it has begun, so it ends even if they die again and come back. No item is lost
    or doubled, but after a failover more can have moved than it counts. If it raises, what has moved stays so.

    Args:
        to: The queue that gets them, which must exist. By default each goes back to the queue of its `source`.

    Raises:
        Full: A target cannot take all of them.
    """
    if limit is not None and limit < 1:
        raise ValueError("limit must be positive, or None for all")
    return _move(session, queue, Filter(state="ready"), to, limit=limit)


def move_items_by_id(
    session: Session,
    queue: str,
    which: Filter | Iterable[int],
    *,
    to: str | None = None,
    from_start: bool = False,
    resume: bool = False,
) -> Steps[Moved]:
    """`move_items` for the ready and delayed items that match a filter, or have these ids. They keep their delays.

    Without `to`, this retries chosen dead letters, and `retry_flow` explains `from_start` and `resume`.
    A filter on more than `state`, `key` and `cause` needs the right `read`. The log says why items have stayed.
    """
    return _move(session, queue, which, to, mode=convert.retry_mode(from_start, resume))


def _move(session: Session, queue: str, which: Filter | Iterable[int], to: str | None, **fields: Any) -> Steps[Moved]:
    # A variable that is empty by mistake must not send the items elsewhere.
    if to == "":
        raise ValueError("to cannot be empty: leave it out to move the items back to their sources")
    request = pb.ChangeJobsRequest(queue=queue, change="CHANGE_MOVE", to_queue=to, **fields)
    responses = yield from _change(session, request, which)
    moved, skipped = sum(it.changed for it in responses), sum(it.skipped for it in responses)
    left_out = sum(left.count for it in responses for left in it.left_out)
    return Moved(moved=moved, stayed=left_out + skipped, skipped=skipped)


def get_key(session: Session, queue: str, key: str) -> Steps[Key]:
    """Tells whether a key is taken, and by what: the reason why a push was skipped."""
    return convert.key((yield from session.call("GetKey", pb.GetKeyRequest(queue=queue, key=key))))


def free_key(session: Session, queue: str, key: str) -> Steps[bool]:
    """Frees a key that is kept by `keep_keys` or `key_window`. Returns whether it was kept.

    Its outdated jobs can then be retried. Without a window, an item that still has the key goes on holding it.
    A try of unknown outcome is not repeated.
    """
    return bool((yield from session.call("FreeKey", pb.FreeKeyRequest(queue=queue, key=key))).freed)


def free_all_keys(session: Session, queue: str) -> Steps[int]:
    """The same for all kept keys of a queue, 1,000 at a time. Returns how many it freed."""
    request, total = pb.FreeKeyRequest(queue=queue, oldest=True), 0
    while True:
        count: int = (yield from session.call("FreeKey", request)).count
        total += count
        if count < MAX_TOUCHED:
            return total
