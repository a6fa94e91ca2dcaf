"""A deploy of a named app moves a subscriber to another queue."""

import json

from bench import only

pytestmark = only("supervisor", "python", "go", "typescript")
TWICE = "also has the subscription"


def deploy(bench, **settings):
    bench.start(app="shop", topic="paid", **settings)
    [id] = bench.send("sleep")
    bench.until("it works", lambda: id in bench.done())


def subscribers(bench):
    return [it.queue for it in bench.client.list_subscriptions()]


def test_the_new_queue_subscribes_before_the_old_one_leaves(bench, proxy):
    deploy(bench, topic_queue="jobs")
    bench.worker.terminate()
    bench.worker.wait()
    # The old queue sorts first, and is still served.
    deploy(bench, topic_queue="mail", ftqueue_endpoints=proxy.endpoint)
    assert subscribers(bench) == ["mail"]
    assert proxy.times("Subscribe")[0] < proxy.times("Unsubscribe")[0]
    assert TWICE not in bench.log()


def test_a_worker_warns_if_the_old_queue_stays_subscribed(bench):
    # A release that shares no queue can be another program, so nothing of it is undone.
    notes = {
        "release/r": {"release": "r", "queues": ["former", "unrelated"]},
        "stored/r/former": {"release": "r", "queue": "former", "schedules": [], "patterns": ["paid"]},
        "stored/r/unrelated": {"release": "r", "queue": "unrelated", "schedules": ["paid"], "patterns": ["sent"]},
    }
    for key, note in notes.items():
        bench.client.send("ftqueue.releases.shop", json.dumps(note), key=key, delay=3600)
    bench.client.subscribe("former", "paid")
    deploy(bench, topic_queue="mail")
    [warning] = [line for line in bench.log().splitlines() if "also has the" in line]
    assert TWICE in warning and "former" in warning and "paid" in warning
    assert sorted(subscribers(bench)) == ["former", "mail"]
