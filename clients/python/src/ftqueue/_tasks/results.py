"""Keeps a job's result with its ack, and asks the cluster what has become of a job."""

import time

from .._plain import convert, items, pb
from .._plain.session import Session
from .._plain.status import look_up
from .._plain.steps import Steps, Wait
from ..errors import Unavailable
from ..values import Item
from .job import Job

# The names of the queues in which the cluster keeps results begin with this.
PREFIX = "ftqueue.results."
# In seconds: the longest time for a result, the longest call that waits, and the range of the pause between two calls.
LONGEST_KEPT = 366 * 86_400
_LONGEST_WAIT = 20.0
_SHORTEST_PAUSE, _LONGEST_PAUSE = 0.01, 1.0
ENDS = (pb.GetJobResponse.STATE_DEAD, pb.GetJobResponse.STATE_DONE, pb.GetJobResponse.STATE_GONE)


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


def commit(session: Session, job: Job, for_parent: bytes | None, *, exceed_limits: bool = False) -> Steps[None]:
    """Acks a job, with its follow-ups and its results."""
    request = items.commit_request([job.item], job.follow_ups, job.events, job._siblings, exceed_limits)
    if for_parent or job._kept:
        result = request.results.add(lease=job.item.lease, body=for_parent)
        if kept := job._kept:
            result.json, result.task, result.typed = kept.json, job.task, kept.typed
            result.keep.FromNanoseconds(int(kept.seconds * 1e9))
            if kept.progress:
                result.progress.CopyFrom(pb.Progress(done=kept.progress.done, total=kept.progress.total))
    yield from session.call_once("Commit", request)


def wait(session: Session, request: pb.GetJobRequest, timeout: float) -> Steps[pb.GetJobResponse]:
    """Until the job is dead, done or gone.

    Raises `TimeoutError`, or `Unavailable` if the last look got no answer.
    """
    began = time.monotonic()
    while True:
        asked = time.monotonic()
        try:
            found = yield from look_up(session, request, min(began + timeout - asked, _LONGEST_WAIT))
        except Unavailable:
            if time.monotonic() >= began + timeout:
                raise
        else:
            if found.state in ENDS:
                return found
            if time.monotonic() >= began + timeout:
                state = convert.item(found.item).state
                raise TimeoutError(f"item {found.id} of queue {request.queue!r} is still {state} after {timeout:g} s")
            # Otherwise it would never end for a key that is sent again and again.
            request.id = found.id
        now = time.monotonic()
        pause = min(max((now - began) / 5, _SHORTEST_PAUSE), _LONGEST_PAUSE) - (now - asked)
        yield Wait(max(min(pause, began + timeout - now), 0))
