"""What flows add before and after a task's function."""

from typing import Any, cast

from .._logger import log
from .._plain import convert
from .._plain.steps import Steps
from .._tasks.job import FlowError, Job
from .._tasks.misfit import OtherCode
from .._tasks.task import Task
from . import handled
from .batch import RESULTS, Batch
from .checkpoint import pack, to_bytes
from .parent import Parent
from .values import BATCH, MAX_SAVED, Ending


def leave(job: Job, error: BaseException | None) -> bool:
    """The function has ended. Returns whether its error is only a wait, which hooks must not see."""
    # These refer to the job. Without them, it is freed at once.
    flow, job._flow, job._new_flow = cast(Parent | None, job._flow), None, None
    job._root = None
    if job._coroutines:
        job._coroutines = ()
    if not flow:
        return False
    flow.saver.quiet()
    job._progress = flow.saver.progress
    if error is None or (ending := flow.ending_after(error)) is None:
        return False
    if ending.wait_for and (job.follow_ups or job.events or job._siblings):
        # Such a follow-up can be the very request for the signal.
        message = "%r waits for %r, and sends its follow-ups only when it is done: to send a job now, use job.send"
        log.warning(message, job, ending.wait_for)
    job.follow_ups, job.events, job._siblings = {}, {}, {}
    job._ending = ending
    return True


def check_queues(task: Task[Any], job: Job, batch: Batch) -> None:
    """The sender chooses the jobs, but the worker pushes them with its own permissions.

    That sender can already push to the batch's queue, and have this worker run any task of its app.
    A nested batch is more than its task: it can start any job in its own queue.
    """
    allowed = {(job.item.source or job.item).queue, *task._batch_queues}
    for queue, name, item, _ in batch.children:
        known = None if BATCH in item.headers else task._app.tasks.get(name)
        if queue not in allowed and not (known and known.queue == queue):
            advice = f"add that queue to the batch_queues of {task.name}"
            raise OtherCode(LookupError(f"this worker lets no batch start {name!r:.100} in {queue!r}: {advice}"))


def needs_preparing(job: Job) -> bool:
    return bool(job.item.failure or (job.item.saved and job.item.saved.archive_bytes))


def prepare(job: Job, batch: Batch | None, arguments: dict[str, Any]) -> Steps[None]:
    """What comes before the function: it reads archives, runs the jobs of a batch, and adds their results."""
    flow = _flow_of(job)
    yield from flow.load()
    if job.item.failure:
        archive = yield from flow.archive(job.item.failure_archive_bytes, of_failure=True)
        object.__setattr__(job.item.failure, "_steps", handled.saved_steps(job, archive))
    if batch:
        yield from flow.spawn_children(BATCH, batch.children, {"siblings": True})
        arguments[RESULTS] = yield from flow.join(batch.allow_failures)


def is_in_flow(job: Job) -> bool:
    return bool(job._flow or job._coroutines or job.item.saved or job.item.child)


def conclude(task: Task[Any], job: Job, value: object) -> Steps[None]:
    """The function has returned this value."""
    for call in job._unawaited():
        # Otherwise Python would warn too, whenever the traceback is freed.
        call.close()
        raise FlowError(f"a call of job.{call.__name__} lacks `await`, so it did nothing")
    version = 0
    if job._flow or job.item.saved:
        flow = _flow_of(job)
        yield from flow.finish()
        version = flow.saver.version if flow.saver.children.total else 0
        job._progress = flow.saver.progress
    task._returned(job, value)
    result = _result(task, job, value) if job._label else None
    job._ending = Ending(version, result=result) if version or result or job._siblings else None


def _flow_of(job: Job) -> Parent:
    return cast(Parent, job._calls())


def _result(task: Task[Any], job: Job, value: object) -> bytes:
    fields: dict[str, Any] = {"child": job._label} | pack(task._return_codec, value, f"the child {task.name}")
    if job._siblings:
        fields["siblings"] = sum(map(len, job._siblings.values()))
    if job._label.endswith("+"):
        fields["task"] = task.name
    if len(result := to_bytes(fields)) > MAX_SAVED:
        why = f"the result of the child {task.name} has {len(result):,} bytes, but can have 64 KiB"
        raise FlowError(f"{why}: {convert.SEND_A_NAME}")
    return result
