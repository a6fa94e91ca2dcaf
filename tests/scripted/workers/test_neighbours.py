"""Another job's timeout, error or cancel does not restart a healthy job."""

import os
import re

import pytest
from bench import QUEUE
from test_stops import runs_in_turn

# A worker gives a stopped job 5 s. A job that ticks this often has outlasted that.
TICKS = 65


def only(*samples):
    return pytest.mark.parametrize("bench", samples, indirect=True)


def until_it_has_ticked(bench, id, times):
    def ticks():
        return sum(note.id == id for note in bench.notes("tick"))

    wanted = ticks() + times
    bench.until("the neighbour goes on", lambda: ticks() >= wanted)


def test_a_cancel_in_a_long_call_restarts_no_other_job(bench):
    [cancelled] = bench.send("sleep", seconds=60)
    neighbours = bench.send("hold", 3)
    bench.start()
    bench.until("all run", lambda: len(bench.begun()) == 4)
    bench.client.change_items(QUEUE, "cancel", [cancelled])
    # The worker takes up to 2 s to learn of the cancel.
    until_it_has_ticked(bench, neighbours[0], TICKS + 20)
    bench.open()
    assert [job.id for job in bench.until_settled()] == [cancelled]
    assert sorted(bench.done()) == neighbours and sorted(bench.begun()) == [cancelled, *neighbours]


# In the others, one time limit holds for all tasks, or no call can ignore a stop.
@only("supervisor", "python")
def test_a_job_that_waits_past_its_time_limit_restarts_no_other_and_is_retried_without_waiting_for_its_call(bench):
    bench.set(max_attempts=2)
    neighbours = bench.send("patient", 3)
    [stuck] = bench.send("listen", seconds=600)
    bench.start(time_limit=1)
    bench.until("the log says where it waits", lambda: "does not stop" in bench.log())
    later = bench.send("sleep", 20)
    bench.until("later jobs are done", lambda: sorted(bench.done()) == later)
    bench.until("its retry begins", lambda: ("begin", stuck, 2) in bench.notes("begin"))
    bench.open()
    bench.until("the neighbours are done", lambda: set(neighbours) <= set(bench.done()))
    assert sorted(id for id in bench.begun() if id != stuck) == neighbours + later
    assert "tasks.py:" in bench.log().partition("does not stop")[2].partition("\n")[0]


@only("supervisor", "python")
def test_a_call_that_outlasts_its_attempt_is_the_last_work_of_that_attempt(bench):
    bench.set(max_attempts=2)
    pipes = [bench.folder / f"pipe-{attempt}" for attempt in (1, 2)]
    for pipe in pipes:
        os.mkfifo(pipe)
    # A process without healthy jobs could end, and take the call with it.
    bench.send("patient")
    [stuck] = bench.send("overhear")
    bench.start(time_limit=1)
    bench.until("its retry begins", lambda: ("begin", stuck, 2) in bench.notes("begin"))
    os.close(os.open(pipes[0], os.O_WRONLY | os.O_NONBLOCK))
    bench.until("its first call ends", lambda: ("left", stuck, 1) in bench.notes("left"))
    assert not bench.notes("woke", "end")


@only("supervisor", "python")
def test_a_job_that_waits_for_a_silent_peer_frees_its_group_while_its_neighbours_go_on(bench):
    bench.set(max_attempts=2, max_retry_delay=1)
    neighbours = bench.send("patient", 3)
    [stuck] = bench.send("call", group="ordered")
    [behind] = bench.send("sleep", group="ordered")
    bench.start(time_limit=1)
    bench.until("its group goes on", lambda: behind in bench.done())
    assert [note.attempt for note in bench.notes("begin") if note.id == stuck] == [1, 2]
    bench.open()
    [dead] = bench.until_settled()
    assert re.search(r"time limit of 1 s, but this still ran: thread .* at .*tasks.py:", dead.last_error)
    assert sorted(id for id in bench.begun() if id != stuck) == [*neighbours, behind]


@only("supervisor", "python")
def test_a_cancel_of_a_job_that_waits_for_a_silent_peer_frees_its_group(bench):
    [neighbour] = bench.send("patient")
    [cancelled] = bench.send("call", group="ordered")
    [behind] = bench.send("sleep", group="ordered")
    bench.start()
    bench.until("both run", lambda: len(bench.begun()) == 2)
    bench.client.change_items(QUEUE, "cancel", [cancelled])
    bench.until("its group goes on", bench.done)
    bench.open()
    bench.until_settled()
    assert (bench.done(), sorted(bench.begun())) == ([behind, neighbour], [neighbour, cancelled, behind])


# The others do not know which processes a job has started.
@only("supervisor", "python", "shell")
def test_a_time_limit_ends_the_subprocess_before_the_next_attempt(bench):
    bench.set(max_attempts=2)
    [id] = bench.send("command")
    bench.start(time_limit=2)
    [job] = bench.until_settled()
    assert "time limit" in job.last_error and "still ran" not in job.last_error
    assert runs_in_turn(bench) == [(id, 1), (id, 2)]


@only("supervisor", "python")
def test_an_error_ends_no_helper_process(bench):
    bench.set(max_attempts=2)
    [neighbour] = bench.send("patient")
    bench.send("browse")
    bench.start(time_limit=1)
    [job] = bench.until("it is dead", lambda: bench.jobs("dead"))
    assert "no such page" in job.last_error and bench.begun().count(neighbour) == 1
    before = len(bench.notes("helper"))
    bench.until("the helper goes on", lambda: len(bench.notes("helper")) > before + 2)
    assert len(set(bench.notes("helper"))) == 1
