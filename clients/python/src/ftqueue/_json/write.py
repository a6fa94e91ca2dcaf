"""Writing a value as JSON and a note, by its class."""

import copy
import dataclasses
import enum
import functools
import json
import sys
from collections.abc import Mapping
from datetime import timedelta
from typing import Any

from .hints import ATOMS, SCALARS, init_hints, is_model, is_object
from .notes import BASES, Note, name_of, pack, to_text
from .same import same
from .state import restore, state_of
from .unset import has_fixed_defaults, mark_unset, note_unset


@dataclasses.dataclass(frozen=True)
class Writer:
    lean: bool = False
    """Leave out unset fields, so that they arrive unset without a note."""
    careful: bool = False
    """Try each object's constructor, and note the object's state if that changes it."""
    in_model: bool = False

    def write(self, value: Any) -> tuple[Any, Note]:
        kind = type(value)
        if kind in ATOMS:
            return value, None
        if isinstance(value, str | int | float):
            return json.loads(to_text(value)), {"is": "atom", "class": name_of(kind)}
        if isinstance(value, enum.Enum):
            plain, inner = self.write(value.value)
            return plain, {"is": "enum", "class": name_of(kind), "value": inner}
        if is_object(kind):
            plain, note = self._object(value, kind)
            return plain, {"is": "object", "class": name_of(kind)} | note
        for name, base in BASES.items():
            if isinstance(value, Mapping if base is dict else base):
                plain, note = self._base(value, base)
                if kind is not base:
                    note["class"] = name_of(kind)
                return plain, {"is": name} | note if note or base not in (list, dict) else None
        if not self.in_model:
            raise TypeError(f"a {kind.__name__} cannot be written as JSON")
        return _adapted(value, kind), {"is": "adapted", "class": name_of(kind)}

    def _base(self, value: Any, base: type) -> tuple[Any, dict[str, Any]]:
        if base is timedelta and timedelta(seconds=value.total_seconds()) != value:
            raise TypeError("this timedelta would lose its microseconds")
        if base in SCALARS:
            return SCALARS[base][0](value), {}
        pairs = [self.write(each) for each in (value.values() if base is dict else value)]
        if base in (set, frozenset):
            # Equal sets get equal bodies, which a repeated `request_id` needs.
            pairs.sort(key=lambda pair: (to_text(pair[0]), repr(pair[1])))
        items, note = [plain for plain, _ in pairs], pack("items", [note for _, note in pairs])
        if base is not dict:
            return items, note
        keys = dict((key, of) if type(key) is str else (to_text(key), [of]) for key, of in map(self.write, value))
        if len(keys) < len(items):
            raise TypeError("two keys would become the same text")
        return dict(zip(keys, items, strict=True)), note | pack("keys", list(keys.values()))

    def _object(self, value: Any, kind: Any) -> tuple[Any, dict[str, Any]]:
        fields = {}
        if is_model(kind):
            note = note_unset(value)
            lean = self.lean and bool(note) and has_fixed_defaults(value)
            plain = json.loads(value.model_dump_json(by_alias=True, round_trip=True, exclude_unset=lean))
        else:
            fields = {name: self.write(getattr(value, name)) for name in init_hints(kind)}
            plain = {name: each for name, (each, _) in fields.items()}
            note = {"fields": {name: inner for name, (_, inner) in fields.items() if inner}}
        if not self.careful or same(value, rebuilt := _rebuilt(value, kind, plain, note)):
            return plain, note
        try:
            return plain, self._state(value, kind, plain, fields)
        except TypeError:
            if same(value, rebuilt, loose=True):
                return plain, note
            raise

    def _state(self, value: Any, kind: Any, plain: Any, written: dict[str, tuple[Any, Note]]) -> dict[str, Any]:
        writer = dataclasses.replace(self, in_model=self.in_model or is_model(kind))
        state, notes = {}, {}
        for name, each in state_of(value).items():
            try:
                if is_model(kind) and (field := kind.model_fields.get(name)) and field.exclude:
                    # It can be a secret, so it is never stored.
                    if same(each, field.get_default(call_default_factory=True)):
                        continue
                    raise TypeError("it is excluded from JSON, so it would be lost")
                is_written = name in written and getattr(value, name) is each
                part, notes[name] = written[name] if is_written else writer.write(each)
            except TypeError as error:
                raise TypeError(f"{kind.__name__}.{name}: {error}") from None
            if not (isinstance(plain, dict) and name in plain and to_text(plain[name]) == to_text(part)):
                state[name] = part
        return {"fields": notes, "state": state}


@functools.lru_cache(maxsize=1024)
def adapter(kind: Any) -> Any:
    return sys.modules["pydantic"].TypeAdapter(kind)


def _adapted(value: Any, kind: Any) -> Any:
    try:
        text = adapter(kind).dump_json(value)
        got = adapter(kind).validate_json(text)
    except Exception:  # noqa: BLE001 - the classes of these errors differ between releases of Pydantic
        raise TypeError(f"a {kind.__name__} cannot be written as JSON") from None
    if not same(value, got):
        raise TypeError(f"a {kind.__name__} would change on its way through JSON")
    return json.loads(text)


def _rebuilt(value: Any, kind: Any, plain: Any, note: Note) -> Any:
    """What the constructor makes of the object's own fields; None if it refuses them."""
    try:
        if not is_model(kind):
            return kind(**{name: _copied(getattr(value, name)) for name in init_hints(kind)})
        model = kind.model_validate_json(json.dumps(plain))
    except Exception:  # noqa: BLE001 - a constructor can raise anything
        return None
    mark_unset(model, note)
    return model


def _copied(value: Any) -> Any:
    """A constructor can change its arguments in place. Unlike `deepcopy`, this passes over a lock in an object."""
    kind: Any = type(value)
    if kind in (list, tuple):
        return kind(map(_copied, value))
    if kind is dict:
        return {key: _copied(each) for key, each in value.items()}
    if is_object(kind) and not isinstance(value, enum.Enum):
        # Other attributes can lead back to the parent.
        names = kind.model_fields if is_model(kind) else init_hints(kind)
        state = state_of(value)
        for name, each in state.items():
            if name in names:
                state[name] = _copied(each)
            elif type(each) in (list, dict, set):
                state[name] = each.copy()
        return restore(kind, state)
    try:
        return copy.deepcopy(value)
    except TypeError:
        return value
