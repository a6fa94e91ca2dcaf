"""The unset fields of a model, and of the models in it. Pydantic's JSON does not tell them from the others."""

from datetime import date
from typing import Any
from uuid import UUID

from .hints import ATOMS, init_hints, is_model, is_object
from .notes import pack, unpack


def note_unset(value: Any) -> dict[str, Any]:
    if type(value) in ATOMS:
        return {}
    fields = {name: note for name, each in _fields(value).items() if (note := note_unset(each))}
    found = {"unset": _unset(value), "fields": fields} | pack("items", [note_unset(each) for each in _items(value)])
    return {key: each for key, each in found.items() if each}


def mark_unset(value: Any, note: dict[str, Any] | None) -> None:
    if not note:
        return
    if is_model(type(value)):
        value.model_fields_set.difference_update(note.get("unset", ()))
    for name, each in _fields(value).items():
        mark_unset(each, note.get("fields", {}).get(name))
    items = _items(value)
    for each, inner in zip(items, unpack("items", note, len(items)), strict=False):
        mark_unset(each, inner)


def has_fixed_defaults(value: Any) -> bool:
    """Whether a worker would fill the unset fields alike. No trial can show that for a factory like `date.today`."""
    if type(value) in ATOMS:
        return True
    fields = _fields(value)
    for name in _unset(value):
        factory, each = type(value).model_fields[name].default_factory, fields[name]
        if isinstance(each, date | UUID) or (factory and not isinstance(factory, type) and each not in ([], {})):
            return False
    items = value if isinstance(value, set | frozenset) else _items(value)
    return all(map(has_fixed_defaults, [*fields.values(), *items]))


def _unset(value: Any) -> list[str]:
    return sorted(type(value).model_fields.keys() - value.model_fields_set) if is_model(type(value)) else []


def _fields(value: Any) -> dict[str, Any]:
    kind: Any = type(value)
    if is_model(kind):
        return {name: vars(value).get(name) for name in kind.model_fields}
    return {name: getattr(value, name) for name in init_hints(kind)} if is_object(kind) else {}


def _items(value: Any) -> list[Any]:
    return list(value.values() if isinstance(value, dict) else value if isinstance(value, list | tuple) else ())
