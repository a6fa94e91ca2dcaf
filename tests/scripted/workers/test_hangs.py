"""Jobs that the workers of Go and TypeScript cannot stop."""

import re

import pytest
from bench import PATIENCE, QUEUE, only


@only("go", "typescript")
def test_jobs_that_hang_once_succeed_at_their_retries_and_their_groups_go_on(bench):
    """A provider is silent for a moment. The calls of that moment never return."""
    bench.set(max_retry_delay=1)
    ids = [id for group in "abcd" for task in ("blip", "sleep") for id in bench.send(task, group=group)]
    bench.start(time_limit=1)
    assert bench.until_settled() == []
    assert sorted(bench.notes("end")) == [("end", id, attempt) for id, attempt in zip(ids, [2, 1] * 4, strict=True)]


@only("go", "typescript")
def test_the_retries_of_one_job_all_begin_and_neither_end_a_worker_nor_take_its_slots(bench):
    """Five hung functions of different jobs would end this worker."""
    bench.set(max_attempts=6, max_retry_delay=1)
    [deaf] = bench.send("deaf")
    bench.start(concurrency=2, time_limit=1, health="127.0.0.1:0")
    [dead] = bench.until_settled()
    assert bench.begun() == [deaf] * 6
    assert dead.attempts == 6
    healthy = bench.send("patient", 2)
    bench.until("two other jobs run", lambda: set(healthy) <= set(bench.begun()))
    assert bench.probe("/readyz")[0] == 200


@only("go", "typescript")
def test_the_retry_of_a_job_that_hangs_begins_in_a_worker_that_is_only_busy(bench):
    bench.set(max_attempts=2, max_retry_delay=1)
    bench.send("patient", 2)
    [deaf] = bench.send("deaf")
    bench.start(concurrency=4, time_limit=1)
    bench.until("it has begun again, or is dead", lambda: bench.begun().count(deaf) == 2 or bench.jobs("dead"))
    assert bench.begun().count(deaf) == 2


@only("go", "typescript")
def test_28_jobs_that_hang_leave_all_slots_to_other_jobs_and_the_next_ends_the_worker(bench):
    bench.set(max_attempts=1)
    long = bench.send("patient")
    bench.send("deaf", 28)
    bench.start(time_limit=1, health="127.0.0.1:0")
    bench.until("they all hang", lambda: len(bench.jobs("dead")) == 28)
    long += bench.send("patient", 7)
    bench.until("eight healthy jobs run", lambda: set(long) <= set(bench.begun()))
    assert bench.probe("/readyz")[0] == bench.probe("/livez")[0] == 200
    for id in long:
        (bench.folder / f"open-{id}").touch()
    bench.send("deaf")
    assert bench.worker.wait(PATIENCE) == 1
    assert sorted(bench.done()) == long


def get_stuck(bench):
    """Too many jobs hang for a worker with two slots. Gives the healthy job that runs beside them, and one that waits."""
    bench.set(max_attempts=1)
    [long] = bench.send("patient")
    bench.send("deaf", 5)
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
@pytest.mark.parametrize(("slots", "jobs"), [(1, 1), (2, 6)])
def test_a_worker_that_cannot_work_says_why_and_ends_but_one_job_ends_only_two(bench, slots, jobs):
    """Many jobs hang in a provider's outage. They keep their further attempts."""
    bench.set(max_attempts=20, max_retry_delay=1)
    ids = bench.send("deaf", jobs)
    for count in (1, 2):
        bench.start(concurrency=slots, time_limit=1)
        assert bench.worker.wait(PATIENCE) == 1
        assert bench.log().count("in the tasks") >= count
    expected = [(id, slots == 1, bench.begun().count(id)) for id in ids]
    assert [(job.id, job.state == "dead", job.attempts) for job in bench.jobs()] == expected
    assert slots > 1 or bench.begun() == ids * 2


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
    assert re.search(rf"task block: job {blocker} of jobs, attempt 1 failed", bench.log())
    assert "tasks.mjs" in bench.log()
    assert "debugger" not in bench.log()


@only("typescript")
@pytest.mark.parametrize("action", ["cancel", "remove"])
def test_a_job_that_blocks_after_a_cancel_or_a_lost_lease_ends_its_worker_and_frees_its_neighbours(bench, action):
    bench.set(lease=3600)
    healthy = bench.send("hold", 2)
    blocker = bench.send("block")
    bench.start()
    bench.until("it blocks", lambda: "has been blocked" in bench.log())
    bench.client.change_items(QUEUE, action, blocker)
    assert bench.worker.wait(PATIENCE) == 1
    assert [(job.id, job.attempts) for job in bench.jobs("ready")] == [(id, 0) for id in healthy]
    assert "after a cancel or a lost lease" in bench.log()
    assert "debugger" not in bench.log()
