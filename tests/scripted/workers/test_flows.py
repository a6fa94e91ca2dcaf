"""Flows follow the task convention. The test is the parent of each job, and the worker of the queue `other`."""

import json
import os
import subprocess

import ftqueue
import pytest
from bench import DAY, PATIENCE, QUEUE, SAMPLES, only
from flow import Flow, parents


def parent(bench, **arguments):
    usual = {"task": "square", "queue": "other", "count": 2, "window": 100, "rounds": 1, "allow_failures": False}
    return Flow(bench, "parent", usual | arguments)


def test_the_latest_progress_shows_while_the_job_runs_and_no_value_is_null(bench):
    flow = Flow(bench, "progress", headers={"seconds": "0"})
    bench.until("it shows 2 of 3", lambda: (saved := flow.job().saved) and saved.progress == ftqueue.Progress(2, 3))
    bench.open()
    assert flow.value() is None


@parents
def test_a_later_attempt_skips_a_step(bench):
    flow = Flow(bench, "steps")
    assert "busy" in bench.until_released(flow.id).last_error
    bench.open()
    assert flow.value() == 7
    assert len(bench.notes("step")) == 1


@only("supervisor", "python", "go", "typescript")
def test_a_step_after_an_error_that_is_not_final_ends_the_attempt_with_that_error(bench):
    flow = Flow(bench, "tidy")
    job = bench.until_released(flow.id)
    assert (job.state, job.attempts, bench.notes("step")) == ("delayed", 1, [])
    assert "busy" in job.last_error and job.time_left > DAY / 2
    bench.open()
    command = [os.environ["FTQUEUE_BINARY"], "retry", QUEUE, str(flow.id), "--now"]
    subprocess.run(command, env=os.environ | bench.cluster.environment, check=True)
    assert flow.value() is None
    assert len(bench.notes("step")) == 1


@parents
def test_a_window_bounds_the_children_and_results_keep_their_order(bench):
    bench.set(max_attempts=1)
    flow = parent(bench, count=7, window=4)
    flow.finish(*reversed(flow.children(4)))
    flow.finish(*reversed(flow.children(3)))
    assert flow.value() == [list(range(10, 17))]
    assert "failed" not in bench.log()


@parents
@pytest.mark.parametrize("limit", [{"max_items": 30}, {"max_bytes": 1500}], ids=["jobs", "bytes"])
def test_one_slot_runs_more_children_than_their_queue_holds(bench, limit):
    bench.set(max_attempts=1, **limit)
    assert Flow(bench, "fold", {"count": 130, "window": 1000}, concurrency=1).value() == sum(n * n for n in range(130))
    assert len(set(bench.begun())) == 131


@parents
def test_a_parent_frees_its_worker_while_other_jobs_fill_its_childrens_queue(bench):
    bench.set(max_attempts=1)
    bench.client.set_queue("other", max_items=2)
    bench.client.push("other", ["a", "b"])
    others = bench.client.receive("other", max_items=2, lease=600)
    flow = parent(bench, count=3)
    assert "no child fits into" in bench.until_released(flow.id).last_error
    bench.client.ack(others[:1])
    for _ in range(3):
        flow.finish(*flow.children(1))
    assert flow.value() == [[10, 11, 12]]


@parents
def test_each_child_is_sent_once_although_the_worker_is_killed(bench):
    bench.set(lease=2, max_attempts=0)
    flow = parent(bench, queue=QUEUE, count=250, window=120)
    bench.until("a child is done", bench.done)
    bench.close()
    assert flow.value(restart=True) == [[n * n for n in range(250)]]
    assert len(set(bench.begun())) == 251


@parents
def test_a_dead_child_fails_the_join_until_both_are_retried(bench):
    flow = parent(bench)
    first, second = flow.children(2)
    flow.client.release([first], dead=True)
    flow.finish(second)
    assert "1 of its children failed" in flow.error() and "1 without" not in flow.error()
    flow.client.retry_items("other")
    flow.client.retry_items(QUEUE)
    flow.finish(*flow.children(1))
    assert flow.value() == [[10, 11]]


@parents
def test_a_join_keeps_its_outcome_if_a_child_is_retried_later(bench):
    flow = parent(bench, rounds=2, allow_failures=True)
    first, second = flow.children(2)
    flow.client.release([first], dead=True)
    flow.finish(second)
    third, fourth = flow.children(2)
    flow.client.retry_items("other")
    flow.finish(*flow.children(3), fourth)
    flow.client.release([third], dead=True)
    assert flow.value() == [[None, 11], [None, 11]]


@parents
def test_a_later_run_notices_that_a_joined_result_is_gone(bench):
    flow = parent(bench, rounds=2)
    flow.finish(*flow.children(2))
    later = flow.children(2)
    bench.worker.terminate()
    bench.worker.wait(PATIENCE)
    flow.finish(*later)
    [job] = flow.client.receive(QUEUE, wait=30)
    flow.client.save(job, job.saved.version + 1, drop_results_through=1, wait=0)
    bench.start()
    assert "are lost" in flow.error()


@parents
def test_a_return_joins_first_and_a_dead_child_fails_it(bench):
    flow = Flow(bench, "forget")
    flow.client.release(flow.children(1), dead=True)
    assert "1 of its children failed" in flow.error()


@only("supervisor", "python", "go", "typescript")
def test_a_sleep_or_a_wait_until_a_past_deadline_ends_at_once(bench):
    bench.set(max_attempts=1)
    assert Flow(bench, "overdue").value() == "timeout"


@parents
def test_a_join_waits_for_siblings(bench):
    [values] = parent(bench, task="grow", queue=QUEUE, count=3).value()
    assert (values[:3], sorted(values[3:])) == ([0, 1, 2], [0, 0, 1])


@parents
def test_a_fold_counts_each_result_once(bench):
    assert Flow(bench, "fold", {"count": 50, "window": 8}).value() == sum(n * n for n in range(50))


@parents
def test_a_batch_runs_its_jobs_and_then_its_task(bench):
    jobs = [{"queue": QUEUE, "headers": {"task": "square"}, "bodies": [{"n": 2}, {"n": 3}]}]
    flow = Flow(bench, "total", {"arguments": {"plus": 100}, "jobs": jobs}, {"ftqueue-batch": "1"})
    assert flow.value() == 113
    assert bench.begun().count(flow.id) == 1


@parents
def test_a_batch_cannot_use_the_workers_permission_on_another_queue(bench):
    jobs = [{"queue": queue, "headers": {"task": "square"}, "bodies": [{"n": 2}]} for queue in (QUEUE, "payments")]
    flow = Flow(bench, "total", {"arguments": {"plus": 0}, "jobs": jobs}, {"ftqueue-batch": "1"})
    job = bench.until_released(flow.id)
    assert "lets no batch start" in job.last_error and "payments" in job.last_error
    assert job.saved is None


@parents
def test_a_name_that_is_used_twice_is_loud(bench):
    assert "used twice" in Flow(bench, "mistake", {"kind": "twice"}).error()


@parents
def test_at_a_stop_a_job_leaves_before_its_next_step_unless_it_could_expire(bench):
    jobs = [ftqueue.NewItem("{}", headers={"task": "stages"}, ttl=ttl) for ttl in (None, 600, 86_400)]
    ids = bench.client.push(QUEUE, jobs)
    bench.start()
    bench.until("all are in their first step", lambda: len({note.id for note in bench.notes("tick")}) == 3)
    bench.worker.terminate()
    bench.until("it has the signal", lambda: bench.sample.stopping in bench.log())
    bench.open()
    assert bench.worker.wait(PATIENCE) == 0
    assert bench.done() == [ids[1]]
    assert [(job.id, job.state) for job in bench.jobs()] == [(ids[0], "ready"), (ids[2], "ready")]


@parents
def test_a_job_that_leaves_is_not_rejected_by_its_error_handling(bench):
    [id] = bench.client.push(QUEUE, [ftqueue.NewItem("{}", headers={"task": "stages"})])
    bench.start()
    bench.until("it is in its first step", lambda: bench.notes("tick"))
    bench.worker.terminate()
    bench.until("it has the signal", lambda: bench.sample.stopping in bench.log())
    bench.open()
    assert bench.worker.wait(PATIENCE) == 0
    # Only Go's call returns. It must give an error, so that no `defer` takes the step for done.
    assert (len(bench.notes("undo")), bench.done()) == (int(bench.sample == SAMPLES["go"]), [])
    assert [(job.id, job.state, job.attempts, job.last_error) for job in bench.jobs()] == [(id, "ready", 0, "")]


@parents
def test_a_job_that_leaves_before_its_next_step_needs_no_second_delivery_of_its_rate(bench):
    bench.set(rate_per_group=(1, 3600))
    [id] = bench.client.push(QUEUE, [ftqueue.NewItem("{}", headers={"task": "stages"}, group="tenant")])
    bench.start()
    bench.until("it is in its first step", lambda: bench.notes("tick"))
    bench.worker.terminate()
    bench.until("it has the signal", lambda: bench.sample.stopping in bench.log())
    bench.open()
    assert bench.worker.wait(PATIENCE) == 0
    assert [job.id for job in bench.client.receive(QUEUE, wait=0)] == [id]


@parents
def test_parents_that_fill_the_queue_of_their_children_finish(bench):
    bench.set(max_items=3)
    arguments = {"task": "square", "queue": QUEUE, "count": 3, "window": 100, "rounds": 1, "allow_failures": False}
    bench.client.push(QUEUE, [ftqueue.NewItem(json.dumps(arguments), headers={"task": "parent"})] * 3)
    bench.start()
    assert bench.until_settled() == []
    assert len(bench.done()) == 3 + 9
