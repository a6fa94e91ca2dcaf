"""What the calls of a flow take, return and raise."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import Any, TypedDict

LABEL = "ftqueue-child"
BATCH = "ftqueue-batch"
# The most bytes of a checkpoint, and of a result.
MAX_SAVED = 64 << 10
# Seconds for which a save or a result waits for space. A flow can hold the very space that it needs.
SPACE_PATIENCE = 60.0

Inputs = Iterable[Mapping[str, Any]] | Callable[[int], Iterable[Mapping[str, Any]]]


class SpawnOptions(TypedDict, total=False):
    """The options of `Job.spawn` and `Job.fold`."""

    window: int
    """The most children that are live at once; 10,000 by default. The parent sends more when half have ended."""
    results: bool
    """False if the children return nothing that the parent needs. That saves memory, and any worker can ack them."""
    siblings: bool
    """From now on, this job's children can call `Job.sibling`."""


class Joined(list[Any]):
    """What children have returned: in the order of their inputs, and then what siblings have, by arrival.

    Attributes:
        failed: How many children have failed, including siblings.
        missing: The positions of those that returned no result. The list has None there.
    """

    def __init__(self, values: Iterable[Any] = (), *, failed: int = 0, missing: Iterable[int] = ()) -> None:
        super().__init__(values)
        self.failed, self.missing = failed, list(missing)


class Waiting(BaseException):
    """Ends a parent's run, so that it waits for its children without a worker. Code that catches it must raise it again."""


@dataclass
class Ending:
    """What the worker needs to settle a parent or a child whose run has not failed.

    Attributes:
        version: That of its last save, if it has children; otherwise 0.
        wait: It is not done, but waits until no more than this many children are live.
        result: For its parent.
    """

    version: int = 0
    wait: int | None = None
    result: bytes | None = None


def sibling_label(label: str) -> str:
    return label.removesuffix("+") + "+"
