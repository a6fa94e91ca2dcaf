"""Notices cancelled jobs and lost leases. Renewals would notice them too, but only after a third of a lease."""

import contextlib
import queue
import threading
import time
from collections.abc import Callable, Mapping

from ._plain import items, pb
from ._plain.steps import run
from .client import Client
from .errors import Error

# In seconds. Shorter jobs cost no call.
_AFTER = 0.5
_EVERY = 1.0
# For the holder of a lease to drop it after its own ack or release.
_SETTLING = 0.2
# One try gets at least a quarter of this, so that a busy replica is not taken for a failed one.
_TIMEOUT = 4.0


class Cancellations:
    """Asks the cluster on a thread of its own, so that renewals never wait for it. The callbacks run there.

    Args:
        held: Gives the leases to watch, each with the monotonic time at which it was received.
        on_cancelled: Gets leases whose items were cancelled. It can get one twice.
        on_lost: Gets the other leases that no longer count: those of `explain`, and held ones.
    """

    def __init__(
        self,
        client: Client,
        held: Callable[[], Mapping[int, float]],
        on_cancelled: Callable[[list[int]], object],
        on_lost: Callable[[list[int]], object],
    ) -> None:
        self._session = client.with_timeout(_TIMEOUT)._session
        self._held, self._on_cancelled, self._on_lost = held, on_cancelled, on_lost
        self._lost: queue.SimpleQueue[list[int]] = queue.SimpleQueue()
        threading.Thread(target=self._watch, name="ftqueue-cancellations", daemon=True).start()

    def explain(self, lost: list[int]) -> None:
        """Takes leases that a renewal found lost, and passes each to one of the callbacks. It does not wait."""
        if lost:
            self._lost.put(lost)

    def _watch(self) -> None:
        while True:
            lost: list[int] = []
            with contextlib.suppress(queue.Empty):
                lost += self._lost.get(timeout=_EVERY)
            while not self._lost.empty():
                lost += self._lost.get()
            before = time.monotonic() - _AFTER
            cancelled, ended = self._ask([*lost, *(lease for lease, since in self._held().items() if since < before)])
            if cancelled:
                self._on_cancelled(cancelled)
            if news := set(ended).difference(lost):
                time.sleep(_SETTLING)
                lost += news & self._held().keys()
            if others := [lease for lease in lost if lease not in cancelled]:
                self._on_lost(others)

    def _ask(self, leases: list[int]) -> tuple[list[int], list[int]]:
        """Those that were cancelled, and the others that no longer count."""
        try:
            requests = (pb.CheckLeasesRequest(leases=some) for some in items.hundreds(list(dict.fromkeys(leases))))
            answers = [run(self._session.call("CheckLeases", request)) for request in requests]
        except Error:
            # Renewals already report a cluster that cannot be reached.
            return [], []
        return [it for answer in answers for it in answer.cancelled], [it for answer in answers for it in answer.lost]
