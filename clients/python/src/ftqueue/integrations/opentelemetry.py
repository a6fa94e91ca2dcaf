"""One trace from a request to its jobs: `ftqueue.add_hook(Tracing())`, in senders and in workers."""

import contextlib
from collections.abc import Iterator, Sequence

from opentelemetry import context, propagate, trace
from opentelemetry.trace import Link, Span, SpanKind, StatusCode

from .. import Hook, Job, Retry, Send

__all__ = ["Tracing"]


class Tracing(Hook):
    """Makes a span for each send, and a child of it for each attempt. No span has a task's arguments.

    The context travels in the item's headers, as the global propagator writes it: by default `traceparent`,
    `tracestate` and `baggage`.

    Args:
        tracer_provider: By default the global one, even if that is set later.
    """

    def __init__(self, *, tracer_provider: trace.TracerProvider | None = None) -> None:
        self._tracer = trace.get_tracer("ftqueue", tracer_provider=tracer_provider)

    @contextlib.contextmanager
    def around_send(self, send: Send) -> Iterator[None]:
        # The conventions say `create` for a message that is sent later.
        operation = "create" if send.follow_up else "send"
        with self._span(operation, SpanKind.PRODUCER, send, send.queue, send.topic) as span:
            if len(send.items) != 1:
                span.set_attribute("messaging.batch.message_count", len(send.items))
            propagate.inject(send.headers)
            yield
            if len(send.ids) == 1 and send.ids[0] is not None:
                span.set_attribute("messaging.message.id", str(send.ids[0]))

    @contextlib.contextmanager
    def around_job(self, job: Job) -> Iterator[None]:
        # On an empty context, so that an item without headers begins a trace and does not join the worker's.
        token = context.attach(propagate.extract(job.item.headers, context.Context()))
        try:
            # The conventions ask for the link even if the sender is also the parent.
            sender = trace.get_current_span().get_span_context()
            links = [Link(sender)] if sender.is_valid else []
            with self._span("process", SpanKind.CONSUMER, job, job.item.queue, job.item.topic, links) as span:
                span.set_attributes({"messaging.message.id": str(job.id), "ftqueue.attempt": job.attempts})
                yield
                if job.waiting:
                    span.add_event("wait")
        finally:
            context.detach(token)

    @contextlib.contextmanager
    def _span(
        self, operation: str, kind: SpanKind, of: Send | Job, queue: str, topic: str, links: Sequence[Link] = ()
    ) -> Iterator[Span]:
        task, destination = of.task, queue or topic
        attributes: dict[str, str | int] = {
            "messaging.system": "ftqueue",
            "messaging.operation.name": operation,
            "messaging.operation.type": operation,
            "messaging.destination.name": destination,
        }
        # An event has no task.
        attributes |= {"ftqueue.task": task} if task else {}
        attributes |= {"ftqueue.topic": topic} if topic else {}
        if of.endpoints:
            # The first one stands for the cluster, so that a service map shows one broker, also after a failover.
            host, _, port = of.endpoints[0].rpartition(":")
            attributes |= {"server.address": host.strip("[]"), "server.port": int(port)}
        # The library's own recording would count `Retry` as an error, and miss `JobStopped`.
        with self._tracer.start_as_current_span(
            f"{operation} {task or destination}",
            kind=kind,
            links=links,
            attributes=attributes,
            record_exception=False,
            set_status_on_exception=False,
        ) as span:
            try:
                yield span
            except Retry as retry:
                span.add_event("retry", {"ftqueue.reason": str(retry)})
                raise
            except BaseException as error:
                span.record_exception(error)
                span.set_attribute("error.type", type(error).__qualname__)
                span.set_status(StatusCode.ERROR, str(error))
                raise
