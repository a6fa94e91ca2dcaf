"""The fake's answers to the calls of flows."""

import math
import time
from collections.abc import Iterator
from typing import Any

from .._plain import convert, pb
from ..errors import Error, Full
from . import checks, search
from .pushes import Pushes
from .store import Entry, Store, unsupported


def save(store: Store, pushes: Pushes, request: pb.SaveRequest) -> dict[str, Any]:
    entry = store.leased(request.lease)
    saved = entry.item.saved
    if request.version != saved.version + 1:
        raise unsupported("repeat a save, or skip a version")
    checks.ranges(request.wait_for)
    pushes.push(request.children, parent=entry)
    saved.version = request.version
    if request.HasField("checkpoint"):
        saved.checkpoint = request.checkpoint
        saved.ClearField("wait_for")
    if request.HasField("progress"):
        saved.progress.CopyFrom(request.progress)
    entry.allows_siblings |= request.allow_siblings
    if request.finished_step:
        entry.item.attempts, entry.item.last_error = 1, ""
    for signal in [it for it in saved.signals if it.number == request.read_signal]:
        saved.signals.remove(signal)
    saved.ClearField("wait")
    entry.has_waited |= request.HasField("wait") or request.HasField("wait_for")
    if request.HasField("wait"):
        saved.wait = request.wait
        store.wait(entry)
    elif request.HasField("wait_for"):
        _wait_for(store, entry, request.wait_for)
        if entry.waits_for_signal and store.is_overtaken(entry):
            store.remove(entry, is_replaced=True)
    elif saved.HasField("wait_for"):
        _judge_wait(saved)
        store.advance(store.now)
    return {"children": store.children(entry), "waits": request.HasField("wait_for")}


def _wait_for(store: Store, entry: Entry, wanted: pb.SignalWait) -> None:
    saved = entry.item.saved
    if not saved.HasField("wait_for") or saved.wait_for.name != wanted.name:
        saved.wait_for.CopyFrom(pb.SignalWait(name=wanted.name))
        entry.deadline = math.inf
        if wanted.HasField("timeout"):
            entry.deadline = store.now + convert._length(wanted.timeout)
            saved.wait_for.end_time.FromMilliseconds(round((time.time() + convert._length(wanted.timeout)) * 1000))
    _judge_wait(saved)
    store.wait(entry)


def _judge_wait(saved: pb.Saved) -> None:
    wait = saved.wait_for
    if wait.state != wait.STATE_TIMED_OUT:
        has_come = any(signal.name == wait.name for signal in saved.signals)
        wait.state = wait.STATE_SIGNALLED if has_come else wait.STATE_WAITING


def send_signal(store: Store, request: pb.SendSignalRequest) -> dict[str, Any]:
    body = request.body or request.text.encode()
    checks.name("name", request.name)
    checks.require(len(body) <= 16 << 10, "body", "can have 16 KiB")
    live = [it for it in store.named(request.queue, request.id, request.key, request.key_scope) if it.status != "dead"]
    if len(live) != 1:
        message, reason = ("several jobs have this key", "KEY_AMBIGUOUS") if live else ("the job is dead", "JOB_DEAD")
        raise Error(message, code="FAILED_PRECONDITION", reason=reason, outcome="executed")
    [entry] = live
    saved = entry.item.saved
    if len(saved.signals) == 32 or sum(len(it.body) for it in saved.signals) + len(body) > 32 << 10:
        message = "a job keeps 32 signals that it has not read, with 32 KiB"
        raise Full(message, code="RESOURCE_EXHAUSTED", reason="SIGNALS_FULL", outcome="executed")
    entry.signals_so_far += 1
    saved.signals.add(number=entry.signals_so_far, name=request.name, body=body).send_time.GetCurrentTime()
    if ends := saved.wait_for.name == request.name and saved.wait_for.state == pb.SignalWait.STATE_WAITING:
        saved.wait_for.state = pb.SignalWait.STATE_SIGNALLED
    return {"id": entry.item.id, "ended_wait": ends}


def change_flow(store: Store, request: pb.ChangeFlowRequest) -> dict[str, Any]:
    checks.require(request.action, "action", "must be an action, such as ACTION_RETRY")

    skipped: list[int] = []

    def change(action: str, entries: list[Entry]) -> int:
        stored = (entry.item for entry in entries if entry.is_stored)
        counts = [search.change(store, item.queue, action, [item.id], pb.ItemFilter()) for item in stored]
        skipped.extend(count for _, count in counts)
        return sum(count for count, _ in counts)

    named = store.named(request.queue, request.id, request.key, request.key_scope)
    if request.action == request.ACTION_CANCEL:
        below = [it for entry in named for it in _below(entry) if it.status != "dead"]
        counts = {"jobs": change("cancel", named), "descendants": change("cancel", below)}
        for entry in below:
            entry.failure = None
        return counts
    below = list(_below(job := named[-1]))
    if job.status == "dead" and search.is_duplicate(store, job):
        return {"skipped": 1}
    if request.action == request.ACTION_RETRY:
        gone = sum(entry.status == "removed" for entry in below)
        counts = {"descendants": change("retry", below), "jobs": change("retry", [job])}
        return {**counts, "gone": gone, "skipped": sum(skipped)}
    if job.status != "dead":
        return {}
    if any(it.is_stored and not it.is_outdated_handler for job in below if job.is_stored for it in job.handlers):
        message = "the failure handler of a descendant has not finished"
        raise Error(message, code="FAILED_PRECONDITION", reason="HANDLER_UNFINISHED", outcome="unknown")
    removed = change("remove", below)
    job.children, job.results, job.allows_siblings, job.has_waited = [], [], False, False
    if job.item.HasField("saved"):
        job.item.saved.CopyFrom(pb.Saved(version=job.item.saved.version))
    return {"descendants": removed, "jobs": change("retry", [job])}


def list_results(store: Store, request: pb.ListResultsRequest) -> dict[str, Any]:
    entry = (
        store.named(request.job.queue, request.job.id)[0] if request.HasField("job") else store.leased(request.lease)
    )
    end = request.after + (request.page_size or 100)
    page = enumerate(entry.results[request.after : end], request.after + 1)
    results, more = [{"number": number, "body": body} for number, body in page], end < len(entry.results)
    first = next((store.failure_of(it) for it in entry.children if it.status == "dead" and not more), None)
    return {"results": results, "more": more, "children": store.children(entry), "first_failure": first}


def _below(entry: Entry) -> Iterator[Entry]:
    """The deepest first."""
    for child in entry.children:
        yield from _below(child)
        yield child
