"""No job waits because others failed, and a failure says what happened."""

import re
import time

import ftqueue
import pytest
from bench import DAY, QUEUE, only


def test_a_healthy_job_does_not_wait_for_100_that_fail(bench):
    failing = bench.send("fail", 100)
    [healthy] = bench.send("sleep")
    bench.start()
    # With pauses, this takes a quarter of an hour.
    bench.until("all have run", lambda: healthy in bench.done() and set(failing) <= set(bench.begun()))
    assert "keep failing" not in bench.log()


@only("python", "supervisor", "typescript", "go", "rust")
def test_a_backlog_of_an_unknown_task_returns_too_slowly_to_hold_up_a_healthy_job(bench):
    def count_deliveries():
        bench.client.push("probe", [ftqueue.NewItem("")])
        return bench.client.receive("probe", lease=600)[0].lease

    bench.send("unknown", 6000)
    [healthy] = bench.send("sleep")
    before, start = count_deliveries(), time.monotonic()
    bench.start()
    bench.until("the healthy job is done", lambda: bench.done() == [healthy])
    returns = count_deliveries() - before - 6002
    assert 0 <= returns <= 100 * (time.monotonic() - start) + 200


def test_max_backoff_slows_down_and_says_so(bench):
    bench.set(max_attempts=1)
    bench.start(concurrency=1, max_backoff=10)
    bench.send("sleep")
    bench.until("the worker is up", bench.done)
    begun = time.monotonic()
    bench.send("fail", 6)
    bench.until_settled()
    assert time.monotonic() - begun >= 0.5 + 1 + 2
    assert "keep failing" in bench.log()


def test_the_stored_error_names_the_cause_and_the_place(bench):
    [id] = bench.send("fail")
    bench.start()
    error = bench.until_released(id).last_error
    assert "HTTP 503" in error
    assert re.search(bench.sample.place, error)


def test_the_log_names_task_job_and_attempt_and_says_when_none_follows(bench):
    bench.set(max_attempts=2)
    bench.send("sleep", 6)
    [id] = bench.send("fail")
    bench.start()
    bench.until_settled()

    def lines(attempt):
        return re.findall(rf"task '?fail\b.*job {id} of .*jobs.*attempt {attempt}\b.*", bench.log())

    [last] = bench.until("the last attempt is logged", lambda: lines(2))
    [first] = lines(1)
    assert "HTTP 503" in first and "no attempt follows" not in first
    assert "HTTP 503" in last and "no attempt follows" in last


def test_a_retry_can_wait_for_a_day(bench):
    [id] = bench.send("retry", seconds=DAY)
    bench.start()
    job = bench.until_released(id)
    assert (job.state, job.attempts) == ("delayed", 1)
    assert DAY - 300 < job.time_left <= DAY + 1


@only("supervisor", "python", "rust", "go", "typescript")
def test_the_retry_delay_of_a_task_doubles_up_to_its_limit_unless_the_job_chooses_one(bench):
    [failing], [choosing] = bench.send("fail"), bench.send("retry", seconds=600)
    bench.start(retry_delay=3600)
    assert 500 < bench.until_released(choosing).time_left <= 600
    for attempt, hours in enumerate([1, 2, 3, 3], 1):
        bench.until("it begins", lambda attempt=attempt: ("begin", failing, attempt) in bench.notes("begin"))
        job = bench.until("it waits", lambda: (job := bench.client.get_item(QUEUE, id=failing)).state == "delayed" and job)
        assert job.time_left / 3600 == pytest.approx(hours, abs=0.05)
        bench.client.change_items(QUEUE, "retry_now", [failing])
