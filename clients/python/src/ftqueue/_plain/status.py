"""What a sender sees of a job."""

from dataclasses import dataclass, field
from typing import Any, Literal, cast

from ..values import Children, Item, Progress, Saved, Seconds, SignalWait
from . import convert, pb
from .session import Session
from .steps import Steps

# In seconds. A replica ends each call within a minute.
_LONGEST_WAIT = 50.0


@dataclass(frozen=True, slots=True, kw_only=True)
class JobStatus:
    """How far a job is.

    Attributes:
        state: `waiting` is for its children or a signal, and `delayed` for a time. `done` needs `keep_result`.
            Without a kept result, a job that has succeeded is `gone`, like one that was removed or never sent.
        done: Its own progress. But it counts its finished children while it waits for them, or reports none.
        total: 0 if it is unknown. A job that is done keeps both numbers. For one that is gone they are 0.
        progress: Only its own, until it is done.
        error: Why its last attempt failed. It is empty during a wait or a sleep.
        wait_for: The signal that it waits for, and until when. A sleep has an empty name.
    """

    state: Literal["ready", "running", "delayed", "waiting", "dead", "done", "gone"]
    done: int = 0
    total: int = 0
    progress: Progress | None = None
    children: Children = field(default_factory=Children)
    error: str = ""
    wait_for: SignalWait | None = None

    @property
    def fraction(self) -> float:
        """From 0 to 1, for a progress bar. It is 1 for a job that is done, and 0 if it is unknown."""
        if self.state == "done":
            return 1.0
        return min(self.done / self.total, 1.0) if self.total else 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class FoundJob:
    """What `Client.get_job` returns.

    Attributes:
        id: 0 if it is gone.
        item: None if it is done or gone.
        result: Its kept result, if it is done: a JSON object with the field `value`.
    """

    id: int
    status: JobStatus
    item: Item | None
    result: str | None


def get_job(
    session: Session,
    queue: str,
    *,
    id: int | None = None,
    key: str | None = None,
    key_scope: str | None = None,
    wait: Seconds = 0,
) -> Steps[FoundJob]:
    """The state and the result of any task's job, by its id, or of the newest with a key. A task has `status` and `result`.

    Args:
        key_scope: Leaves out the jobs of other scopes, such as other tasks.
        wait: How long to wait until the job is dead, done or gone: up to 50 s. It can end early, as when many calls wait.
    """
    request = pb.GetJobRequest(queue=queue, id=id, key=key, key_scope=key_scope)
    found = yield from look_up(session, request, min(convert.seconds(wait), _LONGEST_WAIT))
    item = convert.item(found.item) if found.HasField("item") else None
    return FoundJob(id=found.id, status=status_of(found), item=item, result=found.result.json or None)


def look_up(session: Session, request: pb.GetJobRequest, wait: float = 0) -> Steps[pb.GetJobResponse]:
    """A call that waits holds a connection. So only a few do, and the others look once."""
    places = session.shared.connections().job_waits
    has_place = wait > 0 and places.acquire(blocking=False)
    request.ClearField("wait")
    try:
        response: pb.GetJobResponse = yield from session.call("GetJob", request, wait=wait if has_place else 0)
    finally:
        if has_place:
            places.release()
    # A wait that the client has cut short has an empty response.
    return response if response.state or not has_place else (yield from look_up(session, request))


def status_of(found: pb.GetJobResponse) -> JobStatus:
    state = pb.GetJobResponse.State.Name(found.state).removeprefix("STATE_").lower()
    saved = (convert.item(found.item).saved if found.HasField("item") else None) or Saved(version=0)
    waits = state in ("delayed", "waiting") and saved.wait_for and saved.wait_for.state == "waiting"
    return JobStatus(
        state=cast(Any, state),
        done=found.progress.done,
        total=found.progress.total,
        progress=saved.progress,
        children=saved.children,
        error=found.error,
        wait_for=saved.wait_for if waits else None,
    )
