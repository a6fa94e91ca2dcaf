"""A worker's events and replies, on their way to the cluster."""

import threading
import time
from collections import deque
from collections.abc import Callable

from ..values import NewItem
from ._broker import Broker

# The most bytes that wait. Beyond that the oldest are dropped: they would be too late for their queues' max_age.
_MAX_WAITING = 8 * 2**20
# What one call carries at most. Half of its limit in bytes leaves room for names.
_MAX_ITEMS = 100
_MAX_BYTES = 2**19
# Seconds that an item waits for others. A call costs more than a short task.
_LINGER = 0.01


class Outbox:
    """Publishes on a thread of its own, in order. What the cluster does not take is lost.

    Args:
        tell: Gets the errors. It must not block.
    """

    def __init__(self, broker: Broker, tell: Callable[[Exception], object]) -> None:
        self._broker, self._tell = broker, tell
        self._changed = threading.Condition()
        self._waiting: deque[tuple[str, NewItem]] = deque()
        self._bytes = 0
        self._is_closed = False
        self._sender = threading.Thread(target=self._send_until_closed, daemon=True)
        self._sender.start()

    def post(self, topic: str, item: NewItem) -> None:
        with self._changed:
            self._waiting.append((topic, item))
            self._bytes += len(item.body)
            while self._bytes > _MAX_WAITING:
                self._take()
            self._changed.notify()

    def close(self) -> None:
        """Waits until all is sent."""
        with self._changed:
            self._is_closed = True
            self._changed.notify()
        self._sender.join()

    def _send_until_closed(self) -> None:
        while True:
            with self._changed:
                self._changed.wait_for(lambda: self._waiting or self._is_closed)
                if not self._waiting:
                    return
                is_short = len(self._waiting) < _MAX_ITEMS
            if is_short:
                time.sleep(_LINGER)
            if error := self._broker.notify(*self._batch()):
                self._tell(error)

    def _batch(self) -> tuple[str, list[NewItem]]:
        with self._changed:
            topic, before = self._waiting[0][0], self._bytes
            items = [self._take()]
            while self._waiting and len(items) < _MAX_ITEMS:
                next_topic, item = self._waiting[0]
                if next_topic != topic or before - self._bytes + len(item.body) > _MAX_BYTES:
                    break
                items.append(self._take())
        return topic, items

    def _take(self) -> NewItem:
        _, item = self._waiting.popleft()
        self._bytes -= len(item.body)
        return item
