"""Runs attempts in this process, and stops them."""

import asyncio
import dataclasses
import functools
import logging
from collections.abc import Callable, Mapping
from typing import Any

from ..values import Item
from . import outcome
from .call import Call
from .causes import free_frames, only_retries
from .host import GRACE
from .job import Job, JobStopped
from .misfit import Misfit, unknown_task
from .offshoots import follow_pools
from .outcome import GiveBack
from .task import Task
from .threads import Threads
from .time_limit import Stalls, TimeLimit, reached

log = logging.getLogger("ftqueue")
# A job can block the process in ways that are not traced to it. So its limit moves only this often.
_EXTENSIONS = 3
# Seconds between two looks at what a stopped job has left running.
_POLL = 0.1
# The most seconds for what a failed job has left running.
_LINGER = 60.0


class Local:
    """A `Host`.

    Args:
        on_error: For tests. It gets each exception that ends a job, except a `Retry`, with its local variables.
        on_limit: Gets a job with a time limit, and the seconds within which it must end; None once it has.
    """

    isolates = False

    def __init__(
        self,
        tasks: Mapping[str, Task[Any]],
        concurrency: int = 1,
        *,
        on_error: Callable[[Job, BaseException], None] | None = None,
        on_limit: Callable[[Job, float | None], None] = lambda *_: None,
    ) -> None:
        self.tasks = tasks
        self._concurrency = concurrency
        self._on_error, self._on_limit = on_error, on_limit
        self._threads = Threads()
        self._stalls: Stalls | None = None
        self._started = self._running = 0
        # The jobs that go on although they were stopped, each with its queue and id.
        self._stuck: dict[asyncio.Task[None], tuple[str, int]] = {}
        follow_pools()

    def slots(self) -> int:
        return self._concurrency - len(self._stuck)

    def admits(self, item: Item) -> bool:
        return (item.queue, item.id) not in self._stuck.values()

    def why_not_live(self) -> str:
        return "" if self.slots() > 0 else "all its jobs hang, and cannot be stopped"

    async def run(
        self, job: Job, stop: asyncio.Future[str], may_begin: Callable[[], bool] = lambda: True
    ) -> GiveBack | None:
        """`may_begin` is called just before the job's code, in its thread."""
        if not (task := self.tasks.get(job.task)):
            return self._raised(job, unknown_task(job.item))
        job._max_attempts = task.max_attempts
        self._started += 1
        self._running += 1
        try:
            return await self._watch(Call(task, job, self._limit_of(task), may_begin), stop)
        finally:
            self._running -= 1
            if task.time_limit:
                self._on_limit(job, None)

    def close(self) -> None:
        for left in self._stuck:
            left.cancel()
        if self._stalls:
            self._stalls.close()
        self._threads.close()

    def _limit_of(self, task: Task[Any]) -> TimeLimit | None:
        if not task.time_limit:
            return None
        self._stalls = self._stalls or Stalls()
        has_company, started = self._running > 1, self._started
        return TimeLimit(task.time_limit, self._stalls, lambda: has_company or self._started > started)

    async def _watch(self, call: Call, stop: asyncio.Future[str]) -> GiveBack | None:
        # Not `asyncio.wait`: that takes one more turn of the event loop, in which another job can end the process.
        loop = asyncio.get_running_loop()
        woken = loop.create_future()

        def wake(_: object = None) -> None:
            if not woken.done():
                woken.set_result(None)

        async def run() -> BaseException | None:
            error = await call.run(self._threads)
            wake()
            return error

        job, running, timer = call.job, loop.create_task(run()), None
        # In case other code cancels it before it begins.
        running.add_done_callback(wake)
        stop.add_done_callback(wake)
        try:
            for _ in range(1 + _EXTENSIONS):
                left = call.limit.left() if call.limit else None
                if running.done() or stop.done() or (left is not None and left <= 0):
                    break
                if left is not None:
                    self._on_limit(job, left + GRACE)
                    timer = loop.call_later(left, wake)
                await woken
                woken = loop.create_future()
        finally:
            if timer:
                timer.cancel()
            is_stopped = running.cancel()
        if is_stopped:
            job._stopped = stop.result() if stop.done() else reached(call.task.time_limit or 0)
            return await self._stopped(call, running)
        if job._stopped:
            # A save has found that the lease is lost.
            return await self._stopped(call, running)
        if (error := running.result()) is not None:
            return await self._failed(call, self._raised(job, error), stop)
        return None if job._has_begun else outcome.NOT_BEGUN

    async def _failed(self, call: Call, back: GiveBack, stop: asyncio.Future[str]) -> GiveBack:
        """Keeps the job while its work goes on, as after a timeout around `to_thread`. A retry would overlap that."""
        # A job that asks to run again may have started a process in order to check on it then.
        works = functools.partial(call.offshoots.any_works, processes=back.is_fault)
        if not works():
            return back
        ending = asyncio.create_task(_until_not(works))
        either: list[asyncio.Future[Any]] = [ending, stop]
        left = min(call.limit.left() + GRACE, _LINGER) if call.limit else _LINGER
        await asyncio.wait(either, timeout=left, return_when=asyncio.FIRST_COMPLETED)
        return back if ending.done() else self._stuck_until(ending, call.job, back)

    async def _stopped(self, call: Call, running: asyncio.Task[BaseException | None]) -> GiveBack:
        job, ending = call.job, asyncio.create_task(_end_of(call, running))
        await asyncio.wait([ending], timeout=GRACE)
        if self._on_error and not job.cancelled:
            self._on_error(job, JobStopped(job._stopped))
        if ending.done():
            return outcome.stopped(job, job._stopped)
        return self._stuck_until(ending, job, self.does_not_stop(job))

    def _stuck_until(self, ending: asyncio.Task[None], job: Job, back: GiveBack) -> GiveBack:
        self._stuck[ending] = (job.item.queue, job.id)
        ending.add_done_callback(self._stuck.pop)
        return dataclasses.replace(back, is_stuck=True)

    def does_not_stop(self, job: Job) -> GiveBack:
        log.error("%r does not stop, and keeps its slot. Only `python -m ftqueue` can kill a job", job)
        return outcome.stopped(job, job._stopped)

    def _raised(self, job: Job, error: BaseException) -> GiveBack:
        back = outcome.raised(job, error)
        if self._on_error and (isinstance(error, Misfit) or not only_retries(error)):
            self._on_error(job, error)
        else:
            free_frames(error)
        return back


async def _end_of(call: Call, running: asyncio.Task[BaseException | None]) -> None:
    """Waits until nothing is left of a stopped job. It is cancelled too if the job never began."""
    if (error := await running) is not None:
        free_frames(error)
    await _until_not(call.offshoots.any_runs)


async def _until_not(goes_on: Callable[[], bool]) -> None:
    while goes_on():
        await asyncio.sleep(_POLL)
