"""Reading JSON by an annotation alone.

Stored values without a note are read in this way, and a sender runs it to learn whether a note is needed. So it must
not change.
"""

import enum
import json
import types
import typing
from collections import abc
from datetime import datetime, timedelta
from typing import Any

from .hints import ARRAYS, OBJECTS, SCALARS, init_hints, is_converted, is_model, needs_conversion, split

MISFITS = (TypeError, ValueError, ArithmeticError, RecursionError)


def load_argument(value: Any, hint: Any) -> Any:
    return load(value, hint) if needs_conversion(hint) else value


def load(value: Any, hint: Any) -> Any:
    kind, parts = split(hint)
    if kind is types.UnionType:
        return load_union(value, parts)
    # `when: datetime = None` is common.
    if value is None:
        return None
    if kind in ARRAYS:
        return ARRAYS[kind](load(*pair) for pair in _with_hints(expect(value, kind, list), kind, parts))
    if kind in OBJECTS:
        of_keys, of_values = parts or (Any, Any)
        return {load_key(key, of_keys): load(each, of_values) for key, each in expect(value, kind, dict).items()}
    if not is_converted(kind):
        return value
    if kind in SCALARS:
        _, read, sources = SCALARS[kind]
        return read(expect(value, kind, *sources))
    if issubclass(kind, enum.Enum):
        return kind(value)
    if is_model(kind):
        # A strict model takes a UUID as text only from JSON.
        return kind.model_validate_json(json.dumps(value))
    fields = init_hints(kind)
    return kind(**{name: load(each, fields.get(name, Any)) for name, each in expect(value, kind, dict).items()})


def load_key(key: str, hint: Any) -> Any:
    """The keys of JSON are text, even those that were numbers."""
    kind, _ = split(hint)
    is_number = isinstance(kind, type) and issubclass(kind, int | float | timedelta)
    return load(json.loads(key) if is_number else key, hint)


def load_union(value: Any, choices: tuple[Any, ...]) -> Any:
    """A value stays plain JSON if the union allows that. Otherwise the first type that fits wins."""
    if value is None or any(_allows(choice, value) for choice in choices if not needs_conversion(choice)):
        return value
    errors = []
    # A datetime can be read from the text of a date, but not the other way round.
    for choice in sorted(filter(needs_conversion, choices), key=lambda choice: choice is datetime):
        try:
            return load(value, choice)
        except MISFITS as error:
            errors.append(str(error))
    if errors:
        raise ValueError("; ".join(errors))
    return value


def _allows(plain_hint: Any, value: object) -> bool:
    kind, parts = split(plain_hint)
    if kind is typing.Literal:
        return value in parts
    if kind in ARRAYS:
        return isinstance(value, list)
    if kind in OBJECTS or typing.is_typeddict(kind):
        return isinstance(value, dict)
    return kind in (Any, object, type(value)) or (kind is float and type(value) is int)


def expect(value: Any, kind: type, *sources: type) -> Any:
    if type(value) not in sources:
        raise TypeError(f"expected {kind.__name__}, not {type(value).__name__}")
    return value


def _with_hints(values: abc.Collection[Any], kind: type, parts: tuple[Any, ...]) -> abc.Iterable[tuple[Any, Any]]:
    if kind is not tuple or not parts or parts[-1] is ...:
        return ((value, parts[0] if parts else Any) for value in values)
    if len(values) != len(parts):
        raise ValueError(f"expected {len(parts)} values, not {len(values)}")
    return zip(values, parts, strict=True)
