"""The methods of `Job` that save: progress, steps, waits and children."""

import functools
import inspect
import types
from collections.abc import Awaitable, Callable, Iterable, Sequence
from datetime import datetime
from typing import Any, Literal, ParamSpec, TypeVar, Unpack, cast, overload

from .._plain.steps import Steps, run, run_async
from ..values import Progress, Seconds
from .coroutines import Root
from .protocols import FlowCalls, NewChild, NewChildren, Sendable, Spawnable, Spawned
from .signals import TypedSignal, parts
from .values import Inputs, Joined, SpawnOptions

P = ParamSpec("P")
R = TypeVar("R")
T = TypeVar("T")
F = TypeVar("F", bound=Callable[..., object])


def _whole(done: float, total: float) -> Progress | None:
    """It raises nothing, because a report must not fail its job."""
    try:
        counts = [int(done), int(total)]
        if counts != [done, total] and 0 < total < 100:
            # Without the addend, 0.29 of 1 would become 28 of 100.
            counts = [int(float(done) * 100 / float(total) + 1e-9), 100]
    except (TypeError, ValueError, ArithmeticError):
        return None
    return Progress(*(min(max(count, 0), (1 << 64) - 1) for count in counts))


class _Noted(functools.partial[Any]):
    """An async method whose coroutines the job notes. Unlike a wrapper, a partial still counts as a coroutine function."""

    def __get__(self, job: object, owner: object = None) -> Any:
        return self.func if job is None else types.MethodType(self, job)

    def __call__(self, job: "FlowMethods", /, *args: Any, **kwargs: Any) -> Any:
        coroutine = self.func(job, *args, **kwargs)
        if job._new_flow:
            job._coroutines = [*job._unawaited(), coroutine]
        return coroutine


def _needs_await(method: F) -> F:
    return cast(F, functools.update_wrapper(_Noted(method), method))


class FlowMethods:
    # Most jobs are in no flow, and never set these.
    _flow: FlowCalls | None = None
    _new_flow: Callable[[], FlowCalls] | None = None
    _coroutines: Sequence[Any] = ()
    _root: Root | None = None
    # The saved errors of steps that this run has raised.
    _final_errors: Sequence[BaseException] = ()
    signal_sender = ""
    """The caller whose signal `wait_for` has last returned; empty without a callers file."""

    def progress(self, done: float, total: float = 0) -> None:
        """Reports how far the job is, for `Task.status` and the web console. `total` is 0 if it is unknown.

        It returns at once, so call it as often as you like, also in asyncio. The latest numbers are saved once a second.
        The cluster stores whole numbers, so 0.5 of 1 becomes 50 of 100. A report without finite numbers is ignored.
        """
        if self._new_flow and (progress := _whole(done, total)):
            self._calls().progress(progress)

    def added(self, name: str) -> bool:
        """Guards calls that a deploy adds, as in `if job.added("sms"):`. It is false for the jobs that are past this point.

        Each run of a job gets the same answer. It returns at once, also in asyncio.
        """
        return self._calls().added(name)

    def step(self, name: str, function: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> T:
        """Calls the function and saves its value. Later runs of this job get that value without the call.

        The value travels as a task's result does, and can have 1 MiB. If the worker dies before the save, the step runs
        again. If you catch its error, the next call runs only if that error is final: a `Reject`, or the last attempt's.
        Later runs then get an error with the same class, message and JSON attributes.
        """
        return cast(T, self._calls().step(name, function, lambda: function(*args, **kwargs)))

    @overload
    async def step_async(
        self, name: str, function: Callable[P, Awaitable[T]], /, *args: P.args, **kwargs: P.kwargs
    ) -> T: ...

    @overload
    async def step_async(self, name: str, function: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> T: ...

    @_needs_await
    async def step_async(self, name: str, function: Callable[..., object], /, *args: Any, **kwargs: Any) -> Any:
        """`step` for asyncio. The function can be async or plain."""
        calls = self._calls()
        return await calls.awaited(calls.step_async(name, function, lambda: function(*args, **kwargs)))

    def send(self, name: str, task: Sendable[P], /, *args: P.args, **kwargs: P.kwargs) -> None:
        """A step that sends a job: now, and once, however often this job runs. That job is no child, so it ends by itself.

        Raises:
            FlowError: The arguments do not fit the task, or the cluster refuses the job.
            Waiting: Its queue is full.
        """
        run(self._calls().send(name, NewChild(task, args, kwargs)))

    @_needs_await
    async def send_async(self, name: str, task: Sendable[P], /, *args: P.args, **kwargs: P.kwargs) -> None:
        """`send` for asyncio."""
        await self._run_async(self._calls().send(name, NewChild(task, args, kwargs)))

    @overload
    def wait_for(self, name: TypedSignal[T], timeout: Seconds | None = None) -> T: ...

    @overload
    def wait_for(self, name: str, timeout: Seconds | None = None) -> Any: ...

    @overload
    def wait_for(self, name: str, timeout: Seconds | None = None, *, expect: type[T]) -> T: ...

    @overload
    def wait_for(self, name: str, timeout: Seconds | None = None, *, expect: object) -> Any: ...

    def wait_for(self, name: str | TypedSignal[Any], timeout: Seconds | None = None, *, expect: Any = Any) -> Any:
        """Returns the value of the next signal with this name, also of one that has come early. See `Task.signal`.

        Args:
            timeout: Up to 366 days. By default there is no limit.
            expect: The value is converted to this type, or to that of a `TypedSignal`. A signal that does not fit waits
                up to an hour for a worker with other code, and is then dropped.

        Raises:
            Waiting: There is none yet. That frees the worker, and the function runs again from the top later.
            WaitTimeout: None has come in time.
        """
        return run(self._calls().wait("wait", [parts(name, expect)], timeout))[1]

    @overload
    async def wait_for_async(self, name: TypedSignal[T], timeout: Seconds | None = None) -> T: ...

    @overload
    async def wait_for_async(self, name: str, timeout: Seconds | None = None) -> Any: ...

    @overload
    async def wait_for_async(self, name: str, timeout: Seconds | None = None, *, expect: type[T]) -> T: ...

    @overload
    async def wait_for_async(self, name: str, timeout: Seconds | None = None, *, expect: object) -> Any: ...

    @_needs_await
    async def wait_for_async(
        self, name: str | TypedSignal[Any], timeout: Seconds | None = None, *, expect: Any = Any
    ) -> Any:
        """`wait_for` for asyncio. Like all waits, it raises `FlowError` if it must wait inside a timeout of asyncio."""
        return (await self._run_async(self._calls().wait("wait", [parts(name, expect)], timeout)))[1]

    def wait_for_any(self, names: Iterable[str | TypedSignal[Any]], timeout: Seconds | None = None) -> tuple[str, Any]:
        """`wait_for` for the first of up to 8 signals. Returns its name and its value. The others stay for later waits."""
        return run(self._wait_for_any(names, timeout))

    @_needs_await
    async def wait_for_any_async(
        self, names: Iterable[str | TypedSignal[Any]], timeout: Seconds | None = None
    ) -> tuple[str, Any]:
        """`wait_for_any` for asyncio."""
        return await self._run_async(self._wait_for_any(names, timeout))

    def sleep(self, time: Seconds) -> None:
        """Waits for up to 366 days without a worker. It raises `Waiting`, as `wait_for` does."""
        run(self._calls().sleep(time))

    @_needs_await
    async def sleep_async(self, time: Seconds) -> None:
        """`sleep` for asyncio."""
        await self._run_async(self._calls().sleep(time))

    def sleep_until(self, time: datetime) -> None:
        """`sleep` until a time, which must have a time zone. A time in the past means now."""
        run(self._calls().sleep_until(time))

    @_needs_await
    async def sleep_until_async(self, time: datetime) -> None:
        """`sleep_until` for asyncio."""
        await self._run_async(self._calls().sleep_until(time))

    @overload
    def spawn(self, name: str, children: NewChildren[R], /, **options: Unpack[SpawnOptions]) -> Spawned[R]: ...

    @overload
    def spawn(self, name: str, task: Spawnable, inputs: Inputs, **options: Unpack[SpawnOptions]) -> None: ...

    def spawn(self, name: str, task: Any, inputs: Any = None, **options: Unpack[SpawnOptions]) -> Any:
        """Starts children of one task. Each is sent once, however often this job runs.

        Give what `Task.child` returns, or the task and a mapping of keyword arguments for each child. They must be the
        same in each run. For many windows of them, give a sequence, or a function that gives them from a position on.
        Any other iterable is read from its start in each run. Once all are sent, only a sequence is read again.

        Raises:
            Waiting: The window is full.
        """
        return run(self._spawn(name, task, inputs, options))

    @overload
    async def spawn_async(
        self, name: str, children: NewChildren[R], /, **options: Unpack[SpawnOptions]
    ) -> Spawned[R]: ...

    @overload
    async def spawn_async(
        self, name: str, task: Spawnable, inputs: Inputs, **options: Unpack[SpawnOptions]
    ) -> None: ...

    @_needs_await
    async def spawn_async(self, name: str, task: Any, inputs: Any = None, **options: Unpack[SpawnOptions]) -> Any:
        """`spawn` for asyncio."""
        return await self._run_async(self._spawn(name, task, inputs, options))

    @overload
    def join(self, *, allow_failures: bool = False) -> Joined: ...

    @overload
    def join(self, *spawns: Spawned[R], allow_failures: Literal[False] = False) -> Joined[R]: ...

    @overload
    def join(self, *spawns: Spawned[R], allow_failures: bool) -> Joined[R | None]: ...

    def join(self, *spawns: Spawned[Any], allow_failures: bool = False) -> Joined:
        """Returns the results of the children since the previous join, once all have ended.

        Args:
            spawns: None, or all since the previous join, in order. They give the results their type.

        Raises:
            Waiting: Some are live. That frees the worker, and the function runs again from the top when they have ended.
            FlowError: A child is dead or was removed; unless `allow_failures`. A skipped child gives its key's kept
                result. One without a result fails only if its task's annotation promises one.
        """
        return run(self._calls().join(allow_failures, spawns))

    @overload
    async def join_async(self, *, allow_failures: bool = False) -> Joined: ...

    @overload
    async def join_async(self, *spawns: Spawned[R], allow_failures: Literal[False] = False) -> Joined[R]: ...

    @overload
    async def join_async(self, *spawns: Spawned[R], allow_failures: bool) -> Joined[R | None]: ...

    @_needs_await
    async def join_async(self, *spawns: Spawned[Any], allow_failures: bool = False) -> Joined:
        """`join` for asyncio."""
        return await self._run_async(self._calls().join(allow_failures, spawns))

    @overload
    def fold(
        self,
        name: str,
        children: NewChildren[R],
        initial: T,
        function: Callable[[T, R], T],
        /,
        *,
        allow_failures: bool = False,
        **options: Unpack[SpawnOptions],
    ) -> T: ...

    @overload
    def fold(
        self,
        name: str,
        task: Spawnable,
        inputs: Inputs,
        initial: T,
        function: Callable[[T, Any], T],
        *,
        allow_failures: bool = False,
        **options: Unpack[SpawnOptions],
    ) -> T: ...

    def fold(
        self,
        name: str,
        task: Any,
        inputs: Any,
        initial: Any,
        function: Any = None,
        *,
        allow_failures: bool = False,
        **options: Unpack[SpawnOptions],
    ) -> Any:
        """`spawn` and `join` for any number of children: it keeps one value in place of their results.

        `function` gets the value so far and a result, by arrival, and returns the next value. That is saved like a step's.
        """
        return run(self._fold(name, (task, inputs, initial, function), allow_failures, options))

    @overload
    async def fold_async(
        self,
        name: str,
        children: NewChildren[R],
        initial: T,
        function: Callable[[T, R], T],
        /,
        *,
        allow_failures: bool = False,
        **options: Unpack[SpawnOptions],
    ) -> T: ...

    @overload
    async def fold_async(
        self,
        name: str,
        task: Spawnable,
        inputs: Inputs,
        initial: T,
        function: Callable[[T, Any], T],
        *,
        allow_failures: bool = False,
        **options: Unpack[SpawnOptions],
    ) -> T: ...

    @_needs_await
    async def fold_async(
        self,
        name: str,
        task: Any,
        inputs: Any,
        initial: Any,
        function: Any = None,
        *,
        allow_failures: bool = False,
        **options: Unpack[SpawnOptions],
    ) -> Any:
        """`fold` for asyncio. The function is plain."""
        return await self._run_async(self._fold(name, (task, inputs, initial, function), allow_failures, options))

    async def _run_async(self, call: Steps[T]) -> T:
        return await self._calls().awaited(run_async(call))

    def _wait_for_any(self, names: Iterable[str | TypedSignal[Any]], timeout: Seconds | None) -> Steps[tuple[str, Any]]:
        return self._calls().wait("any", [parts(it) for it in ([names] if isinstance(names, str) else names)], timeout)

    def _spawn(self, name: str, task: Any, inputs: Any, options: SpawnOptions) -> Steps[Spawned[Any] | None]:
        task, inputs = (None, task) if inputs is None else (task, inputs)
        yield from self._calls().spawn(name, task, inputs, options)
        return None if task else Spawned(name)

    def _fold(self, name: str, given: tuple[Any, ...], allow_failures: bool, options: SpawnOptions) -> Steps[Any]:
        task, inputs, initial, function = cast(Any, (None, *given[:3]) if given[3] is None else given)
        return self._calls().fold(name, task, inputs, initial, function, allow_failures, options)

    def _unawaited(self) -> list[Any]:
        return [it for it in self._coroutines if inspect.getcoroutinestate(it) == inspect.CORO_CREATED]

    def _calls(self) -> FlowCalls:
        if not self._new_flow:
            raise RuntimeError("only a task's function can save, while a worker or ftqueue.testing.FakeCluster runs it")
        # Several threads of the job can report their first progress at once.
        return self._flow or cast(FlowCalls, vars(self).setdefault("_flow", self._new_flow()))
