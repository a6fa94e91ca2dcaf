"""What a worker needs of PostgreSQL."""

import weakref
from typing import Any

from django import db

from .._logger import log

_INTERVAL = "1s"
# A pooler such as PgBouncer makes up its process id. Behind it, the setting would reach the sessions of others.
_SET_INTERVAL = """SELECT set_config(name, %s, false) FROM pg_settings
    WHERE name = 'client_connection_check_interval' AND source = 'default' AND pg_backend_pid() = %s"""
# psycopg's default.
_POOL_SIZE = 4
# Django announces a pooled connection at each use.
_seen: weakref.WeakSet[Any] = weakref.WeakSet()
_refusing: set[str] = set()


def end_queries_with_process(connection: Any, **_: object) -> None:
    """Receives `connection_created`. By default, a killed job's query goes on waiting for its lock, and then commits."""
    raw = connection.connection
    if connection.vendor != "postgresql" or raw in _seen or connection.alias in _refusing:
        return
    _seen.add(raw)
    try:
        # A rollback would undo the setting. The driver refuses this if another receiver has begun a transaction.
        raw.autocommit = True
        try:
            with raw.cursor() as cursor:
                cursor.execute(_SET_INTERVAL, [_INTERVAL, raw.info.backend_pid])
        finally:
            raw.autocommit = connection.autocommit
    except connection.Database.Error:
        # As on Windows. Each further try would add an error to the server's log.
        if not raw.closed:
            _refusing.add(connection.alias)


def warn_of_small_pools(concurrency: int) -> None:
    # Not `connections.all()`, which would import the drivers of databases that the worker may never use.
    for alias, database in db.connections.settings.items():
        if (pool := database["OPTIONS"].get("pool")) and db.connections[alias].vendor == "postgresql":
            options = {} if pool is True else pool
            if (size := options.get("max_size") or options.get("min_size", _POOL_SIZE)) < concurrency:
                message = (
                    "the database %r has a pool of %d, so jobs can fail while they wait for a connection: "
                    "raise the pool's max_size to %d, or lower --concurrency"
                )
                log.warning(message, alias, size, concurrency)
