"""Jobs that the worker stops."""

import os
import re
import signal
import time
from itertools import groupby

import pytest
from bench import LISTENS, PATIENCE, QUEUE, only


def runs_in_turn(bench):
    """Job and attempt, each time that another one ticks. Two runs that overlap appear more than once."""
    return [(note.id, note.attempt) for note, _ in groupby(bench.notes("tick"))]


def test_the_first_signal_lets_jobs_finish(bench):
    running, waiting = bench.send("hold", 2)
    bench.start(concurrency=1)
    bench.until("one runs", bench.begun)
    bench.worker.terminate()
    bench.until("it has the signal", lambda: bench.sample.stopping in bench.log())
    bench.open()
    assert bench.worker.wait(PATIENCE) == 0
    assert bench.done() == [running]
    assert [(job.id, job.state, job.attempts) for job in bench.jobs()] == [(waiting, "ready", 0)]


@only("supervisor", "python", "go", "typescript")
def test_jobs_finish_although_ctrl_c_has_ended_the_reader_of_the_log(bench):
    [id] = bench.send("hold")
    os.mkfifo(bench.folder / "pipe")
    bench.start(f"{bench.sample.command} >pipe 2>&1", health="127.0.0.1:0")
    with (bench.folder / "pipe").open() as pipe:
        port = next(found[1] for line in pipe if (found := re.search(LISTENS, line)))
        bench.until("it runs", bench.begun)
    bench.worker.send_signal(signal.SIGINT)
    bench.until("it is stopping", lambda: bench.probe("/readyz", port)[0] == 503)
    bench.open()
    bench.worker.wait(PATIENCE)
    assert (bench.done(), bench.jobs()) == ([id], [])


def test_a_forced_stop_costs_no_attempt(bench):
    bench.send("hold", 3)
    bench.start()
    bench.until("all run", lambda: len(bench.begun()) == 3)
    bench.force_stop()
    assert [(job.state, job.attempts, "stopped" in job.last_error) for job in bench.jobs()] == [("ready", 0, True)] * 3


def exit_code_after_two_signals(bench, task):
    """`force_stop` can send more, and one that comes after the worker's end kills the process."""
    bench.send(task)
    bench.start()
    bench.until("it runs", bench.begun)
    bench.worker.terminate()
    bench.until("it has the first signal", lambda: bench.sample.stopping in bench.log())
    # Signals within 1 s count as one.
    time.sleep(2)
    bench.worker.terminate()
    return bench.worker.wait(PATIENCE)


def test_a_forced_stop_exits_with_0(bench):
    assert exit_code_after_two_signals(bench, "hold") == 0


@pytest.mark.parametrize(("bench", "code"), [("go", 0), ("typescript", 1)], indirect=["bench"])
def test_a_forced_stop_beside_a_job_that_hangs_keeps_its_released_exit_code(bench, code):
    assert exit_code_after_two_signals(bench, "deaf") == code


def test_a_forced_stop_does_not_repeat_a_single_attempt(bench):
    bench.set(max_attempts=1)
    bench.send("hold", 2)
    bench.start(concurrency=1)
    bench.until("one runs", bench.begun)
    bench.force_stop()
    assert [(job.state, job.attempts) for job in bench.jobs()] == [("dead", 1), ("ready", 0)]
    assert "no attempt follows" in bench.log()


def test_the_time_limit_ends_an_attempt_before_the_next_begins(bench):
    bench.set(max_attempts=2)
    [id] = bench.send("hold")
    bench.start(time_limit=2)
    [job] = bench.until_settled()
    assert "time limit" in job.last_error
    assert runs_in_turn(bench) == [(id, 1), (id, 2)]


def test_a_cancel_ends_the_job_and_the_worker_goes_on(bench):
    # No renewal finds the cancel in time.
    bench.set(lease=3600)
    cancelled, other = bench.send("hold", 2)
    bench.start(concurrency=1)
    bench.until("one runs", lambda: bench.notes("tick"))
    bench.client.change_items(QUEUE, "cancel", [cancelled])
    bench.until("the other has run for a while", lambda: bench.notes("tick").count(("tick", other, 1)) >= 5)
    bench.open()
    assert [(job.id, job.last_error) for job in bench.until_settled()] == [(cancelled, "cancelled")]
    assert runs_in_turn(bench) == [(cancelled, 1), (other, 1)]


def test_the_group_of_a_cancelled_job_goes_on_when_the_worker_has_stopped_it(bench, proxy):
    bench.set(lease=3600)
    cancelled, other = bench.send("hold", 2, group="g")
    bench.start(ftqueue_endpoints=proxy.endpoint)
    bench.until("one runs", lambda: bench.notes("tick"))
    bench.client.change_items(QUEUE, "cancel", [cancelled])
    bench.until("the other has run for a while", lambda: bench.notes("tick").count(("tick", other, 1)) >= 5)
    assert runs_in_turn(bench) == [(cancelled, 1), (other, 1)]
    lease = bench.client.get_item(QUEUE, id=cancelled).lease
    assert [list(it.leases) for it in proxy.requests("Release")] == [[lease]]


# Only these samples have a task that ignores its stop.
@only("go", "typescript")
def test_a_retry_right_after_a_cancel_begins_only_after_the_grace_period_of_the_earlier_attempt(bench):
    bench.set(lease=3600)
    [id] = bench.send("deaf")
    bench.start()
    bench.until("it runs", bench.begun)
    for action in ("cancel", "retry"):
        bench.client.change_items(QUEUE, action, [id])
    bench.until("it begins again", lambda: bench.begun() == [id, id])
    assert "and still runs" in bench.log()
    bench.open()
    assert bench.until_settled() == []


@only("go", "typescript")
def test_a_signal_that_a_wrapper_repeats_does_not_force_the_stop(bench):
    [id] = bench.send("hold")
    bench.start()
    bench.until("it runs", bench.begun)
    bench.worker.send_signal(signal.SIGINT)
    # The system would merge two that are pending together.
    bench.until("it has the signal", lambda: bench.sample.stopping in bench.log())
    bench.worker.send_signal(signal.SIGINT)
    ticks = len(bench.notes("tick"))
    bench.until("the job goes on", lambda: len(bench.notes("tick")) > ticks + 5)
    bench.open()
    assert bench.worker.wait(PATIENCE) == 0
    assert bench.done() == [id]


@only("supervisor", "python", "go", "typescript")
def test_the_shutdown_timeout_stops_only_the_jobs_that_outlast_it(bench):
    [short] = bench.send("sleep", seconds=1)
    [long] = bench.send("hold")
    bench.start(shutdown_timeout=3)
    bench.until("both run", lambda: len(bench.begun()) == 2)
    bench.worker.terminate()
    assert bench.worker.wait(PATIENCE) == 0
    assert bench.done() == [short]
    assert [(job.id, job.state, job.attempts) for job in bench.jobs()] == [(long, "ready", 0)]
    assert "shutdown timeout" in bench.log()


def test_a_removed_job_stops_before_its_next_renewal(bench):
    bench.set(lease=3600)
    removed, other = bench.send("hold", 2)
    bench.start(concurrency=1)
    bench.until("one runs", lambda: bench.notes("tick"))
    bench.client.remove_items(QUEUE, ids=[removed])
    bench.until("the other has its slot", lambda: other in bench.begun())
