"""A transactional outbox: a job is sent if, and only if, its transaction commits.

Add `ftqueue.django.outbox` to INSTALLED_APPS. It is an app of its own, so only projects that use it get its table.
"""

import functools
from collections.abc import Iterable, Mapping
from contextlib import AbstractContextManager
from typing import Any, ParamSpec, Unpack

from asgiref.sync import sync_to_async
from django import db
from django.apps import apps as registry
from django.core.exceptions import ImproperlyConfigured
from django.db import transaction

from ... import ItemOptions, NewItem, Task, TypedSignal
from ..._outbox import rows
from ..._outbox.relay import Relay, RelayOptions
from ..._outbox.table import Table
from ..._outbox.watchdog import Watchdog
from .._commit import after_commit, fakes
from .._project import get_app
from . import _database

__all__ = [
    "Outbox",
    "RelayOptions",
    "cancel",
    "cancel_async",
    "publish",
    "publish_async",
    "relay",
    "send",
    "send_async",
    "send_many",
    "send_many_async",
    "signal",
    "signal_async",
]

P = ParamSpec("P")


class Outbox:
    """The outbox in the database with this alias. By default, and for this module's functions, the routers choose."""

    def __init__(self, database: str | None = None) -> None:
        self._database = database

    def send(self, task: Task[P], /, *args: P.args, **kwargs: P.kwargs) -> None:
        """Writes a job in the open transaction, or commits it at once if there is none. Give options by `task.using`.

        Raises:
            TypeError: As `Task.send` does.
            ValueError: The cluster would refuse the job: it is too large, or an option is out of its range.
            TransactionManagementError: Only another database has an open transaction.
        """
        self._push(task, [task.item(*args, **kwargs)])

    async def send_async(self, task: Task[P], /, *args: P.args, **kwargs: P.kwargs) -> None:
        """`send` for asyncio. It uses the connection of Django's async queries, and so any transaction that they are in."""
        await sync_to_async(self._push)(task, [task.item(*args, **kwargs)])

    def send_many(self, task: Task[Any], arguments: Iterable[Mapping[str, Any]]) -> None:
        """Writes a job for each mapping of keyword arguments."""
        self._push(task, [task.item(**each) for each in arguments])

    async def send_many_async(self, task: Task[Any], arguments: Iterable[Mapping[str, Any]]) -> None:
        """`send_many` for asyncio."""
        await sync_to_async(self.send_many)(task, arguments)

    def publish(
        self,
        topic: str,
        arguments: Mapping[str, Any] | None = None,
        *,
        request_id: str | None = None,
        **options: Unpack[ItemOptions],
    ) -> None:
        """Writes an event of `App.publish`, as `send` writes a job."""
        self._insert(rows.of_event(get_app(), topic, arguments, request_id, options))

    async def publish_async(
        self,
        topic: str,
        arguments: Mapping[str, Any] | None = None,
        *,
        request_id: str | None = None,
        **options: Unpack[ItemOptions],
    ) -> None:
        """`publish` for asyncio."""
        await sync_to_async(self.publish)(topic, arguments, request_id=request_id, **options)

    def signal(self, task: Task[Any], key: str, name: str | TypedSignal[Any], value: object = None) -> None:
        """Writes a `Task.signal` by key. It comes after the earlier sends to its queue, and before the later ones.

        If the relay finds no such job, the row stays in the table as dead. It raises as `send` does.
        """
        self._insert(rows.of_call(get_app(), task, key, (name, value)))

    async def signal_async(self, task: Task[Any], key: str, name: str | TypedSignal[Any], value: object = None) -> None:
        """`signal` for asyncio."""
        await sync_to_async(self.signal)(task, key, name, value)

    def cancel(self, task: Task[Any], key: str) -> None:
        """Writes a `Task.cancel` by key, in order like a `signal`. If there is no such job, it does nothing."""
        self._insert(rows.of_call(get_app(), task, key))

    async def cancel_async(self, task: Task[Any], key: str) -> None:
        """`cancel` for asyncio."""
        await sync_to_async(self.cancel)(task, key)

    def relay(self, **options: Unpack[RelayOptions]) -> None:
        """Sends committed rows to the cluster until it is stopped."""
        Relay(get_app().client, self._table, options).run()

    def _push(self, task: Task[Any], items: list[NewItem]) -> None:
        self._insert(rows.of_jobs(get_app(), task, items))

    def _insert(self, sending: AbstractContextManager[rows.Rows]) -> None:
        model, alias = _model(), self._connection().alias
        in_atomic = [each.alias for each in db.connections.all(initialized_only=True) if each.in_atomic_block]
        if in_atomic and alias not in in_atomic:
            message = f"the outbox is in the database {alias!r}, so a rollback of {in_atomic[0]!r} would keep the job"
            raise transaction.TransactionManagementError(message)
        with sending as new:
            model.objects.using(alias).bulk_create([model(**row) for row in new], batch_size=1000)
        if fakes:
            after_commit(lambda: self.relay(until_empty=True))

    def _connection(self) -> Any:
        return db.connections[self._database or db.router.db_for_write(_model())]

    def _table(self, watchdog: Watchdog) -> Table:
        connection = self._connection()
        name = connection.ops.quote_name(_model()._meta.db_table)
        if connection.vendor == "sqlite" or connection.in_atomic_block:
            return Table(name, functools.partial(_database.execute, connection.alias), connection.vendor, None)
        execute = functools.partial(_database.execute_watched, watchdog, connection.alias)
        return Table(name, execute, connection.vendor, watchdog.seconds)


def _model() -> Any:
    # Django imports this module before it allows models.
    if not registry.is_installed(__name__):
        raise ImproperlyConfigured(f"add {__name__!r} to INSTALLED_APPS, and run migrate")
    return registry.get_model("ftqueue_outbox", "Row")


_default = Outbox()
send = _default.send
send_async = _default.send_async
send_many = _default.send_many
send_many_async = _default.send_many_async
publish = _default.publish
publish_async = _default.publish_async
signal = _default.signal
signal_async = _default.signal_async
cancel = _default.cancel
cancel_async = _default.cancel_async
relay = _default.relay
