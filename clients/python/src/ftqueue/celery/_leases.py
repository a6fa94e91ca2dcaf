"""Receiving, renewing and acking for one consumer."""

import math
import os
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Iterable
from typing import NamedTuple

from kombu.exceptions import OperationalError

from .._cancellations import Cancellations
from .._plain.family import is_stopped
from ..errors import Denied, Error, Unavailable
from ..values import Item
from ._broker import Broker, Fate, Unreachable

# The limits of one Receive.
_MAX_QUEUES = 8
_MAX_ITEMS = 100
# For a consumer that sets no prefetch count.
_DEFAULT_PREFETCH = 1000
# Seconds that an ack waits to be sent with a Receive, or with other acks.
_LINGER = 0.005
# Seconds that a Receive waits until half of the prefetch count is free. A call costs more than a short task.
_GATHER = 0.003
# Seconds between two tries of a call, and between two warnings.
PAUSE = 0.5
_WARN_EVERY = 10
# Seconds that a Receive waits for items. In an outage it must give up, with its timeout, before a default lease ends.
_WAIT = 8
# The wait and the longest lease of a no-ack consumer. Its Receive outlasts a cancelled consumer by that long, and a
# control command whose Receive got no answer is late by that much.
_NO_ACK = 5
_FAILURES = (Error, OperationalError, Unreachable)


class Delivery(NamedTuple):
    subscription: int
    lease: int
    attempts: int
    body: bytes


class Cancelled(NamedTuple):
    """The item of an earlier delivery was cancelled."""

    lease: int
    queue: str
    id: int


class Lost(NamedTuple):
    """The lease of an earlier delivery no longer counts, for another reason."""

    lease: int
    queue: str
    id: int


class Overdue(NamedTuple):
    """Two thirds of these leases have passed without a renewal. Each comes with its item's queue and id."""

    leases: dict[int, tuple[str, int]]


class Leases:
    """Keeps a consumer supplied up to its prefetch count. No method but `close` waits for the replicas.

    Args:
        worker: The name that operators see.
        order: Which queue comes first. With `priority` the one that was subscribed to first, with `sorted` the one
            with the lowest name. Otherwise they take turns.
        no_ack: The consumer acks each item as soon as it reads it.
        deliver: Passes items to the consumer. It can block.
        tell: Passes a warning or the end of a lease to the consumer. It must not block.
    """

    def __init__(
        self,
        broker: Broker,
        worker: str,
        order: str,
        no_ack: bool,
        deliver: Callable[[list[Delivery]], None],
        tell: Callable[[str | Cancelled | Lost | Overdue], object],
    ) -> None:
        self._broker, self._worker, self._deliver, self._tell = broker, worker, deliver, tell
        self._order = order
        self._lease, self._wait = (min(broker.lease, _NO_ACK), _NO_ACK) if no_ack else (broker.lease, _WAIT)
        self._stopped = threading.Event()
        self._receivers: list[threading.Thread] = []
        self._lock = threading.RLock()
        self._has_capacity = threading.Condition(self._lock)
        self._is_half_free = threading.Condition(self._lock)
        self._has_ended = threading.Condition(self._lock)
        self._prefetch = _DEFAULT_PREFETCH
        # By queue: the number by which the consumer knows its subscription.
        self._subscriptions: dict[str, int] = {}
        self._with_receiver: set[str] = set()
        # The queues whose last Receive got nothing, and whose next one has followed at once.
        self._empty: set[str] = set()
        # By lease: the items that the consumer has, and those of them whose lease is lost or cancelled.
        self._held: dict[int, Item] = {}
        self._lost: set[int] = set()
        self._cancelled: set[int] = set()
        # When each held item was received, and when all were last renewed.
        self._received: dict[int, float] = {}
        self._renewed = 0.0
        # Leases whose ack or release the replicas have not confirmed yet.
        self._ended: dict[int, tuple[Fate, str]] = {}
        self._sending: set[int] = set()
        # The calls of Receive in flight that carry acks. They do not wait, and another Receive follows each.
        self._receives_with_acks = 0
        self._was_cut_off = False
        self._warned = -math.inf
        self._cancellations = Cancellations(broker.client, self._watched, self._were_cancelled, self._were_lost)
        for loop in (self._renew_until_stopped, self._report_until_stopped, self._note_overdue_until_stopped):
            threading.Thread(target=loop, daemon=True).start()

    def prefetch(self, count: int) -> None:
        with self._lock:
            self._prefetch = count or _DEFAULT_PREFETCH
            self._has_capacity.notify_all()

    def subscribe(self, subscriptions: dict[str, int], pause: float) -> None:
        """After a Receive that got less than it could, the next one waits for `pause` seconds."""
        with self._lock:
            self._subscriptions |= subscriptions
            new = [queue for queue in self._ranking() or subscriptions if queue not in self._with_receiver]
            self._with_receiver.update(new)
        self._receivers = [receiver for receiver in self._receivers if receiver.is_alive()]
        for at in range(0, len(new), _MAX_QUEUES):
            receiver = threading.Thread(
                target=self._receive_from, args=(new[at : at + _MAX_QUEUES], pause), daemon=True
            )
            receiver.start()
            self._receivers.append(receiver)

    def cancel(self, queue: str, kept: set[int]) -> None:
        """Gives back the items of the queue that are still on their way to the consumer: all but `kept`."""
        with self._lock:
            self._subscriptions.pop(queue, None)
            on_the_way = [lease for lease, item in self._held.items() if item.queue == queue and lease not in kept]
            self.settle(on_the_way, "not_begun", "")

    def settle(self, leases: Iterable[int], fate: Fate, why: str) -> None:
        with self._lock:
            for lease in leases:
                self._held.pop(lease, None)
                self._lost.discard(lease)
                self._received.pop(lease, None)
                if lease in self._cancelled:
                    self._cancelled.remove(lease)
                else:
                    self._ended[lease] = (fate, why)
            self._has_capacity.notify_all()
            if 2 * self._capacity() >= self._prefetch:
                self._is_half_free.notify_all()
            self._has_ended.notify()

    def stop(self) -> None:
        """Begins no more calls."""
        with self._lock:
            self._stopped.set()
            self._subscriptions.clear()
            self._has_capacity.notify_all()
            self._has_ended.notify()

    def close(self, broker: Broker, fate: Fate, why: str, gives_up: Callable[[], bool] = lambda: True) -> None:
        """After `stop`: gives back what the consumer still has, and reports everything to `broker`.

        If a task has ended, it tries again until `gives_up`, which also makes the pause.
        """
        # One of them may just have got items.
        for receiver in self._receivers:
            receiver.join(1)
        with self._lock:
            self.settle(list(self._held), fate, why)
            ended = self._ended.copy()
        finished = sum(fate not in ("not_begun", "untried") for fate, _ in ended.values())
        self._warned = -math.inf
        while True:
            try:
                _report(broker, ended)
                return
            except _FAILURES as error:
                if not finished or gives_up():
                    self._tell(f"cannot report the last tasks, so they can run again: {error}")
                    return
                self._warn(f"the shutdown waits to ack finished tasks ({finished}); a cold shutdown ends it: {error}")

    def _receive_from(self, queues: list[str], pause: float) -> None:
        while True:
            with self._lock:
                while (self._capacity() < 1 or self._must_yield(queues)) and not self._stopped.is_set():
                    self._empty.difference_update(queues)
                    self._has_capacity.wait()
                    self._is_half_free.wait_for(lambda: 2 * self._capacity() >= self._prefetch, _GATHER)
                self._with_receiver -= set(queues) - self._subscriptions.keys()
                self._empty &= self._subscriptions.keys()
                # A Receive prefers its first queue. Without a ranking, they take turns at being first.
                ranking = self._ranking()
                queues = [
                    queue
                    for queue in ranking or queues[1:] + queues[:1]
                    if queue in queues and queue in self._subscriptions
                ]
                if not queues:
                    return
                # The receivers of later queues must learn at once that these are empty.
                is_awaited = len(ranking) > len(queues) and not self._empty.issuperset(queues)
                capacity = min(self._capacity(), _MAX_ITEMS)
                acks = [lease for lease, (fate, _) in self._unsent().items() if fate == "done"]
                self._sending.update(acks)
                self._receives_with_acks += bool(acks)
            try:
                self._reclaim()
                # The renewal can outlast `close`.
                if self._stopped.is_set():
                    return
                # With acks it does not wait, so that they are confirmed at once.
                items = self._broker.client.receive(
                    queues,
                    max_items=capacity,
                    lease=self._lease,
                    wait=0 if acks or is_awaited else self._wait,
                    acks=acks,
                    worker=self._worker,
                )
            except Error as error:
                with self._lock:
                    self._receives_with_acks -= bool(acks)
                    self._sending.difference_update(acks)
                    self._has_ended.notify()
                    self._note_empty(queues, True)
                self._failed(f"cannot receive from {', '.join(queues)}", error)
            else:
                with self._lock:
                    self._receives_with_acks -= bool(acks)
                    self._forget(acks)
                    self._note_empty(queues, not items)
                self._deliver(self._hold(items))
                if pause and 0 < len(items) < capacity:
                    self._stopped.wait(pause)

    def _reclaim(self) -> None:
        """If the leases have ended in an outage, a Receive would get this consumer's own items."""
        if self._was_cut_off:
            with self._lock:
                leases = (self._held.keys() | self._ended.keys()) - self._lost
            self._broker.client.renew(leases)
            self._was_cut_off = False

    def _ranking(self) -> list[str]:
        """The queues from first to last. None if they take turns."""
        if self._order == "priority":
            return sorted(self._subscriptions, key=self._subscriptions.__getitem__)
        return sorted(self._subscriptions) if self._order == "sorted" else []

    def _must_yield(self, queues: list[str]) -> bool:
        """Whether an earlier queue, of another receiver, may have items."""
        ranking = self._ranking()
        first = next((at for at, queue in enumerate(ranking) if queue in queues), 0)
        return not self._empty.issuperset(ranking[:first])

    def _note_empty(self, queues: list[str], are_empty: bool) -> None:
        if are_empty:
            self._empty.update(queues)
            self._has_capacity.notify_all()
        else:
            self._empty.difference_update(queues)

    def _hold(self, items: list[Item]) -> list[Delivery]:
        deliveries = []
        with self._lock:
            for item in items:
                if item.queue in self._subscriptions:
                    self._held[item.lease] = item
                    self._received[item.lease] = time.monotonic()
                    deliveries.append(Delivery(self._subscriptions[item.queue], item.lease, item.attempts, item.body))
                else:
                    self.settle([item.lease], "not_begun", "")
        return deliveries

    def _renew_until_stopped(self) -> None:
        due = 0.0
        while not self._stopped.wait(max(due - time.monotonic(), 0)):
            if is_stopped(os.getppid()):
                time.sleep(0.1)
                continue
            due = time.monotonic() + self._lease / 3
            with self._lock:
                leases = self._held.keys() - self._lost
            try:
                lost = self._broker.client.renew(leases)
            except Error as error:
                self._failed("cannot renew leases", error)
                due = 0
                continue
            with self._lock:
                self._renewed = time.monotonic()
                lost = [lease for lease in lost if lease in self._held and lease not in self._lost]
                self._lost.update(lost)
            self._cancellations.explain(lost)

    def _note_overdue_until_stopped(self) -> None:
        """A renewal can hang for longer than a lease. The news is repeated, because a prefetched task can begin later."""
        while not self._stopped.wait(min(self._lease / 6, 1)):
            before = time.monotonic() - self._lease * 2 / 3
            with self._lock:
                if self._renewed < before and (late := [it for it, since in self._watched().items() if since < before]):
                    self._tell(Overdue({lease: (self._held[lease].queue, self._held[lease].id) for lease in late}))

    def _watched(self) -> dict[int, float]:
        if self._stopped.is_set():
            # It ends the thread that watches for cancellations.
            raise SystemExit
        with self._lock:
            return {lease: since for lease, since in self._received.items() if lease not in self._lost}

    def _were_cancelled(self, leases: list[int]) -> None:
        with self._lock:
            for lease in leases:
                if (item := self._held.get(lease)) and lease not in self._cancelled:
                    self._lost.add(lease)
                    self._cancelled.add(lease)
                    self._tell(Cancelled(lease, item.queue, item.id))

    def _were_lost(self, leases: list[int]) -> None:
        with self._lock:
            for lease in leases:
                if (item := self._held.get(lease)) and lease not in self._cancelled:
                    self._lost.add(lease)
                    self._tell(Lost(lease, item.queue, item.id))

    def _report_until_stopped(self) -> None:
        while True:
            with self._lock:
                self._has_ended.wait_for(lambda: self._stopped.is_set() or self._unsent())
                waiting = self._unsent()
            if self._stopped.wait(_LINGER):
                return
            with self._lock:
                ended = self._unsent()
                # A Receive has carried the acks that waited, and the newer ones have not lingered yet.
                if ended.keys().isdisjoint(waiting):
                    continue
                if self._receives_with_acks and all(fate == "done" for fate, _ in ended.values()):
                    continue
                self._sending.update(ended)
            try:
                _report(self._broker, ended)
            except _FAILURES as error:
                with self._lock:
                    self._sending.difference_update(ended)
                self._failed("cannot ack or give back tasks", error)
            else:
                self._forget(ended)

    def _capacity(self) -> int:
        return self._prefetch - len(self._held)

    def _unsent(self) -> dict[int, tuple[Fate, str]]:
        return {lease: how for lease, how in self._ended.items() if lease not in self._sending}

    def _forget(self, reported: Iterable[int]) -> None:
        with self._lock:
            for lease in reported:
                self._sending.discard(lease)
                self._ended.pop(lease, None)

    def _failed(self, what: str, error: Exception) -> None:
        # Leases also end while the replicas refuse this caller.
        self._was_cut_off |= isinstance(error, Unavailable | Denied)
        if not self._stopped.is_set():
            self._warn(f"{what}, trying again: {error}")
        # A refusal is immediate, so retrying without a pause would spin.
        self._stopped.wait(PAUSE)

    def _warn(self, message: str) -> None:
        if time.monotonic() > self._warned + _WARN_EVERY:
            self._warned = time.monotonic()
            self._tell(message)


def _report(broker: Broker, ended: dict[int, tuple[Fate, str]]) -> None:
    alike = defaultdict(list)
    for lease, how in ended.items():
        alike[how].append(lease)
    for (fate, why), leases in alike.items():
        broker.settle(leases, fate, why)
