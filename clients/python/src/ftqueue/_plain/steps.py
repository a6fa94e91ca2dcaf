"""A call is a generator that yields what it waits for. So threads and asyncio share all logic but this file's."""

import asyncio
import concurrent.futures
import contextlib
import select
import threading
import time
from collections.abc import Callable, Generator
from typing import Any, NamedTuple, TypeVar, cast

T = TypeVar("T")
# In seconds. `poll` refuses a timeout of over 24 days.
_LONGEST_POLL = 3600


class Ready(NamedTuple):
    """Waits for at most so many seconds until a socket can be read, or else written."""

    descriptor: int
    or_writable: bool
    seconds: float


class Wait(NamedTuple):
    """Waits for so many seconds, or until the future is done."""

    seconds: float
    future: concurrent.futures.Future[Any] | None = None


class BlocksLoop:
    """The generator gets whether its waits block an event loop, as those of a plain call in a coroutine do."""


Steps = Generator[Ready | Wait | BlocksLoop, Any, T]


def run(steps: Steps[T]) -> T:
    result: object = None
    try:
        while True:
            step, result = steps.send(result), None
            if isinstance(step, Ready):
                _poll(step)
            elif isinstance(step, BlocksLoop):
                result = asyncio._get_running_loop() is not None
            elif step.future:
                concurrent.futures.wait([step.future], max(step.seconds, 0))
            else:
                time.sleep(step.seconds)
    except StopIteration as end:
        return cast(T, end.value)
    finally:
        steps.close()


async def run_async(steps: Steps[T]) -> T:
    try:
        while True:
            step = steps.send(None)
            if not isinstance(step, BlocksLoop):
                await _carry_out(step)
    except StopIteration as end:
        return cast(T, end.value)
    finally:
        steps.close()


def _poll(step: Ready) -> None:
    descriptor, seconds = step.descriptor, min(max(step.seconds, 0), _LONGEST_POLL)
    # Windows and eventlet have only `select`, which elsewhere fails for descriptors from 1,024 on.
    if hasattr(select, "poll"):
        poll = select.poll()
        poll.register(descriptor, select.POLLIN | select.POLLOUT * step.or_writable)
        poll.poll(seconds * 1000)
    else:
        select.select([descriptor], [descriptor] * step.or_writable, [], seconds)


async def _carry_out(step: Ready | Wait) -> None:
    # The streams of asyncio would tie a client to one event loop.
    loop = asyncio.get_running_loop()
    ended: asyncio.Future[None] = loop.create_future()

    def end() -> None:
        if not ended.done():
            ended.set_result(None)

    def end_from_any_thread() -> None:
        # The loop may have been closed.
        with contextlib.suppress(RuntimeError):
            loop.call_soon_threadsafe(end)

    timer = loop.call_later(step.seconds, end)
    watched = None
    try:
        if isinstance(step, Ready):
            try:
                loop.add_reader(step.descriptor, end)
                watched = step
                if step.or_writable:
                    loop.add_writer(step.descriptor, end)
            except NotImplementedError:
                # The default loop of Windows cannot watch a socket.
                threading.Thread(target=_poll_then, args=(step, end_from_any_thread), daemon=True).start()
        elif step.future:
            step.future.add_done_callback(lambda _: end_from_any_thread())
        await ended
    finally:
        timer.cancel()
        if watched:
            loop.remove_reader(watched.descriptor)
            if watched.or_writable:
                loop.remove_writer(watched.descriptor)


def _poll_then(step: Ready, ended: Callable[[], None]) -> None:
    # A call that is cancelled closes its socket.
    with contextlib.suppress(OSError):
        _poll(step)
    ended()
