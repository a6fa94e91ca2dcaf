"""Single calls, with errors as kombu expects them."""

import contextlib
import dataclasses
import functools
import time
from collections.abc import Iterator
from typing import Literal

from kombu.exceptions import OperationalError

from .._plain.failure import locks_out
from ..client import Client
from ..errors import Error, NotFound, Unavailable
from ..values import Item, NewItem, QueueSettings
from ._options import Options

# What becomes of an item: it is acked, or released in one of four ways.
Fate = Literal["done", "not_begun", "untried", "failed", "dead"]
# In seconds: the highest max_age and max_idle.
LONGEST_KEEPING = 366 * 86_400
# The timeout of calls that can be lost, and for how long they are left out after a refusal.
_BRIEFLY = 4
_AFTER_REFUSAL = 300


class Unreachable(ConnectionError):
    """Nothing was executed, or it is safe to repeat. So kombu can connect and try again."""


class Refused(OperationalError):  # type: ignore[misc]
    """The caller lacks a permission that topics need."""


class Broker:
    """Takes the full names of queues and topics. Threads can share it."""

    def __init__(self, options: Options) -> None:
        self.client = Client(**dataclasses.asdict(options.client))
        self.lease = options.lease
        self._brief = self.client.with_timeout(min(options.client.timeout, _BRIEFLY))
        # By an exchange's part of a topic. The empty one stands for the queues of results.
        self._refused_until: dict[str, float] = {}
        self._expire_once = functools.lru_cache(1000)(self._expire)

    def push(self, queue: str, item: NewItem, request_id: str | None = None) -> None:
        with _for_kombu(), _for_repeating(request_id):
            self.client.push(queue, [item], request_id=request_id)

    def push_result(self, queue: str, item: NewItem, expires: float) -> None:
        """For rpc://. The sender makes the queue expire: its owner can be dead, and a push creates it again."""
        self.push(queue, item)
        if time.monotonic() >= self._refused_until.get("", 0):
            try:
                with _for_topics():
                    expire = self._expire_once if self.max_idle(queue) else self._expire
                    expire(queue, expires, time.monotonic() // expires)
            except Refused:
                self._refused_until[""] = time.monotonic() + _AFTER_REFUSAL
            except (OperationalError, Unreachable):
                # The result is stored, and the next one tries again.
                pass

    def _expire(self, queue: str, expires: float, period: float) -> None:
        """Once in each `period` is enough, because the queue then stays for two of them."""
        seconds = min(max(expires, 1), LONGEST_KEEPING / 2)
        self._brief.set_queue(queue, max_age=seconds, max_idle=2 * seconds)

    def publish(self, topic: str, item: NewItem, request_id: str | None = None) -> None:
        with _for_topics(), _for_repeating(request_id):
            self.client.commit(publishes={topic: [item]}, request_id=request_id)

    def notify(self, topic: str, items: list[NewItem]) -> Exception | None:
        """Publishes events or replies. Returns the error if they are lost, except while a refusal is remembered."""
        exchange = topic.rpartition(".")[0] or topic
        if time.monotonic() < self._refused_until.get(exchange, 0):
            return None
        try:
            with _for_topics():
                self._brief.commit(publishes={topic: items})
        except (OperationalError, Unreachable) as error:
            if isinstance(error, Refused):
                self._refused_until[exchange] = time.monotonic() + _AFTER_REFUSAL
            return error
        return None

    def declare(self, queue: str, settings: QueueSettings, patterns: set[str], lossy: bool) -> None:
        with _for_topics(repeatable=True):
            if settings:
                # Before the subscriptions, so that a crash leaves no queue that fills without a bound.
                self.client.set_queue(queue, **settings)
            for pattern in patterns:
                self.client.subscribe(queue, pattern, lossy=lossy)

    def unsubscribe(self, queue: str, pattern: str) -> None:
        with _for_topics(repeatable=True):
            self.client.unsubscribe(queue, pattern)

    def get(self, queue: str) -> Item | None:
        with _for_kombu():
            return next(iter(self.client.receive(queue, wait=0, lease=self.lease)), None)

    def settle(self, leases: list[int], fate: Fate, why: str) -> None:
        with _for_kombu():
            if fate == "done":
                self.client.ack(leases)
            else:
                self.client.release(
                    leases, error=why, untried=fate == "untried", dead=fate == "dead", not_begun=fate == "not_begun"
                )

    def size(self, queue: str) -> int:
        with _for_kombu(), contextlib.suppress(NotFound):
            return self.client.get_queue(queue).ready
        return 0

    def max_idle(self, queue: str) -> float | None:
        """None if there is no such queue."""
        with _for_kombu(), contextlib.suppress(NotFound):
            policy = self._brief.get_queue(queue).policy
            return policy.max_idle if policy else 0
        return None

    def purge(self, queue: str) -> int:
        with _for_kombu(), contextlib.suppress(NotFound):
            # In this order, because a delayed item can become ready meanwhile.
            return self.client.remove_items(queue, state="delayed") + self.client.remove_items(queue, state="ready")
        return 0

    def delete(self, queue: str) -> None:
        with _for_kombu(), contextlib.suppress(NotFound):
            self.client.delete_queue(queue)

    def discard(self, queue: str) -> None:
        """Deletes a temporary queue. If that fails, its max_idle does it."""
        with contextlib.suppress(Error):
            self._brief.delete_queue(queue)


@contextlib.contextmanager
def _for_kombu(*, repeatable: bool = False) -> Iterator[None]:
    try:
        yield
    except Error as error:
        # kombu's retry is a new request. After an unknown outcome it could send a task twice, so it must not happen.
        can_retry = isinstance(error, Unavailable) and (repeatable or error.outcome != "unknown")
        raise (Unreachable if can_retry else OperationalError)(str(error)) from error


@contextlib.contextmanager
def _for_repeating(request_id: str | None) -> Iterator[None]:
    """A send with an idempotency key is safe to repeat after any outage, even if its outcome is unknown."""
    try:
        yield
    except Error as error:
        if request_id and (isinstance(error, Unavailable) or locks_out(error)):
            raise Unreachable(str(error)) from error
        raise


@contextlib.contextmanager
def _for_topics(*, repeatable: bool = False) -> Iterator[None]:
    with _for_kombu(repeatable=repeatable):
        try:
            yield
        except Error as error:
            if error.reason != "RIGHT_MISSING":
                raise
            raise Refused(
                "remote control, events and Broadcast queues need "
                f"the permissions that docs/reference/celery.md lists: {error}"
            ) from error
