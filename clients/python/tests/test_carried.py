"""What a job carries from its sender's code, what its handler gets, and what a plain ack means to its parent."""

import dataclasses
import enum
import json
from datetime import date
from decimal import Decimal
from typing import NamedTuple

import pydantic
import pytest
from support import Fake

import ftqueue
from ftqueue._plain import pb
from ftqueue.testing import redirect_apps


@pytest.fixture
def app():
    return ftqueue.App(name="shop")


def ignore(job, failure, arguments):
    pass


def carried(item):
    return item.keep_key, item.key_window, item.on_failure


def test_a_keyed_job_carries_its_tasks_setting_or_else_that_of_its_queue(app):
    own = app.task(lambda job: None, name="own", key="7", keep_keys=60)
    plain = app.task(lambda job: None, name="plain", on_failure=ignore)
    app.queue("default", key_window=30)
    app.queue("other", keep_keys=90)
    assert carried(own.item()) == (60, None, False)
    assert carried(plain.item()) == (None, None, True)
    assert carried(plain.using(key="7").item()) == (None, 30, True)
    assert carried(plain.using(key="7", queue="other").item()) == (90, None, True)


@pytest.mark.parametrize("how", ["follow-up", "child", "batch"])
def test_jobs_that_a_worker_sends_carry_them_too(ftqueue_fake, app, how):
    # The app of this task never declares anything.
    other = ftqueue.App(queue="other")
    mail = other.task(lambda job, to: None, name="mail", key="{to}", keep_keys=60, on_failure=ignore)
    mails = [mail.child("ada"), mail.child("bob")]

    @app.task(batch_queues="other")
    def start(job, results=None):
        if how == "child":
            job.spawn("mails", mails)
        elif how == "follow-up":
            job.then(mail, "ada"), job.then(mail, "bob")

    (start.after(mails) if how == "batch" else start).send()
    ftqueue_fake.run(app)
    ada, bob = app.client.receive("other", max_items=2)
    app.client.ack([ada]), app.client.release([bob], dead=True)
    assert mail.send("ada") is None
    assert [it.task for it in app.client.list_items("other")] == ["mail", "mail.on_failure"]


def test_a_schedule_carries_nothing(app):
    report = app.task(lambda job: None, name="report", key="7", keep_keys=60, on_failure=ignore, cron="@daily")
    calls = {"Declare": lambda _: pb.DeclareResponse(), "SetSchedule": lambda _: pb.SetScheduleResponse()}
    with Fake(**calls) as fake, ftqueue.Client(fake.endpoint) as client, redirect_apps(client):
        app.declare()
        client.set_schedule("default", "other", "@daily", report.item())
    for item in (fake.requests[0].schedules[0].item, fake.requests[-1].schedule.item):
        assert (item.key, item.HasField("keep_key"), item.on_failure) == ("7", False, False)


def test_a_deploy_can_add_them_between_two_tries_of_a_request(shared):
    def send(key="", **options):
        return ftqueue.App().task(lambda job: None, name="mail", **options).using(request_id=f"r{key}", key=key).send()

    assert send() == send(on_failure=ignore)
    assert send("7") == send("7", on_failure=ignore, keep_keys=60)


@pytest.mark.parametrize(
    ("options", "why"),
    [
        ({"keep_keys": 1, "key_window": 1}, "cannot have both"),
        ({"keep_keys": 367 * 86_400}, "up to 366 days"),
        ({"key_window": -1}, "negative"),
        ({"key_window": 1, "topics": "paid"}, "cannot hold for events"),
        ({"undoes": "no"}, "True or False"),
    ],
)
def test_options_that_cannot_hold(app, options, why):
    with pytest.raises((TypeError, ValueError), match=why):
        app.task(lambda job: None, **options)


class Card(enum.Enum):
    VISA = 1


@dataclasses.dataclass
class Charge:
    amount: Decimal
    card: Card


class Seat(NamedTuple):
    row: int
    day: date


class Label(pydantic.BaseModel):
    day: date


def test_a_handler_gets_the_steps_as_the_task_got_them(fake_or_shared, app, caplog):
    got, failures = {}, []

    @dataclasses.dataclass
    class Local:
        number: int

    def typed(value, hint):
        def function() -> hint:
            return value

        return function

    day, charge = date(2030, 1, 2), Charge(Decimal("9.99"), Card.VISA)
    steps = {
        "none": lambda: None,
        "tagged": lambda: {1: (day, b"x")},
        "date": typed(day, date),
        "charge": typed(charge, Charge),
        "charges": typed({7: [charge]}, dict[int, list[Charge]]),
        "seat": typed(Seat(1, day), Seat),
        "label": typed(Label(day=day), Label),
    }

    @app.task(on_failure=lambda job, failure, arguments: failures.append(failure))
    def order(job):
        got.update({name: job.step(name, function) for name, function in steps.items()})
        job.step("local", typed(Local(1), Local))
        job.join(job.spawn("no step", []))
        job.step("fails", lambda: 1 / 0)

    app.queue("default", max_attempts=1)
    order.send()
    fake_or_shared.run(app, raise_errors=False)
    [failure] = failures
    assert repr(dict(failure.steps)) == repr(got | {"local": {"number": 1}})
    assert "step 'local' as plain JSON" in caplog.text
    with pytest.raises(TypeError):
        failure.steps["charge"] = None
    assert json.loads(json.dumps(dataclasses.asdict(failure)))["task"] == "order"


def ends_of_a_parent(fake, app, hint, collect):
    """Of its two children, the first is acked plainly. Returns the parent's values and its error."""
    got = []

    @app.task(queue="parts")
    def part(job) -> hint:
        return 1

    parent = app.task(lambda job: got.append(collect(job, [part.child()] * 2)), name="parent")
    id = parent.send()
    fake.run(app, queues=["default"])
    app.client.ack(app.client.receive("parts"))
    fake.run(app, raise_errors=False)
    return got, parent.status(id).error


def join(job, children, **options):
    results = job.join(job.spawn("parts", children), **options)
    return results, results.failed


def fold(job, children):
    return job.fold("parts", children, 10, lambda total, each: total + each)


@pytest.mark.parametrize(
    ("hint", "collect", "got"),
    [
        (int | None, join, [([None, 1], 0)]),
        (int | None, fold, [11]),
        (int | None, lambda *it: join(*it, allow_failures=True), [([None, 1], 0)]),
        (int, lambda *it: join(*it, allow_failures=True), [([None, 1], 1)]),
        (int, join, []),
        (int, fold, []),
    ],
)
def test_a_plain_ack_fails_only_a_join_that_expects_a_result(ftqueue_fake, app, caplog, hint, collect, got):
    values, error = ends_of_a_parent(ftqueue_fake, app, hint, collect)
    assert (values, "1 without a result" in error) == (got, not got)
    assert "skipped for their" not in caplog.text


@pytest.mark.parametrize("collect", [join, fold])
def test_a_result_whose_body_is_lost_is_no_plain_ack(ftqueue_fake, app, monkeypatch, collect):
    session = type(app.client._session)
    call = session.call

    def damaged(self, name, request, **options):
        response = yield from call(self, name, request, **options)
        for result in response.results if name == "ListResults" else ():
            result.body, result.body_lost = b"", True
        return response

    monkeypatch.setattr(session, "call", damaged)
    values, error = ends_of_a_parent(ftqueue_fake, app, int | None, collect)
    assert not values and error.startswith("1 of its children failed")
