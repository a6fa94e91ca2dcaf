"""Which scopes a call by key names for a task with topics.

A call takes one scope, but each event has its topic's. An empty scope would reach the jobs of all other tasks too.
"""

import contextlib
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import TypeVar

from .._plain import find, pb
from .._plain.session import Session
from .._plain.status import look_up
from .._plain.steps import Steps
from ..errors import Denied, Error, NotFound
from ..values import Filter, Item
from .events import matches

T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class Subscriber:
    """It sees the jobs of its `own` scope, those of none, and the events that match its `patterns`."""

    session: Session
    queue: str
    task: str
    own: str
    patterns: Sequence[str]

    def to_retry(self, key: str) -> Steps[list[str]]:
        """The scope of its newest job with this key, also if only a dead letter is left."""
        wanted = pb.GetJobRequest(queue=self.queue, key=key, key_scope=self.own, task=self.task, topics=self.patterns)
        try:
            return [(yield from look_up(self.session, wanted)).item.key_scope or self.own]
        except Denied:
            return self._without_reading()

    def to_change(self, key: str, *, one_job: bool = False) -> Steps[list[str]]:
        """The scopes of its jobs with this key. With `one_job`, only that of the job that is not dead."""
        try:
            jobs = [job for job in (yield from self._all(key)) if self.sees(job)]
        except Denied:
            return self._without_reading()
        if one_job and (live := [job for job in jobs if job.state != "dead"]):
            if len(live) > 1:
                # The cluster then refuses the call as ambiguous.
                return [""]
            jobs = live
        return list(dict.fromkeys(job.key_scope or self.own for job in jobs)) or [self.own]

    def to_repeat(self, key: str) -> Steps[list[str]]:
        """An idempotency key counts only within a scope. So such a signal names none, unless it could only go astray."""
        with contextlib.suppress(Denied):
            live = [job for job in (yield from self._all(key)) if job.state != "dead"]
            if live and not any(self.sees(job) for job in live):
                return [self.own]
        return [""]

    def _known(self) -> list[str]:
        return list(dict.fromkeys([*(it for it in self.patterns if not it.endswith("*")), self.own]))

    def _without_reading(self) -> list[str]:
        """A change needs no permission `read`. But only the jobs can tell which topics a pattern has matched."""
        return [""] if any(it.endswith("*") for it in self.patterns) else self._known()

    def sees(self, job: Item) -> bool:
        return job.key_scope in ("", self.own) or bool(
            job.topic and any(matches(it, job.topic) for it in self.patterns)
        )

    def _all(self, key: str) -> Steps[list[Item]]:
        """The newest is first."""
        with contextlib.suppress(NotFound):
            return list(reversed((yield from find.find_items(self.session, self.queue, Filter(key=key), limit=None))))
        return []


def in_first(scopes: Sequence[str], call: Callable[[str], Steps[T]]) -> Steps[T]:
    """Makes the call in the first scope that has a job for it."""
    refusals: list[Error] = []
    for scope in scopes:
        try:
            return (yield from call(scope))
        except Error as error:
            if not isinstance(error, NotFound) and error.reason != "JOB_DEAD":
                raise
            refusals.append(error)
    raise min(refusals, key=lambda it: isinstance(it, NotFound))
