"""The values of signals, and their types."""

import json
from types import NoneType
from typing import Any, Generic, Literal, TypeVar, overload

from .._json.hints import choices, split, without_unknown
from .._json.notes import parse, to_text
from .._json.read import Reader
from .._json.write import write

T = TypeVar("T")


class TypedSignal(Generic[T]):
    """The name of a signal and the type of its value, for `Job.wait_for`, `Job.wait_for_any` and `Task.signal`.

    Args:
        name: 1 to 100 bytes, or it raises `ValueError`.
        expect: Any annotation. A send checks its value against it, and a wait converts the value to it.
    """

    @overload
    def __init__(self, name: str, expect: type[T]) -> None: ...

    @overload
    def __init__(self: "TypedSignal[Any]", name: str, expect: object) -> None: ...

    def __init__(self, name: str, expect: Any) -> None:
        if not 1 <= len(name.encode()) <= 100:
            raise ValueError(f"the name of a signal must have 1 to 100 bytes: {name!r}")
        self.name, self.expect = name, expect

    def __repr__(self) -> str:
        return f"TypedSignal({self.name!r}, {self.expect!r})"


def parts(signal: str | TypedSignal[Any], expect: Any = Any) -> tuple[str, Any]:
    """The name and the annotation."""
    return (signal.name, signal.expect) if isinstance(signal, TypedSignal) else (signal, expect)


def encoded(signal: str | TypedSignal[Any], value: object) -> tuple[str, bytes]:
    """The name and the body. Raises `TypeError` if a wait for this signal would not take the value."""
    (name, hint), plain = parts(signal), write(value)[0]
    try:
        converted(plain, hint)
    except TypeError as error:
        raise TypeError(f"the value of the signal {name!r} does not fit its type: {error}") from None
    return name, to_text(plain).encode(errors="backslashreplace")


def parsed(body: bytes) -> Any:
    try:
        # Python also reads what a checkpoint cannot hold, such as NaN.
        to_text(value := json.loads(body or "null"))
    except (ValueError, RecursionError):
        return body.decode(errors="replace")
    return value


def converted(plain: Any, hint: Any) -> Any:
    """Raises `TypeError` if it does not fit."""
    # A copy, so that a change that the function makes does not reach the next checkpoint.
    plain = json.loads(to_text(plain))
    hint = NoneType if hint is None else hint
    if hint is Any:
        return plain
    try:
        value = Reader(follow=True).read(without_unknown(plain, hint), [hint], None)
        # That converts what it can. This refuses the rest.
        plain, note = write(value)
        if value is None and not any(map(_takes_null, choices([hint]))):
            raise TypeError("it is null")
        Reader(exact=True).read(plain, [hint], parse(to_text(note)))
    except Exception as error:  # noqa: BLE001 - a constructor can raise anything
        raise TypeError(str(error)) from None
    return value


def _takes_null(choice: Any) -> bool:
    kind, values = split(choice)
    return kind in (Any, NoneType) or (kind is Literal and None in values)
