"""The chord."""

import celery

app = celery.Celery()
# Like FTQueue, it must not lose the job of a worker that dies.
app.conf.update(task_acks_late=True, worker_enable_remote_control=False)


@app.task
def square(n: int) -> int:
    return n * n


@app.task
def total(results: list[int]) -> int:
    return sum(results)


def run(jobs: int, timeout: float) -> int:
    # By default, `get` checks all parts again after each result. That takes minutes, long after the chord is done.
    return celery.chord([square.s(n) for n in range(jobs)])(total.s()).get(timeout=timeout, follow_parents=False)
