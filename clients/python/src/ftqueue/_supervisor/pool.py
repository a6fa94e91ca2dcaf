"""Which child runs which job, and how many children there are."""

import asyncio
import logging
import math
import time
from collections.abc import Callable
from dataclasses import dataclass

from .._tasks import outcome
from .._tasks.job import Job
from .._tasks.outcome import NOT_BEGUN, GiveBack
from ..values import Item
from .attempt import Attempt
from .children import Children
from .code import Code
from .messages import Drain
from .process import BEGIN_WITHIN, Process

log = logging.getLogger("ftqueue")
# In seconds: how often the children are checked, and after which silence of one the worker is not live.
_TICK = 0.1
_NOT_LIVE = 5.0
# A suspect that has waited this long for its turn is offered to other workers.
_TURN_WITHIN = 30.0


@dataclass(frozen=True)
class Size:
    """How many children there are, and when each is replaced. The fields are the flags of the same names."""

    processes: int
    recycle_jobs: int | None
    recycle_memory: int | None
    kill_after: float
    max_retired: int


class Pool:
    """A `Host`. The oldest sound children take the jobs. Any further one is a spare, which is ready to replace them.

    Suspects run one after the other in a child that is set aside, while other jobs go on.

    Attributes:
        concurrency: How many jobs a child runs at once; 0 until the worker has begun.
        on_slots: Called when other children take the jobs.
    """

    isolates = True

    def __init__(self, command: list[str], size: Size) -> None:
        self.code = Code()
        self.tasks = self.code.tasks
        self.concurrency = 0
        self.on_slots: Callable[[], None] = lambda: None
        self.children = Children(command, self._arrange)
        self._size = size
        # The jobs that wait for a child.
        self._ordinary: list[Attempt] = []
        self._suspects: list[Attempt] = []
        self._aside: Process | None = None
        self._last_takers: list[Process] = []
        self._is_draining = self._will_arrange = False
        self._tick()

    def slots(self) -> int:
        each, processes, children = self.concurrency, self._size.processes, self.children.all
        # A job that no child can take now is left to other workers.
        free = sum(each - len(child.attempts) for child in self._takers())
        if self._aside:
            # The child in its place starts only when a job needs it.
            free += each * max(processes - len(self._regular()), 0)
        stuck = sum(len(child.stuck) for child in children)
        healthy = sum(len(child.attempts) for child in children) - stuck
        # All suspects share one slot.
        suspects = len(self._suspects) + bool(self._aside and self._aside.attempts)
        return min(healthy + free, processes * each) + stuck + max(suspects - 1, 0)

    def admits(self, item: Item) -> bool:
        # No crash makes more suspects. Further ones are left to other workers.
        return not outcome.is_suspect(item) or len(self._suspects) < self._size.processes * self.concurrency

    def why_not_live(self) -> str:
        silence = max((child.silence() for child in self.children.all if not child.is_ending), default=0)
        return f"a job has blocked a process for {silence:.0f} s" if silence > _NOT_LIVE else ""

    async def run(self, job: Job, stop: asyncio.Future[str]) -> GiveBack | None:
        line, wait = (self._suspects, _TURN_WITHIN) if outcome.is_suspect(job.item) else (self._ordinary, BEGIN_WITHIN)
        line.append(attempt := Attempt(job, deadline=time.monotonic() + wait))
        stop.add_done_callback(lambda stop: self._stop(attempt, stop.result()))
        if not self._will_arrange:
            # Once for all jobs of a Receive.
            self._will_arrange = True
            asyncio.get_running_loop().call_soon(self._arrange)
        return await attempt.result

    def drain(self) -> None:
        """Starts no more jobs and no more children."""
        for child in () if self._is_draining else self.children.all:
            if child.attempts:
                child.channel.post(Drain())
        self._is_draining = True
        self._arrange()

    def close(self) -> None:
        self.drain()

    def _stop(self, attempt: Attempt, why: str) -> None:
        if why == outcome.CANCELLED:
            log.warning("%r was cancelled", attempt.job)
        self._withdraw(attempt)
        for child in self.children.all:
            if attempt.job.item.lease in child.attempts:
                child.stop(attempt, why)

    def _withdraw(self, attempt: Attempt) -> None:
        for line in (self._ordinary, self._suspects):
            if attempt in line:
                line.remove(attempt)
                attempt.end(NOT_BEGUN)

    def _tick(self) -> None:
        asyncio.get_running_loop().call_later(_TICK, self._tick)
        self.children.watch()
        for line in (self._ordinary, self._suspects):
            while line and line[0].deadline < time.monotonic():
                self._withdraw(line[0])

    def _arrange(self) -> None:
        self._will_arrange = False
        if self._is_draining:
            for attempt in self._ordinary + self._suspects:
                self._withdraw(attempt)
            self._retire()
            return
        self.code.follow(self.children.all)
        self._retire()
        for child in self.children.all:
            self._recycle(child)
        self._place_suspect()
        self._place_ordinary()
        self._resize()

    def _regular(self) -> list[Process]:
        return [
            it for it in self.children.all if not (it is self._aside or it.is_leaving or it.is_retired or it.is_ending)
        ]

    def _takers(self) -> list[Process]:
        return [child for child in self._regular() if child.is_sound()][: self._size.processes]

    def _must_stand_in(self, child: Process) -> bool:
        """Whether it must take jobs for a little longer, because its replacement is on the way or cannot start."""
        if self._is_draining or not (self.children.is_starting() or self._has_room()):
            return False
        if self.children.failures and not self._stays_anyway(child):
            return False
        sound = [it for it in self._regular() if it.is_sound()]
        return child in sound and len(sound) <= self._size.processes

    def _stays_anyway(self, child: Process) -> bool:
        """Whether it must still finish jobs from before one got stuck. Later ones must have time to end before the kill."""
        if not child.stuck or self._is_late(child):
            return False
        since = _stuck_since(child)
        return any(not it.stuck and it.deadline - BEGIN_WITHIN < since for it in child.attempts.values())

    def _has_room(self) -> bool:
        """Whether another child can start. Retired ones have their own bound."""
        return sum(not child.is_retired for child in self.children.all) <= 2 * self._size.processes

    def _retire(self) -> None:
        """A stuck job must not cost its neighbours their work. But it can hold locks and its group, so there is a bound."""
        size, troubled = self._size, [child for child in self.children.all if child.stuck and not child.is_ending]
        if not troubled:
            return
        troubled.sort(key=_stuck_since)
        for child in troubled:
            others = len(child.attempts) - len(child.stuck)
            if not child.is_retired and self._retires_now(child):
                child.is_retired = True
                message = "retiring process %d: it ends after its %d other jobs, or in %g s at most"
                log.info(message, child.pid, others, size.kill_after)
            if child.is_retired and not others:
                child.exit()
            elif _stuck_since(child) + size.kill_after < time.monotonic():
                child.kill_for(child.stuck[0], f"has not stopped within {size.kill_after:g} s (--kill-after)")
            elif not (child.is_retired or child.is_kept or self._can_retire(child)):
                child.is_kept = True
                message = "process %d keeps its stuck jobs in its slots: the limit of %d is reached (--max-retired)"
                log.warning(message, child.pid, size.max_retired)

    def _retires_now(self, child: Process) -> bool:
        if not self._can_retire(child):
            # Without healthy jobs it ends at once, and so needs no place among the retired.
            return len(child.stuck) == len(child.attempts)
        return len(child.stuck) >= self.concurrency or not self._must_stand_in(child)

    def _can_retire(self, child: Process) -> bool:
        """Past the limit it goes on, but only while new jobs have time to end before the kill.

        The kill then comes before its replacement gets that far. So each of the processes adds at most one to the limit.
        """
        retired = sum(it.is_retired and not it.is_ending for it in self.children.all)
        return retired < self._size.max_retired or self._is_late(child)

    def _is_late(self, child: Process) -> bool:
        return _stuck_since(child) + self._size.kill_after / 2 < time.monotonic()

    def _is_spent(self, child: Process) -> bool:
        return child.jobs_so_far >= (self._size.recycle_jobs or math.inf) or self._is_full(child)

    def _is_full(self, child: Process) -> bool:
        return child.memory >= (self._size.recycle_memory or math.inf)

    def _recycle(self, child: Process) -> None:
        if not child.is_leaving and self._is_spent(child) and self._may_leave(child):
            # More jobs could exhaust the memory, or undo the isolation that the flags ask for.
            is_strict = self._is_full(child) or 1 in (self.concurrency, self._size.recycle_jobs)
            if is_strict or not self._must_stand_in(child):
                peak = f", at {child.memory >> 20} MiB" if child.memory else ""
                log.info("replacing process %d after %d jobs%s", child.pid, child.jobs_so_far, peak)
                child.is_leaving = True
        if child.is_leaving and not child.attempts:
            child.exit()

    def _may_leave(self, child: Process) -> bool:
        """Long jobs must not make children pile up."""
        lingering = sum(bool(it.is_leaving and it.attempts) for it in self.children.all)
        return not child.attempts or lingering < self._size.processes

    def _place_suspect(self) -> None:
        if (aside := self._aside) and not aside.attempts and (aside.is_ending or not self._suspects):
            self._aside = None
        if not self._suspects:
            return
        regular = self._regular()
        if not self._aside and (child := min(filter(Process.is_sound, regular), key=_load, default=None)):
            is_spare = not child.attempts and (not self._ordinary or len(regular) > self._size.processes)
            # If no further process can start, the suspect waits until this one is empty.
            if is_spare or self.children.failures:
                self._aside = child
        if self._aside and not self._aside.attempts and self._aside.is_sound():
            self._aside.run(self._suspects.pop(0))

    def _place_ordinary(self) -> None:
        takers = self._takers()
        while self._ordinary and takers and len((child := min(takers, key=_load)).attempts) < self.concurrency:
            child.run(self._ordinary.pop(0))
            if self._size.recycle_jobs:
                self._recycle(child)
                takers = self._takers()
        if takers != self._last_takers:
            self._last_takers = takers
            self.on_slots()

    def _resize(self) -> None:
        size, children, regular = self._size, self.children, self._regular()
        # A further process costs memory, so it starts only if suspects and other jobs both need one.
        if self._aside:
            needed = size.processes - (not self._ordinary)
        else:
            needed = size.processes + bool(self._suspects and not children.is_starting())
        # After a failed start, the application may be one that cannot be loaded twice.
        if self.concurrency and not children.failures:
            replaced = sum(bool(it.stuck and self._can_retire(it)) or self._is_spent(it) for it in regular)
            if spares := max(replaced, bool(size.recycle_jobs or size.recycle_memory)):
                needed = max(needed, size.processes + spares)
        # A child that ends can still hold a port or a lock that its replacement needs.
        ending = sum(child.is_about_to_end() for child in children.all)
        is_calm = not self._suspects and not children.is_starting()
        if len(regular) + ending < needed and self._has_room():
            children.start()
        elif len(regular) > max(needed, size.processes) and is_calm:
            for child in [it for it in regular if not it.attempts][-1:]:
                child.is_leaving = True


def _stuck_since(child: Process) -> float:
    return min(it.stuck.since for it in child.stuck if it.stuck)


def _load(child: Process) -> int:
    return len(child.attempts)
