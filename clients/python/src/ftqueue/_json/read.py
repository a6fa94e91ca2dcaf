"""Reading JSON by its annotation and its note.

A note only chooses among the classes that the annotation names, and their subclasses that exist in this process.
Nothing is imported. Each step takes all the annotations that the value can have, so a union needs no backtracking.
"""

import contextlib
import dataclasses
import enum
import json
import typing
from datetime import date, datetime
from typing import Any

from .hints import ARRAYS, SCALARS, choices, class_hints, is_converted, is_model, is_object, is_typed_dict, split
from .load import MISFITS, expect, load, load_key, load_union
from .notes import BASES, Note, name_of, unpack
from .unset import mark_unset

_CONTAINERS = ("list", "tuple", "set", "frozenset", "dict")


class Unfit(TypeError):
    """A value is not what its annotation says."""


@dataclasses.dataclass
class Reader:
    """By default, JSON or a container that does not fit its annotation is left to `load`."""

    event: bool = False
    """The sender did not know the annotation, so the same holds for any class."""
    exact: bool = False
    """Raise `Unfit` instead."""
    follow: bool = False
    """Also make what `load` does not, such as a `NamedTuple`."""
    subclasses: bool = True
    """A subclass can stand for a dataclass or a model."""
    coerced: bool = False
    """Becomes true if `load` has changed a value."""
    _in_object: bool = False

    def read(self, plain: Any, hints: list[Any], note: Note) -> Any:
        if plain is None and not note:
            return None
        hints = choices(hints)
        note = note or {"is": type(plain).__name__ if isinstance(plain, list | dict) else "atom"}
        form = note["is"]
        kind = _find(expect(note["class"], str, str), hints, self.subclasses) if "class" in note else None
        if form == "object" and (kind or self.event):
            # An event's handler can have its own class for the same fields.
            kinds = [kind] if kind else [split(hint)[0] for hint in hints if hint is not type(None)]
            if len(kinds) == 1 and is_object(kinds[0]):
                return self._object(plain, kinds[0], hints, note)
        elif kind and issubclass(kind, enum.Enum):
            return kind(Reader().read(plain, [Any, *(type(each.value) for each in kind)], note.get("value")))
        elif form == "atom" or form in BASES:
            base = BASES.get(form, type(plain))
            kind = kind if kind and issubclass(kind, base) and not is_object(kind) else None
            if fitting := [hint for hint in hints if split(hint)[0] is kind or self._fits(plain, base, hint)]:
                value = self._base(plain, base, fitting, note, hints if Any in fitting else [])
                return _as_subclass(value, kind) if kind else value
        return self._unfit(plain, hints, note)

    def _fits(self, plain: Any, base: type, hint: Any) -> bool:
        kind, parts = split(hint)
        if kind is Any:
            # A handler without an annotation expects JSON.
            return self._in_object or not self.event
        if kind is typing.Literal:
            return type(plain) is base and plain in parts
        if is_typed_dict(kind):
            return base is dict
        if getattr(kind, "_is_protocol", False) or (kind, base) == (date, datetime):
            return False
        if kind is base is tuple and parts and parts[-1] is not ...:
            return len(parts) == len(plain)
        return issubclass(base, kind) or (kind is float and base in (int, bool))

    def _base(self, plain: Any, base: Any, hints: list[Any], note: dict[str, Any], more: list[Any]) -> Any:
        if base is not dict and base not in ARRAYS:
            return load(plain, base) if base in SCALARS else plain
        expect(plain, base, dict if base is dict else list)
        members = plain.items() if base is dict else enumerate(plain)
        values = [
            self.read(each, [_of_member(hint, place) for hint in hints] + more, inner)
            for (place, each), inner in zip(members, unpack("items", note, len(plain)), strict=True)
        ]
        if base is not dict:
            return base(values)
        of_keys = choices([(*split(hint)[1], Any)[0] for hint in hints] + more)
        notes = unpack("keys", note, len(plain))
        return {self._key(key, of_keys, inner): each for key, inner, each in zip(plain, notes, values, strict=True)}

    def _key(self, key: str, hints: list[Any], note: Any) -> Any:
        takes_text = Any in hints or any(self._fits(key, str, hint) for hint in hints)
        if isinstance(note, list):
            try:
                return dataclasses.replace(self, exact=True).read(json.loads(key), hints, note[0])
            except Unfit:
                if self.exact:
                    raise
        elif note or takes_text or self.exact:
            return self.read(key, hints, note)
        self.coerced = True
        if takes_text:
            return key
        for hint in hints[:-1]:
            with contextlib.suppress(*MISFITS):
                return load_key(key, hint)
        return load_key(key, hints[-1])

    def _object(self, plain: Any, kind: Any, hints: list[Any], note: dict[str, Any]) -> Any:
        notes, known = expect(note.get("fields", {}), dict, dict), class_hints(kind)
        # A handler can have a dataclass for the publisher's model, whose notes name only unset fields.
        if is_model(kind) or "unset" in note or any(name in notes and not notes[name].get("is") for name in known):
            value = load(plain, kind)
            mark_unset(value, note, {})
            return value
        reader = dataclasses.replace(self, _in_object=True)
        # The parameters of a generic class are the choices for its type variables.
        more = [part for hint in hints if split(hint)[0] is kind for part in split(hint)[1]]
        fields = {}
        for name, each in expect(plain, kind, dict).items():
            if not each and name not in known and dataclasses.is_dataclass(kind):
                # A newer sender has added it, and does not use it.
                continue
            of_field = [known[name]] if name in known else [Any, *known.values()]
            is_variable = isinstance(of_field[0], typing.TypeVar)
            try:
                fields[name] = reader.read(each, of_field + more if is_variable else of_field, notes.get(name))
            except Unfit as error:
                raise Unfit(f"{kind.__name__}.{name}: {error}") from None
        self.coerced |= reader.coerced
        return kind(**fields)

    def _unfit(self, plain: Any, hints: list[Any], note: dict[str, Any]) -> Any:
        if not self.exact and Any not in hints and (self.event or note["is"] == "atom" or note["is"] in _CONTAINERS):
            # A container of another class can still have members that need their notes.
            for hint in hints:
                if base := self._makes(plain, hint):
                    with contextlib.suppress(*MISFITS if len(hints) > 1 else ()):
                        value, kind = self._base(plain, base, [hint], note, []), split(hint)[0]
                        self.coerced = True
                        return value if kind in ARRAYS else _as_subclass(value, kind)
        if self.exact or not (self.event or _is_json(plain, note)):
            name = note.get("class", type(plain).__name__ if note["is"] == "atom" else note["is"])
            raise Unfit(f"a {name} fits no type of its annotation{_why(plain, hints[0], note['is'], self.subclasses)}")
        value = load(plain, hints[0]) if len(hints) == 1 else load_union(plain, tuple(hints))
        self.coerced |= value is not plain or note["is"] != "atom"
        return value

    def _makes(self, plain: Any, hint: Any) -> Any:
        """The built-in class that the annotation makes of this JSON, if any."""
        kind, _ = split(hint)
        base: Any = ARRAYS.get(kind)
        if self.follow and not base and isinstance(kind, type) and not is_converted(kind):
            base = next((each for each in (tuple, list, dict, str, int, float) if issubclass(kind, each)), None)
        if type(plain) is not (list if base in ARRAYS else base):
            return None
        return base if kind is not tuple or self._fits(plain, tuple, hint) else None


def _why(plain: Any, hint: Any, form: str, subclasses: bool) -> str:
    kind, parts = split(hint)
    if kind is tuple and isinstance(plain, list) and parts and parts[-1] is not ... and len(parts) != len(plain):
        return f": expected {len(parts)} values, not {len(plain)}"
    if form == "object" and not subclasses:
        return "; in an event, convert it to the annotated class, or add its class to the annotation"
    return ", nor a subclass that this process has imported" if form == "object" else ""


def _is_json(plain: Any, note: Any) -> bool:
    """Whether `json` itself could have written the value."""
    if not note:
        return True
    items = list(plain.values()) if isinstance(plain, dict) else plain if isinstance(plain, list) else []
    notes = unpack("items", note, len(items))
    return note["is"] in ("atom", "list", "tuple", "dict") and all(map(_is_json, items, notes))


def _find(name: str, hints: list[Any], subclasses: bool) -> Any:
    """The class with this name. Its module only decides between several, because a sender's can be `__main__`."""
    kinds = [kind for kind, _ in map(split, hints) if isinstance(kind, type) and kind is not Any]
    for kind in kinds:
        if name_of(kind) == name:
            return kind
        if is_object(kind) and not subclasses:
            continue
        # These have subclasses all over a program, which no annotation means.
        if kind not in SCALARS and kind.__module__ not in ("builtins", "collections.abc"):
            # The newest first: `slots=True` leaves an earlier class of the same name behind.
            kinds.extend(reversed(type.__subclasses__(kind)))
    found = {name_of(kind): kind for kind in reversed(kinds) if kind.__name__ == name.partition(":")[2]}
    return found.popitem()[1] if len(found) == 1 else None


def _of_member(hint: Any, place: Any) -> Any:
    """The annotation of a container's member, by its key or index."""
    kind, parts = split(hint)
    if is_typed_dict(kind):
        return class_hints(kind).get(place, Any)
    if hasattr(kind, "_fields"):
        return class_hints(kind).get(kind._fields[place], Any)
    if isinstance(place, str):
        return parts[1] if len(parts) == 2 else Any
    return parts[place if kind is tuple and parts[-1] is not ... else 0] if parts else Any


def _as_subclass(value: Any, kind: Any) -> Any:
    """The value stays as it is unless the class makes an equal one of it."""
    with contextlib.suppress(*MISFITS):
        if (made := getattr(kind, "_make", kind)(value)) == value:
            return made
    return value
