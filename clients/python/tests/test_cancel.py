"""Workers whose jobs are cancelled."""

import asyncio
import functools
import queue
import threading
import time

import pytest
from support import TIMEOUT, Fake, counts, forward, refuse, until
from test_tasks import work_during

import ftqueue
from ftqueue import _cancellations
from ftqueue._plain import pb

pytestmark = pytest.mark.ftqueue(replicas=1)
# In seconds: the 2 s that are promised, and as much again for a busy machine. A renewal would take 200 s.
SOON = 4
LEASE = 600


def passing_on(cluster, *methods):
    return {method: functools.partial(forward, cluster.endpoints[0], method) for method in methods}


@pytest.mark.parametrize("kind", ["asyncio", "thread", "returns"])
def test_a_cancelled_job_stops_and_is_only_released(cluster, client, caplog, monkeypatch, kind):
    started, seen, settled = threading.Event(), queue.SimpleQueue(), []

    async def note(method, *_, **__):
        settled.append(method)

    for method in ("ack", "release", "commit"):
        monkeypatch.setattr(ftqueue.AsyncClient, method, functools.partial(note, method))

    async def waits(job):
        try:
            started.set()
            await asyncio.sleep(LEASE)
        except asyncio.CancelledError:
            seen.put(job.cancelled)
            raise

    def spins(job):
        job.then(task)
        try:
            started.set()
            while True:
                time.sleep(0.01)
        except ftqueue.JobStopped:
            seen.put(job.cancelled)
            if kind == "thread":
                raise

    app = ftqueue.App()
    task = app.task(waits if kind == "asyncio" else spins, time_limit=LEASE)

    def scenario():
        id = task.send()
        assert started.wait(TIMEOUT)
        assert client.change_items("default", "cancel", [id]) == 1
        assert seen.get(timeout=SOON) is True

    work_during(app, scenario, lease=LEASE)
    assert [record.getMessage() for record in caplog.records] == ["job 1 of queue 'default' was cancelled"]
    assert (settled, counts(client, "default")) == (["release"], (0, 0, 0, 1))


def test_a_keeper_asks_once_for_all_leases_and_tells_cancelled_from_lost(cluster, client):
    client.push("q", ["x"] * 3)
    lost, cancelled = [], []
    with (
        Fake(**passing_on(cluster, "CheckLeases", "Renew")) as fake,
        ftqueue.LeaseKeeper(ftqueue.Client(fake.endpoint), lost.append, on_cancelled=cancelled.append) as keeper,
    ):
        first, second, third = items = client.receive("q", max_items=3, lease=9)
        keeper.hold(items)
        client.change_items("q", "remove", [second.id])
        client.change_items("q", "cancel", [first.id])
        until(lambda: lost and cancelled)
        assert (lost, cancelled) == ([second.lease], [first.lease])
        checks = [sorted(it.leases) for it in fake.requests if isinstance(it, pb.CheckLeasesRequest)]
        assert checks[0] == [first.lease, second.lease, third.lease]
        assert all(first.lease not in later for later in checks[1:])


def test_a_keeper_without_on_cancelled_reports_a_lost_lease(client):
    client.send("q", "x")
    lost = queue.SimpleQueue()
    with ftqueue.LeaseKeeper(client, lost.put) as keeper:
        keeper.hold(items := client.receive("q", lease=LEASE))
        client.change_items("q", "cancel", [1])
        assert lost.get(timeout=SOON) == items[0].lease


def test_a_renewal_that_comes_first_does_not_hide_the_cancellation(client):
    client.push("q", ["x"] * 2)
    first, second = client.receive("q", max_items=2)
    client.change_items("q", "cancel", [first.id])
    cancelled, lost = queue.SimpleQueue(), queue.SimpleQueue()
    _cancellations.Cancellations(client, dict, cancelled.put, lost.put).explain([first.lease, second.lease])
    assert (cancelled.get(timeout=TIMEOUT), lost.get(timeout=TIMEOUT)) == ([first.lease], [second.lease])


def test_young_leases_cost_no_call_and_a_refused_one_reports_nothing(monkeypatch, caplog):
    monkeypatch.setattr(_cancellations, "_EVERY", 0.02)
    asked, reports = [], []

    def fail(request):
        asked.append(list(request.leases))
        refuse("INTERNAL", "INTERNAL")(request)

    def held():
        return {} if len(asked) > 2 else {1: time.monotonic() - 1, 2: time.monotonic()}

    with Fake(CheckLeases=fail) as replica, ftqueue.Client(replica.endpoint) as client:
        _cancellations.Cancellations(client, held, reports.append, reports.append)
        until(lambda: len(asked) > 2)
    assert (asked[0], reports, caplog.records) == ([1], [], [])
