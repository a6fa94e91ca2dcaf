"""One run of a job that saves: the order of its calls, its steps, and how it ends."""

import contextlib
import inspect
import logging
import time
from collections.abc import Callable, Iterator
from typing import Any, NoReturn

from .._plain import items
from .._plain.steps import Steps, run, run_async
from .._tasks import outcome
from .._tasks.arguments import ReturnCodec
from .._tasks.causes import leaves
from .._tasks.job import FlowError, Job, JobStopped, Reject, Snooze
from .._tasks.misfit import OTHER_CODE, age_of, next_offer, offer_after
from .._tasks.signature import check_ran
from .._tasks.task import Task
from ..errors import Denied, Error, Full, InvalidRequest, LeaseLost
from ..values import Progress
from . import handled, values
from .checkpoint import Entry, Log, Mismatch, UnfitResult, keep, title, unpack
from .fingerprint import fingerprint
from .pause import no_space, snooze_for_turn, space_needed
from .saver import Saver
from .values import Ending, Waiting

log = logging.getLogger("ftqueue")
# A job that expires within so many seconds finishes at a stop. It could be dead before another worker gets it.
_HAND_OVER = 3600
# These calls can repeat.
_WITHOUT_OWN_NAME = ("join", "wait", "sleep")
_CAUGHT = (
    "the function caught the wait: around join, spawn, wait_for and sleep, "
    "`except:` and `except BaseException` must raise again, and `finally` cannot return or call a step"
)
_INSTEAD = "catch that error inside the step, or react to the job's death with the task's on_failure"


class _AfterFailure(BaseException):
    """Refuses a call after a failed step. A loop that caught it would take each later step for a failed one."""


class Flow:
    """`Waiter` adds the signals, and `Parent` the children."""

    def __init__(self, task: Task[Any], job: Job) -> None:
        self._task, self._job, self._session = task, job, task._app.client._session
        self._log = Log(job.item.saved.checkpoint if job.item.saved else b"", lambda: fingerprint(task.function))
        self.saver = Saver(self._session, job.item)
        self._names: set[str] = set()
        # The call in progress, and the one that the user's code has failed in.
        self._current: Entry | None = None
        self._failed: Entry | None = None
        self._step_error: BaseException | None = None
        # How the run ends, even if the function catches it.
        self._verdict: BaseException | None = None
        self._ending = Ending()
        self._space_needed = space_needed(job.item)
        self._began = time.process_time()

    def progress(self, progress: Progress) -> None:
        if not self._log.is_behind:
            self.saver.report(progress)

    def step(self, name: str, function: Callable[..., object], call: Callable[[], object]) -> Any:
        with self._calling("step", name) as entry:
            if "value" not in entry:
                run(self._before_step())
                with self._without_follow_ups(entry):
                    value = call()
                run(self._keep(entry, function, value))
            return self._value(ReturnCodec(function), entry)

    async def step_async(self, name: str, function: Callable[..., object], call: Callable[[], object]) -> Any:
        with self._calling("step", name) as entry:
            if "value" not in entry:
                await run_async(self._before_step())
                with self._without_follow_ups(entry):
                    value = await made if inspect.isawaitable(made := call()) else made
                await run_async(self._keep(entry, function, value))
            return self._value(ReturnCodec(function), entry)

    def ending_after(self, error: BaseException) -> Ending | None:
        """The function has raised this. Returns how the job goes on, or None if the error stands."""
        # Its frames refer to this flow.
        step_error, self._step_error = self._step_error, None
        if self._verdict is None or self._job._stopped or isinstance(error, JobStopped):
            return None
        if step_error is not None and isinstance(self._verdict, _AfterFailure):
            # The function can have decided on an end, before or after the refused call.
            chosen = (it for it in (error, self._verdict.__context__) if isinstance(it, Reject))
            _raise_unchanged(next(chosen, step_error))
        if isinstance(self._verdict, Waiting) and (self._leaves or all(it is self._verdict for it in leaves(error))):
            self._ending.version, self._ending.size = self.saver.version, self._log.size
            return self._ending
        if error is not self._verdict:
            self._check_verdict()
        return None

    @property
    def _leaves(self) -> bool:
        """The function has not asked for this end, so it is no mistake to catch it."""
        return self._ending.delay is not None

    def _before_step(self) -> Steps[None]:
        job, needed, self._space_needed = self._job, self._space_needed, 0
        job._watch_handling()
        expires_soon = job.item.expire_time and job.item.expire_time.timestamp() < time.time() + _HAND_OVER
        can_leave = self._log.has_step and not outcome.has_single_attempt(job) and not expires_soon
        if can_leave and job._must_leave and job._must_leave():
            log.info("%r leaves before its next step, because its worker is stopping", job)
            self._pause(Ending(delay=0))
        if needed > self._log.size or self._log.mismatch:
            yield from self._judged(self.saver.save(0, checkpoint=self._log.write(least=needed)))

    def _keep(self, entry: Entry, function: Callable[..., object], value: object) -> Steps[None]:
        check_ran(value, f"{self._task.name}'s {title(entry)}")
        keep(entry, ReturnCodec(function), value)
        if self._task._has_handler:
            handled.add_note(entry, value)
        yield from self._save_step(entry)

    def _save_step(self, entry: Entry, **fields: Any) -> Steps[None]:
        resets = not outcome.has_single_attempt(self._job)
        yield from self._save(entry, finished_step=resets, **fields)
        if resets:
            self._job._stepped()

    def _value(self, codec: ReturnCodec, entry: Entry) -> Any:
        return unpack(codec, entry, title(entry), is_checked=self._log.is_checked)

    @contextlib.contextmanager
    def _calling(self, call: str, name: str) -> Iterator[Entry]:
        if isinstance(self._verdict, Exception) and not isinstance(self._verdict, Snooze):
            message = "%r cannot run %s, because it has failed: react to that with the task's on_failure"
            log.error(message, self._job, title({"call": call, "name": name}))
        self._check_verdict()
        try:
            self._check_call({"call": call, "name": name})
            self._current = entry = self._log.take(call, name)
            try:
                self._failed, self._step_error = entry, None
                yield entry
                self._failed = None
            except BaseException as error:
                self._step_error = error if call == "step" else None
                raise
            finally:
                self._current = None
            if call not in _WITHOUT_OWN_NAME:
                self._names.add(name)
        except FlowError as error:
            self._fail(error)

    def _fail(self, error: FlowError) -> NoReturn:
        """A job that has met code of another version waits for a worker that fits."""
        if isinstance(error, UnfitResult) or (isinstance(error, Mismatch) and not self._log.is_own):
            item, since = self._job.item, self._log.mismatch
            marked = None if since else self._log.with_mismatch(item.saved.wait_for if item.saved else None)
            if delay := offer_after(time.time() - since if since else 0 if marked else age_of(item)):
                self._await_other_code(str(error), delay, marked or b"")
        # Its last error begins with the name of the class.
        self._end(FlowError(*error.args).with_traceback(error.__traceback__) if isinstance(error, Mismatch) else error)

    def _await_other_code(self, difference: str, delay: float, checkpoint: bytes = b"") -> NoReturn:
        why = OTHER_CODE + difference
        log.log(logging.DEBUG if self._job.item.last_error == why else logging.WARNING, "%r %s", self._job, why)
        self._pause(Ending(delay=delay, why=why, checkpoint=checkpoint))

    def _check_call(self, new: Entry) -> None:
        name = new["name"]
        if new["call"] not in ("join", "sleep") and not (name and isinstance(name, str)):
            raise FlowError(f"the first argument of {new['call']} must be a name, not {name!r}")
        if self._current:
            raise FlowError(f"{title(new)} began during {title(self._current)}: a job makes these calls one at a time")
        if self._failed and self._failed != new:
            if self._step_error is not None:
                why = f"skips {title(new)}, because {title(self._failed)} has failed: {_INSTEAD}"
                log.warning("%r %s", self._job, why)
                self._end(_AfterFailure(f"the job {why}"))
            raise self._went_on(self._failed)
        if new["call"] not in _WITHOUT_OWN_NAME and name in self._names:
            raise FlowError(f"the name {name!r} is used twice: in a loop, give each step and spawn its own")
        if self._job._in_transaction():
            raise FlowError(f"{title(new)} is inside a transaction, whose rollback would not undo it: move it out")

    def _went_on(self, failed: Entry) -> FlowError:
        where = "the step" if failed["call"] == "step" else "the code that raised it"
        return FlowError(
            f"the function went on after an error in {title(failed)}, which a later run could not repeat: "
            f"catch the error inside {where}, or react to the job's death with the task's on_failure"
        )

    @contextlib.contextmanager
    def _without_follow_ups(self, entry: Entry) -> Iterator[None]:
        before = self._job._follow_up_bytes
        yield
        if self._job._follow_up_bytes != before:
            raise FlowError(f"a later run would lose the follow-ups of {title(entry)}: note them outside the step")

    def _check_verdict(self) -> None:
        if isinstance(self._verdict, Waiting) and not self._leaves:
            self._end(FlowError(_CAUGHT))
        if self._verdict:
            raise self._verdict

    def _end(self, verdict: BaseException) -> NoReturn:
        self._verdict = verdict
        raise verdict

    def _pause(self, ending: Ending) -> NoReturn:
        self._ending = ending
        self._end(Waiting())

    def _wait(self, ending: Ending) -> Steps[NoReturn]:
        if self._log.mismatch:
            yield from self._save(None)
        yield from self._hand_over()
        self._check_verdict()
        self._pause(ending)

    def _hand_over(self) -> Steps[None]:
        """The next version is the worker's, which can be another process."""
        self.saver.quiet()
        yield from self._judged(self.saver.save(self._patience))

    @property
    def _patience(self) -> float:
        return values.SPACE_PATIENCE if outcome.has_single_attempt(self._job) else values.BRIEF_PATIENCE

    def _save(self, entry: Entry | None, **fields: Any) -> Steps[None]:
        self._check_verdict()
        saving = self.saver.save(self._patience, checkpoint=self._log.write(entry), **fields)
        if refusal := (yield from self._judged(saving)):
            yield from self._make_way(refusal)

    def _make_way(self, refusal: Error) -> Steps[NoReturn]:
        """Frees the worker, which may be the one that must run the children that hold the space."""
        if live := self.saver.children.live:
            yield from self._wait(Ending(wait=live // 2))
        queue = refusal.metadata.get("queue")
        why = f"no child fits into {repr(queue) if queue else 'the cluster'}: {refusal}"
        if refusal.reason != "QUEUE_AT_LIMIT" or refusal.metadata.get("setting") == "flows":
            self._end(snooze_for_turn(self._job.item, why, self._began))
        self._end(Snooze(delay, why) if (delay := next_offer(self._job.item)) else refusal)

    def _judged(self, call: Steps[Any]) -> Steps[Any]:
        job = self._job
        try:
            # A stop at the time limit would lose a finished step, only because the cluster is away.
            with job._untimed():
                return (yield from call)
        except LeaseLost:
            with contextlib.suppress(Error):
                job.cancelled |= bool((yield from items.check_leases(self._session, [job.item])))
            job._stopped = outcome.CANCELLED if job.cancelled else outcome.LOST
            self._end(JobStopped(job._stopped))
        except (InvalidRequest, Denied) as error:
            self._end(FlowError(f"the cluster refuses {title(self._current or {'call': 'its save'})}: {error}"))
        except Full as error:
            self._end(error if outcome.has_single_attempt(job) else no_space(job.item, self._log.size, error))
        except Error as error:
            self._end(error)


def _raise_unchanged(error: BaseException) -> NoReturn:
    """A plain `raise` would replace its context, which can be the root cause."""
    context = error.__context__
    try:
        raise error
    finally:
        BaseException.__setattr__(error, "__context__", context)
