"""A call is a generator that yields what it waits for. So threads and asyncio share all logic but this file's."""

import asyncio
import concurrent.futures
import contextlib
import time
from collections.abc import Generator
from typing import Any, NamedTuple, TypeVar, cast

from ..errors import Error
from .link import Link

T = TypeVar("T")


class Try(NamedTuple):
    """Sends a request once. The generator gets the answer's bytes, or an `Error`."""

    link: Link
    path: str
    request: bytes
    timeout: float


class Wait(NamedTuple):
    """Waits for so many seconds, or until the future is done."""

    seconds: float
    future: concurrent.futures.Future[Any] | None = None


Steps = Generator[Try | Wait, Any, T]


def run(steps: Steps[T]) -> T:
    result: bytes | Error | None = None
    with contextlib.closing(steps):
        while True:
            try:
                step = steps.send(result)
            except StopIteration as end:
                return cast(T, end.value)
            result = None
            if isinstance(step, Try):
                result = step.link.call(step.path, step.request, step.timeout)
            elif step.future:
                concurrent.futures.wait([step.future], max(step.seconds, 0))
            else:
                time.sleep(step.seconds)


async def run_async(steps: Steps[T]) -> T:
    result: bytes | Error | None = None
    with contextlib.closing(steps):
        while True:
            try:
                step = steps.send(result)
            except StopIteration as end:
                return cast(T, end.value)
            result = await _carry_out(step)


async def _carry_out(step: Try | Wait) -> bytes | Error | None:
    # grpc.aio would tie a client to one event loop.
    loop = asyncio.get_running_loop()
    ended: asyncio.Future[bytes | Error | None] = loop.create_future()

    def end(result: bytes | Error | None = None) -> None:
        if not ended.done():
            ended.set_result(result)

    def end_from_any_thread(result: bytes | Error | None = None) -> None:
        # The loop may have been closed.
        with contextlib.suppress(RuntimeError):
            loop.call_soon_threadsafe(end, result)

    if isinstance(step, Try):
        cancel = step.link.start(step.path, step.request, step.timeout, end_from_any_thread)
    else:
        cancel = loop.call_later(step.seconds, end).cancel
        if step.future:
            step.future.add_done_callback(lambda _: end_from_any_thread())
    try:
        return await ended
    finally:
        cancel()
