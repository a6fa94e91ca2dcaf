"""Hooks that run when a process begins and ends its work on jobs."""

import contextlib
import contextvars
import inspect
import logging
import re
from collections.abc import AsyncIterator, Callable

from .threads import Threads

log = logging.getLogger("ftqueue")
# What sqlite3, Django, greenlet (as in Playwright) and `threading.local` say of an object of another thread.
_OF_ANOTHER_THREAD = re.compile(r"in that same thread|switch to a different thread|'_thread\._local' object has no")
_CURE = (
    "Jobs do not run on the thread of app.on_start. Open this in the job, or once for each thread with threading.local(). "
    "Or use --concurrency 1, with hook and task both def or both async def"
)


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
                    except Exception:
                        log.exception("the stop hook %s failed", getattr(hook, "__qualname__", hook))


def explain_thread_error(lifespan: Lifespan, error: BaseException) -> str:
    """The cure, if the job seems to have used what belongs to the thread of a start hook."""
    text = error.args[0] if lifespan.starts and error.args else None
    return _CURE if isinstance(text, str) and _OF_ANOTHER_THREAD.search(text) else ""


async def _call(hook: Callable[[], object], thread: Threads) -> None:
    result = hook() if inspect.iscoroutinefunction(hook) else await _call_plain(hook, thread)
    if inspect.isawaitable(result):
        await result


async def _call_plain(hook: Callable[[], object], thread: Threads) -> object:
    context, thread.has_run_hook = contextvars.copy_context(), True
    try:
        result = await thread.run(lambda: context.run(hook))
    except ValueError as error:
        if "main thread" in str(error):
            error.add_note("Make this hook `async def`: it then runs on the main thread")
        raise
    # Jobs see the context variables that it has set, as after an async hook.
    for variable, value in context.items():
        variable.set(value)
    return result
