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

    def to_change(self, key: str) -> Steps[list[str]]:
        """The scopes of its jobs and dead letters with this key, in the order in which a signal must try them."""
        try:
            jobs = yield from self._all(key)
        except Denied:
            return self._without_reading()
        for place in (yield from find.dead_queues(self.session, self.queue)):
            with contextlib.suppress(Denied, NotFound):
                letters = Filter(key=key, source=self.queue)
                jobs += reversed((yield from find.find_items(self.session, place, letters, limit=None)))
        scopes = [job.key_scope or self.own for job in jobs if self._sees(job)]
        return list(dict.fromkeys([*scopes, *self._known()]))

    def to_repeat(self, key: str) -> Steps[list[str]]:
        """An idempotency key counts only within a scope. So such a signal names none, unless it would go astray."""
        with contextlib.suppress(Denied):
            if (jobs := (yield from self._all(key))) and not self._sees(jobs[0]):
                return (yield from self.to_change(key))
        return [""]

    def _known(self) -> list[str]:
        return list(dict.fromkeys([*(it for it in self.patterns if not it.endswith("*")), self.own]))

    def _without_reading(self) -> list[str]:
        """A change needs no permission `read`. But only the jobs can tell which topics a pattern has matched."""
        return [""] if any(it.endswith("*") for it in self.patterns) else self._known()

    def _sees(self, job: Item) -> bool:
        return job.key_scope in ("", self.own) or bool(
            job.topic and any(matches(it, job.topic) for it in self.patterns)
        )

    def _all(self, key: str) -> Steps[list[Item]]:
        """First the live jobs from the oldest on, then the dead ones from the newest on."""
        with contextlib.suppress(NotFound):
            jobs = yield from find.find_items(self.session, self.queue, Filter(key=key), limit=None)
            return sorted(jobs, key=lambda job: (True, -job.id) if job.state == "dead" else (False, job.id))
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
