"""What holds for each task: its own keys and attempts, external tasks, dead letters, large sends and skipped children."""

import asyncio
import itertools
import operator
import secrets
import subprocess
import sys
from datetime import timedelta

import pytest
import sqlalchemy as sa
from support import TIMEOUT, Refusal, counts
from test_deploys import working
from test_flows_faults import proxy

import ftqueue
from ftqueue.sqlalchemy import Outbox


def shop():
    """Two tasks with the same keys."""
    app = ftqueue.App(name="shop")
    mail = app.task(lambda job, user: "mailed", name="mail", key="{user}", keep_result=600)
    bill = app.task(lambda job, user: "billed", name="bill", key="{user}", keep_result=600)
    return app, mail, bill


def scopes(app):
    return [(item.key, item.key_scope) for item in app.client.list_items("default")]


def test_each_task_has_its_own_keys(fake_or_shared, caplog):
    app, mail, bill = shop()
    app.queue("default", keep_keys=600)
    app.declare()
    assert [bool(task.send(7)) for task in (mail, bill, mail, bill)] == [True, True, False, False]
    assert scopes(app) == [("7", "mail"), ("7", "bill")]
    assert mail.cancel(key="7") == 1
    assert [task.status(key="7").state for task in (mail, bill)] == ["dead", "ready"]
    assert mail.retry(key="7") == 1
    fake_or_shared.run(app)
    assert [task.result(key="7") for task in (mail, bill)] == ["mailed", "billed"]
    assert mail.send(7) is None and app.task(lambda job: None, name="third", key="7").send()
    assert not caplog.messages


def test_tasks_can_share_a_scope(fake_or_shared):
    app, mail, bill = shop()
    assert [bool(task.using(key_scope="both").send(2)) for task in (mail, bill)] == [True, False]
    assert scopes(app) == [("2", "both")]
    assert bill.using(key_scope="both").cancel(key="2") == 1


def test_a_job_without_a_scope_gets_that_of_its_topic_or_task(fake_or_shared):
    app, mail, _ = shop()
    app.client.subscribe("default", "paid")
    for task in ("mail", "bill"):
        app.client.send("default", "{}", key="7", headers={"task": task})
    app.client.publish("paid", "{}", key="7", headers={"task": "mail"})
    app.client.send("default", "{}", key="8")
    assert scopes(app) == [("7", "mail"), ("7", "bill"), ("7", "paid"), ("8", "")]
    assert [mail.send(7), mail.send(8)] == [None, None]


def test_each_topic_has_its_own_keys_and_its_handler_finds_them(fake_or_shared):
    app = ftqueue.App(name="shop")
    audit = app.task(lambda job: job.item.key_scope, name="audit", topics="order.*", keep_result=600)
    app.task(lambda job: job.publish("order.c", key="7"), name="later", priority=1).send()
    app.declare()
    assert [app.publish(f"order.{it}", key="7").stored for it in "aba"] == [1, 1, 0]
    fake_or_shared.run(app, **({"concurrency": 1} if hasattr(fake_or_shared, "endpoints") else {}))
    assert audit.result(key="7") == "order.c"


def subscriber(topics):
    """It shares its queue with a subscriber of another topic, and with a task whose name fits its pattern."""
    app = ftqueue.App(name="shop")

    @app.task(topics=topics, keep_result=600)
    def index(job, fails=False):
        if fails:
            raise ftqueue.Reject("corrupt")
        return "indexed"

    app.task(lambda job: "shared", name="share", topics="shared", keep_result=600)
    return app, index, app.task(lambda job: "billed", name="doc.bill", key="7", keep_result=600)


@pytest.mark.parametrize("topics", [["doc.new", "doc.edited"], "doc.*"])
def test_a_subscriber_changes_only_its_own_jobs(fake_or_shared, topics):
    app, index, bill = subscriber(topics)
    app.declare()
    bill.send()
    assert index.cancel(key="7") == 0
    with pytest.raises(ftqueue.NotFound):
        index.signal("7", "go")
    app.publish("doc.new", key="7")
    index.signal("7", "go")
    app.publish("doc.edited", key="7", key_scope="chosen")
    index.using(key="7").send()
    app.publish("shared", key="7")
    index.signal("7", "go")
    index.signal("7", "go", request_id=secrets.token_hex())
    jobs = [app.client.get_item("default", id=it.id) for it in app.client.list_items("default")]
    assert [(it.topic, len(it.saved.signals)) for it in jobs if it.saved] == [("doc.new", 3)]
    assert [index.cancel(key="7"), index.retry(key="7"), index.cancel(key="7")] == [3, 1, 1]
    assert [index.retry(jobs[1].id), index.signal(jobs[1].id, "go"), index.cancel(jobs[1].id)] == [1, False, 1]
    assert [it.key_scope for it in app.client.list_items("default", state="ready")] == ["doc.bill", "shared"]
    bill.cancel(bill.using(key="8").send())
    with pytest.raises(ftqueue.NotFound):
        index.retry(key="8")


@pytest.mark.parametrize("topics", [["doc.new", "doc.edited"], "doc.*"])
def test_a_repeated_signal_of_a_subscriber_counts_once_whatever_its_topic(fake_or_shared, topics):
    app, index, bill = subscriber(topics)
    app.declare()
    app.publish("doc.new", key="7")
    index.signal("7", "go", request_id="hook")
    fake_or_shared.run(app)
    index.signal("7", "go", request_id="hook")
    app.publish("doc.edited", key="7")
    index.signal("7", "go", request_id="hook")
    assert app.client.get_item("default", key="7").saved is None
    fake_or_shared.run(app)
    bill.send()
    with pytest.raises(ftqueue.NotFound):
        index.signal("7", "go", request_id="other")


@pytest.mark.parametrize("topics", ["doc.new", "doc.*"])
@pytest.mark.parametrize("settings", [{}, {"dead_queue": "failed"}])
def test_a_subscriber_reads_only_its_own_jobs(fake_or_shared, topics, settings):
    app, index, bill = subscriber(topics)
    app.queue("default", **settings)
    app.declare()
    for key, fails in (("7", True), ("8", False)):
        app.publish("doc.new", {"fails": fails}, key=key)
    fake_or_shared.run(app, raise_errors=False)
    for key in "789":
        bill.using(key=key).send()
        app.publish("shared", key=key)
    for _ in range(2):
        assert [index.status(key=key).state for key in "789"] == ["dead", "done", "gone"]
        assert index.result(key="8", timeout=0) == "indexed"
        fake_or_shared.run(app)
    # The fake cannot move a dead letter back.
    if not settings or hasattr(fake_or_shared, "endpoints"):
        assert index.retry(key="7") == 1


@pytest.mark.parametrize("topics", ["doc.new", "doc.*"])
def test_a_subscriber_changes_jobs_without_the_permission_read(shared, topics):
    def deny(_, send):
        raise Refusal("PERMISSION_DENIED", "RIGHT_MISSING")

    def change(request, send):
        try:
            return send(request)
        except Refusal as error:
            raise Refusal(error.code, "ITEM_NOT_FOUND") from None

    app, index, bill = subscriber(topics)
    app.declare()
    app.publish("doc.new", key="7")
    if "*" not in topics:
        bill.send()
    with proxy(shared, GetJob=deny, GetItem=deny, FindItems=deny, ChangeFlow=change, SendSignal=change):
        index.signal("7", "go")
        assert [index.cancel(key="7"), index.retry(key="7")] == [1, 1]


def test_follow_ups_children_batches_and_schedules_have_their_scopes(fake_or_shared):
    app, mail, bill = shop()
    end = app.task(lambda job, results: list(results), name="end", keep_result=600)

    @app.task(keep_result=600)
    def parent(job):
        job.spawn("mail", [mail.child(1)])
        job.spawn("bill", [bill.child(1)])
        results = job.join()
        for task in (mail, bill):
            job.then(task.using(delay=600), 2)
        return list(results)

    mail.schedule("0 3 29 2 *", arguments={"user": 3})
    ids = parent.send(), end.after([mail.child(4), bill.child(4)]).send()
    fake_or_shared.run(app)
    assert parent.result(ids[0]) == end.result(ids[1]) == ["mailed", "billed"]
    assert scopes(app) == [("2", "mail"), ("2", "bill")]
    assert [(it.item.key, it.item.key_scope) for it in app.client.list_schedules("default")] == [("3", "mail")]


def test_a_signal_and_a_dead_letter_are_found_within_their_task(fake_or_shared):
    app = ftqueue.App(name="shop")
    app.queue("default", dead_queue="failed")

    def order(job):
        raise ftqueue.Reject(job.wait_for("why"))

    tasks = [app.task(order, name=name, key="7") for name in ("first", "second")]
    for task in tasks:
        task.send()
    fake_or_shared.run(app)
    assert all(task.signal("7", "why", task.name) for task in tasks)
    fake_or_shared.run(app, raise_errors=False)
    assert [task.status(key="7").error for task in tasks] == ["first", "second"]


def test_a_scope_survives_the_outbox(shared):
    app, mail, bill = shop()
    outbox, engine = Outbox(app, sa.MetaData()), sa.create_engine("sqlite://")
    with engine.connect() as db:
        outbox.table.create(db)
        for task in (mail, bill, mail):
            outbox.send(db, task, 7)
        outbox.publish(db, "paid", key="8")
        app.client.subscribe("default", "paid")
        outbox.relay(db, until_empty=True)
    engine.dispose()
    assert scopes(app) == [("7", "mail"), ("7", "bill"), ("8", "paid")]


def test_none_as_a_failure_handler_or_a_cron_means_that_the_task_has_none():
    app = ftqueue.App(name="shop")
    app.task(lambda job: None, name="mail", on_failure=None, cron=None)
    assert list(app.tasks) == ["mail"] and not app._declared.queue_names()


def test_a_worker_acks_no_job_of_another_language(fake_or_shared):
    app = ftqueue.App(name="shop")
    render = app.task("render", queue="pdf")
    app.task(lambda job: job.then(render, page=7, job="cover"), name="order").send()
    fake_or_shared.run(app)
    assert (counts(app.client, "default"), counts(app.client, "pdf")) == ((0, 0, 0, 0), (1, 0, 0, 0))
    assert app.client.list_items("pdf")[0].body == b'{"page":7,"job":"cover"}'
    assert not [it for it in app._differences() if it.drift]


@pytest.mark.parametrize("work", [None, True])
def test_a_worker_gives_back_the_jobs_of_another_language_in_its_own_queue(fake_or_shared, work):
    app = ftqueue.App(name="shop")
    app.queue("default", work=work)

    @app.task(external=True)
    def translate(job) -> str:
        return "It never runs."

    @app.task
    def own(job): ...

    for task in (app.task("render"), translate, own):
        task.send()
    fake_or_shared.run(app, raise_errors=False)
    left = [(it.task, it.state, it.attempts) for it in app.client.list_items("default")]
    assert left == [("render", "delayed", 0), ("translate", "delayed", 0)]


@pytest.mark.parametrize("option", [{"on_failure": lambda job, failure, arguments: None}, {"topics": "paid"}])
def test_an_option_that_no_worker_would_apply_to_an_external_task_is_refused(option):
    app = ftqueue.App(name="shop")
    with pytest.raises(ValueError, match="of the task render.*the program that runs"):
        app.task("render", **option)
    assert not app.tasks


@pytest.mark.parametrize(
    ("options", "delays"),
    [
        ({"retry_delay": 30, "max_retry_delay": 100}, [30, 60, 100, 100]),
        ({"retry_delay": 400}, [400, 600, 600, 600]),
        ({"retry_delay": 3600}, [3600] * 4),
        ({"max_retry_delay": 12}, [5, 10, 12, 12]),
    ],
)
def test_a_task_has_its_own_retry_delays(ftqueue_fake, options, delays):
    app, times = ftqueue.App(), []
    app.queue("default", retry_delay=5)
    app.task(lambda job: times.append(ftqueue_fake.now()) or 1 / 0, name="fail", max_attempts=5, **options).send()
    ftqueue_fake.run(app, skip_delays=True, retry_at_once=False, raise_errors=False)
    assert [(b - a).total_seconds() for a, b in itertools.pairwise(times)] == pytest.approx(delays, abs=1.5)


def test_a_worker_adds_declared_jitter_to_the_retry_delay_of_a_task_but_not_to_a_chosen_one(shared):
    app = ftqueue.App()
    app.queue("default", retry_jitter=True)

    @app.task(retry_delay=1000)
    def fail(job, delay=None):
        raise ftqueue.Retry(delay=delay)

    fail.send_many([{"delay": 100}] + [{}] * 20)
    app.run(until_empty=True)
    chosen, *others = [it.time_left for it in sorted(app.client.list_items("default"), key=lambda it: it.id)]
    assert 40 < chosen <= 101 and 940 < min(others) < max(others) - 100 <= 1401
    with pytest.raises(ValueError, match="retry_delay must be 1 s to 12 h"):
        app.task(lambda job: None, retry_delay=0)


def test_a_debounce_runs_within_its_max_delay(ftqueue_fake):
    app, ran = ftqueue.App(), []
    save = app.task(lambda job, n: ran.append(n), name="save", key="k", replace=True, delay=60, max_delay=100)
    for n in range(3):
        save.send(n)
        ftqueue_fake.run(app, duration=40)
    assert ran == [2]
    with pytest.raises(ValueError, match="max_delay needs replace"):
        app.task(lambda job: None, max_delay=100)


@pytest.mark.parametrize(("settings", "attempts"), [(None, 1), ({}, 1), ({"work": True}, 2)])
def test_dead_letters_are_not_worked_on(fake_or_shared, caplog, settings, attempts):
    app, runs = ftqueue.App(name="shop"), []
    app.queue("default", dead_queue="failed")
    if settings is not None:
        app.queue("failed", **settings)

    @app.task
    def charge(job):
        runs.append(job)
        raise ftqueue.Reject

    charge.send()
    fake_or_shared.run(app, raise_errors=False)
    assert len(runs) == attempts and "dead letters" not in caplog.text
    assert (counts(app.client, "default"), sum(counts(app.client, "failed"))) == ((0, 0, 0, 0), 1)


@pytest.mark.parametrize(("limit", "attempts"), [(None, 25), (20, 20)])
def test_a_task_gets_its_own_attempts_unless_somebody_has_set_a_limit(fake_or_shared, caplog, limit, attempts):
    app = ftqueue.App(name="shop")
    app.client.set_queue("default", max_attempts=limit)
    app.task(lambda job: 1 / 0, name="stubborn", max_attempts=25).send()
    app.task(lambda job: 1 / 0, name="usual").send()
    fake_or_shared.run(app, raise_errors=False)
    assert [(it.state, it.attempts) for it in app.client.list_items("default")] == [("dead", attempts), ("dead", 20)]
    if hasattr(fake_or_shared, "endpoints"):
        assert ("only 20 attempts: raise max_attempts of queue 'default'" in caplog.text) == (attempts == 20)


def test_a_release_that_drops_the_limit_of_its_queue_gives_the_task_its_attempts(shared, caplog):
    before, after = ftqueue.App(name="shop"), ftqueue.App(name="shop")
    before.queue("default", max_attempts=30)
    for app in (before, after):
        app.task(lambda job: None, name="stubborn", max_attempts=25)
        shared.run(app)
    assert after.client.get_queue("default").default_attempts and "gets only" not in caplog.text


@pytest.mark.parametrize("options", [{"cron": "@daily"}, {"topics": "paid"}])
def test_schedules_and_subscriptions_need_a_name(options):
    app = ftqueue.App()
    with pytest.raises(ValueError, match=r"outlive its code: give the app a name, as in App\(name="):
        app.task(lambda job: None, **options)
    assert not app.tasks and not app._all_queues()


def test_a_supervisor_follows_the_same_rules(shared, tmp_path):
    (tmp_path / "shop.py").write_text(
        """import ftqueue
app = ftqueue.App()
app.queue("default", dead_queue="failed")
app.queue("failed")
@app.task(key="7", max_attempts=25)
def last(job): raise ftqueue.Retry(delay=0)
@app.task
def first(job): job.then(last)
"""
    )
    client = shared.client()
    client.send("default", "{}", headers={"task": "first"})
    command = [sys.executable, "-m", "ftqueue", "shop", "--until-empty"]
    subprocess.run(command, cwd=tmp_path, env=shared.environment, check=True, timeout=TIMEOUT)
    [letter] = client.list_items("failed")
    assert (letter.state, letter.key_scope, letter.source.attempts) == ("ready", "last", 25)


@pytest.mark.parametrize("limit", [{"max_items": 7}, {"max_bytes": 200}])
def test_send_many_gets_into_a_small_queue(shared, limit):
    app, got = ftqueue.App(name="shop"), []
    app.queue("default", **limit)
    note = app.task(lambda job, n: got.append(n), name="note", group="in order")
    app.declare()
    with working(app):
        ids = note.send_many({"n": n} for n in range(30))
        ids += asyncio.run(note.send_many_async({"n": n} for n in range(30, 60)))
    shared.run(app)
    assert got == list(range(60)) and ids == sorted(set(ids)) and len(ids) == 60


def test_send_many_says_how_far_it_got_and_splits_no_request_that_can_fit(ftqueue_fake):
    app = ftqueue.App(name="shop")
    app.client.set_queue("default", max_items=7)
    note = app.task(lambda job: None, name="note")
    note.send()
    with pytest.raises(ftqueue.Full) as whole:
        note.send_many([{}] * 7)
    with pytest.raises(ftqueue.Full, match="The first 6 jobs were sent: send the rest") as parts:
        note.send_many([{}] * 8)
    assert (whole.value.ids, parts.value.ids) == ([], [2, 3, 4, 5, 6, 7])


def test_a_fake_fires_schedules_when_its_clock_advances(ftqueue_fake):
    app, times = ftqueue.App(name="shop"), []
    hourly = app.task(
        lambda job: times.append(job.item.due_time), name="hourly", cron="30 * * * *", time_zone="Asia/Tokyo"
    )
    often = app.task(lambda job: None, name="often", cron="@every 10s")
    keyed = app.task(lambda job: None, name="keyed", cron="* * * * *", key="one")
    ftqueue_fake.advance(60)
    assert len(ftqueue_fake.sent(often)) == 6
    ftqueue_fake.advance(timedelta(hours=3) - timedelta(seconds=60))
    ftqueue_fake.run(app)
    assert [len(ftqueue_fake.sent(task)) for task in (hourly, often, keyed)] == [3, 106, 1]
    assert [time - times[0] for time in times] == [timedelta(hours=n) for n in range(3)]
    assert all(time.minute == 30 for time in times)


@pytest.mark.parametrize("setting", ["keep_keys", "key_window"])
def test_a_kept_key_skips_no_firing_of_a_fake_once_its_job_has_ended(ftqueue_fake, setting):
    app, runs = ftqueue.App(name="shop"), []
    app.queue("default", **{setting: 86_400})
    app.task(lambda job: runs.append(1), name="keyed", cron="* * * * *", key="one")
    for _ in range(3):
        ftqueue_fake.advance(120)
        ftqueue_fake.run(app)
    assert len(runs) == 3


def test_a_handler_of_events_is_told_how_to_get_its_attempts(shared, caplog):
    app = ftqueue.App(name="shop")
    app.task(lambda job: None, name="audit", topics="order.*", max_attempts=25)
    app.run(until_empty=True)
    assert "task 'audit' gets only 20 attempts: raise max_attempts of queue 'default'" in caplog.text


def test_each_join_counts_its_own_skipped_children(fake_or_shared):
    app, seen = ftqueue.App(), {}
    child = app.task(lambda job: 1, name="child", key="same", keep_keys=60)

    @app.task(keep_result=600)
    def parent(job):
        for name in ("first", "second"):
            job.spawn(name, child.using(key=name), [{}, {}])
            joined = job.join()
            seen[name] = (joined, joined.failed, joined.skipped)
        return job.fold("sum", child, [{}, {}], 0, operator.add)

    id = parent.send()
    fake_or_shared.run(app)
    assert (parent.result(id), seen) == (1, {"first": ([1, None], 0, 1), "second": ([1, None], 0, 1)})


@pytest.mark.parametrize("call", ["join", "fold", "batch"])
def test_a_skipped_child_fails_its_flow_if_its_result_is_expected(fake_or_shared, call):
    app = ftqueue.App(name="shop")

    @app.task(key="same", keep_keys=60)
    def child(job) -> int:
        return 1

    children = [child.child(), child.child()]
    ends = {
        "join": app.task(lambda job: sum(job.join(job.spawn("all", children))), name="join"),
        "fold": app.task(lambda job: job.fold("all", children, 0, operator.add), name="fold"),
        "batch": app.task(lambda job, results: sum(results), name="batch"),
    }
    id = (ends[call].after(children) if call == "batch" else ends[call]).send()
    fake_or_shared.run(app, raise_errors=False)
    status = ends[call].status(id)
    assert status.state == "dead"
    assert status.error.startswith("1 of its children failed: 0 dead, 0 removed, 1 skipped")
    assert "gives only a result that its task has kept" in status.error


def test_a_skipped_child_is_no_failure_if_no_result_is_expected(ftqueue_fake):
    app = ftqueue.App(name="shop")
    app.queue("default", keep_keys=60)

    @app.task(key="{n}")
    def count(job, n: int) -> int:
        if n == 5:
            job.sibling(count, 6)
            job.sibling(count, 6)
        return n

    @app.task(key="same")
    def pay(job) -> None: ...

    @app.task(key="same")
    def find(job) -> int | None:
        return 7

    @app.task(keep_result=600)
    def parent(job):
        job.spawn("whole", [count.child(1)])
        job.spawn("ignored", [count.child(2)] * 2, results=False)
        job.spawn("none", [pay.child()] * 2)
        job.spawn("optional", [find.child()] * 2)
        joined = job.join()
        allowed = job.join(job.spawn("allowed", [count.child(3)] * 2), allow_failures=True)
        crawled = job.fold("crawl", [count.child(5)], 0, operator.add, siblings=True)
        job.spawn("never joined", [count.child(4)] * 2)
        return [list(joined), list(allowed), allowed.failed, crawled]

    id = parent.send()
    ftqueue_fake.run(app)
    assert parent.result(id) == [[1, None, None, 7, None], [3, None], 0, 11]
