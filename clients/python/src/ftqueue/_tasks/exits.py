"""What `sys.exit` in a job ends: a process that the job has forked, but never the worker."""

import asyncio
import os
import sys
import traceback
from collections.abc import Coroutine
from typing import Any

from .._logger import log
from .offshoots import LoopExecutor, current_lease


def run_past_exits(main: Coroutine[Any, Any, None]) -> None:
    """As `asyncio.run`, but it outlives `sys.exit` in a job's asyncio task. An exit that is no job's still ends it.

    asyncio hands that exception to whoever awaits the task, but also raises it out of the loop.
    """
    if asyncio._get_running_loop():
        # That refuses, unless a notebook has patched it.
        return asyncio.run(main)
    with asyncio.Runner() as runner:
        runner.get_loop().set_default_executor(LoopExecutor())
        task = runner.get_loop().create_task(main)

        async def wait() -> None:
            await task

        while True:
            try:
                return runner.run(wait())
            except SystemExit as error:
                if task.done() or not _is_of_a_job(error):
                    raise
                log.warning("work that a job has started raised %r: the worker goes on", error)


def exit_if_forked(worker: int, lease: int, error: BaseException | None) -> None:
    """A job's function has ended. In a process other than `worker`, the rest of the stack would act as a second worker."""
    # A fork can also collect the frames of other jobs as garbage.
    if os.getpid() == worker or current_lease() != lease:
        return
    code = error.code if isinstance(error, SystemExit) else error
    try:
        if code is not None and not isinstance(code, int):
            traceback.print_exception(error)
        sys.stdout.flush()
    finally:
        os._exit(code & 0xFF if isinstance(code, int) else int(code is not None))


def _is_of_a_job(error: SystemExit) -> bool:
    """The loop's callback that has raised it still has the context of its task."""
    for frame, _ in traceback.walk_tb(error.__traceback__):
        if isinstance(handle := frame.f_locals.get("self"), asyncio.Handle):
            context = getattr(handle, "_context", None)
            return context is not None and context.copy().run(current_lease) is not None
    return False
