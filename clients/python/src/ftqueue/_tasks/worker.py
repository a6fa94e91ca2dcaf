"""A worker: when it receives, and how it ends."""

import asyncio
import contextlib
import functools
import logging
import os
import socket
import time
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any, TypedDict

from .._plain.convert import MAX_ITEMS, seconds
from ..client import AsyncClient
from ..errors import Error
from ..leases import LeaseKeeper
from ..values import Item, Seconds
from .pace import Pace
from .runner import GRACE, Runner
from .settle import Settler
from .task import Task

log = logging.getLogger("ftqueue")
_MAX_QUEUES = 8
# In seconds: the wait of a Receive, and that of a worker with more queues than one Receive can name.
_WAIT = 8.0
_POLL = 0.5
# Seconds for the last calls of a worker that ends.
_LAST_CALL = 1.0


class WorkOptions(TypedDict, total=False):
    """The options of `App.work` and `App.run`."""

    concurrency: int
    """How many jobs run at once; 8 by default."""
    queues: Sequence[str] | None
    """Only these queues, and earlier ones first. By default all of the app's, in turns."""
    lease: Seconds | None
    """How soon another worker takes over if this one dies: 1 s to 12 h. By default each queue's setting."""
    name: str | None
    """How operators see this worker; `host:pid` by default."""
    max_backoff: Seconds
    """The longest pause before each item while jobs keep failing; 10 s by default, 0 for none."""
    declare: bool
    """Whether it first stores the app's settings and schedules, which needs the right `manage`; True by default."""
    until_empty: bool
    """Return once no job runs and no item is ready. For tests and batches."""


class Worker:
    def __init__(
        self, client: AsyncClient, tasks: Mapping[str, Task[Any]], queues: list[str], options: WorkOptions
    ) -> None:
        if unknown := options.keys() - WorkOptions.__annotations__.keys():
            raise TypeError(f"a worker has no option {min(unknown)!r}")
        chosen = options.get("queues")
        self._queues = queues if chosen is None else [chosen] if isinstance(chosen, str) else list(chosen)
        self._concurrency = options.get("concurrency", 8)
        if not tasks or not self._queues or self._concurrency < 1:
            raise ValueError("a worker needs a task, a queue, and a concurrency of at least 1")
        self._client = client
        self._options = options
        self._name = options.get("name") or f"{socket.gethostname()[:80]}:{os.getpid()}"
        self._loop = asyncio.get_running_loop()
        self._draining, self._aborting = asyncio.Event(), asyncio.Event()
        self._pace = Pace(seconds(options.get("max_backoff", 0 if options.get("until_empty") else 10)))
        self._keeper = LeaseKeeper(client, self._lost, on_cancelled=self._cancelled)
        self._settler = Settler(client, self._draining)
        self._runner = Runner(tasks, self._keeper, self._settler, self._pace)
        # When the Receive in flight began.
        self._asked = 0.0

    def drain(self) -> None:
        """Receives no more items, and ends when the jobs have."""
        self._draining.set()
        self._runner.changed.set()

    def abort(self) -> None:
        """Also stops the jobs."""
        self.drain()
        self._aborting.set()

    async def run(self, declare: Callable[[], Awaitable[None]], stop: asyncio.Event | None) -> None:
        receiving = asyncio.create_task(self._receive_all(declare))
        try:
            await _first(receiving, self._draining, stop or self._draining)
            self.drain()
            # Let a Receive in flight finish. Otherwise its items would stay leased until their leases end.
            await asyncio.wait([receiving], timeout=max(self._asked + _LAST_CALL - time.monotonic(), 0))
            receiving.cancel()
            await asyncio.wait([receiving])
            if self._runner.running:
                log.info("waiting for %d jobs; another signal stops them", len(self._runner.running))
                await _first(asyncio.create_task(asyncio.wait(self._runner.running.copy())), self._aborting)
            if not receiving.cancelled():
                receiving.result()
        finally:
            await self._end(receiving)

    async def _end(self, receiving: asyncio.Task[None]) -> None:
        try:
            self.abort()
            receiving.cancel()
            self._runner.stop_all("stopped, because its worker had to end")
            if self._runner.running:
                await asyncio.wait(self._runner.running, timeout=GRACE + 2 * _LAST_CALL)
        finally:
            self._runner.close()
            self._keeper.close()

    async def _receive_all(self, declare: Callable[[], Awaitable[None]]) -> None:
        await asyncio.to_thread(self._keeper.start)
        if self._options.get("declare", True):
            await self._settler.persist(declare)
        log.info("worker %s runs up to %d jobs of %s", self._name, self._concurrency, ", ".join(self._queues))
        while not self._draining.is_set():
            self._runner.changed.clear()
            free = min(self._concurrency - len(self._runner), 1 if self._pace.pause else MAX_ITEMS)
            if free <= 0 or self._pace.rest():
                if self._pace.rest() or not await self._free_space():
                    await self._changed(self._pace.rest() or _POLL)
                continue
            was_idle = not self._runner.running
            items = await self._settler.persist(functools.partial(self._receive, free))
            if items:
                await self._start(items)
            elif self._options.get("until_empty"):
                if was_idle:
                    return
                await self._changed(_POLL)

    async def _free_space(self) -> bool:
        """If all jobs wait for space, starts one job of a full queue: this may be that queue's only worker."""
        waiting = self._settler.waiting.values()
        # Skip the queues that already have a waiting job, so that each queue gets at most one extra job.
        full = {target for _, targets in waiting for target in targets} - {source for source, _ in waiting}
        queues = [queue for queue in self._queues if queue in full][:_MAX_QUEUES]
        if not queues or len(waiting) < len(self._runner.running):
            return False
        if items := await self._settler.persist(lambda: self._receive_from(queues, 1, 0)):
            await self._start(items)
        return bool(items)

    async def _changed(self, timeout: float) -> None:
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(timeout):
                await self._runner.changed.wait()

    async def _receive(self, free: int) -> list[Item]:
        if self._options.get("queues") is None:
            self._queues.append(self._queues.pop(0))
        parts = [self._queues[at : at + _MAX_QUEUES] for at in range(0, len(self._queues), _MAX_QUEUES)]
        last_wait = 0 if self._options.get("until_empty") else _WAIT if len(parts) == 1 else _POLL
        for part in parts:
            if items := await self._receive_from(part, free, last_wait if part is parts[-1] else 0):
                return items
        return []

    async def _receive_from(self, queues: list[str], most: int, wait: float) -> list[Item]:
        self._asked = time.monotonic()
        lease = self._options.get("lease")
        return await self._client.receive(queues, max_items=most, lease=lease, wait=wait, worker=self._name)

    async def _start(self, items: list[Item]) -> None:
        self._keeper.hold(items)
        try:
            # The answer can be old: this process may have been paused or blocked while it waited.
            if time.monotonic() - self._asked > min(item.time_left for item in items) / 6:
                lost = await self._settler.persist(lambda: self._client.renew(items))
                self._keeper.drop(lost)
                items = [item for item in items if item.lease not in lost]
            while items and not self._draining.is_set():
                self._runner.start(items.pop(0))
        finally:
            if items:
                self._keeper.drop(items)
                # If this fails, the leases end by themselves.
                await _complete(self._client.with_timeout(2 * _LAST_CALL).release(items, untried=True))

    def _lost(self, lease: int) -> None:
        with contextlib.suppress(RuntimeError):
            self._loop.call_soon_threadsafe(self._runner.stop, lease, "stopped, because its lease was lost")

    def _cancelled(self, lease: int) -> None:
        with contextlib.suppress(RuntimeError):
            self._loop.call_soon_threadsafe(self._runner.cancel, lease)


async def _first(task: asyncio.Task[Any], *events: asyncio.Event) -> None:
    """Waits until the task has ended or an event is set."""
    waits = [asyncio.create_task(event.wait()) for event in events]
    try:
        await asyncio.wait([task, *waits], return_when=asyncio.FIRST_COMPLETED)
    finally:
        for wait in waits:
            wait.cancel()


async def _complete(call: Awaitable[object]) -> None:
    """Lets a short call end even if this task is cancelled once. Ignores its error."""
    task = asyncio.ensure_future(call)
    with contextlib.suppress(Error):
        try:
            await asyncio.shield(task)
        except asyncio.CancelledError:
            await task
            raise
