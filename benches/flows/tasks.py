"""The tasks of the benchmark, with default settings."""

import time

import ftqueue

app = ftqueue.App()
app.queue("finished", work=False)


@app.task
async def square(job: ftqueue.Job, n: int) -> int:
    return n * n


@app.task
async def flow(job: ftqueue.Job, children: int) -> None:
    squares = await job.spawn_async("squares", [square.child(n) for n in range(children)])
    if sum(await job.join_async(squares)) != sum(n * n for n in range(children)):
        raise ftqueue.Reject("the sum is wrong")
    job.then(finished, time.time())


@app.task(queue="finished")
def finished(job: ftqueue.Job, at: float) -> None:
    """The benchmark receives these jobs itself."""
