"""The exit codes 126 and 127, which only `ftqueue work` knows."""

import pytest
from bench import PATIENCE

pytestmark = pytest.mark.parametrize("bench", ["shell"], indirect=True)


@pytest.mark.parametrize(
    "command", ["no-such-program", "sh -c 'no-such-program x'", "bash -c no-such-program", "sh -c ./notes"]
)
def test_a_command_that_cannot_start_costs_no_attempt(bench, command):
    bench.set(max_attempts=1)
    bench.send("sleep", 20)
    bench.start(f'"$FTQUEUE_BINARY" work jobs --parallel 4 -- {command}')
    assert bench.worker.wait(PATIENCE) == 3
    assert "cannot be started" in bench.log()
    bench.worker = None
    bench.until("all are back", lambda: len(bench.jobs("ready")) == 20)
    assert {job.attempts for job in bench.jobs()} == {0}


@pytest.mark.parametrize("task", ["missing", "denied"])
def test_a_script_that_lacks_a_program_does_not_burn_the_queue(bench, task):
    bench.set(max_attempts=2)
    ids = bench.send(task, 100)
    bench.start(concurrency=1)
    bench.until("all have run, the first one twice", lambda: ids[-1] in bench.begun() and bench.begun().count(1) > 1)
    # The counts are read while no job is on its way.
    bench.set(paused=True)
    bench.until("none is leased", lambda: not bench.jobs("leased"))
    assert [job.attempts for job in bench.jobs()] == [1, 1] + [0] * 98


def test_such_a_script_ends_the_worker_if_jobs_have_a_single_attempt(bench):
    bench.set(max_attempts=1)
    ids = bench.send("missing", 100)
    bench.start(concurrency=1)
    assert bench.worker.wait(PATIENCE) == 3
    assert bench.begun() == [job.id for job in bench.jobs("dead")] == ids[:3]


@pytest.mark.parametrize("attempts", [1, 4])
def test_one_job_that_exits_with_127_harms_only_itself(bench, attempts):
    bench.set(max_attempts=attempts, max_retry_delay=1)
    bench.start()
    for count in (1, 2, 3):
        [bad] = bench.send("missing")
        assert len(bench.until_settled()) == count
        assert bench.begun().count(bad) == attempts
        [healthy] = bench.send("sleep")
        bench.until_settled()
        assert healthy in bench.done()
