"""The calls that find and change items, and those for keys. Each becomes a method of `Client` and of `AsyncClient`."""

import logging
from collections.abc import Iterable
from typing import get_args

from ..errors import Denied
from ..values import Change, Filter, Item, Key, Moved, Page
from . import convert, letters, pb
from .queues import MAX_TOUCHED, list_pages, warn_of_skipped
from .session import Session
from .steps import Steps

log = logging.getLogger("ftqueue")


def find_items(
    session: Session, queue: str, filter: Filter, *, limit: int | None = 100, page_token: str = ""
) -> Steps[Page[Item]]:
    """Lists the first `limit` items that match, by id, with their bodies; all if it is None."""
    request = pb.FindItemsRequest(queue=queue, filter=convert.item_filter(filter), page_token=page_token)
    return list_pages(session, "FindItems", request, limit, lambda answer: map(convert.item, answer.items))


def change_items(session: Session, queue: str, change: Change, which: Filter | Iterable[int]) -> Steps[int]:
    """Retries, cancels or removes the items that match a filter, or those with these ids. Returns how many.

    It first finds all matches, which needs the right `read`, and then changes 1,000 at a time. It leaves out an item
    that has left the filter's states meanwhile, and does not retry one that has run since. So each is changed once.
    After a failover the count can be too low. A retry by ids is not repeated after a try of unknown outcome.

    A retry also moves the queue's dead letters back that match or had these ids, unless the filter is `Filter()`.
    They get new ids. With `keep_keys`, an item whose key was used since stays dead, and a warning says so.

    Args:
        change: `retry` makes dead items ready. `retry_now` makes delayed ones ready too. `cancel` makes items dead,
            and their workers stop them. It also marks dead items that have failed as cancelled. `remove` removes them.
    """
    if change not in get_args(Change):
        raise ValueError(f"change must be one of {', '.join(get_args(Change))}, not {change!r}")
    is_retry = change in ("retry", "retry_now")
    request = pb.ChangeItemsRequest(queue=queue, action=f"ACTION_{change.upper()}")
    if isinstance(which, Filter):
        search = pb.FindItemsRequest(queue=queue, filter=convert.item_filter(which), ids_only=True)
        ids, next_lease = yield from select(session, search)
        request.states.extend(search.filter.states)
        request.before_lease = next_lease if is_retry else 0
        # The letters are found first too, so that a job that dies again is not retried twice.
        dead = (yield from _letters(session, queue, _among_letters(queue, which))) if is_retry else {}
    else:
        ids, dead = sorted(set(which)), {}
        # A search of the dead-letter queue takes long, so a single id gets one only if it needs it.
        if is_retry and len(ids) > 1:
            dead = yield from _letters(session, queue, [pb.ItemFilter(source_ids=part) for part in _parts(ids)])
    total = skipped = 0
    for part in _parts(ids):
        request.ids[:] = part
        answer = yield from session.call("ChangeItems", request)
        total, skipped = total + answer.changed, skipped + answer.skipped
    warn_of_skipped(queue, skipped)
    if is_retry and not isinstance(which, Filter) and len(ids) == 1 and not total:
        dead = yield from _letters(session, queue, [pb.ItemFilter(source_ids=ids)])
    for place, found in dead.items():
        try:
            total += (yield from move_items_by_id(session, place, found)).moved
        except Denied as error:
            log.warning("%d dead letter(s) of queue %r stay in %r: %s", len(found), queue, place, error)
    return total


def _parts(ids: list[int]) -> list[list[int]]:
    return [ids[at : at + MAX_TOUCHED] for at in range(0, len(ids), MAX_TOUCHED)]


def _among_letters(queue: str, which: Filter) -> list[pb.ItemFilter]:
    """The filter for the dead letters of a queue, if it means any. As in `ftqueue retry`, an empty one does not."""
    wanted = convert.item_filter(which)
    takes_dead = not wanted.states or pb.Item.STATE_DEAD in wanted.states
    return [wanted] if takes_dead and wanted.ByteSize() and which.source in (None, queue) and not which.parent else []


def _letters(session: Session, queue: str, filters: list[pb.ItemFilter]) -> Steps[dict[str, list[int]]]:
    """The ids of a queue's dead letters that match any of the filters, by the queue that has them."""
    found: dict[str, list[int]] = {}
    for place in (yield from letters.places(session, queue)) if filters else ():
        try:
            for wanted in filters:
                search = pb.FindItemsRequest(queue=place, filter=wanted, ids_only=True)
                search.filter.states[:], search.filter.source_queue = [pb.Item.STATE_READY], queue
                found.setdefault(place, []).extend((yield from select(session, search))[0])
        except Denied as error:
            log.warning("the dead letters of queue %r stay in %r: %s", queue, place, error)
    return found


def move_items_by_id(
    session: Session, queue: str, which: Filter | Iterable[int], *, to: str | None = None
) -> Steps[Moved]:
    """`move_items` for the ready and delayed items that match a filter, or have these ids. They keep their delays.

    Without `to`, this retries chosen dead letters. A filter needs the right `read`.
    """
    if to == "":
        raise ValueError("to cannot be empty: leave it out to move the items back to their sources")
    if isinstance(which, Filter):
        search = pb.FindItemsRequest(queue=queue, filter=convert.item_filter(which), ids_only=True)
        which, _ = yield from select(session, search)
    ids, moved, skipped = sorted(set(which)), 0, 0
    for part in _parts(ids):
        request = pb.MoveItemsByIdRequest(queue=queue, to_queue=to, ids=part)
        answer = yield from session.call("MoveItemsById", request)
        moved, skipped = moved + answer.moved, skipped + answer.skipped
    warn_of_skipped(queue, skipped)
    return Moved(moved=moved, stayed=len(ids) - moved, skipped=skipped)


def select(session: Session, search: pb.FindItemsRequest) -> Steps[tuple[list[int], int]]:
    """The ids of all matches, and the first lease after the search began."""
    ids: list[int] = []
    next_leases: list[int] = []
    while True:
        page = yield from session.call("FindItems", search)
        ids += page.ids
        next_leases.append(page.next_lease)
        if not page.next_page_token:
            return ids, min(next_leases)
        search.page_token = page.next_page_token


def get_key(session: Session, queue: str, key: str) -> Steps[Key]:
    """Tells whether a key is taken, and by what: the reason why a push was skipped."""
    return convert.key((yield from session.call("GetKey", pb.GetKeyRequest(queue=queue, key=key))))


def free_key(session: Session, queue: str, key: str) -> Steps[bool]:
    """Frees a key that is kept by `keep_keys` or `key_window`. Returns whether it was kept.

    Without a window, an item that still has the key goes on holding it. A try of unknown outcome is not repeated.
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
