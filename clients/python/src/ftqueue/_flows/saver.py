"""The calls to the cluster that one run makes on its lease."""

import contextvars
import math
import threading
import time
from collections.abc import Callable
from typing import Any, TypeVar

from .._logger import log
from .._plain import failure, flows, pb
from .._plain.session import Session
from .._plain.steps import Steps, Wait, run
from ..errors import Denied, Error, Full, LeaseLost
from ..values import Item, Progress, ResultPage, Saved

T = TypeVar("T")
# In seconds.
_PROGRESS_EVERY = 1.0
_PAUSE = 0.5
_TURN = 0.002


class Saver:
    """Sends one save at a time, for the job and for the timer of its progress.

    Attributes:
        version: That of the last save that has succeeded.
        children: The counts of the latest response.
        progress: The latest that this run has reported, saved or not.
    """

    def __init__(self, session: Session, item: Item) -> None:
        self._session, self._item = session, item
        saved = item.saved or Saved(version=0)
        self.version, self.children = saved.version, saved.children
        self.progress = self._saved_progress = saved.progress
        self._sending, self._timing = threading.Lock(), threading.Lock()
        # A try of it can still be executed, so it is repeated before any other.
        self._pending: dict[str, Any] | None = None
        self._timer: threading.Timer | None = None
        self._reported = -math.inf
        self._is_quiet = self._has_warned = False

    def save(self, patience: float, **fields: Any) -> Steps[Full | None]:
        """`Client.save`, with the latest progress. Without fields it only saves what is left to save.

        It waits `patience` seconds for space, but never with children. If those find none, the field `fewer` gives the
        fields for as many as fit. It then returns the refusal. A late try of either request can be the one that
        counts, so the run must end.
        """
        fewer = fields.pop("fewer", None)
        # Threads and asyncio share this lock, so neither can block on it.
        while not self._sending.acquire(blocking=False):
            yield Wait(_TURN)
        try:
            yield from self._persist(self._send_pending, patience)
            self._prepare(fields)
            refusal = None
            while True:
                try:
                    yield from self._persist(self._send_pending, 0 if fields.get("children") else patience)
                    return refusal
                except Full as error:
                    if not fields.get("children"):
                        raise
                    fits = 0 if refusal else int(error.metadata.get("fits", 0))
                    refusal, fields = error, fewer(fits) if fewer and fits else {}
                    if not fields and not self.children.live:
                        # The job will be released, so no save needs the next version.
                        self.quiet()
                        self._pending = None
                        return refusal
                    self._pending = fields | {"progress": self.progress}
        finally:
            self._sending.release()

    def results(self, after: int) -> Steps[ResultPage | Denied]:
        """Returns the refusal at once for a missing permission: a grant can take days, so the job leaves its slot."""

        def listed() -> Steps[ResultPage | Denied]:
            try:
                return (yield from flows.list_results(self._session, self._item, after=after))
            except Denied as error:
                if error.code != "PERMISSION_DENIED":
                    raise
                return error

        return self._persist(listed, 0)

    def archive(self, length: int, of_failure: bool) -> Steps[bytes]:
        data = bytearray()

        def read() -> Steps[bytes]:
            return flows.read_archive(self._session, self._item, len(data), of_failure=of_failure)

        while len(data) < length and (more := (yield from self._persist(read, 0))):
            data += more
        return bytes(data[:length])

    def verdict(self, after: int, join: pb.Join) -> Steps[pb.Verdict | None]:
        return self._persist(lambda: flows.verdict(self._session, self._item, after, join), 0)

    def report(self, progress: Progress) -> None:
        """Never blocks on the cluster."""
        with self._timing:
            if not self._is_quiet:
                self.progress = progress
                self._schedule()

    def quiet(self) -> None:
        """No further save begins in the background."""
        with self._timing:
            self._is_quiet = True
            if self._timer:
                self._timer.cancel()

    def _prepare(self, fields: dict[str, Any]) -> None:
        if not self._pending and (fields or self.progress != self._saved_progress):
            self._pending = fields | {"progress": self.progress}

    def _send_pending(self) -> Steps[None]:
        if request := self._pending:
            self.children = yield from flows.save(self._session, self._item, self.version + 1, **request)
            self.version, self._saved_progress, self._pending = self.version + 1, request["progress"], None

    def _schedule(self) -> None:
        if not self._timer and not self._is_quiet and self.progress != self._saved_progress:
            self._timer = threading.Timer(max(self._reported + _PROGRESS_EVERY - time.monotonic(), 0), self._tick)
            self._timer.daemon = True
            # In an empty context, so that the thread does not count as work of the job.
            contextvars.Context().run(self._timer.start)

    def _tick(self) -> None:
        try:
            with self._sending:
                if not self._is_quiet:
                    self._prepare({})
                    run(self._send_pending())
        except LeaseLost:
            self.quiet()
        except Error as error:
            self._warn(error)
        with self._timing:
            self._timer, self._reported = None, time.monotonic()
            self._schedule()

    def _persist(self, call: Callable[[], Steps[T]], patience: float) -> Steps[T]:
        give_up = math.inf
        while True:
            try:
                return (yield from call())
            except Error as error:
                if isinstance(error, Full):
                    give_up = min(give_up, time.monotonic() + patience)
                can_pass = error.temporary or failure.locks_out(error)
                if not can_pass or time.monotonic() >= give_up:
                    raise
                self._warn(error)
            yield Wait(_PAUSE)

    def _warn(self, error: Error) -> None:
        if not self._has_warned:
            self._has_warned = True
            log.warning("job %d of queue %r cannot save: %s; trying again", self._item.id, self._item.queue, error)
