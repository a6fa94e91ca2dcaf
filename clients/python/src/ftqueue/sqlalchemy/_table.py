"""The outbox's table, and how the relay's queries reach it."""

import asyncio
import contextlib
import dataclasses
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import Future
from typing import Any

import sqlalchemy as sa

from .._outbox.table import Table, flushing_sqlite, is_read
from .._outbox.watchdog import Watchdog, cut

Bind = sa.Engine | sa.Connection
_Rows = Sequence[Sequence[Any]]


def define(name: str, metadata: sa.MetaData) -> sa.Table:
    """The same as the model in `ftqueue.django.outbox`."""
    return sa.Table(
        name,
        metadata,
        sa.Column("id", sa.BigInteger().with_variant(sa.Integer(), "sqlite"), primary_key=True),
        sa.Column("created_at", sa.DateTime(timezone=True), nullable=False, server_default=sa.func.now()),
        sa.Column("target", sa.String(106), nullable=False),
        sa.Column("item", sa.LargeBinary(), nullable=False),
        sa.Column("event_group", sa.String(32)),
        sa.Column("request_id", sa.String(32)),
        sa.Column("batch", sa.String(32)),
        sa.Column("refusals", sa.Integer(), nullable=False, default=0),
        sa.Column("dead", sa.Boolean(), nullable=False, default=False),
        sa.Column("error", sa.Text(), nullable=False, default=""),
        sa.Index(f"{name}_target", "dead", "target", "id"),
        sa.Index(f"{name}_group", "event_group", "id"),
        sa.Index(f"{name}_batch", "batch"),
        # A relay names rows by their ids, so an id must never return.
        sqlite_autoincrement=True,
    )


def reach(table: sa.Table, bind: Bind, loop: asyncio.AbstractEventLoop | None, watchdog: Watchdog) -> Table:
    """The table for a relay. `loop` is that of an async engine, and runs in another thread."""
    is_watched = isinstance(bind, sa.Engine) and bind.dialect.name != "sqlite"

    def execute(statements: list[str], values: Mapping[str, Any], check: Callable[[int], None]) -> _Rows:
        query = _Query(bind, loop, statements, values, check)
        return watchdog.run(query.run, query.abort) if is_watched else query.run()

    return Table(_name(table, bind), execute, bind.dialect.name, watchdog.seconds if is_watched else None)


def _name(table: sa.Table, bind: Bind) -> str:
    # SQLAlchemy does not translate schemas in SQL that is given as text.
    schema = (bind.get_execution_options().get("schema_translate_map") or {}).get(table.schema, table.schema)
    preparer = bind.dialect.identifier_preparer
    return (f"{preparer.quote_schema(schema)}." if schema else "") + preparer.quote(table.name)


@dataclasses.dataclass
class _Query:
    bind: Bind
    loop: asyncio.AbstractEventLoop | None
    statements: list[str]
    values: Mapping[str, Any]
    check: Callable[[int], None]
    _driver: Any = None
    _on_loop: "Future[_Rows] | None" = None

    def run(self) -> _Rows:
        if not self.loop:
            return self._connect()
        self._on_loop = asyncio.run_coroutine_threadsafe(sa.util.greenlet_spawn(self._connect), self.loop)
        return self._on_loop.result()

    def abort(self) -> None:
        cut(self._driver)
        if self._on_loop:
            self._on_loop.cancel()

    def _connect(self) -> _Rows:
        if not isinstance(self.bind, sa.Engine):
            return self._execute(self.bind)
        is_sqlite = self.bind.dialect.name == "sqlite"
        with self.bind.connect() as connection, contextlib.ExitStack() as stack:
            self._driver = connection.connection.driver_connection
            # Once the pool has it back, it can be the app's.
            stack.callback(setattr, self, "_driver", None)
            # The engine may have AUTOCOMMIT, but a batch needs a rollback.
            connection.execution_options(isolation_level="SERIALIZABLE" if is_sqlite else "READ COMMITTED")
            if is_sqlite and not is_read(self.statements):
                stack.enter_context(flushing_sqlite(connection.connection, self._driver.in_transaction))
            return self._execute(connection)

    def _execute(self, connection: sa.Connection) -> _Rows:
        with connection.begin_nested() if connection.in_transaction() else connection.begin():
            for statement in self.statements:
                result = connection.execute(sa.text(statement), self.values)
            self.check(result.rowcount)
            return result.all() if result.returns_rows else []
