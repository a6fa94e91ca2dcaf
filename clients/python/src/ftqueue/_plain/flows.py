"""The calls of flows. Each becomes a method of `Client` and of `AsyncClient`."""

import contextlib
import secrets
from collections.abc import Iterable, Mapping
from datetime import datetime
from typing import Any

from ..errors import Denied, NotFound
from ..values import Children, ChildResult, Filter, Item, JobId, NewItem, Progress, ResultPage, Seconds, State
from . import convert, find, pb, queues
from .session import Session
from .steps import Steps

NO_ID = "a send that was skipped, waits for a commit, or went through an outbox, has no id. Give the job a key, and ask by its key"


def save(
    session: Session,
    lease: Item | int,
    version: int,
    *,
    checkpoint: bytes | str | None = None,
    progress: Progress | None = None,
    children: Mapping[str, Iterable[NewItem | bytes | str]] | None = None,
    drop_results_through: int = 0,
    wait: int | None = None,
    allow_siblings: bool = False,
    finished_step: bool = False,
    wait_for: str | None = None,
    timeout: Seconds | None = None,
    read_signal: int = 0,
    other_names: Iterable[str] = (),
    end_time: datetime | None = None,
    archive: bytes = b"",
    detached: bool = False,
    recovers: bool = False,
) -> Steps[Children]:
    """Stores a running job's checkpoint and progress, and starts its children, all or nothing. Returns their counts.

    Tasks use `Job.step` and `Job.spawn` instead. After an error, send no different save on this lease.

    Args:
        version: One more than that of `Item.saved`; 1 at first. A repeat changes nothing.
        checkpoint: Up to 64 KiB. By default it stays, like the progress.
        children: Up to 100 jobs, by queue, to up to 8 queues. With the checkpoint they can have 1 MiB.
        drop_results_through: Removes the results up to this number, the first 1,000 of them.
        wait: Ends the lease. The job is delivered again once no more than this many children are live.
        allow_siblings: From now on, its children can add children to it.
        finished_step: The checkpoint has a newly finished step, so the present attempt becomes the first.
        wait_for: Ends the lease. The job is delivered again once it has a signal with this name, or after `timeout`,
            which is up to 366 days. An empty name waits only for that time.
        read_signal: Removes the signal with this number.
        other_names: Up to 7 further signals that end the wait.
        end_time: In place of `timeout`. It must have a time zone.
        archive: Appends up to 1 MiB and 4 KiB to the job's archive. It needs a checkpoint, and can have no children.
        detached: The `children` are plain jobs, without a parent.
        recovers: The job goes on after a step's final error, so a retry needs `undoes`.

    Raises:
        LeaseLost: The lease no longer counts.
    """
    times: dict[str, Any] = {"timeout": convert.duration(timeout), "end_time": convert.timestamp(end_time, "end_time")}
    request = pb.SaveRequest(
        lease=convert.lease(lease),
        version=version,
        checkpoint=checkpoint.encode() if isinstance(checkpoint, str) else checkpoint,
        progress=pb.Progress(done=progress.done, total=progress.total) if progress else None,
        children=convert.for_queues(children),
        drop_results_through=drop_results_through,
        wait=wait,
        allow_siblings=allow_siblings,
        finished_step=finished_step,
        wait_for=None if wait_for is None else pb.SignalWait(name=wait_for, other_names=other_names, **times),
        read_signal=read_signal,
        archive=archive,
        detached=detached,
        recovers=recovers,
    )
    return convert.value(Children, (yield from session.call("Save", request)).children)


def read_archive(session: Session, lease: Item | int, offset: int = 0, *, of_failure: bool = False) -> Steps[bytes]:
    """Reads up to 1 MiB of a running job's archive, from this offset. It is empty at the end.

    Args:
        of_failure: For a failure handler, the archive of the dead job.

    Raises:
        LeaseLost: The lease no longer counts.
    """
    request = pb.ReadArchiveRequest(lease=convert.lease(lease), offset=offset, of_failure=of_failure)
    return bytes((yield from session.call("ReadArchive", request)).data)


def list_results(session: Session, of: Item | int | JobId, *, after: int = 0, limit: int = 1000) -> Steps[ResultPage]:
    """Lists up to `limit` results of a job's children, by arrival. Long results make the page shorter.

    Args:
        of: The job's lease; or its `JobId`, which needs the permission `read`.
        after: Only results with higher numbers.
        limit: 1 to 1,000.
    """
    if isinstance(of, JobId):
        request = pb.ListResultsRequest(job=convert.job_id(of), after=after, page_size=limit)
    else:
        request = pb.ListResultsRequest(lease=convert.lease(of), after=after, page_size=limit)
    page = yield from session.call("ListResults", request)
    results = [ChildResult(number=each.number, body=each.body) for each in page.results]
    children = convert.value(Children, page.children)
    first = convert.failure(page.first_failure) if page.HasField("first_failure") else None
    return ResultPage(results=results, more=page.more, children=children, first_failure=first)


def verdict(session: Session, item: Item, after: int, join: pb.Join) -> Steps[pb.Verdict | None]:
    """None if children are live again, or have given results after this number."""
    request = pb.ListResultsRequest(lease=item.lease, after=after, page_size=1, join=join)
    page = yield from session.call("ListResults", request)
    return page.verdict if page.HasField("verdict") else None


def find_children(
    session: Session, queue: str, id: int, *, state: State | None = None, limit: int = 100
) -> Steps[list[Item]]:
    """Lists up to `limit` stored children of a job, in all queues that the caller can read. Dead ones tell why it failed."""
    # Otherwise a missing permission on the parent's queue would look like no children.
    with contextlib.suppress(NotFound):
        yield from queues.get_item(session, queue, id=id)
    wanted = Filter(parent=JobId(queue, id), state=state)
    found: list[Item] = []
    for place in (yield from queues.list_queues(session)):
        if place.children and (left := limit - len(found)) > 0:
            with contextlib.suppress(Denied, NotFound):
                found += yield from find.find_items(session, place.name, wanted, limit=left)
    return found


def send_signal(
    session: Session,
    queue: str,
    id: int | None,
    name: str,
    body: bytes | str = b"",
    *,
    key: str | None = None,
    key_scope: str = "",
    task: str = "",
    request_id: str | None = None,
) -> Steps[bool]:
    """Sends a named value to one job. Returns whether that has ended a wait. Otherwise the job keeps it for a later one.

    Args:
        id: None to name the job by `key`: the oldest live one, or else the dead one that a plain retry would take.
            With `key_scope`, jobs of other scopes are left out.
        task: With an id, a job of another task is not found.
        name: 1 to 100 bytes.
        body: Up to 16 KiB. A task reads it as JSON.
        request_id: An idempotency key: a signal with the same one, job and name counts once, whatever its value.

    Raises:
        NotFound: There is no such job.
        Full: The job has 32 signals, or 32 KiB, that it has not read.
        Error: With the reason `JOB_DEAD`, if the job is dead and no plain retry would take it.
    """
    data = body.encode() if isinstance(body, str) else body
    return (yield from signal(session, queue, which(id, key, key_scope, task), name, data, request_id))


def signal(
    session: Session, queue: str, job: dict[str, Any], name: str, body: bytes, request_id: str | None
) -> Steps[bool]:
    """`job` is from `which`, as in the next functions."""
    if request_id == "":
        raise ValueError("request_id cannot be empty")
    once = request_id or secrets.token_hex(16)
    request = pb.SendSignalRequest(queue=queue, name=name, body=body, one_time_name=once, **job)
    return bool((yield from session.call("SendSignal", request)).ended_wait)


def cancel_flow(
    session: Session, queue: str, id: int | None = None, *, key: str | None = None, key_scope: str = "", task: str = ""
) -> Steps[int]:
    """Cancels a live or failed job, or all with a key, and their live descendants. Returns how many jobs that were.

    It also finds a job that has become a dead letter. With `key_scope`, jobs of other scopes are left out. With `task`,
    the id of another task's job is not found. After an error, call it again.

    Raises:
        NotFound: There is no such job.
    """
    return (yield from cancel(session, queue, which(id, key, key_scope, task)))


def cancel(session: Session, queue: str, job: dict[str, Any]) -> Steps[int]:
    return (yield from _change(session, pb.ChangeFlowRequest(queue=queue, action="ACTION_CANCEL", **job)))[0]


def retry_flow(
    session: Session,
    queue: str,
    id: int | None = None,
    *,
    key: str | None = None,
    key_scope: str = "",
    task: str = "",
    from_start: bool = False,
    resume: bool = False,
) -> Steps[int]:
    """Retries a dead job with its whole flow, or the failed descendants of a live one. Returns how many jobs that were.

    The flow returns once its failure handlers have ended. Jobs resume after their saved steps, and finished children do
    not run again. But once a job's handler has begun, its task's `undoes` decides. A job that has become a dead letter
    moves back, and gets a new id. If the job cannot return, a warning says why.

    Args:
        key: Without an id, the newest job with this key. With `key_scope`, jobs of other scopes are left out.
        task: With an id, a job of another task is not found.
        from_start: For a dead job: drops its descendants, saved steps, results and signals, so that all runs again.
        resume: Keeps them where `undoes` cannot decide.

    Raises:
        NotFound: There is no such job.
        Denied: Failed descendants of a live job are in a queue that the caller cannot manage.
    """
    retried, left = yield from retry(session, queue, which(id, key, key_scope, task), from_start, resume)
    queues.warn_of_dead(queue, left)
    return retried


def retry(
    session: Session, queue: str, job: dict[str, Any], from_start: bool, resume: bool
) -> Steps[tuple[int, list[pb.LeftDead]]]:
    """How many jobs were retried, and why others were not."""
    mode = convert.retry_mode(from_start, resume)
    action = mode.replace("RETRY_MODE_", "ACTION_") if mode else "ACTION_RETRY"
    return _change(session, pb.ChangeFlowRequest(queue=queue, action=action, **job))


def which(id: int | None, key: str | None, key_scope: str = "", task: str = "") -> dict[str, Any]:
    """The fields that name a job."""
    if (id is None) == (not key):
        raise TypeError(f"give either an id or a key: {NO_ID}")
    return {"key": key, "key_scope": key_scope} if key else {"id": id, "task": task}


def _change(session: Session, request: pb.ChangeFlowRequest) -> Steps[tuple[int, list[pb.LeftDead]]]:
    changed, unreached, left = 0, 0, list[pb.LeftDead]()
    while True:
        answer = yield from session.call("ChangeFlow", request)
        changed += int(answer.jobs + answer.descendants)
        unreached += answer.unreached
        left += answer.left_dead
        request.page_token = answer.next_page_token
        if not request.page_token:
            if unreached:
                message = (
                    f"{unreached} children of that job of queue {request.queue!r} are beyond the caller's permissions"
                )
                raise Denied(message, code="PERMISSION_DENIED", reason="RIGHT_MISSING")
            return changed, left
