"""The backend for `django.tasks`."""

import asyncio
import functools
import json
from datetime import UTC, datetime, timedelta

import ftqueue
import pytest
from django.core.exceptions import ImproperlyConfigured
from django.core.management import call_command
from django.db import transaction
from django.tasks import default_task_backend, signals, task
from django.tasks.exceptions import InvalidTask
from django.test import override_settings
from ftqueue.django import get_app
from ftqueue.django.backend import Backend
from shop.models import Order
from support import waiting, work

calls = []


@pytest.fixture(autouse=True)
def _no_calls():
    calls.clear()


@task
def note(first, /, *more, **named):
    calls.append((first, more, named))


@task
async def note_async(text):
    calls.append((text, await Order.objects.acount()))


@task(takes_context=True)
def flaky(context):
    calls.append((context.attempt, context.task_result.id))
    if context.attempt == 1:
        raise ftqueue.Retry(delay=0)
    raise ftqueue.Reject("never")


@task(takes_context=True, priority=4)
def introspect(context):
    calls.append(context.task_result.task)


@task(backend="at_once")
async def endless():
    await asyncio.Event().wait()


@task(backend="dummy")
def foreign():
    calls.append("foreign")


def not_a_task():
    calls.append("not a task")


def steps():
    yield


async def steps_async():
    yield


def hidden(function):
    return functools.wraps(function)(lambda: function())


@task
@hidden
def hidden_steps():
    yield


@task
@hidden
async def hidden_coroutine():
    calls.append("coroutine")


@task(backend="dummy")
async def returns_steps():
    return steps_async()


@pytest.mark.parametrize("function", [steps, steps_async])
def test_a_generator_cannot_be_a_task(function):
    with pytest.raises(InvalidTask, match="generator"):
        task(function)


@pytest.mark.parametrize("undone", [hidden_steps, hidden_coroutine, returns_steps])
def test_a_task_that_returns_its_work_undone_is_dead(client, undone):
    undone.using(backend="default").enqueue()
    work()
    [item] = waiting(client)
    assert item.state == "dead" and "its code did not run" in item.last_error


def test_tasks_run_with_their_arguments(postgres, client):
    result = note.using(queue_name="mail").enqueue(1, (2,), job="a", id="b")
    assert (result.status, result.enqueued_at is None) == ("READY", False)
    work()
    asyncio.run(note_async.aenqueue("async"))
    work()
    foreign.using(backend="default").enqueue()
    work()
    assert calls == [(1, ([2],), {"job": "a", "id": "b"}), ("async", 0), "foreign"]
    assert not waiting(client) and not waiting(client, "mail")


def test_another_language_can_send_a_task_but_no_other_function(client):
    client.send("default", json.dumps({"args": [7]}), headers={"task": "test_backend.note"})
    client.send("default", "{}", headers={"task": "test_backend.not_a_task"})
    work()
    assert calls == [(7, (), {})]
    assert [item.headers["task"] for item in waiting(client)] == ["test_backend.not_a_task"]


def test_the_job_of_a_changed_task_says_what_to_do(client):
    note.enqueue(1)
    [item] = client.receive("default")
    client.ack([item])
    client.send("default", item.body, headers={**item.headers, "task": "moved.note"})
    client.send("default", "{}", headers=item.headers)
    call_command("ftqueue_worker", until_empty=True)
    moved, unfit = (each.last_error for each in waiting(client))
    assert "If it was renamed or moved, leave a task at that path" in moved
    assert "Give a new parameter a default" in unfit


def test_a_key_has_the_scope_of_its_task_and_arguments_follow_the_rules_of_django(client):
    result = note.using(backend="kept").enqueue((1, 2))
    assert [item.key_scope for item in waiting(client)] == [note.module_path]
    assert note.using(backend="kept").get_result(result.id).status == "READY"
    work()
    assert calls[0][0] == [1, 2]


def test_higher_priorities_run_first(client):
    priorities = [-100, -10, -1, 0, 1, 2, 3, 5, 10, 20, 50, 75, 100]
    for priority in priorities:
        note.using(priority=priority).enqueue(priority)
    work("--concurrency", "1")
    assert [call[0] for call in calls] == priorities[::-1]


def test_a_task_waits_for_its_time(client):
    due = datetime.now(UTC).replace(microsecond=0) + timedelta(days=1)
    note.using(run_after=due).enqueue("aware")
    with override_settings(USE_TZ=False, TIME_ZONE="Etc/GMT-2"):
        note.using(run_after=(due + timedelta(hours=2)).replace(tzinfo=None)).enqueue("naive")
    note.using(run_after=due - timedelta(days=2)).enqueue("past")
    work()
    assert [call[0] for call in calls] == ["past"]
    assert [item.due_time for item in waiting(client)] == [due, due]


def test_a_task_is_sent_on_commit_unless_its_backend_says_otherwise(postgres, client):
    with transaction.atomic():
        lines = ["tea"]
        result = note.enqueue(lines)
        lines.clear()
        assert result.enqueued_at is None and not waiting(client)
    assert result.enqueued_at
    with transaction.atomic():
        note.enqueue("rolled back")
        note.using(backend="at_once").enqueue("at once")
        transaction.set_rollback(True)
    assert [json.loads(item.body)["args"] for item in waiting(client)] == [[["tea"]], ["at once"]]


def test_a_job_that_the_cluster_would_refuse_fails_before_the_commit(postgres, client):
    with transaction.atomic():
        with pytest.raises(ftqueue.InvalidRequest, match="up to 1 MiB"):
            note.enqueue("x" * 1_200_000)
        with pytest.raises(ftqueue.InvalidRequest, match="366 days"):
            note.using(run_after=datetime.now(UTC) + timedelta(days=730)).enqueue("late")
        note.enqueue("valid")
    assert [json.loads(item.body)["args"] for item in waiting(client)] == [["valid"]]


@pytest.mark.parametrize(
    "options",
    [{"queue_name": "mail", "priority": 17}, {"backend": "kept", "run_after": datetime(2020, 1, 1, tzinfo=UTC)}],
)
def test_the_context_has_the_task_as_it_was_enqueued(client, options):
    introspect.using(**options).enqueue()
    work()
    assert calls == [introspect.using(**options)]


def test_a_job_runs_without_usable_options_of_its_sender(client):
    named = {"task": introspect.module_path}
    client.send("mail", "{}", headers=named, priority=-5)
    work()
    for header in ("{", "7", '{"backend": "gone"}', '{"priority": 101}'):
        client.send("default", "{}", headers=named | {"django.using": header})
    work()
    assert calls == [introspect.using(queue_name="mail", priority=-10), *[introspect] * 4]


def test_attempts_have_their_context_and_signals(client):
    seen = []

    def receive(signal, sender, task_result, **_):
        seen.append((signal, sender, task_result.status, [error.exception_class for error in task_result.errors]))

    for signal in (signals.task_enqueued, signals.task_started, signals.task_finished):
        signal.connect(receive)
    result = flaky.enqueue()
    work()
    work()
    assert calls == [(1, result.id), (2, result.id)]
    assert seen == [
        (signals.task_enqueued, Backend, "READY", []),
        (signals.task_started, Backend, "RUNNING", []),
        (signals.task_finished, Backend, "READY", []),
        (signals.task_started, Backend, "RUNNING", []),
        (signals.task_finished, Backend, "FAILED", [ftqueue.Reject]),
    ]
    assert [(item.state, item.last_error) for item in waiting(client)] == [("dead", "never")]


def test_a_receiver_that_fails_does_not_repeat_a_finished_job(client):
    def receive(task_result, **_):
        calls.append(task_result.status)
        raise RuntimeError

    signals.task_finished.connect(receive)
    note.enqueue(1)
    try:
        work()
    finally:
        signals.task_finished.disconnect(receive)
    assert calls[-1] == "SUCCESSFUL" and not waiting(client)


def test_a_test_of_the_project_gets_the_exception_of_a_job(client):
    flaky.enqueue()
    with pytest.raises(ftqueue.Reject, match="never"):
        call_command("ftqueue_worker", until_empty=True, raise_errors=True, retry_at_once=True, no_declare=True)


def test_the_time_limit_of_the_backend_stops_a_job(client):
    client.set_queue("default", max_attempts=1)
    endless.enqueue()
    work()
    assert "time limit" in waiting(client)[0].last_error


def test_mistakes_fail_at_the_sender(client):
    with pytest.raises(TypeError, match="wrong arguments for test_backend.note"):
        note.enqueue()
    with pytest.raises(TypeError, match="Unsupported type"):
        note.enqueue(object())
    assert not waiting(client)


def test_results_are_unsupported_without_their_option(client):
    assert not default_task_backend.supports_get_result
    with pytest.raises(NotImplementedError):
        note.enqueue(1).refresh()


def test_wrong_settings_are_named():
    with pytest.raises(ImproperlyConfigured, match="no option 'on_comit'"):
        Backend("default", {"OPTIONS": {"on_comit": False}})
    for path in ("shop.queue.missing", "shop.queue.ftqueue"):
        with override_settings(FTQUEUE_APP=path), pytest.raises(ImproperlyConfigured, match=path):
            get_app()


def test_a_project_needs_no_app_of_its_own(client):
    with override_settings(FTQUEUE_APP=None):
        note.enqueue(1)
        call_command("ftqueue_worker", "--until-empty")
    assert calls == [(1, (), {})]
