"""An event loop that outlives `sys.exit` in a job's asyncio task, as in `gather` or `wait_for`.

asyncio hands that exception to whoever awaits the task, but also raises it out of the loop. That would end all other jobs.
"""

import asyncio
import logging
import traceback
from collections.abc import Coroutine
from typing import Any

from .offshoots import current_lease

log = logging.getLogger("ftqueue")


def run_past_exits(main: Coroutine[Any, Any, None]) -> None:
    """As `asyncio.run`. An exit that is no job's still ends it."""
    if asyncio._get_running_loop():
        # That refuses, unless a notebook has patched it.
        return asyncio.run(main)
    with asyncio.Runner() as runner:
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


def _is_of_a_job(error: SystemExit) -> bool:
    """The loop's callback that has raised it still has the context of its task."""
    for frame, _ in traceback.walk_tb(error.__traceback__):
        if isinstance(handle := frame.f_locals.get("self"), asyncio.Handle):
            context = getattr(handle, "_context", None)
            return context is not None and context.copy().run(current_lease) is not None
    return False
