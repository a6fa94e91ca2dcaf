"""Jobs that would otherwise run twice or never, with nobody told."""

import os
import subprocess
import time

from bench import QUEUE, only


def test_a_job_whose_response_is_lost_runs_at_once_and_loses_no_attempt(bench, proxy):
    bench.set(max_attempts=1, lease=3600)
    [held] = bench.send("hold")
    bench.start(ftqueue_endpoints=proxy.endpoint)
    bench.until("the bystander runs", bench.begun)
    proxy.loses = [b"lost-on-its-way"]
    [id] = bench.send("sleep", group="lost-on-its-way")
    bench.until("the job is done", lambda: id in bench.done())
    assert not proxy.loses

    bench.open()
    assert bench.until_settled() == []
    assert [(note.id, note.attempt) for note in bench.notes("begin")] == [(held, 1), (id, 1)]


def test_a_worker_that_was_cut_off_for_a_whole_lease_does_not_take_its_own_jobs_again(bench, proxy):
    [running] = bench.send("hold")
    [finished] = bench.send("sleep", seconds=10)
    bench.start(ftqueue_endpoints=proxy.endpoint)
    bench.until("both run", lambda: len(bench.begun()) == 2)
    with proxy.cut():
        bench.until("both leases have ended", lambda: bench.client.get_queue(QUEUE).ready == 2)
        assert bench.done() == [finished]
        # A Receive that does not wait for these would overtake them.
        proxy.delays = {"Renew": 1.2, "Ack": 1.2}
    [later] = bench.send("sleep")
    bench.until("the worker takes jobs again", lambda: later in bench.done())

    bench.open()
    assert bench.until_settled() == []
    assert sorted(bench.notes("begin")) == [("begin", id, 1) for id in (running, finished, later)]


def test_the_first_worker_that_is_back_after_an_outage_leaves_time_for_the_others(bench, proxy):
    bench.set(lease=30)
    [finished] = bench.send("sleep")
    [item] = bench.client.receive(QUEUE, worker="other")
    bench.until("its lease has ended", lambda: bench.client.get_queue(QUEUE).ready == 1)
    # A replica notices that within a second, or when it is asked about its workers.
    subprocess.run([os.environ["FTQUEUE_BINARY"], "workers"], env=bench.cluster.environment, check=True)
    [later] = bench.send("sleep")
    bench.start(ftqueue_endpoints=proxy.endpoint)
    bench.until("the worker asks for jobs", lambda: [it for it in proxy.requests("Receive") if QUEUE in it.queues])
    # The other worker's client is in a pause between two tries.
    time.sleep(0.5)
    assert (item.id, bench.client.ack([item])) == (finished, [])
    assert bench.until_settled() == []
    assert bench.begun() == [later]


def test_a_worker_that_had_no_free_slot_in_an_outage_does_not_take_its_own_jobs_again(bench, proxy):
    bench.set(lease=30)
    [running] = bench.send("hold")
    [finished] = bench.send("sleep", seconds=36)
    bench.start(ftqueue_endpoints=proxy.endpoint, concurrency=2)
    bench.until("both run", lambda: len(bench.begun()) == 2)
    with proxy.cut():
        bench.until("a slot is free", bench.done)
        bench.until("both leases have ended", lambda: bench.client.get_queue(QUEUE).leased == 0)
        proxy.delays = {"Renew": 1.2}
    [later] = bench.send("sleep")
    bench.until("the worker takes jobs again", lambda: later in bench.done())

    bench.open()
    assert bench.until_settled() == []
    assert sorted(bench.notes("begin")) == [("begin", id, 1) for id in (running, finished, later)]


@only("supervisor", "python", "go", "typescript")
def test_a_chain_goes_on_while_its_key_is_kept(bench):
    bench.set(keep_keys=3600)
    bench.send("again", key="a")
    bench.start()
    bench.until("three links have run", lambda: len(set(bench.begun())) >= 3)
    assert bench.send("again", key="a") == [None]
