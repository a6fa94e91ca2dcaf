"""No retry, move or deploy loses what a job is owed: its refund, its result, its signal or its time."""

import re
import time
from datetime import timedelta

import pytest

import ftqueue
from ftqueue import Filter


@pytest.fixture
def app(ftqueue_fake):
    return ftqueue.App(name="shop")


@pytest.fixture
def work(ftqueue_fake, app):
    return lambda duration=0: ftqueue_fake.run(app, duration=duration, raise_errors=False)


def refusal(retry):
    with pytest.raises(ftqueue.Error, match="stay dead") as raised:
        retry()
    assert "--" not in re.sub("`.*?`", "", str(raised.value)), "a library has no flags"
    return str(raised.value)


def order_whose_refund_has_failed(app, books, work, is_child, undoes):
    def refund(job, failure, arguments):
        if "the bank is back" not in books:
            raise ftqueue.Reject("the bank is down")
        books.append("refund")

    @app.task(on_failure=refund, undoes=undoes)
    def pay(job):
        job.step("charge", books.append, "charge")
        if len(books) == 1:
            raise ftqueue.Reject("sold out")

    @app.task
    def order(job):
        job.join(job.spawn("pay", [pay.child()]))

    task = order if is_child else pay
    id = task.send()
    work()
    handler = app.client.list_items("default")[-1]
    assert (books, handler.last_error) == (["charge"], "the bank is down")
    return lambda: task.retry(id, from_start=True), handler.id


@pytest.mark.parametrize("is_child", [False, True])
@pytest.mark.parametrize("undoes", [True, None])
@pytest.mark.parametrize(("cure", "then"), [("retry", ["refund", "charge"]), ("cancel", ["charge"])])
def test_a_new_start_charges_again_only_once_a_failed_refund_is_dealt_with(app, work, is_child, undoes, cure, then):
    books = []
    restart, handler = order_whose_refund_has_failed(app, books, work, is_child, undoes)
    assert "retry that handler" in refusal(restart)
    books.append("the bank is back")
    assert app.client.change_items("default", cure, [handler]) == 1
    work()
    restart()
    work()
    assert (books[2:], app.client.list_items("default")) == (then, [])


def test_a_new_start_drops_a_failed_handler_that_undoes_nothing(app, work):
    books = []
    restart, _ = order_whose_refund_has_failed(app, books, work, is_child=False, undoes=False)
    restart()
    work()
    assert (books, app.client.list_items("default")) == (["charge", "charge"], [])


def test_the_handler_of_a_job_that_was_cancelled_while_parked_moves_back_with_it(app, work):
    books = []

    @app.task(on_failure=lambda job, failure, arguments: books.append((failure.cause, dict(failure.steps))))
    def order(job):
        job.step("charge", lambda: 7)
        raise ftqueue.Snooze(3600)

    order.send()
    work()
    app.client.set_queue("parked")
    assert app.client.move_items_by_id("default", [1], to="parked").moved == 1
    assert app.client.change_items("parked", "cancel", [1]) == 1
    assert app.client.move_items("parked", to="default").moved == 1
    work()
    assert books == [("cancelled", {"charge": 7})]
    assert app.client.list_items("parked") == []
    assert [it.last_error for it in app.client.list_items("default")] == ["cancelled"]


@pytest.mark.parametrize("key", [None, "k"])
def test_the_id_of_a_send_follows_a_dead_letter_through_its_retries(app, work, key):
    app.queue("default", dead_queue="failed")
    failures = ["again", "at first"]

    @app.task(keep_result=3600, **({"key": key} if key else {}))
    def quote(job):
        if failures:
            raise ftqueue.Reject(failures.pop())
        return [job.id, job.wait_for("price")]

    id = quote.send()
    for error in ("at first", "again"):
        work()
        assert (quote.status(id).state, quote.status(id).error) == ("dead", error)
        assert quote.retry(id) == 1
        assert quote.status(id).state == "ready"
    assert quote.cancel(id) == 1
    assert app.client.change_items("default", "retry", [id]) == 1
    work()
    assert quote.signal(id, "price", 990)
    work()
    present, price = quote.result(id)
    assert (present != id, price, quote.result(present)) == (True, 990, [present, 990])
    assert not key or quote.result(key=key) == [present, 990]


def test_a_name_that_a_deploy_adds_to_a_wait_reaches_the_jobs_that_wait_already(app, work):
    names, books = ["paid"], []

    @app.task(key="trial-{user}")
    def trial(job, user):
        try:
            books.append((user, job.wait_for_any(names, timeout=100)[0]))
        except ftqueue.WaitTimeout:
            books.append((user, "timeout"))

    ada, bob = trial.send(user="ada"), trial.send(user="bob")
    work(60)
    names.append("cancelled")
    trial.signal(ada, "cancelled")
    assert not trial.signal(bob, "other")
    assert trial.send(user="bob") is None, "it still waits"
    work(30)
    assert (books, trial.status(bob).state) == ([("ada", "cancelled")], "waiting")
    work(15)
    assert books[1:] == [("bob", "timeout")]


@pytest.mark.parametrize("is_overdue", [False, True])
def test_the_ttl_of_a_version_counts_from_when_max_delay_makes_it_due(shared, is_overdue):
    app, longest = ftqueue.App(name="shop"), 0.001 if is_overdue else 70
    preview = app.task(lambda job: None, name="preview", key="k", replace=True, delay=600, max_delay=longest, ttl=10)
    preview.send()
    time.sleep(0.02)  # The two push times must differ.
    item = app.client.get_item("default", id=preview.send())
    assert item.expire_time == (item.push_time if is_overdue else item.due_time) + timedelta(seconds=10)


@pytest.mark.parametrize("undoes", [True, None])
def test_the_advice_after_the_purge_of_a_child_names_no_cure_that_cannot_help(app, work, undoes):
    part = app.task(lambda job: job.wait_for("never"), name="part")

    @app.task(on_failure=lambda job, failure, arguments: None, undoes=undoes)
    def order(job):
        job.join(job.spawn("part", [part.child()]))

    id = order.send()
    work()
    assert app.client.change_items("default", "remove", Filter(task="part")) == 1
    work()
    advice = refusal(lambda: order.retry(id))
    assert "a child was removed" in advice
    assert "retry that handler" not in advice
    assert "resume it to keep" not in advice
    assert order.retry(id, from_start=True) == 1
