"""Async sends that would wait for a request name share one request. A send that finds a free name goes at once.

A burst of sends can block the event loop for seconds, and no request can move meanwhile. So a send's timeout counts from
the loop's next turn.
"""

import asyncio
import copy
import dataclasses
import time
from collections.abc import Iterable
from typing import Any, Unpack

from ..errors import Denied, Error, Full, Unavailable
from ..values import ItemOptions, NewItem
from . import convert, failure, pb
from . import items as plain
from .session import Session
from .steps import run_async

# In seconds. A send overruns its timeout by this much for its request's own error, which says more than a timeout.
_OVERRUN = 0.25
# Each request ends with its last send, so its wait for a name needs no limit of its own.
_FOREVER = 366 * 86_400.0

# The request that further sends can join, by the client's names, the event loop and the queue.
_Lane = tuple[object, asyncio.AbstractEventLoop, str]
_open: dict[_Lane, "_Merged"] = {}


async def send(
    session: Session, queue: str, body: bytes | str, *, request_id: str | None = None, **options: Unpack[ItemOptions]
) -> int | None:
    """`Client.send`. Many concurrent sends share requests, as for `push`."""
    return (await push(session, queue, [NewItem(body, **options)], request_id=request_id))[0]


async def push(
    session: Session, queue: str, items: Iterable[NewItem | bytes | str], *, request_id: str | None = None
) -> list[int | None]:
    """`Client.push`. Single items that wait behind other calls share requests, unless they have `replace` or `request_id`."""
    new, names = convert.new_items(items), session.shared.connections().names
    lane = (names, asyncio.get_running_loop(), queue)
    # Of several items with `replace` in one request, only the last gets an id.
    if len(new) != 1 or new[0].replace or request_id is not None:
        _open.pop(lane, None)
        return await run_async(plain.push_messages(session, queue, new, request_id))
    if lane not in _open and names.has_free():
        return [(await _at_once(session, *plain.push_request(queue, new))).ids[0] or None]
    if lane not in _open or not _open[lane].has_room(new[0]):
        _open[lane] = _Merged(session, lane)
    return [await _open[lane].join(new[0], session.timeout)]


async def _at_once(session: Session, method: str, request: pb.PushRequest | pb.CommitRequest) -> Any:
    turns = [time.monotonic()]
    asyncio.get_running_loop().call_soon(lambda: turns.append(time.monotonic()))
    try:
        return await run_async(session.call_once(method, request))
    except Unavailable as error:
        if turns[-1] - turns[0] < _OVERRUN or not request.HasField("request"):
            raise
        first = error
    # The request has kept its name, so it still counts once.
    try:
        return await run_async(session.call(method, request, deadline=turns[-1] + session.timeout))
    except Error as error:
        if first.outcome == "unknown" and error.outcome == "not_executed":
            raise first from None
        raise


@dataclasses.dataclass(eq=False)
class _Send:
    item: pb.NewItem
    timeout: float
    deadline: float
    outcome: asyncio.Future[int | None]
    # The deadline of the request in flight that has it.
    sent_until: float | None = None
    error: Exception | None = None

    @property
    def size(self) -> int:
        """As a queue's `max_bytes` counts it."""
        return len(self.item.body) + sum(len(f"{name}{text}".encode()) + 2 for name, text in self.item.headers.items())

    def fail(self, error: Exception) -> None:
        if not self.outcome.done():
            self.error = copy.copy(error)
            self.outcome.set_exception(self.error)


class _Merged:
    """Its own task makes the request, so that no caller's cancellation ends it for the others."""

    def __init__(self, session: Session, lane: _Lane) -> None:
        self._session, self._lane = session, lane
        _, self._loop, self._queue = lane
        self._sends: list[_Send] = []
        self._bytes = self._callers = 0
        self._task: asyncio.Task[None] | None = None
        # The sends that have joined in this turn of the loop, by their timeouts.
        self._untimed: dict[float, list[_Send]] = {}
        self._timers: list[asyncio.Handle] = []

    def has_room(self, item: pb.NewItem) -> bool:
        return len(self._sends) < convert.MAX_ITEMS and self._bytes + convert.size(item) <= convert.MAX_BYTES

    async def join(self, item: pb.NewItem, timeout: float) -> int | None:
        send = _Send(item, timeout, time.monotonic() + timeout, self._loop.create_future())
        self._sends.append(send)
        self._bytes += convert.size(item)
        self._callers += 1
        if not self._untimed:
            self._timers.append(self._loop.call_soon(self._start_timers))
        self._untimed.setdefault(timeout, []).append(send)
        if not self._task:
            self._task = self._loop.create_task(self._deliver(self._sends))
        try:
            return await send.outcome
        finally:
            self._callers -= 1
            if not self._callers:
                self._close()
                self._task.cancel()
                for timer in self._timers:
                    timer.cancel()

    def _start_timers(self) -> None:
        for timeout, sends in self._untimed.items():
            for send in sends:
                send.deadline = time.monotonic() + timeout
            self._timers.append(self._loop.call_later(timeout, self._time_out, sends))
        self._untimed = {}

    def _time_out(self, sends: list[_Send]) -> None:
        for send in sends:
            if send.sent_until is None:
                send.fail(failure.not_sent())
            elif send.sent_until > send.deadline + _OVERRUN:
                send.fail(Unavailable("no answer came in time", code="DEADLINE_EXCEEDED", reason="NO_ANSWER"))

    def _close(self) -> None:
        if _open.get(self._lane) is self:
            del _open[self._lane]

    async def _deliver(self, sends: list[_Send]) -> None:
        try:
            await self._request(sends)
        except asyncio.CancelledError:
            # A program that ends may cancel all tasks that it finds.
            self._close()
            for send in self._sends:
                send.outcome.cancel()
            raise
        except Exception as error:  # noqa: BLE001 - the callers raise it
            if len(sends) > 1 and _may_concern_only_some(error):
                await self._regroup(sends, error)
            else:
                for send in sends:
                    send.fail(error)

    async def _request(self, sends: list[_Send]) -> None:
        """Removes from `sends` those that have ended before the request leaves."""
        if all(send.outcome.done() for send in sends):
            return self._close()
        names = self._session.shared.connections().names
        name = await run_async(names.take(time.monotonic() + _FOREVER))
        self._close()
        self._start_timers()
        sends[:] = [send for send in sends if not send.outcome.done()]
        if not sends:
            return names.give(name)
        deadline = max(send.deadline for send in sends)
        for send in sends:
            send.sent_until = deadline
        method, request = plain.push_request(self._queue, [send.item for send in sends])
        session = Session(self._session.shared, max(deadline - time.monotonic(), 0))
        answer = await run_async(session.call_as(name, method, request, deadline))
        for send, id in zip(sends, answer.ids, strict=True):
            if not send.outcome.done():
                send.outcome.set_result(id or None)

    async def _regroup(self, sends: list[_Send], error: Exception) -> None:
        """Sends the halves one after the other, which keeps the order."""
        for send in sends:
            send.sent_until = None
            # Its timer may have passed while it was in flight.
            if send.deadline <= time.monotonic():
                send.fail(failure.not_sent())
        first, second = sends[: len(sends) // 2], sends[len(sends) // 2 :]
        await self._deliver(first[:])
        # Otherwise a full queue would cost two requests for each send. But one with a key may need no room.
        refused = [send for send in first if isinstance(send.error, Full)]
        if isinstance(error, Full) and refused:
            smallest = min(refused, key=lambda send: send.size)
            for send in second:
                if not send.item.key and send.size >= smallest.size:
                    send.fail(smallest.error or error)
        await self._deliver(second)


def _may_concern_only_some(error: Exception) -> bool:
    """After an unknown outcome, another request could store a job twice."""
    return isinstance(error, Error) and error.outcome != "unknown" and not isinstance(error, Unavailable | Denied)
