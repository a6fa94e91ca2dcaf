"""Lets an exception pass that refuses assignments, as a frozen dataclass does.

`contextlib` assigns `__traceback__` and `__context__` to the exceptions that pass through it. The refusal of that, such
as `FrozenInstanceError`, then takes the place of the exception.
"""

import contextlib
import functools
import itertools
import traceback
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import AbstractAsyncContextManager, AbstractContextManager
from types import TracebackType
from typing import Generic, ParamSpec, TypeVar

P = ParamSpec("P")
T = TypeVar("T")


def original(error: BaseException) -> BaseException:
    """The exception that `error` has replaced in `contextlib`; or else `error` itself."""
    frames = (frame for frame, _ in traceback.walk_tb(error.__traceback__))
    for caller, called in itertools.pairwise(frames):
        code = called.f_code
        if caller.f_globals is vars(contextlib) and code.co_name == "__setattr__" and code.co_argcount:
            refusing = called.f_locals.get(code.co_varnames[0])
            if isinstance(refusing, BaseException):
                return refusing
    return error


def add_note(error: BaseException, note: str) -> None:
    """The method of this name would assign `__notes__`."""
    vars(error).setdefault("__notes__", [])
    error.add_note(note)


def contextmanager(function: Callable[P, Iterator[T]]) -> Callable[P, AbstractContextManager[T]]:
    """As that of `contextlib`, for a block that runs the application's code."""
    make = contextlib.contextmanager(function)
    return functools.wraps(function)(lambda *args, **kwargs: _Passing(make(*args, **kwargs)))


def asynccontextmanager(function: Callable[P, AsyncIterator[T]]) -> Callable[P, AbstractAsyncContextManager[T]]:
    make = contextlib.asynccontextmanager(function)
    return functools.wraps(function)(lambda *args, **kwargs: _AsyncPassing(make(*args, **kwargs)))


class _Passing(Generic[T]):
    def __init__(self, manager: AbstractContextManager[T]) -> None:
        self._manager = manager

    def __enter__(self) -> T:
        return self._manager.__enter__()

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> bool | None:
        try:
            return self._manager.__exit__(kind, error, trace)
        except Exception as raised:
            if (meant := original(raised)) is raised:
                raise
        return _pass_on(meant, error, trace)


class _AsyncPassing(Generic[T]):
    def __init__(self, manager: AbstractAsyncContextManager[T]) -> None:
        self._manager = manager

    async def __aenter__(self) -> T:
        return await self._manager.__aenter__()

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> bool | None:
        try:
            return await self._manager.__aexit__(kind, error, trace)
        except Exception as raised:
            if (meant := original(raised)) is raised:
                raise
        return _pass_on(meant, error, trace)


def _pass_on(meant: BaseException, of_block: BaseException | None, trace: TracebackType | None) -> bool:
    """Call it outside the `except`, or the refusal becomes the exception's context."""
    if meant is not of_block:
        raise meant
    BaseException.with_traceback(meant, trace)
    return False
