"""The log of a parent's calls, and how values are written in it and in results."""

import copy
import json
from typing import Any

from .._json.notes import to_text
from .._tasks.arguments import RETURNED, TYPED, ReturnCodec
from .._tasks.job import FlowError
from .values import MAX_SAVED

Entry = dict[str, Any]
_FORMAT = 1
_ADVICE = "Each run must make the same calls. After a deploy, roll back and retry the job"


class Log:
    """The entries of earlier runs, and how far this run has come in them."""

    def __init__(self, checkpoint: bytes) -> None:
        entries = parse(checkpoint)
        if entries is None:
            raise FlowError(f"the code changed: the checkpoint has another format. {_ADVICE}")
        self._entries, self._cursor = entries, 0

    @property
    def is_behind(self) -> bool:
        return self._cursor < len(self._entries)

    def take(self, call: str, name: str) -> Entry:
        """The entry of this call. A new one has only `call` and `name`, and joins the log when it is first written."""
        new = {"call": call, "name": name}
        if not self.is_behind:
            return new
        entry = self._entries[self._cursor]
        if title(entry) != title(new):
            raise self.changed(f"calls {title(new)}")
        self._cursor += 1
        return entry

    def changed(self, does: str) -> FlowError:
        before = title(self._entries[self._cursor])
        return FlowError(f"the code changed: this run {does} where an earlier run called {before}. {_ADVICE}")

    def write(self, entry: Entry) -> bytes:
        """The checkpoint, with this entry as its last."""
        if not self._entries or self._entries[-1] is not entry:
            self._entries.append(entry)
            self._cursor += 1
        checkpoint = to_bytes({"flow": _FORMAT, "log": self._entries})
        if len(checkpoint) > MAX_SAVED:
            raise FlowError(f"with {title(entry)} the checkpoint has {len(checkpoint):,} bytes, but it can have 64 KiB")
        return checkpoint


def parse(checkpoint: bytes) -> list[Entry] | None:
    """None if no library has written it."""
    if not checkpoint:
        return []
    whole = to_object(checkpoint)
    entries = whole.get("log")
    is_ours = whole.get("flow") == _FORMAT and isinstance(entries, list) and all(type(it) is dict for it in entries)
    return entries if is_ours else None


def title(entry: Entry) -> str:
    return f"{entry.get('call')} {entry['name']!r}" if entry.get("name") else f"{entry.get('call')}"


def pack(codec: ReturnCodec, value: object, of: str) -> Entry:
    """The fields `value` and `typed`."""
    try:
        body, headers = codec.encode({RETURNED: value})
    except (TypeError, ValueError, RecursionError) as error:
        advice = "A value that is not JSON needs a function with a return annotation"
        raise FlowError(f"cannot store the value of {of}: {error}. {advice}") from None
    return to_object(body) | ({"typed": headers[TYPED]} if headers else {})


def unpack(codec: ReturnCodec | None, fields: Entry, of: str) -> Any:
    # A change that the function makes to the value must not reach the next checkpoint.
    value = copy.deepcopy(fields.get(RETURNED))
    headers = {TYPED: typed} if isinstance(typed := fields.get("typed"), str) else {}
    try:
        return codec.decode({RETURNED: value}, headers)[RETURNED] if codec else value
    except ValueError as error:
        raise FlowError(f"the value of {of} does not fit its annotation: {error}") from error.__cause__


def to_bytes(plain: object) -> bytes:
    return to_text(plain).encode(errors="backslashreplace")


def to_object(data: bytes) -> Entry:
    """Empty unless it is a JSON object."""
    try:
        plain = json.loads(data)
    except (ValueError, RecursionError):
        return {}
    return plain if isinstance(plain, dict) else {}
