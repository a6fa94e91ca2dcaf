"""What a test calls."""

import contextlib
import sys
from collections.abc import Collection
from datetime import datetime, timedelta
from typing import Any, Self, TypedDict, Unpack

from .._plain import clock, convert, pb
from .._plain.replicas import Replicas
from .._plain.steps import run, run_async
from .._tasks import declarer, results
from .._tasks.app import App, redirect_apps
from .._tasks.events import matches
from .._tasks.task import Task
from ..errors import Error
from ..values import Item, Seconds
from . import program
from .attempts import Attempts
from .caller import Caller
from .client import FakeClient, Watch
from .sent import Sent, is_for, view

_INSIDE_WITH = "use the fake cluster inside `with`, and no other cluster"


class RunOptions(TypedDict, total=False):
    """The options of `FakeCluster.run`."""

    duration: Seconds
    """Move the clock by this time, and run each job on the way when it is due."""
    skip_delays: bool
    """Whenever no job is ready, move the clock to the next one."""
    raise_errors: bool
    """Raise the first exception of a job, other than `Retry` and `Snooze`. True by default."""
    retry_at_once: bool
    """A job that fails or snoozes runs again without a delay, up to 100 times. True without `duration`."""
    queues: Collection[str]
    """By default those of the app."""
    limit: int
    """Raise `RuntimeError` if jobs are left after this many attempts; 1,000 by default."""


class FakeCluster:
    """One real replica with a clock that stands still, for unit tests. Jobs run only when the test says so.

    Inside `with`, every `App` sends to it. It needs the program `ftqueue`, which it finds as `Cluster` does.
    """

    def __init__(self) -> None:
        self._started: FakeClient | None = None
        self._last: list[pb.ListedJob] = []
        self._watch, self._caller = Watch(), Caller()
        if "ftqueue.django.apps" in sys.modules:
            from ..django._testing import DjangoCaller

            self._caller = DjangoCaller()

    def __enter__(self) -> Self:
        with contextlib.ExitStack() as cleanup:
            endpoint = cleanup.enter_context(program.serving())
            self._started = client = cleanup.enter_context(FakeClient(endpoint, self._watch))
            self._attempts = Attempts(client, self._watch, self._caller)
            cleanup.enter_context(redirect_apps(client))
            cleanup.enter_context(self._caller)
            cleanup.callback(setattr, clock, "advanced", clock.advanced)
            clock.advanced = timedelta()
            self._cleanup = cleanup.pop_all()
        Replicas.fakes += 1
        return self

    def __exit__(self, *_: object) -> None:
        Replicas.fakes -= 1
        with self._cleanup, contextlib.suppress(Error):
            # A test can look at its jobs after the block.
            self._last = self._listed()
        self._started = None

    def now(self) -> datetime:
        """The fake's time, from which a test can compute a due time. It is ahead of Python's by all that was advanced."""
        return clock.now()

    def sent(self, task: Any = None) -> list[Sent]:
        """The jobs of a task, ours or Django's, or of all. Done ones are listed; skipped, replaced and removed ones are not."""
        if not (task is None or hasattr(task, "using")):
            raise TypeError(f"expected a task, not {task!r}")
        self._caller.flush()
        if self._started and (getattr(task, "topics", None) or (isinstance(task, Task) and self._may_fire(task))):
            task._app.declare()
        hidden, internal = (
            (pb.ListedJob.END_REMOVED, pb.ListedJob.END_PUBLISHED),
            (results.PREFIX, declarer.NOTES),
        )
        jobs = [each for each in self._listed() if each.end not in hidden and not each.item.queue.startswith(internal)]
        # A dead letter is listed where it died.
        jobs = [each for each in jobs if not each.item.HasField("source")]
        return [view(each, self._watch.due_times, task) for each in jobs if task is None or is_for(task, each.item)]

    def published(self, pattern: str = "*") -> list[Sent]:
        """The events of the topics that match, whether a task handles them or not."""
        self._caller.flush()
        events = (each for each in self._listed() if each.end == pb.ListedJob.END_PUBLISHED)
        return [view(each, self._watch.due_times) for each in events if matches(pattern, each.item.topic)]

    def advance(self, time: Seconds) -> None:
        """Moves the clock of delays, sleeps, timeouts, retries, rates and all that expires.

        It runs no job, and Python's clocks stay as they are. It fires schedules, each for up to its
        last 100 times.
        """
        request = pb.AdvanceRequest(by=_forward(time))
        self._caller.flush()
        run(self._client._session.call("Advance", request))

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
        if isinstance(options.get("queues"), str):
            raise TypeError(f"queues needs a list of names, such as [{options['queues']!r}]")
        left = _forward(options["duration"]) if "duration" in options else None
        app = await self._caller.run(lambda: self._prepare(app))
        queues = options.get("queues") or app._queues()
        raise_errors, retry_at_once = options.get("raise_errors", True), options.get("retry_at_once", left is None)
        limit, attempts = options.get("limit", 1000), 0
        async with app._lifespan.running(self._caller):
            while True:
                item = await self._take(queues=queues)
                if not item and (left or (left is None and options.get("skip_delays"))):
                    moved = await self._call("Advance", pb.AdvanceRequest(by=left, until_ready=queues))
                    left = left and left - moved.passed.ToTimedelta()
                    item = await self._take(queues=queues)
                if not item:
                    break
                if (attempts := attempts + 1) > limit:
                    self._client.release([item], untried=True, not_begun=True)
                    raise RuntimeError(f"jobs are left after {limit} attempts (the option limit): {self._view(item)}")
                await self._attempts.run(app, item, raise_errors=raise_errors, retry_at_once=retry_at_once)
        if self._attempts.blocked and raise_errors:
            raise next(iter(self._attempts.blocked.values()))

    async def work_one(self, app: App | None = None, task: Any = None, *, raise_errors: bool = True) -> Sent:
        """`run_one` for asyncio."""
        app = await self._caller.run(lambda: self._prepare(app))
        if not (item := await (self._take_of(task) if task else self._take(queues=app._queues()))):
            raise LookupError(f"no job of {task.name} waits" if task else "no job of this app is ready")
        async with app._lifespan.running(self._caller):
            await self._attempts.run(app, item, raise_errors=raise_errors, retry_at_once=False)
        return self._view(item, task)

    @property
    def _client(self) -> FakeClient:
        if not self._started:
            raise RuntimeError(_INSIDE_WITH)
        return self._started

    async def _call(self, method: str, request: Any) -> Any:
        return await run_async(self._client._session.call(method, request))

    def _listed(self) -> list[pb.ListedJob]:
        if not self._started:
            return self._last
        pages = [run(self._started._session.call("ListJobs", pb.ListJobsRequest()))]
        while token := pages[-1].next_page_token:
            pages.append(run(self._started._session.call("ListJobs", pb.ListJobsRequest(page_token=token))))
        return [job for page in pages for job in page.jobs]

    def _view(self, item: Item, task: Any = None) -> Sent:
        listed = next(it for it in self._listed() if (it.item.queue, it.item.id) == (item.queue, item.id))
        return view(listed, self._watch.due_times, task)

    async def _take(self, **which: Any) -> Item | None:
        taken = await self._call("Take", pb.TakeRequest(**which))
        return convert.item(taken.item) if taken.HasField("item") else None

    async def _take_of(self, task: Any) -> Item | None:
        jobs = [each.item for each in self._listed() if not each.end and is_for(task, each.item)]
        jobs = [job for job in jobs if not job.queue.startswith(results.PREFIX)]
        # A dead letter, and a job that would only go on waiting, must not hide one that can run.
        jobs.sort(key=lambda job: job.HasField("source") or job.saved.wait_for.state == pb.SignalWait.STATE_WAITING)
        for job in jobs:
            if item := await self._take(job=pb.JobId(queue=job.queue, id=job.id)):
                return item
        return None

    def _may_fire(self, task: Task[Any]) -> bool:
        return task._app.client is self._client and any(it == task.queue for it, _ in task._app._declared.schedules)

    def _prepare(self, app: App | None) -> App:
        app = self._caller.prepare(app)
        if app.client is not self._client:
            raise RuntimeError(f"the app does not send to this fake cluster: {_INSIDE_WITH}")
        app.declare()
        self._caller.flush()
        self._attempts.unblock()
        return app


def _forward(time: Seconds) -> timedelta:
    if not convert.seconds(time) >= 0:
        raise ValueError(f"the clock can only move forward, not by {time!r}")
    return timedelta(milliseconds=round(convert.seconds(time) * 1000))
