"""Work that has finished is not thrown away over an annotation, and a refused send does not repeat it."""

from collections import Counter
from datetime import datetime
from uuid import UUID

import pytest

import ftqueue

MISFITS = pytest.mark.parametrize(
    ("hint", "value"),
    [(int, 300 / 3), (str, 17), (int, "17"), (datetime, 17), (UUID, str(UUID(int=7))), (tuple[int, int], [1, 2])],
)


@pytest.fixture
def app():
    return ftqueue.App(name="shop")


def payer(hint, value, paid):
    def pay(job) -> hint:
        paid.append(value)
        return value

    return pay


def run_step(fake, app, pay):
    """What the step has given to the run that made it, and to the next one."""
    seen = []

    @app.task
    def order(job):
        seen.append(job.step("pay", pay, job))
        job.sleep(5)

    order.send()
    fake.run(app)
    fake.advance(6)
    fake.run(app)
    return seen


@MISFITS
def test_a_step_is_read_as_it_was_returned(ftqueue_fake, app, hint, value):
    paid = []
    assert repr(run_step(ftqueue_fake, app, payer(hint, value, paid))) == repr([value, value])
    assert paid == [value]


@pytest.mark.parametrize(("value", "read"), [((1, 2), (1, 2)), (Counter(a=1), {"a": 1})])
def test_a_step_that_is_almost_json(ftqueue_fake, app, value, read):
    assert run_step(ftqueue_fake, app, payer(int, value, [])) == [read, read]


@MISFITS
def test_a_kept_result_is_read_as_it_was_returned(ftqueue_fake, app, hint, value):
    mailed = []
    mail = app.task(lambda job: mailed.append(job.id), name="mail")

    @app.task(keep_result=600)
    def pay(job) -> hint:
        job.then(mail)
        return value

    id = pay.send()
    ftqueue_fake.run(app)
    assert (repr(pay.result(id, timeout=0)), len(mailed)) == (repr(value), 1)


@MISFITS
def test_the_result_of_a_child_is_read_as_it_was_returned(ftqueue_fake, app, hint, value):
    paid, seen = [], []
    pay = app.task(payer(hint, value, paid))

    @app.task
    def order(job):
        seen.extend(job.join(job.spawn("all", [pay.child()])))

    order.send()
    ftqueue_fake.run(app)
    assert repr(seen) == repr(paid) == repr([value])


def test_a_follow_up_that_does_not_fit_is_sent_as_json(ftqueue_fake, app, caplog):
    seen = []

    @app.task
    def tail(job, order: int):
        seen.append(order)

    @app.task
    def head(job):
        seen.append("paid")
        job.then(tail, order="7")

    head.send()
    ftqueue_fake.run(app, raise_errors=False)
    assert seen == ["paid", "7"]
    assert "argument 'order'" in caplog.text


@pytest.mark.parametrize(
    ("cure", "send"),
    [
        ("argument 'order'", lambda job, tail: tail.send("7")),
        ("argument 'order'", lambda job, tail: job.then(tail, object())),
        ("missing", lambda job, tail: job.then(tail)),
        ("Use an id", lambda job, tail: job.then(tail, {"id": 7})),
        ("priority takes", lambda job, tail: job.then(tail.using(priority="high"), 7)),
        ("cannot publish", lambda job, tail: job.publish("paid", {"order": object()})),
        ("write an f-string", lambda job, tail: tail.using(key="{order}").send(7)),
        ("write an f-string", lambda job, tail: job.then(tail.using(key="{order}"), "7")),
        ("write an f-string", lambda job, tail: job.spawn("all", [tail.using(key="{order}").child(7)])),
    ],
)
def test_a_refused_send_ends_its_job_at_once(ftqueue_fake, app, cure, send):
    @app.task(key="{order}")
    def tail(job, order: int): ...

    app.task(lambda job: send(job, tail), name="head").send()
    ftqueue_fake.run(app, raise_errors=False)
    [job] = ftqueue_fake.sent()
    assert (job.state, job.attempts) == ("dead", 1) and cure in job.last_error
