"""Only the job that crashes a process dies of it."""

import os
import signal

import pytest
from bench import QUEUE, only


def take(bench, count, lease):
    bench.until("all are ready", lambda: len(bench.jobs("ready")) == count)
    jobs = bench.client.receive(QUEUE, max_items=count, lease=lease)
    assert len(jobs) == count
    return jobs


def lose(bench, count):
    """As a machine that takes all jobs and dies."""
    take(bench, count, lease=1)
    bench.until("the leases have ended", lambda: len(bench.jobs("ready")) == count)


def test_only_the_job_that_crashes_dies(bench):
    bench.set(lease=4)
    healthy = bench.send("sleep", 3, seconds=2)
    [crasher] = bench.send("crash", seconds=0.5)
    healthy += bench.send("sleep", 4, seconds=2)
    bench.start()
    dead = bench.until_settled(restart=True)
    assert [(job.id, job.attempts) for job in dead] == [(crasher, 5)]
    assert set(bench.done()) == set(healthy)


@pytest.mark.parametrize("failures", [0, 2])
def test_the_100_jobs_of_a_machine_that_died_once_run_side_by_side(bench, failures):
    ids = bench.send("hold", 100)
    for _ in range(failures):
        bench.client.release(take(bench, 100, lease=60), error="busy", delay=0)
    lose(bench, 100)
    bench.start()
    bench.until("eight run at once", lambda: len(bench.begun()) == 8)
    bench.open()
    assert bench.until_settled() == []
    assert sorted(bench.done()) == ids


def test_a_suspect_in_a_busy_queue_costs_no_other_job_an_attempt(bench):
    bench.set(lease=6, max_attempts=3)
    [crasher] = bench.send("crash", seconds=0.5)
    lose(bench, 1)
    lose(bench, 1)
    # The suspect arrives while the slow jobs run, when a quick one is acked.
    healthy = bench.send("sleep", 4, seconds=3, priority=1) + bench.send("sleep", 20, priority=1)
    healthy += bench.send("sleep", 20, seconds=1)
    bench.start()
    assert [job.id for job in bench.until_settled(restart=True)] == [crasher]
    assert sorted(bench.notes("begin")) == [("begin", crasher, 3)] + [("begin", id, 1) for id in healthy]


def test_jobs_run_side_by_side_again_after_suspects(bench):
    suspects = bench.send("sleep", 3)
    lose(bench, 3)
    lose(bench, 3)
    bench.send("hold", 8)
    bench.start()
    bench.until("eight run at once", lambda: len(bench.begun()) == 3 + 8 and len(bench.done()) == 3)
    assert sorted(bench.notes("end")) == [("end", id, 3) for id in suspects]


@only("go", "typescript")
def test_other_jobs_go_on_beside_a_long_suspect_unless_its_crash_could_kill_them(bench):
    [last] = bench.send("sleep")
    for _ in range(4):
        bench.client.release(take(bench, 1, lease=60), error="busy", delay=0)
    long, second = bench.send("hold", priority=2) + bench.send("sleep", priority=1)
    for _ in range(2):
        bench.client.receive(QUEUE, max_items=2, lease=1)
        bench.until("the leases have ended", lambda: len(bench.jobs("ready")) == 3)
    [healthy] = bench.send("sleep", priority=-1)
    bench.start()
    bench.until("the healthy job is done", bench.done)
    assert bench.begun() == [long, healthy]
    assert "so it runs alone" in bench.log()
    assert "other jobs go on beside it" in bench.log()
    bench.open()
    assert bench.until_settled() == []
    assert {("end", last, 5), ("end", second, 3)} < set(bench.notes("end"))


def test_a_single_attempt_is_not_repeated_after_a_crash(bench):
    bench.set(lease=4, max_attempts=1)
    ids = bench.send("hold")
    bench.start()
    bench.until("the neighbour runs", bench.begun)
    ids += bench.send("crash")
    assert [job.id for job in bench.until_settled(restart=True)] == ids
    assert bench.begun() == ids


@only("python", "go", "typescript", "supervisor")
def test_the_single_attempt_of_a_task_is_not_repeated_after_a_kill(bench):
    bench.set(lease=3)
    [id] = bench.send("hold")
    bench.start(max_attempts=1)
    bench.until("it runs", bench.begun)
    os.killpg(bench.worker.pid, signal.SIGKILL)
    bench.worker.wait()
    bench.open()
    bench.start(max_attempts=1)
    error = "lease ended; attempt 2 did not begin, because the task allows only 1"
    assert [(job.id, error in job.last_error) for job in bench.until_settled()] == [(id, True)]
    assert bench.begun() == [id]
    bench.client.retry_items(QUEUE)
    bench.until("it has run at the operator's wish", bench.done)
