"""The fields that still have their default, which code from before them can leave out.

A path such as `order/Order.lines/Line.currency` stands for that field in all members of the containers on the way. It
names the classes, so that an object of a new class does not pass for one of an old class.
"""

from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from .hints import fields_in_json, is_closed, is_model, is_object
from .same import Comparison
from .unset import fields_of


def at_default(values: Iterable[Any], path: str, outer: frozenset[int] = frozenset()) -> Iterator[str]:
    """`values` are all that stand at this path."""
    objects = {id(each): each for each in _members(values)}
    kinds = {type(each) for each in objects.values()}
    # A validator can link a child to its parent.
    if len(kinds) != 1 or not is_object(kind := kinds.pop()) or not outer.isdisjoint(objects):
        return
    for name, (key, _) in fields_in_json(kind).items():
        column = [getattr(each, name, None) for each in objects.values()]
        inner = f"{path}/{kind.__name__}.{key}"
        if is_closed(kind) and all(_is_default(each, kind, name) for each in column):
            yield inner
        yield from at_default(column, inner, outer.union(objects))


def _members(values: Iterable[Any]) -> Iterator[Any]:
    for value in values:
        if isinstance(value, Mapping | list | tuple | set | frozenset):
            yield from _members(value.values() if isinstance(value, Mapping) else value)
        elif value is not None:
            yield value


def _is_default(value: Any, kind: Any, name: str) -> bool:
    """It calls no factory: that can have effects, and what it makes, such as a new UUID, is data."""
    if not (field := (kind.model_fields if is_model(kind) else kind.__dataclass_fields__).get(name)):
        return False
    if (made := type(value)) is not field.default_factory:
        return Comparison().same(value, field.default)
    if is_object(made):
        return all(_is_default(each, made, inner) for inner, each in fields_of(value).items())
    return made in (list, dict, set, tuple, frozenset) and not value
