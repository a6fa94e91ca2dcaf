"""A note says what a value's JSON does not. It is None for plain JSON, and otherwise an object:

| key | |
| --- | --- |
| `is` | a name in `BASES`; or `atom`, `enum` or `object` |
| `class` | `module:name`, unless the class is in `BASES` |
| `items`, `keys` | packed notes of a container's members. That of a key is in an array if the key's text is JSON |
| `value` | the note of an enum's value |
| `fields` | the notes of an object's fields, by name |
| `unset` | the fields of a model that were not set |

Any sender can write a note. So a note carries no values, and cannot turn off a constructor or a validator. Many members
can share one note, so the work for a member must not grow with the size of its note.

Stored jobs have notes, so the meaning of a key must not change.
"""

import json
from typing import Any

from .hints import SCALARS

Note = dict[str, Any] | None
BASES: dict[str, Any] = {kind.__name__: kind for kind in (*SCALARS, list, tuple, set, frozenset, dict)}
to_text = json.JSONEncoder(separators=(",", ":"), ensure_ascii=False, allow_nan=False).encode
_LONGEST_NAME = 1024


def parse(text: str) -> Any:
    """Parses JSON that holds notes. Each `unset` becomes a set."""
    return json.loads(text, object_hook=_prepared)


def _prepared(note: dict[str, Any]) -> dict[str, Any]:
    if any(isinstance(each, str) and len(each) > _LONGEST_NAME for each in note.values()):
        raise ValueError(f"the name of a class is longer than {_LONGEST_NAME} characters")
    return note | {"unset": frozenset(note["unset"])} if isinstance(note.get("unset"), list) else note


def name_of(kind: type) -> str:
    return f"{kind.__module__}:{kind.__name__}"


def pack(key: str, notes: list[Any]) -> dict[str, Any]:
    """The different notes, and which one each member has. So a long list of one class has a short note."""
    if not any(notes):
        return {}
    known: dict[str, tuple[int, Any]] = {}
    order = [known.setdefault(repr(note), (len(known), note))[0] for note in notes]
    return {key: [[note for _, note in known.values()], order if len(known) > 1 else []]}


def unpack(key: str, note: dict[str, Any], count: int) -> list[Any]:
    notes, order = note.get(key, ([None], []))
    return [notes[index] for index in order[:count] or [0] * count]
