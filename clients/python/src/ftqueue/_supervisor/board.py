"""Memory in which a child notes when and on which thread each job begins, and whether it has returned.

Its supervisor can read that even after a crash.
A message says the same, but it wakes the supervisor and hands the GIL over, which costs more than a short job.
"""

import mmap
import os
import sys

_PLACES = 1024
_BYTES = 24 * _PLACES


def new_file() -> int | None:
    """None if the system has no such memory."""
    if sys.platform == "linux":
        try:
            return os.memfd_create("ftqueue-board")
        except (AttributeError, OSError):
            pass
    return None


def times_in(file: int | None) -> "memoryview[float]":
    """At each place, the monotonic time at which its job began, or 0. Its thread's id follows, and 1 once it has returned.

    The file can be closed afterwards.
    """
    if file is None:
        return memoryview(b"").cast("d")
    os.ftruncate(file, _BYTES)
    return memoryview(mmap.mmap(file, _BYTES)).cast("d")


class Board:
    """The supervisor's side."""

    def __init__(self, file: int | None) -> None:
        self._times = times_in(file)
        self._free = list(range(0, len(self._times), 3))
        self._places: dict[int, int] = {}

    def assign(self, lease: int) -> int | None:
        """None if no place is free."""
        if not self._free:
            return None
        self._places[lease] = place = self._free.pop()
        self._times[place] = self._times[place + 2] = 0
        return place

    def began(self, lease: int) -> float:
        return self._times[self._places[lease]] if lease in self._places else 0

    def thread(self, lease: int) -> int | None:
        return int(self._times[self._places[lease] + 1]) if self.began(lease) else None

    def has_returned(self, lease: int) -> bool:
        return lease in self._places and bool(self._times[self._places[lease] + 2])

    def free(self, lease: int) -> None:
        """Only once the child has ended the job. Until then it can write, even if the job has gone back to its queue."""
        if lease in self._places:
            self._free.append(self._places.pop(lease))
