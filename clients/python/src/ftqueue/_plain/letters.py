"""Finds a job that has gone to a dead-letter queue."""

import contextlib
from collections.abc import Callable

from ..errors import Denied, NotFound
from ..values import Item
from . import convert, pb, queues
from .session import Session
from .steps import Steps

# How many dead-letter queues in a row are followed.
_DEPTH = 4


def places(session: Session, queue: str) -> Steps[list[str]]:
    """The dead-letter queues that can have jobs of a queue, as far as the caller can follow them."""
    found: list[pb.Queue] = []
    with contextlib.suppress(Denied, NotFound):
        place = yield from _queue(session, queue)
        while len(found) < _DEPTH and place.policy.dead_queue not in ("", queue, *(it.name for it in found)):
            place = yield from _queue(session, place.policy.dead_queue)
            found.append(place)
    return [it.name for it in found if it.ready or it.leased or it.delayed or it.dead]


def locate(
    session: Session, queue: str, *, id: int | None = None, key: str | None = None, key_scope: str = ""
) -> Steps[Item | None]:
    """The dead letter that had this id in `queue`, or the newest with this key that has no other scope.

    None also if the caller may not read the dead-letter queue.
    """
    wanted = pb.ItemFilter(source_queue=queue, source_ids=[id] if id else [], key=key)
    with contextlib.suppress(Denied, NotFound):
        for place in (yield from places(session, queue)):
            if item := (yield from _search(session, place, wanted, key_scope)):
                return item
    return None


def cancel(
    session: Session, queue: str, id: int | None, key: str | None, scope: str, is_wanted: Callable[[Item], bool]
) -> Steps[int]:
    """Cancels the ready letters of the job with this id or of those with this key, as far as the caller may."""
    wanted = pb.ItemFilter(source_queue=queue, source_ids=[id] if id else [], key=key, states=["STATE_READY"])
    cancelled = 0
    for place in (yield from places(session, queue)) if id or key else ():
        with contextlib.suppress(Denied, NotFound):
            search = pb.FindItemsRequest(queue=place, filter=wanted)
            found = yield from queues.list_pages(
                session, "FindItems", search, None, lambda it: map(convert.item, it.items)
            )
            ids = yield from current(session, place, list(filter(is_wanted, found)), scope if key else "")
            for at in range(0, len(ids), queues.MAX_TOUCHED):
                part = ids[at : at + queues.MAX_TOUCHED]
                request = pb.ChangeItemsRequest(queue=place, action="ACTION_CANCEL", ids=part, states=["STATE_READY"])
                cancelled += (yield from session.call("ChangeItems", request)).changed
    return cancelled


def current(session: Session, queue: str, items: list[Item], scope: str) -> Steps[list[int]]:
    """The ids of items with one key, without superseded ones. Filters still find those, but their key and scope do not."""
    newest: dict[str, int] = {}
    for its, key in {it.key_scope or scope: it.key for it in items if scope}.items():
        with contextlib.suppress(NotFound):
            newest[its] = (yield from queues.get_item(session, queue, key=key, key_scope=its)).id
    return [it.id for it in items if not scope or it.id <= newest.get(it.key_scope or scope, 0)]


def _queue(session: Session, name: str) -> Steps[pb.Queue]:
    queue: pb.Queue = (yield from session.call("GetQueue", pb.GetQueueRequest(queue=name))).queue
    return queue


def _search(session: Session, name: str, wanted: pb.ItemFilter, scope: str) -> Steps[Item | None]:
    # Keys have an index. So a search is needed only if another source has used the same key.
    if wanted.key:
        try:
            newest = yield from queues.get_item(session, name, key=wanted.key, key_scope=scope)
        except NotFound:
            return None
        if newest.source and newest.source.queue == wanted.source_queue:
            return newest
    request, last = pb.FindItemsRequest(queue=name, filter=wanted), None
    while True:
        page = yield from session.call("FindItems", request)
        own = [item for item in page.items if not scope or item.key_scope in ("", scope)]
        last = convert.item(own[-1]) if own else last
        if not page.next_page_token or (last and wanted.source_ids):
            return last
        request.page_token = page.next_page_token
