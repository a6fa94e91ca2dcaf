"""Which transactions a send must wait for."""

import functools
import threading
import weakref
from typing import Any

from asgiref.sync import AsyncToSync
from django.db import connections
from django.db.backends.signals import connection_created

from .._logger import log

# Django hides a thread's connections from a coroutine, even from one that the thread waits for inside `atomic`.
_by_thread = weakref.WeakKeyDictionary[threading.Thread, weakref.WeakSet[Any]]()
# Of psycopg's `TransactionStatus`.
_IDLE, _IN_TRANSACTION = 0, 2


def _note(connection: Any, **_: object) -> None:
    _by_thread.setdefault(threading.current_thread(), weakref.WeakSet()).add(connection)


connection_created.connect(_note)


def transactions() -> list[Any]:
    """The caller's connections that a rollback could still change."""
    found = dict.fromkeys(connections.all(initialized_only=True))
    threads = [threading.current_thread()]
    # Once `async_to_sync` has returned, its thread can be in the transaction of another request.
    if (outer := getattr(AsyncToSync.executors, "current", None)) and not outer._broken:
        threads.append(outer._work_thread)
    for thread in threads:
        found |= dict.fromkeys(_by_thread.get(thread, ()))
    return [each for each in found if each.in_atomic_block or _awaits_manual_commit(each)]


def is_own(connection: Any) -> bool:
    """For one of `transactions`: whether the program has opened it. A `TestCase` never commits its own blocks."""
    return not connection.atomic_blocks or not all(block._from_testcase for block in connection.atomic_blocks)


def _awaits_manual_commit(connection: Any) -> bool:
    """Only after a write, because a program that only reads may never commit."""
    if (raw := connection.connection) is None or connection.autocommit:
        return False
    if connection.vendor == "sqlite":
        return bool(raw.in_transaction)
    if connection.vendor != "postgresql":
        _warn_once(connection.alias)
        return False
    if (status := raw.info.transaction_status) != _IN_TRANSACTION:
        return not raw.closed and status != _IDLE
    with raw.cursor() as cursor:
        cursor.execute("SELECT pg_current_xact_id_if_assigned() IS NOT NULL")
        return bool(cursor.fetchone()[0])


@functools.cache
def _warn_once(alias: str) -> None:
    message = "the database %r has autocommit off, so a send outside atomic() does not wait for its commit: send inside atomic()"
    log.warning(message, alias)
