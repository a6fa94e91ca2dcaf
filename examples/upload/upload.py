"""A web service that adds up an uploaded file in 500 jobs. README.md says how to run it."""

import time
from collections.abc import Iterator
from datetime import timedelta
from itertools import pairwise
from pathlib import Path
from typing import Annotated, Any

import fastapi
import ftqueue
from fastapi.responses import FileResponse, JSONResponse

PARTS = 500
MAX_BYTES = 128 * 1024  # The lines travel in the jobs, and one send has at most 1 MiB of JSON.

app = ftqueue.App()
app.queue("uploads", keep_dead=timedelta(days=1))
app.queue("parts", keep_dead=timedelta(days=1))
web = fastapi.FastAPI()


@app.task(queue="parts")
def add_part(job: ftqueue.Job, first: int, lines: list[str]) -> int:
    time.sleep(0.1)  # Stands for real work.
    total = 0
    for number, line in enumerate(lines, first):
        try:
            total += int(line)
        except ValueError:
            # Another attempt would not help. Any other exception is retried.
            raise ftqueue.Reject(f"line {number} is not a whole number: {line[:40]}") from None
    return total


@app.task(queue="uploads", keep_result=timedelta(days=1))
def finish(job: ftqueue.Job, results: list[int]) -> str:
    """Runs when all parts have succeeded. If one is dead, this job is dead too."""
    return f"{len(results)} parts add up to {sum(results):,}"


def split(lines: list[str]) -> Iterator[dict[str, Any]]:
    for start, end in pairwise(len(lines) * part // PARTS for part in range(PARTS + 1)):
        if start < end:
            yield {"first": start + 1, "lines": lines[start:end]}


@web.get("/")
async def page() -> FileResponse:
    return FileResponse(Path(__file__).with_name("index.html"))


@web.post("/uploads", status_code=202)
async def upload(request: fastapi.Request) -> dict[str, int | None]:
    body = b""
    async for chunk in request.stream():
        body += chunk
        if len(body) > MAX_BYTES:
            raise fastapi.HTTPException(413, f"the file has more than {MAX_BYTES // 1024} KiB")
    lines = body.decode("utf-8-sig", errors="replace").splitlines()
    if not lines:
        raise fastapi.HTTPException(422, "the file is empty")
    # One call stores the whole flow, so a crash of this process cannot leave half of it.
    return {"id": await finish.after(add_part, split(lines)).send_async()}


@web.get("/uploads/{id}")
async def progress(id: Annotated[int, fastapi.Path(gt=0, lt=2**63)]) -> dict[str, Any]:
    status = await finish.status_async(id)
    if status.state == "gone":
        raise fastapi.HTTPException(404, "there is no such upload")
    if status.state == "done":
        return {"result": await finish.result_async(id)}
    if status.state == "dead":
        dead = ftqueue.Filter(parent=ftqueue.JobId("uploads", id), state="dead")
        parts = await app.async_client.find_items("parts", dead, limit=3)
        return {"errors": [part.last_error for part in parts] or [status.error]}
    return {"done": status.done, "total": status.total}


@web.exception_handler(ftqueue.Unavailable)
async def unavailable(request: fastapi.Request, error: Exception) -> JSONResponse:
    return JSONResponse({"detail": "the job queue is unavailable"}, 503)
