"""Adds the tracebacks of failed attempts to the job history. It is best effort, and no job waits for it."""

import asyncio
import contextlib
import contextvars
import dataclasses
import hashlib
import math
import time
import traceback

from .._plain import pb
from .._plain.session import Session
from .._plain.steps import run_async
from ..errors import Denied, Error

_LONGEST_TEXT = 16_000
_CUT = b"\n...\n"
# The bounds of a request, and of all that waits.
_MOST_ENTRIES, _MOST_BYTES, _MOST_LEASES = 100, 64 << 10, 1000
_WAITING_BYTES, _WAITING_LEASES = 256 << 10, 10_000
_MOST_DIGESTS = 10_000
# In seconds: between two calls for a queue, and the flush of a worker that ends.
_PAUSE = _FLUSH = 1.0
# The cluster knows a text for 10 minutes. A digest can wait for a part of that.
_KNOWN = 540.0
# Each refusal makes the client try another replica, so a cluster that refuses the call is left alone for long.
_AFTER_REFUSAL = 600.0


def text_of(error: BaseException) -> str:
    """With its causes, and without the worker's own first frames. A long one is cut in the middle."""
    first = error.__traceback__
    while first and first.tb_next and str(first.tb_frame.f_globals.get("__name__")).startswith("ftqueue."):
        first = first.tb_next
    try:
        data = "".join(traceback.format_exception(type(error), error, first)).encode(errors="backslashreplace")
    except Exception:  # noqa: BLE001 - any attribute of an exception can raise
        return ""
    if len(data) > _LONGEST_TEXT:
        half = (_LONGEST_TEXT - len(_CUT)) // 2
        data = data[:half] + _CUT + data[-half:]
    return data.decode(errors="ignore")


@dataclasses.dataclass
class _Entry:
    """`text` is empty if the cluster has it already."""

    text: bytes
    leases: list[int] = dataclasses.field(default_factory=list)


class Tracebacks:
    """Those of one worker. It has one call in flight."""

    def __init__(self, session: Session) -> None:
        self._session = session
        # By queue and digest.
        self._waiting: dict[str, dict[bytes, _Entry]] = {}
        self._bytes = self._leases = 0
        # Until when the cluster knows each text, the oldest first.
        self._known: dict[tuple[str, bytes], float] = {}
        # By queue: when its next call can begin, and until when its tracebacks are dropped.
        self._next: dict[str, float] = {}
        self._refused: dict[str, float] = {}
        self._sending: asyncio.Task[None] | None = None
        self._is_flushing = False
        self._changed = asyncio.Event()

    def add(self, queue: str, lease: int, text: str) -> None:
        """Drops what finds no room."""
        if self._leases >= _WAITING_LEASES or time.monotonic() < self._refused.get(queue, -math.inf):
            return
        digest = hashlib.sha256(data := text.encode()).digest()[:8]
        if not (entry := self._waiting.get(queue, {}).get(digest)):
            entry = _Entry(b"" if self._is_known(queue, digest) else data)
            if self._bytes + len(entry.text) > _WAITING_BYTES:
                return
            self._waiting.setdefault(queue, {})[digest] = entry
            self._bytes += len(entry.text)
        entry.leases.append(lease)
        self._leases += 1
        self._changed.set()
        if not self._sending or self._sending.done():
            self._sending = asyncio.create_task(self._send_all(), context=contextvars.Context())

    async def close(self) -> None:
        self._is_flushing = True
        self._changed.set()
        if self._sending:
            try:
                await asyncio.wait([self._sending], timeout=_FLUSH)
            finally:
                self._sending.cancel()

    def _is_known(self, queue: str, digest: bytes) -> bool:
        return time.monotonic() < self._known.get((queue, digest), -math.inf)

    async def _send_all(self) -> None:
        while self._waiting:
            queue = min(self._waiting, key=lambda name: self._next.get(name, -math.inf))
            if self._is_flushing or (pause := self._next.get(queue, -math.inf) - time.monotonic()) <= 0:
                self._next[queue] = time.monotonic() + _PAUSE
                await self._send(queue, self._take(queue))
            else:
                self._changed.clear()
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(pause):
                        await self._changed.wait()

    def _take(self, queue: str) -> dict[bytes, _Entry]:
        """As much as one request can have."""
        waiting, taken = self._waiting[queue], dict[bytes, _Entry]()
        room, leases = _MOST_BYTES, _MOST_LEASES
        for digest, entry in list(waiting.items()):
            text = b"" if self._is_known(queue, digest) else entry.text
            if len(taken) == _MOST_ENTRIES or not leases or len(text) > room:
                break
            taken[digest], entry.leases = _Entry(text, entry.leases[:leases]), entry.leases[leases:]
            room, leases = room - len(text), leases - len(taken[digest].leases)
            if not entry.leases:
                self._bytes -= len(waiting.pop(digest).text)
        self._leases -= _MOST_LEASES - leases
        if not waiting:
            del self._waiting[queue]
        return taken

    async def _send(self, queue: str, taken: dict[bytes, _Entry]) -> None:
        request, began, is_stored = pb.AddTracebacksRequest(queue=queue), time.monotonic(), False
        for digest, entry in taken.items():
            request.tracebacks.add(leases=entry.leases, text=entry.text.decode(), digest=b"" if entry.text else digest)
        try:
            is_stored = bool((await run_async(self._session.call("AddTracebacks", request))).sequence)
        except Error as error:
            if isinstance(error, Denied):
                self._refused[queue] = time.monotonic() + _AFTER_REFUSAL
        for digest, entry in taken.items():
            if entry.text or not is_stored:
                self._known.pop((queue, digest), None)
            if entry.text and is_stored:
                self._known[queue, digest] = began + _KNOWN
        while len(self._known) > _MOST_DIGESTS:
            del self._known[next(iter(self._known))]
