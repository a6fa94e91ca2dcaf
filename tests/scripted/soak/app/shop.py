"""The application's worker in Python. `shop.mjs` and `main.go` have the same tasks, each in a queue of its own.

Each order ends with a receipt. That is a follow-up, so there must be exactly one, however often the job has run.
"""

import os
import time
from typing import Any

import ftqueue

RELEASE = os.environ.get("RELEASE", "")
app = ftqueue.App(name="shop-python", queue="python")
app.queue("python", lease=10, keep_dead=20, keep_keys=20, max_leased_per_group=0)
# It has only signatures, and never runs.
foreign = ftqueue.App()


@foreign.task(queue="receipts")
def receipt(job: ftqueue.Job, order: str, value: int, release: str) -> None: ...


def finish(job: ftqueue.Job, order: str, value: int) -> int:
    job.then(receipt, order, value, RELEASE)
    return value


def mail(job: ftqueue.Job, order: str, text: str) -> None:
    finish(job, order, len(text))


for name in os.environ.get("MAILS", "").split():
    app.task(mail, name=name)


@app.task(keep_result=60)
async def quote(job: ftqueue.Job, order: str, n: int) -> int:
    if job.item.attempts == 1:
        raise RuntimeError(f"no price for {order} yet")
    return finish(job, order, 2 * n)


@app.task
def part(job: ftqueue.Job, n: int) -> int:
    return n + 1


@foreign.task(name="part", queue="typescript")
def foreign_part(job: ftqueue.Job, n: int) -> int: ...


@app.task
def flow(job: ftqueue.Job, order: str, n: int) -> None:
    first = job.step("first", lambda: n)
    job.spawn("parts", foreign_part, [{"n": first}, {"n": first + 1}])
    parts = job.join()
    job.sleep(1)
    finish(job, order, sum(parts))


@app.task
def approval(job: ftqueue.Job, order: str) -> None:
    finish(job, order, job.wait_for("approved", timeout=3600, expect=int))


def refund(job: ftqueue.Job, failure: ftqueue.Failure, arguments: dict[str, Any]) -> None:
    finish(job, arguments["order"], -arguments["n"])


@app.task(on_failure=refund)
def doomed(job: ftqueue.Job, order: str, n: int) -> None:
    raise ftqueue.Reject(f"{order} is declined")


@app.task(time_limit=2)
def slow(job: ftqueue.Job, order: str, n: int) -> None:
    while job.item.attempts == 1:
        time.sleep(0.2)
    finish(job, order, n)


@app.task(topics="python.*")
def event(job: ftqueue.Job, order: str, n: int) -> None:
    finish(job, order, n)


@app.task(cron="@every 5s")
def tick(job: ftqueue.Job) -> None:
    finish(job, "tick python", int(job.item.due_time.timestamp()))


part.schedule("@every 30s", name=f"report-{RELEASE}", arguments={"n": 0})
