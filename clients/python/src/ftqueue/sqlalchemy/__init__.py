"""A transactional outbox for SQLAlchemy 2: a job is sent if, and only if, its transaction commits."""

import asyncio
import functools
import threading
from collections.abc import Iterable, Mapping
from contextlib import AbstractContextManager
from typing import TYPE_CHECKING, Any, ParamSpec, TypeAlias, Unpack

import sqlalchemy as sa

from .. import App, ItemOptions, Task, TypedSignal
from .._outbox import rows
from .._outbox.relay import Relay, RelayOptions
from . import _table

if TYPE_CHECKING:
    # These need greenlet, which a program without asyncio may lack.
    from sqlalchemy.ext.asyncio import AsyncConnection, AsyncEngine, AsyncSession, async_scoped_session
    from sqlalchemy.orm import Session, scoped_session

__all__ = ["Outbox", "RelayOptions"]

P = ParamSpec("P")
_Session: TypeAlias = "Session | scoped_session[Any] | sa.Connection"
_AsyncSession: TypeAlias = "AsyncSession | async_scoped_session[Any] | AsyncConnection"


class Outbox:
    """Adds the table `name` to your metadata, so that your migrations create it. The relay sends through `app`.

    Attributes:
        table: The table.
    """

    def __init__(self, app: App, metadata: sa.MetaData, *, name: str = "ftqueue_outbox") -> None:
        self._app = app
        self.table = _table.define(name, metadata)

    def send(self, session: _Session, task: Task[P], /, *args: P.args, **kwargs: P.kwargs) -> None:
        """Writes a job in the session's transaction. Give options by `task.using`.

        Raises:
            TypeError: As `Task.send` does.
            ValueError: The cluster would refuse the job: it is too large, or an option is out of its range.
        """
        self._insert(session, rows.of_jobs(self._app, task, [task.item(*args, **kwargs)]))

    async def send_async(self, session: _AsyncSession, task: Task[P], /, *args: P.args, **kwargs: P.kwargs) -> None:
        """`send` for asyncio."""
        await self._insert_async(session, rows.of_jobs(self._app, task, [task.item(*args, **kwargs)]))

    def send_many(self, session: _Session, task: Task[Any], arguments: Iterable[Mapping[str, Any]]) -> None:
        """Writes a job for each mapping of keyword arguments."""
        self._insert(session, rows.of_jobs(self._app, task, [task.item(**each) for each in arguments]))

    async def send_many_async(
        self, session: _AsyncSession, task: Task[Any], arguments: Iterable[Mapping[str, Any]]
    ) -> None:
        """`send_many` for asyncio."""
        await self._insert_async(session, rows.of_jobs(self._app, task, [task.item(**each) for each in arguments]))

    def publish(
        self,
        session: _Session,
        topic: str,
        arguments: Mapping[str, Any] | None = None,
        *,
        request_id: str | None = None,
        **options: Unpack[ItemOptions],
    ) -> None:
        """Writes an event of `App.publish` in the session's transaction. It raises as `send` does."""
        self._insert(session, rows.of_event(self._app, topic, arguments, request_id, options))

    async def publish_async(
        self,
        session: _AsyncSession,
        topic: str,
        arguments: Mapping[str, Any] | None = None,
        *,
        request_id: str | None = None,
        **options: Unpack[ItemOptions],
    ) -> None:
        """`publish` for asyncio."""
        await self._insert_async(session, rows.of_event(self._app, topic, arguments, request_id, options))

    def signal(
        self, session: _Session, task: Task[Any], key: str, name: str | TypedSignal[Any], value: object = None
    ) -> None:
        """Writes a `Task.signal` by key. It comes after the earlier sends to its queue, and before the later ones.

        If the relay finds no such job, the row stays in the table as dead. It raises as `send` does.
        """
        self._insert(session, rows.of_call(self._app, task, key, (name, value)))

    async def signal_async(
        self, session: _AsyncSession, task: Task[Any], key: str, name: str | TypedSignal[Any], value: object = None
    ) -> None:
        """`signal` for asyncio."""
        await self._insert_async(session, rows.of_call(self._app, task, key, (name, value)))

    def cancel(self, session: _Session, task: Task[Any], key: str) -> None:
        """Writes a `Task.cancel` by key, in order like a `signal`. If there is no such job, it does nothing."""
        self._insert(session, rows.of_call(self._app, task, key))

    async def cancel_async(self, session: _AsyncSession, task: Task[Any], key: str) -> None:
        """`cancel` for asyncio."""
        await self._insert_async(session, rows.of_call(self._app, task, key))

    def relay(self, engine: sa.Engine | sa.Connection, **options: Unpack[RelayOptions]) -> None:
        """Sends committed rows to the cluster until it is stopped. Only a test that never commits gives a connection."""
        self._relay(engine, None, options)

    async def relay_async(self, engine: "AsyncEngine | AsyncConnection", **options: Unpack[RelayOptions]) -> None:
        """`relay` for asyncio. If it is cancelled, it finishes its batch first."""
        loop, stop = asyncio.get_running_loop(), options.setdefault("stop", threading.Event())
        plain = getattr(engine, "sync_connection", None) or engine.sync_engine
        running = loop.run_in_executor(None, self._relay, plain, loop, options)
        try:
            await asyncio.shield(running)
        except asyncio.CancelledError:
            stop.set()
            await running
            raise

    def _relay(self, bind: _table.Bind, loop: asyncio.AbstractEventLoop | None, options: RelayOptions) -> None:
        Relay(self._app.client, functools.partial(_table.reach, self.table, bind, loop), options).run()

    @property
    def _inserting(self) -> sa.Insert:
        # Without RETURNING, so that a sender needs only the grant INSERT.
        return self.table.insert().inline()

    def _insert(self, session: _Session, sending: AbstractContextManager[rows.Rows]) -> None:
        with sending as new:
            if new and asyncio.iscoroutine(result := session.execute(self._inserting, new)):
                result.close()
                raise TypeError("an async session needs the methods that end in _async, such as send_async")

    async def _insert_async(self, session: _AsyncSession, sending: AbstractContextManager[rows.Rows]) -> None:
        with sending as new:
            if new:
                await session.execute(self._inserting, new)
