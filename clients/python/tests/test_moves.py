"""Dead queues, moves, key windows, annotations and conditions."""

import asyncio
from datetime import timedelta

import pytest
from support import Fake, Refusal, counts, forward

import ftqueue
from ftqueue import Moved, NewItem, Source

pytestmark = pytest.mark.ftqueue(replicas=1)


def test_a_failed_job_goes_to_the_dead_queue_and_back(cluster, client):
    app = ftqueue.App()
    app.queue("default", max_attempts=1, dead_queue="failed")
    client.set_queue("failed")
    app.task(lambda job: {}["k"], name="fails").send()
    cluster.run(app, raise_errors=False)
    [letter] = client.list_items("failed")
    assert (letter.source, letter.state) == (Source(queue="default", id=1, attempts=1), "ready")
    assert "KeyError" in letter.last_error and counts(client, "default") == (0, 0, 0, 0)

    client.send("failed", "without a source")
    assert asyncio.run(cluster.async_client(timeout=30).move_items("failed")) == Moved(moved=1, stayed=1)
    [back] = client.list_items("default")
    assert (back.headers, back.attempts, back.source) == (letter.headers, 0, None) and back.move_time
    assert client.get_queue("default").policy.dead_queue == "failed"
    assert client.set_queue("default", dead_queue="").policy.dead_queue == ""


@pytest.mark.parametrize("work", [None, True, False])
def test_a_declared_dead_queue_is_served_as_the_app_says(cluster, client, work):
    app, ran = ftqueue.App(), []
    app.queue("default", max_attempts=1, dead_queue="failed")
    app.queue("failed", work=work)
    app.queue("failed", max_attempts=1)
    app.task(lambda job: ran.append(job.item.queue) or {}["k"], name="fails").send()
    cluster.run(app, raise_errors=False)
    assert ran == (["default", "failed"] if work else ["default"])
    cluster.run(app, raise_errors=False, queues=["failed"])
    assert ran == ["default", "failed"]


def test_a_dead_letter_is_a_failed_job_until_it_is_retried(cluster, client):
    app, prices = ftqueue.App(), {"old": 1}
    app.queue("default", max_attempts=1, dead_queue="failed")
    client.set_queue("failed")
    price = app.task(lambda job, name: prices[name], name="price", keep_result=600)
    for name in ("old", "new"):
        id = price.using(key="k").send(name)
        cluster.run(app, raise_errors=False)
    # The letters of another queue have the same ids and key.
    client.set_queue("other", dead_queue="failed")
    for _ in range(3):
        client.send("other", "x", key="k")
        client.release(client.receive("other"), dead=True)
    for which in ({"id": id}, {"key": "k"}):
        with pytest.raises(ftqueue.JobFailed, match="item 2 of queue 'default' is dead: KeyError"):
            price.result(**which)
    with pytest.raises(ftqueue.NoResult):
        price.result(3)

    prices["new"] = 2
    moved = client.move_items_by_id("failed", ftqueue.Filter(source="default", cause="failed"))
    assert moved == Moved(moved=1, stayed=0)
    cluster.run(app)
    assert (price.result(id, key="k"), price.result(id)) == (2, 2)


@pytest.mark.parametrize("queue", ["orders", "failed"])
@pytest.mark.parametrize("which", [ftqueue.Filter(), ftqueue.Filter(error="declined"), [1]])
def test_a_retry_sends_a_letter_back_however_it_is_named(client, queue, which):
    client.set_queue("failed")
    client.set_queue("orders", dead_queue="failed")
    client.send("orders", "x")
    client.release(client.receive("orders"), error="declined", dead=True)
    # A worker of the dead-letter queue fails too. Its job can run again without the order.
    client.release(client.receive("failed"), error="declined", dead=True)
    assert client.retry_items("failed") == 1
    assert [len(client.list_items(it, state="ready")) for it in ("orders", "failed")] == [0, 1]

    assert client.change_items(queue, "retry", which) == 1
    assert [len(client.list_items(it, state="ready")) for it in ("orders", "failed")] == [1, 0]


def test_a_move_takes_what_was_ready_when_it_began(cluster, client):
    def move_and_refill(request):
        answer = forward(cluster.endpoints[0], "ChangeJobs", request)
        late.append(client.send("q", "late"))
        return answer

    late = []
    client.push("q", ["early"] * 1_105)
    with pytest.raises(ftqueue.NotFound):
        client.move_items("q", to="target")
    with pytest.raises(ValueError, match="empty"):
        client.move_items("q", to="")
    client.set_queue("target")
    assert client.move_items("q", to="target", limit=5) == Moved(moved=5, stayed=0)
    with Fake(ChangeJobs=move_and_refill) as fake:
        assert ftqueue.Client(fake.endpoint, timeout=120).move_items("q", to="target").moved == 1_100
    assert [item.id for item in client.list_items("q")] == late


def test_a_move_keeps_its_limit_although_a_response_is_lost(cluster, client):
    def lose_first_move(request):
        answer = forward(cluster.endpoints[0], "ChangeJobs", request)
        if not request.dry_run and not lost:
            lost.append(answer)
            raise Refusal("UNAVAILABLE", "NO_VIEW", outcome="unknown")
        return answer

    lost = []
    client.push("q", ["x"] * 20)
    client.set_queue("target")
    with Fake(ChangeJobs=lose_first_move) as fake:
        ftqueue.Client(fake.endpoint, timeout=120).move_items("q", to="target", limit=5)
    assert (len(lost), client.get_queue("target").ready) == (1, 5)


def test_a_window_keeps_keys_until_they_are_freed(client):
    assert client.set_queue("q", key_window=timedelta(hours=1)).policy.key_window == 3_600
    client.push("q", [NewItem("x", key=str(key)) for key in range(1_001)])
    client.remove_items("q", state="ready")
    assert client.send("q", "x", key="1000") is None
    assert client.free_all_keys("q") == 1_001
    assert client.send("q", "x", key="1000") == 1_002


def test_annotations_change_key_by_key_if_the_condition_holds(client):
    with pytest.raises(ftqueue.NotFound):
        client.set_queue("q", must_exist=True)
    client.set_queue("q", must_be_new=True, annotations={"owner": "ada", "old": "1"})
    with pytest.raises(ftqueue.Error, match="QUEUE_EXISTS"):
        client.set_queue("q", must_be_new=True, annotations={"owner": "eve"})
    client.set_queue("q", must_exist=True, annotations={"old": None, "empty": ""})
    assert client.get_annotations("q") == {"owner": "ada", "empty": ""}
