"""Async sends that would wait for a request name share one request. A send that finds a free name goes at once.

The shared requests of a queue go one after the other, as those of a long push do. That keeps their order, and a busy
cluster is not flooded with tries that time out. A burst of sends can block the event loop for seconds, and no request
can move meanwhile. So a send's timeout counts from the loop's next turn.
"""

import asyncio
import copy
import dataclasses
import math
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

# While the requests before it get answers, a send waits for up to so many of the client's timeouts.
_PATIENCE = 6


@dataclasses.dataclass
class _Lane:
    """The shared requests of one client's names, event loop and queue."""

    key: tuple[object, asyncio.AbstractEventLoop, str]
    turn: asyncio.Lock = dataclasses.field(default_factory=asyncio.Lock)
    requests: int = 0
    # The one that further sends can join.
    open: "_Merged | None" = None
    # When the last one got an answer.
    progress: float = -math.inf


_lanes: dict[object, _Lane] = {}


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
    # Of several items with `replace` in one request, only the last gets an id.
    if len(new) != 1 or new[0].replace or request_id is not None:
        return await run_async(plain.push_messages(session, queue, new, request_id))
    if names.has_free():
        return [(await _at_once(session, pb.PushRequest(queue=queue, items=new))).ids[0] or None]
    key = (names, asyncio.get_running_loop(), queue)
    lane = _lanes.get(key) or _lanes.setdefault(key, _Lane(key))
    if not (lane.open and lane.open.has_room(new[0])):
        lane.open = _Merged(session, lane)
    return [await lane.open.join(new[0], session)]


async def _at_once(session: Session, request: pb.PushRequest) -> Any:
    turns = [time.monotonic()]
    asyncio.get_running_loop().call_soon(lambda: turns.append(time.monotonic()))
    try:
        return await run_async(session.call_once("Push", request))
    except Unavailable as error:
        if turns[-1] - turns[0] < _OVERRUN or not request.HasField("request"):
            raise
        first = error
    # The request has kept its name, so it still counts once.
    try:
        return await run_async(session.call("Push", request, deadline=turns[-1] + session.timeout))
    except Error as error:
        if first.outcome == "unknown" and error.outcome == "not_executed":
            raise first from None
        raise


@dataclasses.dataclass(eq=False)
class _Send:
    item: pb.NewItem
    session: Session
    outcome: asyncio.Future[int | None]
    began: float = 0
    # The deadline of the request in flight that has it.
    sent_until: float | None = None
    error: Exception | None = None

    def deadline(self, progress: float) -> float:
        timeout = self.session.timeout
        since = self.began if self.session.is_strict else max(self.began, progress)
        return min(since + timeout, self.began + _PATIENCE * timeout)

    def fail(self, error: Exception) -> None:
        if not self.outcome.done():
            self.error = copy.copy(error)
            self.outcome.set_exception(self.error)


class _Merged:
    """Its own task makes the request, so that no caller's cancellation ends it for the others."""

    def __init__(self, session: Session, lane: _Lane) -> None:
        self._session, self._lane = session, lane
        _, self._loop, self._queue = lane.key
        self._sends: list[_Send] = []
        self._bytes = self._callers = 0
        self._task: asyncio.Task[None] | None = None
        # The sends that have joined in this turn of the loop.
        self._untimed: list[_Send] = []
        self._timer: asyncio.Handle | None = None

    def has_room(self, item: pb.NewItem) -> bool:
        return len(self._sends) < convert.MAX_ITEMS and self._bytes + convert.size(item) <= convert.MAX_BYTES

    async def join(self, item: pb.NewItem, session: Session) -> int | None:
        send = _Send(item, session, self._loop.create_future())
        self._sends.append(send)
        self._bytes += convert.size(item)
        self._callers += 1
        if not self._untimed:
            self._loop.call_soon(self._watch)
        self._untimed.append(send)
        if not self._task:
            self._lane.requests += 1
            self._task = self._loop.create_task(self._in_turn())
            self._task.add_done_callback(self._ended)
        try:
            return await send.outcome
        finally:
            self._callers -= 1
            if not self._callers:
                self._close()
                self._task.cancel()

    def _watch(self) -> None:
        """Fails the sends whose time is over, and sets the timer for the next one."""
        now, later = time.monotonic(), []
        while self._untimed:
            self._untimed.pop().began = now
        for send in (each for each in self._sends if not each.outcome.done()):
            if (deadline := send.deadline(self._lane.progress)) > now:
                later.append(deadline)
            elif send.sent_until is None:
                send.fail(failure.not_sent())
            elif send.sent_until > deadline + _OVERRUN:
                send.fail(Unavailable("no answer came in time", code="DEADLINE_EXCEEDED", reason="NO_ANSWER"))
        if self._timer:
            self._timer.cancel()
        self._timer = self._loop.call_later(min(later) - now, self._watch) if later else None

    def _close(self) -> None:
        if self._lane.open is self:
            self._lane.open = None

    def _ended(self, _: object) -> None:
        self._close()
        # A program that ends may cancel all tasks that it finds.
        for send in self._sends:
            send.outcome.cancel()
        self._watch()
        self._lane.requests -= 1
        if not self._lane.requests:
            del _lanes[self._lane.key]

    async def _in_turn(self) -> None:
        async with self._lane.turn:
            await self._deliver(self._sends)

    async def _deliver(self, sends: list[_Send]) -> None:
        try:
            await self._request(sends)
        except Exception as error:  # noqa: BLE001 - the callers raise it
            if is_refusal := _may_concern_only_some(error):
                self._lane.progress = time.monotonic()
            if is_refusal and len(sends) > 1:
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
        self._watch()
        sends[:] = [send for send in sends if not send.outcome.done()]
        if not sends:
            return names.give(name)
        deadline = max(send.deadline(self._lane.progress) for send in sends)
        for send in sends:
            send.sent_until = deadline
        request = pb.PushRequest(queue=self._queue, items=[send.item for send in sends])
        session = Session(self._session.shared, max(deadline - time.monotonic(), 0))
        answer = await run_async(session.call_as(name, "Push", request, deadline))
        self._lane.progress = time.monotonic()
        for send, id in zip(sends, answer.ids, strict=True):
            if not send.outcome.done():
                send.outcome.set_result(id or None)

    async def _regroup(self, sends: list[_Send], error: Exception) -> None:
        """Sends the halves one after the other, which keeps the order."""
        for send in sends:
            send.sent_until = None
        self._watch()
        first, second = sends[: len(sends) // 2], sends[len(sends) // 2 :]
        await self._deliver(first[:])
        # Otherwise a full queue would cost two requests for each send. But one with a key may need no room.
        refused = [send for send in first if isinstance(send.error, Full)]
        if isinstance(error, Full) and refused:
            smallest = min(refused, key=lambda send: convert.stored_size(send.item))
            for send in second:
                if not send.item.key and convert.stored_size(send.item) >= convert.stored_size(smallest.item):
                    send.fail(smallest.error or error)
        await self._deliver(second)


def _may_concern_only_some(error: Exception) -> bool:
    """After an unknown outcome, another request could store a job twice."""
    return isinstance(error, Error) and error.outcome != "unknown" and not isinstance(error, Unavailable | Denied)
