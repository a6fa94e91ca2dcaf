"""A job in the supervisor's care, and what the end of its process means for it."""

import asyncio
import math
import signal
import time
from dataclasses import dataclass, field

from .._tasks import outcome
from .._tasks.job import Job
from .._tasks.outcome import GiveBack
from .._tasks.time_limit import reached
from .messages import Ended

_FOR_ANOTHER = "its process was killed to stop another job"


@dataclass(eq=False)
class Attempt:
    """One run of a job.

    Attributes:
        deadline: By when it must begin.
        due: When it must stop, for the reason `why`.
        is_stopped: The supervisor has told it to stop, so `due` no longer follows its time limit.
        locked_since: Since when it waits for a lock without a break, beside a stuck job.
        is_culprit: It is known to block its process.
        has_returned: The child has sent all that its ack needs.
    """

    job: Job
    deadline: float
    result: asyncio.Future[GiveBack | None] = field(default_factory=asyncio.Future)
    due: float = math.inf
    why: str = ""
    is_stopped: bool = False
    locked_since: float = math.inf
    is_culprit: bool = False
    has_returned: bool = False

    def begin(self, when: float, limit: float | None) -> None:
        self.job._has_begun = True
        if limit and not self.why:
            self.due, self.why = when + limit, reached(limit)

    def take_over(self, ended: Ended) -> None:
        """Copies what the job has staged in the child."""
        job = self.job
        job.follow_ups, job.events, job._kept = ended.follow_ups, ended.events, ended.kept
        job._siblings, job._ending = ended.siblings, ended.ending

    def end(self, back: GiveBack | None) -> None:
        if not self.result.done():
            self.result.set_result(back)


@dataclass(eq=False)
class StuckAttempt:
    """An attempt that is over, although its work is not.

    Attributes:
        back: How it ends.
        goes_on: It can still do work, so its retry must not run beside it.
    """

    attempt: Attempt
    back: GiveBack
    since: float = field(default_factory=time.monotonic)
    goes_on: bool = True


def judge(attempts: list[Attempt], code: int, *, is_killed: bool, is_blocked: bool) -> None:
    """Ends the attempts of a process that has ended. `is_blocked` says that it was killed because a job blocked it."""
    begun = [it for it in attempts if it.job._has_begun]
    is_unclear = is_blocked and not any(it.is_culprit for it in begun)
    for attempt in attempts:
        job, why = attempt.job, f"{attempt.why}, by killing its process"
        is_overdue = attempt.due < time.monotonic()
        if not job._has_begun or attempt.why in (outcome.CANCELLED, outcome.FORCED, outcome.LOST):
            back = outcome.stopped(job, attempt.why)
        elif not is_killed:
            why = f"its process {ending(code)}"
            is_alone = len(begun) == 1
            back = outcome.ended_process(job, why) if is_alone else outcome.shared_process(job, why, is_likely=False)
        elif is_overdue and (attempt.is_culprit or len(begun) == 1):
            back = outcome.ended_process(job, why)
        elif attempt.is_culprit:
            back = outcome.shared_process(job, "it blocked its process, and held up other jobs", is_likely=True)
        elif is_unclear:
            # In a blocked process all jobs are late, and only a run alone shows which one blocks.
            back = outcome.shared_process(job, why if is_overdue else _FOR_ANOTHER, is_likely=is_overdue)
        else:
            back = outcome.excused(job, _FOR_ANOTHER)
        attempt.end(back)


def ending(code: int) -> str:
    if code >= 0:
        return f"exited with code {code}"
    name = next((f" ({each.name})" for each in signal.Signals if each == -code), "")
    return f"was killed by signal {-code}{name}" + (", perhaps for lack of memory" if -code == signal.SIGKILL else "")
