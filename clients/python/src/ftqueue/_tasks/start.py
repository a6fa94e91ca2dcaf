"""What a worker checks when it starts."""

import contextlib
import dataclasses
import logging
from collections.abc import Iterable

from .._plain import flows, pb, queues
from .._plain.session import Session
from .._plain.steps import Steps, Wait
from ..errors import Error, NotFound
from .declared import Declared
from .host import TaskFacts
from .rules import DEFAULT_ATTEMPTS, LONGEST_NAME

log = logging.getLogger("ftqueue")
# In seconds: the timeout of a probe, and the pause between two.
_PROBE, _PAUSE = 2.0, 1.0


def check_permission(session: Session, served: Iterable[str]) -> Steps[None]:
    """Raises what a Receive would for a lack of `work`. No job has this id, so the calls change nothing."""
    for queue in served:
        with contextlib.suppress(NotFound):
            yield from session.call("Renew", pb.RenewRequest(queue=queue, ids=[2**63]))


def check_attempts(session: Session, declared: Declared, tasks: Iterable[TaskFacts]) -> Steps[None]:
    """Warns of tasks whose queue allows fewer attempts than they do."""
    limited = [task for task in tasks if task.max_attempts]
    for name in {task.queue for task in limited}:
        try:
            queue = yield from queues.get_queue(session, name)
            most, is_default = queue.max_attempts, queue.default_attempts
        except NotFound:
            most, is_default = DEFAULT_ATTEMPTS, True
        for task in limited:
            # The cluster finds a task's own limit by the job's header, and events have none.
            can_win = is_default and not task.topics and len(task.name.encode()) <= LONGEST_NAME
            if task.queue == name and 0 < most < task.max_attempts and not (can_win and declared.has_new_defaults):
                other = ', or give the app defaults="0.6"' if can_win else ""
                log.warning(
                    "task %r gets only %d attempts: raise max_attempts of queue %r%s", task.name, most, name, other
                )


def check_release(session: Session, queue: str) -> Steps[None]:
    """Warns if the cluster drops the scopes of keys. It asks by a call that needs only `work`, and has no effect."""
    request = pb.AddTracebacksRequest(queue=queue, tracebacks=[pb.Traceback(leases=[2**63], digest=bytes(8))])
    try:
        # A replica drops the call during an upgrade, but also now and then in a storm of failures.
        for pause in (0, _PAUSE):
            yield Wait(pause)
            if (yield from dataclasses.replace(session, timeout=_PROBE).call("AddTracebacks", request)).sequence:
                return
    except Error as error:
        if not flows.lacks_upgrade(error):
            return
    log.warning("all tasks and topics of a queue still share its keys: upgrade all replicas to 0.6.0")
