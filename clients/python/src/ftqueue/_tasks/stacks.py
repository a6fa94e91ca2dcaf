"""Where a thread is just now, for the log and for the supervisor. It can have moved on by the time of the answer."""

import contextlib
import functools
import os
import platform
import site
import sys
import sysconfig
import threading
import traceback
from types import FrameType

# The number of the system call.
_FUTEX = {"x86_64": "202", "aarch64": "98"}
# A thread in these waits for news or for work, not for its turn at something.
_IDLE = ("threading", "queue", "concurrent", "ftqueue")


def place(thread: threading.Thread | None) -> str:
    """Its innermost frame, and the innermost one that is in no library."""
    if not (places := [f"{it.f_code.co_filename}:{line} in {it.f_code.co_name}" for it, line in _stack(thread)]):
        return ""
    own = next((it for it in places if not it.startswith(_library_folders())), places[0])
    return f" at {own}" if own == places[0] else f" at {places[0]}, called from {own}"


def packages(thread: threading.Thread) -> list[str]:
    """That of each frame, the innermost first."""
    return [str(frame.f_globals.get("__name__")).partition(".")[0] for frame, _ in _stack(thread)]


def waits_for_lock(thread: threading.Thread) -> bool:
    """Only Linux shows that. A wait for the GIL has a timeout, and so does not count."""
    with contextlib.suppress(OSError, ValueError), open(f"/proc/self/task/{thread.native_id}/syscall") as file:
        number, _, _, _, timeout, *_ = file.read().split()
        if number == _FUTEX.get(platform.machine()) and timeout == "0x0":
            return all(it not in _IDLE for it in packages(thread)[:1])
    return False


def _stack(thread: threading.Thread | None) -> list[tuple[FrameType, int]]:
    top = sys._current_frames().get(thread.ident or 0) if thread else None
    return list(traceback.walk_stack(top)) if top else []


@functools.cache
def _library_folders() -> tuple[str, ...]:
    folders = [sysconfig.get_path(name) for name in ("stdlib", "purelib", "platlib")]
    folders += [*site.getsitepackages(), site.getusersitepackages()]
    return (*(os.path.join(folder, "") for folder in folders), "<frozen ")
