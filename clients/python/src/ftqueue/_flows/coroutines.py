"""Keeps asyncio from hiding the end of a run: `gather` would make a value of it, and a timeout would be dropped."""

import asyncio
import contextlib
import gc
import inspect
from collections.abc import Callable, Iterator
from types import MethodType
from typing import Any, cast

# Seconds for the cancellation of a job to reach its other tasks.
_REACHES = 1.0
_WITH_TIMEOUT = (asyncio.wait_for.__code__, asyncio.wait.__code__)


class Root:
    """The present task, in which an async job awaits `work`, and the other tasks and threads that make its calls."""

    def __init__(self, work: object) -> None:
        self._task, self._work = cast(asyncio.Task[Any], asyncio.current_task()), work

    def interrupt(self) -> None:
        """The run has ended. Elsewhere than in the job's own task, an exception would not be enough."""
        if _present_task() is not self._task:
            self._soon(self._task.cancel)

    def if_under_timeout(self, then: Callable[[], None]) -> None:
        """Calls that soon, if the job's task or the present one is inside a timeout of asyncio."""
        starts = [self._work, (task := _present_task()) and task is not self._task and task.get_coro()]
        # Only a suspended coroutine shows what it is inside.
        self._soon(lambda: then() if any(map(_has_timeout, starts)) else None)

    async def settle(self) -> None:
        """Lets both take effect. If another task ended before the cancellation reaches it, a `gather` could return."""
        await asyncio.sleep(0)
        if asyncio.current_task() is not self._task and asyncio.get_running_loop() is self._task.get_loop():
            await asyncio.wait([self._task], timeout=_REACHES)
            raise asyncio.CancelledError

    def _soon(self, call: Callable[[], object]) -> None:
        def unless_over() -> None:
            if not inspect.iscoroutine(self._work) or self._work.cr_frame:
                call()

        # The loop may have been closed.
        with contextlib.suppress(RuntimeError):
            self._task.get_loop().call_soon_threadsafe(unless_over)


def _present_task() -> asyncio.Task[Any] | None:
    return asyncio.current_task() if asyncio._get_running_loop() else None


def _has_timeout(coroutine: Any) -> bool:
    while inspect.iscoroutine(coroutine) and coroutine.cr_frame:
        if coroutine.cr_code in _WITH_TIMEOUT and coroutine.cr_frame.f_locals["timeout"] is not None:
            return True
        if any(it.when() is not None and "[active]" in repr(it) for it in _timeouts(coroutine)):
            return True
        coroutine = coroutine.cr_await
    return False


def _timeouts(coroutine: object) -> Iterator[asyncio.Timeout]:
    """`async with` keeps its manager on the stack, or before Python 3.14 a method of it."""
    for held in gc.get_referents(coroutine):
        if type(manager := held.__self__ if type(held) is MethodType else held) is asyncio.Timeout:
            yield manager
