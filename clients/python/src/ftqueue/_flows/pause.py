"""The worker's part when a run ends and its job is not done."""

import contextlib
import logging
import re
import time

from .._plain import flows
from .._plain.session import Session
from .._plain.steps import Steps
from .._tasks.job import Job, Snooze
from .._tasks.misfit import next_offer
from .._tasks.outcome import GiveBack
from ..errors import Error, LeaseLost
from ..values import Item
from .values import Ending

log = logging.getLogger("ftqueue")
_LONGEST_SNOOZE = 10.0
# Refused parents return so far apart that they take at most one part in so many of the process, and within so many seconds.
_PARTS, _LONGEST_TURN = 5, 300.0
# When the latest one returns, and the processor time at which it left.
_last_turn = _last_left = 0.0


def pause(session: Session, job: Job, ending: Ending) -> Steps[GiveBack | None]:
    """Returns how the job must be released, unless the cluster has begun its wait."""
    if ending.delay is not None:
        # Otherwise the next run saves it.
        with contextlib.suppress(Error):
            if ending.checkpoint:
                yield from flows.save(session, job.item, ending.version + 1, checkpoint=ending.checkpoint)
        # A job that only changes its worker would otherwise wait for a second delivery of its rate.
        return GiveBack(ending.why, ending.delay, untried=True, not_begun=not ending.why)
    log.debug("%r waits", job)
    try:
        yield from flows.save(
            session, job.item, ending.version + 1, wait=ending.wait, wait_for=ending.wait_for, timeout=ending.timeout
        )
    except LeaseLost:
        # A repeat gets this if the job has woken meanwhile. In any case its next run goes on from the checkpoint.
        pass
    return None


def _delay(item: Item) -> float:
    return min(next_offer(item) or _LONGEST_SNOOZE, _LONGEST_SNOOZE)


def snooze_for_turn(item: Item, why: str, began: float) -> Snooze:
    """For a parent that has run in vain since the processor time `began`. Time in which such runs overlap counts once.

    Each such run builds its children again. If a backlog of parents returned every few seconds, no child would get to run.
    """
    global _last_turn, _last_left
    now, left = time.monotonic(), time.process_time()
    cost, _last_left = max(left - max(began, _last_left), 0), left
    _last_turn = min(max(_last_turn, now) + _PARTS * cost, now + _LONGEST_TURN)
    return Snooze(max(_delay(item), _last_turn - now), why)


def no_space(item: Item, size: int, refusal: Error) -> Snooze:
    return Snooze(_delay(item), f"no space for a checkpoint of {size} bytes: {refusal}")


def space_needed(item: Item) -> int:
    """The size of the checkpoint that the run before could not save; 0 if there was none."""
    found = re.search(r"no space for a checkpoint of ([0-9]{1,9}) bytes", item.last_error)
    return int(found[1]) if found else 0
