"""Subscriptions that the code does not show: those of another app in the same queue, and those left in a former queue."""

import pytest
from test_deploys import Worker

import ftqueue

pytestmark = pytest.mark.ftqueue(replicas=1)


def subscriber(name, queue="default"):
    app = ftqueue.App(name=name)
    app.task(lambda job: None, name="notify", queue=queue, topics="paid")
    return app


def lines(app):
    return [f"{'drift' if it.drift else 'note'}: {it.text}" for it in app._differences()]


def test_declare_and_check_say_that_two_apps_would_split_the_events(client, caplog):
    subscriber("a").run(until_empty=True)
    subscriber("a").declare()
    subscriber("c", "own").declare()
    assert (caplog.text, lines(subscriber("a")), lines(subscriber("c", "own"))) == ("", [], [])
    [line] = lines(subscriber("b"))
    assert line.startswith("drift: queue 'default': the app 'a' ") and "a queue of its own" in line
    subscriber("b").declare()
    assert [(it.levelname, f"drift: {it.getMessage()}") for it in caplog.records] == [("ERROR", line)]
    client.delete_queue("ftqueue.releases.a")
    assert lines(subscriber("b")) == []


def test_a_queue_of_its_own_ends_the_split_for_both_apps(client):
    for app in (subscriber("a"), subscriber("b"), subscriber("b", "own")):
        app.run(until_empty=True)
    assert (lines(subscriber("a")), lines(subscriber("b", "own"))) == ([], [])
    assert client.publish("paid", "{}").stored == 2


def test_check_shows_the_subscription_that_a_moved_subscriber_has_left_behind(client):
    before, app = Worker(subscriber("shop", "old")), subscriber("shop", "new")
    Worker(app)
    [line] = lines(app)
    assert line.startswith("note: queue 'old': it also has the subscription 'paid'")
    before.leave()
    [line] = lines(app)
    assert line.startswith("drift: queue 'old': it also has the subscription 'paid'") and "ftqueue unsubscribe" in line
    client.unsubscribe("old", "paid")
    assert lines(app) == []


def test_check_shows_a_topic_that_the_next_worker_unsubscribes(client):
    subscriber("a").run(until_empty=True)
    app = ftqueue.App(name="a")
    app.task(lambda job: None, name="other")
    [line] = lines(app)
    assert line.startswith("note: queue 'default': subscription 'paid'") and "will unsubscribe" in line
    app.run(until_empty=True)
    assert lines(app) == []
