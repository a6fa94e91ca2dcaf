"""The code of flows. Most tests use the fake; those with `either` show that a real replica does the same."""

import asyncio
import contextlib
import functools
import gc
import inspect
import json
import operator
import random
import time
from dataclasses import dataclass
from datetime import datetime
from decimal import Decimal

import pytest

import ftqueue
from ftqueue._flows import batch

pytestmark = pytest.mark.ftqueue(replicas=1)


@dataclass
class Price:
    amount: Decimal


@pytest.fixture(params=["ftqueue_fake", "ftqueue_cluster"])
def either(request):
    return request.getfixturevalue(request.param)


@pytest.fixture
def app():
    return ftqueue.App()


@pytest.fixture
def echo(app):
    @app.task
    def echo(job, n):
        if n < 0:
            raise ftqueue.Reject("negative")
        return n

    return echo


def numbers(*values):
    return [{"n": n} for n in values]


def test_values_keep_their_classes_through_nested_flows(either, app, echo):
    calls = []

    async def base() -> Price:
        calls.append("base")
        return Price(Decimal("0.10"))

    def add(total, each) -> Price:
        return Price(total.amount + each.amount)

    @app.task(keep_result=60)
    def price(job, start: Price, more=False) -> Price:
        if more:
            job.sibling(price, start)
        job.spawn("parts", echo, numbers(1, 2))
        return Price(start.amount + sum(job.join()))

    @app.task(keep_result=60)
    async def top(job) -> list[Price]:
        job.then(last)
        start = await job.step_async("base", base)
        total = await job.fold_async("sum", price, [{"start": start}] * 3, start, add, window=2)
        await job.spawn_async("prices", price, [{"start": total, "more": True}], siblings=True)
        return list(await job.join_async())

    last = app.task(lambda job: calls.append("last"), name="last")
    id = top.send()
    either.run(app, **({} if hasattr(either, "sent") else {"concurrency": 1}))
    assert top.result(id) == [Price(Decimal("12.40"))] * 2
    assert calls == ["base", "last"]


@pytest.mark.parametrize("is_async", [False, True])
def test_a_batch_gives_its_task_the_results_and_the_failures(either, app, echo, is_async):
    seen = []

    @app.task(key="{n}", keep_keys=60, queue="other", priority=2)
    def half(job, n: Decimal) -> Decimal:
        assert job.item.priority == 2
        return n / 2

    def plain(job, results, tag: Decimal):
        seen.append((results, results.failed, results.skipped, results.missing, tag))

    async def awaited(job, results, tag: Decimal):
        plain(job, results, tag)

    end = app.task(awaited if is_async else plain)
    end.after(echo, []).send(Decimal(0))
    either.run(app)
    end.after(echo, numbers(1, -1), allow_failures=True).after(half, numbers(Decimal(1), Decimal(1))).send(Decimal(7))
    either.run(app, raise_errors=False)
    assert seen == [([], 0, 0, [], 0), ([1, None, Decimal("0.5"), None], 1, 1, [1, 3], 7)]


def test_a_sender_follows_a_flow_to_its_end(either, app, echo):
    @app.task(keep_result=60, queue="parents")
    def parent(job):
        job.progress(1, 2)
        assert parent.status(job.id).state == "running"
        job.spawn("parts", echo, numbers(*range(8)), window=4)

    def after(queue):
        either.run(app, queues=[queue])
        status = asyncio.run(parent.status_async(id))
        return status.state, status.fraction, status.progress

    id, own = parent.send(), ftqueue.Progress(1, 2)
    assert after("parents") == ("waiting", 0, own)
    assert after("default") == ("ready", 0.5, own)
    assert after("parents") == ("waiting", 0.5, own)
    assert after("default") == ("ready", 1, own)
    assert after("parents") == ("done", 1, None)
    assert (parent.status(id + 1).state, echo.status(1).state) == ("gone", "gone")


def test_children_without_results_still_fail_a_join(either, app, echo):
    odd = app.task(lambda job: object(), name="odd")

    @app.task
    def parent(job):
        job.spawn("odd", odd, [{}], results=False)
        assert job.join() == []
        job.spawn("bad", echo, numbers(-1), results=False)

    id = parent.send()
    either.run(app, raise_errors=False)
    assert parent.status(id).error.startswith("1 of its children failed: 1 dead, 0 removed, 0 skipped")


def test_a_child_that_cannot_return_is_dead_at_once_and_alone(either, app):
    runs = []

    @app.task
    def child(job, n):
        runs.append(n)
        if n == 2:
            job.sibling(child, 3)
        return [object(), "x" * 70_000, 2, 3][n]

    @app.task(keep_result=60)
    def parent(job):
        job.spawn("parts", child, numbers(0, 1, 2, 3))
        return job.join(allow_failures=True)

    id = parent.send()
    either.run(app, raise_errors=False)
    assert (parent.result(id), sorted(runs)) == ([None, None, None, 3], [0, 1, 2, 3])


def test_a_fold_leaves_the_results_of_an_earlier_join(either, app, echo):
    @app.task(keep_result=60)
    def parent(job):
        job.spawn("first", echo, numbers(1, 2, 3))
        return job.fold("second", echo, numbers(*job.join()), 0, operator.add, window=1)

    id = parent.send()
    either.run(app)
    assert parent.result(id) == 6


def test_a_wait_passes_handlers_task_groups_and_hooks(ftqueue_fake, app, echo, caplog):
    seen = []

    class Watch(ftqueue.Hook):
        @contextlib.contextmanager
        def around_send(self, send):
            send.headers["trace"] = str(len(seen))
            yield

        @contextlib.contextmanager
        def around_job(self, job):
            yield
            seen.append((job.task, job.waiting, "trace" in job.item.headers))

    @app.task(max_attempts=1, time_limit=600)
    async def parent(job):
        await job.spawn_async("parts", echo, numbers(1))
        with contextlib.suppress(Exception):
            async with asyncio.TaskGroup() as group:
                group.create_task(job.join_async())

    parent.send()
    app.add_hook(Watch())
    ftqueue_fake.run(app)
    assert seen == [("parent", True, False), ("echo", False, True), ("parent", False, False)]
    assert not caplog.records


def test_a_step_can_be_tried_again_and_its_value_cannot_be_changed(ftqueue_fake, app):
    divisors, seen = iter([0, 1]), []

    @app.task
    def task(job):
        for _ in range(2):
            with contextlib.suppress(ZeroDivisionError):
                value = job.step("a", lambda: [1 // next(divisors)])
                break
        value.append(job.step("b", time.time))
        seen.append([*value, job.step("c", str.upper, "c")])
        job.progress(job.attempts, 2)
        if job.attempts == 1:
            raise ftqueue.Retry

    task.send()
    ftqueue_fake.run(app)
    assert seen[0] == seen[1]
    assert ftqueue_fake.sent(task)[0].progress == ftqueue.Progress(2, 2)


@pytest.mark.parametrize(
    ("reported", "saved"),
    [
        ((0.5, 1), (50, 100)),
        ((0.29, 1.0), (29, 100)),
        ((2.0, 4.0), (2, 4)),
        ((150.5, 200), (150, 200)),
        ((2.5, 0), (2, 0)),
        ((-1, 5), (0, 5)),
        ((2**63 + 1, 10**400), (2**63 + 1, 2**64 - 1)),
        ((float("nan"), 1), (1, 9)),
        ((1, float("inf")), (1, 9)),
        ((1, None), (1, 9)),
    ],
)
def test_no_report_of_progress_fails_a_job(ftqueue_fake, reported, saved):
    app = ftqueue.App()

    @app.task
    def task(job):
        job.progress(1, 9)
        job.progress(*reported)
        job.step("saves", int)

    task.send()
    ftqueue_fake.run(app)
    assert ftqueue_fake.sent(task)[0].progress == ftqueue.Progress(*saved)


def swallow(call, *arguments):
    with contextlib.suppress(BaseException):
        call(*arguments)


MISTAKES = [
    (
        "'a' is used twice: in a loop, give each step and spawn its own",
        lambda job, echo: (job.step("a", int), swallow(job.spawn, "a", echo, [])),
    ),
    ("one at a time", lambda job, echo: job.step("a", job.step, "b", int)),
    ("went on", lambda job, echo: swallow(job.spawn, "a", echo, ({"n": 1 // n} for n in (1, 0)))),
    ("outside the step", lambda job, echo: job.step("a", job.then, echo, 1)),
    ("step 'a' has over 1 MiB", lambda job, echo: job.step("a", str, "x" * (1 << 20))),
    ("fold 'a' the checkpoint has", lambda job, echo: job.fold("a", echo, numbers(1), "x" * 70_000, max)),
    ("cannot send echo", lambda job, echo: job.send("a", echo, m=1)),
    ("'a' is used twice", lambda job, echo: (job.step("a", int), job.send("a", echo, 1))),
    ("with a time zone", lambda job, echo: job.sleep_until(datetime.fromisoformat("2030-01-01"))),
    ("8 names", lambda job, echo: job.wait_for_any(list("abcdefghi"))),
    ("value of step 'a'", lambda job, echo: job.step("a", object)),
    ("await is missing", lambda job, echo: job.step("a", asyncio.sleep, 0)),
    ("cannot send echo", lambda job, echo: job.spawn("a", echo, [1])),
    ("a mapping of arguments for each", lambda job, echo: job.spawn("a", echo, {"n": 1})),
    ("at least 1", lambda job, echo: job.spawn("a", echo, [], window=0)),
    ("earlier spawns", lambda job, echo: (job.spawn("a", echo, []), job.fold("b", echo, [], 0, max))),
    ("cannot start both", lambda job, echo: job.spawn("a", [echo.child(1), echo._app.tasks["parent"].child()])),
    ("covers the spawns", lambda job, echo: (job.spawn("a", []), job.join(job.spawn("b", [])))),
    ("up to 366 days", lambda job, echo: job.sleep(1e9)),
    ("not a child", lambda job, echo: job.sibling(echo, 1)),
]


@pytest.mark.parametrize(("text", "mistake"), MISTAKES)
def test_a_mistake_makes_the_job_dead_at_once(ftqueue_fake, app, echo, text, mistake):
    parent = app.task(lambda job: mistake(job, echo), name="parent")
    parent.send()
    ftqueue_fake.run(app, raise_errors=False)
    [job] = ftqueue_fake.sent(parent)
    assert (job.state, job.attempts) == ("dead", 1)
    assert text in job.last_error


@pytest.mark.parametrize(
    ("text", "change"),
    [
        ("code changed", lambda job, echo: job.spawn("a", echo, numbers(1), results=not job.item.saved)),
        ("input differs", lambda job, echo: job.spawn("a", echo, numbers(1) * (2 if job.item.saved else 1))),
        ("input differs", lambda job, echo: job.spawn("a", echo, numbers(1) * (1 if job.item.saved else 2))),
    ],
)
def test_a_spawn_that_differs_waits_for_other_code(ftqueue_fake, app, echo, text, change):
    parent = app.task(lambda job: change(job, echo), name="parent")
    parent.send()
    ftqueue_fake.run(app)
    [job] = ftqueue_fake.sent(parent)
    assert (job.state, job.attempts) == ("delayed", 0) and text in job.last_error


def test_the_error_of_a_step_stands_if_other_calls_follow_and_it_is_not_final(ftqueue_fake):
    tried = []
    app = ftqueue.App()

    def fail(name):
        tried.append(name)
        try:
            int("x")
        except ValueError:
            raise OSError  # Its implicit context must survive.

    @app.task(max_attempts=2)
    def task(job):
        for name in "abc":
            # A refusal must end such a loop. That can be endless, or take c for a failed step.
            with contextlib.suppress(Exception):
                job.step(name, fail, name)

    task.send()
    job = ftqueue_fake.run_one(app, raise_errors=False)
    assert (job.state, job.attempts, tried) == ("delayed", 1, ["a"])
    assert job.last_error.startswith("OSError; while handling ValueError")


@pytest.mark.filterwarnings("ignore:coroutine .* was never awaited")
@pytest.mark.parametrize("call", ["step", "spawn", "join", "fold", "sleep", "wait_for"])
def test_a_call_without_await_is_loud(ftqueue_fake, call):
    app = ftqueue.App()
    arguments = {"join": (), "sleep": (1,), "fold": ("a", [], 0, max)}.get(call, ("a", int))

    @app.task
    async def task(job):
        getattr(job, f"{call}_async")(*arguments)
        await job.step_async("later", int)

    task.send()
    ftqueue_fake.run(app, raise_errors=False)
    # Python's own warning must not come during another test.
    gc.collect()
    [job] = ftqueue_fake.sent(task)
    assert job.state == "dead"
    assert f"job.{call}_async lacks `await`" in job.last_error


def test_asyncio_can_await_a_call_for_its_job(ftqueue_fake):
    app = ftqueue.App()

    @app.task
    async def task(job):
        assert inspect.iscoroutinefunction(job.step_async) and inspect.iscoroutinefunction(ftqueue.Job.step_async)
        last = job.step_async("c", int)
        await asyncio.create_task(job.step_async("a", int))
        await asyncio.wait_for(functools.partial(job.step_async, "b")(int), 60)
        await last

    task.send()
    ftqueue_fake.run(app)
    assert [job.state for job in ftqueue_fake.sent(task)] == ["done"]


def test_a_reject_stands_although_a_step_follows_in_finally(ftqueue_fake):
    app = ftqueue.App()

    @app.task
    def task(job):
        try:
            job.step("charge", int, "x")
        except ValueError as error:
            raise ftqueue.Reject("declined") from error
        finally:
            job.step("tidy", int)

    task.send()
    ftqueue_fake.run(app, raise_errors=False)
    [job] = ftqueue_fake.sent(task)
    assert job.state == "dead" and "declined" in job.last_error


@pytest.mark.parametrize("shift", [0, 1])
@pytest.mark.parametrize("kind", ["function", "sequence", "iterator"])
def test_a_long_input_resumes_and_a_shift_in_it_is_noticed(ftqueue_fake, app, echo, kind, shift):
    read = []

    @app.task
    def parent(job):
        def start_at(start):
            for n in range(start, 2005):
                read.append(n)
                is_shifted = n > 1500 and job.item.saved and job.item.saved.children.total == 2000
                yield {"n": n + (shift if is_shifted else 0)}

        inputs = start_at if kind == "function" else start_at(0) if kind == "iterator" else list(start_at(0))
        job.spawn("parts", echo, inputs, window=1000, results=False)

    parent.send()
    for _ in range(3):
        read.clear()
        job = ftqueue_fake.run_one(app, parent, raise_errors=False)
        batches = list(iter(lambda: app.client.receive("default", max_items=100, wait=0), []))
        for children in batches:
            app.client.ack(children)
    assert ("its element 1999 has changed" in job.last_error) == bool(shift)
    assert [json.loads(each.body) for each in ftqueue_fake.sent(echo)] == numbers(*range(2000 if shift else 2005))
    assert (1500 in read) == (kind != "function")


def test_a_batch_of_10_000_is_one_job_and_a_longer_one_is_refused(ftqueue_fake, app, echo):
    end = app.task(lambda job, results, tag=0: None, name="end")
    end.after(echo, numbers("x" * 92) * 10_000).send(tag=1)
    with pytest.raises(ValueError, match=r"job\.spawn"):
        end.after(echo, numbers("x" * 600_000) * 2).send()
    assert [job.arguments for job in ftqueue_fake.sent()] == [{"tag": 1}]


def test_only_a_task_that_takes_results_ends_a_batch(ftqueue_fake, app, echo):
    with pytest.raises(TypeError, match="needs a parameter 'results'"):
        echo.after(echo, [])
    body = json.dumps({"arguments": {"n": 1}, "jobs": [{"queue": "other", "bodies": [{}]}]})
    app.client.send("default", body, headers={"task": "echo", "ftqueue-batch": "1"})
    assert "ends no batch" in ftqueue_fake.run_one(app, raise_errors=False).last_error
    assert len(ftqueue_fake.sent()) == 1


@pytest.mark.parametrize(
    ("batch_queues", "state"), [((), "delayed"), ("payments-2", "delayed"), ("payments", "waiting")]
)
def test_a_batch_needs_batch_queues_for_a_task_of_another_app(ftqueue_fake, app, batch_queues, state):
    app.task(lambda job: None, name="own", queue="payments")
    foreign = ftqueue.App().task(lambda job: None, name="foreign", queue="payments")
    end = app.task(lambda job, results: None, name="end", batch_queues=batch_queues)
    id = end.after(foreign, [{}]).send()
    ftqueue_fake.run_one(app, raise_errors=False)
    assert end.status(id).state == state


@pytest.mark.parametrize(("batch_queues", "state"), [((), "delayed"), ("internal", "waiting")])
def test_a_nested_batch_needs_batch_queues_even_for_a_known_task(ftqueue_fake, app, batch_queues, state):
    app.task(lambda job, results: None, name="inner", queue="internal")
    end = app.task(lambda job, results: None, name="end", batch_queues=batch_queues)
    jobs = [{"queue": "internal", "headers": {"task": "inner", "ftqueue-batch": ""}, "bodies": [{"jobs": []}]}]
    id = app.client.send("default", json.dumps({"jobs": jobs}), headers={"task": "end", "ftqueue-batch": "1"})
    ftqueue_fake.run_one(app, raise_errors=False)
    assert end.status(id).state == state


def test_any_damaged_batch_is_read_or_rejected(app, echo):
    end = app.task(lambda job, results: None, name="end")
    good = end.after(echo.using(key="k", group="g", delay=1, ttl=2, priority=3), numbers(1, 2)).item().body
    assert batch.write(batch.read(json.loads(good))[0], b"{}") == good
    for seed in range(1000):
        draw, body = random.Random(seed), json.loads(good)
        part = draw.choice([body, body["jobs"][0], body["jobs"][0]["headers"]])
        part[draw.choice(list(part))] = draw.choice([None, -1, 1e999, "", "\ud800", [], [1, 2], [{}], {"a": 1}])
        with contextlib.suppress(ftqueue.Reject):
            assert all(type(child.queue) is type(child.item.key) is str for child in batch.read(body)[0].children)
