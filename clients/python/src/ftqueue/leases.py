"""Keeping leases while jobs run."""

import contextlib
import dataclasses
import json
import os
import subprocess
import threading
import time
from collections.abc import Callable, Iterable
from typing import NamedTuple, Self

from ._logger import log
from ._plain.child import start as start_child
from ._plain.convert import seconds
from ._renewer import name_of
from .client import BaseClient
from .values import Item, Seconds


class _Held(NamedTuple):
    job: str
    # The lease's length, when it began, and when renewing ends. Both processes read the same monotonic clock.
    times: tuple[float, float, float | None]


class LeaseKeeper:
    """Renews leases from a child process, so that a job that holds the GIL or blocks the event loop cannot stop it.

    The child ends with this process, and is started again if it dies. Threads can share a keeper. It notices a
    cancelled item within about 2 s, and logs that.

    Args:
        client: Supplies the endpoints and credentials.
        on_lost: Gets each held lease that no longer counts, on a thread of the keeper.
        on_cancelled: Likewise gets those whose items were cancelled. Without it, `on_lost` gets them.
    """

    def __init__(
        self,
        client: BaseClient,
        on_lost: Callable[[int], object] | None = None,
        *,
        on_cancelled: Callable[[int], object] | None = None,
    ) -> None:
        self._settings = client._session.shared.settings
        self._on_lost = on_lost
        self._on_cancelled = on_cancelled or on_lost
        self._lock = threading.Lock()
        self._child: subprocess.Popen[bytes] | None = None
        # By lease.
        self._held: dict[int, _Held] = {}

    def start(self) -> None:
        """Starts the child, and waits until it runs. Raises `RuntimeError` or `OSError` if it cannot."""
        with self._lock:
            if not self._child:
                self._spawn()

    def hold(self, items: Iterable[Item], *, limit: Seconds | None = None) -> None:
        """Renews the leases of items that were just received, until `drop`, or for at most `limit` from now."""
        now = time.monotonic()
        until = None if limit is None else now + seconds(limit)
        with self._lock:
            if not self._child:
                raise RuntimeError("the lease keeper is not started")
            held = {}
            for item in items:
                # A lease that is held again keeps the time of its next renewal.
                known = self._held.get(item.lease)
                length, began = known.times[:2] if known else (max(item.time_left, 1), now)
                held[item.lease] = _Held(name_of(item), (length, began, until))
            self._held |= held
            self._write_held(held)

    def drop(self, leases: Iterable[Item | int]) -> None:
        """Stops renewing these leases."""
        numbers = [lease.lease if isinstance(lease, Item) else lease for lease in leases]
        with self._lock:
            if dropped := [number for number in numbers if self._held.pop(number, None)]:
                self._write({"drop": dropped})

    def close(self) -> None:
        """Ends the child. Leases that are still held end by themselves."""
        with self._lock:
            child, self._child = self._child, None
            self._held.clear()
        if child:
            child.kill()
            child.wait()

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _spawn(self) -> None:
        child = start_child("ftqueue._renewer", stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert child.stdout
        before, self._child = self._child, child
        # The token goes through the pipe, because anyone may list a process's arguments.
        self._write({"settings": dataclasses.asdict(self._settings), "parent": os.getpid()})
        self._write_held(self._held.copy())
        # Start-up code of the installation may print before the ready message. On Windows, lines end with CR LF.
        if not any(line.rstrip().endswith(b'{"ready": true}') for line in child.stdout):
            self._child = before
            child.communicate()
            raise RuntimeError(f"the process that renews leases ended at its start, with code {child.returncode}")
        threading.Thread(target=self._listen, args=(child,), name="ftqueue-leases", daemon=True).start()

    def _write_held(self, held: dict[int, _Held]) -> None:
        self._write({"hold": list(held.items())})

    def _write(self, message: object) -> None:
        if self._child and self._child.stdin:
            # If the child has died, its replacement gets all held leases.
            with contextlib.suppress(OSError, ValueError):
                self._child.stdin.write(json.dumps(message).encode() + b"\n")
                self._child.stdin.flush()

    def _listen(self, child: subprocess.Popen[bytes]) -> None:
        assert child.stdin and child.stdout
        with child.stdout:
            for line in child.stdout:
                message = json.loads(line)
                if "warning" in message:
                    log.warning("%s", message["warning"])
                for lease in message.get("lost", ()):
                    # Without the lock: its holder may wait for the child, which may wait for this thread.
                    if self._held.pop(lease, None) and self._on_lost:
                        self._on_lost(lease)
                for lease in message.get("cancelled", ()):
                    if held := self._held.pop(lease, None):
                        log.warning("%s was cancelled", held.job)
                        if self._on_cancelled:
                            self._on_cancelled(lease)
        with self._lock, contextlib.suppress(OSError):
            child.stdin.close()
        child.wait()
        while self._restart(child):
            time.sleep(1)

    def _restart(self, dead: subprocess.Popen[bytes]) -> bool:
        """Replaces a dead child. Returns whether the caller must try again."""
        with self._lock:
            if self._child is not dead:
                return False
            log.warning("the process that renews leases ended with code %s; starting another", dead.returncode)
            try:
                self._spawn()
            except (OSError, RuntimeError) as error:
                log.error("leases are not renewed: %s", error)
                return True
            return False
