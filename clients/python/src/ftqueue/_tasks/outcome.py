"""What follows from an attempt that did not succeed. Each function here also logs it."""

import dataclasses
import logging
import random
from typing import Any

from .._logger import log
from .._plain.convert import seconds
from .._plain.items import stored_error
from ..values import Item, Misfit
from . import tracebacks
from .causes import describe, leaves, longest_retry, only_retries
from .job import Job, Refused, Reject, Retry, Snooze
from .misfit import OtherCode
from .options import Mistake, WrongType

# Why a worker stops a job, besides its time limit.
FORCED = "stopped, because its worker had to end"
LOST = "stopped, because its lease was lost"
CANCELLED = "cancelled"
# The last error carries these marks to whichever worker gets the job next.
_INTERRUPTED = "interrupted: "
_ALONE = "; it runs alone next time"
# The cluster's own errors.
_LEASE_ENDED = "lease ended"
_NOT_KEPT = "the error was not kept"


@dataclasses.dataclass(frozen=True)
class GiveBack:
    """The arguments of a job's `Client.release`, and facts for the worker.

    Attributes:
        is_fault: It counts towards slowing the task down.
        traceback: For the job history.
    """

    error: str = ""
    delay: float | None = None
    untried: bool = False
    snooze: bool = False
    dead: bool = False
    is_fault: bool = False
    not_begun: bool = False
    traceback: str = ""
    misfit: Misfit | None = None

    def arguments(self) -> dict[str, Any]:
        names = ("misfit",) if self.misfit else ("delay", "untried", "snooze", "dead", "not_begun")
        return {name: getattr(self, name) for name in ("error", *names)}


NOT_BEGUN = GiveBack(untried=True, not_begun=True)


def is_suspect(item: Item) -> bool:
    """Whether it must run alone, because it may end its process."""
    return item.suspect or item.last_error.endswith(_ALONE)


def has_single_attempt(job: Job) -> bool:
    return 1 in (job._max_attempts, job.item.max_attempts)


def is_final(job: Job, error: BaseException) -> bool:
    """Whether this exception would be the job's death."""
    inner = leaves(error)
    counts = isinstance(error, Exception) and not all(isinstance(each, Snooze) for each in inner)
    return counts and (_rejects(job, error) or _is_last(job))


def with_retry_delay(job: Job, back: GiveBack, first: float, longest: float, *, has_jitter: bool) -> GiveBack:
    """The cluster's rule for the settings of a queue, with those of a task."""
    if back.untried or back.dead or back.delay is not None:
        return back
    delay = max(min(first * 2 ** min(job.attempts - 1, 30), longest), first)
    return dataclasses.replace(back, delay=delay * random.uniform(1, 1.5) if has_jitter else delay)


def raised(job: Job, error: BaseException, *, after_signal: bool = False) -> GiveBack:
    """The job has ended with this exception."""
    if isinstance(error, OtherCode):
        why = error.lead + str(error)
        # Only once for each item: its last error shows that this has happened before.
        level = logging.DEBUG if job.item.last_error == stored_error(why) else logging.WARNING
        log.log(level, "%r waits for another worker: %s", job, str(error))
        return GiveBack(why, untried=True, misfit="code")
    text, inner = describe(error), leaves(error)
    retry = longest_retry(inner)
    delay = None if retry is None or retry.delay is None else seconds(retry.delay)
    if delay is not None and all(isinstance(each, Snooze) for each in inner):
        log.info("%r runs again in %s s: %s", job, f"{delay:.3f}".rstrip("0").rstrip("."), text)
        return GiveBack(text, delay, untried=True, snooze=True)
    if after_signal and not has_single_attempt(job):
        # A job can turn the end of its subprocess into any exception, also a `Reject`.
        why = f"failed after a signal to stop, which can also end its subprocesses: {_one_line(text)}"
        return dataclasses.replace(excused(job, why), delay=delay)
    is_fault = not all(isinstance(each, Retry | Reject) for each in inner)
    level = logging.ERROR
    if only_retries(error) and not 0 < job._max_attempts <= job.attempts:
        # Error reporters make an event of each line at ERROR.
        level = logging.WARNING if _is_last(job) else logging.INFO
    trace = error if is_fault and error.__traceback__ else None
    back = failed(job, text, is_final=_rejects(job, error), level=level, trace=trace)
    if job._reacts or (job._follow_up_bytes and (back.dead or _is_last(job))):
        message = "%r has failed, so it sends no follow-up: react with job.send, or with on_failure"
        log.warning(message, job)
    return dataclasses.replace(
        back, delay=None if back.dead else delay, is_fault=is_fault, traceback=tracebacks.text_of(error)
    )


def failed(
    job: Job, why: str, *, is_final: bool = False, level: int = logging.ERROR, trace: BaseException | None = None
) -> GiveBack:
    """The attempt counts."""
    ending = "; no attempt follows" if is_final or _is_last(job) else ""
    details = None if trace is None else (type(trace), trace, trace.__traceback__)
    log.log(level, "%r failed: %s%s", job, _one_line(why), ending, exc_info=details)
    # The cluster applies the queue's limit, which an operator may have raised meanwhile.
    return GiveBack(why, dead=is_final or 0 < job._max_attempts <= job.attempts, is_fault=True)


def stopped(job: Job, why: str, left: str = "", traceback: str = "") -> GiveBack:
    """The worker has stopped the job, for this reason. `left` names what still runs."""
    if why == CANCELLED:
        return GiveBack(why)
    if not job._has_begun:
        return NOT_BEGUN
    text = f"{why}, but this still ran: {left}" if left else why
    return dataclasses.replace(excused(job, text) if why == FORCED else failed(job, text), traceback=traceback)


def excused(job: Job, why: str, mark: str = "") -> GiveBack:
    """The job has begun, and could not finish through no fault of its own. That costs no attempt, unless it has only one."""
    if has_single_attempt(job):
        return failed(job, why, is_final=True)
    log.warning("%r does not count: %s", job, why + mark)
    return GiveBack(why + mark, untried=True)


def ended_process(job: Job, why: str) -> GiveBack:
    """The job has crashed its process, or had to be killed with it."""
    return failed(job, why if _is_last(job) else why + _ALONE)


def shared_process(job: Job, why: str, *, is_likely: bool) -> GiveBack:
    """The job's process has ended, and it may not be to blame.

    Once can be bad luck. After the second time in a row it runs alone, so that it either finishes or is found out.
    """
    before = "" if job._has_stepped else job.item.last_error
    if before.startswith(_NOT_KEPT):
        # A full cluster drops the marks, so only the count of attempts can end a series of crashes.
        return failed(job, _INTERRUPTED + why)
    is_again = before.startswith(_INTERRUPTED) or before == _LEASE_ENDED
    return excused(job, _INTERRUPTED + why, _ALONE if is_likely or is_again else "")


def _rejects(job: Job, error: BaseException) -> bool:
    inner = leaves(error)
    is_saved = any(each is it for each in inner for saved in job._final_errors for it in leaves(saved))
    return is_saved or any(isinstance(each, Reject | Refused | Mistake | WrongType) for each in inner)


def _is_last(job: Job) -> bool:
    return any(most and most <= job.attempts for most in (job._max_attempts, job.item.max_attempts))


def _one_line(text: str) -> str:
    """A message can come from outside, and must not pose as another log line."""
    return text if text.isprintable() else repr(text)[1:-1]
