"""A task that keeps its return value."""

import json
import math
import shlex
from collections.abc import Callable, Coroutine
from typing import Any, Concatenate, Generic, ParamSpec, Protocol, TypeVar, cast, overload

from .._flows import unchecked
from .._flows.values import Kept
from .._plain import convert, flows, pb
from .._plain.steps import Steps, run, run_async
from ..values import Seconds
from . import results
from .arguments import RETURNED, TYPED
from .job import Job, Refused
from .offshoots import current_lease
from .options import check_types
from .task import Owner, TaskOptions, TypedTask

P = ParamSpec("P")
R = TypeVar("R")


class ResultTask(TypedTask[P, R], Generic[P, R]):
    """What `App.task` makes with `keep_result`."""

    def __init__(self, app: Owner, function: Callable[..., object], options: TaskOptions, keep_result: Seconds) -> None:
        super().__init__(app, function, options)
        check_types({"keep_result": keep_result})
        if isinstance(keep_result, bool) or not 1 <= convert.seconds(keep_result) <= results.LONGEST_KEPT:
            raise ValueError(f"keep_result must be a time of 1 s to 366 days, not {keep_result!r}")
        self.keep_result = convert.seconds(keep_result)

    def result(self, id: int | None = None, *, key: str | None = None, timeout: Seconds | None = 60) -> R:
        """Waits until a job has ended, and returns what it returned. Any number of callers can ask, in any process.

        Args:
            id: What `send` returned.
            key: Without an id, the newest job with this key. With one, a later job if that one was replaced.
            timeout: 0 to look once; None to wait for as long as the job's item is in its queue and not dead.

        Raises:
            JobFailed: The item is dead: it failed its last attempt, expired or was cancelled.
            NoResult: There is neither such a job of this task, nor its result.
            TimeoutError: The job has not ended. It goes on.
            ValueError: The result does not fit the function's annotation.
            ftqueue.Error: A call failed. `Unavailable` is raised only after the timeout.
        """
        return run(self._result(id, key, timeout))

    async def result_async(self, id: int | None = None, *, key: str | None = None, timeout: Seconds | None = 60) -> R:
        """`result` for asyncio."""
        return await run_async(self._result(id, key, timeout))

    def _result(self, id: int | None, key: str | None, timeout: Seconds | None) -> Steps[R]:
        if not id and not key:
            raise TypeError(f"give an id or a key: {flows.NO_ID}")
        seconds = math.inf if timeout is None else convert.seconds(timeout)
        if seconds and current_lease() is not None:
            message = "a job waits for a result of %s, and workers deadlock if all slots do: use job.spawn and job.join"
            self._warn(message, self.name)
        found = yield from results.wait(self._app.client._session, self._wanted(id, key), seconds)
        if found.state == pb.GetJobResponse.STATE_DEAD:
            raise results.JobFailed(convert.item(found.item))
        if found.state == pb.GetJobResponse.STATE_GONE or found.result.lost:
            which = f"item {id}" if id else f"the key {key!r}"
            message = f"{self.name} has neither a job nor a result for {which} in queue {self.queue!r}"
            if id and not key and not found.id:
                events = f"ftqueue events {shlex.quote(self.queue)} --id {id}"
                message += f". A job that was moved has a new id: ask by key, or follow it with `{events}`"
            raise results.NoResult(message)
        try:
            fields = json.loads(found.result.json)
            plain = fields[RETURNED]
        except (ValueError, TypeError, KeyError, RecursionError):
            raise ValueError(f"the result of {self.name} is not a JSON object with {RETURNED!r}") from None
        if "tags" in fields:
            return cast(R, plain)
        headers = {TYPED: found.result.typed} if found.result.typed else {}
        try:
            return cast(R, self._return_codec.decode_known({RETURNED: plain}, headers)[RETURNED])
        except ValueError:
            # Nothing else tells a result that was stored unchecked: see `_flows.unchecked`.
            if headers or self.external:
                raise
        return cast(R, plain)

    def _returned(self, job: Job, value: object) -> None:
        super()._returned(job, value)
        try:
            body, typed = unchecked.write_value(self._return_codec, value)
            if len(body) > convert.MAX_BYTES:
                raise ValueError(f"it has {len(body):,} bytes, but can have up to 1 MiB: {convert.SEND_A_NAME}")
            job._kept = Kept(body.decode(), typed.get(TYPED, ""), self.keep_result, job._progress)
        except (TypeError, ValueError, RecursionError) as error:
            raise Refused(f"cannot keep the result of {self.name}: {error}") from None


class ResultDecorator(Protocol):
    """For type checkers: the result of an `async def` is what it returns when it is awaited."""

    @overload
    def __call__(self, function: Callable[Concatenate[Job, P], Coroutine[Any, Any, R]], /) -> ResultTask[P, R]: ...

    @overload
    def __call__(self, function: Callable[Concatenate[Job, P], R], /) -> ResultTask[P, R]: ...
