"""Only a delivery that began counts against a rate. With one job an hour, each test has a single slot to spend."""

from bench import QUEUE, only

WITH_TASKS = ("python", "supervisor", "typescript", "go", "rust")
ALL = (*WITH_TASKS, "shell")


def receive(bench, wait):
    return [job.id for job in bench.client.receive(QUEUE, wait=wait, max_items=10, lease=600)]


@only(*WITH_TASKS)
def test_an_unknown_task_spends_no_slot(bench):
    bench.set(max_per_hour=1)
    bench.send("unknown")
    [known] = bench.send("sleep")
    bench.start()
    bench.until("the known task has run", lambda: bench.done() == [known])


@only(*ALL)
def test_a_snooze_spends_its_slot(bench):
    bench.set(max_per_hour=1)
    [id] = bench.send("snooze", seconds=600)
    bench.send("sleep")
    bench.start()
    bench.until_released(id)
    bench.close()
    assert (receive(bench, 0), bench.done()) == ([], [])


@only(*(name for name in ALL if name != "supervisor"))
def test_a_job_that_goes_back_beside_a_suspect_spends_no_slot(bench):
    [suspect] = bench.send("sleep")
    for _ in range(2):
        assert bench.client.receive(QUEUE, lease=1, wait=60)
    bench.until("it is a suspect", lambda: [job.state for job in bench.jobs()] == ["ready"])
    bench.set(rate_per_group=(1, 3600))
    [other] = bench.send("sleep", group="tenant")
    bench.start()
    bench.until("both have run", lambda: sorted(bench.done()) == [suspect, other])
