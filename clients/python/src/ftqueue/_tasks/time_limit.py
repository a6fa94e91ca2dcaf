"""A job's time limit. Time in which another job blocks the process, or its flow waits for the cluster, does not count."""

import asyncio
import contextlib
import math
import time
import types
from collections.abc import Awaitable, Callable, Generator, Iterator
from typing import Any

from .job import JobStopped

# In seconds. A process that is blocked during a pause cannot tell its supervisor that the pause has ended.
_LONGEST_PAUSE = 600
# In seconds: how often the event loop is probed, and from which delay on it counts as blocked.
_PROBE = 0.05
_BLOCKED = 0.1


def reached(seconds: float) -> str:
    return f"stopped at its time limit of {seconds:g} s"


class Stalls:
    """Adds up the time for which the running event loop was blocked."""

    def __init__(self) -> None:
        # The sum so far, and when the next probe is due. One value, because jobs' threads read it too.
        self._state = (0.0, time.monotonic())
        self._probe()

    def total(self) -> float:
        total, due = self._state
        late = time.monotonic() - due
        return total + late if late > _BLOCKED else total

    def close(self) -> None:
        self._timer.cancel()

    def _probe(self) -> None:
        self._state = (self.total(), time.monotonic() + _PROBE)
        self._timer: asyncio.TimerHandle = asyncio.get_running_loop().call_later(_PROBE, self._probe)


class TimeLimit:
    """Begins now.

    Args:
        is_shared: Says whether another job has run in the process since.
        on_move: Gets the limit's monotonic time after each pause, and the latest possible one at the start of one.
    """

    def __init__(
        self, seconds: float, stalls: Stalls, is_shared: Callable[[], bool], on_move: Callable[[float], None]
    ) -> None:
        self._seconds, self._stalls, self._is_shared, self._on_move = seconds, stalls, is_shared, on_move
        self._began, self._stalled = time.monotonic(), stalls.total()
        # For how long the job itself has kept the process busy.
        self._busy = 0.0
        self._step_began: float | None = None
        # The sum of its pauses, and when the present one began. One value, because other threads read it.
        self._pauses = (0.0, math.inf)

    @property
    def is_in_step(self) -> bool:
        """Whether the job's own code runs on the event loop now."""
        return self._step_began is not None

    def left(self) -> float:
        busy = self._busy + (time.monotonic() - began if (began := self._step_began) else 0)
        by_others = max(self._stalls.total() - self._stalled - busy, 0) if self._is_shared() else 0
        return self._began + self._seconds + by_others + self.paused() - time.monotonic()

    def paused(self) -> float:
        total, since = self._pauses
        return total + max(time.monotonic() - since, 0)

    @contextlib.contextmanager
    def pause(self) -> Iterator[None]:
        self._pauses = (self.paused(), time.monotonic())
        try:
            self._on_move(self._began + self._seconds + self.paused() + _LONGEST_PAUSE)
            yield
        finally:
            self._pauses = (self.paused(), math.inf)
            self._on_move(self._began + self._seconds + self.paused())

    def check(self, busy: float = 0) -> None:
        """Fails a job that returns too late, because it has blocked what would have stopped it."""
        self._busy += busy
        if self.left() < 0:
            raise JobStopped(reached(self._seconds))

    @types.coroutine
    def watch(self, work: Awaitable[object]) -> Generator[Any, Any, object]:
        """Awaits the job's work, and times each of its steps on the event loop."""
        steps = _awaited(work)
        resume: Callable[[Any], object] = steps.send
        value = None
        while True:
            self._step_began = began = time.monotonic()
            try:
                awaited = resume(value)
            except StopIteration as end:
                return end.value
            finally:
                self._step_began = None
                self._busy += time.monotonic() - began
            try:
                resume, value = steps.send, (yield awaited)
            except BaseException as error:  # noqa: BLE001 - the job gets it
                resume, value = steps.throw, error


async def _awaited(work: Awaitable[object]) -> object:
    return await work
