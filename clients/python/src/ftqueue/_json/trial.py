"""The sender reads what it wrote, so that a mistake fails there and not in a worker."""

import dataclasses
import json
import types
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from .hints import init_hints, is_model, is_object, needs_conversion
from .load import load_argument
from .notes import Note, to_text
from .read import Reader
from .same import same
from .write import Writer


@dataclasses.dataclass
class Written:
    plain: Any
    note: Note = None
    has_note: bool = False
    """A note of None counts too: it says that a list is no set."""
    needs_note: bool = False
    """A reader that knows no notes would get something else."""
    coerced: bool = False
    """The value did not fit its annotation, and arrives as that says."""
    careful: bool = False
    """It took a careful `Writer`."""


def write_checked(value: Any, hint: Any, *, strict: bool = False, shared: bool = False) -> Written:
    """The simplest form in which the value arrives. It raises if there is none, also what a constructor raises.

    Args:
        strict: The value must fit its annotation.
        shared: Other programs read it. They need all fields, and are not shut out if they get an equal value.
    """
    simple, simple_note = Writer(lean=not shared).write(value)
    without_note = _tried(lambda: load_argument(_parsed(simple), hint))
    if not strict and same(value, without_note):
        return Written(simple)
    reader = Reader(exact=strict)
    plain, note = (simple, simple_note) if shared else Writer().write(value)
    got = _tried(lambda: reader.read(_parsed(plain), [hint], _parsed(note)))
    if careful := not same(value, got):
        plain, note = Writer(careful=True).write(value)
        reader = Reader(exact=strict)
        got = reader.read(_parsed(plain), [hint], _parsed(note))
    changed = careful and not same(value, got, loose=True)
    # Programs rely on the coercions of `load`, such as that of a list to a `set[UUID]`.
    if changed and not (reader.coerced and needs_conversion(hint)):
        raise TypeError(f"this {type(value).__name__} would change on its way through JSON")
    if same(got, without_note):
        return Written(simple, coerced=changed)
    return Written(plain, note, True, not (shared and same(got, without_note, loose=True)), changed, careful)


def write_by_class(value: Any) -> Written:
    """For an event. Each object's class stands in for its annotation. A handler can have a union, so there is a note."""
    trials = [write_checked(each, _hint_of(each), shared=True) for each in _objects(value)]
    plain, note = Writer(careful=any(each.careful for each in trials)).write(value)
    return Written(plain, note, True, any(each.needs_note for each in trials))


def _hint_of(value: Any) -> Any:
    """A generic dataclass gets the classes of its fields as its parameters."""
    kind: Any = type(value)
    if not getattr(kind, "__parameters__", None) or is_model(kind):
        return kind
    return types.GenericAlias(kind, tuple(type(getattr(value, name)) for name in init_hints(kind)))


def _objects(value: Any) -> Iterator[Any]:
    if is_object(type(value)):
        yield value
    elif isinstance(value, list | tuple | set | frozenset | Mapping):
        for each in value.items() if isinstance(value, Mapping) else value:
            yield from _objects(each)


def _tried(read: Callable[[], Any]) -> Any:
    try:
        return read()
    except Exception:  # noqa: BLE001 - a constructor can raise anything when it gets its own output
        return object()


def _parsed(plain: Any) -> Any:
    return json.loads(to_text(plain))
