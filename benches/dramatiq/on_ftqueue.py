"""FTQueue's side. As a program it is the producer: on_ftqueue.py plain|async."""

import asyncio
import os
import sys

import ftqueue
import marks

app = ftqueue.App(queue=os.environ["BENCH_QUEUE"])


@app.task
def plain(job: ftqueue.Job, number: int) -> None:
    marks.count()


@app.task
async def awaited(job: ftqueue.Job, number: int) -> None:
    marks.count()


async def send_async() -> None:
    for number in range(marks.TOTAL):
        await awaited.send_async(number)
        marks.count()


if __name__ == "__main__":
    if sys.argv[1] == "async":
        asyncio.run(send_async())
    else:
        for number in range(marks.TOTAL):
            plain.send(number)
            marks.count()
    sys.stdin.read()
