"""Async sends that wait for a request name share requests."""

import asyncio
import contextlib
import threading
import time

import pytest
from support import TIMEOUT, Fake, Refusal, counts, forward

import ftqueue
from ftqueue._plain import pb
from ftqueue._plain.names import MAX_NAMES
from ftqueue._plain.session import Session

pytestmark = pytest.mark.ftqueue(replicas=1)


@pytest.fixture
def requests(monkeypatch):
    """The bodies of each request for the queue `q`."""
    seen, call = [], Session.call

    def noting(self, method, request, **options):
        if method in ("Push", "Commit") and (batch := request if method == "Push" else request.pushes[0]).queue == "q":
            seen.append([item.body for item in batch.items])
        return call(self, method, request, **options)

    monkeypatch.setattr(Session, "call", noting)
    return seen


def behind_others(client, *sends):
    """The outcomes of these sends, which begin while all names are taken."""

    async def main():
        others = [client.send("others", "x") for _ in range(MAX_NAMES)]
        outcomes = await asyncio.gather(*others, *sends, return_exceptions=True)
        assert set(map(type, outcomes[:MAX_NAMES])) == {int}
        return outcomes[MAX_NAMES:]

    return asyncio.run(main())


def reasons(outcomes):
    return [getattr(each, "reason", each) for each in outcomes]


def test_20_000_concurrent_sends_succeed_with_the_default_timeout(cluster, requests):
    app = ftqueue.App()
    task = app.task(lambda job, n: None, name="task", queue="q")

    async def main():
        return await asyncio.gather(*(task.send_async(n) for n in range(20_000)))

    with ftqueue.testing.redirect_apps(ftqueue.Client(cluster.endpoints)):
        ids = asyncio.run(main())
    assert sorted(ids) == list(range(1, 20_001)) and counts(app.client, "q")[0] == 20_000
    assert ids[MAX_NAMES:] == sorted(ids[MAX_NAMES:])
    # A request can be repeated after the burst has used up its time.
    assert sorted(map(len, set(map(tuple, requests)))) == [1] * MAX_NAMES + [72] + [100] * 198
    assert app.client.get_item("q", id=ids[12_345]).body == task.item(12_345).body


def test_the_time_for_which_a_burst_blocks_the_event_loop_does_not_count(cluster):
    client = cluster.async_client(timeout=5)

    async def block():
        time.sleep(5.1)  # noqa: ASYNC251

    *ids, _ = behind_others(client, client.send("q", "x"), client.send("q", "x"), block())
    assert ids == [1, 2] and counts(cluster.client(), "others")[0] == MAX_NAMES


def test_only_sends_without_replace_or_request_id_share_a_request(cluster, requests):
    client = cluster.async_client(timeout=TIMEOUT)
    options = [{"key": "k"}, {}, {"key": "k"}, {"key": "r", "replace": True}, {}, {"delay": 9}, {"request_id": "i"}, {}]
    sends = [client.send("q", str(at), **each) for at, each in enumerate(options)]
    *ids, elsewhere = behind_others(client, *sends, client.send("p", "x"))
    assert sorted(requests) == [[b"0", b"1", b"2", b"4", b"5", b"7"], [b"3"], [b"6"]]
    assert (ids[1] - ids[0], ids[2], ids[5] - ids[4], elsewhere) == (1, None, 1, 1)


def test_a_request_stays_within_1_mib(cluster, requests):
    client = cluster.async_client(timeout=TIMEOUT)
    ids = behind_others(client, *(client.send("q", bytes(size)) for size in (500_000, 500_000, 500_000, 1 << 20, 1)))
    assert ids == [1, 2, 3, 4, 5] and [len(bodies) for bodies in requests] == [2, 1, 1, 1]


def test_an_invalid_send_fails_alone(cluster):
    client = cluster.async_client(timeout=TIMEOUT)
    outcomes = behind_others(client, *(client.send("q", "x", priority=10 * (at == 2)) for at in range(6)))
    assert reasons(outcomes) == [1, 2, "FIELD_OUT_OF_RANGE", 3, 4, 5]


def test_a_full_queue_takes_the_sends_that_fit_and_costs_few_requests(cluster, requests):
    cluster.client().set_queue("q", max_bytes=31)
    client = cluster.async_client(timeout=TIMEOUT)
    sends = [client.send("q", bytes(10), key="k" * (at in (0, 98))) for at in range(99)]
    outcomes = behind_others(client, *sends, client.send("q", "x"))
    assert reasons(outcomes) == [1, 2, 3, *["QUEUE_AT_LIMIT"] * 95, None, 4]
    assert len(requests) < 20 and outcomes[3] is not outcomes[4]


def test_a_send_waits_beyond_the_timeout_while_the_requests_before_it_get_answers():
    def slowly(request):
        time.sleep(request.queue == "q")
        return pb.PushResponse(ids=[1] * len(request.items))

    with Fake(Push=slowly) as replica:
        client = ftqueue.AsyncClient(replica.endpoint, timeout=5, failover_after=TIMEOUT)
        sends = [client.send("q", "x") for _ in range(600)]
        outcomes = behind_others(client, *sends, client.with_timeout(5).send("q", "x"))
    assert reasons(outcomes) == [1] * 600 + ["NOT_SENT"]


def test_after_an_unknown_outcome_nothing_is_regrouped(cluster):
    def lose_the_response(request):
        answer = forward(cluster.endpoints[0], "Push", request)
        if request.queue == "q":
            raise Refusal("INTERNAL", "BROKEN")
        return answer

    with Fake(Push=lose_the_response) as replica:
        client = ftqueue.AsyncClient(replica.endpoint, timeout=TIMEOUT)
        outcomes = behind_others(client, *(client.send("q", "x") for _ in range(4)))
    assert [each.outcome for each in outcomes] == ["unknown"] * 4 and counts(cluster.client(), "q")[0] == 4


@pytest.mark.parametrize("held", ["others", "q"])
def test_a_timeout_or_a_cancellation_harms_no_other_send(held, requests):
    arrived, released = threading.Event(), threading.Event()

    def push(request):
        if request.queue == held:
            arrived.set()
            released.wait(TIMEOUT)
        return pb.PushResponse(ids=[int(item.body) for item in request.items])

    async def main(client):
        others = asyncio.gather(*(client.send("others", "9") for _ in range(MAX_NAMES)))
        timeouts = (TIMEOUT, 1, TIMEOUT)
        cancelled, hasty, patient = (
            asyncio.create_task(client.with_timeout(timeout).send("q", str(at)))
            for at, timeout in enumerate(timeouts, 1)
        )
        assert await asyncio.to_thread(arrived.wait, TIMEOUT)
        cancelled.cancel()
        with pytest.raises(ftqueue.Unavailable) as raised:
            await hasty
        released.set()
        await others
        assert await patient == 3 and cancelled.cancelled()
        return raised.value.outcome

    with Fake(Push=push) as replica, contextlib.ExitStack() as cleanup:
        cleanup.callback(released.set)
        outcome = asyncio.run(main(ftqueue.AsyncClient(replica.endpoint, timeout=TIMEOUT, failover_after=TIMEOUT)))
    # On a busy machine, the hasty send can time out before its request leaves.
    [bodies] = requests
    assert (b"1" in bodies, b"2" in bodies) == (held == "q", outcome == "unknown")
    assert held == "q" or outcome == "not_executed"
