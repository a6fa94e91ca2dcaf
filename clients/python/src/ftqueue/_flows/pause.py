"""The worker's part when a run ends and its job is not done."""

import dataclasses
import re

from .._logger import log
from .._plain import flows
from .._plain.session import Session
from .._plain.steps import Steps
from .._tasks.job import Job
from .._tasks.outcome import NOT_BEGUN, GiveBack
from ..errors import Error, LeaseLost
from ..values import Item
from .values import Ending


def pause(session: Session, job: Job, ending: Ending) -> Steps[GiveBack | None]:
    """Returns how the job must be released, unless the cluster has begun its wait."""
    if ending.misfit:
        return GiveBack(ending.why, untried=True, misfit=ending.misfit)
    if ending.leaves:
        return dataclasses.replace(NOT_BEGUN, delay=0)
    log.debug("%r waits", job)
    try:
        yield from flows.save(
            session,
            job.item,
            ending.version + 1,
            wait=ending.wait,
            wait_for=ending.wait_for,
            other_names=ending.other_names,
            timeout=ending.timeout,
            end_time=ending.end_time,
        )
    except LeaseLost:
        # A repeat gets this if the job has woken meanwhile. In any case its next run goes on from the checkpoint.
        pass
    return None


def no_space(size: int, refusal: Error) -> str:
    return f"no space for a checkpoint of {size} bytes: {refusal}"


def space_needed(item: Item) -> int:
    """The size of the checkpoint that the run before could not save; 0 if there was none."""
    found = re.search(r"no space for a checkpoint of ([0-9]{1,9}) bytes", item.last_error)
    return int(found[1]) if found else 0
