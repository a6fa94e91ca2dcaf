"""What a worker checks when it starts."""

import contextlib
import logging
from collections.abc import Iterable

from .._plain import pb, queues
from .._plain.session import Session
from .._plain.steps import Steps
from ..errors import NotFound
from .host import TaskFacts
from .rules import DEFAULT_ATTEMPTS, LONGEST_NAME

log = logging.getLogger("ftqueue")


def check_permission(session: Session, served: Iterable[str]) -> Steps[None]:
    """Raises what a Receive would for a lack of `work`. No job has this id, so the calls change nothing."""
    for queue in served:
        with contextlib.suppress(NotFound):
            yield from session.call("Renew", pb.RenewRequest(queue=queue, ids=[2**63]))


def check_attempts(session: Session, tasks: Iterable[TaskFacts]) -> Steps[None]:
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
            if task.queue == name and 0 < most < task.max_attempts and not can_win:
                log.warning("task %r gets only %d attempts: raise max_attempts of queue %r", task.name, most, name)
