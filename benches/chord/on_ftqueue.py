"""The batch."""

import ftqueue

app = ftqueue.App()


@app.task
def square(job: ftqueue.Job, n: int) -> int:
    return n * n


@app.task(keep_result=3600)
def total(job: ftqueue.Job, results: list[int]) -> int:
    return sum(results)


def run(jobs: int, timeout: float) -> int:
    return total.result(total.after(square, ({"n": n} for n in range(jobs))).send(), timeout=timeout)
