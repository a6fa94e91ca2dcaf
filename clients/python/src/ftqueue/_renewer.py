"""Renews leases: on a thread of a supervisor, or as the child of a `LeaseKeeper`, which speaks lines of JSON with it."""

import json
import math
import os
import sys
import threading
import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Protocol

from ._cancellations import Cancellations
from ._logger import log
from ._plain.family import is_stopped
from .client import Client
from .errors import Denied, Error
from .values import Item

# Seconds between two checks of the leases. The shortest lease is renewed after a third of a second.
_STEP = 0.1
_WARN_EVERY = 10
# A refusal comes at once, and each try then opens new connections.
_AFTER_REFUSAL = 0.5
_telling = threading.Lock()


@dataclass
class _Lease:
    job: str
    length: float
    began: float
    until: float | None
    received: float
    has_warned: bool = False


def name_of(item: Item) -> str:
    return f"job {item.id} of queue {item.queue!r}"


class Keeper(Protocol):
    """What a worker needs of a `LeaseKeeper` or a `ThreadKeeper`."""

    def start(self) -> None: ...

    def hold(self, items: Iterable[Item]) -> None: ...

    def drop(self, leases: Iterable[Item | int]) -> None: ...

    def close(self) -> None: ...


class ThreadKeeper:
    """A `LeaseKeeper` for a process that runs no jobs, where a thread is enough."""

    def __init__(self, client: Client, on_lost: Callable[[int], object], on_cancelled: Callable[[int], object]) -> None:
        self._client, self._on_lost, self._on_cancelled = client, on_lost, on_cancelled
        self._held: dict[int, _Lease] = {}
        self._is_open = True

    def start(self) -> None:
        arguments = (self._client, self._held, os.getpid(), lambda: self._is_open, self._hear)
        threading.Thread(target=_keep, args=arguments, name="ftqueue-leases", daemon=True).start()

    def hold(self, items: Iterable[Item]) -> None:
        now = time.monotonic()
        for item in items:
            self._held.setdefault(item.lease, _Lease(name_of(item), max(item.time_left, 1), now, None, now))

    def drop(self, leases: Iterable[Item | int]) -> None:
        for lease in leases:
            self._held.pop(lease.lease if isinstance(lease, Item) else lease, None)

    def close(self) -> None:
        self._is_open = False
        self._held.clear()

    def _hear(self, warning: str = "", lost: Iterable[int] = (), cancelled: Iterable[int] = ()) -> None:
        if warning:
            log.warning("%s", warning)
        for lease in lost:
            self._on_lost(lease)
        for lease in cancelled:
            self._on_cancelled(lease)


def main() -> None:
    start = json.loads(sys.stdin.readline())
    client = Client(**start["settings"])
    held: dict[int, _Lease] = {}
    threading.Thread(target=_read, args=(held,), daemon=True).start()
    _tell(ready=True)
    # A process that the parent has forked can keep the pipe open after the parent's death.
    _keep(client, held, start["parent"], lambda: os.name != "posix" or os.getppid() == start["parent"], _tell)
    os._exit(0)


def _keep(
    client: Client, held: dict[int, _Lease], worker: int, goes_on: Callable[[], bool], tell: Callable[..., None]
) -> None:
    def ended(how: str, numbers: list[int]) -> None:
        for number in numbers:
            held.pop(number, None)
        tell(**{how: numbers})

    def received() -> dict[int, float]:
        return {number: lease.received for number, lease in held.copy().items()}

    cancellations = Cancellations(client, received, lambda it: ended("cancelled", it), lambda it: ended("lost", it))

    warned = -math.inf
    while goes_on():
        time.sleep(_STEP)
        try:
            cancellations.explain(_renew(client, held, worker))
        except Error as error:
            if time.monotonic() > warned + _WARN_EVERY:
                warned = time.monotonic()
                tell(warning=f"leases are not renewed, so other workers may get the items: {error}")
            for lease in held.copy().values():
                if not lease.has_warned and time.monotonic() >= lease.began + lease.length * 2 / 3:
                    # The job goes on, because leases do not run out while the whole cluster is down.
                    lease.has_warned = True
                    tell(warning=f"cannot renew the lease of {lease.job} in time: another worker may run it too")
            if isinstance(error, Denied):
                time.sleep(_AFTER_REFUSAL)


def _renew(client: Client, held: dict[int, _Lease], parent: int) -> list[int]:
    """Renews the leases that are due. Returns those that no longer count."""
    now = time.monotonic()
    due = {
        number: lease
        for number, lease in held.copy().items()
        if now >= lease.began + lease.length / 3 and now < (lease.until or math.inf)
    }
    # The items of a worker that a signal has stopped must go to others.
    if not due or is_stopped(parent):
        return []
    # Short leases cannot wait until a ping has found a paused replica.
    timeout = min(max(min(lease.length for lease in due.values()) / 2, 1), 10)
    lost = client.with_timeout(timeout).renew(due)
    for lease in due.values():
        lease.began = now
    for number in lost:
        held.pop(number, None)
    return lost


def _read(held: dict[int, _Lease]) -> None:
    try:
        for line in sys.stdin:
            message = json.loads(line)
            for number, (job, (length, began, until)) in message.get("hold", ()):
                # Only this process knows when a lease that is held again was last renewed.
                held.setdefault(number, _Lease(job, length, began, until, received=began)).until = until
            for number in message.get("drop", ()):
                held.pop(number, None)
    finally:
        os._exit(0)


def _tell(**message: object) -> None:
    with _telling:
        print(json.dumps(message), flush=True)
