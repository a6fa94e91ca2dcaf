"""Python's sample: see clients.py. With an argument, it uses asyncio."""

import asyncio
import os
import sys
from pathlib import Path

import ftqueue

QUEUE, TIMEOUT = os.environ["QUEUE"], float(os.environ["SECONDS_FOR_A_CALL"])
TEXT = "x" * int(os.environ["LENGTH"])
app = ftqueue.App(queue=QUEUE, timeout=TIMEOUT)


@app.task(keep_result=60)
def measure(job: ftqueue.Job, text: str) -> int:
    print("ran", flush=True)
    Path("ran").touch()
    return len(text)


async def main() -> None:
    id = await measure.send_async(TEXT)
    await app.work(until_empty=True)
    print("result", await measure.result_async(id))
    await ftqueue.AsyncClient(timeout=TIMEOUT).delete_queue(QUEUE)


if not TEXT:
    app.run()
elif sys.argv[1:]:
    asyncio.run(main())
else:
    id = measure.send(TEXT)
    app.run(until_empty=True)
    print("result", measure.result(id))
    app.client.delete_queue(QUEUE)
