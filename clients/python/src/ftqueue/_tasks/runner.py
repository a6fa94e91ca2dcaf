"""Running jobs: each from its item to its ack or release."""

import asyncio
import logging
from collections.abc import Callable, Mapping
from typing import Any

from ..leases import LeaseKeeper
from ..values import Item
from .call import call_task
from .events import matches
from .job import Job, JobStopped, Refused, Reject, Retry
from .misfit import Misfit, misfit
from .pace import Pace
from .settle import Settler
from .task import HEADER, Task
from .threads import Threads

log = logging.getLogger("ftqueue")
# Seconds for a stopped job to end, before its item is released anyway.
GRACE = 5.0


class Runner:
    """The jobs of one worker. `on_error` gets each exception that ends one, except a `Retry` of its own.

    Attributes:
        running: The jobs that hold a lease.
        stuck: The functions that still run, although their items were released.
        changed: Set whenever a job ends.
    """

    def __init__(
        self,
        tasks: Mapping[str, Task[Any]],
        keeper: LeaseKeeper,
        settler: Settler,
        pace: Pace,
        on_error: Callable[[Job, BaseException], None],
    ) -> None:
        self._tasks = tasks
        self._keeper = keeper
        self._settler = settler
        self._pace = pace
        self._on_error = on_error
        self._threads = Threads()
        # By lease: a future that is set to the reason when that job must stop.
        self._stops: dict[int, asyncio.Future[str]] = {}
        self._jobs: dict[int, Job] = {}
        self.stuck: set[asyncio.Task[BaseException | None]] = set()
        self.running: set[asyncio.Task[None]] = set()
        self.changed = asyncio.Event()

    def __len__(self) -> int:
        return len(self.running) + len(self.stuck)

    def rest(self, item: Item) -> float:
        """Seconds until the item's task can start a job."""
        task = self._task_of(item)
        return self._pace.rest(item.queue, task.name) if task else 0

    def start(self, item: Item) -> None:
        task = self._task_of(item)
        job = Job(item, task=task.name if task else "")
        if task:
            self._pace.started(job)
        self._stops[item.lease] = asyncio.get_running_loop().create_future()
        self._jobs[item.lease] = job
        self._count(asyncio.create_task(self._run(job, task)), self.running)

    def stop(self, lease: int, why: str) -> None:
        if (stop := self._stops.get(lease)) and not stop.done():
            stop.set_result(why)

    def cancel(self, lease: int) -> None:
        if job := self._jobs.get(lease):
            job.cancelled = True
            self.stop(lease, "cancelled")

    def stop_all(self, why: str) -> None:
        for lease in self._stops:
            self.stop(lease, why)

    def close(self) -> None:
        for left in (*self.running, *self.stuck):
            left.cancel()
        self._threads.close()

    def _count(self, task: asyncio.Task[Any], among: set[Any]) -> None:
        among.add(task)
        task.add_done_callback(among.discard)
        task.add_done_callback(lambda _: self.changed.set())

    async def _run(self, job: Job, task: Task[Any] | None) -> None:
        try:
            error = await self._attempt(job, task)
            if job.cancelled:
                # Its item is dead already, and a cancellation says nothing about its task's health.
                return
            if error is not None:
                await self._failed(job, error, task)
                return
            self._pace.succeeded(job)
            if refusal := await self._settler.succeeded(job):
                self._on_error(job, refusal)
        finally:
            del self._stops[job.item.lease], self._jobs[job.item.lease]
            self._keeper.drop([job.item])

    async def _failed(self, job: Job, error: BaseException, task: Task[Any] | None) -> None:
        is_last = task is not None and 0 < task.max_attempts <= job.attempts
        if isinstance(error, Misfit) or not isinstance(error, Retry):
            self._on_error(job, error)
        if isinstance(error, Misfit):
            # Only once for each item: its last error shows that this has happened before.
            log.log(
                logging.DEBUG if job.item.last_error else logging.WARNING, "%r waits for another worker: %s", job, error
            )
            await self._settler.release(job, str(error), untried=True, delay=self._pace.spread(error.wait))
            return
        is_dead = is_last or isinstance(error, Reject | Refused)
        if isinstance(error, Retry | Reject):
            log.log(logging.INFO if isinstance(error, Retry) and not is_last else logging.ERROR, "%r: %r", job, error)
        else:
            if task:
                self._pace.failed(job)
            outcome = "; no attempt follows" if is_dead else ""
            log.error("%r failed: %r%s", job, error, outcome, exc_info=error if error.__traceback__ else None)
        await self._settler.failed(job, error, dead=is_dead)

    async def _attempt(self, job: Job, task: Task[Any] | None) -> BaseException | None:
        if not task:
            which = f"for the topic {job.item.topic!r}" if job.item.topic else repr(job.item.headers.get(HEADER, ""))
            return misfit(job.item, LookupError(f"this worker has no task {which}"))
        if 0 < task.max_attempts < job.attempts:
            # The last attempt ended without a release, as when its job kills the worker.
            return Reject(job.item.last_error or "no attempt is left")
        if task.time_limit:
            # If the job blocks this process, `_watch` cannot stop it. The keeper then lets its lease end.
            self._keeper.hold([job.item], limit=task.time_limit + GRACE)
        call = asyncio.create_task(call_task(task, job, self._threads))
        error = await self._watch(job, call, task.time_limit)
        if task.time_limit and not job.cancelled:
            self._keeper.hold([job.item])
        return error

    async def _watch(
        self, job: Job, call: asyncio.Task[BaseException | None], limit: float | None
    ) -> BaseException | None:
        stop = self._stops[job.item.lease]
        either: list[asyncio.Future[Any]] = [call, stop]
        try:
            await asyncio.wait(either, timeout=limit, return_when=asyncio.FIRST_COMPLETED)
        finally:
            is_stopped = call.cancel()
        if not is_stopped:
            return call.result()
        job._stopped = stop.result() if stop.done() else f"stopped at its time limit of {limit:g} s"
        await asyncio.wait([call], timeout=GRACE)
        if not call.done():
            log.error("%r does not stop; it keeps its place in this worker", job)
            self._count(call, self.stuck)
        return JobStopped(job._stopped)

    def _task_of(self, item: Item) -> Task[Any] | None:
        # The right to publish must not let a caller choose among the subscriber's tasks.
        if HEADER in item.headers and not item.topic:
            return self._tasks.get(item.headers[HEADER])
        of_queue = [task for task in self._tasks.values() if task.queue == item.queue]
        if item.topic:
            of_queue = [task for task in of_queue if any(matches(pattern, item.topic) for pattern in task.topics)]
        return of_queue[0] if len(of_queue) == 1 else None
