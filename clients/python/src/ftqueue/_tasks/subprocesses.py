"""The processes that one job has started, with their descendants. Only Linux lets it find and end them."""

import asyncio
import contextlib
import gc
import os
import sys
import weakref
from collections import deque
from typing import Any

from .._plain import family
from .helpers import is_held_by_app

# Descendants inherit this variable, so they are found even if they lose their parent.
_MARK = "_FTQUEUE_JOB"
_MOST = 10_000
# So many of the oldest processes can be helpers. The search blocks the event loop.
_MOST_HELPERS = 8
# asyncio keeps a process until its watcher has reported the end. These are the seconds between looks at that.
_PAUSES = (0.05, 0.25)


class Subprocesses:
    def __init__(self, lease: int) -> None:
        self._mark = f"{os.getpid()}.{lease}"
        # Each with the time of its start, because a later process can get the same id.
        self._known: deque[tuple[int, int | None]] = deque(maxlen=_MOST)
        self._handles = weakref.WeakSet[Any]()
        self._signalled: set[int] = set()
        self._is_on_loop = False

    def marked(self, variables: Any) -> Any:
        """The `env` for a `Popen`. One that the job has built from nothing stays as it is."""
        variables = os.environ if variables is None else variables
        return {**variables, _MARK: self._mark} if family.MARK in dict(variables) else variables

    def add(self, handle: Any) -> None:
        self._known.append((handle.pid, family.start_time(handle.pid)))
        self._handles.add(handle)
        self._is_on_loop |= asyncio._get_running_loop() is not None

    def may_run(self, spared: set[int]) -> bool:
        return sys.platform != "linux" or bool(self._living_except(spared))

    def living(self) -> set[int]:
        known = {pid for pid, began in self._known.copy() if began is not None and family.start_time(pid) == began}
        found = family.descendants(known, f"{_MARK}={self._mark}")
        self._known.extend((pid, family.start_time(pid)) for pid in found - known)
        return found

    def helpers(self) -> set[int]:
        """The living ones that the application holds, so that other jobs can use them."""
        living = self.living()
        handles = sorted((it for it in self._all_handles() if _pid(it) in living), key=_pid)
        return {_pid(it) for it in handles[:_MOST_HELPERS] if is_held_by_app(it)}

    def send_signal(self, number: int, spared: set[int]) -> list[str]:
        """Leaves out `spared` and their descendants. Returns the names of those that get their first signal."""
        living = self._living_except(spared)
        names = [family.name_of(pid) for pid in sorted(living - self._signalled)]
        self._signalled |= living
        family.send_signal(living, number)
        return names

    async def has_ended_a_helper(self) -> bool:
        """Whether the application still refers to a signalled process. A cache keeps one even if a job saw its end."""
        for pause in _PAUSES:
            if self._is_on_loop and self._is_referred_to():
                await asyncio.sleep(pause)
        return self._is_referred_to()

    def _living_except(self, spared: set[int]) -> set[int]:
        return self.living() - (family.descendants(spared) if spared else set())

    def _all_handles(self) -> list[Any]:
        """The job's thread can add one meanwhile."""
        while True:
            with contextlib.suppress(RuntimeError):
                return list(self._handles)

    def _is_referred_to(self) -> bool:
        if self._has_signalled_handle():
            # A cycle of garbage is no reason to replace a process.
            gc.collect()
        return self._has_signalled_handle()

    def _has_signalled_handle(self) -> bool:
        return any(it.pid in self._signalled for it in self._handles)


def _pid(handle: Any) -> int:
    """A closed `multiprocessing.Process` has none."""
    try:
        return int(handle.pid)
    except ValueError:
        return 0
