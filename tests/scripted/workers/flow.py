"""One job of a sample, as its sender sees it. The test is the job's parent, and the worker of the queue `other`."""

import itertools
import json

import ftqueue
from bench import QUEUE, SAMPLES, only

LABEL = "ftqueue-child"
OTHER_CODE = "waits for a worker with other code: "

parents = only(*(name for name, sample in SAMPLES.items() if sample.parents))
_tops = (f"top-{number}" for number in itertools.count())


class Flow:
    """Sends the job, and starts the worker unless it runs. A further job must not be able to finish at once."""

    def __init__(self, bench, task, arguments=None, headers=None, **settings):
        self.bench, self.client = bench, bench.client
        self.client.push(queue := next(_tops), ["{}"])
        [self.top] = self.client.receive(queue)
        job = ftqueue.NewItem(json.dumps(arguments or {}), headers={"task": task, LABEL: "5", **(headers or {})})
        self.client.save(self.top, 1, children={QUEUE: [job]}, wait=0)
        self.id = max(job.id for job in bench.jobs() if job.task == task)
        if not bench.worker:
            bench.start(**settings)

    def job(self):
        return self.client.get_item(QUEUE, id=self.id)

    def results(self):
        return self.client.list_results(ftqueue.JobId(self.top.queue, self.top.id)).results

    def value(self, **options):
        assert self.bench.until_settled(**options) == []
        return self.returned()

    def returned(self):
        [result] = self.results()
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
