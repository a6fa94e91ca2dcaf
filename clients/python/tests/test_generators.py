"""A job is not done if its function has only returned the work."""

import contextlib
import functools

import pytest
from support import counts

import ftqueue

pytestmark = pytest.mark.ftqueue(replicas=1)


def steps(job):
    yield "ran"


async def steps_async(job):
    yield


async def returns_steps(job):
    return steps(job)


async def lacks_await(job):
    return returns_steps(job)


class Steps:
    def __call__(self, job):
        yield


@pytest.mark.parametrize("function", [steps, steps_async, functools.partial(steps), Steps()])
def test_a_generator_cannot_be_a_task(function):
    with pytest.raises(TypeError, match="generator"):
        ftqueue.App().task(function, name="steps")


def test_a_job_that_returns_its_work_undone_is_dead(cluster, client):
    app = ftqueue.App()
    wrapped = [lambda job: steps(job), lambda job: steps_async(job), contextlib.contextmanager(steps)]
    for number, function in enumerate([*wrapped, returns_steps, lacks_await]):
        app.task(function, name=f"plain-{number}").send()
        app.task(function, name=f"kept-{number}", keep_result=60).send()
    cluster.run(app, raise_errors=False)
    dead = client.find_items("default", ftqueue.Filter(state="dead", error="its code did not run"))
    assert [item.attempts for item in dead] == [1] * 10


def test_a_decorator_can_run_the_generator(cluster, client):
    app, seen = ftqueue.App(), []
    app.task(functools.wraps(steps)(lambda job: seen.extend(steps(job)))).send()
    cluster.run(app)
    assert (seen, counts(client, "default")) == (["ran"], (0, 0, 0, 0))
