"""Moves rows to the cluster. Queues and topics take turns, with one batch each."""

import contextlib
import dataclasses
import math
import threading
import time
from collections.abc import Callable
from typing import TypedDict

from google.protobuf.message import DecodeError

from .._logger import log
from .._plain import convert, pb
from .._plain.steps import run
from ..client import Client
from ..errors import Error, Unavailable
from ..values import Seconds
from . import control
from .health import serve_in_thread
from .table import Kept, Locked, QueryFailed, Row, Table
from .watchdog import Watchdog

# In seconds. Each refusal takes the place of an answer that the replicas remember, so they must not come too often.
_FIRST_PAUSE, _LONGEST_PAUSE = 0.1, 5.0
_WARN_EVERY = 60
_CHECK_EVERY = 5
_RESTRICTED = "row-level security can hide rows: give the relay's role a policy USING (true), and no restrictive one"
_DEAD = "the outbox's rows %s for %r are dead: %s"
QUERY_TIMEOUT = 15


class RelayOptions(TypedDict, total=False):
    """The options of an outbox's relay."""

    poll: Seconds
    """How long an idle relay waits before it reads the table again; 0.2 s by default."""
    until_empty: bool
    """Return once no row can be sent. If rows are left because a call has failed, its error is raised then."""
    stop: threading.Event
    """Ends the relay after its present batch."""
    query_timeout: Seconds
    """How long it waits for PostgreSQL before it drops the connection and tries again; 15 s by default, at most 3,600."""
    health: str | None
    """`HOST:PORT` at which it answers `/livez` and `/readyz` over HTTP. By default it does not listen."""


@dataclasses.dataclass
class _Pace:
    """How a relay treats one queue or topic. Nothing here is needed after a crash."""

    limit: int = convert.MAX_ITEMS
    pause: float = 0
    resume: float = -math.inf
    warned: float = -math.inf
    error: Error | QueryFailed | None = None


class Relay:
    def __init__(self, client: Client, table: Callable[[Watchdog], Table], options: RelayOptions) -> None:
        if unknown := options.keys() - RelayOptions.__annotations__.keys():
            raise TypeError(f"a relay has no option {min(unknown)!r}")
        self._poll = convert.seconds(options.get("poll", 0.2))
        if not 0 < self._poll <= 10:
            raise ValueError("poll must be positive, and at most 10 s")
        timeout = convert.seconds(options.get("query_timeout", QUERY_TIMEOUT))
        if not 0 < timeout <= 3600:
            raise ValueError("query_timeout must be positive, and at most 3,600 s")
        self._client = client
        self._until_empty = options.get("until_empty", False)
        self._stop = options.get("stop") or threading.Event()
        self._watchdog = Watchdog(timeout, self._stop)
        self._table = table(self._watchdog)
        self._health = options.get("health")
        self._paces: dict[str, _Pace] = {}
        self._database_problem = "it is starting"
        self._cluster_problem = ""
        self._is_restricted = False
        self._checked = -math.inf

    def run(self) -> None:
        checks = {"/livez": self._watchdog.why_not_live, "/readyz": self._why_not_ready}
        with serve_in_thread(self._health, checks) if self._health else contextlib.nullcontext():
            self._work()

    def _why_not_ready(self) -> str:
        if self._stop.is_set():
            return "it is stopping"
        if self._is_restricted:
            return _RESTRICTED
        return self._database_problem or self._cluster_problem

    def _work(self) -> None:
        warned, reason = -math.inf, ""
        while not self._stop.is_set():
            try:
                is_busy = self._round()
                if warned > -math.inf:
                    log.info("the database works again")
                self._database_problem, warned = "", -math.inf
                if is_busy:
                    continue
            except QueryFailed as error:
                if self._until_empty:
                    raise
                # Further lines can have the query's parameters, which differ at each try.
                last, reason = reason, str(error).partition("\n")[0]
                self._database_problem = reason
                if time.monotonic() > warned + _WARN_EVERY or reason != last:
                    warned = time.monotonic()
                    log.warning("%s; trying again", error)
            if self._until_empty:
                if errors := [pace.error for pace in self._paces.values() if pace.error]:
                    raise errors[0]
                return
            # Not `Event.wait`: a signal handler that sets the event could find its lock taken by this thread.
            time.sleep(self._poll)

    def _check_policies(self) -> None:
        """It goes on whatever it finds, because a policy can allow all rows in other words."""
        if time.monotonic() > self._checked + _CHECK_EVERY:
            was_restricted, self._is_restricted = self._is_restricted, self._table.is_restricted()
            self._checked = time.monotonic()
            if self._is_restricted and not was_restricted:
                log.warning(_RESTRICTED)

    def _round(self) -> bool:
        """Returns whether the next round can begin at once."""
        self._check_policies()
        self._paces = {target: self._paces.get(target) or _Pace() for target in self._table.targets()}
        # Without rows, it makes no call that would show the cluster's return.
        if not self._paces:
            self._cluster_problem = ""
        is_busy = False
        for target, pace in self._paces.items():
            if self._stop.is_set() or time.monotonic() < pace.resume:
                continue
            try:
                if rows := self._table.next_batch(target, pace.limit):
                    pace.error = None
                    self._send(rows, pace)
                    is_busy |= not pace.error
            except Locked as error:
                pace.pause = _LONGEST_PAUSE
                _hold_back(target, pace, error)
        return is_busy

    def _send(self, rows: list[Row], pace: _Pace) -> None:
        """The jobs go first, and then the signals take a step.

        That ends at the first row that must wait for such a step: a job with the key of an earlier signal, or a row
        that is at another step than the first. All relays find the same end.
        """
        first, has_ids = rows[0], bool((control.decode(rows[0]) or {}).get("ids"))
        items: list[pb.NewItem] = []
        controls: list[tuple[Row, control.Fields]] = []
        kept: list[Kept] = []
        for row in rows:
            fields = control.decode(row)
            try:
                item = pb.NewItem() if fields else pb.NewItem.FromString(bytes(row.item))
            except (DecodeError, TypeError, ValueError):
                self._set_dead([row], "the column item cannot be decoded")
                return
            is_at_step = bool(fields and fields.get("ids")) == has_ids
            if kept or not is_at_step or any(item.key == earlier["key"] for _, earlier in controls):
                kept.append(Kept(row.id, row.refusals))
            elif fields:
                controls.append((row, fields))
            else:
                items.append(item)
        own = None if controls else first.request_id
        kind, _, name = first.target.partition(":")
        batch = pb.Batch(topic=name, items=items) if kind == "topic" else pb.Batch(queue=name, items=items)
        # Rows with the same request_id go through the same names, and so reach the one that was stored.
        request_id = f"outbox/{own}/{first.refusals}" if own else f"outbox/{first.batch}"
        try:
            if items:
                run(self._client._session.call_once("Commit", pb.CommitRequest(pushes=[batch]), request_id))
        except Error as error:
            self._failed(rows, pace, error)
            return
        if own and first.refusals:
            # The cluster can have forgotten the refusals, and would then store a twin under an earlier name.
            self._table.share_refusals(first)
        stepped, failure = run(control.send(self._client._session, controls))
        self._finish(rows, kept + stepped, pace, failure)

    def _finish(self, rows: list[Row], kept: list[Kept], pace: _Pace, failure: Error | None) -> None:
        self._cluster_problem = _problem_of_all(failure) if failure else ""
        self._table.delete(rows[0].batch, kept)
        for row in kept:
            if row.dead:
                log.error(_DEAD, [row.id], rows[0].target, row.error)
        if not failure or sum(not row.dead for row in kept) < len(rows):
            pace.limit, pace.pause = min(2 * pace.limit, convert.MAX_ITEMS), 0
        if failure:
            _hold_back(rows[0].target, pace, failure)

    def _failed(self, rows: list[Row], pace: _Pace, error: Error) -> None:
        self._cluster_problem = _problem_of_all(error)
        first, is_invalid = rows[0], control.is_invalid(error)
        if error.reason == "REQUEST_REUSED" or (is_invalid and len(rows) == 1):
            self._set_dead(rows, str(error))
            return
        if is_invalid or error.outcome == "executed":
            # This name would get the same answer for ever. Fewer rows may fit, or leave the bad row out.
            self._table.dissolve(first.batch, str(error))
            pace.limit = 1
            if len(rows) > 1 or (first.request_id and "duplicate" in error.metadata):
                return
        else:
            # The name must stay, even if this call was not executed: that of a relay that died may have been.
            self._table.note(first.batch, str(error))
        _hold_back(first.target, pace, error)

    def _set_dead(self, rows: list[Row], why: str) -> None:
        self._table.set_dead(rows, why)
        log.error(_DEAD, [row.id for row in rows], rows[0].target, why)


def _problem_of_all(error: Error) -> str:
    """A full or forbidden queue holds up only its own rows."""
    return str(error) if isinstance(error, Unavailable) or error.code == "UNAUTHENTICATED" else ""


def _hold_back(target: str, pace: _Pace, error: Error | QueryFailed) -> None:
    pace.error = error
    pace.pause = min(max(2 * pace.pause, _FIRST_PAUSE), _LONGEST_PAUSE)
    pace.resume = time.monotonic() + pace.pause
    if time.monotonic() > pace.warned + _WARN_EVERY:
        pace.warned = time.monotonic()
        log.warning("the rows for %r stay in the outbox: %s", target, error)
