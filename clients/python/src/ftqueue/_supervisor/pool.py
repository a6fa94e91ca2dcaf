"""Which child runs which job, and how many children there are."""

import asyncio
import math
import time
from collections.abc import Callable
from dataclasses import dataclass

from .._logger import log
from .._tasks import outcome
from .._tasks.job import Job
from .._tasks.outcome import NOT_BEGUN, GiveBack
from ..values import Item
from .attempt import Attempt
from .children import Children
from .code import Code
from .messages import Drain
from .process import BEGIN_WITHIN, LONG_BLOCKED, Process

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
        self._is_draining = self._will_place = False
        self._tick()

    def capacity(self) -> int:
        return self._size.processes * self.concurrency

    def slots(self) -> int:
        each, processes, children = self.concurrency, self._size.processes, self.children.all
        # A job that no child can take now is left to other workers.
        free = sum(each - child.load() for child in self._takers())
        if self._aside:
            # The child in its place starts only when a job needs it.
            free += each * max(processes - len(self._regular()), 0)
        # The jobs that wait in a blocked child take no slot of the worker. The one that blocks it can be healthy.
        waiting = sum(max(len(it.attempts) - 1, 0) for it in children if it.is_retired and _is_blocked(it))
        healthy = sum(len(child.attempts) for child in children) - waiting
        # All suspects share one slot.
        suspects = len(self._suspects) + bool(self._aside and self._aside.attempts)
        return min(healthy + free, self.capacity()) + waiting + max(suspects - 1, 0)

    def admits(self, item: Item) -> bool:
        for child in self.children.all:
            for it in child.stuck.values():
                # The attempts of one job must not take all slots of a child that has no replacement.
                if (it.goes_on or not child.is_retired) and _identity(it.attempt.job.item) == _identity(item):
                    return False
        # No crash makes more suspects. Further ones are left to other workers.
        return not outcome.is_suspect(item) or len(self._suspects) < self.capacity()

    def why_not_live(self) -> str:
        # A restart would hand the job to the next worker, and block that too.
        goes_on = bool(self._takers())
        children = [it for it in self.children.all if not it.is_ending and not (it.is_retired and goes_on)]
        silence = max(map(Process.silence, children), default=0)
        return f"a job has blocked a process for {silence:.0f} s" if silence > _NOT_LIVE else ""

    def hung(self) -> list[str]:
        return [line for child in self.children.all for line in child.hung()]

    async def run(self, job: Job, stop: asyncio.Future[str]) -> GiveBack | None:
        line, wait = (self._suspects, _TURN_WITHIN) if outcome.is_suspect(job.item) else (self._ordinary, BEGIN_WITHIN)
        line.append(attempt := Attempt(job, deadline=time.monotonic() + wait))
        stop.add_done_callback(lambda stop: self._stop(attempt, stop.result()))
        if not self._will_place:
            # Once for all jobs of a Receive.
            self._will_place = True
            asyncio.get_running_loop().call_soon(self._place_new)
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

    def _place_new(self) -> None:
        """Each change of a child has arranged all else. So ordinary jobs that find a slot need no more."""
        self._will_place = False
        is_simple = not (self._is_draining or self._suspects or self._size.recycle_jobs)
        if is_simple:
            self._place_ordinary()
        if self._ordinary or not is_simple:
            self._arrange()

    def _arrange(self) -> None:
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
        return [child for child in self._regular() if child.listens()][: self._size.processes]

    def _must_stand_in(self, child: Process) -> bool:
        """Whether it must take jobs for a little longer, because its replacement is on the way or cannot start."""
        if self._is_draining or not (self.children.is_starting() or self._has_room()):
            return False
        if self.children.failures and not self._stays_anyway(child):
            return False
        sound = [it for it in self._regular() if it.listens()]
        return child in sound and len(sound) <= self._size.processes

    def _stays_anyway(self, child: Process) -> bool:
        """Whether it must still finish jobs from before one got stuck."""
        since = _stuck_since(child)
        return bool(child.stuck) and any(it.deadline - BEGIN_WITHIN < since for it in child.attempts.values())

    def _has_room(self) -> bool:
        """Whether another child can start. Retired ones have their own bound."""
        return sum(not child.is_retired for child in self.children.all) <= 2 * self._size.processes

    def _retire(self) -> None:
        """A job that is stuck or blocks its child must cost neither its neighbours their work, nor the worker a process."""
        troubled = []
        for child in self.children.all:
            if not child.stuck and not _is_blocked(child):
                child.is_retired = False
            elif not child.is_ending:
                troubled.append(child)
        troubled.sort(key=_stuck_since)
        for child in troubled:
            others = len(child.attempts)
            if not child.is_retired and self._retires_now(child):
                child.is_retired = True
                log.info("retiring process %d: another takes over, while its %d other jobs finish", child.pid, others)
            if child.is_retired and not others:
                child.exit()
            elif not (child.is_retired or child.is_kept or self._can_retire()):
                child.is_kept = True
                message = "process %d keeps its stuck jobs in its slots: the limit of %d is reached (--max-retired)"
                log.warning(message, child.pid, self._size.max_retired)
        for child in troubled:
            if why := self._why_kill(child, troubled):
                self._kill(child, why)

    def _kill(self, child: Process, why: str) -> None:
        """Waits for jobs with a single attempt, except those that would themselves wait for ever."""
        if spared := [it for it in child.single_attempts() if not self._is_locked_out(it)]:
            if not child.is_spared:
                child.is_spared = True
                message = "process %d is not killed yet, although %s: %r has a single attempt, and still runs there"
                log.warning(message, child.pid, why, spared[0].job)
        elif _is_blocked(child):
            child.kill_for_block(f"{why} (--kill-after)")
        else:
            late = f"has not stopped within {self._size.kill_after:g} s (--kill-after)"
            child.kill_for(next(iter(child.stuck.values())).attempt, f"{late}, and {why}")

    def _is_locked_out(self, attempt: Attempt) -> bool:
        return attempt.locked_since + max(self._size.kill_after, _NOT_LIVE) < time.monotonic()

    def _why_kill(self, child: Process, troubled: list[Process]) -> str:
        """Empty while the kill can wait. It restarts the child's healthy jobs."""
        if child.is_ending or _stuck_since(child) + self._size.kill_after > time.monotonic():
            return ""
        if _is_blocked(child):
            if len(child.attempts) > 1 and child.silence() > self._size.kill_after:
                return "its other jobs wait"
        elif child.attempts and all(map(self._is_locked_out, child.attempts.values())):
            return "all other jobs there wait for a lock"
        is_short = any(self._is_crippled(it) and (child.is_retired or it is child) for it in troubled)
        return "the worker needs the slots" if is_short else ""

    def _is_crippled(self, child: Process) -> bool:
        """Whether it has lost most of its slots, and no other child can take over."""
        lost = self.concurrency - 1 if _is_blocked(child) else len(child.stuck)
        return not (child.is_retired or child.is_ending or self._can_retire()) and 2 * lost >= self.concurrency

    def _retires_now(self, child: Process) -> bool:
        if not self._can_retire():
            # Without healthy jobs it ends at once, and so needs no place among the retired.
            return not child.attempts
        if not child.stuck:
            # With one slot, a job that blocks takes no more than its share.
            return self.concurrency > 1 or not child.attempts
        return len(child.stuck) >= self.concurrency or not self._must_stand_in(child)

    def _can_retire(self) -> bool:
        return sum(it.is_retired and not it.is_ending for it in self.children.all) < self._size.max_retired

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
        aside = self._aside
        if aside and (aside.is_retired or not aside.attempts and (aside.is_ending or not self._suspects)):
            self._aside = None
        if not self._suspects:
            return
        regular = self._regular()
        if not self._aside and (child := min(filter(Process.listens, regular), key=Process.load, default=None)):
            is_spare = not child.attempts and (not self._ordinary or len(regular) > self._size.processes)
            # If no further process can start, the suspect waits until this one is empty.
            if is_spare or self.children.failures:
                self._aside = child
        if self._aside and not self._aside.attempts and self._aside.listens():
            self._aside.take(self._suspects.pop(0))
            self._aside.send_jobs()

    def _place_ordinary(self) -> None:
        takers = self._takers()
        while self._ordinary and takers and (child := min(takers, key=Process.load)).load() < self.concurrency:
            child.take(self._ordinary.pop(0))
            if self._size.recycle_jobs:
                self._recycle(child)
                takers = self._takers()
        for child in self.children.all:
            child.send_jobs()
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
            replaced = sum(bool(it.stuck and self._can_retire()) or self._is_spent(it) for it in regular)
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


def _is_blocked(child: Process) -> bool:
    return child.silence() > LONG_BLOCKED


def _stuck_since(child: Process) -> float:
    """Or since when it is blocked."""
    return min([time.monotonic() - child.silence(), *(it.since for it in child.stuck.values())])


def _identity(item: Item) -> tuple[str, int]:
    return item.queue, item.id
