"""The calls that find and change items, and those for keys. Each becomes a method of `Client` and of `AsyncClient`."""

import contextlib
import logging
from collections.abc import Iterable
from typing import get_args

from ..errors import Denied, NotFound
from ..values import Change, Filter, Item, Key, Moved, Page
from . import convert, pb
from .queues import MAX_TOUCHED, change_ids, list_pages, select, thousands, warn_of_dead
from .session import Session
from .steps import Steps

log = logging.getLogger("ftqueue")
# How many dead-letter queues in a row are searched.
_DEPTH = 4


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

    It first finds all matches, which needs the right `read`, and then changes 1,000 at a time. It leaves out an item
    that has left the filter's states meanwhile, and does not retry one that has run since. So each is changed once.
    After a failover the count can be too low. A retry by ids is not repeated after a try of unknown outcome.

    A retry also moves the queue's dead letters back that match or had these ids, unless the filter is `Filter()`.
    They get new ids. It takes cancelled and expired jobs only by their ids, or by a filter with a key or a cause.
    If a job cannot return, a warning says why.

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
    request = pb.ChangeItemsRequest(queue=queue, action=f"ACTION_{change.upper()}", mode=mode)
    if isinstance(which, Filter):
        search = pb.FindItemsRequest(queue=queue, filter=convert.item_filter(which), ids_only=True)
        ids, next_lease = yield from select(session, search)
        request.states.extend(search.filter.states)
        request.before_lease = next_lease if is_retry else 0
        request.failed_only = is_retry and not (which.key or which.cause)
        # The letters are found first too, so that a job that dies again is not retried twice.
        dead = (yield from _letters(session, queue, _among_letters(queue, which))) if is_retry else {}
    else:
        ids, dead = sorted(set(which)), {}
        # A search of the dead-letter queue takes long, so a single id gets one only if it needs it.
        if is_retry and len(ids) > 1:
            dead = yield from _letters(session, queue, [pb.ItemFilter(source_ids=part) for part in thousands(ids)])
    total = yield from change_ids(session, request, ids)
    if is_retry and not isinstance(which, Filter) and len(ids) == 1 and not total:
        dead = yield from _letters(session, queue, [pb.ItemFilter(source_ids=ids)])
    for place, found in dead.items():
        try:
            total += (yield from move_items_by_id(session, place, found, from_start=from_start, resume=resume)).moved
        except Denied as error:
            log.warning("%d dead letter(s) of queue %r stay in %r: %s", len(found), queue, place, error)
    return total


def dead_queues(session: Session, queue: str) -> Steps[list[str]]:
    """The dead-letter queues that can have ready jobs of a queue, as far as the caller can follow them."""
    found: list[pb.Queue] = []
    with contextlib.suppress(Denied, NotFound):
        place = (yield from session.call("GetQueue", pb.GetQueueRequest(queue=queue))).queue
        while len(found) < _DEPTH and place.policy.dead_queue not in ("", queue, *(it.name for it in found)):
            place = (yield from session.call("GetQueue", pb.GetQueueRequest(queue=place.policy.dead_queue))).queue
            found.append(place)
    return [it.name for it in found if it.ready]


def _among_letters(queue: str, which: Filter) -> list[pb.ItemFilter]:
    """The filter for the dead letters of a queue, if it means any. As in `ftqueue retry`, an empty one does not."""
    wanted = convert.item_filter(which)
    takes_dead = not wanted.states or pb.Item.STATE_DEAD in wanted.states
    return [wanted] if takes_dead and wanted.ByteSize() and which.source in (None, queue) and not which.parent else []


def _letters(session: Session, queue: str, filters: list[pb.ItemFilter]) -> Steps[dict[str, list[int]]]:
    """The ids of a queue's dead letters that match any of the filters, by the queue that has them."""
    found: dict[str, list[int]] = {}
    for place in (yield from dead_queues(session, queue)) if filters else ():
        try:
            for wanted in filters:
                search = pb.FindItemsRequest(queue=place, filter=wanted, ids_only=True)
                search.filter.states[:], search.filter.source_queue = [pb.Item.STATE_READY], queue
                found.setdefault(place, []).extend((yield from select(session, search))[0])
        except Denied as error:
            log.warning("the dead letters of queue %r stay in %r: %s", queue, place, error)
    return found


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
    A filter needs the right `read`.
    """
    if to == "":
        raise ValueError("to cannot be empty: leave it out to move the items back to their sources")
    mode = convert.retry_mode(from_start, resume)
    if isinstance(which, Filter):
        search = pb.FindItemsRequest(queue=queue, filter=convert.item_filter(which), ids_only=True)
        which, _ = yield from select(session, search)
    ids, moved, skipped, left = sorted(set(which)), 0, 0, list[pb.LeftDead]()
    for part in thousands(ids):
        request = pb.MoveItemsByIdRequest(queue=queue, to_queue=to, ids=part, mode=mode)
        answer = yield from session.call("MoveItemsById", request)
        moved, skipped = moved + answer.moved, skipped + answer.skipped
        left += answer.left_dead
    warn_of_dead(queue, left)
    return Moved(moved=moved, stayed=len(ids) - moved, skipped=skipped)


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
