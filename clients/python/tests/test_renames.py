"""A deploy that renames, moves or removes a task."""

import json

import pytest
from test_deploys import Worker
from test_pitfalls import command

import ftqueue
from ftqueue._plain import pb
from ftqueue._plain.steps import run

DAY = 86_400


@pytest.fixture
def skip(ftqueue_fake):
    return ftqueue_fake.advance


@pytest.fixture
def start(ftqueue_fake, caplog):
    """Starts and stops a worker. Returns the tasks that its warnings call lost."""

    def start(app):
        caplog.clear()
        Worker(app).leave()
        return [line.split("has lost the task '")[1].split("'")[0] for line in caplog.messages if "has lost" in line]

    return start


def shop(*tasks, name="shop", settings=None, **options):
    app = ftqueue.App(name=name)
    app.queue("default", **({"keep_keys": 30 * DAY} if settings is None else settings))
    for task in tasks:
        app.task(lambda job: None, name=task, **options)
    return app


@pytest.mark.parametrize("setting", ["keep_keys", "key_window"])
def test_workers_warn_of_a_rename_while_its_keys_are_kept(start, skip, setting):
    settings = {setting: 30 * DAY}
    assert start(shop("bill", "mail", settings=settings)) == []
    assert start(shop("invoice", "mail", settings=settings)) == ["bill"]
    skip(29 * DAY)
    assert start(shop("invoice", "mail", settings=settings)) == ["bill"]
    skip(DAY)
    assert start(shop("invoice", "mail", settings=settings)) == []


def test_the_rollback_of_a_rename_warns_while_keys_are_kept(start, skip):
    assert [start(shop(task)) for task in ("bill", "invoice")] == [[], ["bill"]]
    assert ["task 'invoice'" in it.text for it in shop("bill")._differences()] == [True]
    assert start(shop("bill")) == ["invoice"]
    skip(29 * DAY)
    assert start(shop("bill")) == ["invoice"]
    skip(DAY)
    assert start(shop("bill")) == []


def test_a_task_that_leaves_its_kept_keys_gets_a_warning(start, skip, caplog):
    def billing(queue):
        app = ftqueue.App(name="shop")
        app.queue(queue, keep_keys=0 if queue == "plain" else 30 * DAY)
        app.task(lambda job: None, name="bill", queue=queue)
        return app

    def left(queue):
        """The queues that the check warns of. A worker must name the same."""
        checked = [it.queue for it in billing(queue)._differences() if it.drift and "keep its queue" in it.text]
        start(billing(queue))
        assert [line.split("'")[1] for line in caplog.messages if "keep its queue" in line] == checked
        return checked

    assert [left(queue) for queue in ("plain", "bills", "invoices")] == [[], [], ["bills"]]
    skip(29 * DAY)
    assert left("invoices") == ["bills"]
    skip(DAY)
    assert [left("invoices"), left("bills")] == [[], ["invoices"]]
    app = billing("bills")
    app.declare()
    assert left("bills") == []
    # The libraries of 0.6.0 read this form.
    assert json.loads(app.client.get_item("ftqueue.releases.shop", key="moves/tasks").body) == {"bill": {"bills": 0}}


@pytest.mark.parametrize("setting", ["keep_keys", "key_window"])
def test_a_rollback_frees_keys_only_in_a_queue_that_it_uses(shared, caplog, setting):
    billed = []

    def start(app):
        caplog.clear()
        app.run(until_empty=True)

    def bill(**settings):
        app = shop("ping", settings={})
        app.queue("bills", **settings)
        task = app.task(lambda job: billed.append(1), name="bill", queue="bills", key="invoice")
        start(app)
        is_warned = "kept keys are freed" in caplog.text
        task.send()
        start(app)
        return len(billed), is_warned

    assert bill(**{setting: DAY}, max_leased=3) == (1, False)
    start(back := shop("ping", settings={}))
    policy = back.client.get_queue("bills").policy
    assert (getattr(policy, setting), policy.max_leased) == (DAY, 0)
    assert bill(**{setting: DAY}) == (1, False)
    assert bill()[1]
    assert getattr(back.client.get_queue("bills").policy, setting) == 0


def test_without_kept_keys_only_the_first_worker_warns(start):
    deploys = ("bill", "invoice", "invoice", "bill")
    assert [start(shop(task, settings={})) for task in deploys] == [[], ["bill"], [], []]


def test_what_is_no_rename(start):
    assert start(shop("bill", "mail")) == []
    assert start(shop("audit", name="other")) == []
    assert start(shop("bill")) == []
    assert start(shop("bill", "sms")) == []
    for task in ("paid", "on_paid"):
        app = shop("bill", "sms")
        app.task(lambda job: None, name=task, topics="paid")
        assert start(app) == []


def test_the_check_fails_until_the_rename_is_declared(shared, tmp_path):
    def declare(task, *flags):
        source = 'app = ftqueue.App(name="shop")\napp.queue("default", keep_keys=600)\n'
        return command(shared, tmp_path, f"{source}@app.task\ndef {task}(job): ...", "--declare", *flags)

    assert declare("bill").returncode == 0
    checked = declare("invoice", "--check")
    assert checked.returncode == 1
    assert "drift: queue 'default': the app has lost the task 'bill'" in checked.stdout
    assert "has lost the task 'bill'" in declare("invoice").stderr
    assert declare("invoice", "--check").stdout == "no drift\n"


def test_the_check_changes_nothing_and_a_declaration_ends_the_warning(start):
    start(shop("bill"))
    app = shop("invoice")
    for _ in range(2):
        assert [(it.drift, "task 'bill'" in it.text) for it in app._differences()] == [(True, True)]
    assert start(app) == ["bill"]
    app.declare()
    assert (app._differences(), start(app)) == ([], [])


def test_the_rules_of_a_removed_task_go_after_a_day_unless_it_has_jobs(start, skip):
    def rules():
        calls = [app.client._session.call("GetQueue", pb.GetQueueRequest(queue=it)) for it in ("default", "extra")]
        return [sorted(it.queue.on_failure) + sorted(it.queue.task_attempts) for it in map(run, calls)]

    def deploy(*tasks):
        app = shop(*tasks, max_attempts=25, on_failure=lambda job, failure, arguments: None)
        app.queue("extra")
        start(app)
        return app

    app = deploy("bill", "mail", "sms")
    job = app.tasks["sms"].using(delay=3600).send()
    deploy("bill")
    assert rules() == [["bill", "mail", "sms"] * 2] * 2
    skip(DAY + 1)
    deploy("bill")
    assert rules() == [["bill", "sms"] * 2, ["bill"] * 2]
    app.client.remove_items("default", ids=[job])
    deploy("bill")
    assert rules() == [["bill"] * 2] * 2
    # The libraries of 0.6.0 read this form.
    note = app.client.get_item("ftqueue.releases.shop", key="tasks/default")
    assert json.loads(note.body) == {"tasks": ["bill"], "gone": {}}


@pytest.mark.parametrize("body", ["", "[]", '{"tasks": 1, "gone": {}}', '{"tasks": [], "gone": {"a": "b"}}'])
def test_a_note_that_makes_no_sense_is_replaced(start, body):
    for key in ("tasks/default", "moves/tasks"):
        shop().client.send("ftqueue.releases.shop", body, key=key, replace=True, delay=3600)
    assert [start(shop(task)) for task in ("bill", "invoice")] == [[], ["bill"]]


def test_an_app_that_keeps_keys_is_told_to_have_a_name(start, caplog):
    for settings in ({}, {"keep_keys": 600}):
        start(shop("bill", name=None, settings=settings))
        assert ("would lose them unnoticed: give the app a name" in caplog.text) == bool(settings)


def test_the_fake_lists_no_note_as_a_job(ftqueue_fake):
    ftqueue_fake.run(shop("bill"))
    assert ftqueue_fake.sent() == []
