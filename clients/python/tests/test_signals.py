"""Signals, sleeps and failure handlers."""

import asyncio
import contextlib
import json
from dataclasses import dataclass
from decimal import Decimal
from typing import Literal

import pydantic
import pytest
from test_flows import app, echo, either  # noqa: F401 - fixtures

import ftqueue

pytestmark = pytest.mark.ftqueue(replicas=1)
# ruff: noqa: F811 - the fixtures


@dataclass
class Bid:
    amount: Decimal


class Decision(pydantic.BaseModel):
    ok: bool
    by: str = ""


def test_signals_count_once_in_order_and_a_timeout_looks_different(either, app, echo, caplog):
    @app.task(keep_result=60, key="k", max_attempts=1)
    async def auction(job):
        await job.spawn_async("parts", [echo.child(7)])
        bids = [await job.wait_for_async("bid", expect=Bid) for _ in range(2)]
        await job.sleep_async(0)
        with pytest.raises(ftqueue.WaitTimeout):
            await job.wait_for_async("bid", 0, expect=Bid)
        return [*(str(bid.amount) for bid in bids), await job.wait_for_async("end"), *await job.join_async()]

    id = auction.send()
    assert [auction.signal(id, "bid", Bid(Decimal("0.10")), request_id="a") for _ in range(2)] == [False, False]
    either.run(app)
    status = auction.status(id)
    assert (status.state, status.wait_for.name, status.wait_for.end_time) == ("waiting", "bid", None)
    assert auction.signal("k", "bid", "nonsense")
    either.run(app)
    assert "'bid' does not fit" in caplog.text
    # The misfit has ended the cluster's wait.
    assert not asyncio.run(auction.signal_async("k", "bid", {"amount": 2}))
    app.client.change_items("default", "retry_now", [id])
    app.client.send_signal("default", id, "end", "not JSON")
    while auction.status(id).state not in ("done", "dead"):
        either.run(app)
    assert auction.result(id) == ["0.10", "2", "not JSON", 7]
    with pytest.raises(ftqueue.NotFound):
        auction.signal(id, "bid")


def test_a_signal_that_does_not_fit_waits_for_the_code_of_the_next_deploy(either, app):
    hints = [bool]

    @app.task(keep_result=60, max_attempts=1)
    def order(job):
        return job.wait_for("ok", 3600, expect=hints[0])

    id = order.send()
    either.run(app)
    order.signal(id, "ok", "partly")
    either.run(app)
    job = app.client.get_item("default", id=id)
    assert job.last_error.startswith("waits for a worker with other code: the signal 'ok' does not fit: ")
    assert (job.state, job.attempts, b"mismatch" in job.saved.checkpoint) == ("delayed", 0, False)
    hints[0] = bool | Literal["partly"]
    app.client.change_items("default", "retry_now", [id])
    either.run(app)
    assert order.result(id) == "partly"


def test_a_signal_that_does_not_fit_is_dropped_after_an_hour(ftqueue_fake, app, caplog):
    task = app.task(lambda job: job.wait_for("ok", expect=bool), name="task")
    id = task.send()
    task.signal(id, "ok", "yes")
    ftqueue_fake.run(app)
    ftqueue_fake.advance(3000)
    ftqueue_fake.run(app)
    assert "'ok' does not fit" in task.status(id).error and "drops a signal" not in caplog.text
    ftqueue_fake.run(app, skip_delays=True)
    assert (task.status(id).state, caplog.text.count("drops a signal")) == ("waiting", 1)


@pytest.mark.parametrize("misfit", ["yes", None, [True]])
def test_a_signal_that_does_not_fit_and_an_early_run_leave_the_deadline(ftqueue_fake, app, misfit):
    task = app.task(lambda job: job.wait_for("ok", 1000, expect=bool), name="task")
    id = task.send()
    ftqueue_fake.run(app)
    task.signal(id, "ok", misfit)
    ftqueue_fake.advance(990)
    ftqueue_fake.run(app)
    assert ftqueue_fake.run_one(app, task).state == "delayed"
    ftqueue_fake.advance(10)
    assert "does not fit" in task.status(id).error and task.status(id).state == "ready"
    ftqueue_fake.run_one(app)
    assert not task.signal(id, "ok", True)
    job = ftqueue_fake.run_one(app, raise_errors=False)
    assert (job.state, "has not come in time" in job.last_error) == ("dead", True)


@pytest.mark.parametrize(
    ("hint", "sent", "got"),
    [
        (list[int] | None, None, None),
        (Literal["yes", None], None, None),  # noqa: PYI061 - users write it
        (None, None, None),
        (list[Bid] | None, [{"amount": "2", "new": 1}], [Bid(Decimal(2))]),
        (Decision, {"ok": False}, Decision(ok=False)),
    ],
)
def test_a_signal_that_fits_is_not_dropped(ftqueue_fake, app, hint, sent, got):
    seen = []
    task = app.task(lambda job: seen.append(job.wait_for("ok", expect=hint)), name="task")
    task.signal(task.send(), "ok", sent)
    ftqueue_fake.run(app)
    assert seen == [got]


@pytest.mark.parametrize("cancels", [False, True])
def test_a_retry_waits_again_if_the_timeout_was_the_cause_of_death(either, app, cancels):
    timeouts, steps = [0], []

    @app.task(keep_result=60)
    def order(job):
        job.step("hold", steps.append, "hold")
        return job.wait_for("approval", timeouts[0])

    id = order.send()
    while order.status(id).state != "dead":
        either.run(app, raise_errors=False)
    timeouts[0] = 3600
    assert not cancels or order.cancel(id) == 1
    assert order.retry(id) == 1
    either.run(app, raise_errors=False)
    assert (order.status(id).state, order.status(id).error) == ("waiting", "")
    assert order.signal(id, "approval", "late")
    either.run(app)
    assert (order.result(id), steps) == ("late", ["hold"])


def test_the_log_warns_of_a_follow_up_before_a_wait(ftqueue_fake, app, echo, caplog):
    @app.task
    def order(job):
        job.wait_for("quiet")
        job.then(echo, 7)
        job.sleep(0)
        job.wait_for("approval")

    id = order.send()
    ftqueue_fake.run(app)
    order.signal(id, "quiet")
    ftqueue_fake.run(app)
    (warning,) = [line for line in caplog.messages if "sends its follow-ups only when it is done" in line]
    assert "'approval'" in warning


def test_the_fake_skips_sleeps_but_no_wait_without_a_timeout(ftqueue_fake, app):
    task = app.task(lambda job: ([job.sleep(86_400) for _ in range(3)], job.wait_for("end")), name="task")
    id = task.send()
    ftqueue_fake.run(app)
    assert (task.status(id).state, task.status(id).wait_for.name) == ("delayed", "")
    ftqueue_fake.run(app, skip_delays=True)
    assert task.status(id).wait_for.name == "end"


def test_each_death_gets_one_handler_with_its_arguments(either, app):
    seen = []
    note = app.task(lambda job, what: seen.append(tuple(what)), name="note")

    async def handler(job, failure, arguments):
        await job.step_async("step", int)
        job.then(note, [failure.task, failure.cause, repr(arguments)])

    @app.task(on_failure=handler)
    def child(job, price: Decimal):
        raise ftqueue.Reject("declined")

    @app.task(on_failure=handler)
    def end(job, results, tag):
        pass

    app.declare()
    end.after([child.child(Decimal(1))]).send(tag="t")
    child.cancel(child.send(Decimal(2)))
    child.cancel(app.client.send("default", '{"price": "x"}', headers={"task": "child", "ftqueue-typed": '["price"]'}))
    forged = app.client.send("default", "{}", headers={"task": "child.on_failure"})
    either.run(app, raise_errors=False)
    assert sorted(seen) == [
        ("child", "cancelled", "{'price': 'x'}"),
        ("child", "cancelled", "{'price': Decimal('2')}"),
        ("child", "failed", "{'price': Decimal('1')}"),
        ("end", "failed", "{'tag': 't'}"),
    ]
    assert app.client.get_item("default", id=forged).state == "dead"

    later = ftqueue.App()
    again = later.task(lambda job: 1 / 0, name="child", max_attempts=1)
    again.send()
    later.declare()
    either.run(later, raise_errors=False)
    assert [job.id for job in app.client.list_items("default") if job.task == "child.on_failure"] == [forged]


def test_a_handler_has_the_time_limit_of_its_task(either, app):
    async def handler(job, failure, arguments):
        await asyncio.sleep(20)

    @app.task(on_failure=handler, time_limit=0.05)
    def charge(job):
        raise ftqueue.Reject("declined")

    app.queue("default", max_attempts=1)
    app.declare()
    charge.send()
    either.run(app, raise_errors=False)
    [handled] = [job for job in app.client.list_items("default") if job.task == "charge.on_failure"]
    assert "time limit" in handled.last_error


@dataclass
class NewBid(Bid):
    is_sealed: bool = False


def test_a_handler_gets_the_defaults_with_which_its_job_ran(ftqueue_fake, app):
    seen = []

    @app.task(on_failure=lambda job, failure, arguments: seen.append(arguments))
    def charge(job, order, currency="EUR"):
        raise ftqueue.Reject("declined")

    charge.send(1)
    charge.send(2, "USD")
    ftqueue_fake.run(app, raise_errors=False)
    assert seen == [{"order": 1, "currency": "EUR"}, {"order": 2, "currency": "USD"}]


def test_a_handler_gets_its_dataclass_without_the_fields_of_other_code(either, app):
    seen = []

    @app.task(on_failure=lambda job, failure, arguments: seen.append(arguments))
    def buy(job, bid: Bid):
        pass

    app.declare()
    headers = {"task": "buy", "ftqueue-typed": '["bid"]'}
    buy.cancel(app.client.send("default", '{"bid": {"amount": "2", "is_sealed": true}}', headers=headers))
    either.run(app)
    assert seen == [{"bid": Bid(Decimal(2))}]


def test_a_handler_loses_no_field_that_its_code_knows(ftqueue_fake, app):
    seen = []

    @app.task(on_failure=lambda job, failure, arguments: seen.append(arguments))
    def buy(job, bid: Bid, earlier: Bid):
        pass

    app.declare()
    sealed = {"amount": "2", "is_sealed": True}
    for bid in (sealed, NewBid(Decimal(2), is_sealed=True)):
        body, headers = buy._codec.encode({"bid": bid, "earlier": Bid(Decimal(1))}, checked=False)
        newer = json.loads(body)
        newer["earlier" if bid is sealed else "bid"]["new"] = 1
        buy.cancel(app.client.send("default", json.dumps(newer), headers={"task": "buy", **headers}))
    ftqueue_fake.run(app)
    assert [it["bid"] for it in seen] == [Bid(Decimal(2)), sealed | {"new": 1}]


def test_the_log_says_once_that_fields_of_a_signal_are_ignored(ftqueue_fake, app, caplog):
    @app.task
    def sell(job):
        job.wait_for("bid", expect=Bid)

    for bid, warnings in [(Bid(Decimal(1)), 0), (NewBid(Decimal(2)), 1), (NewBid(Decimal(3)), 1)]:
        sell.signal(id := sell.send(), "bid", bid)
        ftqueue_fake.run(app)
        assert (sell.status(id).state, caplog.text.count("ignores fields of the signal 'bid'")) == ("gone", warnings)


def test_a_worker_of_an_older_deploy_leaves_a_handler_on(ftqueue_cluster, app):
    app.task(lambda job: None, name="charge", on_failure=lambda job, failure, arguments: None)
    app.declare()
    older = ftqueue.App()
    older.task(lambda job: 1 / 0, name="charge", max_attempts=1).send()
    older.run(until_empty=True)
    assert sorted(job.task for job in app.client.list_items("default")) == ["charge", "charge.on_failure"]


def test_the_first_cause_survives_any_nesting(ftqueue_fake, app):
    @app.task
    def nest(job, depth):
        if not depth:
            raise ftqueue.Reject("the disk is full" + "!" * 2000)
        job.spawn("below", [nest.child(depth - 1)])

    id = nest.send(12)
    ftqueue_fake.run(app, raise_errors=False)
    assert "first is job 13 of task nest: the disk is full" in nest.status(id).error


@pytest.mark.parametrize("kind", ["follow-up", "step after a join"])
def test_what_an_except_loses_points_to_on_failure(ftqueue_fake, app, echo, caplog, kind):
    @app.task
    def task(job):
        try:
            1 / 0 if kind == "follow-up" else job.join(job.spawn("parts", [echo.child(-1)]))
        except Exception:
            with contextlib.suppress(Exception):
                job.then(echo, 1) if kind == "follow-up" else job.step("refund", int)
            raise

    task.send()
    ftqueue_fake.run(app, raise_errors=False, retry_at_once=False)
    assert "on_failure" in caplog.text
