"""The fake's answers to `Save` and `ListResults`."""

from typing import Any

from .._plain import pb
from ..errors import NotFound
from .pushes import Pushes
from .store import Entry, Store, unsupported


def save(store: Store, pushes: Pushes, request: pb.SaveRequest) -> dict[str, Any]:
    entry = store.leased(request.lease)
    saved = entry.item.saved
    if request.version != saved.version + 1:
        raise unsupported("repeat a save, or skip a version")
    pushes.push(request.children, parent=entry)
    saved.version = request.version
    if request.HasField("checkpoint"):
        saved.checkpoint = request.checkpoint
    if request.HasField("progress"):
        saved.progress.CopyFrom(request.progress)
    entry.allows_siblings |= request.allow_siblings
    saved.ClearField("wait")
    if request.HasField("wait"):
        store.wait(entry, request.wait)
    return {"children": store.children(entry)}


def list_results(store: Store, request: pb.ListResultsRequest) -> dict[str, Any]:
    entry = _job(store, request.job) if request.HasField("job") else store.leased(request.lease)
    end = request.after + (request.page_size or 100)
    page = enumerate(entry.results[request.after : end], request.after + 1)
    results = [{"number": number, "body": body} for number, body in page]
    return {"results": results, "more": end < len(entry.results), "children": store.children(entry)}


def _job(store: Store, job: pb.JobId) -> Entry:
    for entry in store.of_queue(job.queue):
        if entry.item.id == job.id:
            return entry
    raise NotFound("there is no such item", code="NOT_FOUND", reason="ITEM_NOT_FOUND", outcome="executed")
