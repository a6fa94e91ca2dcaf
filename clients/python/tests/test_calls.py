"""Each call of the plain client, against real replicas."""

import asyncio
import dataclasses
import inspect
import pickle
import re
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta

import pytest
from support import Fake, Refusal, counts, forward, until

import ftqueue
from ftqueue import NewItem
from ftqueue._plain import pb


def test_both_clients_have_every_call_of_both_services():
    calls = [name for name, (path, _) in pb.METHODS.items() if re.search(r"\.(Queues|FTQueue)/", path)]
    assert len(calls) >= 23
    calls.remove("ChangeFlow")
    calls.remove("CheckRelease")
    # `change_items` makes this call.
    calls.remove("ChangeJobs")
    # An app makes this call.
    calls.remove("Declare")
    for call in [*calls, "CancelFlow", "RetryFlow"]:
        name = re.sub(r"(?<=[a-z])(?=[A-Z])", "_", call).lower()
        assert getattr(ftqueue.Client, name).__doc__
        assert inspect.iscoroutinefunction(getattr(ftqueue.AsyncClient, name))


def test_an_item_is_received_renewed_released_and_acked(client):
    assert client.send("mail", "grüße", headers={"trace": "7"}) == 1
    [item] = client.receive("mail", lease=timedelta(minutes=5), worker="me")
    assert (item.body.decode(), item.headers, item.attempts, item.state) == ("grüße", {"trace": "7"}, 1, "leased")
    assert 200 < item.time_left <= 300
    assert abs(item.push_time - datetime.now(UTC)) < timedelta(minutes=1)
    assert client.get_item("mail", id=1).worker == "me"
    assert client.renew([item]) == []
    assert client.release([item], error="\udcff" + "é" * 100_000, delay=0) == []
    [again] = client.receive("mail")
    assert (again.attempts, again.last_error[:7]) == (2, "\\udcffé")
    assert client.ack([item, again.lease]) == [item.lease]
    assert client.receive("mail", wait=0.2) == []


def test_batches_and_listings_have_any_length(client):
    bodies = [b"%d" % n for n in range(2_050)] + [bytes(1 << 20), bytes(700_000), bytes(700_000)]
    assert client.push("q", iter(bodies)) == list(range(1, len(bodies) + 1))
    assert [item.body for item in client.list_items("q", limit=None)] == bodies
    page = client.list_items("q", limit=3)
    assert client.list_items("q", page_token=page.next_page_token)[0].id == 4

    items = [item for _ in range(11) for item in client.receive("q", max_items=100)]
    assert client.renew(items) == client.release(items, dead=True) == []
    assert client.retry_items("q", ids=[]) == 0
    assert client.retry_items("q") == 1_100
    assert client.remove_items("q", ids=range(1, 151)) == 150
    assert client.remove_items("q", state="ready") == len(bodies) - 150
    assert client.push("q", []) == []


def test_a_retry_of_all_items_leaves_those_that_die_again(cluster, client):
    def bury():
        return client.release(client.receive("q", max_items=100), dead=True)

    client.push("q", ["x"] * 1_200)
    for _ in range(12):
        bury()
    client.cancel_flow("q", client.send("q", "cancelled"))
    once = [bury]

    def lose_a_response(request):
        answer = forward(cluster.endpoints[0], "ChangeJobs", request)
        if once and answer.changed:
            once.pop()()
            raise Refusal("UNAVAILABLE", "NO_VIEW")
        return answer

    with Fake(ChangeJobs=lose_a_response) as fake:
        ftqueue.Client(fake.endpoint, timeout=30).retry_items("q")
    assert counts(client, "q") == (1_100, 0, 0, 101)


def test_options_reach_the_replicas(client):
    due = datetime.now(UTC).replace(microsecond=0) + timedelta(days=1)
    later = NewItem("later", key="k", group="g", priority=-3, due_time=due, ttl=60)
    assert client.push("q", ["plain", later, later, NewItem("soon", delay=0.2)]) == [1, 2, None, 3]
    found = client.get_item("q", key="k")
    assert (found.state, found.group, found.priority) == ("delayed", "g", -3)
    assert (found.due_time, found.expire_time) == (due, due + timedelta(seconds=60))
    [plain] = client.receive("q")
    received = client.receive("q", acks=[plain])
    assert ([item.body for item in received], received.lost) == ([b"soon"], [])
    assert client.receive("q", acks=[plain], wait=600).lost == [plain.lease]
    assert client.remove_items("q", key="k") == 1


def test_a_commit_is_all_or_nothing(client):
    client.send("first", "x")
    items = client.receive("first")
    assert client.commit(items, {"second": ["a", "b"], "third": []}) == [1, 2]
    with pytest.raises(ftqueue.LeaseLost):
        client.commit(items, {"second": ["a", "b"]})
    assert (counts(client, "first"), counts(client, "second")) == ((0, 0, 0, 0), (2, 0, 0, 0))


def test_queues_are_set_listed_and_deleted(client):
    client.set_queue("1x")
    client.set_queue("1", max_attempts=3, lease=5, keep_dead=timedelta(hours=1), retry_jitter=True)
    client.set_queue("1", paused=True, max_leased_per_group=0)
    queue = client.get_queue("1")
    assert (queue.paused, queue.max_attempts, queue.lease) == (True, 3, 5)
    assert (queue.policy.keep_dead, queue.policy.retry_jitter, queue.policy.max_leased_per_group) == (3600, True, 0)
    client.delete_queue("1")
    assert [queue.name for queue in client.list_queues()] == ["1x"]
    with pytest.raises(ftqueue.NotFound):
        client.get_queue("1")


def test_a_rate_has_any_period(client):
    policy = client.set_queue("q", rate=ftqueue.Rate(500, timedelta(days=1))).policy
    assert (policy.rate, policy.max_per_hour) == ((500, 86_400), 21)
    assert client.set_queue("q", **dataclasses.asdict(policy)).policy == policy
    for settings, per_hour in [({"rate": (7, 3_600)}, 7), ({"max_per_hour": 9}, 9), ({"rate": (0, 10)}, 0)]:
        assert client.set_queue("q", rate=(1, 10)).policy.rate == (1, 10)
        policy = client.set_queue("q", **settings).policy
        assert (policy.rate, policy.max_per_hour) == (None, per_hour)
    with pytest.raises(ftqueue.InvalidRequest, match=r"policy\.rate\.period"):
        client.set_queue("q", rate=(1, 0.5))


def test_a_rate_per_group_is_set_sent_back_and_turned_off(client):
    policy = client.set_queue("q", rate_per_group=(7, timedelta(hours=1))).policy
    assert (policy.rate_per_group, policy.max_per_hour) == ((7, 3_600), 0)
    assert client.set_queue("q", **dataclasses.asdict(policy)).policy == policy
    with pytest.raises(ftqueue.InvalidRequest, match=r"policy\.rate_per_group\.period"):
        client.set_queue("q", rate_per_group=(1, 0.5))
    assert client.set_queue("q", rate_per_group=(0, 1)).policy.rate_per_group is None


def test_schedules_are_set_listed_and_deleted(client):
    item = NewItem(b"x", key="k", ttl=60.0)
    schedule = client.set_schedule("q", "new year", "0 0 1 1 *", item, time_zone="Asia/Tokyo")
    assert (schedule.item, schedule.last_time, f"{schedule.next_time:%m-%d %H}") == (item, None, "12-31 15")
    assert client.list_schedules("q") == [schedule]
    client.delete_schedule("q", "new year")
    assert client.list_schedules("q") == []


def test_integers(client):
    assert client.qid(7) is None
    queue = client.qcreate(7)
    client.qpush(queue, 0)
    assert (client.qid(7), client.qsize(queue), client.qtop(queue)) == (queue, 1, 0)
    assert (client.qpop(queue), client.qpop(queue), client.qtop(queue)) == (0, None, None)
    client.qdestroy(queue)
    assert client.qid(7) is None


def test_errors_carry_reason_and_outcome(client):
    with pytest.raises(ftqueue.NotFound) as caught:
        client.list_items("none")
    copy = pickle.loads(pickle.dumps(caught.value))
    assert (copy.code, copy.reason, copy.outcome, copy.temporary) == ("NOT_FOUND", "QUEUE_NOT_FOUND", "executed", False)
    with pytest.raises(ftqueue.InvalidRequest) as caught:
        client.push("q", ["fits", bytes(2 << 20)])
    assert (caught.value.outcome, caught.value.ids) == ("not_executed", [1])
    client.set_queue("q", max_items=1)
    with pytest.raises(ftqueue.Full, match=r"\(reason QUEUE_AT_LIMIT\)$"):
        client.send("q", "x")


def test_a_request_id_counts_once_across_clients(cluster):
    bodies = [str(n) for n in range(250)]
    assert cluster.client().push("q", bodies, request_id="a") == cluster.client().push("q", bodies, request_id="a")
    assert counts(cluster.client(), "q")[0] == 250
    with pytest.raises(ftqueue.InvalidRequest, match="REQUEST_REUSED"):
        cluster.client().send("q", "other", request_id="a")


def test_threads_and_event_loops_share_clients(cluster, client):
    shared = cluster.async_client(timeout=60)

    async def burst():
        return await asyncio.gather(*(shared.send("q", "x") for _ in range(400)))

    with ThreadPoolExecutor(8) as pool:
        bursts = [pool.submit(asyncio.run, burst()) for _ in range(2)]
        ids = list(pool.map(lambda _: client.send("q", "x"), range(200)))
    assert sorted(ids + [id for burst in bursts for id in burst.result()]) == list(range(1, 1_001))


def test_cancelled_calls_give_their_names_back(cluster):
    shared = cluster.async_client(timeout=30)

    async def main():
        await shared.status()
        sends = [asyncio.create_task(shared.send("q", "x")) for _ in range(300)]
        await asyncio.sleep(0)
        for send in sends:
            send.cancel()
        await asyncio.wait(sends)
        assert await shared.send("other", "x") == 1

    asyncio.run(main())


def test_close_ends_a_waiting_receive(client):
    client.status()
    with ThreadPoolExecutor(1) as pool:
        waiting = pool.submit(client.receive, "q", wait=600)
        until(lambda: client.status().get("open_calls"))
        client.close()
        assert waiting.exception(30).reason == "CLOSED"


@pytest.mark.parametrize(
    "mistake",
    [
        lambda _: ftqueue.Client("http://q0:7001"),
        lambda _: ftqueue.Client([]),
        lambda _: ftqueue.Client("q0:70001"),
        lambda _: ftqueue.Client(tls_name="q0"),
        lambda _: ftqueue.Client(token="a cluster key"),
        lambda _: ftqueue.Client(tmeout=1),
        lambda client: client.push("q", "one body"),
        lambda client: client.send("q", {"not": "bytes"}),
        lambda client: client.send("q", "x", due_time=datetime.now(UTC).replace(tzinfo=None)),
        lambda client: client.send("q", "x", delay=-1),
        lambda client: client.set_queue("q", max_item=1),
        lambda client: client.remove_items("q"),
        lambda client: client.list_items("q", state="failed"),
    ],
)
def test_mistakes_are_refused_before_any_call(mistake):
    client = ftqueue.Client("never.invalid:1")
    client.close()
    with pytest.raises((ValueError, TypeError)):
        mistake(client)
