"""Reads and continues what was stored unchecked.

Up to 0.6.0, an app could store any JSON for any annotation, such as a number for a `datetime`. Such a value has no
note of its type, and its readers got it as it was. A flow that began so must not die of today's checks.

The checkpoints of all other flows have `"checked": true`. An older worker drops that when it saves.
"""

import contextlib
import json
from collections.abc import Callable, Mapping
from typing import Any

from .._json.load import MISFITS
from .._json.notes import to_text
from .._tasks.arguments import RETURNED, ReturnCodec, is_typed
from ..values import Item
from .values import CHECKED, to_object


def is_flow(item: Item) -> bool:
    """Whether this job is such a flow."""
    checkpoint = item.saved.checkpoint if item.saved else b""
    return bool(checkpoint) and CHECKED not in to_object(checkpoint)


def read_value(codec: ReturnCodec, plain: Any) -> Any:
    """What the function has returned, if this JSON was stored for it without a note.

    JSON can have made a list of a tuple, or text of a `StrEnum` or of a number as a key. The annotation undoes that.
    But a text did not stand for a `UUID`, nor a dict for a dataclass: those had notes.
    """
    with contextlib.suppress(*MISFITS):
        value = codec.decode({RETURNED: plain}, {})[RETURNED]
        if json.loads(to_text(value)) == plain:
            return value
    return plain


def write_value(codec: ReturnCodec, value: object) -> tuple[bytes, dict[str, str]]:
    """The body and the headers for a function's value. Raises `TypeError` only if it cannot be stored at all.

    The function has done its work, so JSON that does not fit is stored too. Empty tags tell readers not to convert it.
    """
    with contextlib.suppress(TypeError):
        return codec.encode({RETURNED: value})
    body, headers = codec.encode({RETURNED: value}, checked=False)
    return body if headers else body.removesuffix(b"}") + b',"tags":null}', headers


def read_arguments(
    read: Callable[[Mapping[str, Any], Mapping[str, str]], dict[str, Any]], plain: dict[str, Any], item: Item
) -> dict[str, Any]:
    """`read`, but in such a job an argument stays JSON if it does not fit. Any sender's JSON is converted if it does.

    Without a checkpoint, only a key that lacks a scope shows the job's age.
    """
    try:
        return read(plain, item.headers)
    except ValueError:
        if not is_flow(item) and (item.key_scope or not item.key):
            raise
    arguments = dict(plain)
    for name, value in plain.items():
        try:
            arguments |= read({name: value}, item.headers)
        except ValueError:
            if is_typed(name, item.headers):
                raise
    return arguments
