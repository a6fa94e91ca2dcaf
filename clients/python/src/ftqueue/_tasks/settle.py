"""Reports how jobs ended. It retries for as long as the cluster is down, so that a finished job does not run again."""

import asyncio
import dataclasses
import logging
import math
import time
from collections import Counter
from collections.abc import Awaitable, Callable
from typing import TypeVar

from .._plain.steps import run_async
from ..client import AsyncClient
from ..errors import Denied, Error, Full, InvalidRequest, LeaseLost, Unavailable, Unsupported
from . import outcome
from .declared import Declared
from .job import Job
from .outcome import GiveBack
from .results import Bounds

log = logging.getLogger("ftqueue")
T = TypeVar("T")
# In seconds.
_PAUSE = 0.5
_WARN_EVERY = 10
_LONGEST_OLD_DELAY = 12 * 3600
# So that a test ends even if its queue allows any number of attempts.
_MOST_AT_ONCE = 100


class Settler:
    def __init__(
        self, client: AsyncClient, declared: Declared, draining: asyncio.Event, *, retry_at_once: bool
    ) -> None:
        self._declared = declared
        self._retry_at_once = retry_at_once
        self._hurried: Counter[tuple[str, int]] = Counter()
        self._client = client
        self.bounds = Bounds(client._session)
        self._draining = draining
        self._warned = -math.inf
        self._acking = asyncio.Lock()
        self._next_acks: tuple[list[int], asyncio.Task[list[int]]] | None = None
        # Set once the worker has no Receive in flight, and makes no more.
        self.receives_ended = asyncio.Event()
        # Whether the last call got no answer.
        self.is_cut_off = False
        # By lease, the jobs that wait for space: the item's queue, and the queues whose jobs can free some.
        self.waiting: dict[int, tuple[str, list[str]]] = {}

    async def persist(self, call: Callable[[], Awaitable[T]]) -> T:
        """Repeats a call while its error is temporary."""
        while True:
            try:
                result = await call()
                self.is_cut_off = False
                return result
            except Error as error:
                self.is_cut_off = isinstance(error, Unavailable)
                if not error.temporary or (isinstance(error, Full) and self._draining.is_set()):
                    raise
                if time.monotonic() > self._warned + _WARN_EVERY:
                    self._warned = time.monotonic()
                    log.warning("%s; trying again", error)
            await asyncio.sleep(_PAUSE)

    async def succeeded(self, job: Job) -> Error | None:
        """Returns the cluster's refusal, if any."""
        has_follow_ups = job.follow_ups or job.events
        try:
            if has_follow_ups:
                await self._commit(job)
                return None
            if job.item.lease not in await self._ack(job.item.lease):
                return None
        except LeaseLost:
            pass
        except Error as error:
            why = f"its {'result or ' if job._keep_result else ''}follow-ups were refused: {error}"
            if not has_follow_ups:
                log.error("%r is done, but the cluster refuses its ack: %s", job, error)
            elif isinstance(error, Full):
                await self.release(job, outcome.excused(job, why))
            else:
                # Another attempt would only repeat the job's work and get the same answer.
                is_final = isinstance(error, InvalidRequest | Denied | Unsupported) or error.reason == "TOO_MANY_COPIES"
                await self.release(job, outcome.failed(job, why, is_final=is_final))
            return error
        log.warning("%r is done, but its lease no longer counts: it may run again", job)
        return None

    async def release(self, job: Job, back: GiveBack) -> None:
        if self._draining.is_set():
            # Otherwise the worker's last Receive could get the item just as it is cancelled, which costs an attempt.
            await self.receives_ended.wait()
        if self._retry_at_once and not back.dead and (back.snooze or not back.untried):
            self._hurried[job.item.queue, job.id] += 1
            if self._hurried[job.item.queue, job.id] < _MOST_AT_ONCE:
                back = dataclasses.replace(back, delay=0)
        try:
            await self.persist(lambda: self._release(job, back, back.delay))
        except Error as error:
            log.error("%r returns only when its lease ends: %s", job, error)

    async def _release(self, job: Job, back: GiveBack, delay: float | None) -> None:
        try:
            await self._client.release(
                [job.item], error=back.error, delay=delay, untried=back.untried, snooze=back.snooze, dead=back.dead
            )
        except Error as error:
            is_too_old = isinstance(error, InvalidRequest) or error.reason == "UPGRADE_UNDER_WAY"
            if not is_too_old or (delay or 0) <= _LONGEST_OLD_DELAY:
                raise
            log.warning("%r waits for only 12 h: a longer delay needs 0.5.0 on all replicas", job)
            await self._release(job, back, _LONGEST_OLD_DELAY)

    async def _commit(self, job: Job) -> None:
        async def commit() -> None:
            if job._keep_result:
                await run_async(self.bounds.check(job.item.queue, job._keep_result))
            try:
                await self._client.commit([job.item], job.follow_ups, publishes=job.events)
            except Full as error:
                self.waiting[job.item.lease] = (job.item.queue, self._full_queues(job, error))
                raise

        try:
            # After a try that was executed the lease is gone, so a repeated call cannot push again.
            await self.persist(commit)
        finally:
            self.waiting.pop(job.item.lease, None)

    def _full_queues(self, job: Job, error: Full) -> list[str]:
        if "queue" in error.metadata:
            return [error.metadata["queue"]]
        if "topic" in error.metadata:
            return self._declared.subscribers(error.metadata["topic"])
        # The cluster is full. Jobs of the next stages can free space.
        return [*job.follow_ups, *(queue for topic in job.events for queue in self._declared.subscribers(topic))]

    async def _ack(self, lease: int) -> list[int]:
        """Jobs that end while an Ack is in flight share the next one."""
        if not self._next_acks:
            leases: list[int] = []
            self._next_acks = (leases, asyncio.create_task(self._send_acks(leases)))
        leases, sending = self._next_acks
        leases.append(lease)
        # No shield is needed: only the worker's shutdown cancels this, and it cancels all jobs that share the call.
        return await sending

    async def _send_acks(self, leases: list[int]) -> list[int]:
        async with self._acking:
            self._next_acks = None
            return await self.persist(lambda: self._client.ack(leases))
