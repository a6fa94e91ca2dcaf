"""Tasks, and workers in this process."""

import asyncio
import contextvars
import dataclasses
import functools
import json
import sys
import threading
import time
import uuid
from datetime import UTC, datetime
from decimal import Decimal

import pytest
from support import TIMEOUT, counts, until

import ftqueue

pytestmark = pytest.mark.ftqueue(replicas=1)


@pytest.fixture
def app(cluster):
    return ftqueue.App()


def work_during(app, scenario, **options):
    """Runs a worker until the function, on a thread, has returned."""

    async def main():
        stop = asyncio.Event()
        worker = asyncio.create_task(app.work(stop=stop, **options))
        try:
            await asyncio.to_thread(scenario)
        finally:
            stop.set()
            await asyncio.wait_for(worker, TIMEOUT)

    asyncio.run(main())


def test_arguments_become_json_by_name(app):
    @app.task(key="{to}-{kind}", group="{to}", delay=5, headers={"a": "b"})
    def mail(job, to, kind="plain", **more):
        pass

    item = mail.item("\udcff", cc=[1.5, None])
    assert json.loads(item.body) == {"to": "\udcff", "cc": [1.5, None]}
    item = mail.using(group="{x}", due_time=datetime.now(UTC)).item("ada")
    assert (item.key, item.group, item.delay, item.headers) == ("ada-plain", "{x}", None, {"a": "b", "task": "mail"})
    for wrong in ({}, {"to": {1}}, {"to": float("nan")}):
        with pytest.raises(TypeError, match="cannot send mail"):
            mail.item(**wrong)


def test_equal_calls_have_equal_bodies_in_any_form(app):
    @app.task(key="{b}")
    def task(job, a, b=2, *, c=3, **more):
        pass

    # The second round finds each form checked already.
    for n in (1, 2):
        forms = [task.item(n, 5, c=6, z=7), task.item(n, z=7, c=6, b=5), task.item(c=6, b=5, z=7, a=n)]
        assert {(it.body, it.key) for it in forms} == {(b'{"a":%d,"b":5,"c":6,"z":7}' % n, "5")}
        assert (task.item(n, c=6).body, task.item(n, c=6).key) == (b'{"a":%d,"c":6}' % n, "2")
        for args, kwargs in [((n, 5, 6), {}), ((n,), {"a": n}), ((), {"c": 6})]:
            with pytest.raises(TypeError, match="cannot send task"):
                task.item(*args, **kwargs)


def test_a_received_item_is_a_frozen_value(client):
    client.send("q", "body", headers={"a": "b"})
    [item] = client.receive("q")
    assert type(item) is ftqueue.Item and item == dataclasses.replace(item) and item.headers == {"a": "b"}
    with pytest.raises(dataclasses.FrozenInstanceError):
        item.id = 0


def test_mistakes_in_a_declaration_raise_at_once(app):
    app.task(lambda job: None, name="taken")
    for function, options in [
        (lambda: None, {}),
        (lambda job, *rest: None, {}),
        (lambda job: (yield), {}),
        (lambda job: None, {"name": "taken"}),
        (lambda job, number: None, {"key": "{numbr}"}),
        (lambda job, number: None, {"cron": "* * * * *"}),
        (lambda job: None, {"timelimit": 1}),
        (lambda job: None, {"cron": "0 25 * * *"}),
        (lambda job: None, {"max_attempts": -1}),
        (lambda job: None, {"priority": 10}),
    ]:
        with pytest.raises((TypeError, ValueError)):
            app.task(function, **options)
    assert list(app.tasks) == ["taken"]


def test_the_job_can_have_another_name(caplog):
    def typed(run: "ftqueue.Job"): ...

    for function in (typed, lambda _: None, lambda ctx, to: None, lambda run: run.attempts):
        ftqueue.App().task(function)
    assert caplog.messages == []


def test_arguments_arrive_as_they_were_sent(cluster, app):
    seen = []

    @dataclasses.dataclass
    class Line:
        price: Decimal
        shipped: datetime | None

    @app.task(key="{order}")
    async def second(job, order: uuid.UUID, lines: list[Line]):
        seen.append((job.item.key, order, lines))

    @app.task
    def first(job, order: uuid.UUID, line: Line):
        job.then(second, order, [line])
        job.then(second.using(headers=job.item.headers), uuid.UUID(int=7), [])

    order, line = uuid.uuid4(), Line(Decimal("0.10"), datetime.now(UTC))
    first.send(order, line)
    with pytest.raises(TypeError, match="cannot send first: argument 'line'"):
        first.send(order, order)
    cluster.run(app, concurrency=1)
    assert seen == [(str(order), order, [line]), (str(uuid.UUID(int=7)), uuid.UUID(int=7), [])]


def test_plain_async_and_wrapped_functions_run_in_a_pipeline(app, client):
    seen = []

    async def last(job, n):
        seen.append(n)

    wrapped = app.task(functools.wraps(last)(lambda job, n: last(job, n)), queue="last")

    @app.task
    def double(job, n):
        job.then(wrapped, 2 * n)

    @app.task
    async def first(job, n):
        job.then(double, n + 1)
        if job.attempts == 1:
            raise ftqueue.Retry(delay=0)

    first.send(0)
    asyncio.run(first.send_async(n=1))
    first.send_many({"n": n} for n in range(2, 120))
    # As another language would, to a queue with one task.
    client.send("last", '{"n": 0}')
    app.run(until_empty=True, concurrency=30)
    assert sorted(seen) == list(range(0, 241, 2))
    assert counts(client, "default") == counts(client, "last") == (0, 0, 0, 0)


def test_failures_are_recorded(app, client):
    cure = "If it was renamed or moved, keep its name with @app.task(name='newer')"
    app.queue("default", retry_delay=600)

    @app.task
    def fail(job, how):
        raise {"error": KeyError("k"), "reject": ftqueue.Reject("no such user"), "stop": StopIteration()}[how]

    @app.task
    async def leave(job):
        sys.exit(3)

    fail.send_many({"how": how} for how in ("error", "reject", "stop"))
    leave.send()
    client.send("default", "{}", headers={"task": "newer"})
    client.send("default", "[", headers={"task": "fail"})
    app.run(until_empty=True)
    assert [(item.state, item.last_error.partition(" (at ")[0]) for item in client.list_items("default")] == [
        ("delayed", "KeyError: 'k'"),
        ("dead", "no such user"),
        ("delayed", "RuntimeError: coroutine raised StopIteration; caused by StopIteration"),
        ("delayed", "SystemExit: 3"),
        ("delayed", f"LookupError: this worker has no task 'newer'. {cure}"),
        ("dead", "the body is not a JSON object"),
    ]


def test_an_exit_in_a_subtask_fails_only_its_job(app, client):
    app.queue("default", max_attempts=1)
    has_failed = asyncio.Event()

    async def tool():
        sys.exit(2)

    @app.task
    async def bystander(job):
        await has_failed.wait()

    @app.task
    async def culprit(job):
        try:
            await asyncio.gather(asyncio.wait_for(tool(), TIMEOUT))
        finally:
            has_failed.set()

    bystander.send()
    culprit.send()
    app.run(until_empty=True)
    assert [it.last_error.partition(" (at ")[0] for it in client.list_items("default")] == ["SystemExit: 2"]


def test_an_exit_outside_a_job_ends_the_worker(app):
    @app.task
    async def start_watchdog(job):
        asyncio.get_running_loop().call_soon(sys.exit, 7, context=contextvars.Context())

    start_watchdog.send()
    with pytest.raises(SystemExit, match="7"):
        app.run()


def test_an_exception_that_is_false_fails_its_job(app, client):
    app.queue("default", max_attempts=1)

    class Problems(Exception):
        def __len__(self):
            return 0

    @app.task
    def check(job):
        raise Problems

    check.send()
    app.run(until_empty=True)
    assert counts(client, "default") == (0, 0, 0, 1)


def test_concurrency_is_reached_and_never_passed(app, client):
    together, leased = threading.Barrier(4, timeout=TIMEOUT), []

    @app.task
    def meet(job):
        together.wait()
        leased.append(counts(client, "default")[1])
        together.wait()

    meet.send_many([{}] * 12)
    app.run(until_empty=True, concurrency=4)
    assert leased == [4] * 12


def test_many_queues_take_turns_unless_an_order_is_given(app):
    seen = []
    tasks = [app.task(lambda job: seen.append(job.item.queue), name=f"t{n}", queue=f"q{n}") for n in range(10)]
    for task in tasks:
        task.send_many([{}] * 3)
    app.run(until_empty=True, concurrency=1, queues=["q9", "q8"])
    assert seen == ["q9"] * 3 + ["q8"] * 3
    app.run(until_empty=True, concurrency=1)
    assert (len(set(seen[6:12])), len(seen)) == (6, 30)


def test_jobs_are_stopped_at_their_time_limit(app, client):
    app.queue("default", max_attempts=1)
    cleaned, free = [], threading.Event()

    @app.task(time_limit=0.3)
    def spin(job):
        try:
            while True:
                time.sleep(0.01)
        finally:
            cleaned.append("thread")

    @app.task(time_limit=0.3)
    async def wait(job):
        try:
            await asyncio.sleep(600)
        finally:
            cleaned.append("async")

    stuck = app.task(lambda job: free.wait(), time_limit=0.3)
    for task in (spin, wait, stuck):
        task.send()
    app.run(until_empty=True)
    free.set()
    assert sorted(cleaned) == ["async", "thread"]
    *stopped, left = (item.last_error for item in client.list_items("default"))
    assert stopped == ["stopped at its time limit of 0.3 s"] * 2
    assert left.startswith("stopped at its time limit of 0.3 s, but this still ran: thread 'ftqueue-job-")
    assert f" in wait, called from {__file__}:" in left


def test_a_job_stops_when_its_lease_is_lost(app, client):
    started, stopped = threading.Event(), threading.Event()

    @app.task
    async def long(job):
        started.set()
        try:
            await asyncio.sleep(600)
        finally:
            stopped.set()

    def scenario():
        long.send()
        assert started.wait(TIMEOUT)
        client.remove_items("default", ids=[1])
        assert stopped.wait(TIMEOUT)

    work_during(app, scenario, lease=2)


def test_follow_ups_wait_for_space_and_the_job_runs_once(app, client, caplog):
    app.queue("small", max_items=1)
    runs = []
    second = app.task(lambda job: None, queue="small")

    @app.task
    def first(job):
        runs.append(job.attempts)
        job.then(second)

    def scenario():
        until(lambda: "QUEUE_AT_LIMIT" in caplog.text)
        client.remove_items("small", ids=[1])
        until(lambda: counts(client, "default") == (0, 0, 0, 0))

    second.send()
    first.send()
    work_during(app, scenario, queues=["default"])
    assert (runs, counts(client, "small")[0]) == ([1], 1)


def test_a_worker_whose_jobs_all_wait_for_space_frees_space(app):
    app.queue("b", max_items=1)
    app.queue("c", max_items=1)
    done = []
    third = app.task(lambda job, n: done.append(n), name="third", queue="c")
    second = app.task(lambda job, n: job.then(third, n), name="second", queue="b")
    first = app.task(lambda job, n: job.then(second, n), name="first", queue="a")
    for n, task in enumerate((third, second, first)):
        task.send(n)
    work_during(app, lambda: until(lambda: len(done) == 3), queues=["a", "b", "c"], concurrency=1)
    assert done == [0, 1, 2]


def test_the_next_stage_frees_space_in_a_full_cluster(cluster, client, app):
    cluster.kill(0)
    cluster.start(0, "--memory", "64MiB")
    cluster.wait()
    second = app.task(lambda job, text: None, name="second", queue="b")

    @app.task(queue="a")
    def first(job):
        for _ in range(100):
            job.then(second, "x" * 100)

    first.send()
    with pytest.raises(ftqueue.Full, match="ITEMS_FULL"):
        second.send_many([{"text": "x" * 100}] * 200_000)

    def scenario():
        until(lambda: counts(client, "a") == (0, 0, 0, 0))

    work_during(app, scenario, queues=["a", "b"], concurrency=1)


def test_max_backoff_slows_down_a_task_that_fails(app):
    starts = []

    @app.task
    def broken(job):
        starts.append(time.monotonic())
        raise OSError

    broken.send_many([{}] * 50)
    work_during(app, lambda: until(lambda: len(starts) >= 5), concurrency=1, max_backoff=10)
    assert starts[4] - starts[2] >= 1.4


def test_schedules_are_declared_and_pruned(client):
    before, after = ftqueue.App(name="shop"), ftqueue.App(name="shop")
    for app in (before, after):
        report = app.task(lambda job, kind="daily": None, name="report", cron="0 3 * * *", time_zone="Europe/Berlin")
        if app is before:
            report.schedule("0 4 1 * *", name="monthly", arguments={"kind": "monthly"})
    client.set_schedule("default", "by an operator", "0 0 1 1 *")
    before.run(until_empty=True)
    after.declare()
    assert client.list_schedules("default")[1].item.body == b'{"kind":"monthly"}'
    after.declare(prune=True)
    assert [schedule.name for schedule in client.list_schedules("default")] == ["by an operator", "report"]


@pytest.mark.parametrize("method", ["result", "result_async"])
def test_a_task_without_keep_result_names_that_option(method):
    task = ftqueue.App().task(lambda job: None, name="remind")
    with pytest.raises(AttributeError, match="give the task remind keep_result"):
        getattr(task, method)
