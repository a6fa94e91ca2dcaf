"""One run of a job that saves: the order of its calls, its steps, and how it ends."""

import asyncio
import contextlib
import inspect
import logging
import time
from collections import Counter
from collections.abc import Awaitable, Callable, Iterator
from typing import Any, NoReturn, TypeVar

from .._logger import log
from .._plain import items
from .._plain.steps import Steps, run, run_async
from .._tasks import outcome
from .._tasks.arguments import ReturnCodec
from .._tasks.job import FlowError, Job, JobStopped, Reject
from .._tasks.misfit import OTHER_CODE
from .._tasks.signature import check_ran
from .._tasks.task import Task
from ..errors import Denied, Error, Full, InvalidRequest, LeaseLost
from ..values import Progress
from . import failures, handled, values
from .checkpoint import Entry, Mismatch, keep, title, unpack
from .log import WITH_OWN_NAME, Log
from .pause import no_space, space_needed
from .saver import Saver
from .values import Ending, Waiting

T = TypeVar("T")
# A job that expires within so many seconds finishes at a stop. It could be dead before another worker gets it.
_HAND_OVER = 3600
_UNCAUGHT = "this run does not catch a step's saved error, {!r:.200}: restore or import its class, and catch it"
_NO_TIMEOUT = "a timeout of asyncio cannot limit a wait, because the run ends there: give the call its own `timeout`"


class _AfterFailure(BaseException):
    """Ends the attempt at a call after a failed step. A loop that caught it would take each later step for a failed one."""


class Flow:
    """`Waiter` adds the signals, and `Parent` the children."""

    def __init__(self, task: Task[Any], job: Job) -> None:
        self._task, self._job, self._session = task, job, task._app.client._session
        self._log = Log(job.item.saved.checkpoint if job.item.saved else b"")
        self.saver = Saver(self._session, job.item)
        self._names: set[str] = set()
        self._added = Counter[str]()
        # The call in progress, and the one that the user's code has failed in.
        self._current: Entry | None = None
        self._failed: Entry | None = None
        self._step_error: BaseException | None = None
        # The saved failure that the latest call has raised.
        self._replayed: Entry | None = None
        # The error that stands in for a saved one whose class this process lacks.
        self._stand_in: Exception | None = None
        # How the run ends, even if the function catches it.
        self._verdict: BaseException | None = None
        self._ending = Ending()
        self._space_needed = space_needed(job.item)

    def load(self) -> Steps[None]:
        """It comes before the function, so that `added` and `progress` never wait."""
        if (saved := self._job.item.saved) and saved.archive_bytes:
            self._log = Log(saved.checkpoint, (yield from self.archive(saved.archive_bytes)))

    def archive(self, length: int, *, of_failure: bool = False) -> Steps[bytes]:
        return self._judged(self.saver.archive(length, of_failure))

    def progress(self, progress: Progress) -> None:
        if not self._log.is_behind:
            self.saver.report(progress)

    def added(self, name: str) -> bool:
        self._check_verdict()
        if self._step_error is not None:
            # That step has run, so the log ends here. Its entry must come first, and a later run then saves this one.
            return True
        with self._judging():
            self._check_call("added", name)
            self._added[name] += 1
            new = {"call": "added", "name": name, "value": self._added[name]}
            if self._take(new) or self._log.is_ahead(name):
                return True
        if is_at_end := not self._log.is_behind:
            self._log.append(new)
        return is_at_end

    def step(self, name: str, function: Callable[..., object], call: Callable[[], object]) -> Any:
        run(self._recover("step", name))
        with self._calling("step", name) as entry:
            if "value" not in entry:
                run(self._before_step())
                with self._without_follow_ups(entry):
                    value = call()
                run(self._keep(entry, function, value))
        return self._outcome(function, entry)

    async def step_async(self, name: str, function: Callable[..., object], call: Callable[[], object]) -> Any:
        await run_async(self._recover("step", name))
        with self._calling("step", name) as entry:
            if "value" not in entry:
                await run_async(self._before_step())
                with self._without_follow_ups(entry):
                    value = await made if inspect.isawaitable(made := call()) else made
                await run_async(self._keep(entry, function, value))
        return self._outcome(function, entry)

    async def awaited(self, call: Awaitable[T]) -> T:
        """Around each async call."""
        try:
            return await call
        except (Waiting, _AfterFailure):
            if not (root := self._job._root):
                raise
            await root.settle()
        self._end(self._verdict or Waiting())

    def ending_after(self, error: BaseException) -> Ending | None:
        """The function has raised this. Returns how the job goes on, or None if the error stands."""
        # Its frames refer to this flow.
        step_error, stand_in, self._step_error, self._stand_in = self._step_error, self._stand_in, None, None
        # Not at the step: a class can be imported late, and a function that catches its base still fits.
        is_unfit = error is stand_in or (self._log.is_behind and (stand_in or error in self._job._final_errors))
        if is_unfit and not self._verdict:
            with contextlib.suppress(Waiting):
                self._await_other_code(_UNCAUGHT.format(self._job._final_errors[-1]))
        if self._verdict is None or self._job._stopped or isinstance(error, JobStopped):
            return None
        if step_error is not None and isinstance(self._verdict, _AfterFailure):
            # The function has gone on, so a later run notes its follow-ups again if that step fails for good.
            self._job._reacts = False
            # The function can have decided on an end, before or after the refused call.
            chosen = (it for it in (error, self._verdict.__context__) if isinstance(it, Reject))
            _raise_unchanged(next(chosen, step_error))
        if isinstance(self._verdict, Waiting):
            self._ending.version, self._ending.size = self.saver.version, self._log.size
            return self._ending
        if error is not self._verdict:
            raise self._verdict
        return None

    def _before_step(self) -> Steps[None]:
        job, needed, self._space_needed = self._job, self._space_needed, 0
        expires_soon = job.item.expire_time and job.item.expire_time.timestamp() < time.time() + _HAND_OVER
        can_leave = self._log.has_step and not outcome.has_single_attempt(job) and not expires_soon
        if can_leave and job._must_leave and job._must_leave():
            log.info("%r leaves before its next step, because its worker is stopping", job)
            self._pause(Ending(leaves=True))
        if needed > self._log.size:
            yield from self._judged(self.saver.save(0, **self._log.write(least=needed)))

    def _keep(self, entry: Entry, function: Callable[..., object], value: object) -> Steps[None]:
        check_ran(value, f"{self._task.name}'s {title(entry)}")
        keep(entry, ReturnCodec(function), value)
        if self._task._has_handler:
            handled.add_note(entry, value)
        yield from self._save_step(entry)

    def _save_step(self, entry: Entry, **fields: Any) -> Steps[None]:
        resets = not outcome.has_single_attempt(self._job)
        yield from self._save(entry, is_finished=True, finished_step=resets, **fields)
        if resets:
            self._job._stepped()

    def _outcome(self, function: Callable[..., object], entry: Entry) -> Any:
        if entry["call"] == "step":
            with self._judging():
                return self._value(ReturnCodec(function), entry)
        error, self._replayed = failures.rebuild(entry["value"]), entry
        if failures.is_gone(entry["value"]):
            self._stand_in = error
        self._job._final_errors = [*self._job._final_errors, error]
        raise error

    def _value(self, codec: ReturnCodec, entry: Entry) -> Any:
        return unpack(codec, entry, title(entry), is_checked=self._log.is_checked)

    def _recover(self, call: str, name: str) -> Steps[None]:
        """Each call begins with this. If the function has caught the error of another step, the run ends."""
        error, failed = self._step_error, self._failed
        if self._verdict or self._current or error is None or not failed or (call, name) == ("step", failed["name"]):
            return
        if self._job._stopped or not outcome.is_final(self._job, error):
            why = f"skips {title({'call': call, 'name': name})}, because {title(failed)} has failed and will run again"
            log.info("%r %s", self._job, why)
            self._end(_AfterFailure(f"the job {why}"))
        # Later runs lack its traceback and its causes.
        log.warning("%r goes on, although %s has failed for good", self._job, title(failed), exc_info=error)
        # This call can be inside a handler of that error. The next run meets the error as all later ones will.
        self._current = entry = {"call": "failed", "name": failed["name"], "value": failures.describe(error)}
        with self._judging():
            yield from self._save(entry, is_finished=True, finished_step=True, recovers=True)
        self._pause(Ending(leaves=True))

    @contextlib.contextmanager
    def _calling(self, call: str, name: str, *, anywhere: bool = False) -> Iterator[Entry]:
        """Gives the entry. A new one joins the log at its first save, which a call with `anywhere` must not make."""
        if isinstance(self._verdict, Exception):
            message = "%r cannot run %s, because it has failed: react to that with the task's on_failure"
            log.error(message, self._job, title({"call": call, "name": name}))
        self._check_verdict()
        replayed, self._replayed = self._replayed, None
        if replayed and (call, name) == ("step", replayed["name"]):
            # The function tries the step again, as it did in the run that saved the failure.
            yield replayed
            return
        with self._judging():
            self._check_call(call, name)
            if not (entry := self._take(new := {"call": call, "name": name})) and not anywhere:
                self._log.check_place(new)
            self._current = self._failed = entry = entry or new
            try:
                self._step_error = None
                yield entry
                self._failed = None
            except BaseException as error:
                self._step_error = _as_seen(error) if call == "step" else None
                raise
            finally:
                self._current = None
            if call in WITH_OWN_NAME:
                self._names.add(name)

    @contextlib.contextmanager
    def _judging(self) -> Iterator[None]:
        try:
            yield
        except Mismatch as error:
            self._await_other_code(str(error))
        except FlowError as error:
            self._end(error)

    def _take(self, new: Entry) -> Entry | None:
        entry, passed = self._log.take(new)
        for each in passed:
            self._pass_over(each)
        return entry

    def _pass_over(self, entry: Entry) -> None:
        """This run does not make the call of that entry."""

    def _await_other_code(self, difference: str) -> NoReturn:
        why = OTHER_CODE + difference
        log.log(logging.DEBUG if self._job.item.last_error == why else logging.WARNING, "%r %s", self._job, why)
        self._pause(Ending(misfit="code", why=why))

    def _check_call(self, call: str, name: str) -> None:
        what = title({"call": call, "name": name})
        if call not in ("join", "sleep") and not (name and isinstance(name, str)):
            raise FlowError(f"the first argument of {call} must be a name, not {name!r}")
        if self._current:
            raise FlowError(f"{what} began during {title(self._current)}: a job makes these calls one at a time")
        if self._failed and self._failed != {"call": call, "name": name}:
            raise self._went_on(self._failed)
        if call in WITH_OWN_NAME and name in self._names:
            raise FlowError(f"the name {name!r} is used twice: in a loop, give each step and spawn its own")
        if call != "added" and self._job._in_transaction():
            raise FlowError(f"{what} is inside a transaction, whose rollback would not undo it: move it out")

    def _went_on(self, failed: Entry) -> FlowError:
        return FlowError(
            f"the function went on after an error in {title(failed)}, which a later run could not repeat: "
            "catch the error inside the code that raised it, or react to the job's death with the task's on_failure"
        )

    @contextlib.contextmanager
    def _without_follow_ups(self, entry: Entry) -> Iterator[None]:
        before = self._job._follow_up_bytes
        yield
        if self._job._follow_up_bytes != before:
            raise FlowError(f"a later run would lose the follow-ups of {title(entry)}: note them outside the step")

    def _check_verdict(self) -> None:
        if self._verdict:
            self._end(self._verdict)

    def _end(self, verdict: BaseException) -> NoReturn:
        self._verdict = verdict
        if self._job._root and not isinstance(verdict, Exception):
            self._job._root.interrupt()
        raise verdict

    def _pause(self, ending: Ending) -> NoReturn:
        self._check_verdict()
        self._ending = ending
        if self._job._root and ending.is_wait:
            self._job._root.if_under_timeout(lambda: setattr(self, "_verdict", FlowError(_NO_TIMEOUT)))
        self._end(Waiting())

    def _wait(self, ending: Ending) -> Steps[NoReturn]:
        yield from self._hand_over()
        self._pause(ending)

    def _hand_over(self) -> Steps[None]:
        """The next version is the worker's, which can be another process."""
        self.saver.quiet()
        yield from self._judged(self.saver.save(self._patience))

    @property
    def _patience(self) -> float:
        return values.SPACE_PATIENCE if outcome.has_single_attempt(self._job) else values.BRIEF_PATIENCE

    def _save(self, entry: Entry, *, is_finished: bool = False, **fields: Any) -> Steps[None]:
        yield from self._enter(entry)
        fields |= self._log.write(is_finished=is_finished, can_archive=not fields.get("children"))
        if refusal := (yield from self._judged(self.saver.save(self._patience, **fields))):
            yield from self._make_way(refusal)

    def _enter(self, entry: Entry) -> Steps[None]:
        """Appends the entry to the log, if it is new."""
        self._check_verdict()
        if not self._log.has(entry):
            if fields := self._log.make_room(entry):
                yield from self._judged(self.saver.save(self._patience, **fields))
            self._log.append(entry)

    def _make_way(self, refusal: Error) -> Steps[NoReturn]:
        """Frees the worker, which may be the one that must run the children that hold the space."""
        if live := self.saver.children.live:
            yield from self._wait(Ending(wait=live // 2, why=str(refusal)))
        queue = refusal.metadata.get("queue")
        self._lacks_room(f"no child fits into {repr(queue) if queue else 'the cluster'}: {refusal}")

    def _lacks_room(self, why: str) -> NoReturn:
        log.info("%r runs again later: %s", self._job, why)
        self._pause(Ending(misfit="room", why=why))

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
        except Error as error:
            if isinstance(error, Full) and not outcome.has_single_attempt(job):
                self._lacks_room(no_space(self._log.size, error))
            self._end(error)
        except GeneratorExit:
            # The log is ahead of what is saved, so no other save can follow.
            what = title(self._current or {"call": "a save"})
            self._verdict = self._verdict or TimeoutError(f"{what} was cancelled while it waited for the cluster")
            raise


def _as_seen(error: BaseException) -> BaseException:
    """A timeout of asyncio cancels the step, and the function then gets `TimeoutError`."""
    return TimeoutError().with_traceback(error.__traceback__) if isinstance(error, asyncio.CancelledError) else error


def _raise_unchanged(error: BaseException) -> NoReturn:
    """A plain `raise` would replace its context, which can be the root cause."""
    context = error.__context__
    try:
        raise error
    finally:
        BaseException.__setattr__(error, "__context__", context)
