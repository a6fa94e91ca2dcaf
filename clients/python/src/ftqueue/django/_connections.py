"""Gives a job's database connections the care that Django gives those of a request."""

import contextlib
import functools
from collections.abc import Iterator

from asgiref.sync import SyncToAsync, ThreadSensitiveContext
from django import db
from django.db.backends.signals import connection_created

from .. import Hook, Job
from . import _postgres, _threads
from ._commit import fakes, in_own_atomic


class Connections(Hook):
    """Closes broken and outdated connections. Django opens a new one at the next query."""

    @contextlib.contextmanager
    def around_job(self, job: Job) -> Iterator[None]:
        job._in_transaction = in_own_atomic
        # The job of a fake cluster has the test's connection. Closing that would end the test's transaction.
        if fakes:
            yield
            return
        _set_up_worker()
        # With DEBUG, Django keeps each query.
        db.reset_queries()
        db.close_old_connections()
        try:
            with _own_thread_for_queries():
                yield
        finally:
            db.close_old_connections()


@functools.cache
def _set_up_worker() -> None:
    """At the first job, so that a web server's connections stay as they are."""
    _threads.close_after_calls()
    connection_created.connect(_threads.close_with_thread)
    connection_created.connect(_postgres.end_queries_with_process)


@contextlib.contextmanager
def _own_thread_for_queries() -> Iterator[None]:
    """Gives the queries of an async job their own thread and connection, as under ASGI.

    By default all async jobs would share one connection, which no job could close without harm to the others.
    This is `async with ThreadSensitiveContext()` for a hook, which cannot await.
    """
    context = ThreadSensitiveContext()  # type: ignore[no-untyped-call, unused-ignore]
    token = SyncToAsync.thread_sensitive_context.set(context)
    try:
        yield
    finally:
        SyncToAsync.thread_sensitive_context.reset(token)
        # asgiref starts the thread at the first query.
        if thread := SyncToAsync.context_to_thread_executor.pop(context, None):
            thread.submit(db.connections.close_all)
            thread.shutdown(wait=False)
