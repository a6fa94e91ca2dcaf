"""The worker's part when a run ends and its job is not done."""

import contextlib
import logging
import re

from .._plain import flows
from .._plain.session import Session
from .._plain.steps import Steps
from .._tasks import outcome
from .._tasks.job import Job, Snooze
from .._tasks.misfit import misfit, next_offer
from .._tasks.outcome import GiveBack
from ..errors import Error, LeaseLost
from ..values import Item
from .values import Ending

log = logging.getLogger("ftqueue")
_LONGEST_SNOOZE = 10.0


def pause(session: Session, job: Job, ending: Ending) -> Steps[GiveBack | None]:
    """Returns how the job must be released, unless the cluster has begun its wait."""
    if ending.delay is not None:
        # Otherwise the next run saves it.
        with contextlib.suppress(Error):
            if ending.checkpoint:
                yield from flows.save(session, job.item, ending.version + 1, checkpoint=ending.checkpoint)
        return GiveBack(ending.why, ending.delay, untried=True)
    log.debug("%r waits", job)
    try:
        yield from flows.save(
            session, job.item, ending.version + 1, wait=ending.wait, wait_for=ending.wait_for, timeout=ending.timeout
        )
    except LeaseLost:
        # A repeat gets this if the job has woken meanwhile. In any case its next run goes on from the checkpoint.
        pass
    except Error as error:
        if ending.wait_for is None or not flows.lacks_upgrade(error):
            raise
        why = RuntimeError("a job can wait for a signal or sleep only with 0.6.0 on all replicas: finish the upgrade")
        return outcome.raised(job, misfit(job.item, why))
    return None


def snooze_for_space(item: Item, why: str) -> Snooze:
    return Snooze(min(next_offer(item) or _LONGEST_SNOOZE, _LONGEST_SNOOZE), why)


def no_space(item: Item, size: int, refusal: Error) -> Snooze:
    return snooze_for_space(item, f"no space for a checkpoint of {size} bytes: {refusal}")


def space_needed(item: Item) -> int:
    """The size of the checkpoint that the run before could not save; 0 if there was none."""
    found = re.search(r"no space for a checkpoint of ([0-9]{1,9}) bytes", item.last_error)
    return int(found[1]) if found else 0
