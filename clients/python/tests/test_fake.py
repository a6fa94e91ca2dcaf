"""The fake cluster, and the examples of its page and of the outbox's."""

import asyncio
import contextlib
import re
import shutil
import sqlite3
import threading
import time
from datetime import UTC, datetime, timedelta
from decimal import Decimal

import pytest
from support import ROOT, TIMEOUT, counts, python, until

import ftqueue
from ftqueue._plain import pb
from ftqueue._plain.steps import run
from ftqueue.testing import FakeCluster


def scenario(cluster):
    """Returns all that senders, jobs and hooks have seen."""
    app, seen = ftqueue.App(name="shop"), {"sends": [], "default": [], "steps": [], "ledger": []}
    app.queue("default", max_attempts=3, keep_keys=600)
    app.queue("steps", key_window=600)

    class Watch(ftqueue.Hook):
        @contextlib.contextmanager
        def around_send(self, send):
            send.headers["from"] = "job" if send.follow_up else "test"
            yield

        @contextlib.contextmanager
        def around_job(self, job):
            names = ("id", "attempts", "body", "headers", "last_error", "group", "key", "priority", "topic", "state")
            seen[job.item.queue].append([getattr(job.item, name) for name in names])
            yield

    @app.task(keep_result=60, key="{how}")
    def charge(job, how, amount: Decimal = Decimal(1)) -> Decimal:
        job.publish("charged", {"amount": amount, "more": 1})
        if error := {"reject": ftqueue.Reject("no"), "fail": OSError("down")}.get(how):
            raise error
        return amount * 2

    @app.task(queue="steps", group="g")
    async def step(job, number):
        if number == 1 and job.attempts == 1:
            raise ftqueue.Retry("later", delay=600)
        if number == 2:
            job.then(step, 3)
        if number == 4:
            raise ftqueue.Snooze(600, "tomorrow")

    @app.task(queue="ledger", topics="charged")
    def book(job, amount: Decimal):
        seen["ledger"].append(amount)

    def note(call, *arguments, **options):
        try:
            seen["sends"].append(call(*arguments, **options))
        except (ftqueue.Error, ftqueue.JobFailed, ftqueue.NoResult, TimeoutError) as error:
            seen["sends"].append((type(error), getattr(error, "reason", str(error))))

    app.add_hook(Watch())
    app.declare()
    note(charge.send_many, [{"how": how} for how in ("fail", "fine", "reject", "fine")])
    note(charge.using(priority=10).send, "wrong")
    note(charge.using(delay=600).send, "late")
    for amount in ("1.10", "1.10", "2.20"):
        note(charge.using(replace=True, priority=1).send, "urgent", Decimal(amount))
        note(charge.using(request_id="once").send, "once", Decimal(amount))
    note(app.publish, "charged", {"amount": Decimal(7)})
    note(step.using(key="k").send, 1)
    note(step.send, 2)
    cluster.run(app, raise_errors=False, **({} if isinstance(cluster, FakeCluster) else {"concurrency": 1}))
    for how in ("fine", "urgent", "fail", "reject", "late", "never"):
        note(charge.result, key=how, timeout=0)
        note(charge.send, how)
    note(step.using(key="k").send, 1)
    step.send_many([{"number": 4}, {"number": 5}])
    cluster.run(app, queues=["steps"])
    note(lambda: app.client.get_item("steps", id=4).attempts)
    return seen | {"counts": [counts(app.client, queue) for queue in ("default", "steps", "ledger")]}


@pytest.mark.ftqueue(replicas=1)
def test_a_scenario_goes_the_same_way_on_the_fake_and_on_a_real_cluster(cluster):
    with FakeCluster() as fake:
        on_fake = scenario(fake)
    assert on_fake["counts"] == [(3, 0, 1, 2), (1, 0, 1, 0), (0, 0, 0, 0)]
    assert on_fake == scenario(cluster)


@pytest.fixture
def fake(ftqueue_fake):
    return ftqueue_fake


@pytest.fixture
def app(fake):
    return ftqueue.App(name="shop")


@pytest.mark.parametrize("state", ["waiting", "running", "dead"])
def test_a_child_is_never_replaced(fake, app, state):
    @app.task(key="same", replace=True, queue="index")
    def index(job, is_child):
        if is_child and state == "running":
            index.send(False)
            raise ftqueue.Snooze(60)
        if is_child and state == "dead":
            raise ftqueue.Reject("broken")

    parent = app.task(lambda job: job.join(job.spawn("all", [index.child(True)])), name="parent")
    id = parent.send()
    fake.run_one(app)
    if state != "waiting":
        fake.run_one(app, raise_errors=False)
    assert index.send(False)
    children = parent.status(id).children
    assert children == (ftqueue.Children(dead=1) if state == "dead" else ftqueue.Children(live=1))


def test_skipped_delays_keep_the_order_of_time(fake, app):
    ran = []

    @app.task
    def note(job, name):
        ran.append(name)
        if name == "failing":
            raise ftqueue.Retry

    due = datetime.now(UTC) + timedelta(days=1)
    note.using(due_time=due).send("tomorrow")
    note.using(delay=2).send("soon")
    note.using(ttl=5).send("failing")
    fake.run(app, skip_delays=True, retry_at_once=False)
    assert ran == ["failing", "failing", "soon", "failing", "tomorrow"]
    tomorrow, _, failing = fake.sent()
    assert tomorrow.due_time == due and (failing.state, failing.last_error[:7]) == ("dead", "expired")


def test_a_plain_job_runs_on_the_thread_of_the_test_and_outside_an_event_loop(fake, app):
    with contextlib.closing(sqlite3.connect(":memory:")) as db:

        @app.task(keep_result=60)
        def query(job):
            return asyncio.run(asyncio.sleep(0, db.execute("SELECT 7").fetchone()[0]))

        query.send()
        assert query.result(fake.run_one(app, query).id) == 7
    with pytest.raises(LookupError):
        fake.run_one(app, query)


def test_an_async_test_runs_async_jobs_on_its_loop(fake, app):
    plain = app.task(lambda job: threading.get_ident(), name="plain", keep_result=60)

    @app.task(keep_result=60)
    async def where(job):
        return id(asyncio.get_running_loop()), await plain.send_async()

    async def main():
        waiter = asyncio.create_task(where.result_async(await where.send_async()))
        with pytest.raises(RuntimeError, match="await work"):
            fake.run(app)
        await fake.work(app)
        assert await waiter == [id(asyncio.get_running_loop()), 2]
        assert await plain.result_async(2) != threading.get_ident()

    asyncio.run(main())


@pytest.mark.parametrize(
    ("function", "limit", "error"),
    [
        (lambda job: 1 / 0, None, ZeroDivisionError),
        (lambda job: pytest.fail("no"), None, pytest.fail.Exception),
        (lambda job: time.sleep(0.1), 0.05, ftqueue.JobStopped),
        (lambda job: asyncio.Event().wait(), 0.5, ftqueue.JobStopped),
    ],
)
def test_a_failed_job_fails_the_test(fake, app, function, limit, error):
    app.task(function, time_limit=limit).send()
    with pytest.raises(error):
        fake.run(app)


def test_a_rate_per_group_follows_the_clock(fake):
    app, ran = ftqueue.App(), []
    app.queue("default", rate_per_group=(1, 3600))
    sms = app.task(lambda job, to: ran.append(to), group="{to}")
    sms.send_many({"to": to} for to in ("ada", "ada", "ada", "bob"))
    for pause in (0, 3599, 1):
        fake.advance(pause)
        fake.run(app)
        ran.append("|")
    fake.run(app, skip_delays=True)
    assert ran == ["ada", "bob", "|", "|", "ada", "|", "ada"]


def test_a_cancel_stops_a_flow_and_its_running_child_and_a_retry_resumes_them(fake, app):
    began, runs = asyncio.Event(), []

    @app.task
    async def child(job):
        runs.append(job)
        if not began.is_set():
            began.set()
            await asyncio.sleep(TIMEOUT)

    id = app.task(lambda job: job.spawn("two", child, [{}, {}], results=False), name="parent").send()

    async def main():
        working = asyncio.create_task(fake.work(app))
        await asyncio.wait_for(began.wait(), TIMEOUT)
        assert await app.async_client.cancel_flow("default", id) == 3
        await asyncio.wait_for(working, TIMEOUT / 2)

    asyncio.run(main())
    assert [job.cancelled for job in runs] == [True] and {job.last_error for job in fake.sent()} == {"cancelled"}
    assert app.client.retry_flow("default", id) == 3
    fake.run(app)
    assert len(runs) == 3 and {job.state for job in fake.sent()} == {"done"}


def test_a_plain_job_that_is_cancelled_sends_no_follow_up(fake, app):
    @app.task
    def task(job):
        app.client.change_items("default", "cancel", ftqueue.Filter(task="task"))
        assert job.cancelled
        job.then(task)

    task.send()
    fake.run(app)
    assert [(job.state, job.last_error) for job in fake.sent()] == [("dead", "cancelled")]


def test_a_dead_letter_moves_and_is_listed_where_it_died(fake, app):
    app.queue("default", dead_queue="failed", max_attempts=1)
    app.queue("failed", work=False)
    task = app.task(lambda job: 1 / 0, keep_result=60)
    id = task.send()
    fake.run(app, raise_errors=False)
    assert [(job.queue, job.state) for job in fake.sent(task)] == [("default", "dead")]
    assert counts(app.client, "failed") == (1, 0, 0, 0)
    with pytest.raises(ftqueue.JobFailed, match="ZeroDivisionError"):
        task.result(id)


def test_a_job_waits_for_room_for_its_follow_up(fake, app):
    app.queue("narrow", max_items=1)
    second = app.task(lambda job: None, name="second", queue="narrow")
    app.task(lambda job: job.then(second), name="first").send_many([{}] * 3)
    with pytest.raises(ftqueue.Full):
        fake.run(app, queues=["default"])
    fake.run(app)
    assert [(job.state, job.attempts) for job in fake.sent()] == [("done", 1)] * 6


def test_a_run_for_a_duration_passes_each_wait_and_each_firing_on_the_way(fake, app):
    day, ran = timedelta(days=1), []

    @app.task
    def dunning(job):
        for days in (3, 4, 5):
            job.sleep(days * day)
            job.step(f"after {days}", ran.append, days)

    app.task(lambda job: ran.append("."), name="daily", cron="@daily")
    dunning.send()
    fake.run(app, duration=12 * day - timedelta(seconds=1))
    assert [it for it in ran if it != "."] == [3, 4]
    fake.run(app, duration=1)
    assert "".join(map(str, ran)) == "...3....4.....5"


def test_a_due_time_is_a_date_on_the_clock_of_the_fake(fake, app):
    month = timedelta(days=30)

    @app.task
    def renew(job, at: datetime):
        job.then(renew.using(due_time=at + month), at + month)

    renew.using(due_time=fake.now()).send(fake.now())
    fake.run(app, duration=timedelta(days=365))
    assert [job.state for job in fake.sent(renew)] == ["done"] * 13 + ["delayed"]
    renew.using(due_time=fake.now() + timedelta(hours=1)).send(fake.now())
    assert fake.sent(renew)[-1].delay == pytest.approx(3600, abs=60)


def test_while_time_passes_a_snooze_waits_for_its_time(fake, app):
    calls = []

    @app.task
    def poll(job):
        calls.append(job)
        raise ftqueue.Snooze(60)

    poll.send()
    fake.run(app, duration=300)
    assert len(calls) == 6


def test_run_one_prefers_a_job_that_can_go_on(fake, app):
    app.queue("default", dead_queue="failed")
    app.queue("failed", work=False)

    @app.task
    def task(job, how):
        if how == "dies":
            raise ftqueue.Reject("no")
        if how == "sleeps":
            job.sleep(60)

    task.send_many({"how": how} for how in ("dies", "sleeps"))
    fake.run(app, raise_errors=False)
    id = task.send("ends")
    assert fake.run_one(app, task).id == id


def test_no_server_leaves_its_directory(tmp_path, monkeypatch):
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    python("from ftqueue.testing import FakeCluster\nfor _ in range(20):\n with FakeCluster(): pass")
    assert not list(tmp_path.iterdir())


def test_earlier_events_reach_a_handler_once_and_on_time(fake, app):
    app.queue("default", max_items=1, max_idle=60)
    seen = []
    app.task(lambda job, n: seen.append(n), name="handler", topics="t")
    app.publish("t", {"n": 1})
    app.publish("t", {"n": 2}, due_time=datetime.now(UTC) + timedelta(seconds=60))
    # The second pause deletes the queue, and the run declares it again.
    for _ in range(2):
        fake.advance(120)
        fake.run(app)
        assert seen == [1, 2]


def test_the_jobs_can_be_listed_after_the_block_and_the_server_is_gone():
    with FakeCluster() as fake:
        app = ftqueue.App()
        task, [endpoint] = app.task(lambda job, n: None, name="task"), app.client._endpoints
        task.send("x" * 500_000)
        task.send_many([{"n": n} for n in range(1000)])
    assert [job.arguments["n"] for job in fake.sent(task)] == ["x" * 500_000, *range(1000)]
    with ftqueue.Client(endpoint, timeout=1) as client:
        until(lambda: not ftqueue.testing._serves(client))


@pytest.mark.parametrize(("program", "error"), [("", "install the wheel ftqueue-bin"), ("false", "0.7.0 or later")])
def test_a_missing_or_old_program_is_named(program, error, monkeypatch):
    monkeypatch.setenv("FTQUEUE_BINARY", program and shutil.which(program))
    monkeypatch.setattr(shutil, "which", lambda *_, **__: None)
    with pytest.raises((FileNotFoundError, RuntimeError), match=error), FakeCluster():
        pass


@pytest.mark.ftqueue(replicas=1)
def test_no_replica_of_a_cluster_has_the_calls_of_a_test_server(client):
    for call in ("Advance", "Take", "ListJobs"):
        with pytest.raises(ftqueue.Unsupported):
            run(client._session.call(call, getattr(pb, f"{call}Request")()))


def test_what_would_hang_raises(fake, app):
    @app.task(keep_result=60)
    def poll(job):
        raise ftqueue.Snooze(60)

    with pytest.raises(RuntimeError, match="before you wait"):
        poll.result(poll.send())
    with pytest.raises(RuntimeError, match="after 30 attempts.*poll"):
        fake.run(app, skip_delays=True, limit=30)
    with pytest.raises(RuntimeError, match="inside `with`"):
        FakeCluster().run(app)


@pytest.mark.parametrize("page", ["docs/guide/testing.md", "docs/guide/outbox.md"])
def test_the_examples_pass(page, tmp_path):
    """tests/scripted/django runs those of the sections on Django."""
    text = re.sub(r"(?ms)^## Django$.*?(?=^## )", "", (ROOT / page).read_text())
    code = "\n".join(re.findall(r"(?ms)^```python\n(.*?)^```$", text))
    (tmp_path / "test_page.py").write_text(code)
    assert f"\n{code.count('def test_')} passed" in python("import pytest; pytest.main(['-q'])", cwd=tmp_path)
