"""Failures of jobs in Sentry: `sentry_sdk.init(integrations=[FTQueueIntegration()])`, in senders and in workers."""

import contextlib
import weakref
from collections.abc import Iterator
from typing import TYPE_CHECKING

import sentry_sdk
from sentry_sdk.integrations import Integration
from sentry_sdk.scope import add_global_event_processor

from .. import Hook, Job, Retry, Send, add_hook

if TYPE_CHECKING:
    from sentry_sdk.types import Event, Hint

__all__ = ["FTQueueIntegration"]

# Sentry's names, and those in an item. OpenTelemetry has a header `baggage` too.
_HEADERS = {"sentry-trace": "sentry-trace", "baggage": "sentry-baggage"}


class FTQueueIntegration(Integration):
    """Gives each job its own scope and its sender's trace, and reports each attempt that fails.

    `Retry` and a cancelled job are not failures. The integration adds no arguments to an event.
    """

    identifier = "ftqueue"

    @staticmethod
    def setup_once() -> None:
        hook = _Reporting()
        add_hook(hook)
        add_global_event_processor(hook.unless_reported)


class _Reporting(Hook):
    def __init__(self) -> None:
        self._reported: weakref.WeakSet[Job] = weakref.WeakSet()

    @contextlib.contextmanager
    def around_send(self, send: Send) -> Iterator[None]:
        if _is_enabled():
            values = {"sentry-trace": sentry_sdk.get_traceparent(), "baggage": sentry_sdk.get_baggage()}
            send.headers |= {_HEADERS[name]: value for name, value in values.items() if value}
        yield

    @contextlib.contextmanager
    def around_job(self, job: Job) -> Iterator[None]:
        if not _is_enabled():
            yield
            return
        with sentry_sdk.isolation_scope() as scope:
            # The worker's breadcrumbs are its log lines about other jobs.
            scope.clear_breadcrumbs()
            scope.set_tags({"ftqueue.task": job.task, "ftqueue.queue": job.item.queue})
            scope.set_context("ftqueue", {"item": job.id, "attempt": job.attempts})
            sentry_sdk.get_current_scope().set_transaction_name(job.task, source="task")
            headers = job.item.headers
            sentry_sdk.continue_trace({name: headers[ours] for name, ours in _HEADERS.items() if ours in headers})
            try:
                yield
            except BaseException as error:
                if not (isinstance(error, Retry) or job.cancelled):
                    self._report(job, error)
                raise

    def _report(self, job: Job, error: BaseException) -> None:
        self._reported.add(job)
        with sentry_sdk.new_scope() as scope:
            scope.add_event_processor(_as_unhandled)
            sentry_sdk.capture_exception(error)

    def unless_reported(self, event: "Event", hint: "Hint") -> "Event | None":
        """Drops the event that Sentry makes of the worker's log line about a failure. The hook has reported that."""
        record = hint.get("log_record")
        about = record.args if record and record.name == "ftqueue" and isinstance(record.args, tuple) else ()
        return None if any(isinstance(each, Job) and each in self._reported for each in about) else event


def _as_unhandled(event: "Event", _: "Hint") -> "Event":
    for raised in event.get("exception", {}).get("values", [])[-1:]:
        raised["mechanism"] = (raised.get("mechanism") or {}) | {"type": "ftqueue", "handled": False}
    return event


def _is_enabled() -> bool:
    """Sentry sets an integration up once, but a later `init` may leave it out."""
    return sentry_sdk.get_client().get_integration(FTQueueIntegration) is not None
