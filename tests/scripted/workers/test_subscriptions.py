"""A deploy of a named app renames or drops a subscription, or another app has it too."""

import json

import pytest
from bench import QUEUE, only
from test_moves import deploy

pytestmark = only("python", "go", "typescript")
NOTES = "ftqueue.releases.shop"


def other_release(bench, patterns, *, runs=False, app="shop"):
    """Leaves what its worker would, with these patterns by queue."""
    notes = {"release/r": {"release": "r", "queues": list(patterns)}} | (
        {"worker/r/0": {"release": "r"}} if runs else {}
    )
    for queue, of_queue in patterns.items():
        notes[f"stored/r/{queue}"] = {
            "release": "r",
            "queue": queue,
            "schedules": [],
            "patterns": of_queue,
        }
        for pattern in of_queue:
            bench.client.subscribe(queue, pattern)
    for key, note in notes.items():
        bench.client.send(
            f"ftqueue.releases.{app}", json.dumps(note), key=key, delay=3600
        )


def patterns(bench):
    return sorted(it.pattern for it in bench.client.list_subscriptions(QUEUE))


def test_a_renamed_topic_stays_subscribed_until_the_old_workers_have_stopped(bench):
    other_release(bench, {QUEUE: ["payed"]}, runs=True)
    deploy(bench, topic_queue=QUEUE)
    # A second new worker must keep it too.
    deploy(bench, topic_queue=QUEUE)
    assert patterns(bench) == ["paid", "payed"]
    bench.client.remove_items(NOTES, key="worker/r/0")
    bench.until("it has unsubscribed", lambda: patterns(bench) == ["paid"])


def test_a_dropped_topic_is_unsubscribed_at_once_and_old_workers_get_its_events(bench):
    other_release(bench, {QUEUE: ["paid", "sent"]}, runs=True)
    bench.client.publish("sent", "{}", group="g")
    deploy(bench, topic_queue=QUEUE)
    assert (patterns(bench), bench.jobs("dead")) == (["paid"], [])


@pytest.mark.parametrize(
    ("app", "pattern"),
    [("billing", "sent.*"), ("billing", "sent.a"), ("", "sent.a*")],
    ids=["wider", "narrower", "unnoted"],
)
def test_a_dropped_subscriber_leaves_its_events_to_another_app(bench, app, pattern):
    other_release(bench, {QUEUE: ["paid", "sent.a*"]})
    # An app without the permission leaves no notes, so nothing proves that an event is unwanted.
    if app:
        other_release(bench, {QUEUE: [pattern]}, runs=True, app=app)
    bench.client.publish("sent.a", "{}", group="g")
    deploy(bench, topic_queue=QUEUE)
    assert "sent.a*" not in patterns(bench)
    assert bench.jobs("dead") == []
    bench.worker.terminate()
    bench.worker.wait()
    bench.start(app="billing", topic=pattern, topic_queue=QUEUE)
    bench.until("the other app has run the event", lambda: not bench.jobs())


def test_a_subscriber_that_moves_leaves_another_app_its_subscription(bench):
    other_release(bench, {QUEUE: ["paid"]}, app="billing")
    other_release(bench, {QUEUE: ["paid", "sent"]})
    deploy(bench, topic_queue="mail")
    assert patterns(bench) == ["paid"]


@pytest.mark.parametrize(
    ("theirs", "is_shared"),
    [({QUEUE: ["pa*"]}, True), ({QUEUE: ["sent"], "mail": ["paid"]}, False)],
    ids=["same", "own"],
)
def test_a_worker_says_if_another_app_takes_its_events(bench, theirs, is_shared):
    other_release(bench, theirs, app="billing")
    deploy(bench, topic_queue=QUEUE)
    lines = [
        line for line in bench.log().splitlines() if "only some of the events" in line
    ]
    assert ["billing" in line and "a queue of its own" in line for line in lines] == [
        True
    ] * is_shared
