"""A sender learns of what the app's own tasks cannot read. tests/scripted/workers/test_misfits.py has the shared rule."""

import functools
from uuid import UUID

import pytest

import ftqueue


def shop():
    app = ftqueue.App(name="shop")

    @app.task(topics="order.*")
    def bill(job, cents: int, user: UUID | None = None):
        pass

    return app, bill


def test_a_job_or_an_event_that_does_not_fit_is_refused(ftqueue_fake):
    app, bill = shop()
    with pytest.raises(TypeError, match="cannot send bill: argument 'cents'"):
        bill.send("7")
    for fields, why in [({"cent": 7}, r"missing .* 'cents'"), ({"cents": 7, "user": "ada"}, "argument 'user'")]:
        with pytest.raises(TypeError, match=f"the task bill cannot read the event: {why}"):
            app.publish("order.paid", fields)
        app.publish("user.joined", fields)
    # The worker takes this one.
    app.publish("order.paid", {"cents": "7", "more": 1})


def test_a_publish_on_import_does_not_change_what_the_handler_gets(ftqueue_fake, monkeypatch):
    app, got = ftqueue.App(name="shop"), []

    @app.task(topics="paid")
    def bill(job, user: "Later"):  # noqa: F821
        got.append(user)

    app.declare()
    app.publish("paid", {"user": str(UUID(int=7))})
    monkeypatch.setitem(globals(), "Later", UUID)
    ftqueue_fake.run(app)
    assert got == [UUID(int=7)]


def test_a_publish_inside_a_job_only_warns(ftqueue_fake, caplog):
    app, _ = shop()
    app.task(lambda job: app.publish("order.paid"), name="relay", queue="relays").send()
    ftqueue_fake.run(app, queues=["relays"])
    assert "waits up to a day" in caplog.text


def test_a_decorator_can_supply_an_argument(ftqueue_fake):
    app, got = ftqueue.App(name="shop"), []

    def bill(job, cents, database):
        got.append((cents, database))

    app.task(functools.wraps(bill)(lambda job, **fields: bill(job, database="db", **fields)), topics="paid")
    app.declare()
    app.publish("paid", {"cents": 7})
    ftqueue_fake.run(app)
    assert got == [(7, "db")]
