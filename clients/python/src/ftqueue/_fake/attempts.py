"""Runs one attempt of a job as a worker does, and reports it at once."""

import asyncio
import collections
import contextlib
import dataclasses

from .._flows.pause import pause
from .._flows.values import Ending
from .._plain import flows, pb
from .._plain.steps import run
from .._tasks import outcome, results
from .._tasks.app import App
from .._tasks.job import FlowError, Job
from .._tasks.local import Local
from .._tasks.runner import task_of
from .._tasks.settle import _MOST_AT_ONCE
from ..client import Client
from ..errors import Error, Full, LeaseLost
from ..values import Item
from .caller import Caller
from .client import Watch


class Attempts:
    def __init__(self, client: Client, watch: Watch, caller: Caller) -> None:
        self._client, self._watch, self._caller = client, watch, caller
        # The jobs that have succeeded, and wait for room for their follow-ups.
        self.blocked: dict[Job, Full] = {}
        # How often in a row each job has returned.
        self._returns = collections.Counter[tuple[str, int]]()

    async def run(self, app: App, item: Item, *, raise_errors: bool, retry_at_once: bool) -> None:
        task = task_of(app.tasks, item)
        job = Job(item, task=task.name if task and task.name not in app._declared.external else "")
        errors: list[BaseException] = []
        stop = self._stop_at_cancel(job)
        try:
            with contextlib.closing(Local(app.tasks, on_error=lambda _, error: errors.append(error))) as local:
                local._threads = self._caller
                back = await local.run(job, stop)
            await self._caller.run(self._caller.flush)
            self._save_progress(job)
        finally:
            del self._watch.running[item.lease]
        returns = self._returns.pop((item.queue, item.id), 0) + 1
        if back is not None:
            self._returns[item.queue, item.id] = returns
            back = app._declared.delayed(job, back, can_jitter=False)
            is_at_once = retry_at_once and (back.snooze or not back.untried) and returns < _MOST_AT_ONCE
            self._release(job, dataclasses.replace(back, delay=0) if is_at_once else back)
        elif refusal := self._succeeded(job):
            errors.append(refusal)
        self.unblock()
        if errors and (raise_errors or isinstance(errors[0], KeyboardInterrupt)):
            raise errors[0]

    def unblock(self) -> None:
        """One job's end can make room for the follow-ups of another."""
        while blocked := list(self.blocked):
            self.blocked.clear()
            for job in blocked:
                self._succeeded(job)
            if len(self.blocked) == len(blocked):
                return

    def _stop_at_cancel(self, job: Job) -> asyncio.Future[str]:
        """Gives a future that ends when the job is cancelled, from any thread."""
        loop = asyncio.get_running_loop()
        stop: asyncio.Future[str] = loop.create_future()

        def cancel() -> None:
            if not job.cancelled:
                job.cancelled = True
                loop.call_soon_threadsafe(stop.set_result, outcome.CANCELLED)

        self._watch.running[job.item.lease] = cancel
        return stop

    def _save_progress(self, job: Job) -> None:
        """A worker saves it only once a second, which a test must not depend on."""
        if not job._progress:
            return
        session, request = self._client._session, pb.GetItemRequest(queue=job.item.queue, id=job.item.id)
        # The job can have been cancelled or removed.
        with contextlib.suppress(Error):
            version = run(session.call("GetItem", request)).item.saved.version + 1
            run(flows.save(session, job.item, version, progress=job._progress))
            job._ending = job._ending and dataclasses.replace(job._ending, version=version)

    def _release(self, job: Job, back: outcome.GiveBack) -> None:
        self._client.release([job.item], **back.arguments())

    def _succeeded(self, job: Job) -> Exception | None:
        """Returns the refusal of its follow-ups, if that is final."""
        ending = job._ending or Ending()
        try:
            if not ending.is_done:
                if back := run(pause(self._client._session, job, ending)):
                    self._release(job, back)
            else:
                run(results.commit(self._client._session, job, ending.result))
        except LeaseLost:
            pass
        except Full as error:
            self.blocked[job] = error
        except Error as error:
            if error.reason == "SIBLINGS_NOT_ALLOWED":
                mistake = FlowError("its parent does not allow siblings: spawn with siblings=True")
                self._release(job, outcome.raised(job, mistake))
                return mistake
            self._release(job, outcome.failed(job, f"its follow-ups were refused: {error}", is_final=True))
            return error
        return None
