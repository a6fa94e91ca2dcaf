"""Finds the values that make no sound key or group: equal ones can have different texts, or unequal ones the same.

No text is corrected, because the keys that a cluster keeps must still match.
"""

import dataclasses
import functools
import string
from collections.abc import Iterator, Mapping
from datetime import datetime, timedelta
from typing import Any

from .._json.hints import ATOMS, is_model, is_object

_FORMATTER = string.Formatter()


def flaws(template: str, values: Mapping[str, Any]) -> Iterator[tuple[str, Any, str]]:
    """Each unsound field, with its value and the reason."""
    for field, conversion in _fields(template):
        value = _FORMATTER.get_field(field, (), values)[0]
        if value is None:
            yield field, value, "is None, so all such jobs share it"
        elif why := _flaw(value, is_repr=bool(conversion)):
            yield field, value, why


@functools.lru_cache(1000)
def _fields(template: str) -> list[tuple[str, str | None]]:
    """With `!s` or a format, the author has chosen the text."""
    return [(field, how) for _, field, spec, how in _FORMATTER.parse(template) if field and not spec and how != "s"]


def _flaw(value: Any, *, is_repr: bool = True) -> str:
    """It goes by classes rather than contents, so that the first test shows it."""
    if (kind := type(value)) in ATOMS:
        return ""
    if isinstance(value, datetime) and value.tzinfo and value.tzinfo.utcoffset(None) != timedelta(0):
        return "depends on the time zone, unless that is UTC"
    text = repr(value) if is_repr else format(value)
    if text == object.__repr__(value):
        return "shows a memory address"
    parts = []
    if is_object(kind):
        shown, odd = _fields_of(kind)
        parts = [getattr(value, name, None) for name in shown]
        is_generated = all(f"{name}={part!r}" in text for name, part in zip(shown, parts, strict=True))
        if not is_generated or not (shown or text in ("", repr(value))):
            return ""
        if odd:
            return f"has {kind.__name__}.{odd[0]} in only one of its text and its equality"
    elif text == repr(value):
        if isinstance(value, set | frozenset | Mapping):
            return f"depends on the order within a {kind.__name__}"
        parts = list(value) if isinstance(value, list | tuple) else []
    return next(filter(None, map(_flaw, parts)), "")


def _fields_of(kind: Any) -> tuple[list[str], list[str]]:
    """Those that `repr` shows, and those on which it disagrees with `==`."""
    if is_model(kind):
        fields = [(name, it.repr, not it.repr) for name, it in kind.model_fields.items()]
    else:
        fields = [(it.name, it.repr, it.init and it.repr != it.compare) for it in dataclasses.fields(kind)]
    return [name for name, is_shown, _ in fields if is_shown], [name for name, _, is_odd in fields if is_odd]
