"""Failure handlers: how the cluster learns of them."""

import asyncio
import contextlib
import logging
from collections.abc import Collection, Mapping

from .._flows.values import ON_FAILURE
from .._plain import failure, pb
from .._plain.session import Session
from .._plain.steps import Steps, run_async
from ..errors import Error, NotFound, Unavailable
from .host import TaskFacts

log = logging.getLogger("ftqueue")
# Seconds between two looks of a worker. A queue can have been deleted, or another release declared.
_EVERY = 30.0


class Handlers:
    """Those among `tasks`, for a worker of `queues`. Without `may_set`, it only checks."""

    def __init__(
        self, session: Session, tasks: Mapping[str, TaskFacts], queues: Collection[str], *, may_set: bool = True
    ) -> None:
        self._session, self._may_set = session, may_set
        handled = {name: task.queue for name, task in tasks.items() if name + ON_FAILURE in tasks}
        self._others = tasks.keys() - handled.keys()
        self._wanted = {
            queue: {name for name, own in handled.items() if queue == own or queue in queues}
            for queue in (*queues, *handled.values())
        }
        self._reasons: dict[str, str] = {}

    def declare(self) -> Steps[None]:
        for queue in self._wanted:
            yield from self._declare(queue, self._others)

    def begin(self) -> Steps[None]:
        """`declare` for a worker, which works whatever the cluster says.

        It turns none off. It can be of an older deploy, and a death without its handler would be lost for good.
        """
        for queue, names in self._wanted.items():
            if names:
                yield from self._try(queue)

    async def keep(self) -> None:
        while any(self._wanted.values()):
            await asyncio.sleep(_EVERY)
            with contextlib.suppress(Unavailable):
                await run_async(self.begin())

    def _try(self, queue: str) -> Steps[None]:
        try:
            yield from self._declare(queue, set())
            if self._reasons.pop(queue, None):
                log.info("now in force: the failure handlers of queue %r", queue)
        except Error as error:
            if _is_outage(error):
                raise
            if self._reasons.get(queue) != error.reason:
                log.error("jobs that die in queue %r get no on_failure: %s; trying again", queue, error)
            self._reasons[queue] = error.reason

    def _declare(self, queue: str, others: set[str]) -> Steps[None]:
        wanted, listed = self._wanted[queue], set[str]()
        try:
            listed = set((yield from self._session.call("GetQueue", pb.GetQueueRequest(queue=queue))).queue.on_failure)
        except Error as error:
            # An app without handlers needs neither this permission nor this call.
            if _is_outage(error):
                raise
        changes = dict.fromkeys(wanted - listed, True) | dict.fromkeys(others & listed, False)
        if not changes:
            return
        if not self._may_set:
            if wanted - listed:
                raise NotFound("this worker declares nothing: call app.declare()", reason="NOT_DECLARED")
            return
        answer = yield from self._session.call("SetQueue", pb.SetQueueRequest(queue=queue, on_failure=changes))
        if not wanted <= set(answer.queue.on_failure):
            raise failure.too_old("one of the endpoints", "failure handlers")


def _is_outage(error: Error) -> bool:
    return isinstance(error, Unavailable) and error.reason != "UPGRADE_UNDER_WAY"
