"""The child process of a `LeaseKeeper`. Both speak JSON, one message a line."""

import json
import math
import os
import sys
import threading
import time
from dataclasses import dataclass
from pathlib import Path

from ._cancellations import Cancellations
from .client import Client
from .errors import Error

# Seconds between two checks of the leases. The shortest lease is renewed after a third of a second.
_STEP = 0.1
_WARN_EVERY = 10
_telling = threading.Lock()


@dataclass
class _Lease:
    length: float
    began: float
    until: float | None
    received: float


def main() -> None:
    start = json.loads(sys.stdin.readline())
    client = Client(**start["settings"])
    held: dict[int, _Lease] = {}
    threading.Thread(target=_read, args=(held,), daemon=True).start()
    _tell(ready=True)

    def cancelled(numbers: list[int]) -> None:
        for number in numbers:
            held.pop(number, None)
        _tell(cancelled=numbers)

    def received() -> dict[int, float]:
        return {number: lease.received for number, lease in held.copy().items()}

    cancellations = Cancellations(client, received, cancelled, lambda numbers: _tell(lost=numbers))

    warned = -math.inf
    # A process that the parent has forked can keep the pipe open after the parent's death.
    while os.name != "posix" or os.getppid() == start["parent"]:
        time.sleep(_STEP)
        try:
            cancellations.explain(_renew(client, held, start["parent"]))
        except Error as error:
            if time.monotonic() > warned + _WARN_EVERY:
                warned = time.monotonic()
                _tell(warning=f"leases are not renewed, so other workers may get the items: {error}")
    os._exit(0)


def _renew(client: Client, held: dict[int, _Lease], parent: int) -> list[int]:
    """Renews the leases that are due. Returns those that no longer count."""
    now = time.monotonic()
    due = {
        number: lease
        for number, lease in held.copy().items()
        if now >= lease.began + lease.length / 3 and now < (lease.until or math.inf)
    }
    if not due or is_stopped(parent):
        return []
    # Short leases cannot wait until a ping has found a paused replica.
    timeout = min(max(min(lease.length for lease in due.values()) / 2, 1), 10)
    lost = client.with_timeout(timeout).renew(due)
    for lease in due.values():
        lease.began = now
    for number in lost:
        held.pop(number, None)
    return lost


def is_stopped(process: int) -> bool:
    """Whether a signal has stopped the worker. Its items should then go to others. Works only on Linux."""
    try:
        return Path(f"/proc/{process}/stat").read_bytes().rpartition(b") ")[2].startswith(b"T")
    except OSError:
        return False


def _read(held: dict[int, _Lease]) -> None:
    try:
        for line in sys.stdin:
            message = json.loads(line)
            for number, (length, began, until) in message.get("hold", ()):
                held[number] = _Lease(length, began, until, received=began)
            for number in message.get("drop", ()):
                held.pop(number, None)
    finally:
        os._exit(0)


def _tell(**message: object) -> None:
    with _telling:
        print(json.dumps(message), flush=True)
