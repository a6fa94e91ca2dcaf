"""A step's final error as JSON, and the exception that later runs make of it."""

import contextlib
import json
from collections.abc import Iterator
from typing import Any

from .._json.load import MISFITS
from .._json.notes import to_text
from .._json.tags import tagged, untagged

# The most characters of a message, and of an attribute.
_MESSAGE, _ATTRIBUTE = 10_000, 1000


def describe(error: BaseException) -> dict[str, Any]:
    kind, *bases = (_name(it) for it in type(error).__mro__ if issubclass(it, Exception))
    kept = {name: pair for name, it in (vars(error) | {"args": list(error.args)}).items() if (pair := _kept(it))}
    fields, tags = {name: it[0] for name, it in kept.items()}, {name: it[1] for name, it in kept.items() if it[1]}
    saved = {"class": kind, "message": str(error)[:_MESSAGE], "bases": bases, "fields": fields, "tags": tags}
    if isinstance(error, ExceptionGroup):
        return saved | {"args": [error.message], "members": [describe(it) for it in error.exceptions]}
    return saved | {"args": fields.pop("args", [saved["message"]])}


def is_gone(saved: dict[str, Any]) -> bool:
    return all(it.__qualname__ != saved.get("class", "").partition(":")[2] for it in _subclasses(Exception))


def rebuild(saved: dict[str, Any]) -> Exception:
    """Nothing is imported. If this process lacks the class, or cannot make it, the nearest base stands in."""
    message, kinds = str(saved.get("message")), list(dict.fromkeys(_subclasses(Exception)))
    for name in (saved.get("class", ""), *saved.get("bases", ())):
        # A deploy can move a class. One inside a function is made again in each run, so the newest counts.
        exact = [it for it in kinds if _name(it) == name]
        moved = [it for it in kinds if it.__qualname__ == name.partition(":")[2] and it.__module__ != "builtins"]
        for kind in exact[-1:] or (moved if len(moved) == 1 else ()):
            with contextlib.suppress(Exception):
                return _instance(kind, saved, message)
    return Exception(message)


def _instance(kind: type[Exception], saved: dict[str, Any], message: str) -> Exception:
    """It does not call the constructor, whose arguments are unknown."""
    plain = json.loads(to_text(saved.get("fields", {}) | {"args": saved.get("args", [message])}))
    fields = {name: untagged(it, saved.get("tags", {}).get(name)) for name, it in plain.items()}
    args = fields.pop("args")
    args += [[rebuild(it) for it in saved["members"]]] if "members" in saved else []
    error = kind.__new__(kind, *args)
    object.__setattr__(error, "args", tuple(args))
    vars(error).update(fields)
    with contextlib.suppress(Exception):
        if str(error) == message:
            return error
    # Its text needs something that was not saved.
    names = {"__str__": lambda _: message, "__module__": kind.__module__, "__qualname__": kind.__qualname__}
    stand_in: Any = type(kind.__name__, (kind,), names | {"_stands_in": True})
    return _instance(stand_in, saved, message)


def _subclasses(kind: type[Exception]) -> Iterator[type[Exception]]:
    yield kind
    for each in type.__subclasses__(kind):
        if "_stands_in" not in vars(each):
            yield from _subclasses(each)


def _name(kind: type) -> str:
    return f"{kind.__module__}:{kind.__qualname__}"


def _kept(value: object) -> tuple[Any, Any] | None:
    """Its JSON and its tag. A value such as an `IntEnum` has only JSON."""
    for write in (tagged, lambda it: (it, None)):
        with contextlib.suppress(*MISFITS):
            plain, tag = write(value)
            if len(text := to_text(plain)) <= _ATTRIBUTE and untagged(json.loads(text), tag) == value:
                return plain, tag
    return None
