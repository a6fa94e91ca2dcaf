"""Runs attempts in this process, and stops them.

A stop raises in the job. If the job has not ended after the grace period, it is stuck: its attempt ends all the same,
and only the end of the process ends its work.
"""

import asyncio
import os
import time
from collections import Counter
from collections.abc import Callable, Mapping
from concurrent.futures import BrokenExecutor
from typing import Any

from .._logger import log
from ..errors import Error
from ..values import Item
from . import offshoots, outcome, remains
from .call import Call
from .causes import free_frames, only_retries
from .host import GRACE
from .job import Job, JobStopped
from .misfit import OtherCode, unknown_task
from .outcome import GiveBack
from .task import Task
from .threads import Threads
from .time_limit import Stalls, TimeLimit, reached
from .watch import Watch

# A job can block the process in ways that are not traced to it. So its limit moves only this often.
_EXTENSIONS = 3
# The least seconds between two looks at a limit that is paused.
_PAUSED = 0.05
# The share of the grace period that a stopped job's command has. In the rest, the job notices its end.
_PATIENCE = 0.8
# The most seconds for what a failed job has left running.
_LINGER = 60.0
# A worker carries so many stuck jobs for each slot but one. The attempts of one job count for no more than that.
_STUCK_PER_SLOT = 4
# With more it takes no jobs. It ends once its others have, unless a stuck one ends within so many seconds.
_HOPELESS = 30.0


class Local:
    """A `Host`.

    Args:
        on_error: For tests. It gets each exception that ends a job, except a `Retry`, with its local variables.
        on_limit: Gets a job with a time limit, and the seconds within which it must end; None once it has.

    Attributes:
        was_signalled: This process got a signal to stop. A terminal and systemd send that to subprocesses too.
    """

    isolates = was_signalled = False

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
        self._watcher: Watch | None = None
        self._started = 0
        self._running: set[Call] = set()
        # The jobs that go on although they were stopped, and when the last one joined them.
        self._stuck: dict[asyncio.Task[None], Call] = {}
        self._last_stuck = 0.0
        self._is_draining = False
        offshoots.follow()

    def capacity(self) -> int:
        return self._concurrency

    def slots(self) -> int:
        if len(self._stuck) < self._concurrency:
            return self._concurrency
        attempts = Counter((it.job.item.queue, it.job.id) for it in self._stuck.values())
        stuck = sum(min(count, _STUCK_PER_SLOT) for count in attempts.values())
        return 0 if stuck > _STUCK_PER_SLOT * (self._concurrency - 1) else self._concurrency

    def admits(self, item: Item) -> bool:
        earlier = (it for it in self._stuck.values() if (it.job.item.queue, it.job.id) == (item.queue, item.id))
        return not any(map(remains.goes_on, earlier))

    def why_not_live(self) -> str:
        """A restart must wait for the healthy jobs."""
        return "" if self.slots() or self._running else "too many jobs hang, and cannot be stopped"

    def hung(self) -> list[str]:
        return [f"{call.job!r} does not stop" for call in self._stuck.values()]

    def check(self) -> None:
        """Raises `Error` if it can no longer work."""
        if self.why_not_live() and time.monotonic() > self._last_stuck + _HOPELESS:
            jobs = remains.listed([f"{it.job!r} in {remains.describe(it)}" for it in self._stuck.values()])
            log.error("the worker ends, because too many jobs do not stop: %s", jobs)
            remains.abandon(list(self._stuck.values()))
            raise Error(f"too many jobs do not stop: {jobs}", reason="JOBS_HANG")

    async def run(
        self,
        job: Job,
        stop: asyncio.Future[str],
        may_begin: Callable[[], bool] = lambda: True,
        on_return: Callable[[], None] = lambda: None,
    ) -> GiveBack | None:
        """`may_begin` is called just before the job's code, in its thread. So is `on_return` after a plain function's success."""
        if not (task := self.tasks.get(job.task)):
            return self._raised(job, unknown_task(job.item))
        job._max_attempts, job._must_leave = task.max_attempts, lambda: self._is_draining
        self._started += 1
        if not self._watcher:
            self._watcher = Watch(self._running, self._concurrency)
        call = Call(task, job, self._limit_of(task, job), may_begin)
        call.on_return = on_return
        self._running.add(call)
        try:
            return await self._watch(call, stop)
        finally:
            self._running.remove(call)
            if task.time_limit:
                self._on_limit(job, None)

    def threads_for_hooks(self) -> Threads:
        """A single thread runs both, so that jobs can use whatever start hooks have opened. The caller closes it.

        With more, that would work only until two jobs run at once. So the hooks get their own, and the first job fails.
        """
        return self._threads.shared() if self._concurrency == 1 else Threads()

    def drain(self) -> None:
        self._is_draining = True

    def close(self) -> None:
        for left in self._stuck:
            left.cancel()
        if self._stalls:
            self._stalls.close()
        if self._watcher:
            self._watcher.close()
        self._threads.close()

    def _limit_of(self, task: Task[Any], job: Job) -> TimeLimit | None:
        if not task.time_limit:
            return None
        self._stalls = self._stalls or Stalls()
        has_company, started = bool(self._running), self._started
        on_move = job._on_move or (lambda _: None)
        limit = TimeLimit(task.time_limit, self._stalls, lambda: has_company or self._started > started, on_move)
        job._untimed = limit.pause
        return limit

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
            extensions, paused, has_paused = 0, 0.0, False
            while extensions <= _EXTENSIONS:
                left = call.limit.left() if call.limit else None
                if running.done() or stop.done() or (left is not None and left <= 0):
                    break
                if left is not None:
                    self._on_limit(job, left + GRACE)
                    timer = loop.call_later(max(left, _PAUSED) if has_paused else left, wake)
                await woken
                woken = loop.create_future()
                before, paused = paused, call.limit.paused() if call.limit else 0
                if not (has_paused := paused > before):
                    extensions += 1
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
            after_signal = self.was_signalled and (
                call.offshoots.may_have_started_a_process() or isinstance(error, BrokenExecutor)
            )
            return await self._failed(call, self._raised(job, error, after_signal=after_signal), stop)
        return None if job._has_begun else outcome.NOT_BEGUN

    async def _failed(self, call: Call, back: GiveBack, stop: asyncio.Future[str]) -> GiveBack:
        """Keeps the job while its work goes on, as after a timeout around `to_thread`. A retry would overlap that."""
        if not call.offshoots.calls:
            return back
        ending = asyncio.create_task(remains.end_of_calls(call))
        either: list[asyncio.Future[Any]] = [ending, stop]
        left = min(call.limit.left() + GRACE, _LINGER) if call.limit else _LINGER
        await asyncio.wait(either, timeout=left, return_when=asyncio.FIRST_COMPLETED)
        if not ending.done():
            self._note_stuck(call, ending)
        return back

    async def _stopped(self, call: Call, running: asyncio.Task[BaseException | None]) -> GiveBack:
        job, command = call.job, remains.Command(call)
        ending = asyncio.create_task(remains.end(call, running, command, _PATIENCE * GRACE, self._has_left_work))
        await asyncio.wait([ending], timeout=GRACE)
        if self._on_error and not job.cancelled:
            self._on_error(job, JobStopped(job._stopped))
        left = "" if ending.done() else self._note_stuck(call, ending)
        return outcome.stopped(job, job._stopped, left, call.traceback)

    def _has_left_work(self, call: Call) -> bool:
        """Its subprocesses do not count, because they can be helpers that run as long as this process."""
        return bool(call.offshoots.calls)

    def _note_stuck(self, call: Call, ending: asyncio.Task[None]) -> str:
        """Returns what still runs."""
        log.warning("%r does not stop in process %d: %s", call.job, os.getpid(), left := remains.describe(call))
        self._stuck[ending], self._last_stuck = call, time.monotonic()
        call.job._is_stuck = True
        ending.add_done_callback(self._stuck.pop)
        if call.offshoots.calls:
            # Stuck calls must not fill the pool of the other jobs, nor hold up the end of `asyncio.run`.
            asyncio.get_running_loop().set_default_executor(offshoots.LoopExecutor())
        return left

    def _raised(self, job: Job, error: BaseException, *, after_signal: bool = False) -> GiveBack:
        back = outcome.raised(job, error, after_signal=after_signal)
        if self._on_error and (isinstance(error, OtherCode) or not only_retries(error)):
            self._on_error(job, error)
        else:
            free_frames(error)
        return back
