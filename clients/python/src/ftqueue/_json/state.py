"""The attributes of dataclasses and models, taken and put back without their constructors and validators."""

import dataclasses
import functools
import inspect
import types
from typing import Any

from .hints import is_model

FIELDS_SET = "__pydantic_fields_set__"


def state_of(value: Any) -> dict[str, Any]:
    kind: Any = type(value)
    state = {name: getattr(value, name) for name in _slots(kind) if hasattr(value, name)}
    code = _code(kind)
    return state | {name: each for name, each in getattr(value, "__dict__", {}).items() if name not in code}


def restore(kind: Any, state: dict[str, Any]) -> Any:
    """Raises `TypeError` if the state would hide a method, or lacks a field without a default."""
    value = object.__new__(kind)
    for name, each in state.items():
        if name in _slots(kind):
            object.__setattr__(value, name, each)
        elif name in _code(kind):
            raise TypeError(f"{name!r} is no attribute of a {kind.__name__}")
        else:
            vars(value)[name] = each
    # The sender's release can have fewer fields.
    for name, field in _fields(kind).items():
        if hasattr(value, name):
            continue
        if is_model(kind) and not field.is_required():
            default = field.get_default(call_default_factory=True)
        elif callable(field.default_factory):
            default = field.default_factory()
        elif not is_model(kind) and field.default is not dataclasses.MISSING:
            default = field.default
        elif field.init is False:
            continue
        else:
            raise TypeError(f"a {kind.__name__} needs {name!r}")
        object.__setattr__(value, name, default)
    return value


def _fields(kind: Any) -> dict[str, Any]:
    return kind.model_fields if is_model(kind) else {field.name: field for field in dataclasses.fields(kind)}


@functools.lru_cache(maxsize=1024)
def _slots(kind: type) -> list[str]:
    return [name for name, member in _members(kind).items() if isinstance(member, types.MemberDescriptorType)]


@functools.lru_cache(maxsize=1024)
def _code(kind: type) -> set[str]:
    """The names of methods and cached properties, and of what `Generic` notes in an instance."""
    names = {name for name, member in _members(kind).items() if inspect.isroutine(member)}
    return (names - _fields(kind).keys()) | {"__orig_class__"}


def _members(kind: type) -> dict[str, Any]:
    return {name: member for base in reversed(kind.__mro__) for name, member in vars(base).items()}
