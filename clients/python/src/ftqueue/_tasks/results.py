"""How results are stored and found. docs/reference/results.md has the convention.

A result is committed with its job's ack. So a job whose item is gone has a result, or never gets one. A failure is
not written: the dead item is its record, even if no worker saw it die.
"""

import contextlib
import math
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from datetime import UTC, datetime, timedelta
from functools import partial

from .._plain import letters, pb, queues
from .._plain.session import Session
from .._plain.steps import Steps, Wait
from ..errors import Denied, NotFound, Unavailable
from ..values import Item, NewItem
from .host import TaskFacts
from .limits import shortened
from .missing import Declaration

# Ready items would set off the alert for items that wait.
_DELAY = timedelta(days=366)
LONGEST_KEPT = _DELAY.total_seconds()
# In seconds: the range of the pause between two looks of a waiter, and how often a worker checks `max_age`.
_SHORTEST_PAUSE, _LONGEST_PAUSE = 0.01, 1.0
_CHECK_EVERY = 60.0
_WAITERS, _WORKERS = "waiters the permission read", "workers the permissions push and manage"
# A scope, or what finds the one for a key.
Scope = str | Callable[[str], Steps[str]]


class JobFailed(Exception):
    """The job's item is dead. The message has its last error.

    Attributes:
        item: The dead item. One in a dead-letter queue has the queue, the id and the attempts of its `source`.
    """

    def __init__(self, item: Item) -> None:
        super().__init__(item)
        self.item = item

    def __str__(self) -> str:
        return f"item {self.item.id} of queue {self.item.queue!r} is dead: {self.item.last_error}"


class NoResult(LookupError):
    """There is neither such a job nor its result: either was removed, or the job's worker kept no result."""


def queue_of(queue: str) -> str:
    return shortened(f"ftqueue.results.{queue}")


def new_items(job: Item, body: bytes, headers: Mapping[str, str], keep: float) -> list[NewItem]:
    """The result; and for a job with a key, an item that leads from the key to the id. Both stay for `keep` seconds."""
    items = [NewItem(body, headers=headers, key=f"id/{job.id}", delay=_DELAY, max_age=keep)]
    if job.key:
        key = shortened(f"key/{job.key}")
        items.append(NewItem(str(job.id), key=key, key_scope=job.key_scope, replace=True, delay=_DELAY, max_age=keep))
    return items


def is_over(found: Item, queue: str, keep: float = 0) -> bool:
    """Whether `find` has given a result that its time has passed. `keep` holds for one without a time of its own."""
    if found.queue == queue or not found.push_time:
        return False
    age = (datetime.now(UTC) - found.push_time).total_seconds()
    if found.due_time and found.state == "delayed":
        # The cluster's clock must agree, because this machine's can be ahead.
        age = min(age, (found.due_time - found.push_time).total_seconds() - found.time_left)
    return 0 < ((found.remove_time - found.push_time).total_seconds() if found.remove_time else keep) < age


def find(session: Session, queue: str, id: int | None, key: str | None, scope: Scope = "") -> Steps[Item | None]:
    """The job's item if it is still in the queue or a dead letter, or else its result. It looks by id first."""
    # The job comes first. In another order, its ack or its death could fall between two calls.
    if id and (
        found := (yield from get(session, queue, id=id))
        or (yield from _result(session, queue, id))
        or (yield from letters.find(session, queue, id=id))
    ):
        return found
    if not key:
        return None
    # A dead letter that is retried between two calls is missed in both queues.
    return (yield from _by_key(session, queue, id, key, scope)) or (yield from _by_key(session, queue, id, key, scope))


def scope_for(scope: Scope, key: str) -> Steps[str]:
    return scope if isinstance(scope, str) else (yield from scope(key))


def linked_id(link: Item | None) -> int:
    return int(link.body) if link and link.body.isdigit() and len(link.body) <= 20 else 0


def _by_key(session: Session, queue: str, id: int | None, key: str, scope: Scope) -> Steps[Item | None]:
    scope = yield from scope_for(scope, key)
    job = yield from get(session, queue, key=key, key_scope=scope)
    # A later job can have replaced the one with this id. An earlier one had other arguments.
    least = id or 1
    job = job if job and job.id >= least else None
    if job and job.state != "dead":
        return job
    letter = yield from letters.find(session, queue, key=key, key_scope=scope)
    if letter and letter.id >= (job.id if job else least):
        job = letter
    with _explaining_denial(queue, _WAITERS):
        link = yield from get(session, queue_of(queue), key=shortened(f"key/{key}"), key_scope=scope)
    done = linked_id(link)
    if done >= (job.id + 1 if job else least):
        return (yield from _result(session, queue, done))
    return (yield from unless_outdated(session, job, scope))


def unless_outdated(session: Session, job: Item | None, scope: str) -> Steps[Item | None]:
    """None for a dead job if its kept key shows that another job has come after it, and is gone."""
    # A key that was kept before a job with `replace` does not skip that job.
    if job and job.state == "dead" and not job.replace:
        with contextlib.suppress(NotFound):
            key = yield from session.call("GetKey", pb.GetKeyRequest(queue=job.queue, key=job.key, key_scope=scope))
            if key.HasField("kept_for") and not 0 < key.holder <= job.id:
                return None
    return job


def wait(
    session: Session, queue: str, id: int | None, key: str | None, scope: Scope, timeout: float
) -> Steps[Item | None]:
    """`find`, until the job has ended.

    Raises `TimeoutError`, or `Unavailable` if the last look got no answer.
    """
    began = time.monotonic()
    while True:
        try:
            found = yield from find(session, queue, id, key, scope)
        except Unavailable:
            if time.monotonic() >= began + timeout:
                raise
        else:
            if not found or found.queue != queue or found.state == "dead":
                return found
            if time.monotonic() >= began + timeout:
                raise TimeoutError(f"item {found.id} of queue {queue!r} is still {found.state} after {timeout:g} s")
            # Otherwise it would never end for a key that is sent again and again.
            id = found.id
        waited = time.monotonic() - began
        yield Wait(max(min(max(waited / 5, _SHORTEST_PAUSE), _LONGEST_PAUSE, timeout - waited), 0))


class Bounds:
    """Sees to it that no result goes to a queue without `max_age`.

    No release owns this: a rollback would undo it, and the results that are left would stay for ever.
    """

    def __init__(self, session: Session) -> None:
        self._session = session
        # By queue: the longest time that was asked for; and when it was last checked, for which time.
        self._longest: dict[str, float] = {}
        self._checked: dict[str, tuple[float, float]] = {}

    def of(self, tasks: Iterable[TaskFacts]) -> list[Declaration]:
        """What keeps results at least as long as these tasks ask."""
        return [
            Declaration(task.queue, "the results queue", partial(self.check, task.queue, task.keep_result))
            for task in tasks
            if task.keep_result
        ]

    def check(self, queue: str, seconds: float) -> Steps[None]:
        """For each result, because `using` can send a task to any queue, and a queue of results can be deleted.

        It never lowers a time, so releases cannot fight over it.
        """
        self._longest[queue] = max(self._longest.get(queue, 0), seconds)
        when, enough = self._checked.get(queue, (-math.inf, 0))
        if seconds <= enough and time.monotonic() < when + _CHECK_EVERY:
            return
        with _explaining_denial(queue, _WORKERS):
            present = yield from max_age_of(self._session, queue)
        # Only now, because another job may have asked for more meanwhile.
        longest = self._longest[queue]
        if present < longest:
            try:
                with _explaining_denial(queue, _WORKERS):
                    yield from queues.set_queue(self._session, queue_of(queue), max_age=longest)
            except Denied:
                if not present:
                    raise
        self._checked[queue] = (time.monotonic(), longest)


def max_age_of(session: Session, queue: str) -> Steps[float]:
    """That of the queue's results."""
    try:
        policy = (yield from queues.get_queue(session, queue_of(queue))).policy
    except NotFound:
        return 0
    return policy.max_age if policy else 0


@contextlib.contextmanager
def _explaining_denial(queue: str, who_needs_what: str) -> Iterator[None]:
    try:
        yield
    except Denied as error:
        if error.code == "PERMISSION_DENIED":
            error.message += f". Results have a queue of their own: give {who_needs_what} on {queue_of(queue)!r}"
        raise


def _result(session: Session, queue: str, id: int) -> Steps[Item | None]:
    with _explaining_denial(queue, _WAITERS):
        return (yield from get(session, queue_of(queue), key=f"id/{id}"))


def get(
    session: Session, queue: str, *, id: int | None = None, key: str | None = None, key_scope: str = ""
) -> Steps[Item | None]:
    try:
        return (yield from queues.get_item(session, queue, id=id, key=key, key_scope=key_scope))
    except NotFound:
        return None
