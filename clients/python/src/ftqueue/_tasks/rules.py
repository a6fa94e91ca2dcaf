"""What the cluster must know of tasks: which have failure handlers, and which want more attempts than the default."""

import asyncio
import contextlib
import logging
from collections.abc import Collection, Mapping

from .._flows.values import ON_FAILURE
from .._plain import pb
from .._plain.session import Session
from .._plain.steps import Steps, run_async
from ..errors import Error, NotFound, Unavailable, Unsupported
from .host import TaskFacts

log = logging.getLogger("ftqueue")
DEFAULT_ATTEMPTS = 20
LONGEST_NAME = 100 - len(ON_FAILURE)
_MOST_ATTEMPTS = 1_000_000
# Seconds between two looks of a worker. A queue can have been deleted, or another release declared.
_EVERY = 30.0


class Rule:
    """One map of `SetQueueRequest`, by task, for a worker of `queues`. Without `may_set`, it only checks."""

    field: str
    what: str
    # What happens to the jobs of a queue without it.
    loss: str

    def __init__(
        self,
        session: Session,
        tasks: Mapping[str, TaskFacts],
        values: Mapping[str, int],
        queues: Collection[str],
        may_set: bool,
    ) -> None:
        self._session, self._may_set, self._tasks = session, may_set, set(tasks)
        self._wanted = {
            queue: {name: value for name, value in values.items() if queue == tasks[name].queue or queue in queues}
            for queue in (*queues, *(tasks[name].queue for name in values))
        }
        self._unwanted = dict.fromkeys(tasks.keys() - values.keys(), 0)
        self._reasons: dict[str, str] = {}

    def declare(self) -> Steps[None]:
        for queue, changes in (yield from self.changes()).items():
            yield from self._store(queue, changes)

    def changes(self) -> Steps[dict[str, dict[str, int]]]:
        """What `declare` would store, by queue. 0 removes a task."""
        found = {}
        for queue, wanted in self._wanted.items():
            listed = yield from self._listed(queue)
            found[queue] = {name: it for name, it in (self._unwanted | wanted).items() if it != listed.get(name, 0)}
        return found

    def begin(self) -> Steps[None]:
        """`declare` for a worker, which works whatever the cluster says.

        It removes and lowers nothing. It can be of an older deploy, and a death without its handler would be lost for good.
        """
        for queue, wanted in self._wanted.items():
            if wanted:
                yield from self._try(queue)

    async def keep(self) -> None:
        while any(self._wanted.values()):
            await asyncio.sleep(_EVERY)
            with contextlib.suppress(Unavailable):
                await run_async(self.begin())

    def _try(self, queue: str) -> Steps[None]:
        try:
            listed = yield from self._listed(queue)
            yield from self._store(
                queue, {name: it for name, it in self._wanted[queue].items() if it > listed.get(name, 0)}
            )
            if self._reasons.pop(queue, None):
                log.info("now in force: the %s of queue %r", self.what, queue)
        except Error as error:
            if _is_outage(error):
                raise
            if self._reasons.get(queue) != error.reason:
                log.error("%s: %s; trying again", self.loss % queue, error)
            self._reasons[queue] = error.reason

    def _listed(self, queue: str) -> Steps[Mapping[str, int]]:
        try:
            return self._read((yield from self._session.call("GetQueue", pb.GetQueueRequest(queue=queue))).queue)
        except Error as error:
            # An app without such tasks needs neither this permission nor this call.
            if _is_outage(error):
                raise
            return {}

    def _store(self, queue: str, changes: dict[str, int]) -> Steps[None]:
        if not changes:
            return
        if not self._may_set:
            raise NotFound("this worker declares nothing: call app.declare()", reason="NOT_DECLARED")
        request = pb.SetQueueRequest(queue=queue)
        getattr(request, self.field).update(changes)
        yield from self._session.call("SetQueue", request)

    def _read(self, queue: pb.Queue) -> Mapping[str, int]:
        raise NotImplementedError


class _Handlers(Rule):
    field, what, loss = "on_failure", "failure handlers", "jobs that die in queue %r get no on_failure"

    def _read(self, queue: pb.Queue) -> Mapping[str, int]:
        return dict.fromkeys(queue.on_failure, 1)


class _Attempts(Rule):
    field, what, loss = "task_attempts", "max attempts of tasks", "no job of queue %r gets more attempts than its queue"

    def _read(self, queue: pb.Queue) -> Mapping[str, int]:
        return queue.task_attempts


def rules_of(
    session: Session,
    tasks: Mapping[str, TaskFacts],
    queues: Collection[str],
    *,
    may_set: bool = True,
) -> list[Rule]:
    handled = {name: 1 for name in tasks if name + ON_FAILURE in tasks}
    attempts = {
        name: min(task.max_attempts, _MOST_ATTEMPTS)
        for name, task in tasks.items()
        if task.max_attempts > DEFAULT_ATTEMPTS and len(name.encode()) <= LONGEST_NAME
    }
    return [_Handlers(session, tasks, handled, queues, may_set), _Attempts(session, tasks, attempts, queues, may_set)]


def _is_outage(error: Error) -> bool:
    return isinstance(error, Unavailable | Unsupported)
