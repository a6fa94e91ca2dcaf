"""Workers for which the cluster has no room: for a declaration, a follow-up, a receive that waits, or a connection."""

import contextlib
import http.client
import json
import threading
import time

import ftqueue
from bench import PATIENCE, only

CALLER = "127.0.0.1"
libraries = only("supervisor", "python", "go", "typescript")
forwarding = only("supervisor", "python", "go", "typescript", "rust")


def call(bench, method, **request):
    """On a connection of its own, because the tests leave the bench's client none."""
    connection = http.client.HTTPConnection(bench.cluster.endpoints[0], timeout=PATIENCE)
    with contextlib.closing(connection):
        connection.request("POST", f"/ftqueue.v1.{method}", json.dumps(request), {"content-type": "application/json"})
        response = connection.getresponse()
        assert response.status == 200, response.read()
        return json.load(response)


def set_quota(bench, resource, holder, limit):
    call(bench, "FTQueueAdmin/SetQuota", resource=resource, holder=holder, limit=limit)


def usage(bench, resource):
    return next(it for it in call(bench, "Monitor/ListResources")["resources"] if it["name"] == resource)


def use_up(bench, resource):
    """A receive that waits takes all of a quota of 1, until the test ends."""
    client = bench.cluster.client(timeout=PATIENCE)

    def wait():
        with contextlib.suppress(ftqueue.Error):
            client.receive("other", wait=10 * PATIENCE)

    threading.Thread(target=wait, daemon=True).start()
    bench.until("a receive waits", lambda: int(usage(bench, "waits").get("used", 0)))
    set_quota(bench, resource, CALLER, 1)
    bench.until("it is in force", lambda: any(int(it.get("quota", 0)) for it in usage(bench, resource)["holders"]))


@libraries
def test_a_worker_whose_declaration_is_refused_works_and_says_so(bench):
    bench.client.set_queue("team.other")
    set_quota(bench, "queues", "team", 1)
    [id] = bench.send("sleep")
    bench.start(app="shop", topic="sold")
    bench.until("the job is done", lambda: bench.done() == [id])
    [warning] = bench.until("it warns", lambda: [it for it in bench.log().splitlines() if "not in force" in it])
    assert all(word in warning for word in ("subscription", "sold", "team.events", "the quota of 1 queues"))

    set_quota(bench, "queues", "team", 0)
    bench.until("it has tried again", lambda: "now in force" in bench.log())
    assert [it.pattern for it in bench.client.list_subscriptions(queue="team.events")] == ["sold"]
    assert bench.log().count("not in force") == 1


@libraries
def test_jobs_whose_follow_ups_find_no_space_hold_up_no_other_queue(bench):
    bench.client.set_queue("other", max_items=1)
    bench.client.push("other", ["first"])
    ids = bench.send("forward", 40)
    bench.start(app="shop", topic="sold", concurrency=2)
    bench.until("each slot has had a job", lambda: len(bench.done()) >= 2)
    for _ in range(10):
        bench.client.publish("sold", "{}")
        bench.until("the event is done", lambda: not list(bench.client.list_items("team.events")))
    assert len(bench.begun()) < 10

    bench.client.set_queue("other", max_items=0)
    assert bench.until_settled() == []
    assert sorted(bench.begun()) == ids and bench.client.get_queue("other").ready == 41


def block_two_jobs(bench, backlog):
    """Their follow-ups wait for space in `other`, which has so many jobs and a limit of one."""
    bench.client.push("other", ["earlier"] * backlog)
    bench.client.set_queue("other", max_items=1)
    ids = bench.send("forward", 2)
    bench.start()
    bench.until("both wait", lambda: len(bench.done()) == 2 and "max_items" in bench.log())
    return ids


@forwarding
def test_the_follow_ups_of_a_stopping_worker_exceed_the_limit_of_their_queue(bench):
    bench.set(max_attempts=1)
    ids = block_two_jobs(bench, 1)
    bench.worker.terminate()
    assert bench.worker.wait(PATIENCE) == 0
    assert (sorted(bench.begun()), bench.jobs(), bench.client.get_queue("other").ready) == (ids, [], 3)


@forwarding
def test_a_stopping_worker_gives_up_on_a_queue_that_is_far_above_its_limit(bench):
    block_two_jobs(bench, 1_001)
    bench.worker.terminate()
    assert bench.worker.wait(PATIENCE) == 0
    assert [(job.state, job.attempts) for job in bench.jobs()] == [("ready", 0)] * 2
    assert bench.client.get_queue("other").ready == 1_001


@forwarding
def test_dead_jobs_hold_up_no_follow_up(bench):
    bench.client.set_queue("other", max_items=1)
    bench.client.push("other", ["poison"])
    bench.client.release(bench.client.receive("other"), dead=True)
    bench.send("forward")
    bench.start()
    assert bench.until_settled() == []
    assert bench.client.get_queue("other").ready == 1


def test_a_worker_without_a_place_to_wait_polls_slowly_and_says_so_once(bench):
    use_up(bench, "waits")
    began = time.monotonic()
    bench.start(health="127.0.0.1:0")
    bench.until("it says why", lambda: "its quota is 1" in bench.log())
    for _ in range(2):
        before = int(usage(bench, "waits")["refused"])
        bench.until("it asks again", lambda before=before: int(usage(bench, "waits")["refused"]) > before + 1)
        [id] = bench.send("sleep")
        bench.until("the job is done", lambda id=id: id in bench.done())
    assert int(usage(bench, "waits")["refused"]) < 30 + 4 * (time.monotonic() - began)
    assert bench.log().count("its quota is 1") == 1 and "receives cannot wait" in bench.log()
    if "health probe" in bench.log():
        assert bench.probe("/readyz") == (200, "ok\n")


def test_a_worker_without_a_place_for_its_connection_says_so_and_goes_on_later(bench):
    [id] = bench.send("sleep")
    use_up(bench, "connections")
    bench.start()
    bench.until("it says why", lambda: "connections at this replica, and its quota is 1" in bench.log())
    set_quota(bench, "connections", CALLER, 0)
    bench.until("the job is done", lambda: id in bench.done())
