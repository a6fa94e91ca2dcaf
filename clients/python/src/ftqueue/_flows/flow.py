"""One run of a job that saves: the order of its calls, its steps, and how it ends."""

import contextlib
import inspect
from collections.abc import Callable, Iterator
from typing import Any, NoReturn

from .._plain import items
from .._plain.steps import Steps, run, run_async
from .._tasks import outcome
from .._tasks.arguments import ReturnCodec
from .._tasks.causes import leaves
from .._tasks.job import FlowError, Job, JobStopped, Snooze
from .._tasks.misfit import next_offer
from .._tasks.signature import check_ran
from .._tasks.task import Task
from ..errors import Denied, Error, InvalidRequest, LeaseLost
from ..values import Progress
from .checkpoint import Entry, Log, pack, title, unpack
from .saver import Saver
from .values import Waiting

_CAUGHT = (
    "the function caught the wait for its children: around join and spawn, "
    "`except:` and `except BaseException` must raise again, and `finally` cannot return or call a step"
)


class Flow:
    """`Parent` adds the children."""

    def __init__(self, task: Task[Any], job: Job) -> None:
        self._task, self._job, self._session = task, job, task._app.client._session
        self._log = Log(job.item.saved.checkpoint if job.item.saved else b"")
        self.saver = Saver(self._session, job.item)
        self._names: set[str] = set()
        # The call in progress, and the one that the user's code has failed in.
        self._current: Entry | None = None
        self._failed: Entry | None = None
        # How the run ends, even if the function catches it.
        self._verdict: BaseException | None = None
        self._wait_for = 0

    def progress(self, progress: Progress) -> None:
        if not self._log.is_behind:
            self.saver.report(progress)

    def step(self, name: str, function: Callable[..., object], call: Callable[[], object]) -> Any:
        with self._calling("step", name) as entry:
            if "value" not in entry:
                with self._without_follow_ups(entry):
                    value = call()
                run(self._keep(entry, function, value))
            return unpack(self._codec(function), entry, title(entry))

    async def step_async(self, name: str, function: Callable[..., object], call: Callable[[], object]) -> Any:
        with self._calling("step", name) as entry:
            if "value" not in entry:
                with self._without_follow_ups(entry):
                    value = await made if inspect.isawaitable(made := call()) else made
                await run_async(self._keep(entry, function, value))
            return unpack(self._codec(function), entry, title(entry))

    def wait_after(self, error: BaseException) -> int | None:
        """The function has raised this. Returns for how many children the job waits, or None if the error stands."""
        if self._verdict is None or self._job._stopped or isinstance(error, JobStopped):
            return None
        if isinstance(self._verdict, Waiting) and all(leaf is self._verdict for leaf in leaves(error)):
            return self._wait_for
        if error is not self._verdict:
            self._check_verdict()
        return None

    def _keep(self, entry: Entry, function: Callable[..., object], value: object) -> Steps[None]:
        check_ran(value, f"{self._task.name}'s {title(entry)}")
        entry |= pack(self._codec(function), value, title(entry))
        yield from self._save(entry)

    def _codec(self, function: Callable[..., object]) -> ReturnCodec:
        return ReturnCodec(function, self._task.name, strict=self._task._strict)

    @contextlib.contextmanager
    def _calling(self, call: str, name: str) -> Iterator[Entry]:
        self._check_verdict()
        try:
            self._check_call({"call": call, "name": name})
            self._current = entry = self._log.take(call, name)
            try:
                self._failed = entry
                yield entry
                self._failed = None
            finally:
                self._current = None
            self._names.add(name)
        except FlowError as error:
            self._end(error)

    def _check_call(self, new: Entry) -> None:
        name = new["name"]
        if new["call"] != "join" and not (name and isinstance(name, str)):
            raise FlowError(f"the first argument of {new['call']} must be a name, not {name!r}")
        if self._current:
            raise FlowError(f"{title(new)} began during {title(self._current)}: a job makes these calls one at a time")
        if self._failed and self._failed != new:
            raise self._went_on(self._failed)
        if name and name in self._names:
            raise FlowError(f"the name {name!r} is used twice: in a loop, give each step and spawn its own")
        if self._job._in_transaction():
            raise FlowError(f"{title(new)} is inside a transaction, whose rollback would not undo it: move it out")

    def _went_on(self, failed: Entry) -> FlowError:
        where = "the step" if failed["call"] == "step" else "the code that raised it"
        return FlowError(
            f"the function went on after an error in {title(failed)}, which a later run could not repeat: "
            f"catch the error inside {where}"
        )

    @contextlib.contextmanager
    def _without_follow_ups(self, entry: Entry) -> Iterator[None]:
        before = self._job._follow_up_bytes
        yield
        if self._job._follow_up_bytes != before:
            raise FlowError(f"a later run would lose the follow-ups of {title(entry)}: note them outside the step")

    def _check_verdict(self) -> None:
        if isinstance(self._verdict, Waiting):
            self._end(FlowError(_CAUGHT))
        if self._verdict:
            raise self._verdict

    def _end(self, verdict: BaseException) -> NoReturn:
        self._verdict = verdict
        raise verdict

    def _wait(self, live: int) -> Steps[NoReturn]:
        yield from self._hand_over()
        self._check_verdict()
        self._wait_for = live
        self._end(Waiting())

    def _hand_over(self) -> Steps[None]:
        """The next version is the worker's, which can be another process."""
        self.saver.quiet()
        yield from self._judged(self.saver.save())

    def _save(self, entry: Entry, **fields: Any) -> Steps[None]:
        self._check_verdict()
        if refusal := (yield from self._judged(self.saver.save(checkpoint=self._log.write(entry), **fields))):
            yield from self._make_way(refusal)

    def _make_way(self, refusal: Error) -> Steps[NoReturn]:
        """Frees the worker, which may be the one that must empty the children's queue."""
        if live := self.saver.children.live:
            yield from self._wait(live // 2)
        why = f"no child fits into {refusal.metadata.get('queue')!r}: {refusal}"
        self._end(Snooze(delay, why) if (delay := next_offer(self._job.item)) else refusal)

    def _judged(self, call: Steps[Any]) -> Steps[Any]:
        job = self._job
        try:
            return (yield from call)
        except LeaseLost:
            with contextlib.suppress(Error):
                job.cancelled |= bool((yield from items.check_leases(self._session, [job.item])))
            job._stopped = outcome.CANCELLED if job.cancelled else outcome.LOST
            self._end(JobStopped(job._stopped))
        except (InvalidRequest, Denied) as error:
            self._end(FlowError(f"the cluster refuses {title(self._current or {'call': 'its save'})}: {error}"))
        except Error as error:
            self._end(error)
