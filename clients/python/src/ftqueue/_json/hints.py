"""What annotations say."""

import dataclasses
import enum
import functools
import inspect
import sys
import types
import typing
from collections import abc
from collections.abc import Callable, Container, Iterable
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from typing import Any, TypeVar
from uuid import UUID

T = TypeVar("T")
ATOMS = frozenset([str, int, float, bool, types.NoneType])
# By class: how to write a value, how to read it, and from which types of JSON. A datetime is also a date.
SCALARS: dict[type, tuple[Callable[[Any], object], Callable[[Any], object], tuple[type, ...]]] = {
    UUID: (str, UUID, (str,)),
    Decimal: (str, lambda number: Decimal(str(number)), (str, int, float)),
    datetime: (lambda value: value.isoformat(), datetime.fromisoformat, (str,)),
    date: (lambda value: value.isoformat(), date.fromisoformat, (str,)),
    time: (lambda value: value.isoformat(), time.fromisoformat, (str,)),
    timedelta: (timedelta.total_seconds, lambda seconds: timedelta(seconds=seconds), (int, float)),
}
_SETS = {set: set, frozenset: frozenset, abc.Set: frozenset, abc.MutableSet: set}
ARRAYS = _SETS | {tuple: tuple} | dict.fromkeys([list, abc.Sequence, abc.Collection, abc.Iterable], list)
OBJECTS = (dict, abc.Mapping, abc.MutableMapping)


def split(hint: Any) -> tuple[Any, tuple[Any, ...]]:
    """The class and the parameters of an annotation. It looks through `NewType` and the aliases of `type`."""
    if isinstance(hint, typing.NewType):
        return split(hint.__supertype__)
    if type(hint).__name__ == "TypeAliasType":
        return split(resolve("alias.__value__", {"alias": hint}))
    kind = typing.get_origin(hint) or hint
    return types.UnionType if kind is typing.Union else kind, typing.get_args(hint)


def needs_conversion(hint: Any, outer: tuple[Any, ...] = ()) -> bool:
    # An alias can contain itself.
    if hint in outer:
        return False
    kind, parts = split(hint)
    if kind is types.UnionType or kind in ARRAYS or kind in OBJECTS:
        return kind in _SETS or any(needs_conversion(part, (*outer, hint)) for part in parts)
    return is_converted(kind)


def choices(hints: Iterable[Any]) -> list[Any]:
    """The annotations without their unions. One that no value can be checked against becomes `Any`."""
    found = []
    for hint in hints:
        kind, parts = split(hint)
        if kind in (types.UnionType, typing.Final):
            found += choices(parts or [Any])
        elif kind is typing.Literal:
            found += [type(part) if isinstance(part, enum.Enum) else hint for part in parts]
        elif isinstance(kind, typing.TypeVar):
            found += choices(kind.__constraints__ or [kind.__bound__ or Any])
        elif getattr(kind, "_is_protocol", False):
            found += [hint, Any]
        else:
            found.append(hint if isinstance(kind, type) and kind is not object else Any)
    return list(dict.fromkeys(found))


def is_converted(kind: Any) -> bool:
    return isinstance(kind, type) and (kind in SCALARS or issubclass(kind, enum.Enum) or is_object(kind))


def is_typed_dict(kind: Any) -> bool:
    """`typing.is_typeddict` misses those of `typing_extensions`, which Pydantic asks for."""
    return isinstance(kind, type) and hasattr(kind, "__required_keys__")


def is_object(kind: type) -> bool:
    return dataclasses.is_dataclass(kind) or is_model(kind)


def is_model(kind: type) -> bool:
    # A program that has a model has imported Pydantic.
    return "pydantic" in sys.modules and hasattr(kind, "model_validate_json")


@functools.lru_cache(maxsize=1024)
def class_hints(kind: Any) -> dict[str, Any]:
    """The annotations of a class and its bases."""
    hints: dict[str, Any] = {}
    for base in reversed(kind.__mro__):
        if not base.__module__.startswith("pydantic."):
            names = _names_of_module(base) | {base.__name__: base}
            hints |= {
                name: resolve(each, names) for name, each in _leniently(inspect.get_annotations, base, "format").items()
            }
    if is_model(kind):
        hints |= {name: resolve(field.annotation, {}) for name, field in kind.model_fields.items()}
    return hints


@functools.lru_cache(maxsize=1024)
def init_hints(kind: Any) -> dict[str, Any]:
    """The annotations of the fields that a dataclass's constructor takes."""
    hints = {}
    for field in dataclasses.fields(kind):
        if field.init:
            owners = (it for it in kind.__mro__ if field.name in _leniently(inspect.get_annotations, it, "format"))
            owner = next(owners, kind)
            hints[field.name] = resolve(field.type, _names_of_module(owner) | {owner.__name__: owner})
    return hints


def fields_in_json(kind: Any) -> dict[str, tuple[str, Any]]:
    """For each field of a dataclass or a model, its key in JSON and its annotation."""
    if is_model(kind):
        hints = class_hints(kind)
        return {name: (it.serialization_alias or name, hints[name]) for name, it in kind.model_fields.items()}
    return {name: (name, hint) for name, hint in init_hints(kind).items()}


def is_closed(kind: Any) -> bool:
    """Whether a dataclass or a model refuses further fields."""
    return not is_model(kind) or kind.model_config.get("extra") == "forbid"


def keys_of(kind: Any) -> set[str]:
    """All keys of JSON that can mean something to a dataclass or a model."""
    fields = kind.model_fields.values() if is_model(kind) else ()
    aliases = (getattr(it.validation_alias, "choices", [it.validation_alias]) for it in fields)
    names = {getattr(alias, "path", [alias])[0] for each in aliases for alias in each if alias}
    return {*class_hints(kind), *names}


def without_unknown(plain: Any, hint: Any, only: Container[str] | None = None, path: str = "") -> Any:
    """A dataclass ignores further fields, as a model does. A webhook or a newer sender can add some at any time.

    With `only`, paths of `at_default`, just those fields and the empty ones go, and also from models that forbid them.
    """
    kinds = [split(choice) for choice in choices([hint]) if choice is not types.NoneType]
    # In a union, the fields choose the class.
    if only is not None and type(plain) is dict and kinds and all(is_object(kind) for kind, _ in kinds):
        kinds = [max(kinds, key=lambda it: len(plain.keys() & keys_of(it[0])))]
    kind, parts = kinds[0] if len(kinds) == 1 else (Any, ())
    if type(plain) is dict and (dataclasses.is_dataclass(kind) or (only is not None and is_model(kind))):
        known, at = dict(fields_in_json(kind).values()), f"{path}/{kind.__name__}."
        is_open, keys = not is_closed(kind), keys_of(kind)
        return {
            key: without_unknown(each, known.get(key, Any), only, at + key)
            for key, each in plain.items()
            if key in known or (only is not None and (is_open or key in keys or (each and at + key not in only)))
        }
    if type(plain) is dict and kind in OBJECTS and parts:
        return {name: without_unknown(each, parts[-1], only, path) for name, each in plain.items()}
    if type(plain) is list and kind in ARRAYS and parts and parts[1:] in ((), (...,)):
        return [without_unknown(each, parts[0], only, path) for each in plain]
    return plain


def signature_of(function: Callable[..., object], *, follow_wrapped: bool = True) -> inspect.Signature:
    """`inspect.signature`, but no annotation makes it fail. `resolve` evaluates them."""
    read = functools.partial(inspect.signature, follow_wrapped=follow_wrapped)
    return _leniently(read, function, "annotation_format")


def _leniently(read: Callable[..., T], owner: object, keyword: str) -> T:
    """Since Python 3.14, reading annotations evaluates them. A name can be defined later, or only for type checkers."""
    if sys.version_info >= (3, 14):
        from annotationlib import Format

        try:
            return read(owner, **{keyword: Format.FORWARDREF})
        except Exception:  # noqa: BLE001 - that format forgives only unknown names, and not `module.unknown`
            return read(owner, **{keyword: Format.STRING})
    return read(owner)


def names_of_function(function: Callable[..., object]) -> dict[str, Any]:
    inner = inspect.unwrap(function)
    while isinstance(inner, functools.partial):
        inner = inspect.unwrap(inner.func)
    return getattr(inner, "__globals__", None) or _names_of_module(inner)


def _names_of_module(member: object) -> dict[str, Any]:
    return getattr(sys.modules.get(getattr(member, "__module__", "")), "__dict__", {})


def resolve(annotation: Any, names: dict[str, Any]) -> Any:
    """Evaluates one annotation. It is `Any` if that fails, as for a name that only type checkers import."""
    if isinstance(annotation, type):
        return Any if annotation is inspect.Parameter.empty else annotation
    try:
        hint = typing.get_type_hints(types.SimpleNamespace(__annotations__={"it": annotation}), names)["it"]
        hash(hint)
    except Exception:  # noqa: BLE001 - an annotation can be any expression
        return Any
    return hint
