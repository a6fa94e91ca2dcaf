"""Traces, with the real SDK and an exporter in memory."""

import asyncio

import ftqueue
import pytest
from django.test import Client
from ftqueue.integrations.opentelemetry import Tracing
from opentelemetry import baggage, context
from opentelemetry.instrumentation.django import DjangoInstrumentor
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from opentelemetry.trace import SpanKind, StatusCode
from support import work


class Traces:
    def __init__(self):
        self.provider, self._exporter = TracerProvider(), InMemorySpanExporter()
        self.provider.add_span_processor(SimpleSpanProcessor(self._exporter))
        self.span = self.provider.get_tracer("test").start_as_current_span

    def __getitem__(self, name):
        (span,) = [span for span in self._exporter.get_finished_spans() if span.name == name]
        return span

    def path(self, name):
        """The names of the spans from the trace's root to this one."""
        by_id = {(span.context.trace_id, span.context.span_id): span for span in self._exporter.get_finished_spans()}
        parent = self[name].parent
        return [*self.path(by_id[parent.trace_id, parent.span_id].name), name] if parent else [name]


@pytest.fixture
def traces(client):
    traces = Traces()
    ftqueue.add_hook(hook := Tracing(tracer_provider=traces.provider))
    yield traces
    ftqueue.remove_hook(hook)


def test_one_trace_leads_from_a_request_to_its_jobs(postgres, traces):
    DjangoInstrumentor().instrument(tracer_provider=traces.provider)
    try:
        assert Client().post("/buy").status_code == 200
    finally:
        DjangoInstrumentor().uninstrument()
    work()
    for task in ("ship", "shop.tasks.confirm"):
        assert traces.path(f"process {task}") == ["POST buy", f"send {task}", f"process {task}"]
    sent, ran = traces["send ship"], traces["process ship"]
    assert (sent.kind, ran.kind) == (SpanKind.PRODUCER, SpanKind.CONSUMER)
    assert sent.attributes["messaging.message.id"] == ran.attributes["messaging.message.id"]
    assert ran.attributes["messaging.destination.name"] == "default"
    assert [link.context.span_id for link in ran.links] == [sent.context.span_id]
    assert sent.attributes["server.address"] == "127.0.0.1" and "ftqueue.topic" not in ran.attributes


def test_the_trace_and_its_baggage_go_on_through_follow_ups(traces):
    app, seen = ftqueue.App(), []

    @app.task
    async def second(job):
        with traces.span("query"):
            seen.append(baggage.get_baggage("tenant"))

    @app.task
    def first(job):
        job.then(second)

    async def request():
        context.attach(baggage.set_baggage("tenant", "acme"))
        await first.send_async()

    asyncio.run(request())
    app.run(until_empty=True)
    assert traces.path("query") == ["send first", "process first", "create second", "process second", "query"]
    assert seen == ["acme"]


def test_the_trace_goes_on_through_events(traces, ftqueue_cluster):
    app = ftqueue.App(name="shop")
    app.task(lambda job: job.publish("order.paid"), name="pay", topics="order.new")
    app.task(lambda job: None, name="book", topics="order.paid")
    app.declare()
    app.publish("order.new")
    app.run(until_empty=True)
    assert traces.path("process book") == ["send order.new", "process pay", "create order.paid", "process book"]
    assert traces["send order.new"].attributes["messaging.destination.name"] == "order.new"
    spans = [traces[name].attributes for name in traces.path("process book")]
    assert [span["ftqueue.topic"] for span in spans] == ["order.new", "order.new", "order.paid", "order.paid"]
    assert {f"{span['server.address']}:{span['server.port']}" for span in spans} == {ftqueue_cluster.endpoints[0]}


@pytest.mark.parametrize("headers", [{}, {"traceparent": "nonsense", "baggage": "%,;="}])
def test_an_item_without_a_valid_context_begins_a_trace(traces, client, headers):
    app = ftqueue.App()
    app.task(lambda job: None, name="plain")
    client.send("default", "{}", headers=headers)
    with traces.span("worker"):
        app.run(until_empty=True)
    assert traces.path("process plain") == ["process plain"]
    assert not traces["process plain"].links


def test_failures_are_errors_and_retries_are_not(traces, client):
    app = ftqueue.App()
    client.set_queue("default", max_attempts=1)

    @app.task
    def broken(job):
        raise KeyError("card")

    @app.task
    def later(job):
        raise ftqueue.Retry("busy")

    @app.task(time_limit=0.1)
    async def slow(job):
        await asyncio.Event().wait()

    for task in (broken, later, slow):
        task.send()
    app.run(until_empty=True)
    spans = [traces[f"process {name}"] for name in ("broken", "later", "slow")]
    assert [(span.status.status_code, span.attributes.get("error.type"), span.events[0].name) for span in spans] == [
        (StatusCode.ERROR, "KeyError", "exception"),
        (StatusCode.UNSET, None, "retry"),
        (StatusCode.ERROR, "JobStopped", "exception"),
    ]


def test_children_continue_the_trace_and_a_wait_is_no_error(traces, ftqueue_fake):
    app = ftqueue.App()
    child = app.task(lambda job: None, name="child")
    app.task(lambda job: job.spawn("parts", child, [{}]), name="parent").send()
    ftqueue_fake.run_one(app)
    ftqueue_fake.run_one(app)
    assert traces.path("process child") == ["send parent", "process parent", "create child", "process child"]
    waited = traces["process parent"]
    assert (waited.status.status_code, [event.name for event in waited.events]) == (StatusCode.UNSET, ["wait"])
