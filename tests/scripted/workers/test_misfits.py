"""An app sends what its own task cannot read."""

from bench import QUEUE, only
from flow import OTHER_CODE

pytestmark = only("python", "go", "typescript")
WARNING = "waits up to a day for other code"


def start(bench):
    bench.client.subscribe(QUEUE, "counted")
    bench.start(count=1, app="shop")


def errors(bench):
    return bench.until("a job is released", lambda: [job.last_error for job in bench.jobs() if job.last_error])


def test_the_sender_is_refused_and_the_group_goes_on(bench):
    start(bench)
    bench.until("a job is done or released", lambda: bench.done() or any(job.last_error for job in bench.jobs()))
    assert bench.log().count("refused:") == 1 and "cannot read" in bench.log()
    assert bench.until_settled() == [] and len(bench.done()) == 1


def test_a_job_does_not_die_of_a_follow_up_that_other_code_may_read(bench):
    [relay] = bench.send("relay")
    start(bench)
    assert errors(bench)[0].startswith(OTHER_CODE)
    bench.until("the job is done", lambda: relay not in [job.id for job in bench.jobs()])
    bench.until("it has warned", lambda: WARNING in bench.log())
