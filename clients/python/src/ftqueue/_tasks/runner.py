"""Running jobs: each from its item to its ack or release."""

import asyncio
from collections.abc import Callable, Mapping

from .._flows.values import ON_FAILURE
from .._logger import log
from .._renewer import Keeper
from ..values import Item
from . import outcome
from .arguments import HEADER
from .events import matches
from .host import Host, TaskFacts
from .job import Job, Reject
from .misfit import unknown_task
from .outcome import GiveBack
from .pace import Pace
from .settle import Settler

# Seconds until a job that cannot start here now is offered again.
_LATER = 1.0


class Runner:
    """The jobs of one worker. `on_error` gets the errors that end a job outside its host.

    Attributes:
        running: The jobs that hold a lease.
        changed: Set whenever a job's function or the job ends.
    """

    def __init__(
        self, host: Host, keeper: Keeper, settler: Settler, pace: Pace, on_error: Callable[[Job, BaseException], None]
    ) -> None:
        self._host = host
        self._keeper = keeper
        self._settler = settler
        self._pace = pace
        self._on_error = on_error
        self._loop = asyncio.get_running_loop()
        # By lease: the job, and a future that is set to the reason when it must stop.
        self._jobs: dict[int, tuple[Job, asyncio.Future[str]]] = {}
        self._in_host: set[tuple[str, int]] = set()
        # Those of them that have started since the last `gather`.
        self._new: set[int] = set()
        self._gathered = asyncio.Event()
        self.running: set[asyncio.Task[None]] = set()
        self.changed = asyncio.Event()

    def free(self) -> int:
        return self._host.slots() - len(self._jobs)

    def items(self) -> list[Item]:
        return [job.item for job, _ in self._jobs.values()]

    def attempts(self, item: Item) -> bool:
        """Whether an attempt at this item is in progress, perhaps under an earlier lease."""
        return (item.queue, item.id) in self._in_host

    def rest(self, item: Item) -> float:
        """Seconds until the item's job can start."""
        if self.attempts(item) or not self._host.admits(item):
            return _LATER
        task = task_of(self._host.tasks, item)
        return self._pace.rest(item.queue, task.name) if task else 0

    def start(self, item: Item) -> None:
        task = task_of(self._host.tasks, item)
        if task and task.name in self._settler.declared.external:
            task = None
        job, stop = Job(item, task=task.name if task else ""), self._loop.create_future()
        if task:
            job._max_attempts = task.max_attempts
            self._pace.started(job)
        self._jobs[item.lease] = (job, stop)
        self._in_host.add((item.queue, item.id))
        self._new.add(item.lease)
        running = self._loop.create_task(self._run(job, stop))
        # An eager task can have ended already.
        if not running.done():
            self.running.add(running)

    async def gather(self, timeout: float) -> None:
        """Waits until the functions of the new jobs have ended. It waits for no job twice."""
        if self._new:
            self._gathered.clear()
            timer = self._loop.call_later(timeout, self._gathered.set)
            await self._gathered.wait()
            timer.cancel()
            self._new.clear()

    def stop(self, lease: int, why: str) -> None:
        if lease in self._jobs:
            job, stop = self._jobs[lease]
            job.cancelled |= why == outcome.CANCELLED
            if not stop.done():
                stop.set_result(why)

    def stop_all(self, why: str) -> None:
        for lease in self._jobs:
            self.stop(lease, why)

    def close(self) -> None:
        for left in self.running:
            left.cancel()
        self._host.close()

    async def _run(self, job: Job, stop: asyncio.Future[str]) -> None:
        running = asyncio.current_task(self._loop)
        try:
            back = await self._attempt(job, stop)
            if job.cancelled:
                # Its item is dead already, and a cancellation says nothing about its task's health.
                if not job._is_stuck:
                    await self._settler.confirm_stop(job)
                return
            if back:
                await self._give_back(job, back)
                return
            self._pace.succeeded(job)
            if refusal := await self._settler.succeeded(job):
                self._on_error(job, refusal)
        finally:
            del self._jobs[job.item.lease]
            self.running.discard(running)
            self.changed.set()
            self._keeper.drop([job.item])

    async def _attempt(self, job: Job, stop: asyncio.Future[str]) -> GiveBack | None:
        try:
            if not job.task:
                error = unknown_task(job.item)
            elif 0 < job._max_attempts < job.attempts:
                # The last attempt ended without a release, as when its job kills the worker.
                note = f"attempt {job.attempts} did not begin, because the task allows only {job._max_attempts}"
                error = Reject(f"{job.item.last_error or 'no attempt is left'}; {note}")
            else:
                if outcome.is_suspect(job.item):
                    log.warning("%r runs alone, because it may have ended a process", job)
                return await self._host.run(job, stop)
            self._on_error(job, error)
            return outcome.raised(job, error)
        finally:
            self._in_host.discard((job.item.queue, job.id))
            self._new.discard(job.item.lease)
            if not self._new:
                self._gathered.set()
            self.changed.set()

    async def _give_back(self, job: Job, back: GiveBack) -> None:
        if back.is_fault and job.task:
            self._pace.failed(job)
        await self._settler.release(job, back)


def task_of(tasks: Mapping[str, TaskFacts], item: Item) -> TaskFacts | None:
    # The right to publish must not let a caller choose among the subscriber's tasks.
    if HEADER in item.headers and not item.topic:
        return tasks.get(item.headers[HEADER])
    of_queue = [task for task in tasks.values() if task.queue == item.queue and not task.name.endswith(ON_FAILURE)]
    if item.topic:
        of_queue = [task for task in of_queue if any(matches(pattern, item.topic) for pattern in task.topics)]
    return of_queue[0] if len(of_queue) == 1 else None
