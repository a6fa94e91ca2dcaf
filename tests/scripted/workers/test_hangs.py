"""Jobs that the workers of Go and TypeScript cannot stop."""

import pytest
from bench import PATIENCE, only


@only("go", "typescript")
@pytest.mark.parametrize(("concurrency", "taken"), [(2, 1), (3, 2)])
def test_the_retries_of_a_job_that_hangs_leave_a_slot(bench, concurrency, taken):
    bench.set(max_attempts=3, max_retry_delay=1)
    [deaf] = bench.send("deaf")
    bench.start(concurrency=concurrency, time_limit=1)
    [dead] = bench.until_settled()
    assert bench.begun() == [deaf] * taken
    assert "an earlier attempt ignores" in dead.last_error
    [healthy] = bench.send("sleep")
    bench.until("another job is done", lambda: healthy in bench.done())


@only("go", "typescript")
def test_a_worker_without_slots_says_why_and_ends_but_one_job_ends_only_two(bench):
    [id] = bench.send("deaf")
    for count in (1, 2):
        bench.start(concurrency=1, time_limit=1)
        assert bench.worker.wait(PATIENCE) == 1
        assert bench.log().count("in the tasks") >= count
    assert [(job.id, job.state, job.attempts) for job in bench.jobs()] == [(id, "dead", 2)]


@only("typescript")
def test_a_job_that_blocks_the_event_loop_ends_one_worker_and_costs_no_other_job_an_attempt(bench):
    bench.set(lease=3600)
    before = bench.send("hold", 2)
    [blocker] = bench.send("block")
    after = bench.send("hold", 2)
    bench.start(time_limit=3, health="127.0.0.1:0")
    bench.until("the probe says why", lambda: "blocked the event loop" in bench.probe("/livez")[1])
    assert bench.probe("/livez")[0] == bench.probe("/readyz")[0] == 503
    bench.worker.terminate()
    assert bench.worker.wait(PATIENCE) == 1
    states = {job.id: (job.state, job.attempts) for job in bench.jobs()}
    assert states == dict.fromkeys(before + after, ("ready", 0)) | {blocker: ("dead", 1)}
    assert "time limit" in bench.jobs("dead")[0].last_error
    assert f"task block: item {blocker} of jobs, attempt 1 failed" in bench.log()
    assert "tasks.mjs" in bench.log()
