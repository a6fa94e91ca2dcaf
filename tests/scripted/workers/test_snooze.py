"""A job can come back later at no cost of an attempt."""

from collections import Counter

from bench import DAY, QUEUE, only


def test_500_jobs_obey_retry_after_more_often_than_they_have_attempts(bench):
    ids = bench.send("snooze", 500, seconds=1)
    bench.start()

    def all_have_begun(times):
        assert bench.client.get_queue(QUEUE).dead == 0
        runs = Counter(bench.begun())
        return all(runs[id] >= times for id in ids)

    for times in range(1, 7):
        bench.until(f"each has begun {times} times", lambda times=times: all_have_begun(times))
    bench.open()
    assert bench.until_settled() == []
    assert sorted(bench.notes("end")) == [("end", id, 1) for id in ids]


def test_a_job_snoozes_for_a_day_even_with_a_single_attempt(bench):
    bench.set(max_attempts=1)
    [id] = bench.send("snooze", seconds=DAY)
    bench.start()
    job = bench.until_released(id)
    assert (job.state, job.attempts, job.last_error) == ("delayed", 0, "snoozed: rate limited")
    assert DAY - 300 < job.time_left <= DAY + 1


def test_a_snooze_of_200_ms_is_not_rounded_and_has_no_traceback(bench, proxy):
    bench.send("snooze", seconds=0.2)
    bench.start(ftqueue_endpoints=proxy.endpoint)
    bench.until("it has snoozed eight times", lambda: len(proxy.requests("Release")) >= 8)
    assert {round(release.delay.ToMicroseconds() / 1000) for release in proxy.requests("Release")} == {200}
    assert proxy.requests("AddTracebacks") == []


@only("supervisor", "python", "go", "typescript")
def test_a_snooze_until_a_time_that_has_passed_waits_a_second(bench, proxy):
    bench.send("snooze", seconds=-5)
    bench.start(ftqueue_endpoints=proxy.endpoint)
    bench.until("it has snoozed twice", lambda: len(proxy.requests("Release")) >= 2)
    assert {(it.delay.ToMilliseconds(), it.snooze) for it in proxy.requests("Release")} == {(1000, True)}


def test_a_delay_beyond_the_limit_makes_the_job_dead(bench):
    [id] = bench.send("snooze", seconds=367 * DAY)
    bench.start()
    job = bench.until_released(id)
    assert job.state == "dead"
    assert "366 days" in job.last_error


def test_jobs_that_snooze_starve_no_other_and_are_no_failures(bench):
    bench.set(max_attempts=1)
    bench.send("snooze", 20, seconds=0)
    bench.send("sleep")
    bench.start(concurrency=1, max_backoff=10)
    bench.until("the job behind them is done", bench.done)
    assert bench.jobs("dead") == []
    assert "keep failing" not in bench.log()


def test_a_job_that_snoozes_keeps_its_place_in_its_group(bench):
    [first] = bench.send("snooze", seconds=0, group="ada")
    [second] = bench.send("sleep", group="ada")
    bench.start()
    bench.until("it has snoozed six times", lambda: bench.begun().count(first) > 6)
    bench.open()
    assert bench.until_settled() == []
    assert bench.done() == [first, second]


@only("go", "typescript")
def test_a_snooze_after_the_time_limit_costs_the_attempt(bench):
    [id] = bench.send("late", seconds=DAY)
    bench.start(time_limit=1, max_attempts=1)
    job = bench.until_released(id)
    assert (job.state, job.attempts) == ("dead", 1)
    assert "time limit" in job.last_error
