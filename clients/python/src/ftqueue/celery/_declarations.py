"""Queues that subscribe to topics: their settings, and how they outlive a cut."""

import math
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from kombu.exceptions import OperationalError

from ..values import QueueSettings
from ._broker import LONGEST_KEEPING, Broker, Refused, Unreachable

# What bounds a temporary queue whose arguments do not.
_TEMPORARY: QueueSettings = {"max_idle": 60, "max_items": 10_000, "max_bytes": 64 * 2**20}
# In seconds.
_LONGEST_PAUSE = 20
_AFTER_FAILURE = 0.5
# As a multiple of max_idle. It is long, because the replicas log each refusal.
_AFTER_REFUSAL = 6


@dataclass
class Declaration:
    """What a connection has declared about a queue.

    Attributes:
        arguments: As RabbitMQ takes them, so times are in milliseconds.
        patterns: By exchange and key of a binding: the pattern of its subscription. Only for exchanges that are topics.
        is_internal: The queue is for remote control or events.
        is_refused: The cluster has not accepted the subscriptions.
    """

    auto_delete: bool = False
    arguments: dict[str, Any] = field(default_factory=dict)
    patterns: dict[tuple[str, str], str] = field(default_factory=dict)
    is_internal: bool = False
    is_refused: bool = False

    @property
    def settings(self) -> QueueSettings:
        given: Any = {}
        for argument, setting in (("x-expires", "max_idle"), ("x-message-ttl", "max_age")):
            if (milliseconds := self.arguments.get(argument)) is not None:
                given[setting] = min(max(math.ceil(milliseconds / 1000), 1), LONGEST_KEEPING)
        for argument, setting in (("x-max-length", "max_items"), ("x-max-length-bytes", "max_bytes")):
            if self.arguments.get(argument):
                given[setting] = self.arguments[argument]
        settings: QueueSettings = _TEMPORARY | given if self.auto_delete or "max_idle" in given else given
        return settings

    @property
    def ignored(self) -> list[str]:
        """The arguments that have no effect. Each queue has priorities, and is replicated."""
        obeyed = ("x-expires", "x-message-ttl", "x-max-length", "x-max-length-bytes") if self.patterns else ()
        return sorted(self.arguments.keys() - {*obeyed, "x-max-priority", "x-queue-type"})

    def of(self, queue: str) -> tuple[str, QueueSettings, set[str], bool]:
        """The arguments of `Broker.declare`. Only a lasting queue of the application can hold up a sender."""
        return queue, self.settings, set(self.patterns.values()), self.is_internal or "max_idle" in self.settings


class Accepted(NamedTuple):
    """The cluster has accepted a declaration that it refused before."""

    queue: str


class Keeper:
    """Declares the queues of one channel's consumers again, if they are gone. A Receive would just wait for them.

    Args:
        tell: It must not block.
    """

    def __init__(self, broker: Broker, tell: Callable[[str | Accepted], object]) -> None:
        self._broker, self._tell = broker, tell
        self._changed = threading.Condition()
        self._queues: dict[str, tuple[Declaration, bool]] = {}
        self._due: dict[str, float] = {}
        # The queues whose last declaration may be half done.
        self._unsure: set[str] = set()
        self._is_closed = False
        threading.Thread(target=self._keep_until_closed, daemon=True).start()

    def keep(self, queues: dict[str, tuple[Declaration, bool]]) -> None:
        """Replaces the queues. Each comes with whether its consumer is no-ack."""
        with self._changed:
            self._queues = queues
            self._due = {queue: self._due.get(queue) or _next(declared) for queue, (declared, _) in queues.items()}
            self._changed.notify()

    def close(self) -> None:
        with self._changed:
            self._is_closed = True
            self._changed.notify()

    def _keep_until_closed(self) -> None:
        while True:
            with self._changed:
                if self._is_closed:
                    return
                due, queue = min(((due, queue) for queue, due in self._due.items()), default=(math.inf, ""))
                if due > time.monotonic():
                    self._changed.wait(min(due - time.monotonic(), threading.TIMEOUT_MAX))
                    continue
                declaration, no_ack = self._queues[queue]
                self._unsure &= self._queues.keys()
            due = self._look_after(queue, declaration, no_ack)
            with self._changed:
                if queue in self._due:
                    self._due[queue] = due

    def _look_after(self, queue: str, declaration: Declaration, no_ack: bool) -> float:
        """Returns when to do so again."""
        try:
            # At its prefetch count, a consumer that acks does not receive. Only a declaration keeps its queue then.
            is_in_use = no_ack and queue not in self._unsure and not declaration.is_refused
            if not (is_in_use and self._broker.max_idle(queue) == declaration.settings.get("max_idle", 0)):
                self._unsure.add(queue)
                self._broker.declare(*declaration.of(queue))
                self._unsure.remove(queue)
        except Refused as error:
            if not declaration.is_refused:
                self._tell(f"cannot declare {queue} again: {error}")
            declaration.is_refused = True
        except (OperationalError, Unreachable):
            # The consumer's Receive reports a cluster that cannot be reached.
            if not declaration.is_refused:
                return time.monotonic() + _AFTER_FAILURE
        else:
            if declaration.is_refused:
                declaration.is_refused = False
                self._tell(Accepted(queue))
        return _next(declaration)


def _next(declaration: Declaration) -> float:
    idle: Any = declaration.settings.get("max_idle", _TEMPORARY["max_idle"])
    return time.monotonic() + float(
        _AFTER_REFUSAL * min(idle, 60) if declaration.is_refused else min(idle / 3, _LONGEST_PAUSE)
    )
