"""A step's final error as JSON, and the exception that later runs make of it."""

import contextlib
import json
from collections.abc import Iterator
from typing import Any

from .._json.load import MISFITS
from .._json.notes import to_text

# The most characters of a message, and of an attribute.
_MESSAGE, _ATTRIBUTE = 10_000, 1000


def describe(error: BaseException) -> dict[str, Any]:
    kind, *bases = (_name(it) for it in type(error).__mro__ if issubclass(it, Exception))
    fields = {name: it for name, it in vars(error).items() if _is_plain(it)}
    saved = {"class": kind, "message": str(error)[:_MESSAGE], "bases": bases, "fields": fields}
    if isinstance(error, ExceptionGroup):
        return saved | {"args": [error.message], "members": [describe(it) for it in error.exceptions]}
    return saved | {"args": list(error.args) if _is_plain(list(error.args)) else [saved["message"]]}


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
    args = json.loads(to_text(saved.get("args", [message])))
    args += [[rebuild(it) for it in saved["members"]]] if "members" in saved else []
    error = kind.__new__(kind, *args)
    object.__setattr__(error, "args", tuple(args))
    vars(error).update(json.loads(to_text(saved.get("fields", {}))))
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


def _is_plain(value: object) -> bool:
    with contextlib.suppress(*MISFITS):
        return len(text := to_text(value)) <= _ATTRIBUTE and bool(json.loads(text) == value)
    return False
