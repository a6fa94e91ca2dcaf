"""What a test calls."""

import asyncio
import contextlib
import dataclasses
import math
import sys
from collections.abc import Collection, Iterator
from typing import Any, Self, TypedDict, Unpack

from .._flows.pause import pause
from .._flows.values import Ending
from .._plain import convert, pb
from .._plain.replicas import Replicas
from .._plain.steps import run
from .._tasks import outcome, register, results
from .._tasks.app import App, redirect_apps
from .._tasks.events import matches
from .._tasks.job import FlowError, Job
from .._tasks.local import Local
from .._tasks.runner import task_of
from .._tasks.settle import _MOST_AT_ONCE
from .._tasks.task import Task
from ..errors import Error, Full, LeaseLost
from ..values import Seconds
from .caller import Caller
from .replica import Replica
from .sent import Sent, is_for, view
from .store import Entry
from .wire import FakeClient


class RunOptions(TypedDict, total=False):
    """The options of `FakeCluster.run`."""

    skip_delays: bool
    """Whenever no job is ready, move the clock to the next one."""
    raise_errors: bool
    """Raise the first exception of a job, other than `Retry` and `Snooze`. True by default."""
    retry_at_once: bool
    """A job that fails or snoozes runs again without a delay, up to 100 times. True by default."""
    queues: Collection[str]
    """By default those of the app."""
    limit: int
    """Raise `RuntimeError` if jobs are left after this many attempts; 1,000 by default."""


class FakeCluster:
    """Queues in memory, for unit tests. Inside `with`, every `App` sends to them. Jobs run only when the test says so."""

    def __init__(self) -> None:
        self._replica = Replica()
        self._store = self._replica.store
        self._client = FakeClient(self._replica)
        self._cleanup = contextlib.ExitStack()
        self._caller = Caller()
        # The jobs that have succeeded, and wait for room for their follow-ups.
        self._blocked: dict[Job, Full] = {}
        if "ftqueue.django.apps" in sys.modules:
            from ..django._testing import DjangoCaller

            self._caller = DjangoCaller()

    def __enter__(self) -> Self:
        self._cleanup.enter_context(redirect_apps(self._client))
        self._cleanup.enter_context(self._caller)
        Replicas.fakes += 1
        return self

    def __exit__(self, *_: object) -> None:
        Replicas.fakes -= 1
        self._cleanup.close()

    def sent(self, task: Any = None) -> list[Sent]:
        """The jobs of a task, ours or Django's, or of all. Done ones are listed; skipped, replaced and removed ones are not."""
        if not (task is None or hasattr(task, "using")):
            raise TypeError(f"expected a task, not {task!r}")
        self._caller.flush()
        if getattr(task, "topics", None) or (isinstance(task, Task) and self._may_fire(task)):
            self._declare(task._app)
        internal = (results.queue_of(""), register.PREFIX)
        jobs = [each for each in self._store.entries if not each.item.queue.startswith(internal)]
        # A dead letter is listed where it died.
        jobs = [each for each in jobs if not each.item.HasField("source")]
        return [view(each, self._store.state(each), task) for each in jobs if task is None or is_for(task, each)]

    def published(self, pattern: str = "*") -> list[Sent]:
        """The events of the topics that match, whether a task handles them or not."""
        self._caller.flush()
        return [view(each, "done") for each in self._replica.pushes.events if matches(pattern, each.item.topic)]

    def advance(self, time: Seconds) -> None:
        """Moves the clock of delays, sleeps, timeouts, retries, rates and all that expires.

        It runs no job, and Python's clocks stay as they are. It fires schedules, each for up to its
        last 100 times.
        """
        if not convert.seconds(time) >= 0:
            raise ValueError(f"the clock can only move forward, not by {time!r}")
        self._caller.flush()
        with self._replica.lock:
            before = self._store.now
            self._store.advance(before + convert.seconds(time))
            self._replica.calendar.passed(before, self._store.now)

    def run(self, app: App | None = None, **options: Unpack[RunOptions]) -> None:
        """Runs jobs, one at a time, until none is ready. In a Django project, `app` is by default the project's."""
        self._caller.block_on(lambda: self.work(app, **options))

    def run_one(self, app: App | None = None, task: Any = None, *, raise_errors: bool = True) -> Sent:
        """Runs one attempt of the next ready job; or of this task's oldest waiting job, even if that is not due.

        Returns the job as it is afterwards. Raises `LookupError` if there is none.
        """
        return self._caller.block_on(lambda: self.work_one(app, task, raise_errors=raise_errors))

    async def work(self, app: App | None = None, **options: Unpack[RunOptions]) -> None:
        """`run` for asyncio."""
        if unknown := options.keys() - RunOptions.__annotations__.keys():
            raise TypeError(f"the fake cluster has no option {min(unknown)!r}")
        app = await self._caller.run(lambda: self._prepare(app))
        queues = options.get("queues") or app._queues(with_stubs=True)
        limit, attempts = options.get("limit", 1000), 0
        async with app._lifespan.running(self._caller):
            while entry := self._next(queues, options.get("skip_delays", False)):
                if (attempts := attempts + 1) > limit:
                    left = view(entry, "ready")
                    raise RuntimeError(f"jobs are left after {limit} attempts (the option limit): {left}")
                await self._attempt(app, entry, options.get("raise_errors", True), options.get("retry_at_once", True))
        if self._blocked and options.get("raise_errors", True):
            raise next(iter(self._blocked.values()))

    async def work_one(self, app: App | None = None, task: Any = None, *, raise_errors: bool = True) -> Sent:
        """`run_one` for asyncio."""
        app = await self._caller.run(lambda: self._prepare(app))
        queues = [name for name in self._store.queues if not name.startswith(results.queue_of(""))]
        of_task = (each for each in self._store.waiting(queues) if is_for(task, each))
        if not (entry := next(of_task, None) if task else self._store.next_ready(app._queues(with_stubs=True))):
            raise LookupError(f"no job of {task.name} waits" if task else "no job of this app is ready")
        async with app._lifespan.running(self._caller):
            await self._attempt(app, entry, raise_errors, retry_at_once=False)
        return view(entry, self._store.state(entry), task)

    def _may_fire(self, task: Task[Any]) -> bool:
        declared = task._app._declared
        return task._app.client is self._client and bool(declared.schedules(task.queue))

    def _declare(self, app: App) -> None:
        """Its schedules then fire for the time that has passed."""
        app.declare()
        with self._replica.lock:
            self._replica.calendar.fire()

    def _prepare(self, app: App | None) -> App:
        app = self._caller.prepare(app)
        if app.client is not self._client:
            raise RuntimeError("the app does not send to this fake cluster: use it inside `with`, and no other cluster")
        self._declare(app)
        self._caller.flush()
        self._unblock()
        return app

    def _next(self, queues: Collection[str], skip_delays: bool) -> Entry | None:
        store = self._store
        while not (entry := store.next_ready(queues)) and skip_delays:
            if not (
                later := [time for time in map(store.allowed_at, store.waiting(queues)) if store.now < time < math.inf]
            ):
                break
            store.advance(min(later), polled=queues)
        return entry

    async def _attempt(self, app: App, entry: Entry, raise_errors: bool, retry_at_once: bool) -> None:
        item = convert.item(self._store.lease(entry))
        task = task_of(app.tasks, item)
        job = Job(item, task=task.name if task else "")
        errors: list[BaseException] = []
        with (
            contextlib.closing(Local(app.tasks, on_error=lambda _, error: errors.append(error))) as local,
            self._stopping(job) as stop,
        ):
            local._threads = self._caller
            back = await local.run(job, stop)
        await self._caller.run(self._caller.flush)
        with self._replica.lock:
            # A worker saves only once a second, which a test must not depend on.
            if job._progress:
                entry.item.saved.progress.CopyFrom(pb.Progress(done=job._progress.done, total=job._progress.total))
            if back is None and job._siblings and entry.parent and not entry.parent.allows_siblings:
                errors.append(FlowError("its parent does not allow siblings: spawn with siblings=True"))
                back = outcome.raised(job, errors[0])
            if back is not None:
                is_at_once = retry_at_once and (back.snooze or not back.untried) and entry.deliveries < _MOST_AT_ONCE
                self._release(job, dataclasses.replace(back, delay=0) if is_at_once else back)
            elif refusal := self._succeeded(job):
                errors.append(refusal)
            self._unblock()
        if errors and (raise_errors or isinstance(errors[0], KeyboardInterrupt)):
            raise errors[0]

    @contextlib.contextmanager
    def _stopping(self, job: Job) -> Iterator[asyncio.Future[str]]:
        """Gives a future that ends when the job is cancelled, from any thread."""
        loop = asyncio.get_running_loop()
        stop: asyncio.Future[str] = loop.create_future()

        def check() -> None:
            if job.item.lease in self._store.cancelled and not job.cancelled:
                job.cancelled = True
                loop.call_soon_threadsafe(stop.set_result, outcome.CANCELLED)

        with self._replica.lock:
            self._replica.on_cancel.append(check)
        try:
            yield stop
        finally:
            with self._replica.lock:
                self._replica.on_cancel.remove(check)

    def _release(self, job: Job, back: outcome.GiveBack) -> None:
        self._client.release(
            [job.item],
            error=back.error,
            delay=back.delay,
            untried=back.untried,
            snooze=back.snooze,
            dead=back.dead,
            not_begun=back.not_begun,
        )

    def _succeeded(self, job: Job) -> Error | None:
        """Returns the refusal of its follow-ups, if that is final."""
        ending = job._ending or Ending()
        results = {job.item.lease: ending.result} if ending.result else {}
        try:
            if not ending.is_done:
                if back := run(pause(self._client._session, job, ending)):
                    self._release(job, back)
            else:
                self._client.commit(
                    [job.item], job.follow_ups, publishes=job.events, siblings=job._siblings, results=results
                )
        except LeaseLost:
            pass
        except Full as error:
            self._blocked[job] = error
        except Error as error:
            self._release(job, outcome.failed(job, f"its follow-ups were refused: {error}", is_final=True))
            return error
        return None

    def _unblock(self) -> None:
        """One job's end can make room for the follow-ups of another."""
        while blocked := list(self._blocked):
            self._blocked.clear()
            for job in blocked:
                self._succeeded(job)
            if len(self._blocked) == len(blocked):
                return
