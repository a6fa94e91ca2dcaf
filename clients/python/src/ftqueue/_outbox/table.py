"""The relay's queries. Each is one short transaction, so no lock is held during a call of the cluster.

A *batch* is the rows of one request. Its random name is committed to its rows before the request is sent, and names
the request. So any relay can send any batch at any time, and the cluster executes it once. A batch is made only of rows
that wait for no row outside it, which keeps the order.

A database can show a commit that a crash would still undo. So a relay sends a batch only after a write of its own to those
rows has reached the disk. The log is flushed in order, so that covers the senders' commits too.
"""

import contextlib
import math
import secrets
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from .._plain import convert

# Runs statements with `:name` parameters in one transaction, and returns the rows of the last. Before the commit, it
# calls the third argument with the number of rows that this one has changed.
Execute = Callable[[list[str], Mapping[str, Any], Callable[[int], None]], Sequence[Sequence[Any]]]
_SETTINGS = {
    # PostgreSQL's statistics usually say that the table is empty. It would then read and sort a backlog for each batch.
    "enable_seqscan": "off",
    "enable_sort": "off",
    "jit": "off",
    "synchronous_commit": "on",
}
# The locks of a relay that is cut off must not hold up the others.
_TIMEOUTS = ("statement_timeout", "idle_in_transaction_session_timeout")
# A row that somebody has locked must not hold up other queues. In seconds.
_LOCK_TIMEOUT = 1
_LOCK_NOT_AVAILABLE = "55P03"
# Gives a row unless the role's policies plainly allow it to read, update and delete all rows.
_IS_RESTRICTED = """SELECT 1 FROM unnest(ARRAY['r', 'w', 'd']) command
    WHERE row_security_active(CAST(:name AS text)) AND NOT COALESCE((
        SELECT bool_or(polpermissive AND is_all) AND bool_and(polpermissive OR is_all)
        FROM pg_policy, unnest(polroles) grantee, COALESCE(pg_get_expr(polqual, polrelid) = 'true', NOT polpermissive) is_all
        WHERE polrelid = to_regclass(CAST(:name AS text)) AND CAST(polcmd AS text) IN ('*', command)
            AND CASE grantee WHEN 0 THEN TRUE ELSE pg_has_role(grantee, 'USAGE') END), FALSE)"""
# How often a relay tries for a batch in one round. Another relay can be first, and a policy can forbid the change.
_TRIES = 10
_SQLITE_FULL = 2
# What the cluster adds to the size of a job, at most: its topic, its push time and some lengths.
_OVERHEAD = 200


class Row(NamedTuple):
    id: int
    target: str
    item: bytes
    batch: str
    request_id: str | None
    refusals: int


class Kept(NamedTuple):
    """A row that leaves its batch, and stays in the table."""

    id: int
    refusals: int
    item: bytes | None = None
    dead: bool = False
    error: str = ""


class QueryFailed(Exception):
    """Its cause is the error of the database."""


class Locked(QueryFailed):
    """An open transaction has a lock that the query needs."""


class _Taken(Exception):
    """Another relay was first."""


class Table:
    """`name` is quoted already. `timeout` is in seconds, and None for a transaction that is not the relay's own."""

    def __init__(self, name: str, execute: Execute, database: str, timeout: float | None) -> None:
        # By default MySQL ignores case, and would put the jobs of two queues into one batch.
        if database not in ("postgresql", "sqlite"):
            raise ValueError(f"the outbox needs PostgreSQL or SQLite, not {database}")
        self._name = name
        settings = _SETTINGS | (dict.fromkeys(_TIMEOUTS, str(math.ceil(timeout * 1000))) if timeout else {})
        settings |= {"lock_timeout": f"{_LOCK_TIMEOUT}s"} if timeout else {}
        calls = ", ".join(f"set_config('{setting}', '{value}', TRUE)" for setting, value in settings.items())
        self._before = [f"SELECT {calls}"] if database == "postgresql" else []
        self._execute = execute

    def targets(self) -> Iterator[str]:
        """The queues and topics that have rows. DISTINCT would read the whole backlog of a full queue each time."""
        last = ""
        query = "SELECT target FROM {} WHERE dead = FALSE AND target > :last ORDER BY dead, target LIMIT 1"
        while found := self._run(query, last=last):
            yield (last := found[0][0])

    def is_restricted(self) -> bool:
        """Whether row-level security can keep rows from this relay."""
        return bool(self._before and self._run(_IS_RESTRICTED, name=self._name))

    def next_batch(self, target: str, limit: int) -> list[Row]:
        """An unfinished batch, or else a new one of up to `limit` rows. Empty if no row can be sent."""
        query = "SELECT id, target, item, batch, request_id, refusals FROM {} WHERE batch = :batch"
        for _ in range(_TRIES):
            if not (first := self._first_rows(target, limit)):
                break
            with contextlib.suppress(_Taken):
                found = next((batch for batch, *_ in first if batch), None)
                batch = self._take_over(found) if found else self._new_batch(target, _one_request(first))
                if rows := self._run(query, batch=batch):
                    return sorted(Row(*row) for row in rows)
        return []

    def delete(self, batch: str, kept: Sequence[Kept]) -> None:
        """Deletes the batch's other rows. Of several relays with this batch, the first one decides."""
        changes: list[str] = []
        values: dict[str, Any] = {}
        for at, row in enumerate(kept):
            columns = {name: value for name, value in row._asdict().items() if name != "id" and value is not None}
            new = ", ".join(f"{name} = :{name}{at}" for name in columns)
            changes.append(f"UPDATE {{}} SET batch = NULL, {new} WHERE id = {row.id:d} AND batch = :batch")
            values |= {f"{name}{at}": value for name, value in columns.items()}
        self._run([*changes, "DELETE FROM {} WHERE batch = :batch"], batch=batch, **values)

    def note(self, batch: str, error: str) -> None:
        self._run("UPDATE {} SET error = :error WHERE batch = :batch", batch=batch, error=error)

    def dissolve(self, batch: str, error: str) -> None:
        """Only for a batch that the cluster has not stored and never will."""
        change = "UPDATE {} SET batch = NULL, refusals = refusals + 1, error = :error WHERE batch = :batch"
        self._run(change, batch=batch, error=error)

    def share_refusals(self, row: Row) -> None:
        """Raises the count of the waiting rows with this row's request_id. It reads the backlog of the row's target."""
        change = """UPDATE {} SET refusals = :refusals WHERE dead = FALSE AND target = :target
            AND request_id = :request_id AND refusals < :refusals AND COALESCE(batch, '') = ''"""
        self._run(change, target=row.target, request_id=row.request_id, refusals=row.refusals)

    def set_dead(self, rows: Sequence[Row], error: str) -> None:
        change = "UPDATE {} SET batch = NULL, dead = TRUE, error = :error WHERE batch = :batch AND "
        self._run(change + _among([row.id for row in rows]), batch=rows[0].batch, error=error)

    def _first_rows(self, target: str, limit: int) -> Sequence[Sequence[Any]]:
        # Ranges stand for `=` here. With that, the planner can go by id, through the backlog of another queue.
        query = """SELECT batch, id, LENGTH(item), request_id FROM {0} r
            WHERE dead = FALSE AND target BETWEEN :target AND :target"""
        if target.startswith("topic:"):
            # One queue can get the events of several topics, so their groups keep their order across topics.
            query += """ AND (event_group IS NULL OR (
                SELECT e.id FROM {0} e
                WHERE e.event_group >= r.event_group AND (e.event_group, e.id) < (r.event_group, r.id)
                    AND e.target <> r.target AND e.dead IS NOT TRUE
                ORDER BY e.event_group, e.id LIMIT 1) IS NULL)"""
        return self._run(f"{query} ORDER BY target, id LIMIT {limit:d}", target=target)

    def _new_batch(self, target: str, ids: list[int]) -> str:
        def all_or_none(changed: int) -> None:
            # The remaining rows could overtake those that the other relay has.
            if changed != len(ids):
                raise _Taken

        batch = secrets.token_hex(16)
        # Written so that no index but that of the ids can serve it: the others would lead to the whole backlog.
        change = "UPDATE {} SET batch = :batch WHERE COALESCE(batch, '') = '' AND dead IS NOT TRUE AND "
        # After a crash, PostgreSQL can give the ids of lost rows to others.
        self._run(f"{change}target || '' = :target AND {_among(ids)}", all_or_none, batch=batch, target=target)
        return batch

    def _take_over(self, batch: str) -> str:
        """Writes its name again, because the relay that chose it may have ended before that was on the disk."""

        def some(changed: int) -> None:
            if not changed:
                raise _Taken

        self._run("UPDATE {} SET batch = :batch WHERE batch = :batch", some, batch=batch)
        return batch

    def _run(
        self, sql: str | list[str], check: Callable[[int], None] = lambda _: None, **values: Any
    ) -> Sequence[Sequence[Any]]:
        statements = [each.format(self._name) for each in ([sql] if isinstance(sql, str) else sql)]
        try:
            return self._execute([*self._before, *statements], values, check)
        except _Taken:
            raise
        except Exception as error:
            # Drivers have no common class: SQLAlchemy passes on what asyncpg raises while it connects.
            kind = Locked if _state(error) == _LOCK_NOT_AVAILABLE else QueryFailed
            raise kind(f"a query of the outbox failed: {type(error).__name__}: {error}") from error


def _state(error: BaseException | None) -> str | None:
    """The SQLSTATE, from the driver's error among the causes."""
    while error and not (state := getattr(error, "sqlstate", None) or getattr(error, "pgcode", None)):
        error = error.__cause__
    return str(state) if error else None


def is_read(statements: list[str]) -> bool:
    return statements[-1].startswith("SELECT")


@contextlib.contextmanager
def flushing_sqlite(connection: Any, in_transaction: bool) -> Iterator[None]:
    """Makes commits on this DB-API connection wait for the disk. SQLite cannot change that within a transaction."""
    with contextlib.closing(connection.cursor()) as cursor, contextlib.ExitStack() as undo:
        cursor.execute("PRAGMA synchronous")
        [(level,)] = cursor.fetchall()
        if level < _SQLITE_FULL and not in_transaction:
            cursor.execute(f"PRAGMA synchronous = {_SQLITE_FULL}")
            undo.callback(cursor.execute, f"PRAGMA synchronous = {level}")
        yield


def _one_request(first: Sequence[Sequence[Any]]) -> list[int]:
    """The ids of the first rows that fit into a request. A cancel, or a job with a request_id, goes alone."""
    ids: list[int] = []
    size = 0
    for _, id, length, request_id in first:
        size += length + _OVERHEAD
        if request_id not in (None, "", "signal") or size > convert.MAX_BYTES:
            return ids or [id]
        ids.append(id)
    return ids


def _among(ids: list[int]) -> str:
    return f"id IN ({', '.join(f'{id:d}' for id in ids)})"
