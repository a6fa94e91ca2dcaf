"""A task whose jobs keep failing is slowed down, if `max_backoff` asks for that. Other tasks are not.

Failing is usually quicker than working, so a broken worker would otherwise take most items and use up their attempts.
"""

import time
from collections.abc import Mapping
from dataclasses import dataclass, field

from .._logger import log
from .host import TaskFacts
from .job import Job

# How many different items must fail in a row. An item that fails again says nothing new about the task.
_SUSPICIOUS = 3
_FIRST_PAUSE = 0.5
_REMEMBERED = _SUSPICIOUS + 18
# In seconds: the gap between items that were given back when they return, and their longest delay.
_SPACING = 0.01
_LONGEST_DELAY = 600


@dataclass
class _Streak:
    failed: set[int] = field(default_factory=set)
    since: float = 0.0


class Pace:
    """Keeps a streak of failures for each task in each queue. `longest` is the longest pause, in seconds."""

    def __init__(self, longest: float, tasks: Mapping[str, TaskFacts]) -> None:
        self._longest = longest
        self._tasks = tasks
        self._streaks: dict[str, dict[str, _Streak]] = {}
        self._last_return = 0.0

    def rest(self, queue: str, task: str) -> float:
        """Seconds until a job of this task can start."""
        return self._rest(self._of(queue).get(task, _Streak())) if self._longest else 0

    def rest_of_queue(self, queue: str) -> float:
        """Seconds until any task of the queue can start. Only then is it worth receiving from it."""
        streaks = self._of(queue).values()
        return min(map(self._rest, streaks)) if self.is_slow(queue) else 0

    def is_slow(self, queue: str) -> bool:
        """Whether all tasks of the queue are slowed down."""
        return self._longest > 0 and all(map(self._pause, self._of(queue).values()))

    def spread(self, delay: float, items: int = 1) -> float:
        """Lengthens the delay of items that are given back, if many others are.

        Such items keep their place. If a backlog of them returned at once, the worker would never get past it.
        """
        now = time.monotonic()
        self._last_return = min(max(self._last_return, now) + items * _SPACING, now + _LONGEST_DELAY)
        return max(delay, self._last_return - now)

    def forget(self) -> None:
        """The tasks have changed."""
        self._streaks.clear()

    def started(self, job: Job) -> None:
        if self._longest:
            self._streak(job).since = time.monotonic()

    def succeeded(self, job: Job) -> None:
        if self._longest:
            self._streak(job).failed.clear()

    def failed(self, job: Job) -> None:
        streak = self._streak(job)
        before = self._pause(streak)
        if len(streak.failed) < _REMEMBERED:
            streak.failed.add(job.id)
        streak.since = time.monotonic()
        if (pause := self._pause(streak)) > before:
            message = "jobs of task %r keep failing: max_backoff pauses for %g s before each, until one succeeds"
            log.warning(message, job.task, pause)

    def _pause(self, streak: _Streak) -> float:
        doublings = len(streak.failed) - _SUSPICIOUS
        return min(_FIRST_PAUSE * (1 << doublings), self._longest) if doublings >= 0 else 0

    def _rest(self, streak: _Streak) -> float:
        return max(streak.since + self._pause(streak) - time.monotonic(), 0)

    def _streak(self, job: Job) -> _Streak:
        streaks = self._of(job.item.queue)
        return streaks.get(job.task) or streaks.setdefault(job.task, _Streak())

    def _of(self, queue: str) -> dict[str, _Streak]:
        if queue not in self._streaks:
            # A queue that no task names gets its items through `using`, from any task.
            names = [name for name, task in self._tasks.items() if task.queue == queue] or self._tasks
            self._streaks[queue] = {name: _Streak() for name in names}
        return self._streaks[queue]
