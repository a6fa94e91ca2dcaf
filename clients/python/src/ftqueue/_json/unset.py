"""The unset fields of a model, and of the models in it. Pydantic's JSON does not tell them from the others."""

from collections import deque
from typing import Any

from .hints import ATOMS, init_hints, is_model, is_object
from .load import expect
from .notes import pack, unpack


def note_unset(value: Any) -> dict[str, Any]:
    if type(value) in ATOMS:
        return {}
    fields = {name: note for name, each in fields_of(value).items() if (note := note_unset(each))}
    found = {"unset": _unset(value), "fields": fields} | pack("items", [note_unset(each) for each in _items(value)])
    return {key: each for key, each in found.items() if each}


def mark_unset(value: Any, note: dict[str, Any] | None, seen: dict[int, Any]) -> None:
    # A validator can link a child to its parent, and a note could follow that link again and again.
    if not note or id(value) in seen:
        return
    seen[id(value)] = value
    if is_model(type(value)) and "unset" in note:
        unset = expect(note["unset"], list, frozenset)
        for name, field in type(value).model_fields.items():
            if name in unset and not field.is_required():
                value.model_fields_set.discard(name)
    for name, each in fields_of(value).items():
        mark_unset(each, note.get("fields", {}).get(name), seen)
    items = _items(value)
    for each, inner in zip(items, unpack("items", note, len(items)), strict=False):
        mark_unset(each, inner, seen)


def _unset(value: Any) -> list[str]:
    return sorted(type(value).model_fields.keys() - value.model_fields_set) if is_model(type(value)) else []


def fields_of(value: Any) -> dict[str, Any]:
    kind: Any = type(value)
    if is_model(kind):
        return {name: vars(value).get(name) for name in kind.model_fields} | (value.model_extra or {})
    return {name: getattr(value, name) for name in init_hints(kind)} if is_object(kind) else {}


def _items(value: Any) -> list[Any]:
    if isinstance(value, set | frozenset):
        return sorted(value, key=_rank)
    return list(value.values() if isinstance(value, dict) else value if isinstance(value, list | tuple | deque) else ())


def _rank(value: Any) -> str:
    """Gives the members of a set the same order in each process."""
    parts = [*fields_of(value).values(), *_items(value)]
    return f"({','.join(map(_rank, parts))})" if parts else repr(str(value))
