"""Where a thread is just now, for the log and for the supervisor. It can have moved on by the time of the answer."""

import contextlib
import platform
import sys
import threading
import traceback
from types import FrameType

from .causes import is_own, package

# The number of the system call.
_FUTEX = {"x86_64": "202", "aarch64": "98"}
# A thread in these waits for news or for work, not for its turn at something.
_IDLE = ("threading", "queue", "concurrent", "ftqueue")


def place(thread: threading.Thread | None) -> str:
    """Its innermost frame, and the innermost one that is in no library."""
    if not (stack := _stack(thread)):
        return ""
    top, own = stack[0], next((it for it in stack if is_own(it[0])), stack[0])
    return f" at {_line(*own)}" if own is top else f" at {_line(*top)}, called from {_line(*own)}"


def _line(frame: FrameType, line: int) -> str:
    return f"{frame.f_code.co_filename}:{line} in {frame.f_code.co_name}"


def packages(thread: threading.Thread) -> list[str]:
    """That of each frame, the innermost first."""
    return [package(frame) for frame, _ in _stack(thread)]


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
