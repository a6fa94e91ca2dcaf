"""How the relay's queries reach Django's connection, and how they get along with the app's on SQLite."""

import contextlib
import re
import threading
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from django import db
from django.db import transaction

from ..._outbox.table import flushing_sqlite, is_read
from ..._outbox.watchdog import Watchdog, cut


def execute(
    alias: str, statements: list[str], values: Mapping[str, Any], check: Callable[[int], None]
) -> Sequence[Sequence[Any]]:
    connection = db.connections[alias]
    try:
        with contextlib.ExitStack() as stack:
            # On SQLite, `atomic` takes the lock for writing. One read needs no transaction.
            if connection.vendor != "sqlite":
                stack.enter_context(transaction.atomic(alias))
            elif not is_read(statements):
                connection.ensure_connection()
                stack.enter_context(flushing_sqlite(connection.connection, connection.connection.in_transaction))
                stack.enter_context(transaction.atomic(alias))
            cursor = stack.enter_context(connection.cursor())
            for statement in statements:
                cursor.execute(re.sub(r":(\w+)", r"%(\1)s", statement), values)
            check(cursor.rowcount)
            return list(cursor.fetchall()) if cursor.description else []
    except db.Error:
        # The next query connects again. After a failover, this connection may lead to a read-only server.
        if not connection.in_atomic_block:
            connection.close()
        raise


def execute_watched(watchdog: Watchdog, alias: str, *arguments: Any) -> Sequence[Sequence[Any]]:
    """Lends the caller's connection to the watchdog's thread, because it can have a state, such as a tenant's schema."""
    connection, is_lent = db.connections[alias], threading.Event()

    def query() -> Sequence[Sequence[Any]]:
        db.connections[alias] = connection
        connection.inc_thread_sharing()
        is_lent.set()
        try:
            return execute(alias, *arguments)
        finally:
            connection.dec_thread_sharing()
            is_lent.clear()

    try:
        return watchdog.run(query, lambda: cut(connection.connection))
    finally:
        if is_lent.is_set():
            db.connections[alias] = db.connections.create_connection(alias)


def wait_for_sqlite(connection: Any, **_: Any) -> None:
    """Makes `atomic` lock a SQLite file with an outbox at its start, unless the settings choose a `transaction_mode`.

    Only there does SQLite wait for another writer, such as the relay. After a read it fails with "database is locked".
    """
    if connection.vendor != "sqlite" or connection.transaction_mode or connection.is_in_memory_db():
        return
    # Past Django, so that it counts as no query of the app.
    if connection.connection.execute("SELECT 1 FROM sqlite_master WHERE name = 'ftqueue_outbox'").fetchall():
        connection.transaction_mode = "IMMEDIATE"
