"""A deploy of a named app moves a subscriber or a cron task to another queue."""

import json
import threading
from concurrent.futures import ThreadPoolExecutor

import ftqueue
from bench import SAMPLES, only
from test_room import set_quota

pytestmark = only("supervisor", "python", "go", "typescript")
TWICE = "also has the subscription"


def deploy(bench, **settings):
    if bench.worker:
        bench.worker.terminate()
        bench.worker.wait()
    bench.start(app="shop", topic="paid", **settings)
    [id] = bench.send("sleep")
    bench.until("it works", lambda: id in bench.done())


def subscribers(bench):
    return [it.queue for it in bench.client.list_subscriptions()]


def test_a_subscriber_moves_without_losing_an_event(bench):
    deploy(bench, topic_queue="jobs")
    stop, copies = threading.Event(), []

    def publish():
        while not stop.is_set():
            copies.append(bench.client.publish("paid", "{}").stored)

    with ThreadPoolExecutor() as pool:
        publishing = pool.submit(publish)
        try:
            # The old queue sorts first, and is still served.
            deploy(bench, topic_queue="mail")
        finally:
            stop.set()
        publishing.result()
    assert (subscribers(bench), min(copies)) == (["mail"], 1)
    assert TWICE not in bench.log()


def test_the_old_queue_stays_subscribed_until_the_new_one_has_room(bench):
    deploy(bench, topic_queue="team.a")
    set_quota(bench, "queues", "team", 1)
    deploy(bench, topic_queue="team.b")
    assert subscribers(bench) == ["team.a"]
    set_quota(bench, "queues", "team", 0)
    bench.until("it has moved", lambda: subscribers(bench) == ["team.b"])


def test_a_schedule_takes_the_room_of_the_one_that_it_replaces(bench):
    deploy(bench, cron_queue="team.a")
    set_quota(bench, "schedules", "team", 1)
    deploy(bench, cron_queue="team.b")
    assert "not in force" not in bench.log()
    assert [len(list(bench.client.list_schedules(it))) for it in ("team.a", "team.b")] == [0, 1]


def test_a_worker_warns_while_delayed_jobs_with_keys_stay_in_the_old_queue(bench):
    def warnings():
        return [line for line in bench.log().splitlines() if "miss its delayed jobs" in line]

    deploy(bench, topic_queue="former")
    [keyed] = bench.client.push("former", [ftqueue.NewItem("{}", headers={"task": "event"}, key="7", delay=3600)])
    others = [{"headers": {"task": "event"}}, {"headers": {"task": "other"}, "key": "8"}]
    bench.client.push("former", [ftqueue.NewItem("{}", delay=3600, **it) for it in others])
    for count in (1, 2):
        deploy(bench, topic_queue="mail")
        assert len(warnings()) == count
    assert "former" in warnings()[0] and "event" in warnings()[0]
    bench.client.change_items("former", "remove", [keyed])
    deploy(bench, topic_queue="mail")
    assert len(warnings()) == 2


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


def test_a_program_in_another_language_keeps_the_schedule_of_its_own_queue(bench):
    own = bench.sample
    bench.sample = SAMPLES["go" if own is SAMPLES["typescript"] else "typescript"]
    deploy(bench, topic_queue="jobs", cron_queue="night")
    bench.sample = own
    deploy(bench, topic_queue="jobs")
    assert len(list(bench.client.list_schedules("night"))) == 1
