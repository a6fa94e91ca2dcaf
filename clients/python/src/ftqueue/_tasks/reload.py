"""`--reload`: the worker replaces its own process when a source file changes."""

import asyncio
import importlib.util
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import NoReturn

from .._logger import log
from .app import App
from .signals import handle_signals
from .worker import WorkOptions

# Seconds between two looks at the files.
_POLL = 0.5
# On Windows, `exec` starts a detached process, and joins its arguments without quotes.
_CAN_EXEC = os.name == "posix"
# There a launcher sets this variable, and starts the worker again after this exit code.
_LAUNCHED = "_FTQUEUE_LAUNCHED"
_AGAIN = 75


class Sources:
    """The `.py` files below the current folder, and those of the app's top-level module or package."""

    def __init__(self, module: str) -> None:
        spec = importlib.util.find_spec(module.partition(".")[0])
        self._folders = [Path.cwd(), *map(Path, spec and spec.submodule_search_locations or ())]
        self._files = [Path(spec.origin)] if spec and spec.origin else []
        self._first = self._stamps()

    def have_changed(self) -> bool:
        return self._stamps() != self._first

    def wait(self) -> None:
        while not self.have_changed():
            time.sleep(_POLL)

    async def watch(self, on_change: Callable[[], None]) -> None:
        while not await asyncio.to_thread(self.have_changed):
            await asyncio.sleep(_POLL)
        log.info("a file has changed; restarting")
        on_change()

    def _stamps(self) -> dict[Path, tuple[int, int]]:
        stamps = {}
        for path in [*self._files, *(path for folder in self._folders for path in _walk(folder))]:
            try:
                status = path.stat()
            except OSError:
                continue
            stamps[path] = (status.st_mtime_ns, status.st_size)
        return stamps


async def work_until_change(app: App, options: WorkOptions, sources: Sources) -> bool:
    """Lets the jobs finish once a file has changed. Returns False if a signal has asked the worker to end."""
    worker = app._worker(options)
    watching = asyncio.create_task(sources.watch(worker.drain))
    try:
        async with app._lifespan.running(worker.threads_for_hooks()):
            with handle_signals(worker) as signals:
                await worker.run(None)
    finally:
        watching.cancel()
    return not signals


def ensure_restarts(command: list[str]) -> None:
    """Call it before the app is loaded. Without `exec`, the first process stays as the launcher, and never returns."""
    if _CAN_EXEC or os.environ.pop(_LAUNCHED, ""):
        return
    # Ctrl-C reaches the worker too, which finishes its jobs.
    signal.signal(signal.SIGINT, lambda *_: None)
    while (code := subprocess.call(command, env=os.environ | {_LAUNCHED: "1"})) == _AGAIN:
        pass
    sys.exit(code)


def restart(command: list[str]) -> NoReturn:
    sys.stdout.flush()
    sys.stderr.flush()
    if not _CAN_EXEC:
        # Like `exec`, this waits for no thread.
        os._exit(_AGAIN)
    os.execv(command[0], command)


def _walk(top: Path) -> Iterator[Path]:
    for folder, folders, files in os.walk(top):
        if "pyvenv.cfg" in files:
            folders.clear()
        folders[:] = [name for name in folders if name[0] != "." and name not in ("node_modules", "__pycache__")]
        yield from (Path(folder, name) for name in files if name.endswith(".py"))
