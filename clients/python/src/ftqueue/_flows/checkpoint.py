"""The log of a parent's calls, and how values are written in it and in results."""

import contextlib
import copy
import json
import time
from collections.abc import Callable
from typing import Any

from .._json.load import MISFITS
from .._json.notes import to_text
from .._json.tags import tagged, untagged
from .._tasks.arguments import RETURNED, TYPED, ReturnCodec, with_defaults, without_defaults
from .._tasks.job import FlowError
from ..values import SignalWait
from . import unchecked
from .values import CHECKED, MAX_SAVED, to_object

Entry = dict[str, Any]
# The field of a step that `handled` explains.
NOTE = "note"
_FORMAT = 1
_ADVICE = "Each run must make the same calls. After a deploy, roll back and retry the job"


class Mismatch(FlowError):
    """The run does not fit the checkpoint. That is a mistake only if the same code has written it."""


class UnfitResult(Mismatch):
    """The result of a child does not fit. Other code can have written it, whichever wrote the checkpoint."""


class Log:
    """The entries of earlier runs, and how far this run has come in them. `code` gives this program's fingerprint.

    Attributes:
        size: The bytes of the latest checkpoint.
        is_checked: False for a flow that `unchecked` describes.
    """

    def __init__(self, checkpoint: bytes, code: Callable[[], str]) -> None:
        entries = parse(checkpoint)
        self._is_foreign, self._entries, self._cursor = entries is None, entries or [], 0
        self._checkpoint, self._code, self.size = checkpoint, code, len(checkpoint)
        whole = to_object(checkpoint)
        self.is_checked = not checkpoint or CHECKED in whole
        self._writer, since, kept = whole.get("code"), whole.get("mismatch"), whole.get("kept")
        self.mismatch = since if type(since) is int and 0 < since < 1 << 53 else None
        # The steps that have followed a join which is judged again.
        self._kept = [it for it in kept if type(it) is dict] if isinstance(kept, list) else []

    @property
    def is_behind(self) -> bool:
        return self._is_foreign or self._cursor < len(self._entries)

    @property
    def is_own(self) -> bool:
        return self._writer == self._code()

    @property
    def has_step(self) -> bool:
        return any(entry.get("call") == "step" for entry in self._entries)

    def take(self, call: str, name: str) -> Entry:
        """The entry of this call. A new one has only `call` and `name`, and joins the log when it is first written."""
        new = {"call": call, "name": name}
        if not self.is_behind:
            if kept := next((it for it in self._kept if title(it) == title(new)), None):
                self._kept.remove(kept)
                self._append(kept)
            return kept or new
        if self._is_foreign or title(entry := self._entries[self._cursor]) != title(new):
            raise self.changed(f"calls {title(new)}")
        self._cursor += 1
        return entry

    def has(self, entry: Entry) -> bool:
        return bool(self._cursor) and self._entries[self._cursor - 1] is entry

    def reopen(self) -> bool:
        """Makes the present entry the last, if only steps follow it. Those keep their values."""
        later = self._entries[self._cursor :]
        if any(entry.get("call") != "step" for entry in later):
            return False
        self._kept += later
        del self._entries[self._cursor :]
        return True

    def changed(self, does: str) -> FlowError:
        if self._is_foreign:
            return Mismatch(f"the code changed: the checkpoint has another format. {_ADVICE}")
        before = title(self._entries[self._cursor])
        return Mismatch(f"the code changed: this run {does} where an earlier run called {before}. {_ADVICE}")

    def write(self, entry: Entry | None = None, least: int = 0) -> bytes:
        """The checkpoint, with this entry as its last, and padded to `least` bytes."""
        if entry is not None and not self.has(entry):
            self._append(entry)
        self._writer, self.mismatch = self._code(), None
        kept = {"kept": self._kept} if self._kept else {}
        checked = {CHECKED: True} if self.is_checked else {}
        whole = {"flow": _FORMAT, "code": self._writer, **checked, "log": self._entries, **kept}
        if len(checkpoint := to_bytes(whole)) > MAX_SAVED:
            # These notes only help after a rollback or a death, so they must not kill the job.
            for each in self._entries:
                each.pop(NOTE, None)
                if isinstance(typed := each.get("typed"), str):
                    each["typed"] = without_defaults({TYPED: typed})[TYPED]
            checkpoint = to_bytes(whole)
        if len(checkpoint) > MAX_SAVED:
            what = title(entry or self._entries[-1])
            cure = "return less from steps, make one for each chunk instead of each row, or use job.spawn"
            raise FlowError(f"with {what} the checkpoint has {len(checkpoint):,} bytes, but it can have 64 KiB: {cure}")
        checkpoint = checkpoint.ljust(min(least, MAX_SAVED))
        self._checkpoint, self.size = checkpoint, len(checkpoint)
        return checkpoint

    def with_mismatch(self, wait: SignalWait | None) -> bytes | None:
        """The latest checkpoint, with the present time. None if it has no room for that."""
        whole = to_object(self._checkpoint)
        match whole:
            case {"log": [*_, {"call": "wait" | "sleep"} as last]} if wait and "value" not in last:
                # A checkpoint makes the cluster forget the wait.
                if wait.state == "timed_out":
                    last["timed_out"] = True
                elif wait.end_time:
                    last["until"] = round(wait.end_time.timestamp() * 1000)
        with contextlib.suppress(ValueError):
            if whole and len(checkpoint := to_bytes(whole | {"mismatch": int(time.time())})) <= MAX_SAVED:
                return checkpoint
        return None

    def _append(self, entry: Entry) -> None:
        self._entries.append(entry)
        self._cursor += 1


def parse(checkpoint: bytes) -> list[Entry] | None:
    """None if no library has written it."""
    if not checkpoint:
        return []
    whole = to_object(checkpoint)
    entries = whole.get("log")
    is_ours = whole.get("flow") == _FORMAT and isinstance(entries, list) and all(type(it) is dict for it in entries)
    return entries if is_ours else None


def finished_steps(checkpoint: bytes) -> list[Entry]:
    log = Log(checkpoint, str)
    steps = (it for it in (*log._entries, *log._kept) if it.get("call") == "step")
    return [it for it in steps if "value" in it and isinstance(it.get("name"), str)]


def title(entry: Entry) -> str:
    return f"{entry.get('call')} {entry['name']!r}" if entry.get("name") else f"{entry.get('call')}"


def pack(codec: ReturnCodec, value: object, of: str) -> Entry:
    """The fields `value`, and `typed` or `tags`, for a value that this job has made."""
    try:
        body, headers = unchecked.write_value(codec, value)
    except (TypeError, ValueError, RecursionError) as error:
        advice = "A value that is not JSON needs a return annotation that it fits"
        raise FlowError(f"cannot store the value of {of}: {error}. {advice}") from None
    return to_object(body) | ({"typed": headers[TYPED]} if headers else {})


def keep(entry: Entry, codec: ReturnCodec, value: object) -> None:
    """`pack` for a value that only this job reads. So common classes need no annotation."""
    try:
        fields = pack(codec, value, title(entry))
    except FlowError as error:
        try:
            fields = _with_tags(value)
        except MISFITS:
            raise error from None
    else:
        if "tags" in fields:
            # JSON alone would make a list of a tuple.
            with contextlib.suppress(*MISFITS):
                fields = _with_tags(value)
    if "typed" in fields:
        fields["typed"] = with_defaults(fields["typed"], {RETURNED: value})
    for name in ("typed", "tags"):
        entry.pop(name, None)
    entry |= fields


def _with_tags(value: object) -> Entry:
    plain, tags = tagged(value)
    return {RETURNED: json.loads(to_text(plain)), "tags": tags}


def unpack(codec: ReturnCodec | None, fields: Entry, of: str, *, is_checked: bool, drops_unknown: bool = False) -> Any:
    # A change that the function makes to the value must not reach the next checkpoint.
    value = copy.deepcopy(fields.get(RETURNED))
    headers = {TYPED: typed} if isinstance(typed := fields.get("typed"), str) else {}
    try:
        if "tags" in fields:
            return untagged(value, fields["tags"])
        if not codec:
            return value
        if not is_checked and not headers:
            return unchecked.read_value(codec, value)
        return (codec.decode_known if drops_unknown else codec.decode)({RETURNED: value}, headers)[RETURNED]
    except (*MISFITS, LookupError) as error:
        raise Mismatch(f"the value of {of} does not fit its annotation: {error}") from error.__cause__


def to_bytes(plain: object) -> bytes:
    return to_text(plain).encode(errors="backslashreplace")
