"""What a worker needs of the place where its jobs run: its own process, or a supervisor's children."""

import asyncio
from collections.abc import Mapping
from typing import Protocol

from ..values import Item
from .job import Job
from .outcome import GiveBack

# Seconds for a stopped job to end.
GRACE = 5.0


class TaskFacts(Protocol):
    """A `Task` without its code."""

    name: str
    queue: str
    topics: list[str]
    max_attempts: int
    undoes: bool | None


class Host(Protocol):
    """Runs attempts.

    Attributes:
        isolates: Whether it gives a suspect a process of its own. Otherwise the worker must keep other jobs away.
    """

    isolates: bool

    @property
    def tasks(self) -> Mapping[str, TaskFacts]: ...

    def capacity(self) -> int:
        """How many jobs it runs at once if all is well."""

    def slots(self) -> int:
        """How many jobs the worker can have now, including those that it has."""

    def admits(self, item: Item) -> bool:
        """Whether it can take this job now, given a free slot."""

    def why_not_live(self) -> str:
        """Empty unless the worker needs a restart."""

    def hung(self) -> list[str]:
        """A line for each job that does not stop, or blocks a process."""

    async def run(self, job: Job, stop: asyncio.Future[str]) -> GiveBack | None:
        """Returns None if the job has succeeded. `stop` is set to the reason if it must stop."""

    def drain(self) -> None:
        """The worker is stopping, so jobs leave before their next step."""

    def close(self) -> None:
        """The worker has ended."""
