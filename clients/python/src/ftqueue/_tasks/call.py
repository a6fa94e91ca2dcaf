"""Calling a task's function inside its hooks, on the event loop or on a thread."""

import asyncio
import contextlib
import contextvars
import functools
import inspect
import json
import os
import sys
import threading
import time
import traceback
from collections.abc import Awaitable, Callable, Iterator, Sequence
from typing import Any, cast

from .._flows import batch, unchecked
from .._flows.attempt import check_queues, conclude, is_in_flow, leave, needs_preparing, prepare
from .._flows.coroutines import Root
from .._flows.parent import Parent
from .._flows.values import BATCH
from .._logger import log
from .._plain.steps import Steps, run, run_async
from ..values import NewItem
from .causes import leaves, longest_retry, only_retries
from .exits import exit_if_forked
from .fit import checked_event
from .hooks import around_job, follow_up_event, has_hooks
from .job import Job, JobStopped, Reject, Retry, Snooze
from .misfit import OTHER_CODE, OtherCode, unfit_arguments
from .offshoots import Offshoots, collect_in
from .schedules import in_its_zone
from .task import Owner, Task
from .threads import Threads
from .time_limit import TimeLimit


class Call:
    """One call. It does nothing if `may_begin` says no."""

    def __init__(self, task: Task[Any], job: Job, limit: TimeLimit | None, may_begin: Callable[[], bool]) -> None:
        self.task, self.job, self.limit, self._may_begin = task, job, limit, may_begin
        self.offshoots = Offshoots(job.item.lease)
        # The asyncio task that awaits its function.
        self.awaiter: asyncio.Task[Any] | None = None
        self._worker = os.getpid()
        # Where it was when it was stopped.
        self.traceback = ""
        self.on_return: Callable[[], None] = lambda: None
        job.endpoints = task._app.client._endpoints
        job.item = in_its_zone(job.item)
        job._hooked = functools.partial(_follow_up_event, task._app, job.endpoints)

    async def run(self, threads: Threads) -> BaseException | None:
        """Returns what the job raised. Cancel this call to stop the job."""
        try:
            if inspect.iscoroutinefunction(self.task.function):
                return await self._finish(*rest) if (rest := self._begin()) else None
            context = contextvars.copy_context()
            # A plain function can return an awaitable too, such as a decorator's wrapper around an async one.
            try:
                rest = await threads.run(lambda: self._begin_on_thread(context))
            finally:
                self.offshoots.thread = None
            if rest:
                return await asyncio.create_task(self._finish(*rest), context=context)
        except BaseException as error:  # noqa: BLE001 - not even sys.exit in a job may end the worker
            return error
        return None

    def _begin_on_thread(self, context: contextvars.Context) -> tuple[Awaitable[object], contextlib.ExitStack] | None:
        self.offshoots.thread = threading.current_thread()
        try:
            rest = context.run(self._begin)
        finally:
            self.offshoots.thread = None
        if not rest and self.job._has_begun and not self.job._stopped:
            self.on_return()
        return rest

    def _begin(self) -> tuple[Awaitable[object], contextlib.ExitStack] | None:
        """Leaves the hooks, unless the job goes on in an awaitable."""
        task, job = self.task, self.job
        if not self._may_begin():
            return None
        job._has_begun = True
        _copy_decimal_context()
        began = time.thread_time() if self.limit else 0
        with contextlib.ExitStack() as hooks:
            if has_hooks(task._app._hooks):
                hooks.enter_context(around_job(task._app._hooks, job))
            arguments, jobs = hooks.enter_context(self._around_function())
            if jobs or needs_preparing(job):
                if inspect.iscoroutinefunction(task.function):
                    return self._call_after(prepare(job, jobs, arguments), arguments), hooks.pop_all()
                run(prepare(job, jobs, arguments))
            result = task.function(job, **arguments)
            if result is not None and inspect.isawaitable(result):
                return result, hooks.pop_all()
            exit_if_forked(self._worker, job.item.lease, None)
            if self.limit:
                self.limit.check(time.thread_time() - began)
            if is_in_flow(job):
                run(conclude(task, job, result))
            else:
                task._returned(job, result)
        return None

    @contextlib.contextmanager
    def _around_function(self) -> Iterator[tuple[dict[str, Any], batch.Batch | None]]:
        """Gives the arguments, and decides what the hooks see of the function's end."""
        task, job = self.task, self.job
        collect_in(self.offshoots)
        job._new_flow = functools.partial(Parent, task, job)
        try:
            arguments, jobs = _arguments(task, job)
            try:
                yield arguments, jobs
            except TypeError as error:
                _raise_if_unfit(task, arguments, error)
                raise
        except BaseException as error:
            exit_if_forked(self._worker, job.item.lease, error)
            if not leave(job, error):
                _raise_plain(job, error)
                raise
        else:
            leave(job, None)
        finally:
            collect_in(None)

    async def _call_after(self, first: Steps[None], arguments: dict[str, Any]) -> object:
        await run_async(first)
        return await cast(Awaitable[object], self.task.function(self.job, **arguments))

    async def _finish(self, work: Awaitable[object], hooks: contextlib.ExitStack) -> BaseException | None:
        self.awaiter = asyncio.current_task()
        try:
            with hooks:
                self.job._root = Root(work)
                result = await (self.limit.watch(work) if self.limit else work)
                exit_if_forked(self._worker, self.job.item.lease, None)
                if self.limit:
                    self.limit.check()
                if is_in_flow(self.job):
                    await run_async(conclude(self.task, self.job, result))
                else:
                    self.task._returned(self.job, result)
        except BaseException as error:  # noqa: BLE001 - SystemExit would leave an asyncio task and end the event loop
            return error
        return None


def _follow_up_event(app: Owner, endpoints: Sequence[str], topic: str, item: NewItem) -> NewItem:
    return follow_up_event(app._hooks, endpoints, topic, checked_event(app, topic, item, in_job=True))


def _copy_decimal_context() -> None:
    """A copy of the context variables still shares this mutable object, so one job's precision would reach all others."""
    if decimal := sys.modules.get("decimal"):
        decimal.setcontext(decimal.getcontext().copy())


def _arguments(task: Task[Any], job: Job) -> tuple[dict[str, Any], batch.Batch | None]:
    try:
        plain = json.loads(job.item.body or "{}")
    except (ValueError, RecursionError):
        plain = None
    if task._handles:
        if not job.item.failure:
            raise Reject("only the cluster can send a failure handler")
        given = job.item.failure, task._handles._binder.defaults | _of_the_dead(task._handles, job, plain)
        return dict(zip(task._signature.parameters, given, strict=False)), None
    if not isinstance(plain, dict):
        raise Reject("the body is not a JSON object")
    jobs = None
    if BATCH in job.item.headers and not job.item.topic:
        if batch.RESULTS not in task._signature.parameters:
            why = f"{task.name} has no parameter {batch.RESULTS!r}, so it ends no batch"
            raise OtherCode(TypeError(why), OTHER_CODE)
        jobs, plain = batch.read(plain)
        check_queues(task, job, jobs)
    plain = task._taken(plain) if job.item.topic else task._without_empty_unknown(plain)
    # An event can get a new field without a change to its handlers, which can be another team's.
    read = task._codec.decode_known if job.item.topic else task._codec.decode
    try:
        return unchecked.read_arguments(read, plain, job.item), jobs
    except ValueError as error:
        raise OtherCode(error, OTHER_CODE) from error.__cause__


def _raise_if_unfit(task: Task[Any], arguments: dict[str, Any], raised: TypeError) -> None:
    """Only after the call, because a decorator can take other arguments than the signature shows.

    If the function has begun, the attempt counts.
    """
    code = getattr(inspect.unwrap(task.function), "__code__", None)
    if task._handles or any(frame.f_code is code for frame, _ in traceback.walk_tb(raised.__traceback__)):
        return
    try:
        task._signature.bind(**arguments)
    except TypeError as error:
        raise unfit_arguments(f"the arguments do not fit {task.name}: {error}") from None


def _of_the_dead(task: Task[Any], job: Job, plain: Any) -> dict[str, Any]:
    """The arguments that a failure handler gets. They may be why the job has died, so they stay JSON unless they fit."""
    if isinstance(plain, dict) and BATCH in job.item.headers:
        plain = plain.get("arguments")
    if not isinstance(plain, dict):
        return {}
    try:
        return task._codec.decode_known(plain, job.item.headers)
    except Exception as error:  # noqa: BLE001 - a constructor can raise anything
        log.warning("%r gets the arguments as plain JSON: %r", job, str(error))
        return plain


def _raise_plain(job: Job, error: BaseException) -> None:
    """Gives hooks one `Retry` for a group of them, and `JobStopped` for both kinds of stopped job."""
    if isinstance(error, BaseExceptionGroup):
        retries = leaves(error)
        if not only_retries(error) or (longest := longest_retry(retries)) is None:
            return
        if isinstance(longest, Snooze) and not all(isinstance(each, Snooze) for each in retries):
            raise Retry(delay=longest.delay) from error
        raise longest from longest.__cause__
    if isinstance(error, asyncio.CancelledError | JobStopped) and job._stopped:
        raise JobStopped(job._stopped).with_traceback(error.__traceback__) from None
