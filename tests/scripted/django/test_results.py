"""Results of Django's tasks."""

import asyncio

import ftqueue
import pytest
from django.tasks import task, task_backends
from django.tasks.exceptions import TaskResultDoesNotExist, TaskResultMismatch
from support import work


@task(backend="kept", takes_context=True)
def add(context, first, second):
    if context.attempt == 1:
        raise ftqueue.Retry(delay=0)
    return first + second, add.get_result(context.task_result.id).status


@task(backend="kept")
async def make(kind):
    return {"object": object, "none": lambda: None}[kind]()


def test_a_result_has_the_task_as_it_was_enqueued(client):
    id = make.using(priority=17).enqueue("none").id
    assert make.get_result(id).task.priority == 17
    work()
    assert (make.get_result(id).status, make.get_result(id).task.priority) == ("SUCCESSFUL", 17)


def test_a_result_follows_its_job(client):
    result = add.enqueue(1, second=2)
    result.refresh()
    assert (result.status, result.attempts, result.errors, result.is_finished) == ("READY", 0, [], False)
    work()
    work()
    result.refresh()
    assert (result.status, result.return_value, result.attempts) == ("SUCCESSFUL", [3, "RUNNING"], 2)
    assert result.enqueued_at <= result.started_at <= result.finished_at
    again = asyncio.run(add.aget_result(result.id))
    assert (again.id, again.args, again.kwargs, again.backend) == (result.id, [1], {"second": 2}, "kept")
    with pytest.raises(TaskResultMismatch):
        make.get_result(result.id)
    kept = client.list_items("ftqueue.results.default")
    assert {(item.remove_time - item.push_time).total_seconds() for item in kept} == {600}


def test_a_dead_item_has_failed(client):
    client.set_queue("default", max_attempts=1)
    none, *failing = [make.enqueue(kind) for kind in ("none", "object", "unknown", "cancelled")]
    client.change_items("default", "cancel", [4])
    work()
    assert make.get_result(none.id).return_value is None
    for result, why in zip(failing, ["cannot keep the result", "KeyError: 'unknown'", "cancelled"], strict=True):
        result.refresh()
        [error] = result.errors
        assert (result.status, error.exception_class) == ("FAILED", ftqueue.JobFailed) and why in error.traceback


def test_a_dead_letter_has_failed_until_it_is_retried(client):
    client.set_queue("failed")
    client.set_queue("default", max_attempts=1, dead_queue="failed")
    result = make.enqueue("unknown")
    work()
    result.refresh()
    assert (result.status, result.attempts) == ("FAILED", 1) and "KeyError" in result.errors[0].traceback
    assert client.move_items("failed").moved == 1
    assert make.get_result(result.id).status == "READY"


def test_an_id_from_outside_finds_only_djangos_tasks(client):
    foreign, malformed = "a" * 32, "b" * 32
    client.send("default", '{"args": [], "kwargs": {}}', key=foreign, headers={"task": "os.system"})
    client.send("default", "[]", key=malformed, headers={"task": make.module_path})
    ids = [f"default-{foreign}", f"default-{malformed}", f"missing-{foreign}", f"{'q' * 101}-{foreign}"]
    for id in [*ids, f"\udcff-{foreign}", "", "7"]:
        with pytest.raises(TaskResultDoesNotExist):
            task_backends["kept"].get_result(id)
