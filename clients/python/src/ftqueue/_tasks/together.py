"""Jobs that end while a call is in flight share the next one."""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Generic, TypeVar

from .._plain import convert

T = TypeVar("T")
R = TypeVar("R")


class Together(Generic[T, R]):
    """Makes one call at a time, with as many parts as a request can have."""

    def __init__(self, call: Callable[[list[T]], Awaitable[R]]) -> None:
        self._call = call
        self._calling = asyncio.Lock()
        self._next: tuple[list[T], asyncio.Task[R]] | None = None
        self._size = 0

    async def add(self, part: T, size: int = 0) -> R:
        """Returns or raises what the call with this part does. `size` is in bytes."""
        if not self._next or len(self._next[0]) == convert.MAX_ITEMS or self._size + size > convert.MAX_BYTES:
            parts: list[T] = []
            self._next, self._size = (parts, asyncio.create_task(self._send(parts))), 0
        parts, sending = self._next
        parts.append(part)
        self._size += size
        # No shield is needed: only the worker's shutdown cancels this, and it cancels all jobs that share the call.
        return await sending

    async def _send(self, parts: list[T]) -> R:
        async with self._calling:
            if self._next and self._next[0] is parts:
                self._next = None
            return await self._call(parts)
