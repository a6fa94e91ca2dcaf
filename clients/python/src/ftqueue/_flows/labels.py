"""The labels of the children that a join covers."""

import itertools
from collections.abc import Iterator


class Labels:
    """They have a gap where the run has passed over a spawn."""

    def __init__(self) -> None:
        self._parts: list[range] = []

    def add(self, first: int, count: int) -> None:
        joins_last = self._parts and self._parts[-1].stop == first
        self._parts.append(range(self._parts.pop().start if joins_last else first, first + count))

    def __len__(self) -> int:
        return sum(map(len, self._parts))

    def __iter__(self) -> Iterator[int]:
        return itertools.chain(*self._parts)

    def __contains__(self, label: object) -> bool:
        return any(label in part for part in self._parts)
