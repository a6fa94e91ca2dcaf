"""Finds and kills a process that leads a session, with all its descendants.

As a program, this is the supervisor's sentinel. It imports only the standard library, so that it stays small.
"""

import contextlib
import os
import signal
import sys
import time
from collections.abc import Iterable

# Descendants inherit this variable, also those that leave the session and lose their parent.
MARK = "_FTQUEUE_FAMILY"
# Seconds to wait for killed processes. One that hangs in the kernel runs no more code of its own.
_WAIT = 2.0


def mark_of(leader: int, supervisor: int) -> str:
    return f"{supervisor}.{leader}"


def kill(leader: int, supervisor: int) -> None:
    """Returns when they have ended. Without Linux's /proc, it reaches only the leader's process group."""
    found: set[int] = set()
    deadline = time.monotonic() + _WAIT
    # Stopped processes neither fork nor make orphans while the search goes on.
    while (new := _members(_living(), leader, mark_of(leader, supervisor)) - found) and time.monotonic() < deadline:
        found |= new
        send_signal(new, signal.SIGSTOP)
    found |= new
    send_signal([-leader, *found], signal.SIGKILL)
    deadline = time.monotonic() + _WAIT
    while any(map(_status, found)) and time.monotonic() < deadline:
        time.sleep(0.005)


class Known:
    """These processes and their descendants, each with the time of its start. A later process can get the same id."""

    def __init__(self, pids: set[int]) -> None:
        self._began = {pid: _start_time(pid) for pid in descendants(pids)}

    def living(self) -> set[int]:
        """With the descendants that they have got since."""
        return descendants({pid for pid, began in self._began.items() if _start_time(pid) == began})


def descendants(pids: set[int]) -> set[int]:
    """Those that live: these processes, and their descendants."""
    living = _living() if pids else {}
    return _with_descendants(living, pids & living.keys())


def lives(pid: int) -> bool:
    """True if the system does not show that."""
    return sys.platform != "linux" or bool(_status(pid))


def is_stopped(pid: int) -> bool:
    """Whether a signal has stopped it. Only Linux shows that."""
    return _stat(pid)[:1] == [b"T"]


def _start_time(pid: int) -> int | None:
    """In ticks since the boot. None if there is no such process."""
    return int(fields[19]) if (fields := _stat(pid)) else None


def name_of(pid: int) -> str:
    """Without its arguments, which can have secrets."""
    return f"process {pid} ({_read(pid, 'comm').decode(errors='replace').strip()!r})"


def computes(pid: int, thread: int) -> bool:
    """Whether the thread runs or waits for a core just now. Unlike its processor time, that holds on a busy machine."""
    return _stat(pid, f"task/{thread}/stat")[:1] == [b"R"]


def send_signal(pids: Iterable[int], number: int) -> None:
    for pid in pids:
        with contextlib.suppress(OSError):
            os.kill(pid, number)


def _members(living: dict[int, tuple[int, int]], leader: int, mark: str) -> set[int]:
    entry = f"{MARK}={mark}\0".encode()
    known = {pid for pid, (_, session) in living.items() if session == leader or entry in _read(pid, "environ")}
    return _with_descendants(living, known)


def _with_descendants(living: dict[int, tuple[int, int]], found: set[int]) -> set[int]:
    while more := {pid for pid, (parent, _) in living.items() if parent in found} - found:
        found = found | more
    return found


def _living() -> dict[int, tuple[int, int]]:
    names = os.listdir("/proc") if os.path.isdir("/proc") else []
    return {int(name): status for name in names if name.isdecimal() and (status := _status(int(name)))}


def _status(pid: int) -> tuple[int, int] | None:
    """Its parent and its session, unless it has ended."""
    fields = _stat(pid)
    return (int(fields[1]), int(fields[3])) if fields and fields[0] not in b"ZX" else None


def _stat(pid: int, name: str = "stat") -> list[bytes]:
    return _read(pid, name).rpartition(b") ")[2].split()


def _read(pid: int, name: str) -> bytes:
    with contextlib.suppress(OSError), open(f"/proc/{pid}/{name}", "rb") as file:
        return file.read()
    return b""


def _stand_guard() -> None:
    """Each line of the input lists the supervisor's children. The input ends when the supervisor does, however."""
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP, signal.SIGQUIT):
        signal.signal(number, signal.SIG_IGN)
    # It leaves the supervisor's tree, so that it outlasts a kill of that process with its children.
    if os.fork():
        return
    leaders: list[str] = []
    for line in sys.stdin:
        leaders = line.split()
    for leader in leaders:
        kill(int(leader), int(sys.argv[1]))


if __name__ == "__main__":
    _stand_guard()
