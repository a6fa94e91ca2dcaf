"""The sender reads what it wrote, so that a mistake fails there and not in a worker."""

import dataclasses
import json
import types
from typing import Any

from .hints import init_hints, is_model, needs_conversion
from .load import load_argument
from .notes import Note, parse, to_text
from .read import Reader, Unfit
from .same import Comparison, objects_in
from .write import write

_ADVICE = (
    "the receiver builds it again from its JSON, so serializers must not mask or exclude a value, and validators and "
    "__post_init__ must accept their own output unchanged; convert the value before you build the object, "
    "or send a class with only the fields to share"
)


@dataclasses.dataclass
class Written:
    plain: Any
    note: Note = None
    has_note: bool = False
    """A note of None counts too: it says that a list is no set."""
    needs_note: bool = False
    """A reader that knows no notes would get something else, apart from unset fields."""


def write_checked(value: Any, hint: Any, *, strict: bool = False, shared: bool = False, event: bool = False) -> Written:
    """The simplest form in which the value arrives. It raises if there is none.

    Args:
        strict: The value must fit its annotation. Otherwise it can be coerced.
        shared: Other programs read it. They are not shut out if they get an equal value.
        event: A field cannot hold a subclass, whose own fields would reach each subscriber.
    """
    plain, note = write(value)
    text = to_text(plain)
    try:
        without_note = load_argument(json.loads(text), hint)
    except Exception:  # noqa: BLE001 - a constructor can raise anything
        without_note = object()
    if not strict and Comparison().same(value, without_note):
        return Written(plain)
    reader = Reader(exact=strict, subclasses=not event)
    try:
        got = reader.read(json.loads(text), [hint], parse(to_text(note)))
    except Unfit:
        raise
    except Exception as error:
        advice = f"; {_ADVICE}" if list(objects_in(value)) else ""
        raise TypeError(f"this {type(value).__name__} cannot be read back: {error}{advice}") from error
    if not Comparison(loose=True).same(value, got):
        # `load` can coerce, as from a list to a `set[UUID]`.
        comparison = Comparison(loose=True, coerced=reader.coerced and needs_conversion(hint))
        if not comparison.same(value, got):
            raise TypeError(_explain(value, comparison))
    if Comparison().same(got, without_note):
        return Written(plain)
    return Written(plain, note, True, not Comparison(loose=shared, unset=False).same(got, without_note))


def write_by_class(value: Any) -> Written:
    """For an event. Each object's class stands in for its annotation. A handler can have a union, so there is a note."""
    trials = [write_checked(each, _hint_of(each), shared=True, event=True) for each in objects_in(value)]
    plain, note = write(value)
    return Written(plain, note, True, any(each.needs_note for each in trials))


def _hint_of(value: Any) -> Any:
    """A generic dataclass gets the classes of its fields as its parameters."""
    kind: Any = type(value)
    if not getattr(kind, "__parameters__", None) or is_model(kind):
        return kind
    return types.GenericAlias(kind, tuple(type(getattr(value, name)) for name in init_hints(kind)))


def _explain(value: Any, comparison: Comparison) -> str:
    """It shows no value, because that can be a secret."""
    what = f"{comparison.where or f'this {type(value).__name__}'} would change on its way through JSON"
    if comparison.classes:
        sent, got = (kind.__name__ for kind in comparison.classes)
        return (
            f"{what}: a {sent} would arrive as a {got}; convert it to that class, "
            f"or name {sent} in the annotation, with a discriminator if that is a union"
        )
    return f"{what}: {_ADVICE}" if comparison.where else what
