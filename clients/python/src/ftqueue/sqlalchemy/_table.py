"""The outbox's table, and how the relay's queries reach it."""

import asyncio
from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

import sqlalchemy as sa

if TYPE_CHECKING:
    from sqlalchemy.ext.asyncio import AsyncConnection, AsyncEngine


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


def execute(
    bind: sa.Engine | sa.Connection, statements: list[str], values: Mapping[str, Any], check: Callable[[int], None]
) -> Sequence[Sequence[Any]]:
    if isinstance(bind, sa.Engine):
        # The engine may have AUTOCOMMIT, but a batch needs a rollback.
        level = "SERIALIZABLE" if bind.dialect.name == "sqlite" else "READ COMMITTED"
        with bind.connect() as connection:
            return execute(connection.execution_options(isolation_level=level), statements, values, check)
    with bind.begin_nested() if bind.in_transaction() else bind.begin():
        for statement in statements:
            result = bind.execute(sa.text(statement), values)
        check(result.rowcount)
        return result.all() if result.returns_rows else []


def execute_on_loop(
    loop: asyncio.AbstractEventLoop, bind: "AsyncEngine | AsyncConnection", *arguments: Any
) -> Sequence[Sequence[Any]]:
    """`execute` for another thread than that of the engine's event loop."""
    plain = getattr(bind, "sync_connection", None) or bind.sync_engine
    return asyncio.run_coroutine_threadsafe(sa.util.greenlet_spawn(execute, plain, *arguments), loop).result()
