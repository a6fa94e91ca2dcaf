"""A worker whose jobs keep failing slows down.

Failing is usually quicker than working, so a broken worker would otherwise take most items and use up their attempts.
"""

import time

from ..values import Item

# How many different items must fail in a row. An item that fails again says nothing new about the worker.
_SUSPICIOUS = 3
_FIRST_PAUSE = 0.5
_REMEMBERED = _SUSPICIOUS + 18


class Pace:
    def __init__(self, longest: float) -> None:
        self._longest = longest
        self._failed: set[tuple[str, int]] = set()
        self._since = 0.0

    @property
    def pause(self) -> float:
        """Seconds before each item; 0 at full speed."""
        doublings = len(self._failed) - _SUSPICIOUS
        return min(_FIRST_PAUSE * (1 << doublings), self._longest) if doublings >= 0 else 0

    def rest(self) -> float:
        """Seconds until the worker can receive."""
        return max(self._since + self.pause - time.monotonic(), 0)

    def started(self) -> None:
        self._since = time.monotonic()

    def succeeded(self) -> None:
        self._failed.clear()

    def failed(self, item: Item) -> None:
        if len(self._failed) < _REMEMBERED:
            self._failed.add((item.queue, item.id))
        self._since = time.monotonic()
