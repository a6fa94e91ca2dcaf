"""Jobs that the workers of Go and TypeScript cannot stop."""

import re

import pytest
from bench import PATIENCE, QUEUE, only


@only("go", "typescript")
def test_a_retry_that_cannot_begin_costs_no_attempt_after_one_hang(bench):
    bench.set(max_attempts=2, max_retry_delay=1)
    [deaf] = bench.send("deaf")
    bench.start(concurrency=2, time_limit=1)
    bench.until("its retry is put off", lambda: "not begun" in bench.client.get_item(QUEUE, id=deaf).last_error)
    assert not bench.jobs("dead")
    [healthy] = bench.send("sleep")
    bench.until("another job is done", lambda: healthy in bench.done())
    assert bench.begun() == [deaf, healthy]
    bench.open()
    assert bench.until_settled() == []
    assert [note.attempt for note in bench.notes("begin") if note.id == deaf] == [1, 2]


@only("go", "typescript")
def test_the_retries_of_a_job_that_hangs_leave_a_slot(bench):
    bench.set(max_attempts=3, max_retry_delay=1)
    [deaf] = bench.send("deaf")
    bench.start(concurrency=3, time_limit=1)
    [dead] = bench.until_settled()
    assert bench.begun() == [deaf] * 2
    assert dead.attempts == 3
    assert "an earlier attempt ignores" in dead.last_error
    [healthy] = bench.send("sleep")
    bench.until("another job is done", lambda: healthy in bench.done())


@only("go", "typescript")
def test_the_retry_of_a_job_that_hangs_begins_in_a_worker_that_is_only_busy(bench):
    bench.set(max_attempts=2, max_retry_delay=1)
    bench.send("patient", 2)
    [deaf] = bench.send("deaf")
    bench.start(concurrency=4, time_limit=1)
    bench.until("it has begun again, or is dead", lambda: bench.begun().count(deaf) == 2 or bench.jobs("dead"))
    assert bench.begun().count(deaf) == 2


@only("go", "typescript")
def test_jobs_that_hang_leave_all_slots_to_other_jobs_and_none_to_their_retries(bench):
    bench.set(max_attempts=2, max_retry_delay=1)
    deaf = bench.send("deaf", 7)
    long = bench.send("patient")
    bench.start(time_limit=1, health="127.0.0.1:0")
    bench.until("their retries are put off", lambda: sum("not begun" in job.last_error for job in bench.jobs()) == 7)
    long += bench.send("patient", 7)
    bench.until("eight healthy jobs run", lambda: set(long) <= set(bench.begun()))
    assert not bench.jobs("dead")
    assert sorted(bench.begun()) == deaf + long
    assert bench.probe("/readyz")[0] == bench.probe("/livez")[0] == 200


def get_stuck(bench):
    """As many jobs hang as the worker has slots. Gives the healthy job that runs beside them, and one that waits."""
    bench.set(max_attempts=1)
    [long] = bench.send("patient")
    bench.send("deaf", 2)
    bench.start(concurrency=2, time_limit=1, shutdown_timeout=1, health="127.0.0.1:0")
    bench.until("it says why", lambda: re.search("takes no more jobs.*in the tasks.*deaf", bench.log()))
    problem = (503, "too many jobs hang: it ends once its running jobs are done\n")
    bench.until("it is not ready", lambda: bench.probe("/readyz") == problem)
    [waiting] = bench.send("sleep")
    ticks = bench.notes("tick").count(("tick", long, 1))
    bench.until("the shutdown timeout is over", lambda: bench.notes("tick").count(("tick", long, 1)) > ticks + 30)
    assert bench.probe("/livez")[0] == 200
    assert waiting not in bench.begun()
    return long, waiting


@only("go", "typescript")
def test_a_worker_in_which_too_many_jobs_hang_says_why_and_ends_after_its_healthy_job(bench):
    long, waiting = get_stuck(bench)
    (bench.folder / f"open-{long}").touch()
    assert bench.worker.wait(PATIENCE) == 1
    assert bench.notes("end") == [("end", long, 1)]
    assert [(job.id, job.attempts) for job in bench.jobs() if job.state != "dead"] == [(waiting, 0)]


@only("go", "typescript")
def test_a_worker_in_which_too_many_jobs_hang_goes_on_if_one_ends(bench):
    _, waiting = get_stuck(bench)
    (bench.folder / f"open-{bench.jobs('dead')[0].id}").touch()
    bench.until("the next job is done", lambda: waiting in bench.done())
    assert bench.probe("/readyz")[0] == 200


@only("go", "typescript")
@pytest.mark.parametrize(("slots", "is_dead"), [(1, True), (8, False)])
def test_a_worker_without_slots_says_why_and_ends_but_one_job_ends_only_two(bench, slots, is_dead):
    """Many jobs hang in a provider's outage. They keep their further attempts."""
    bench.set(max_retry_delay=1)
    ids = bench.send("deaf", slots)
    for count in (1, 2):
        bench.start(concurrency=slots, time_limit=1)
        assert bench.worker.wait(PATIENCE) == 1
        assert bench.log().count("in the tasks") >= count
    assert [(job.id, job.state == "dead", job.attempts) for job in bench.jobs()] == [(id, is_dead, 2) for id in ids]


@only("typescript")
def test_a_job_that_blocks_the_event_loop_ends_two_workers_and_costs_no_other_job_an_attempt(bench):
    bench.set(lease=3600)
    before = bench.send("hold", 2)
    [blocker] = bench.send("block")
    after = bench.send("hold", 2)
    bench.start(time_limit=3, health="127.0.0.1:0")
    bench.until("the probe says why", lambda: "blocked the event loop" in bench.probe("/livez")[1])
    assert bench.probe("/livez")[0] == bench.probe("/readyz")[0] == 503
    bench.worker.terminate()
    assert bench.worker.wait(PATIENCE) == 1
    assert {(job.state, job.attempts) for job in bench.jobs()} == {("ready", 0)}
    bench.client.change_items(QUEUE, "cancel", before)
    bench.start(time_limit=1)
    assert bench.worker.wait(PATIENCE) == 1
    states = {job.id: (job.state, job.attempts) for job in bench.jobs() if job.id not in before}
    assert states == dict.fromkeys(after, ("ready", 0)) | {blocker: ("dead", 1)}
    assert "time limit" in bench.client.get_item(QUEUE, id=blocker).last_error
    assert f"task block: item {blocker} of jobs, attempt 1 failed" in bench.log()
    assert "tasks.mjs" in bench.log()
