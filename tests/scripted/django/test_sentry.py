"""Error reports, with the real SDK and a transport in memory."""

import asyncio
import logging
import threading

import django
import ftqueue
import pytest
import sentry_sdk
from ftqueue.integrations.sentry import FTQueueIntegration
from sentry_sdk.integrations.logging import LoggingIntegration
from sentry_sdk.transport import Transport
from support import TIMEOUT, waiting, work


def start_sentry(*integrations):
    events = []

    class Memory(Transport):
        def capture_envelope(self, envelope):
            events.extend(filter(None, [envelope.get_event()]))

    # Version 3 makes events of log lines only on request.
    integrations = [*integrations, LoggingIntegration(event_level=logging.ERROR)]
    sentry_sdk.init(
        dsn="http://key@127.0.0.1/1", transport=Memory, integrations=integrations, auto_enabling_integrations=False
    )
    return events


@pytest.fixture
def events(client):
    client.set_queue("default", max_attempts=1)
    with sentry_sdk.isolation_scope():
        yield start_sentry(FTQueueIntegration())
    sentry_sdk.get_client().close()
    sentry_sdk.get_global_scope().set_client(None)


def test_each_failure_appears_once(events, client):
    app = ftqueue.App()

    @app.task
    def broken(job):
        raise KeyError("card")

    @app.task
    async def rejected(job):
        raise ftqueue.Reject("no such address")

    @app.task(time_limit=0.1)
    async def slow(job):
        await asyncio.Event().wait()

    @app.task
    def later(job):
        raise ftqueue.Retry

    @app.task
    async def cancelled(job):
        await app.async_client.change_items("default", "cancel", [job.id])
        await asyncio.Event().wait()

    ids = {task.name: task.send() for task in app.tasks.values()}
    app.run(until_empty=True)
    raised = [(event.get("transaction"), event["exception"]["values"][-1]) for event in events]
    assert sorted((task, error["type"]) for task, error in raised) == [
        ("broken", "KeyError"),
        ("rejected", "Reject"),
        ("slow", "JobStopped"),
    ]
    assert all(error["mechanism"]["handled"] is False for _, error in raised)
    for event in events:
        assert event["contexts"]["ftqueue"] == {"item": ids[event["tags"]["ftqueue.task"]], "attempt": 1}

    logging.getLogger("ftqueue").error("the cluster refuses %s", "something")
    assert len(events) == 4


if django.VERSION >= (6,):
    from django import tasks

    @tasks.task
    def fail():
        raise KeyError("thread")

    @tasks.task
    async def fail_async():
        raise KeyError("async")

    def test_a_failure_of_a_django_task_appears_once_although_django_logs_it(events):
        fail.enqueue()
        fail_async.enqueue()
        work()
        assert sorted(event["transaction"] for event in events) == ["test_sentry.fail", "test_sentry.fail_async"]
        assert [event["exception"]["values"][-1]["type"] for event in events] == ["KeyError"] * 2


@pytest.mark.parametrize("concurrency", [1, 4])
def test_no_job_sees_the_scope_of_another(events, concurrency):
    app, all_began = ftqueue.App(), threading.Barrier(concurrency, timeout=TIMEOUT)
    sentry_sdk.set_tag("of", "worker")

    def mark(name):
        sentry_sdk.set_tag(name, "yes")
        sentry_sdk.set_user({"id": name})
        sentry_sdk.add_breadcrumb(category="test", message=name)

    @app.task
    def threaded(job, name):
        mark(name)
        all_began.wait()
        raise ValueError(name)

    @app.task
    async def awaited(job, name):
        mark(name)
        await asyncio.to_thread(all_began.wait)
        raise ValueError(name)

    threaded.send_many([{"name": "a"}, {"name": "b"}])
    awaited.send_many([{"name": "c"}, {"name": "d"}])
    app.run(until_empty=True, concurrency=concurrency)
    assert len(events) == 4
    for event in events:
        name = event["exception"]["values"][-1]["value"]
        assert event["tags"].keys() == {name, "of", "ftqueue.task", "ftqueue.queue"}
        assert event["user"] == {"id": name}
        assert [crumb["message"] for crumb in event["breadcrumbs"]["values"]] == [name]


def test_a_failure_has_the_trace_of_its_sender_or_a_new_one(events, client):
    app = ftqueue.App()
    broken = app.task(lambda job: 1 / 0, name="broken")
    sender = sentry_sdk.get_traceparent().partition("-")[0]
    broken.send()
    client.push("default", ["{}", "{}", ftqueue.NewItem("{}", headers={"sentry-trace": "?", "sentry-baggage": "?"})])
    app.run(until_empty=True, concurrency=1)
    traces = [event["contexts"]["trace"]["trace_id"] for event in events]
    assert traces[0] == sender and len(set(traces)) == 4


def test_it_is_off_if_a_later_init_leaves_it_out(events, client):
    events, app = start_sentry(), ftqueue.App()
    app.task(lambda job: 1 / 0, name="broken").send()
    app.run(until_empty=True)
    assert waiting(client)[0].headers == {"task": "broken"}
    assert [event.get("logger") for event in events] == ["ftqueue"]


def test_a_wait_is_no_event_but_a_swallowed_one_is(events):
    app = ftqueue.App()
    child = app.task(lambda job: None, name="child")

    @app.task
    def parent(job, swallows):
        job.spawn("parts", child, [{}])
        try:
            job.join()
        except ftqueue.Waiting:
            if not swallows:
                raise

    parent.send(swallows=False)
    parent.send(swallows=True)
    app.run(until_empty=True)
    assert [event["exception"]["values"][-1]["type"] for event in events] == ["FlowError"]
