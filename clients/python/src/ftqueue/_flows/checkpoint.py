"""How values are written in the entries of a log, and in results."""

import contextlib
import copy
import json
from typing import Any

from .._json.load import MISFITS
from .._json.notes import to_text
from .._json.tags import tagged, untagged
from .._tasks.arguments import RETURNED, TYPED, ReturnCodec, with_defaults
from .._tasks.job import FlowError
from . import unchecked
from .values import to_object

Entry = dict[str, Any]
# The field of a step that `handled` explains.
NOTE = "note"


class Mismatch(FlowError):
    """The run does not fit what was saved, so the job waits for a worker with other code."""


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
        # JSON alone would make a list of a tuple, and text of a key.
        with contextlib.suppress(*MISFITS):
            if "typed" not in fields and (with_tags := _with_tags(value))["tags"]:
                fields = with_tags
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
