"""Rows that hold a signal or a cancel. docs/reference/outbox.md has their format.

Such a row takes two steps, each in a batch. The first finds the jobs with its key, and writes their ids to the row. The
second acts on those ids. A call by key could come late, from a slow relay, and reach the job of a later row.
"""

import contextlib
import json
from typing import Any

from .._plain import flows, pb
from .._plain.session import Session
from .._plain.steps import Steps
from ..errors import Error, InvalidRequest, NotFound
from .table import Kept, Row

# The first byte of its item. No protobuf message begins with it, so no relay takes the row for a job.
_MARK = b"\0"
# How often a signal is tried again while its job has no room: for about 3 s. That job must not hold up its queue for longer.
_MAX_REFUSALS = 5
Fields = dict[str, Any]


def encode(fields: Fields) -> bytes:
    return _MARK + json.dumps(fields).encode()


def decode(row: Row) -> Fields | None:
    """None for a job, and for an item that cannot be decoded."""
    with contextlib.suppress(LookupError, TypeError, ValueError):
        fields: Fields = json.loads(bytes(row.item[1:])) if bytes(row.item[:1]) == _MARK else {}
        # An empty key would be no filter.
        if fields["call"] in ("signal", "cancel") and fields["key"]:
            # This checks the types.
            pb.SendSignalRequest(key=fields["key"], key_scope=fields["key_scope"], topics=fields.get("topics"))
            return fields
    return None


def send(session: Session, controls: list[tuple[Row, Fields]]) -> Steps[tuple[list[Kept], Error | None]]:
    """Takes the next step of each row. Returns those that stay, and the error after which their queue must pause."""
    kept: list[Kept] = []
    for at, (row, fields) in enumerate(controls):
        try:
            if item := (yield from _step(session, row, fields)):
                # Its refusals so far were those of jobs in its batches.
                kept.append(Kept(row.id, refusals=0, item=item))
        except NotFound:
            if fields["call"] == "signal":
                why = f"no job of {fields['key_scope']} has the key {fields['key']}"
                kept.append(Kept(row.id, row.refusals, dead=True, error=why))
        except Error as error:
            is_full = error.reason == "SIGNALS_FULL"
            is_refused = error.reason in ("JOB_DEAD", "KEY_AMBIGUOUS") or is_invalid(error)
            dead = is_refused or (is_full and row.refusals >= _MAX_REFUSALS)
            # The row can leave its batch even if the call was executed, because each step is safe to repeat.
            kept.append(Kept(row.id, row.refusals + (is_full and not dead), dead=dead, error=str(error)))
            if not dead:
                return kept + [Kept(later.id, later.refusals) for later, _ in controls[at + 1 :]], error
    return kept, None


def is_invalid(error: Error) -> bool:
    """A proxy's refusal says nothing of the rows: another route may have stored them."""
    return isinstance(error, InvalidRequest) and "http_status" not in error.metadata


def _step(session: Session, row: Row, fields: Fields) -> Steps[bytes | None]:
    """Returns the row's next item, or None if it is done."""
    queue = row.target.partition(":")[2]
    if not fields.get("ids"):
        ids = yield from _find(session, queue, fields)
        return encode(fields | {"ids": ids, "once": f"{row.batch}/{row.id}"})
    for id in fields["ids"]:
        if fields["call"] == "signal":
            body = (fields.get("text") or "").encode()
            yield from flows.signal(session, queue, {"id": id}, fields["name"], body, fields["once"])
        else:
            with contextlib.suppress(NotFound):
                yield from flows.cancel(session, queue, {"id": id})
    return None


def _find(session: Session, queue: str, fields: Fields) -> Steps[list[int]]:
    """The jobs that a call by key would reach now. For a cancel the newest comes first, or a successor could begin."""
    job: Fields = {"queue": queue, "dry_run": True} | {
        name: fields.get(name) for name in ("key", "key_scope", "topics")
    }
    if fields["call"] == "signal":
        return [(yield from session.call("SendSignal", pb.SendSignalRequest(name=fields["name"], **job))).id]
    return [*(yield from session.call("ChangeFlow", pb.ChangeFlowRequest(action="ACTION_CANCEL", **job))).ids]
