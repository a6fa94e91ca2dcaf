"""A deploy of a named app deletes a schedule whose last job is still there."""

import signal

import pytest
from bench import only

pytestmark = only("python", "go", "typescript")
CRON = "cron"
LEFT = "no schedule makes up"


def deploy(bench, crons):
    """Each of `crons` is NAME or NAME:KEY. The key is also the group."""
    if bench.worker:
        bench.worker.terminate()
        bench.worker.wait()
    else:
        # The jobs stay, so that a test can count them.
        bench.client.set_queue(CRON, paused=True)
    bench.start(app="shop", crons=crons)
    # A worker takes jobs only after its first round.
    [id] = bench.send("sleep")
    bench.until("it works", lambda: id in bench.done())


def schedules(bench):
    return {it.name: it for it in bench.client.list_schedules(CRON)}


def fire(bench, name):
    """Returns the job. On a slow machine, the schedule can fire twice."""
    item = schedules(bench)[name].item
    bench.client.set_schedule(CRON, name, "@every 1s", item)
    bench.until("it has fired", lambda: schedules(bench)[name].last_time)
    fired = bench.client.set_schedule(CRON, name, "@yearly", item).last_time
    own = [it for it in bench.client.list_items(CRON) if it.task == name]
    bench.client.remove_items(CRON, ids=[it.id for it in own if it.due_time != fired])
    return next(it for it in own if it.due_time == fired)


def jobs(bench):
    return [(it.task, it.state) for it in bench.client.list_items(CRON)]


def test_each_of_two_renamed_tasks_makes_up_only_its_own_firing(bench):
    deploy(bench, "bill:b sync:s")
    fire(bench, "sync")
    deploy(bench, "bill2:b sync2:s")
    assert jobs(bench) == [("sync", "dead"), ("sync2", "ready")]


@pytest.mark.parametrize(
    ("old", "new", "state"), [("a:k", "x:n", "dead"), ("a", "x y", "ready"), ("a b", "x", "ready")]
)
def test_only_a_certain_successor_makes_up_a_firing(bench, old, new, state):
    deploy(bench, old)
    job = fire(bench, "a")
    deploy(bench, new)
    assert jobs(bench) == [("a", state)]
    [warning] = [line for line in bench.log().splitlines() if LEFT in line]
    assert f"job {job.id} " in warning.replace("=", " ")


def test_a_rollback_does_not_repeat_a_firing_that_was_made_up(bench):
    deploy(bench, "bill")
    fire(bench, "bill")
    for crons in ("billing", "bill"):
        deploy(bench, crons)
        assert jobs(bench) == [("bill", "dead"), ("billing", "ready")]


def test_a_firing_with_finished_steps_is_not_made_up(bench):
    deploy(bench, "bill")
    fire(bench, "bill")
    bench.worker.terminate()
    bench.worker.wait()
    bench.client.set_queue(CRON, paused=False)
    [job] = bench.client.receive(CRON)
    bench.client.set_queue(CRON, paused=True)
    bench.client.save(job, 1, checkpoint="charged")
    deploy(bench, "billing")
    assert jobs(bench) == [("bill", "leased")]
    bench.client.release([job])
    bench.until("it warns", lambda: LEFT in bench.log())
    assert jobs(bench) == [("bill", "ready")]


def test_a_rolling_deploy_leaves_the_job_to_the_old_workers_until_they_stop(bench):
    deploy(bench, "bill:k")
    job, old = fire(bench, "bill"), bench.worker
    try:
        # It counts as running, but cannot take the job by which `deploy` sees that the new worker is ready.
        old.send_signal(signal.SIGSTOP)
        bench.set(lease=2)
        bench.worker = None
        deploy(bench, "billing:k")
        assert (list(schedules(bench)), jobs(bench)) == (["billing"], [("bill", "ready")])
        # The worker that has deleted the schedule need not be the one that sees the old release end.
        deploy(bench, "billing:k")
        old.send_signal(signal.SIGCONT)
        old.terminate()
        old.wait()
    finally:
        old.kill()
    bench.until("it is made up", lambda: jobs(bench) == [("bill", "dead"), ("billing", "ready")])
    assert bench.client.list_items(CRON)[1].due_time == job.due_time
