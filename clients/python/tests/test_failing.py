"""Tasks that fail: what is slowed down, what is tried again, and what a test sees."""

import asyncio
import functools
import threading
from datetime import UTC, datetime, timedelta

import pytest
from support import TIMEOUT, counts, until
from test_tasks import work_during

import ftqueue
from ftqueue._tasks import pace

pytestmark = pytest.mark.ftqueue(replicas=1)


@pytest.mark.parametrize("queue", ["default", "hooks"])
def test_a_failing_task_holds_up_no_other(client, monkeypatch, queue):
    # The pause outlasts the test, so only a worker that gets past the webhooks sends the mail.
    monkeypatch.setattr(pace, "_FIRST_PAUSE", 600)
    app, failed, mailed = ftqueue.App(), [], threading.Event()
    app.queue(queue, retry_delay=600)
    receive, receives = ftqueue.AsyncClient.receive, []
    monkeypatch.setattr(ftqueue.AsyncClient, "receive", lambda *a, **k: receives.append(1) or receive(*a, **k))
    mail = app.task(lambda job: mailed.set(), name="mail")

    @app.task(queue=queue)
    def webhook(job):
        failed.append(job.id)
        raise OSError

    def scenario():
        until(lambda: len(failed) >= 3)
        mail.send()
        assert mailed.wait(TIMEOUT)
        assert len(receives) < 200

    webhook.send_many([{}] * 1003)
    work_during(app, scenario, concurrency=1, max_backoff=600)
    assert failed == [1, 2, 3]
    assert [item.attempts for item in client.list_items(queue, limit=None)] == [1] * 3 + [0] * 1000
    # A queue with only that task is left to other workers.
    assert counts(client, queue)[0] == (1000 if queue == "hooks" else 0)


def test_a_backlog_that_is_given_back_returns_slowly():
    spread = pace.Pace(10, {}).spread
    delays = [spread(1) for _ in range(200_000)]
    assert delays[0] == 1 and 590 < max(delays) < 600.001


def test_a_task_has_its_own_attempts(cluster, client, caplog):
    app, runs = ftqueue.App(), []
    app.queue("default", max_attempts=4)

    def fail(job):
        runs.append(job.task)
        raise ftqueue.Retry(delay=600)

    app.task(fail, name="crashed", max_attempts=1).send()
    client.release(client.receive("default"), error="lease ended", delay=0)
    for name, most in [("twice", 2), ("plain", None), ("often", 9)]:
        app.task(fail, name=name, max_attempts=most).send()
    cluster.run(app, raise_errors=False)
    assert [runs.count(name) for name in ("crashed", "twice", "plain", "often")] == [0, 2, 4, 4]
    assert counts(client, "default") == (0, 0, 0, 4)
    assert "task 'often' gets only 4 attempts" in caplog.text


def test_the_log_tells_the_last_attempt_from_the_others(cluster, caplog):
    app = ftqueue.App()
    app.task(lambda job: 1 / 0, name="divide", max_attempts=2).send()
    cluster.run(app, raise_errors=False)
    failures = [it.getMessage() for it in caplog.records if " failed: " in it.getMessage()]
    assert [it.endswith("no attempt follows") for it in failures] == [False, True]


def test_in_a_test_an_exception_is_raised_and_a_retry_is_not(cluster, client):
    app = ftqueue.App()

    @app.task
    def pay(job):
        raise ftqueue.Retry(delay=600) if job.attempts < 3 else KeyError("card")

    pay.send()
    with pytest.raises(KeyError, match="card") as raised:
        cluster.run(app)
    assert raised.traceback[-1].name == "pay"
    assert raised.value.__notes__ == ["in task 'pay', job 1 of queue 'default', attempt 3"]
    client.remove_items("default", ids=[1])
    client.send("default", "{}", headers={"task": "py"})
    with pytest.raises(Exception, match="no task 'py'"):
        asyncio.run(cluster.work(app))


def test_a_type_error_behind_a_decorator_that_adds_an_argument_costs_an_attempt(client):
    def charge(job, database):
        raise TypeError("a bug")

    app = ftqueue.App()
    app.task(functools.wraps(charge)(lambda job: charge(job, "database")), max_attempts=1)
    client.send("default", "{}")
    app.run(until_empty=True)
    assert counts(client, "default") == (0, 0, 0, 1)


def test_long_keys_and_groups_are_hashed(cluster, client):
    app = ftqueue.App()
    last = app.task(lambda job, url: None, name="last", queue="last", key="{url}", group="{url}")
    urls = ["é" * 60 + "a", "é" * 60 + "b", "x" * 100]
    app.task(lambda job: [job.then(last, url) for url in urls], name="first").send()
    cluster.run(app, queues=["default"])
    assert [last.send(url) for url in urls] == [None] * 3
    items = client.list_items("last")
    assert len({item.group for item in items}) == 3 and items[2].key == urls[2]


def test_a_follow_up_that_the_cluster_would_refuse_raises_and_is_not_tried_again(cluster, client):
    app, went_on = ftqueue.App(), []
    last = app.task(lambda job, text="": None, name="last")
    wrong = [
        [(last.using(priority=10), "")],
        [(last.using(replace=True), "")],
        [(last.using(queue="q" * 101), "")],
        [(last.using(delay=-1), "")],
        [(last.using(delay=timedelta(days=367)), "")],
        [(last.using(due_time=datetime.now(UTC).replace(tzinfo=None)), "")],
        [(last.using(ttl=0), "")],
        [(last.using(headers={"a": "x" * 600_000}), "x" * 453_000)],
        [(last.using(headers={str(n): "" for n in range(16)}), "")],
        [(last, "x" * (1 << 20))],
        [(last, "x" * 600_000)] * 2,
        [(last, "")] * 101,
    ]

    @app.task
    def first(job, case):
        for task, text in wrong[case]:
            job.then(task, text)
        went_on.append(case)

    first.send_many({"case": case} for case in range(len(wrong)))
    cluster.run(app, raise_errors=False)
    ends = [(item.state, item.attempts, "cannot send last" in item.last_error) for item in client.list_items("default")]
    assert (went_on, ends) == ([], [("dead", 1, True)] * len(wrong))
