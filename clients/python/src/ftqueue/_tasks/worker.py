"""A worker: when it receives, and how it ends."""

import asyncio
import contextlib
import functools
import math
import os
import socket
import time
from collections.abc import Awaitable, Iterable, Mapping, Sequence
from typing import Any, TypedDict

from .._logger import log
from .._plain.convert import MAX_ITEMS, seconds
from .._plain.steps import run_async
from .._plain.transport.poll import Poll
from .._renewer import Keeper, ThreadKeeper
from ..client import AsyncClient, Client
from ..errors import Error
from ..leases import LeaseKeeper
from ..values import Item, Seconds
from .declared import Declared
from .declarer import Declarer
from .health import serve_health
from .host import GRACE, Host
from .job import Job
from .local import Local
from .outcome import CANCELLED, FORCED, LOST, is_suspect
from .pace import Pace
from .runner import Runner
from .settle import Settler
from .task import Task
from .threads import Threads

CONCURRENCY = 8
_MAX_QUEUES = 8
# In seconds: the wait of a Receive, and that of a worker whose Receive does not name all its queues.
_WAIT = 8.0
_POLL = 0.5
# Seconds that a full worker gives its new jobs to end. Short ones then share the next Receive.
_GATHER = 0.002
# Seconds for the last calls of a worker that ends.
_LAST_CALL = 1.0
# Seconds that a suspect waits for other jobs to end. One of them may never end, or wait for the suspect.
_CLEARING = 30.0
_NEEDS = "a worker needs a task, a queue, and a concurrency of at least 1"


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
    """Slows down a task that keeps failing, by up to this pause before each job. By default nothing is slowed down."""
    shutdown_timeout: Seconds | None
    """How long jobs have to finish in a graceful shutdown. Then it stops them, as at a second signal. By default no limit."""
    declare: bool
    """Whether it keeps the app's settings and schedules stored, which needs the right `manage`; True by default."""
    until_empty: bool
    """Return once no job runs and no item is ready. For tests and batches."""
    raise_errors: bool
    """For tests: the first exception of a job, other than `Retry`, ends the worker and is raised."""
    retry_at_once: bool
    """For tests: a failed job is ready again without a delay, up to 100 times."""
    health: str | None
    """`HOST:PORT` at which it answers `/livez` and `/readyz` over HTTP. By default it does not listen."""


class Worker:
    """`runs` is either the tasks that it runs in this process, or a host that runs them in others."""

    def __init__(
        self,
        clients: tuple[Client, AsyncClient],
        runs: Mapping[str, Task[Any]] | Host,
        queues: list[str],
        declared: Declared,
        options: WorkOptions,
    ) -> None:
        if unknown := options.keys() - WorkOptions.__annotations__.keys():
            raise TypeError(f"a worker has no option {min(unknown)!r}")
        concurrency = options.get("concurrency", CONCURRENCY)
        if concurrency < 1:
            raise ValueError(_NEEDS)
        self._tasks = tasks = runs if isinstance(runs, Mapping) else runs.tasks
        self._client = client = clients[1]
        self._options = options
        self._serve(queues, declared)
        self._next_code: tuple[list[str], Declared] | None = None
        self._name = options.get("name") or f"{socket.gethostname()[:80]}:{os.getpid()}"
        self._loop = asyncio.get_running_loop()
        self._draining, self._aborting = asyncio.Event(), asyncio.Event()
        max_backoff = seconds(options.get("max_backoff", 0))
        if not max_backoff >= 0:
            raise ValueError("max_backoff cannot be negative")
        timeout = options.get("shutdown_timeout")
        self._shutdown_timeout = math.inf if timeout is None else seconds(timeout)
        if not self._shutdown_timeout >= 0:
            raise ValueError("shutdown_timeout cannot be negative")
        self._deadline: asyncio.TimerHandle | None = None
        self._pace = Pace(max_backoff, tasks)
        self._rounds: asyncio.Task[None] | None = None
        self._lost, self._cancelled = (functools.partial(self._stop, why) for why in (LOST, CANCELLED))
        self._host, self._keeper = (
            self._in_this_process(runs, concurrency)
            if isinstance(runs, Mapping)
            else (runs, ThreadKeeper(clients[0], self._lost, self._cancelled))
        )
        self._settler = Settler(client, declared, self._draining, retry_at_once=options.get("retry_at_once", False))
        self._piggyback = self._settler.piggyback
        self._runner = Runner(self._host, self._keeper, self._settler, self._pace, self._job_failed)
        self._first_error: BaseException | None = None
        # When the Receive in flight began.
        self._asked = 0.0
        self._poll = Poll()
        # How many items of the last Receive went back with a delay.
        self._skipped = 0
        # Suspects come in a row, and all but one of a Receive would go back.
        self._had_suspect = False

    def _serve(self, queues: list[str], declared: Declared) -> None:
        chosen = self._options.get("queues")
        self._queues = list(queues) if chosen is None else [chosen] if isinstance(chosen, str) else list(chosen)
        if not self._tasks or not self._queues:
            raise ValueError(_NEEDS)
        request, stores = declared.request(self._tasks, self._queues), self._options.get("declare", True)
        self._declarer = Declarer(self._client._session, request, stores=stores)

    def _in_this_process(self, tasks: Mapping[str, Task[Any]], concurrency: int) -> tuple[Host, Keeper]:
        keeper = LeaseKeeper(self._client, self._lost, on_cancelled=self._cancelled)

        def on_limit(job: Job, seconds: float | None) -> None:
            # If the job blocks this process, nothing here can stop it. The keeper then lets its lease end.
            if not job.cancelled and not self._aborting.is_set():
                keeper.hold([job.item], limit=seconds)

        on_error = self._job_failed if self._options.get("raise_errors") else None
        return Local(tasks, concurrency, on_error=on_error, on_limit=on_limit), keeper

    def threads_for_hooks(self) -> Threads | None:
        return self._host.threads_for_hooks() if isinstance(self._host, Local) else None

    def adopt(self, queues: list[str], declared: Declared) -> None:
        """The host has loaded other code, and has changed its tasks. This takes effect before the next Receive."""
        self._next_code = (queues, declared)
        self._pace.forget()
        self.wake()

    def wake(self) -> None:
        """The host may have more slots."""
        self._runner.changed.set()

    def note_signal(self) -> None:
        if isinstance(self._host, Local):
            self._host.was_signalled = True

    def drain(self) -> None:
        """Receives no more items, and ends when the jobs have."""
        if not self._draining.is_set() and self._shutdown_timeout < math.inf:
            self._deadline = self._loop.call_later(self._shutdown_timeout, self._time_out)
        self._draining.set()
        self._host.drain()
        self._runner.changed.set()

    def abort(self) -> None:
        """Also stops the jobs."""
        self.drain()
        if self._deadline:
            self._deadline.cancel()
        self._aborting.set()
        self._runner.stop_all(FORCED)

    def _time_out(self) -> None:
        if self._runner.running:
            log.warning("the shutdown timeout has passed: stopping the running jobs")
        self.abort()

    async def run(self, stop: asyncio.Event | None) -> None:
        address = self._options.get("health")
        checks = {"/livez": self._host.why_not_live, "/readyz": self._why_not_ready}
        async with serve_health(address, checks, self._host.hung) if address else contextlib.nullcontext():
            await self._work(stop)
        if self._first_error is not None:
            raise self._first_error

    async def _work(self, stop: asyncio.Event | None) -> None:
        receiving = asyncio.create_task(self._receive_all())
        receiving.add_done_callback(lambda _: self._settler.receives_ended.set())
        receiving.add_done_callback(lambda _: self._piggyback.close())
        try:
            await _first(receiving, self._draining, stop or self._draining)
            self.drain()
            # Let a Receive in flight finish. Otherwise its items would stay leased until their leases end.
            await asyncio.wait([receiving], timeout=max(self._asked + _LAST_CALL - time.monotonic(), 0))
            if self._poll.hang_up():
                await asyncio.wait([receiving], timeout=_WAIT + _LAST_CALL)
            receiving.cancel()
            await asyncio.wait([receiving])
            await self._leave()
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
            if self._runner.running:
                await asyncio.wait(self._runner.running, timeout=GRACE + 2 * _LAST_CALL)
            await self._leave()
            await self._settler.tracebacks.close()
        finally:
            if self._rounds:
                self._rounds.cancel()
            self._runner.close()
            self._keeper.close()

    async def _begin(self) -> None:
        await self._settler.persist(lambda: run_async(self._declarer.renew()))
        self._rounds = asyncio.create_task(self._declarer.keep())
        log.info("worker %s runs up to %d jobs of %s", self._name, self._host.capacity(), ", ".join(self._queues))

    async def _leave(self) -> None:
        """A worker that only finishes its jobs no longer speaks for its release."""
        if self._rounds:
            self._rounds.cancel()
            await asyncio.wait([self._rounds], timeout=_LAST_CALL)
            self._rounds.cancel()
        await _complete(run_async(self._declarer.leave(self._client.with_timeout(2 * _LAST_CALL)._session)))

    async def _receive_all(self) -> None:
        await asyncio.to_thread(self._keeper.start)
        await self._begin()
        while not self._draining.is_set():
            if code := self._next_code:
                self._next_code, self._settler.declared = None, code[1]
                self._piggyback.close()
                await self._leave()
                self._serve(*code)
                await self._begin()
                continue
            if isinstance(self._host, Local):
                self._host.check()
            self._runner.changed.clear()
            rests = {queue: self._rest_of(queue) for queue in self._queues}
            queues = [queue for queue, rest in rests.items() if not rest]
            free = self._runner.free() + len(self._piggyback)
            if free <= 0 and (waiting := self._settler.waiting):
                # A job that waits for space lends its slot to other queues.
                queues, free = _borrowers(queues, waiting.values()), free + len(waiting)
            one_by_one = self._had_suspect or all(map(self._pace.is_slow, queues))
            free = min(free, 1 if one_by_one else MAX_ITEMS)
            if free <= 0 or not queues:
                if self._piggyback:
                    self._piggyback.close()
                await self._changed(min(rests.values()) or _POLL)
                continue
            was_idle = not self._runner.running
            # A backlog of a slowed task is passed in growing steps.
            most, self._skipped = min(max(free, 2 * self._skipped), MAX_ITEMS), 0
            items = await self._settler.persist(functools.partial(self._receive, queues, most))
            if items:
                self._piggyback.open()
                await self._take(items, free)
                # The jobs that this Receive has acked must end before the slots are counted.
                await asyncio.sleep(0)
                if self._runner.free() <= 0:
                    await self._runner.gather(_GATHER)
            elif self._options.get("until_empty"):
                if was_idle and not any(rests.values()):
                    return
                await self._changed(_POLL)

    def _rest_of(self, queue: str) -> float:
        """Seconds in which the worker does not receive from a queue."""
        return _POLL if queue in self._declarer.held else self._pace.rest_of_queue(queue)

    async def _changed(self, timeout: float) -> None:
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(timeout):
                await self._runner.changed.wait()

    async def _reclaim(self) -> None:
        """If the leases have ended in an outage, a Receive would get this worker's own jobs."""
        # While all slots are taken, only the keeper would notice an outage.
        held, silence = self._runner.items(), time.monotonic() - self._asked
        if self._settler.was_cut_off or any(silence > item.time_left / 2 for item in held):
            self._settler.was_cut_off = False
            await self._client.renew(held)

    async def _receive(self, queues: list[str], free: int) -> list[Item]:
        await self._reclaim()
        if self._options.get("queues") is None:
            self._queues.append(self._queues.pop(0))
        parts = [queues[at : at + _MAX_QUEUES] for at in range(0, len(queues), _MAX_QUEUES)]
        # At first and after an outage it asks without waiting, so that the health probe soon shows the answer.
        is_brief = self._options.get("until_empty") or self._settler.outage or not self._settler.has_started
        last_wait = 0 if is_brief else _WAIT if len(parts[0]) == len(self._queues) else _POLL
        for part in parts:
            items = await self._receive_from(part, free, last_wait if part is parts[-1] else 0)
            self._settler.has_started = True
            if items:
                return items
        return []

    async def _receive_from(self, queues: list[str], most: int, wait: float) -> list[Item]:
        self._asked = time.monotonic()
        lease = self._options.get("lease")
        receive = functools.partial(self._client.receive, queues, max_items=most, lease=lease, worker=self._name)
        if not (acks := self._piggyback.leases()):
            self._piggyback.close()
            try:
                with self._poll.watching():
                    return await receive(wait=wait)
            except Error:
                if self._poll.has_hung_up:
                    return []
                raise
        try:
            items = await receive(wait=0, acks=acks)
        except Error:
            self._piggyback.close()
            raise
        self._keeper.drop(acks)
        self._piggyback.answer(acks, items.lost)
        return items

    async def _take(self, items: list[Item], free: int) -> None:
        self._keeper.hold(items)
        suspects = [] if self._host.isolates else [it for it in items if is_suspect(it) and not self._runner.rest(it)]
        self._had_suspect = bool(suspects)
        if suspects:
            items.remove(suspects[0])
            await self._run_alone(suspects[0], items)
        else:
            await self._start(items, free)

    async def _run_alone(self, suspect: Item, others: list[Item]) -> None:
        """A crash costs every job that this process has leased an attempt. So it holds no other, and asks for none."""
        self._piggyback.close()
        try:
            await _complete(self._give_back(others, 0))
            if self._runner.running:
                await asyncio.wait(self._runner.running, timeout=_CLEARING)
        except asyncio.CancelledError:
            await _complete(self._give_back([suspect], 0))
            raise
        await self._start([suspect], 1)
        while self._runner.attempts(suspect):
            self._runner.changed.clear()
            await self._runner.changed.wait()

    async def _start(self, items: list[Item], free: int) -> None:
        """Starts up to `free` jobs, and gives the other items back."""
        slowed: list[Item] = []
        try:
            # The answer can be old: this process may have been paused or blocked while it waited.
            if time.monotonic() - self._asked > min(item.time_left for item in items) / 6:
                lost = await self._settler.persist(lambda: self._client.renew(items))
                self._keeper.drop(lost)
                items = [item for item in items if item.lease not in lost]
            for item in [] if self._draining.is_set() else items.copy():
                if not self._runner.rest(item):
                    if free > 0:
                        free -= 1
                        self._runner.start(item)
                        items.remove(item)
                elif not self._pace.rest_of_queue(item.queue):
                    # The worker goes on receiving from this queue, so only a delay lets it get past the item.
                    slowed.append(item)
                    items.remove(item)
        finally:
            self._skipped = len(slowed)
            if items or slowed:
                delay = self._pace.spread(min(map(self._runner.rest, slowed), default=0), len(slowed))
                await _complete(asyncio.gather(self._give_back(items, 0), self._give_back(slowed, delay)))

    async def _give_back(self, items: list[Item], delay: float) -> None:
        if not items:
            return
        try:
            # A lease that ended instead would cost an attempt. But a worker that is stopping does not wait for long.
            while True:
                try:
                    await self._client.with_timeout(2 * _LAST_CALL).release(items, not_begun=True, delay=delay)
                    return
                except Error as error:
                    if not self._settler.note_outage(error) or self._draining.is_set():
                        return
                await asyncio.sleep(_POLL)
        finally:
            self._keeper.drop(items)

    def _job_failed(self, job: Job, error: BaseException) -> None:
        if self._options.get("raise_errors") and self._first_error is None:
            error.add_note(f"in {job!r}")
            self._first_error = error
            self.drain()

    def _why_not_ready(self) -> str:
        if self._draining.is_set():
            return "it is stopping"
        if self._settler.outage:
            return self._settler.outage
        if not self._settler.has_started:
            return "it is starting"
        return self._host.why_not_live() or ("" if self._host.slots() > 0 else "no process can take a job")

    def _stop(self, why: str, lease: int) -> None:
        """For the keeper's thread."""
        with contextlib.suppress(RuntimeError):
            self._loop.call_soon_threadsafe(self._runner.stop, lease, why)


def _borrowers(queues: list[str], waiting: Iterable[tuple[str, list[str]]]) -> list[str]:
    """The queues without a job that waits for space. A full one takes the turn of the queue that waits for it."""
    awaited: dict[str, list[str]] = {}
    for source, targets in waiting:
        awaited.setdefault(source, []).extend(targets)
    order = dict.fromkeys(each for queue in queues for each in awaited.get(queue, [queue]))
    return [queue for queue in order if queue in queues and queue not in awaited]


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
