"""A deploy of a named app deletes a schedule whose last job is still there."""

from bench import only

pytestmark = only("python", "go", "typescript")
CRON = "cron"


def deploy(bench, crons):
    """Each of `crons` is NAME or NAME:KEY. The key is also the group."""
    if bench.worker:
        bench.worker.terminate()
        bench.worker.wait()
    bench.start(app="shop", crons=crons)
    # A worker takes jobs only after its first round.
    [id] = bench.send("sleep")
    bench.until("it works", lambda: id in bench.done())


def fire(bench, name):
    """Returns the job. On a slow machine, the schedule can fire twice."""

    def schedule():
        return next(it for it in bench.client.list_schedules(CRON) if it.name == name)

    item = schedule().item
    bench.client.set_schedule(CRON, name, "@every 1s", item)
    bench.until("it has fired", lambda: schedule().last_time)
    bench.client.set_schedule(CRON, name, "@yearly", item)
    first, *others = (it for it in bench.client.list_items(CRON) if it.task == name)
    if others:
        bench.client.remove_items(CRON, ids=[it.id for it in others])
    return first


def test_the_job_of_a_renamed_task_stays_until_it_holds_up_a_firing(bench):
    bench.client.set_queue(CRON, paused=True, max_leased_per_group=1)
    deploy(bench, "bill:k")
    old = fire(bench, "bill")
    deploy(bench, "billing:k")
    assert [(it.id, it.state) for it in bench.client.list_items(CRON)] == [(old.id, "ready")]
    assert fire(bench, "billing").key == "k"
    bench.client.set_queue(CRON, paused=False)
    bench.until("the firing has run", lambda: len(list(bench.client.list_items(CRON))) == 1)
    [left] = bench.client.list_items(CRON)
    assert (left.id, left.state, "has no task" in left.last_error) == (old.id, "dead", True)
