"""Starts and ends a supervisor's children, and sees to it that none outlives it."""

import asyncio
import contextlib
import inspect
import math
import os
import subprocess
import sys
import time
from collections.abc import Callable

from .._logger import log
from .._plain import family
from .attempt import ending
from .process import Process

# The longest pause after a start that failed, in seconds.
_LONGEST_PAUSE = 30
# After so many failed starts in a row without any child, the worker leaves the rest to its orchestrator.
_TRIES = 3
# A start hangs if it takes so many seconds more than three times the first one.
_SLOW_START = 60


class Children:
    """Each runs `command`. `changed` is called whenever one has said something, or has ended.

    Attributes:
        all: Those that have not ended.
        failures: How many starts in a row have failed.
        gave_up: Gets the last exit code if no child can start.
    """

    def __init__(self, command: list[str], changed: Callable[[], None]) -> None:
        self._command, self._changed = command, changed
        self.all: list[Process] = []
        self.failures = 0
        self.gave_up = asyncio.Future[int]()
        self._starting: set[Process] = set()
        # A mistake in the application shows at the first start.
        self._tries_left = 1
        self._next_start = 0.0
        self._longest_start = math.inf
        self._event = asyncio.Event()
        # The source travels as a variable, because the package can be in an archive.
        sentinel = [sys.executable, "-I", "-S", "-c", "import os; exec(os.environ['SENTINEL'])", str(os.getpid())]
        variables = os.environ | {"SENTINEL": inspect.getsource(family)}
        self._sentinel = subprocess.Popen(
            sentinel, env=variables, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, bufsize=0, start_new_session=True
        )
        self._sentinel.wait()

    def is_starting(self) -> bool:
        return bool(self._starting)

    def start(self) -> None:
        """Starts one, unless a start has just failed."""
        if time.monotonic() < self._next_start or self.gave_up.done():
            return
        try:
            child = Process(self._command, self._note)
        except OSError as error:
            self._failed(1, str(error))
            return
        self.all.append(child)
        self._starting.add(child)
        self._tell_sentinel()

    async def until(self, condition: Callable[[], object]) -> None:
        """Checks after each change, and several times a second."""
        while not condition():
            self._event.clear()
            await self._event.wait()

    def watch(self) -> None:
        for child in self.all.copy():
            child.watch()
            if not child.ready and not child.is_ending and time.monotonic() > child.started + self._longest_start:
                log.warning("killing process %d: it hangs while it loads the application", child.pid)
                child.kill(dump=True)
        self._reap_orphans()
        self._note()

    def kill(self) -> None:
        for child in self.all:
            child.kill()

    async def end(self) -> None:
        self._next_start = math.inf
        self._starting.clear()
        for child in self.all:
            (child.kill if child.attempts else child.exit)()
        await self.until(lambda: not self.all)

    def _reap_orphans(self) -> None:
        """As process 1 of a container, the supervisor inherits what jobs leave behind. Each child has its own waiter."""
        if sys.platform == "linux":
            with contextlib.suppress(ChildProcessError):
                while ended := os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOHANG | os.WNOWAIT):
                    if any(child.pid == ended.si_pid for child in self.all):
                        return
                    os.waitpid(ended.si_pid, 0)

    def _note(self) -> None:
        for child in self.all.copy():
            if child.code is not None:
                self.all.remove(child)
                self._tell_sentinel()
            if child in self._starting and (child.ready or child.code is not None):
                self._starting.remove(child)
                if child.ready:
                    self.failures, self._tries_left = 0, _TRIES
                    if self._longest_start == math.inf:
                        self._longest_start = _SLOW_START + 3 * (time.monotonic() - child.started)
                else:
                    self._failed(child.code or 0, f"it {ending(child.code or 0)}")
        self._changed()
        self._event.set()

    def _failed(self, code: int, why: str) -> None:
        log.error("a process cannot load the application: %s", why)
        self._next_start = time.monotonic() + min(1 << min(self.failures, 8), _LONGEST_PAUSE)
        self.failures += 1
        self._tries_left -= not self.all
        if not self._tries_left and not self.gave_up.done():
            self.gave_up.set_result(code if code >= 0 else 1)

    def _tell_sentinel(self) -> None:
        assert self._sentinel.stdin
        with contextlib.suppress(OSError):
            self._sentinel.stdin.write(" ".join(str(child.pid) for child in self.all).encode() + b"\n")
