"""What a sender sees of a job."""

from dataclasses import dataclass, field
from typing import Any, Literal, cast

from .._plain import convert, pb
from ..values import Children, Progress, Saved, SignalWait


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
