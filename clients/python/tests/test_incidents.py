"""Filters, changes, keys, and items that replace others."""

import asyncio
from datetime import UTC, datetime, timedelta

import pytest
from support import Fake, Refusal, counts, forward, until

import ftqueue
from ftqueue import Filter, Key, NewItem

pytestmark = pytest.mark.ftqueue(replicas=1)


def bodies(items):
    return [item.body.decode() for item in items]


def kill_ready(client, error):
    while items := client.receive("q", max_items=100, wait=0):
        client.release(items, error=error, dead=True)


def test_each_part_of_a_filter_narrows_the_search(client):
    client.send("q", "dead", group="a", headers={"task": "mail"})
    kill_ready(client, "HTTP 503 for order 7")
    client.push("q", [NewItem("late", delay=600, key="k"), NewItem("ready", group="b", headers={"h": "1", "i": "2"})])
    hour_ago = datetime.now(UTC) - timedelta(hours=1)
    for filter, expected in [
        (Filter(), ["dead", "late", "ready"]),
        (Filter(state="dead"), ["dead"]),
        (Filter(state=["delayed", "ready"]), ["late", "ready"]),
        (Filter(group="b"), ["ready"]),
        (Filter(key="k"), ["late"]),
        (Filter(task="mail"), ["dead"]),
        (Filter(body="ead"), ["dead", "ready"]),
        (Filter(error="503"), ["dead"]),
        (Filter(error="503", group="b"), []),
        (Filter(headers={"h": "1"}), ["ready"]),
        (Filter(since=hour_ago), ["dead", "late", "ready"]),
        (Filter(since=hour_ago + timedelta(hours=2)), []),
        (Filter(before=hour_ago), []),
        (Filter(before=datetime.min.replace(tzinfo=UTC)), []),
    ]:
        assert bodies(client.find_items("q", filter)) == expected, filter
    first = client.find_items("q", Filter(), limit=2)
    assert [item.task for item in first] == ["mail", ""]
    assert bodies(first + client.find_items("q", Filter(), page_token=first.next_page_token)) == [
        "dead",
        "late",
        "ready",
    ]


def test_a_mistake_changes_nothing(client):
    client.send("q", "x")
    texts = (Filter(group=""), Filter(key=""), Filter(error=""), Filter(task=""), Filter(body=""))
    for filter in (*texts, Filter(state=[]), Filter(headers={})):
        with pytest.raises(ValueError, match="cannot be empty"):
            client.change_items("q", "remove", filter)
    with pytest.raises(ValueError, match="since needs a time zone"):
        client.change_items("q", "remove", Filter(since=datetime.fromisoformat("2020-01-01")))
    with pytest.raises(ValueError, match="change must be"):
        client.change_items("q", "purge", [1])
    with pytest.raises(ftqueue.NotFound):
        client.change_items("other", "remove", Filter())
    assert client.change_items("q", "remove", []) == 0
    assert counts(client, "q") == (1, 0, 0, 0)


def test_only_the_items_of_an_outage_are_retried(client):
    client.push("q", ["x"] * 1_200)
    kill_ready(client, "HTTP 503")
    client.push("q", ["y"] * 3)
    kill_ready(client, "HTTP 400")
    assert client.change_items("q", "retry", Filter(state="dead", error="503")) == 1_200
    assert counts(client, "q") == (1_200, 0, 0, 3)


def test_a_change_of_several_requests_reaches_every_item(client):
    client.push("q", [""] * 10_050)
    assert client.change_items("q", "cancel", range(1, 10_051)) == 10_050
    assert client.change_items("q", "remove", Filter(state="dead")) == 10_050


def test_changes_by_id_with_asyncio(cluster, client):
    async def main(other):
        late = await other.send("q", "x", delay=600)
        assert await other.change_items("q", "retry", [late]) == 0
        assert await other.change_items("q", "retry_now", [late, late, 99]) == 1
        items = await other.receive("q")
        assert await other.check_leases(items) == []
        assert await other.change_items("q", "cancel", [late]) == 1
        assert await other.check_leases([*range(1_000, 1_150), *items]) == [items[0].lease]
        assert [item.last_error for item in await other.find_items("q", Filter(state="dead"))] == ["cancelled"]
        assert await other.change_items("q", "remove", [late]) == 1
        # It leaves once its worker has stopped.
        assert (await other.get_queue("q")).dead == 1
        await other.release(items)

    asyncio.run(main(cluster.async_client(timeout=30)))
    until(lambda: counts(client, "q") == (0, 0, 0, 0))


@pytest.mark.parametrize("which", [Filter(state="dead"), [1]])
def test_a_lost_answer_does_not_retry_an_item_twice(cluster, client, which):
    client.send("q", "x")
    kill_ready(client, "first")

    def change(request):
        answer = forward(cluster.endpoints[0], "ChangeJobs", request)
        if answer.changed:
            kill_ready(client, "again")
            raise Refusal("UNAVAILABLE", "NO_VIEW")
        return answer

    with Fake(ChangeJobs=change) as fake:
        assert ftqueue.Client(fake.endpoint, timeout=30).change_items("q", "retry", which) == 0
        assert len(fake.requests) == 3
    assert [item.last_error for item in client.list_items("q", state="dead")] == ["again"]


def test_an_item_that_leaves_the_state_of_the_filter_or_comes_later_is_spared(cluster, client):
    client.send("q", "x")

    def change(request):
        if not request.dry_run:
            client.receive("q")
            client.send("q", "late")
        return forward(cluster.endpoints[0], "ChangeJobs", request)

    with Fake(ChangeJobs=change) as fake:
        assert ftqueue.Client(fake.endpoint, timeout=30).change_items("q", "remove", Filter(state="ready")) == 0
    assert counts(client, "q") == (1, 1, 0, 0)


def test_a_filter_without_states_takes_dead_jobs_too_and_frees_no_keys(client):
    client.set_queue("q", key_window=600)
    client.send("q", "dead", key="k")
    kill_ready(client, "no")
    client.send("q", "ready")
    assert client.change_items("q", "cancel", Filter()) == 2
    assert client.change_items("q", "remove", Filter()) == 2
    assert client.get_key("q", "k").taken


def test_the_log_says_what_a_change_has_left_out(client, caplog):
    client.set_queue("other")
    ids = client.push("q", ["x", "y"])
    caplog.set_level("INFO", "ftqueue")
    assert client.move_items_by_id("q", [], to="other") == ftqueue.Moved(moved=0, stayed=0)
    assert client.move_items_by_id("q", [*ids, 99]) == ftqueue.Moved(moved=0, stayed=3)
    said = {it.levelname: it.message for it in caplog.records}
    assert "2 jobs stay: only a job that died in another queue can go back" in said["WARNING"]
    assert "this leaves out 1 id" in said["INFO"]


def test_an_item_says_what_it_waits_for(client):
    first, _ = client.push("q", [NewItem("x", group="g")] * 2)
    client.receive("q")
    assert [item.waits_for for item in client.list_items("q")] == [None, first]


def test_a_key_is_held_then_kept_then_freed(client):
    client.set_queue("q", keep_keys=600)
    assert client.get_key("q", "k") == Key(taken=False, holder=None, kept_for=None)
    holder = client.send("q", "x", key="k")
    assert client.get_key("q", "k") == Key(taken=True, holder=holder, kept_for=None)
    client.ack(client.receive("q"))
    kept = client.get_key("q", "k")
    assert (kept.taken, kept.holder) == (True, None) and kept.kept_for > 500
    assert client.send("q", "x", key="k") is None
    assert [client.free_key("q", "k"), client.free_key("q", "k")] == [True, False]
    assert client.send("q", "x", key="k")


def test_sends_tasks_follow_ups_and_schedules_can_replace(client):
    assert [client.send("q", body, key="k", replace=True) for body in ("old", "new")] == [1, 2]
    assert bodies(client.list_items("q")) == ["new"]
    with pytest.raises(ftqueue.InvalidRequest):
        client.send("q", "x", replace=True)

    app = ftqueue.App(name="shop")
    index = app.task(lambda job, n=0: None, name="index", queue="index", key="k", replace=True, cron="@yearly")
    app.task(lambda job: job.then(index, 3), name="edit").send()
    assert [index.send(1), index.send(2), index.using(replace=False).send(9)] == [1, 2, None]
    app.run(queues=["default"], until_empty=True)
    assert bodies(client.list_items("index")) == ['{"n":3}']
    assert client.list_schedules("index")[0].item.replace
