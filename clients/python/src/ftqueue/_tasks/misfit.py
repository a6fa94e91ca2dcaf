"""Items that this worker's code cannot run: it lacks their task, or their arguments do not fit.

During a deploy or a rollback, a worker of another release can run them. So they wait, and it costs them no attempt.
"""

import math
from datetime import UTC, datetime

from ..values import Item
from .arguments import HEADER
from .job import Retry

# In seconds: how long after it was due an item waits like that, and the range of the delay between two offers.
_PATIENCE = 86_400
_SHORTEST, LONGEST_OFFER = 1, 60
# How long a signal waits for a worker that can read it.
_PATIENCE_OF_SIGNAL = 3600
# Each job of Django's backend has this header.
DJANGO = "django.using"
# The cluster reports a stall if an error begins with this.
OTHER_CODE = "waits for a worker with other code: "


class Misfit(Retry):
    """The item goes back untried, for `wait` seconds. Its last error begins with `lead`."""

    def __init__(self, error: Exception, wait: float, lead: str = "") -> None:
        super().__init__(f"{type(error).__name__}: {error}")
        self.wait, self.lead = wait, lead


def unknown_task(item: Item) -> Exception:
    if item.topic:
        return misfit(item, LookupError(f"this worker has no task for the topic {item.topic!r}"))
    name = item.headers.get(HEADER, "")
    # Django names a task by its path.
    how = "leave a task at that path" if DJANGO in item.headers else f"keep its name with @app.task(name={name!r})"
    cure = f". If it was renamed or moved, {how}" if name else ""
    return misfit(item, LookupError(f"this worker has no task {name!r}{cure}"))


def unfit_arguments(item: Item, why: str) -> Exception:
    cure = "Give a new parameter a default, and keep an old one until its jobs are done"
    return misfit(item, TypeError(f"{why}. {cure}"), OTHER_CODE)


def misfit(item: Item, error: Exception, lead: str = "") -> Exception:
    """What ends the job: a `Misfit`, or the error itself if the item has waited long enough."""
    return Misfit(error, delay, lead) if (delay := next_offer(item)) else error


def next_offer(item: Item) -> float | None:
    """In how many seconds a job that cannot run yet is tried again. None if its attempts must count by now."""
    # A flow can wake at any age, and nothing tells when it did.
    return offer_after(age_of(item)) or (LONGEST_OFFER if item.saved and item.saved.checkpoint else None)


def age_of(item: Item) -> float:
    """The seconds since it was first due."""
    times = [time for time in (item.push_time, item.due_time) if time]
    return (datetime.now(UTC) - max(times)).total_seconds() if times else _PATIENCE


def offer_after(age: float) -> float | None:
    """The same for a job that has waited for so many seconds."""
    return min(max(age / 10, _SHORTEST), LONGEST_OFFER) if age < _PATIENCE else None


def next_offer_of_signal(sent: datetime | None, deadline: datetime | None) -> float | None:
    """The same for a job whose signal does not fit. None if that must be dropped by now."""
    now = datetime.now(UTC)
    age = (now - sent).total_seconds() if sent else math.inf
    left = (deadline - now).total_seconds() if deadline else math.inf
    delay = offer_after(age)
    return min(delay, left) if delay and age < _PATIENCE_OF_SIGNAL and left > 0 else None
