"""The calls of producers and workers. Each becomes a method of `Client` and of `AsyncClient`."""

import random
import time
from collections.abc import Iterable, Mapping, Sequence
from typing import Unpack

from ..errors import Error
from ..values import Item, ItemOptions, Misfit, NewItem, Received, Seconds
from . import convert, pb
from .session import Session
from .steps import Steps, Wait

Leases = Iterable[Item | int]
# A replica lets one Receive wait for 54 s at most.
_LONGEST_WAIT = 40.0
# The most seconds between two tries of a Receive that cannot wait.
_POLL = 1.0
_Batches = Mapping[str, Iterable[NewItem | bytes | str]]


def send(
    session: Session, queue: str, body: bytes | str, *, request_id: str | None = None, **options: Unpack[ItemOptions]
) -> Steps[int | None]:
    """Adds one item to a queue, as `push` does. Returns its id, or None if it was skipped because of its key."""
    return (yield from push(session, queue, [NewItem(body, **options)], request_id=request_id))[0]


def push(
    session: Session, queue: str, items: Iterable[NewItem | bytes | str], *, request_id: str | None = None
) -> Steps[list[int | None]]:
    """Adds any number of items to a queue, in order, and creates the queue if needed.

    Each request has up to 100 items and 1 MiB, and is stored whole or not at all. If one fails, the error's `ids` has
    those of the requests before it.

    Args:
        request_id: Makes it safe to repeat this call with the same items, even from another process: after an error
            whose outcome is unknown, or after a crash. No other call may ever use it.

    Returns:
        The items' ids; None for an item that was skipped because of its key.
    """
    return push_messages(session, queue, convert.new_items(items), request_id)


def push_messages(
    session: Session, queue: str, items: list[pb.NewItem], request_id: str | None
) -> Steps[list[int | None]]:
    ids: list[int | None] = []
    for part, batch in enumerate(convert.batches(items)):
        try:
            answer = yield from session.call_once(*_push_request(queue, batch, request_id), request_id, part)
        except Error as error:
            error.ids = ids
            raise
        ids += [id or None for id in answer.ids]
    return ids


def _push_request(queue: str, items: list[pb.NewItem], request_id: str | None) -> tuple[str, object]:
    if request_id and any(map(convert.has_options, items)):
        # The cluster stores the kind of call with a request_id, and the first try may come from a process of 0.6.0.
        return "Commit", pb.CommitRequest(pushes=[pb.Batch(queue=queue, items=items)])
    return "Push", pb.PushRequest(queue=queue, items=items)


def commit(
    session: Session,
    acks: Leases = (),
    pushes: Mapping[str, Iterable[NewItem | bytes | str]] | None = None,
    *,
    publishes: Mapping[str, Iterable[NewItem | bytes | str]] | None = None,
    siblings: Mapping[str, Iterable[NewItem | bytes | str]] | None = None,
    results: Mapping[int, bytes | str] | None = None,
    exceed_limits: bool = False,
    request_id: str | None = None,
) -> Steps[list[int | None]]:
    """Acks up to 100 leases and adds up to 100 items and 1 MiB to up to 8 queues and topics, all or nothing.

    Args:
        pushes: Items by queue.
        publishes: Items by topic, as for `publish`.
        siblings: Items by queue, which get the parent of the one job that is acked. That parent must allow it.
        results: By lease, what acked children return to their parents: up to 64 KiB each.
        exceed_limits: With `acks`, for a worker that is stopping: a queue takes up to 1,000 items and 16 MiB more than
            its own limits allow.

    Returns:
        The ids of the items of `pushes` and then of `siblings`, as `push` does.

    Raises:
        LeaseLost: One of the leases no longer counts.
    """
    request = commit_request(acks, pushes, publishes, siblings, exceed_limits)
    for lease, body in (results or {}).items():
        request.results.add(lease=lease, body=body.encode() if isinstance(body, str) else body)
    if not (request.acks or request.pushes or request.results):
        return []
    answer = yield from session.call_once("Commit", request, request_id)
    return [id or None for id in answer.ids]


def commit_request(
    acks: Leases, pushes: _Batches | None, publishes: _Batches | None, siblings: _Batches | None, exceed_limits: bool
) -> pb.CommitRequest:
    batches = convert.for_queues(pushes) + convert.for_queues(siblings, siblings=True)
    batches += [pb.Batch(topic=topic, items=convert.new_items(items)) for topic, items in (publishes or {}).items()]
    return pb.CommitRequest(acks=_numbers(acks), pushes=[it for it in batches if it.items], exceed_limits=exceed_limits)


def receive(
    session: Session,
    queues: str | Sequence[str],
    *,
    max_items: int = 1,
    lease: Seconds | None = None,
    wait: Seconds = 20,
    acks: Leases = (),
    worker: str = "",
) -> Steps[Received]:
    """Leases ready items to the caller. Returns none if the wait is over, or a lease among `acks` was lost.

    Args:
        queues: Up to 8. Items of earlier ones are taken first.
        max_items: 1 to 100.
        lease: How long the caller has the items: 1 s to 12 h. By default, the queue's setting.
        wait: How long to wait for the first item. It does not count towards the client's timeout.
        acks: Leases that are acked first, which saves a call. After a failover, `lost` can have leases that the first
            try has acked.
        worker: A name for operators: up to 100 bytes.
    """
    until = time.monotonic() + convert.seconds(wait)
    request = pb.ReceiveRequest(
        queues=[queues] if isinstance(queues, str) else queues,
        max_items=max_items,
        lease_duration=convert.duration(lease),
        wait=convert.duration(0),
        worker=worker,
    )
    if leases := _numbers(acks):
        lost = yield from ack(session, leases[convert.MAX_ITEMS :])
        # This one does not wait. A failover during a wait would repeat the acks, and report their leases as lost.
        request.acks.extend(leases[: convert.MAX_ITEMS])
        answer = yield from session.call("Receive", request)
        lost += answer.lost
        if answer.items or lost or time.monotonic() >= until:
            return Received(map(convert.item, answer.items), lost)
        request.ClearField("acks")
    while True:
        rest = min(max(until - time.monotonic(), 0), _LONGEST_WAIT)
        request.wait.FromSeconds(0)
        with session.shared.connections().waits.place() as can_wait:
            answer = yield from session.call("Receive", request, wait=rest if can_wait else 0)
        if answer.items or time.monotonic() >= until - 0.005:
            return Received(map(convert.item, answer.items))
        if not can_wait:
            yield Wait(min(random.uniform(0.5, 1) * _POLL, rest))


def ack(session: Session, leases: Leases) -> Steps[list[int]]:
    """Removes any number of items that are done. Returns the leases that no longer count."""
    lost: list[int] = []
    for some in hundreds(_numbers(leases)):
        lost += (yield from session.call_once("Ack", pb.AckRequest(leases=some))).lost
    return lost


def renew(session: Session, leases: Leases, *, lease: Seconds | None = None) -> Steps[list[int]]:
    """Renews any number of leases, by default for their original length. Returns those that no longer count."""
    lost: list[int] = []
    for some in hundreds(_numbers(leases)):
        request = pb.RenewRequest(leases=some, lease_duration=convert.duration(lease))
        lost += (yield from session.call("Renew", request)).lost
    return lost


def check_leases(session: Session, leases: Leases) -> Steps[list[int]]:
    """Returns those of any number of leases whose items were cancelled. It writes nothing."""
    cancelled: list[int] = []
    for some in hundreds(_numbers(leases)):
        cancelled += (yield from session.call("CheckLeases", pb.CheckLeasesRequest(leases=some))).cancelled
    return cancelled


def stored_error(error: str) -> str:
    """As much of it as the cluster keeps."""
    return error.encode(errors="backslashreplace")[:1000].decode(errors="ignore")


def release(
    session: Session,
    leases: Leases,
    *,
    error: str = "",
    delay: Seconds | None = None,
    untried: bool = False,
    dead: bool = False,
    snooze: bool = False,
    not_begun: bool = False,
    misfit: Misfit | None = None,
) -> Steps[list[int]]:
    """Gives any number of leased items back.

    Args:
        error: What went wrong. Its first 1,000 bytes are kept.
        delay: When the next attempt may begin: up to 366 days. By default, as the queue's policy says.
        untried: The job was not begun, so this does not count as an attempt.
        dead: Another attempt would not help.
        snooze: The job asks to run later. This is `untried`, but outside a group the item joins the end of the queue.
        not_begun: None of the job's code has run. This is `untried`, and the delivery does not count against a rate.
        misfit: Instead of those: this worker's `code` cannot run the job, or the cluster has no `room` for what it must
            save. It costs no attempt, and the cluster chooses the delay.

    Returns:
        The leases that no longer count. After a failover, these can include leases that the first try has released.
    """
    text = stored_error(error)
    lost: list[int] = []
    for some in hundreds(_numbers(leases)):
        request = pb.ReleaseRequest(
            leases=some,
            error=text,
            delay=convert.duration(delay),
            untried=untried or snooze or not_begun,
            dead=dead,
            snooze=snooze,
            not_begun=not_begun,
            misfit=misfit and f"MISFIT_{misfit.upper()}",
        )
        lost += (yield from session.call("Release", request)).lost
    return lost


def add_tracebacks(session: Session, queue: str, tracebacks: Mapping[str, Leases]) -> Steps[bool]:
    """Adds the tracebacks of failed attempts to the job history. Call it after `release`. Workers of an `App` do.

    Args:
        tracebacks: The leases that have failed, by text: up to 100 texts of 16,000 bytes, with 64 KiB and 1,000 leases
            in all.

    Returns:
        False if the replica has dropped them, as in a storm of failures.
    """
    entries = [pb.Traceback(text=text, leases=_numbers(leases)) for text, leases in tracebacks.items()]
    request = pb.AddTracebacksRequest(queue=queue, tracebacks=entries)
    return bool((yield from session.call("AddTracebacks", request)).sequence)


def hundreds(numbers: list[int]) -> list[list[int]]:
    return [numbers[at : at + convert.MAX_ITEMS] for at in range(0, len(numbers), convert.MAX_ITEMS)]


def _numbers(leases: Leases) -> list[int]:
    return list(dict.fromkeys(map(convert.lease, leases)))
