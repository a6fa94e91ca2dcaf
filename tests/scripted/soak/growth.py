"""Measures what processes and folders hold, and judges whether that levels off."""

import contextlib
import os
from collections.abc import Sequence
from pathlib import Path

# How much each figure can rise after the warm-up. Allocators, pools and files that are deleted in turns need some play.
PLAY = {"memory KiB": 4096, "threads": 3, "descriptors": 4, "files": 8, "disk KiB": 2048, "state KiB": 256, "queues": 8}


def family(pid: int) -> list[int]:
    """A process and its descendants."""
    children: list[str] = []
    for thread in Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            children += (thread / "children").read_text().split()
    found = [pid]
    for child in children:
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            found += family(int(child))
    return found


def of_process(pid: int) -> dict[str, int]:
    """With its descendants. Memory leaves out mapped files, whose pages the system takes and returns as it likes."""
    figures = {"memory KiB": 0, "threads": 0, "descriptors": 0}
    for member in family(pid):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            status = {
                words[0]: words[1]
                for words in map(str.split, Path(f"/proc/{member}/status").read_text().splitlines())
                if words[1:]
            }
            figures["memory KiB"] += sum(int(status.get(kind, 0)) for kind in ("RssAnon:", "RssShmem:", "VmSwap:"))
            figures["threads"] += int(status["Threads:"])
            figures["descriptors"] += len(os.listdir(f"/proc/{member}/fd"))
    return figures


def open_connections(port: int) -> int:
    """Those that were accepted at this port, and that neither side has closed."""
    rows = map(str.split, Path("/proc/net/tcp").read_text().splitlines()[1:])
    return sum(row[1].endswith(f":{port:04X}") and row[3] == "01" and row[9] != "0" for row in rows)


def of_folder(folder: Path) -> dict[str, int]:
    sizes = []
    for parent, folders, files in os.walk(folder):
        for name in folders + files:
            with contextlib.suppress(FileNotFoundError):
                sizes.append(os.lstat(os.path.join(parent, name)).st_size)
    return {"files": len(sizes), "disk KiB": sum(sizes) // 1024}


def levels(samples: Sequence[int]) -> list[int]:
    """A level for each quarter of the run. It is the lower quartile, so that faults and uncollected garbage do not count."""
    quarters = (sorted(samples[len(samples) * n // 4 : len(samples) * (n + 1) // 4]) for n in range(4))
    return [quarter[len(quarter) // 4] for quarter in quarters]


def grows(samples: Sequence[int], play: int) -> bool:
    """The first quarter is the warm-up. A leak rises in both later steps. One step is a pool or a heap that has found its size."""
    _, early, middle, late = levels(samples)
    return late - early > play and min(middle - early, late - middle) > play / 4
