"""Which child runs which job, and how many children there are."""

import asyncio
import logging
import time
from dataclasses import dataclass

from .._tasks import outcome
from .._tasks.job import Job
from .._tasks.outcome import NOT_BEGUN, GiveBack
from ..values import Item
from .children import Children
from .messages import TaskSummary
from .process import BEGIN_WITHIN, Attempt, Process

log = logging.getLogger("ftqueue")
# In seconds: how often the children are checked, and after which silence of one the worker is not live.
_TICK = 0.1
_NOT_LIVE = 5.0
# A suspect that has waited this long for its turn is offered to other workers.
_TURN_WITHIN = 30.0


@dataclass(frozen=True)
class Size:
    """How many children there are, and after how many jobs or bytes each is replaced."""

    processes: int
    recycle_jobs: int | None
    recycle_memory: int | None


class Pool:
    """A `Host`. Suspects run one after the other in a child that is set aside, while other jobs go on."""

    isolates = True

    def __init__(self, command: list[str], size: Size) -> None:
        self.tasks: dict[str, TaskSummary] = {}
        # How many jobs a child runs at once.
        self.concurrency = 0
        self.children = Children(command, self._arrange)
        self._size = size
        # The jobs that wait for a child.
        self._ordinary: list[Attempt] = []
        self._suspects: list[Attempt] = []
        self._aside: Process | None = None
        self._is_draining = self._will_arrange = False
        self._tick()

    def slots(self) -> int:
        each = self.concurrency
        late = time.monotonic() - BEGIN_WITHIN
        # Jobs can wait for a child that has just started.
        unsound = [it for it in self._regular() if not it.is_sound() and (it.ready or it.started < late)]
        unusable = sum(each - len(child.attempts) for child in unsound)
        # All suspects share one slot.
        suspects = len(self._suspects) + bool(self._aside and self._aside.attempts)
        processes = self._size.processes
        return min(max(processes, len(self._regular())) * each - unusable, processes * each) + max(suspects - 1, 0)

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
            return
        for child in self.children.all:
            self._recycle(child)
        self._place_suspect()
        self._place_ordinary()
        self._resize()

    def _regular(self) -> list[Process]:
        return [it for it in self.children.all if it is not self._aside and not it.is_leaving and not it.is_ending]

    def _recycle(self, child: Process) -> None:
        uses = ((child.jobs_so_far, self._size.recycle_jobs), (child.memory, self._size.recycle_memory))
        if not child.is_leaving and any(most and used >= most for used, most in uses) and self._may_leave(child):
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
        if not self._aside and (child := _least_busy(regular)):
            is_spare = not child.attempts and (not self._ordinary or len(regular) > self._size.processes)
            # If no further process can start, the suspect waits until this one is empty.
            if is_spare or self.children.failures:
                self._aside = child
        if self._aside and not self._aside.attempts and self._aside.is_sound():
            self._aside.run(self._suspects.pop(0))

    def _place_ordinary(self) -> None:
        while self._ordinary and (child := _least_busy(self._regular())):
            if len(child.attempts) >= self.concurrency:
                return
            child.run(self._ordinary.pop(0))
            self._recycle(child)

    def _resize(self) -> None:
        regular, wanted = self._regular(), self._size.processes
        # A further process costs memory, so it starts only if suspects and other jobs both need one.
        if self._aside:
            needed = wanted - (not self._ordinary)
        else:
            needed = wanted + bool(self._suspects and not self.children.is_starting())
        # A child that ends can still hold a port or a lock that its replacement needs.
        ending = sum(child.is_about_to_end() for child in self.children.all)
        if len(regular) + ending < needed and len(self.children.all) <= 2 * wanted:
            self.children.start()
        elif len(regular) > wanted and not self._suspects and not self.children.is_starting():
            min(reversed(regular), key=lambda child: len(child.attempts)).is_leaving = True


def _least_busy(children: list[Process]) -> Process | None:
    return min(filter(Process.is_sound, children), key=lambda child: len(child.attempts), default=None)
