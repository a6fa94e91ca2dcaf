"""The fake's answers to `Save` and `ListResults`."""

from collections.abc import Callable, Iterable
from typing import Any

from .._plain import pb
from ..errors import LeaseLost
from .store import Entry, Store, unsupported


def save(store: Store, request: pb.SaveRequest, push: Callable[[Iterable[pb.Batch], Entry], object]) -> dict[str, Any]:
    entry = _leased(store, request.lease)
    saved = entry.item.saved
    if request.version != saved.version + 1:
        raise unsupported("repeat a save, or skip a version")
    push(request.children, entry)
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
    if request.HasField("job"):
        raise unsupported("list results without a lease")
    entry, end = _leased(store, request.lease), request.after + request.page_size
    page = enumerate(entry.results[request.after : end], request.after + 1)
    results = [{"number": number, "body": body} for number, body in page]
    return {"results": results, "more": end < len(entry.results), "children": store.children(entry)}


def _leased(store: Store, lease: int) -> Entry:
    for entry in store.entries:
        if entry.status == "leased" and entry.item.lease == lease:
            return entry
    raise LeaseLost("the lease no longer counts", code="ABORTED", reason="LEASE_LOST", outcome="executed")
