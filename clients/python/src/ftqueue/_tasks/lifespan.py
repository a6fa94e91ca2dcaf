"""Hooks that run when a process begins and ends its work on jobs."""

import contextlib
import contextvars
import inspect
from collections.abc import AsyncIterator, Callable

from .._logger import log
from .threads import Threads


class Lifespan:
    """Those of one app."""

    def __init__(self) -> None:
        self.starts: list[Callable[[], object]] = []
        self.stops: list[Callable[[], object]] = []

    @contextlib.asynccontextmanager
    async def running(self, runner: Threads | None = None) -> AsyncIterator[None]:
        # One thread runs all plain hooks, because some helpers must be closed by the thread that has opened them.
        with contextlib.closing(runner or Threads()) as thread:
            for hook in self.starts:
                await _call(hook, thread)
            try:
                yield
            finally:
                for hook in reversed(self.stops):
                    try:
                        await _call(hook, thread)
                    except Exception:  # noqa: BLE001 - the other hooks must still run
                        log.exception("the stop hook %s failed", getattr(hook, "__qualname__", hook))


async def _call(hook: Callable[[], object], thread: Threads) -> None:
    result = hook() if inspect.iscoroutinefunction(hook) else await _call_plain(hook, thread)
    if inspect.isawaitable(result):
        await result


async def _call_plain(hook: Callable[[], object], thread: Threads) -> object:
    context, thread.has_run_hook = contextvars.copy_context(), True
    result = await thread.run(lambda: context.run(hook))
    # Jobs see the context variables that it has set, as after an async hook.
    for variable, value in context.items():
        variable.set(value)
    return result
