"""A job that sends itself again under its own key. Where that key is kept, the chain would end in silence."""

import dataclasses

from .._plain import pb
from .._plain.session import Session
from .._plain.steps import Steps
from ..values import NewItem
from .arguments import HEADER
from .job import Job
from .options import Mistake

_KEPT = (
    "a follow-up has the job's own key {!r}, which the queue keeps, so it would be skipped. To run again, "
    "raise ftqueue.Snooze or give the follow-up another key. If it is a mere duplicate, leave it out"
)


def check_chain(session: Session, job: Job) -> Steps[Mistake | None]:
    """Returns the mistake if the job's key would skip one of its follow-ups. Only the cluster knows the settings."""
    own = job.item

    def meets(new: NewItem) -> bool:
        return new.key == own.key and own.key_scope in ("", new.key_scope) and not (new.replace and own.replace)

    jobs, events = job.follow_ups.get(own.queue, []), job.events.get(own.topic, [])
    if not own.key or not any(map(meets, jobs + events)):
        return None
    key = yield from session.call("GetKey", pb.GetKeyRequest(queue=own.queue, key=own.key, key_scope=own.key_scope))
    if key.holder != own.id:
        return None
    if own.key_scope or any(map(meets, events)) or any(meets(it) and it.headers.get(HEADER) == job.task for it in jobs):
        return Mistake(_KEPT.format(own.key))
    # A key that was stored without a scope skips the jobs of all tasks, and it goes on skipping their duplicates.
    jobs[:] = [dataclasses.replace(it, key="", key_scope="", replace=False) if meets(it) else it for it in jobs]
    return None
