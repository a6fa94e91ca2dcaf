"""What the calls of a flow take, return and raise."""

import json
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import TYPE_CHECKING, Any, TypedDict

from ..values import Misfit, Progress

if TYPE_CHECKING:
    from typing_extensions import TypeVar

    # With the default, a plain `Joined` is still a complete type.
    V = TypeVar("V", default=Any)
else:
    from typing import TypeVar

    V = TypeVar("V")

LABEL = "ftqueue-child"
BATCH = "ftqueue-batch"
# The field of a checkpoint that `unchecked` explains.
CHECKED = "checked"
# The most bytes of a checkpoint, and of a result.
MAX_SAVED = 64 << 10
# Seconds for which a result waits for space, or the save of a job with a single attempt. Other saves wait briefly.
SPACE_PATIENCE = 60.0
BRIEF_PATIENCE = 2.0
# Ends the name of a failure handler's task.
ON_FAILURE = ".on_failure"

Inputs = Iterable[Mapping[str, Any]] | Callable[[int], Iterable[Mapping[str, Any]]]


class SpawnOptions(TypedDict, total=False):
    """The options of `Job.spawn` and `Job.fold`."""

    window: int
    """The most children that are live at once; 10,000 by default. The parent sends more when half have ended."""
    results: bool
    """False if the children return nothing that the parent needs. That saves memory, and any worker can ack them."""
    siblings: bool
    """From now on, this job's children can call `Job.sibling`."""


class Joined(list[V]):
    """What children have returned: in the order of their inputs, and then what siblings have, by arrival.

    Attributes:
        failed: How many children have failed, including siblings.
        skipped: How many were skipped for their keys.
        missing: The positions of those that returned no result. The list has None there.
    """

    def __init__(
        self, values: Iterable[V] = (), *, failed: int = 0, missing: Iterable[int] = (), skipped: int = 0
    ) -> None:
        super().__init__(values)
        self.failed, self.missing, self.skipped = failed, list(missing), skipped


class Waiting(BaseException):
    """Ends a run, so that its job waits without a worker. The job also waits if its function catches this."""


@dataclass
class Ending:
    """What the worker needs to settle a job of a flow whose run has not failed.

    Attributes:
        version: That of its last save. It is 0 for a job that is done and has no children.
        wait: It is not done, but waits until no more than this many children are live.
        result: For its parent.
        wait_for: It waits for this signal or one of `other_names`, or with an empty name only for its time.
        leaves: It runs again at once, on any worker.
        misfit: It goes back until it fits.
        why: What it lacks, if the function has not asked for this end.
        size: The bytes of its present checkpoint.
    """

    version: int = 0
    wait: int | None = None
    result: bytes | None = None
    wait_for: str | None = None
    other_names: Sequence[str] = ()
    timeout: float | None = None
    end_time: datetime | None = None
    leaves: bool = False
    misfit: Misfit | None = None
    why: str = ""
    size: int = 0

    @property
    def is_done(self) -> bool:
        return self.wait is None and self.wait_for is None and not self.leaves and not self.misfit

    @property
    def is_wait(self) -> bool:
        """The function has asked for it."""
        return (self.wait is not None or self.wait_for is not None) and not self.why


def sibling_label(label: str) -> str:
    return label.removesuffix("+") + "+"


def to_object(data: bytes) -> dict[str, Any]:
    """Empty unless it is a JSON object."""
    try:
        plain = json.loads(data)
    except (ValueError, RecursionError):
        return {}
    return plain if isinstance(plain, dict) else {}


@dataclass(frozen=True, slots=True)
class Kept:
    """A result that the cluster keeps for so many `seconds`, with the job's last progress."""

    json: str
    typed: str
    seconds: float
    progress: Progress | None
