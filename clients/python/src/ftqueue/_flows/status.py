"""What a sender sees of a job."""

from dataclasses import dataclass, field
from typing import Literal

from .._plain import flows, letters
from .._plain.session import Session
from .._plain.steps import Steps
from .._tasks import results
from ..values import Children, Item, Progress, Saved, SignalWait
from .checkpoint import parse


@dataclass(frozen=True, slots=True, kw_only=True)
class JobStatus:
    """How far a job is.

    Attributes:
        state: `waiting` is for its children or a signal, and `delayed` for a time. `done` needs `keep_result`.
            Without a kept result, a job that has succeeded is `gone`, like one that was removed or never sent.
        done: Its own progress. But it counts its finished children while it waits for them, or reports none.
        total: 0 if it is unknown. Both numbers are 0 once the job is done or gone.
        progress: Only its own.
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


def status(
    session: Session, queue: str, id: int | None, key: str | None, scope: results.Scope, keep_result: float
) -> Steps[JobStatus]:
    which = flows.which(id or None, key)
    if keep_result:
        item = yield from results.find(session, queue, id, key, scope)
        item = None if item and results.is_over(item, queue, keep_result) else item
    else:
        if key:
            which["key_scope"] = yield from results.scope_for(scope, key)
        item = (yield from results.get(session, queue, **which)) or (yield from letters.find(session, queue, **which))
        if key:
            item = yield from results.unless_outdated(session, item, which["key_scope"])
    return _of(item) if item and item.queue == queue else JobStatus(state="done" if item else "gone")


def _of(item: Item) -> JobStatus:
    saved = item.saved or Saved(version=0)
    children, shown = saved.children, saved.progress
    if not shown or children.live or saved.wait is not None:
        shown = Progress(children.done + children.skipped + _passed(saved), children.total + _unsent(saved))
    wait_for = (
        saved.wait_for if item.state == "delayed" and saved.wait_for and saved.wait_for.state == "waiting" else None
    )
    waits = item.state == "delayed" and saved.wait is not None and children.live > saved.wait
    waits |= bool(wait_for and wait_for.name)
    return JobStatus(
        state="waiting" if waits else "running" if item.state == "leased" else item.state,
        done=shown.done,
        total=shown.total,
        progress=saved.progress,
        children=children,
        # A job that has reached a wait has got past its last failure.
        error="" if waits or wait_for else item.last_error,
        wait_for=wait_for,
    )


def _passed(saved: Saved) -> int:
    """The failed children that joins have allowed."""
    children = saved.children
    for entry in reversed(parse(saved.checkpoint) or []):
        if type(bad := entry.get("bad")) is int and type(skipped := entry.get("skipped", children.skipped)) is int:
            return max(min(bad - skipped, children.dead + children.removed), 0)
    return 0


def _unsent(saved: Saved) -> int:
    """The children outside the window, if their input has a length."""
    match parse(saved.checkpoint):
        case [*_, {"total": int(total), "sent": int(sent)}]:
            return max(total - sent, 0)
    return 0
