"""The calls that manage queues, items and schedules. Each becomes a method of `Client` and of `AsyncClient`."""

from collections.abc import Callable, Iterable, Mapping
from typing import Any, TypeVar, Unpack

from google.protobuf.json_format import MessageToDict

from .._logger import log
from ..errors import NotFound
from ..values import Item, NewItem, Page, Queue, QueueSettings, Schedule, State
from . import convert, pb
from .session import Session
from .steps import Steps

T = TypeVar("T")
# The most that one request lists, removes, retries or moves.
MAX_TOUCHED = 1_000


def set_queue(
    session: Session,
    queue: str,
    *,
    annotations: Mapping[str, str | None] | None = None,
    must_exist: bool = False,
    must_be_new: bool = False,
    override: bool = False,
    clear_overrides: str | Iterable[str] = (),
    **settings: Unpack[QueueSettings],
) -> Steps[Queue]:
    """Changes the settings that are given, and creates the queue if needed. Returns the queue as it is now.

    Args:
        annotations: Texts for people and programs, such as an owner. None removes a key, and other keys stay. A queue
            has at most 200, with keys of 1 to 1,000 bytes, and 64 KiB in all.
        must_exist: Raise `NotFound` if there is no such queue.
        must_be_new: Raise an `Error` with the reason `QUEUE_EXISTS` if there is one. A try of unknown outcome is then
            not repeated.
        override: These settings hold until they are cleared, whatever workers declare. A call without it then changes
            only the values that return afterwards.
        clear_overrides: First ends the overrides of these settings, or with `"*"` of all.
    """
    request = convert.set_queue(queue, settings)
    request.must_exist, request.must_be_new = must_exist, must_be_new
    for key, text in (annotations or {}).items():
        if text is None:
            request.remove_annotations.append(key)
        else:
            request.annotations[key] = text

    request.as_override = override
    names = [clear_overrides] if isinstance(clear_overrides, str) else clear_overrides
    request.clear_overrides.extend(map(convert.override_name, names))
    return convert.queue((yield from session.call("SetQueue", request)).queue)


def get_queue(session: Session, queue: str) -> Steps[Queue]:
    """A queue's settings and counts. Raises `NotFound` if there is no such queue."""
    # Unlike GetQueue, a list is never refused: a queue on which the caller has no permission counts as missing.
    # The queue is listed first under this prefix, unless its name is an integer: those come last.
    limit = None if queue.lstrip("-").isdigit() else 1
    for found in (yield from list_queues(session, queue, limit=limit)):
        if found.name == queue:
            return found
    raise NotFound(f"no queue is named {queue!r}", code="NOT_FOUND", reason="QUEUE_NOT_FOUND", outcome="executed")


def get_annotations(session: Session, queue: str) -> Steps[dict[str, str]]:
    """The annotations that `set_queue` gave to a queue. Raises `NotFound` if there is no such queue."""
    return dict((yield from session.call("GetQueue", pb.GetQueueRequest(queue=queue))).queue.annotations)


def delete_queue(session: Session, queue: str) -> Steps[None]:
    """Deletes a queue with its schedules, subscriptions and items. A try of unknown outcome is not repeated."""
    yield from session.call("DeleteQueue", pb.DeleteQueueRequest(queue=queue))


def list_queues(
    session: Session, prefix: str = "", *, limit: int | None = None, page_token: str = ""
) -> Steps[Page[Queue]]:
    """Lists the queues whose names begin with `prefix`: all, or the first `limit`."""
    request = pb.ListQueuesRequest(prefix=prefix, page_token=page_token)
    return list_pages(session, "ListQueues", request, limit, lambda answer: map(convert.queue, answer.queues))


def list_items(
    session: Session, queue: str, *, state: State | None = None, limit: int | None = 100, page_token: str = ""
) -> Steps[Page[Item]]:
    """Lists the first `limit` items by id, with their bodies; all if it is None."""
    request = pb.ListItemsRequest(queue=queue, state=convert.state(state), page_token=page_token)
    return list_pages(session, "ListItems", request, limit, lambda answer: map(convert.item, answer.items))


def get_item(
    session: Session, queue: str, *, id: int | None = None, key: str | None = None, key_scope: str = ""
) -> Steps[Item]:
    """The item with this id, or the newest one with this key. Raises `NotFound` if there is none.

    Args:
        key_scope: With a key, jobs of other scopes are left out.
    """
    if (id is None) == (key is None):
        raise TypeError("give either id or key")
    request = pb.GetItemRequest(queue=queue, id=id, key=key, key_scope=key_scope if key else "")
    return convert.item((yield from session.call("GetItem", request)).item)


def why_dead(queue: str, left: Iterable[pb.LeftDead]) -> list[str]:
    """One line for each reason, in the cluster's words."""
    by_reason: dict[int, list[pb.LeftDead]] = {}
    for each in left:
        by_reason.setdefault(each.reason, []).append(each)
    return [
        f"{sum(it.count for it in same)} job(s) of queue {queue!r} stay dead: {same[0].message}"
        for same in by_reason.values()
    ]


def warn_of_dead(queue: str, left: Iterable[pb.LeftDead]) -> None:
    """The other jobs were retried, and the caller needs their count. So this is no error."""
    for why in why_dead(queue, left):
        log.warning("%s", why)


def set_schedule(
    session: Session, queue: str, name: str, cron: str, item: NewItem | bytes | str = b"", *, time_zone: str = ""
) -> Steps[Schedule]:
    """Creates or replaces a schedule. With the same cron and time zone as before, its next time stays.


    Args:
        cron: Minute, hour, day of month, month and day of week, such as `30 2 * * MON-FRI`; a macro such as `@daily`;
            or an interval such as `@every 10s` or `@every 1d12h`.
        item: Up to 32 KiB, without `delay` or `due_time`.
        time_zone: A name of the IANA database, such as `Europe/Berlin`; UTC by default.
    """
    schedule = pb.Schedule(queue=queue, name=name, cron=cron, time_zone=time_zone, item=convert.scheduled_item(item))
    response = yield from session.call("SetSchedule", pb.SetScheduleRequest(schedule=schedule))
    return convert.schedule(response.schedule)


def delete_schedule(session: Session, queue: str, name: str) -> Steps[None]:
    """Deletes a schedule. Succeeds if there is none."""
    yield from session.call("DeleteSchedule", pb.DeleteScheduleRequest(queue=queue, name=name))


def list_schedules(
    session: Session, queue: str, *, limit: int | None = None, page_token: str = ""
) -> Steps[Page[Schedule]]:
    """Lists the schedules of a queue by name: all, or the first `limit`."""
    request = pb.ListSchedulesRequest(queue=queue, page_token=page_token)
    return list_pages(session, "ListSchedules", request, limit, lambda answer: map(convert.schedule, answer.schedules))


def status(session: Session) -> Steps[dict[str, Any]]:
    """The `StatusResponse` of the replica that the client calls now, in protobuf's JSON form."""
    return MessageToDict((yield from session.call("Status", pb.StatusRequest())), preserving_proto_field_name=True)


def list_pages(
    session: Session, method: str, request: Any, limit: int | None, values: Callable[[Any], Iterable[T]]
) -> Steps[Page[T]]:
    if limit is not None and limit < 1:
        raise ValueError("limit must be positive, or None for all")
    page: Page[T] = Page()
    while True:
        request.page_size = min(MAX_TOUCHED, limit - len(page)) if limit else MAX_TOUCHED
        answer = yield from session.call(method, request)
        page.extend(values(answer))
        request.page_token = page.next_page_token = answer.next_page_token
        if not answer.next_page_token or len(page) == limit:
            return page
