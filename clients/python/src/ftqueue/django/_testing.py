"""Lets a `FakeCluster` work inside the transaction of a `TestCase`."""

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any, TypeVar

import django
from asgiref.sync import async_to_sync, sync_to_async
from django.utils.module_loading import autodiscover_modules

from .. import App
from .._fake.caller import Caller
from . import _commit
from ._project import get_app

T = TypeVar("T")


class DjangoCaller(Caller):
    """Through asgiref, even the queries of an async job run on the test's thread, and so on its connection."""

    def __enter__(self) -> None:
        _commit.fakes.append([])

    def __exit__(self, *_: object) -> None:
        _commit.fakes.pop()

    def prepare(self, app: App | None) -> App:
        if (app := app or get_app()) is get_app():
            autodiscover_modules("tasks")
            if django.VERSION >= (6,):
                from .backend import add_tasks

                add_tasks(app)
        return app

    def flush(self) -> None:
        _commit.flush_to_fake()

    def block_on(self, work: Callable[[], Coroutine[Any, Any, T]]) -> T:
        async def main() -> T:
            return await work()

        return async_to_sync(main)()

    def _start(self, function: Callable[[], T]) -> asyncio.Future[T]:
        return asyncio.create_task(sync_to_async(function)())
