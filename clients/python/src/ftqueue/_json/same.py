"""Whether a value has arrived unchanged.

`==` cannot tell. It ignores classes and unset fields, and it fails for NaN, for a class without `__eq__`, and for a
time in the hour that a zone repeats.
"""

import dataclasses
import enum
from collections import deque
from collections.abc import Iterator, Mapping
from datetime import datetime, time
from decimal import Decimal
from typing import Any

from .hints import is_model, is_object
from .unset import fields_of


@dataclasses.dataclass
class Comparison:
    """Private attributes never count."""

    loose: bool = False
    """An equal value of a built-in base class or an equal number will do."""
    unset: bool = True
    """Unset fields must stay unset."""
    coerced: bool = False
    """A value can have become one of another class, unless it is an object or in a model."""
    where: str = ""
    """Becomes the innermost field that differs, as `Class.field`."""
    classes: tuple[type, type] | None = None
    """Becomes the two classes, if an object has arrived as something else."""

    def same(self, sent: Any, got: Any, outer: tuple[Any, ...] = ()) -> bool:
        self.where, self.classes = "", None
        if sent is got:
            return True
        kind: Any = type(got)
        if type(sent) is not kind and is_object(type(sent)):
            self.classes = type(sent), kind
            return False
        if coerced := self.coerced and not any(is_model(type(each)) for each in outer):
            if isinstance(sent, Mapping) and isinstance(got, dict):
                return self._in_order(sent.items(), got.items(), outer)
            if isinstance(sent, list | tuple) and isinstance(got, list | tuple):
                return self._in_order(sent, got, outer)
            if isinstance(sent, set | frozenset) or isinstance(got, set | frozenset):
                return self._has_objects(sent, got, outer)
        if type(sent) is not kind and not (self.loose and _stands_for(sent, kind)):
            return coerced
        if kind in (str, int):
            return bool(sent == got)
        if kind in (float, Decimal):
            return str(sent) == str(got) or _equal(sent, got)
        if isinstance(got, enum.Enum):
            return False
        if is_object(kind):
            # A constructor can link a child to its parent.
            return any(sent is each for each in outer) or self._object(sent, got, (*outer, sent))
        if isinstance(got, list | tuple | deque):
            return self._in_order(sent, got, outer)
        if isinstance(got, dict | set | frozenset):
            return len(sent) == len(got) and self._members(sent, got, outer)
        if isinstance(got, datetime | time):
            return bool(sent.replace(tzinfo=None) == got.replace(tzinfo=None) and sent.utcoffset() == got.utcoffset())
        # Such as a lock or a bound method that a constructor has made.
        return kind.__eq__ is object.__eq__ or callable(got) or _equal(sent, got, if_unknown=True)

    def _object(self, sent: Any, got: Any, outer: tuple[Any, ...]) -> bool:
        kind: Any = type(got)
        ours, theirs = fields_of(sent), fields_of(got)
        flipped = sent.model_fields_set ^ got.model_fields_set if is_model(kind) and self.unset else ()
        for name in () if is_model(kind) else _derived(sent, got):
            ours[name], theirs[name] = getattr(sent, name, None), getattr(got, name, None)
        for name in ours | theirs:
            if not self.same(ours.get(name), theirs.get(name), outer) or name in flipped:
                self.where = self.where or f"{kind.__name__}.{name}"
                return False
        return True

    def _in_order(self, sent: Any, got: Any, outer: tuple[Any, ...]) -> bool:
        return len(sent) == len(got) and all(self.same(a, b, outer) for a, b in zip(sent, got, strict=True))

    def _members(self, sent: Any, got: Any, outer: tuple[Any, ...]) -> bool:
        left = {key: key for key in got}
        for a in sent:
            for b in [left[a]] if a in left else left:
                if self.same(a, b, outer) and (not isinstance(got, dict) or self.same(sent[a], got[b], outer)):
                    del left[b]
                    break
            else:
                return False
        return True

    def _has_objects(self, sent: Any, got: Any, outer: tuple[Any, ...]) -> bool:
        arrived = list(objects_in(got))
        likely = {repr(each): each for each in arrived}
        return all(
            self.same(a, likely.get(repr(a)), outer) or any(self.same(a, b, outer) for b in arrived)
            for a in objects_in(sent)
        )


def objects_in(value: Any) -> Iterator[Any]:
    """The outermost dataclasses and models."""
    if is_object(type(value)):
        yield value
    elif isinstance(value, list | tuple | set | frozenset | Mapping):
        for each in value.items() if isinstance(value, Mapping) else value:
            yield from objects_in(each)


def _stands_for(sent: Any, kind: type) -> bool:
    if kind in (int, float, Decimal):
        return isinstance(sent, int | float | Decimal)
    return isinstance(sent, Mapping if kind is dict else kind) and not is_object(kind)


def _derived(sent: Any, got: Any) -> list[str]:
    """The attributes of a dataclass that count although its constructor does not take them."""
    kind: Any = type(got)
    fields = {field.name: field for field in dataclasses.fields(got)}
    names = [name for name, field in fields.items() if field.compare and not field.init]
    # Other attributes can be caches, so the class decides whether they count.
    if kind.__eq__ is not object.__eq__ and not _equal(sent, got):
        names += [name for name in getattr(sent, "__dict__", ()) if name not in fields and not hasattr(kind, name)]
    return [name for name in names if not name.startswith("_")]


def _equal(sent: Any, got: Any, if_unknown: bool = False) -> bool:
    try:
        return bool(sent == got)
    except Exception:  # noqa: BLE001 - as for the arrays of NumPy
        return if_unknown
