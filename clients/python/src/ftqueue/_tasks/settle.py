"""Reports how jobs ended. It retries for as long as the cluster is down, so that a finished job does not run again."""

import asyncio
import contextlib
import dataclasses
import math
import time
from collections import Counter
from collections.abc import Awaitable, Callable
from typing import TypeVar

from .._flows import values
from .._flows.pause import no_space, pause
from .._flows.values import Ending
from .._logger import log
from .._plain.failure import locks_out
from .._plain.steps import run_async
from ..client import AsyncClient
from ..errors import Denied, Error, Full, InvalidRequest, LeaseLost, Unavailable, Unsupported
from . import outcome, results
from .declared import Declared
from .job import Job
from .outcome import GiveBack
from .piggyback import Piggyback
from .together import Together
from .tracebacks import Tracebacks

T = TypeVar("T")
# In seconds.
_PAUSE = 0.5
_WARN_EVERY = 10
# So that a test ends even if its queue allows any number of attempts.
_MOST_AT_ONCE = 100
_FINAL = ("TOO_MANY_COPIES", "SIBLINGS_NOT_ALLOWED")


class Settler:
    def __init__(
        self, client: AsyncClient, declared: Declared, draining: asyncio.Event, *, retry_at_once: bool
    ) -> None:
        self.declared = declared
        self._retry_at_once = retry_at_once
        self._hurried: Counter[tuple[str, int]] = Counter()
        self._client = client
        self.tracebacks = Tracebacks(client._session)
        self._draining = draining
        self._warned = -math.inf
        self._acks = Together[int, list[int]](lambda leases: self.persist(lambda: client.ack(leases)))
        self.piggyback = Piggyback()
        self._results = Together(self._commit_results)
        # Set once the worker has no Receive in flight, and makes no more.
        self.receives_ended = asyncio.Event()
        # Whether a replica has answered a Receive. The calls before that depend on the app, and there may be none.
        self.has_started = False
        # The outage that the last call has met, if any; and whether any has since the worker last renewed all leases.
        self.outage, self.was_cut_off = "", False
        # By lease, the jobs that wait for space: the item's queue, and the queues whose jobs can free some.
        self.waiting: dict[int, tuple[str, list[str]]] = {}

    async def persist(
        self, call: Callable[[], Awaitable[T]], *, for_space: float = math.inf, even_in_queue: bool = False
    ) -> T:
        """Repeats a call while its error is temporary, but waits only `for_space` seconds for space."""
        give_up = math.inf
        while True:
            try:
                result = await call()
                self.outage = ""
                return result
            except Error as error:
                if not self.note_outage(error) and not error.temporary:
                    raise
                if isinstance(error, Full):
                    # A queue at its own limit is ordinary backpressure, which its workers end.
                    if error.reason != "QUEUE_AT_LIMIT" or even_in_queue:
                        give_up = min(give_up, time.monotonic() + for_space)
                    if self._draining.is_set() or time.monotonic() >= give_up:
                        raise
                if time.monotonic() > self._warned + _WARN_EVERY:
                    self._warned = time.monotonic()
                    log.warning("%s; trying again", error)
            await asyncio.sleep(_PAUSE)

    def note_outage(self, error: Error) -> bool:
        """Returns whether the error is one. A worker that is refused from its start is set up wrongly, and must end."""
        is_refused = self.has_started and locks_out(error)
        self.outage = "no replica answers" if isinstance(error, Unavailable) else "it is refused" if is_refused else ""
        if isinstance(error, Unsupported):
            self.outage = "the cluster has not finished its upgrade"
        self.was_cut_off |= bool(self.outage)
        return bool(self.outage)

    async def succeeded(self, job: Job) -> Error | None:
        """Returns the cluster's refusal, if any."""
        has_follow_ups = job.follow_ups or job.events or job._siblings or job._kept
        try:
            if job._ending:
                await self._end_in_flow(job, job._ending, can_share=not has_follow_ups)
                return None
            if has_follow_ups:
                await self._commit(job)
                return None
            if (lost := await self.piggyback.ack(job.item.lease)) is None:
                lost = await self._acks.add(job.item.lease)
            if job.item.lease not in lost:
                return None
        except LeaseLost:
            pass
        except Error as error:
            why = f"its {'result or ' if job._kept or job._ending else ''}follow-ups were refused: {error}"
            if isinstance(error, Denied):
                why += ". Give the worker that permission, and then retry the job"
            if job.waiting:
                await self.release(job, outcome.failed(job, f"it cannot wait: {error}"))
            elif not has_follow_ups and not job._ending:
                log.error("%r is done, but the cluster refuses its ack: %s", job, error)
            elif isinstance(error, Full) and self._draining.is_set():
                await self.release(job, outcome.excused(job, why))
            else:
                # Another attempt would only repeat the job's work and get the same answer.
                is_final = isinstance(error, InvalidRequest | Denied | Full) or error.reason in _FINAL
                await self.release(job, outcome.failed(job, why, is_final=is_final))
            return error
        # A repeated call, such as a Receive with acks, also reports the leases that its own first try has ended.
        log.warning(
            "%r is done, but its lease no longer counts: it may run again, unless an earlier try of its ack succeeded",
            job,
        )
        return None

    async def release(self, job: Job, back: GiveBack) -> None:
        if self._draining.is_set():
            # Otherwise the worker's last Receive could get the item just as it is cancelled, which costs an attempt.
            await self.receives_ended.wait()
        back = self.declared.delayed(job, back)
        if self._retry_at_once and not back.dead and (back.snooze or not back.untried):
            self._hurried[job.item.queue, job.id] += 1
            if self._hurried[job.item.queue, job.id] < _MOST_AT_ONCE:
                back = dataclasses.replace(back, delay=0)
        try:
            await self.persist(lambda: self._client.release([job.item], **back.arguments()))
            if back.traceback and not back.untried:
                self.tracebacks.add(job.item.queue, job.item.lease, back.traceback)
        except Error as error:
            log.error("%r returns only when its lease ends: %s", job, error)

    async def confirm_stop(self, job: Job) -> None:
        """The group and the failure handler of a cancelled job wait for this, but only for some seconds."""
        with contextlib.suppress(Error):
            await self._client.release([job.item])

    async def _end_in_flow(self, job: Job, ending: Ending, *, can_share: bool) -> None:
        if ending.is_done:
            if (
                ending.result
                and can_share
                and await self._results.add((job.item.lease, ending.result), len(ending.result))
            ):
                return
            try:
                await self._commit(job, ending.result)
                return
            except Error as error:
                if error.reason != "CHILDREN_LIVE":
                    raise
            # A dead child was retried since the join.
            ending.wait = 0
        try:
            back = await self.persist(
                lambda: run_async(pause(self._client._session, job, ending)), for_space=values.BRIEF_PATIENCE
            )
        except Full as error:
            back = GiveBack(no_space(ending.size, error), untried=True, misfit="room")
        if back:
            await self.release(job, back)

    async def _commit_results(self, parts: list[tuple[int, bytes]]) -> bool:
        """After a refusal, each job must find out by itself whether it was the cause."""
        by_lease = dict(parts)
        try:
            await self.persist(lambda: self._client.commit(by_lease.keys(), results=by_lease), for_space=0)
        except Error:
            return False
        return True

    async def _commit(self, job: Job, result: bytes | None = None) -> None:
        async def commit() -> None:
            is_stopping = self._draining.is_set()
            try:
                await run_async(results.commit(self._client._session, job, result, exceed_limits=is_stopping))
            except Full as error:
                if self._draining.is_set() and not is_stopping:
                    return await commit()
                self.waiting[job.item.lease] = (job.item.queue, self._full_queues(job, error))
                raise

        try:
            # After a try that was executed the lease is gone, so a repeated call cannot push again.
            patience = values.SPACE_PATIENCE if result or job._siblings else math.inf
            await self.persist(commit, for_space=patience, even_in_queue=bool(job._siblings))
        finally:
            self.waiting.pop(job.item.lease, None)

    def _full_queues(self, job: Job, error: Full) -> list[str]:
        if "queue" in error.metadata:
            return [error.metadata["queue"]]
        if "topic" in error.metadata:
            return self.declared.subscribers(error.metadata["topic"])
        # The cluster is full. Jobs of the next stages can free space.
        return [*job.follow_ups, *(queue for topic in job.events for queue in self.declared.subscribers(topic))]
