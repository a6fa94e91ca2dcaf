"""The real client, which also tells the fixture what a test does with it."""

import collections
import dataclasses
from collections.abc import Callable
from datetime import UTC, datetime
from typing import Any

from .._plain import clock, pb
from .._plain.session import Session
from .._plain.steps import Steps
from ..client import Client

# `ResultTask.result` looks this often within about a second.
_MOST_LOOKS = 22


class Watch:
    def __init__(self) -> None:
        # By the lease of each job that runs: what stops it.
        self.running: dict[int, Callable[[], None]] = {}
        # The due times as they were given, by the milliseconds that the server makes of them.
        self.due_times: dict[int, datetime] = {}
        self._looks = collections.Counter[tuple[str, int]]()

    def note_due_times(self, request: Any) -> None:
        """A test compares a job's due time with the one that it gave, to the microsecond."""
        for batch in (request, *getattr(request, "pushes", ()), *getattr(request, "children", ())):
            for time in (item.due_time for item in getattr(batch, "items", ()) if item.HasField("due_time")):
                self.due_times[-(-time.ToMicroseconds() // 1000)] = time.ToDatetime(UTC)

    def count_looks(self, method: str, response: Any) -> None:
        """Otherwise a test that has forgotten to run its jobs would hang."""
        if method != "GetJob" or self.running:
            self._looks.clear()
        elif response.item.state in (pb.Item.STATE_READY, pb.Item.STATE_DELAYED):
            self._looks[job := (response.item.queue, response.item.id)] += 1
            if self._looks[job] > _MOST_LOOKS:
                del self._looks[job]
                raise RuntimeError(
                    "the fake cluster runs no job by itself: call its run() before you wait for a result"
                )


@dataclasses.dataclass(frozen=True)
class _WatchedSession(Session):
    watch: Watch = dataclasses.field(default_factory=Watch)

    def call(self, method: str, request: Any, **options: Any) -> Steps[Any]:
        if method == "GetJob":
            # No job runs meanwhile, unless another thread runs it.
            options["wait"] = 0
        response = yield from super().call(method, request, **options)
        self.watch.note_due_times(request)
        self.watch.count_looks(method, response)
        if method == "Advance":
            clock.advanced += response.passed.ToTimedelta()
        # A worker learns of a cancel within seconds, which a test must not depend on.
        if method in ("ChangeJobs", "ChangeFlow", "RemoveItems") and (running := self.watch.running.copy()):
            checked = yield from super().call("CheckLeases", pb.CheckLeasesRequest(leases=running))
            for lease in checked.cancelled:
                running[lease]()
        return response


class FakeClient(Client):
    def __init__(self, endpoint: str, watch: Watch) -> None:
        # The credentials of a real cluster can be in the environment.
        super().__init__(endpoint, timeout=60, tls_ca=None, tls_name=None, tls_cert=None, tls_key=None, token=None)
        self._session = _WatchedSession(self._session.shared, self._session.timeout, watch=watch)
        replicas = self._session.shared.connections().replicas
        replicas.warns_if_alone = replicas.warns_of_fake = False

    @property
    def _wait_for_room(self) -> float:
        """No worker runs meanwhile."""
        return 0
