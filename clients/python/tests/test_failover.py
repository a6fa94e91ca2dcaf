"""Replicas that die, hang or refuse."""

import asyncio
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from support import Fake, Refusal, counts, forward, refuse, until

import ftqueue
from ftqueue._plain import pb, search
from ftqueue._plain.settings import Settings

# Seconds without a call, before a replica is paused.
QUIET = 2


@pytest.mark.parametrize("quiet", [0, QUIET])
def test_a_paused_replica_costs_under_three_seconds_once(cluster, quiet):
    client = cluster.client(timeout=60)
    client.send("q", "x")
    time.sleep(quiet)
    cluster.pause(0)
    began = time.monotonic()
    client.send("q", bytes(600_000))
    assert time.monotonic() - began < 3
    assert [client.status()["replica"] for _ in range(20)] == [1] * 20
    began = time.monotonic()
    assert cluster.client(timeout=60).status()["replica"] in (1, 2)
    assert time.monotonic() - began < 1.5
    # The request that waited in its socket is not executed a second time.
    cluster.resume(0)
    cluster.wait()
    assert counts(ftqueue.Client(cluster.endpoints[0], timeout=30), "q")[0] == 2


def test_a_waiting_receive_leaves_a_paused_replica(cluster):
    async def main():
        client = cluster.async_client()
        waiting = asyncio.create_task(client.receive("q", wait=30))
        while not (await client.status()).get("open_calls"):
            pass
        await asyncio.sleep(QUIET)
        cluster.pause(0)
        began = time.monotonic()
        await ftqueue.AsyncClient(cluster.endpoints[1:], timeout=30).send("q", "x")
        assert len(await waiting) == 1
        assert time.monotonic() - began < 3

    asyncio.run(main())


def test_a_send_outlasts_a_restart_of_all_replicas_by_host_name(cluster):
    client = ftqueue.Client([endpoint.replace("127.0.0.1", "localhost") for endpoint in cluster.endpoints], timeout=60)
    client.send("q", "x")
    for replica in range(3):
        cluster.kill(replica)
    with pytest.raises(ftqueue.Unavailable, match="no replica answers") as caught:
        cluster.client(timeout=1).send("q", "x")
    assert (caught.value.reason, caught.value.outcome) == ("NOT_CONNECTED", "not_executed")
    with ThreadPoolExecutor(1) as pool:
        sending = pool.submit(client.send, "q", "x")
        cluster.start(1)
        cluster.start(2)
        assert sending.result() == 2


def test_without_a_majority_the_error_is_the_replicas(cluster):
    cluster.kill(0)
    cluster.kill(1)
    until(lambda: cluster.client().status().get("reason") == "NO_MAJORITY")
    with pytest.raises(ftqueue.Unavailable, match="NO_MAJORITY"):
        cluster.client(timeout=2).send("q", "x")


def test_a_push_whose_answer_is_lost_counts_once(cluster, client):
    def lose_answer(request):
        forward(cluster.endpoints[0], "Push", request)
        raise Refusal("UNAVAILABLE", "SHUTTING_DOWN", outcome="unknown")

    with Fake(Push=lose_answer) as lossy:
        assert ftqueue.Client([lossy.endpoint, cluster.endpoints[1]], timeout=30).send("q", "x") == 1
    assert (len(lossy.requests), counts(client, "q")[0]) == (1, 1)


def test_the_outcome_is_that_of_all_tries():
    unknown = refuse("UNAVAILABLE", "NO_VIEW", outcome="unknown")
    overloaded = refuse("RESOURCE_EXHAUSTED", "OVERLOADED", outcome="not_executed")
    full = refuse("RESOURCE_EXHAUSTED", "STORAGE_FULL", outcome="not_executed", replicas="0,1")
    with Fake(Push=unknown) as first, Fake(Push=overloaded) as second, Fake(Push=full) as third:
        for before, outcome in ((first, "unknown"), (second, "not_executed")):
            with pytest.raises(ftqueue.Full) as caught:
                ftqueue.Client([before.endpoint, third.endpoint]).send("q", "x")
            assert caught.value.outcome == outcome


def test_a_call_without_a_name_is_not_repeated_if_that_could_harm():
    with Fake(DeleteQueue=refuse("UNAVAILABLE", "NO_VIEW", outcome="unknown")) as fake:
        with pytest.raises(ftqueue.Unavailable, match="outcome unknown"):
            ftqueue.Client(fake.endpoint).delete_queue("q")
        assert len(fake.requests) == 1


def test_a_forgotten_name_is_replaced_only_if_no_try_can_have_counted():
    forgotten = refuse("FAILED_PRECONDITION", "REQUEST_FORGOTTEN", outcome="unknown")
    unknown = refuse("UNAVAILABLE", "NO_VIEW", outcome="unknown")

    def stored(_):
        return pb.PushResponse(ids=[1])

    script = iter([stored, forgotten, stored, unknown, forgotten, stored])
    with Fake(Push=lambda request: next(script)(request)) as fake:
        client = ftqueue.Client(fake.endpoint)
        assert client.send("q", "x") == client.send("q", "x") == 1
        with pytest.raises(ftqueue.Error, match="REQUEST_FORGOTTEN, outcome unknown"):
            client.send("q", "x")
        client.send("q", "x")
    assert [request.request.number for request in fake.requests] == [1, 2, 1, 2, 2, 1]
    assert len({request.request.client for request in fake.requests}) == 3


@pytest.mark.parametrize("token", [None, "ftq_secret"])
def test_a_token_without_tls_goes_only_to_the_given_endpoints(token):
    def status(_):
        place = {"replica": 1, "incarnation": 5, "endpoint": other.endpoint}
        return pb.StatusResponse(replica=1, incarnation=5, configuration={"number": 2, "places": [place]})

    with Fake(Status=status) as given, Fake(Status=status) as other:
        settings = Settings.of(given.endpoint, {"token": token, "failover_after": 30})
        configuration = search.configuration_at(search.connect([given.endpoint], settings), settings)
        learned = search.current_endpoints(configuration, settings.endpoints, settings)
    assert (learned, len(other.requests)) == (([], 0) if token else ([other.endpoint], 1))


@pytest.mark.parametrize("is_same_cluster", [True, False])
def test_a_client_follows_the_cluster_to_a_new_replica(cluster, is_same_cluster):
    incarnation = int(cluster.client().status()["incarnation"]) + (not is_same_cluster)
    place = {"replica": 0, "incarnation": incarnation, "endpoint": cluster.endpoints[0]}
    status = pb.StatusResponse(configuration={"number": 2, "places": [place]})
    with Fake(Push=refuse("UNAVAILABLE", "REMOVED", outcome="not_executed"), Status=lambda _: status) as removed:
        if is_same_cluster:
            assert ftqueue.Client(removed.endpoint, timeout=30).send("q", "x") == 1
        else:
            with pytest.raises(ftqueue.Unavailable, match="REMOVED"):
                ftqueue.Client(removed.endpoint, timeout=2).send("q", "x")
