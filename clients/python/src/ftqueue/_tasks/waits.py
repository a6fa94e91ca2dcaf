"""What the threads of this process wait for. Only Linux shows that, but then also inside a driver that is written in C."""

import contextlib
import os
import platform
import re
import stat
import struct
import sys
from typing import NamedTuple

# The numbers of the system calls, by what their arguments say.
_CALLS = {
    "x86_64": {
        "one": (0, 1, 19, 20, 42, 44, 45, 46, 47),
        "poll": (7, 271),
        "select": (23, 270),
        "epoll": (232, 281, 441),
        "futex": (202,),
    },
    "aarch64": {
        "one": (63, 64, 65, 66, 203, 206, 207, 211, 212),
        "poll": (73,),
        "select": (72,),
        "epoll": (22, 441),
        "futex": (98,),
    },
}
_POLLED = struct.Struct("ihh")
# A thread in these waits for news or for work, not for its turn at something.
_IDLE = ("threading", "queue", "concurrent", "ftqueue")


class _Call(NamedTuple):
    kind: str = ""
    arguments: tuple[int, ...] = ()


def threads() -> set[int]:
    """The system's ids, also of threads that Python does not know."""
    with contextlib.suppress(OSError):
        return set(map(int, os.listdir("/proc/self/task")))
    return set()


def files_of(thread: int) -> set[int]:
    """The descriptors for which the thread waits just now."""
    with contextlib.suppress(OSError, ValueError, OverflowError, struct.error):
        match _call_of(thread):
            case ("one", (file, *_)):
                return {file}
            case ("poll", (address, count, *_)):
                return {file for file, _, _ in _POLLED.iter_unpack(_memory(address, count * _POLLED.size)) if file >= 0}
            case ("select", (count, reads, writes, *_)):
                masks = [int.from_bytes(_memory(it, (count + 7) // 8), "little") for it in (reads, writes) if it]
                return {file for file in range(count) if any(mask >> file & 1 for mask in masks)}
            case ("epoll", (file, *_)):
                return {int(it) for it in re.findall(r"^tfd:\s*(\d+)", _text(f"fdinfo/{file}"), re.MULTILINE)}
    return set()


def waits_for_lock(thread: int, package: str) -> bool:
    """`package` is that of its innermost frame. A wait for the GIL has a timeout, and so does not count."""
    kind, arguments = _call_of(thread)
    return kind == "futex" and not arguments[3] and package not in _IDLE


def socket_at(file: int) -> int | None:
    """Its inode, which no later socket with the same descriptor has."""
    with contextlib.suppress(OSError, OverflowError):
        if stat.S_ISSOCK((status := os.fstat(file)).st_mode):
            return status.st_ino
    return None


def _call_of(thread: int) -> _Call:
    number, *arguments = _text(f"task/{thread}/syscall").split() or [""]
    if number.isdecimal() and sys.maxsize > 1 << 32:
        for kind, numbers in _CALLS.get(platform.machine(), {}).items():
            if int(number) in numbers:
                return _Call(kind, tuple(int(it, 16) for it in arguments))
    return _Call()


def _memory(address: int, size: int) -> bytes:
    """The call may have returned, and freed this. Unlike a pointer, the file then raises."""
    with open("/proc/self/mem", "rb", buffering=0) as memory:
        return os.pread(memory.fileno(), size, address)


def _text(name: str) -> str:
    with contextlib.suppress(OSError), open(f"/proc/self/{name}", encoding="ascii") as file:
        return file.read()
    return ""
