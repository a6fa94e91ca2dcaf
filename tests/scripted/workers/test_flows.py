"""Flows follow the task convention. The test is the parent of each job, and the worker of the queue `other`."""

import json
import os
import re
import subprocess

import ftqueue
import pytest
from bench import DAY, PATIENCE, QUEUE, only

LABEL = "ftqueue-child"


class Flow:
    """One job of the sample."""

    def __init__(self, bench, task, arguments=None, headers=None, **settings):
        self.bench, self.client = bench, bench.client
        self.client.push("top", ["{}"])
        [self.top] = self.client.receive("top")
        job = ftqueue.NewItem(json.dumps(arguments or {}), headers={"task": task, LABEL: "5", **(headers or {})})
        self.client.save(self.top, 1, children={QUEUE: [job]}, wait=0)
        [self.id] = [job.id for job in bench.jobs()]
        bench.start(**settings)

    def job(self):
        return self.client.get_item(QUEUE, id=self.id)

    def value(self, **options):
        assert self.bench.until_settled(**options) == []
        [result] = self.client.list_results(ftqueue.JobId("top", self.top.id)).results
        result = json.loads(result.body)
        assert result["child"] == "5"
        return result["value"]

    def error(self):
        [dead] = self.bench.until_settled()
        assert (dead.id, dead.attempts) == (self.id, 1)
        return dead.last_error

    def children(self, count):
        """Leases the ready children, once the parent waits with that many live ones."""

        def waits():
            job = self.job()
            assert job.state != "dead", job.last_error
            return job.state == "delayed" and job.saved and job.saved.children.live == count

        self.bench.until(f"it waits for {count} children", waits)
        return self.client.receive("other", max_items=100, lease=600)

    def finish(self, *children):
        """Each returns its `n` plus 10."""
        results = {
            child.lease: json.dumps({"child": child.headers[LABEL], "value": json.loads(child.body)["n"] + 10})
            for child in children
        }
        self.client.commit(children, results=results)


@pytest.fixture
def library(bench):
    if not bench.sample.parents:
        pytest.skip("it has no steps or children")
    return bench


def parent(bench, **arguments):
    usual = {"task": "square", "queue": "other", "count": 2, "window": 100, "rounds": 1, "allow_failures": False}
    return Flow(bench, "parent", usual | arguments)


def test_the_latest_progress_shows_while_the_job_runs_and_no_value_is_null(bench):
    flow = Flow(bench, "progress", headers={"seconds": "0"})
    bench.until("it shows 2 of 3", lambda: (saved := flow.job().saved) and saved.progress == ftqueue.Progress(2, 3))
    bench.open()
    assert flow.value() is None


def test_a_later_attempt_skips_a_step(library):
    flow = Flow(library, "steps")
    assert "busy" in library.until_released(flow.id).last_error
    library.open()
    assert flow.value() == 7
    assert len(library.notes("step")) == 1


@only("supervisor", "python", "go", "typescript")
def test_a_step_after_a_failed_one_is_refused_and_the_first_error_ends_the_attempt(bench):
    flow = Flow(bench, "tidy")
    job = bench.until_released(flow.id)
    assert (job.state, job.attempts, bench.notes("step")) == ("delayed", 1, [])
    assert "busy" in job.last_error and job.time_left > DAY / 2
    bench.until("it logs the refusal", lambda: re.search("second.*first.*inside the step", bench.log()))
    bench.open()
    command = [os.environ["FTQUEUE_BINARY"], "retry", QUEUE, str(flow.id), "--now"]
    subprocess.run(command, env=os.environ | bench.cluster.environment, check=True)
    assert flow.value() is None
    assert len(bench.notes("step")) == 1


def test_a_window_bounds_the_children_and_results_keep_their_order(library):
    library.set(max_attempts=1)
    flow = parent(library, count=7, window=4)
    flow.finish(*reversed(flow.children(4)))
    flow.finish(*reversed(flow.children(3)))
    assert flow.value() == [list(range(10, 17))]
    assert "failed" not in library.log()


@pytest.mark.parametrize("limit", [{"max_items": 30}, {"max_bytes": 1500}], ids=["jobs", "bytes"])
def test_one_slot_runs_more_children_than_their_queue_holds(library, limit):
    library.set(max_attempts=1, **limit)
    assert Flow(library, "fold", {"count": 130, "window": 1000}, concurrency=1).value() == sum(n * n for n in range(130))
    assert len(set(library.begun())) == 131


def test_a_parent_snoozes_while_other_jobs_fill_its_childrens_queue(library):
    library.set(max_attempts=1)
    library.client.set_queue("other", max_items=2)
    library.client.push("other", ["a", "b"])
    others = library.client.receive("other", max_items=2, lease=600)
    flow = parent(library, count=3)
    assert "snoozed: no child fits into" in library.until_released(flow.id).last_error
    library.client.ack(others[:1])
    for _ in range(3):
        flow.finish(*flow.children(1))
    assert flow.value() == [[10, 11, 12]]


def test_each_child_is_sent_once_although_the_worker_is_killed(library):
    library.set(lease=2, max_attempts=0)
    flow = parent(library, queue=QUEUE, count=250, window=120)
    library.until("a child is done", library.done)
    library.close()
    assert flow.value(restart=True) == [[n * n for n in range(250)]]
    assert len(set(library.begun())) == 251


def test_a_dead_child_fails_the_join_until_both_are_retried(library):
    flow = parent(library)
    first, second = flow.children(2)
    flow.client.release([first], dead=True)
    flow.finish(second)
    assert "1 of its children failed" in flow.error() and "1 without" not in flow.error()
    flow.client.retry_items("other")
    flow.client.retry_items(QUEUE)
    flow.finish(*flow.children(1))
    assert flow.value() == [[10, 11]]


def test_a_join_keeps_its_outcome_if_a_child_is_retried_later(library):
    flow = parent(library, rounds=2, allow_failures=True)
    first, second = flow.children(2)
    flow.client.release([first], dead=True)
    flow.finish(second)
    third, fourth = flow.children(2)
    flow.client.retry_items("other")
    flow.finish(*flow.children(3), fourth)
    flow.client.release([third], dead=True)
    assert flow.value() == [[None, 11], [None, 11]]


def test_a_later_run_notices_that_a_joined_result_is_gone(library):
    flow = parent(library, rounds=2)
    flow.finish(*flow.children(2))
    later = flow.children(2)
    library.worker.terminate()
    library.worker.wait(PATIENCE)
    flow.finish(*later)
    [job] = flow.client.receive(QUEUE, wait=30)
    flow.client.save(job, job.saved.version + 1, drop_results_through=1, wait=0)
    library.start()
    assert "are lost" in flow.error()


def test_a_return_joins_first_and_a_dead_child_fails_it(library):
    flow = Flow(library, "forget")
    flow.client.release(flow.children(1), dead=True)
    assert "1 of its children failed" in flow.error()


@only("supervisor", "python", "go", "typescript")
def test_a_sleep_or_a_wait_until_a_past_deadline_ends_at_once(bench):
    bench.set(max_attempts=1)
    assert Flow(bench, "overdue").value() == "timeout"


def test_a_join_waits_for_siblings(library):
    [values] = parent(library, task="grow", queue=QUEUE, count=3).value()
    assert (values[:3], sorted(values[3:])) == ([0, 1, 2], [0, 0, 1])


def test_a_fold_counts_each_result_once(library):
    assert Flow(library, "fold", {"count": 50, "window": 8}).value() == sum(n * n for n in range(50))


def test_a_batch_runs_its_jobs_and_then_its_task(library):
    jobs = [{"queue": QUEUE, "headers": {"task": "square"}, "bodies": [{"n": 2}, {"n": 3}]}]
    flow = Flow(library, "total", {"arguments": {"plus": 100}, "jobs": jobs}, {"ftqueue-batch": "1"})
    assert flow.value() == 113
    assert library.begun().count(flow.id) == 1


def test_a_batch_cannot_use_the_workers_permission_on_another_queue(library):
    jobs = [{"queue": queue, "headers": {"task": "square"}, "bodies": [{"n": 2}]} for queue in (QUEUE, "payments")]
    flow = Flow(library, "total", {"arguments": {"plus": 0}, "jobs": jobs}, {"ftqueue-batch": "1"})
    job = library.until_released(flow.id)
    assert "lets no batch start" in job.last_error and "payments" in job.last_error
    assert job.saved is None


@pytest.mark.parametrize(("kind", "text"), [("twice", "used twice"), ("caught", "caught the wait")])
def test_a_mistake_in_one_run_is_loud(library, kind, text):
    assert text in Flow(library, "mistake", {"kind": kind}).error()


@pytest.mark.parametrize(("kind", "text"), [("input", "input differs"), ("code", "code changed")])
def test_a_change_between_runs_is_loud(library, kind, text):
    flow = Flow(library, "mistake", {"kind": kind})
    children = flow.children(1)
    library.open()
    flow.finish(*children)
    assert text in flow.error()


def test_at_a_stop_a_job_leaves_before_its_next_step_unless_it_could_expire(library):
    jobs = [ftqueue.NewItem("{}", headers={"task": "stages"}, ttl=ttl) for ttl in (None, 600, 86_400)]
    ids = library.client.push(QUEUE, jobs)
    library.start()
    library.until("all are in their first step", lambda: len({note.id for note in library.notes("tick")}) == 3)
    library.worker.terminate()
    library.until("it has the signal", lambda: library.sample.stopping in library.log())
    library.open()
    assert library.worker.wait(PATIENCE) == 0
    assert library.done() == [ids[1]]
    assert [(job.id, job.state) for job in library.jobs()] == [(ids[0], "ready"), (ids[2], "ready")]


def test_a_job_that_leaves_does_not_take_its_next_step_for_a_failed_one(library):
    [id] = library.client.push(QUEUE, [ftqueue.NewItem("{}", headers={"task": "stages"})])
    library.start()
    library.until("it is in its first step", lambda: library.notes("tick"))
    library.worker.terminate()
    library.until("it has the signal", lambda: library.sample.stopping in library.log())
    library.open()
    assert library.worker.wait(PATIENCE) == 0
    assert (library.notes("undo"), library.done()) == ([], [])
    assert [(job.id, job.state, job.attempts, job.last_error) for job in library.jobs()] == [(id, "ready", 0, "")]


def test_a_job_that_leaves_before_its_next_step_needs_no_second_delivery_of_its_rate(library):
    library.set(rate_per_group=(1, 3600))
    [id] = library.client.push(QUEUE, [ftqueue.NewItem("{}", headers={"task": "stages"}, group="tenant")])
    library.start()
    library.until("it is in its first step", lambda: library.notes("tick"))
    library.worker.terminate()
    library.until("it has the signal", lambda: library.sample.stopping in library.log())
    library.open()
    assert library.worker.wait(PATIENCE) == 0
    assert [job.id for job in library.client.receive(QUEUE, wait=0)] == [id]


def test_parents_that_fill_the_queue_of_their_children_finish(library):
    library.set(max_items=3)
    arguments = {"task": "square", "queue": QUEUE, "count": 3, "window": 100, "rounds": 1, "allow_failures": False}
    library.client.push(QUEUE, [ftqueue.NewItem(json.dumps(arguments), headers={"task": "parent"})] * 3)
    library.start()
    assert library.until_settled() == []
    assert len(library.done()) == 3 + 9
