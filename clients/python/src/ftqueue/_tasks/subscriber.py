"""Which scopes a call by key names for a task with topics.

A call takes one scope, but each event has its topic's. An empty scope would reach the jobs of all other tasks too.
"""

import contextlib
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import TypeVar

from .._plain import find, letters
from .._plain.session import Session
from .._plain.steps import Steps
from ..errors import Denied, Error, NotFound
from ..values import Filter, Item
from . import results
from .arguments import HEADER
from .events import matches
from .limits import shortened

T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class Subscriber:
    """It sees the jobs of its `own` scope, those of none, and the events that match its `patterns`."""

    session: Session
    queue: str
    task: str
    own: str
    patterns: Sequence[str]
    keeps_results: bool

    def to_read(self, key: str) -> Steps[str]:
        """The scope of its newest job with this key, also if only a dead letter or a result is left."""
        return (yield from self._of_newest(key, self.keeps_results))

    def to_retry(self, key: str) -> Steps[list[str]]:
        try:
            return [(yield from self._of_newest(key, with_results=False))]
        except Denied:
            return self._without_reading()

    def to_change(self, key: str, *, one_job: bool = False) -> Steps[list[str]]:
        """The scopes of its jobs with this key. With `one_job`, only that of the job that is not dead."""
        try:
            jobs = [job for job in (yield from self._all(self.queue, key)) if self.sees(job)]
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
            live = [job for job in (yield from self._all(self.queue, key)) if job.state != "dead"]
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

    def _of_newest(self, key: str, with_results: bool) -> Steps[str]:
        job = yield from self._newest(self.queue, key)
        if job and job.state != "dead":
            return job.key_scope or self.own
        scopes = {job.id: job.key_scope} if job else {}
        for place in (yield from letters.places(self.session, self.queue)):
            with contextlib.suppress(Denied):
                if (letter := (yield from self._newest(place, key))) and letter.source:
                    scopes[letter.source.id] = letter.key_scope
        # The lookup that follows explains a denial.
        with contextlib.suppress(Denied):
            if with_results and (link := (yield from self._newest(self._results, shortened(f"key/{key}")))):
                scopes[results.linked_id(link)] = link.key_scope
        return scopes.get(max(scopes, default=0)) or self.own

    @property
    def _results(self) -> str:
        return results.queue_of(self.queue)

    def _newest(self, queue: str, key: str) -> Steps[Item | None]:
        # Keys have an index. So a search is needed only if another task has used the key since.
        newest = yield from results.get(self.session, queue, key=key)
        if not newest or (yield from self._owns(newest)):
            return newest
        for item in (yield from self._all(queue, key)):
            if (yield from self._owns(item)):
                return item
        return None

    def _owns(self, item: Item) -> Steps[bool]:
        if item.queue != self._results:
            return self.sees(item) and self.queue in (item.queue, item.source and item.source.queue)
        if item.key_scope in ("", *self._known()):
            return True
        # A link has no topic, and another task's name can fit a pattern. The result names its task.
        result = yield from results.get(self.session, item.queue, key=f"id/{results.linked_id(item)}")
        return bool(result and result.headers.get(HEADER) == self.task)

    def _all(self, queue: str, key: str) -> Steps[list[Item]]:
        """The newest is first."""
        with contextlib.suppress(NotFound):
            return list(reversed((yield from find.find_items(self.session, queue, Filter(key=key), limit=None))))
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
