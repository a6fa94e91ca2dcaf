"""Whether a value has arrived unchanged.

`==` cannot tell. It ignores classes and unset fields, and it fails for NaN, for a class without `__eq__`, and for a
time in the hour that a zone repeats.
"""

import dataclasses
import enum
from collections.abc import Mapping
from datetime import datetime, time
from decimal import Decimal
from typing import Any

from .hints import is_model, is_object
from .state import FIELDS_SET, state_of


def same(sent: Any, got: Any, loose: bool = False, outer: tuple[int, ...] = ()) -> bool:
    """With `loose`, an equal value of a base class or an equal number will do, and unset fields can be set."""
    if sent is got:
        return True
    kind: Any = type(got)
    if type(sent) is not kind and not (loose and _stands_for(sent, kind)):
        return False
    if kind in (str, int):
        return bool(sent == got)
    if kind in (float, Decimal):
        return str(sent) == str(got) or _equal(sent, got)
    if isinstance(got, enum.Enum):
        return False
    if is_object(kind):
        # A constructor can link a child to its parent.
        return id(sent) in outer or _same_object(sent, got, loose, (*outer, id(sent)))
    if isinstance(got, list | tuple):
        return len(sent) == len(got) and all(same(a, b, loose, outer) for a, b in zip(sent, got, strict=True))
    if isinstance(got, dict | set | frozenset):
        return len(sent) == len(got) and _same_members(sent, got, loose, outer)
    if isinstance(got, datetime | time):
        return bool(sent.replace(tzinfo=None) == got.replace(tzinfo=None) and sent.utcoffset() == got.utcoffset())
    # Such as a lock or a bound method that a constructor has made.
    return kind.__eq__ is object.__eq__ or callable(got) or _equal(sent, got, if_unknown=True)


def _stands_for(sent: Any, kind: type) -> bool:
    if kind in (int, float, Decimal):
        return isinstance(sent, int | float | Decimal)
    return isinstance(sent, Mapping if kind is dict else kind) and not is_object(kind)


def _same_object(sent: Any, got: Any, loose: bool, outer: tuple[int, ...]) -> bool:
    kind: Any = type(got)
    if is_model(kind):
        ignored = [FIELDS_SET] if loose else []
    else:
        ignored = []
        for field in dataclasses.fields(got):
            ignored.append(field.name)
            counts = field.init or field.compare
            if counts and not same(getattr(sent, field.name, None), getattr(got, field.name, None), loose, outer):
                return False
        # Other attributes can be caches, so the class decides whether they count.
        if kind.__eq__ is object.__eq__ or _equal(sent, got):
            return True
    ours, theirs = state_of(sent), state_of(got)
    return all(same(ours.get(name), theirs.get(name), loose, outer) for name in ours | theirs if name not in ignored)


def _same_members(sent: Any, got: Any, loose: bool, outer: tuple[int, ...]) -> bool:
    def match(a: Any, b: Any) -> bool:
        return same(a, b, loose, outer) and (not isinstance(got, dict) or same(sent[a], got[b], loose, outer))

    left = {key: key for key in got}
    for key in sent:
        for other in [left[key]] if key in left else left:
            if match(key, other):
                del left[other]
                break
        else:
            return False
    return True


def _equal(sent: Any, got: Any, if_unknown: bool = False) -> bool:
    try:
        return bool(sent == got)
    except Exception:  # noqa: BLE001 - as for the arrays of NumPy
        return if_unknown
