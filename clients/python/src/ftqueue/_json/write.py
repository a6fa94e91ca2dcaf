"""Writing a value as JSON and a note, by its class."""

import enum
import json
from collections.abc import Mapping
from datetime import timedelta
from typing import Any

from .hints import ATOMS, SCALARS, init_hints, is_model, is_object
from .notes import BASES, Note, name_of, pack, to_text
from .unset import note_unset


def write(value: Any) -> tuple[Any, Note]:
    kind = type(value)
    if kind in ATOMS:
        return value, None
    if isinstance(value, str | int | float):
        return json.loads(to_text(value)), {"is": "atom", "class": name_of(kind)}
    if isinstance(value, enum.Enum):
        plain, inner = write(value.value)
        return plain, {"is": "enum", "class": name_of(kind), "value": inner}
    if is_object(kind):
        plain, note = _object(value, kind)
        return plain, {"is": "object", "class": name_of(kind)} | note
    for name, base in BASES.items():
        if isinstance(value, Mapping if base is dict else base):
            plain, note = _base(value, base)
            if kind is not base:
                note["class"] = name_of(kind)
            return plain, {"is": name} | note if note or base not in (list, dict) else None
    raise TypeError(f"a {kind.__name__} cannot be written as JSON")


def _base(value: Any, base: type) -> tuple[Any, dict[str, Any]]:
    if base is timedelta and timedelta(seconds=value.total_seconds()) != value:
        raise TypeError("this timedelta would lose its microseconds")
    if base in SCALARS:
        return SCALARS[base][0](value), {}
    pairs = [write(each) for each in (value.values() if base is dict else value)]
    if base in (set, frozenset):
        # Equal sets get equal bodies, which a repeated `request_id` needs.
        pairs.sort(key=lambda pair: (to_text(pair[0]), repr(pair[1])))
    items, note = [plain for plain, _ in pairs], pack("items", [note for _, note in pairs])
    if base is not dict:
        return items, note
    keys = dict((key, of) if type(key) is str else (to_text(key), [of]) for key, of in map(write, value))
    if len(keys) < len(items):
        raise TypeError("two keys would become the same text")
    return dict(zip(keys, items, strict=True)), note | pack("keys", list(keys.values()))


def _object(value: Any, kind: Any) -> tuple[Any, dict[str, Any]]:
    if is_model(kind):
        return json.loads(value.model_dump_json(by_alias=True, round_trip=True)), note_unset(value)
    plain, notes = {}, {}
    for name in init_hints(kind):
        try:
            plain[name], notes[name] = write(getattr(value, name))
        except TypeError as error:
            raise TypeError(f"{kind.__name__}.{name}: {error}") from None
    return plain, {"fields": {name: note for name, note in notes.items() if note}}
