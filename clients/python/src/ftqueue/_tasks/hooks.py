"""Code that runs around each send and each job, such as tracing and error reports."""

import contextlib
import dataclasses
import logging
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager

from ..values import NewItem
from .job import Job
from .limits import has_room

log = logging.getLogger("ftqueue")


@dataclasses.dataclass(kw_only=True)
class Send:
    """One call of `send`, `send_many`, `Job.then` or `publish`, as a hook sees it.

    Attributes:
        task: The task's name; empty for an event.
        queue: The queue that gets the items; empty for an event.
        topic: The topic of an event; otherwise empty.
        items: The items, without what hooks add. Do not change them.
        follow_up: True for `Job.then`, `Job.publish`, siblings and children. They are stored after the hook has ended.
        headers: A hook adds headers for all items here, before it yields. An item's own headers win. A header is left
            out if the item would exceed a limit, or if it would take the item's headers past 4,096 bytes, which
            replicas before 0.4.0 refuse. All are left out of a send with a `request_id`, because its repeat must be
            the same request.
        ids: After a send that succeeded, the items' ids; None for a skipped item. Empty for a follow-up or an event.
        endpoints: `HOST:PORT` of the replicas, as the app lists them.
    """

    task: str
    queue: str
    topic: str = ""
    items: Sequence[NewItem]
    follow_up: bool = False
    headers: dict[str, str] = dataclasses.field(default_factory=dict)
    ids: Sequence[int | None] = ()
    endpoints: Sequence[str] = ()


class Hook:
    """Override either method with a context manager, and pass an instance to `add_hook` or `App.add_hook`.

    The same methods serve threads and asyncio, so they must not block for long. Hooks of the process are entered first,
    then those of the app, each in the order in which they were added.

    An exception of a hook counts as one of the send or the job. So a hook can turn an error into `Retry` or `Reject`.
    It cannot suppress one: a failed job never counts as done.
    """

    def around_send(self, send: Send) -> AbstractContextManager[object]:
        """Encloses a send, in the sender's thread or asyncio task. It sees the `ftqueue.Error` of a failed call.

        The cluster itself sends the items of a schedule, so no hook encloses those.
        """
        return contextlib.nullcontext()

    def around_job(self, job: Job) -> AbstractContextManager[object]:
        """Encloses the decoding of the arguments and the task's function, in the job's thread or asyncio task.

        Each job has its own copy of the context variables, and of the `decimal` context. `job.task` names the task, and
        `job.item.headers` has what the sender's hooks added. The hook sees what the job raises, including `Retry` and
        `Reject`. A job that the worker stops raises `JobStopped` with the reason, also an `async def` one. The ack
        follows after all hooks.

        A parent that waits for its children leaves the hook without an exception, and with `job.waiting` set.

        If a plain function returns an awaitable, the hook is entered on its thread and left on the event loop, with the
        same context variables.
        """
        return contextlib.nullcontext()


_of_process: list[Hook] = []


def add_hook(hook: Hook) -> None:
    """Adds a hook to all apps of this process, including later ones. Adding it again changes nothing."""
    if hook not in _of_process:
        _of_process.append(hook)


def remove_hook(hook: Hook) -> None:
    """Undoes `add_hook`, for sends and jobs that begin from now on. Succeeds if the hook was not added."""
    with contextlib.suppress(ValueError):
        _of_process.remove(hook)


@contextlib.contextmanager
def around_send(of_app: Sequence[Hook], send: Send, request_id: str | None = None) -> Iterator[list[NewItem]]:
    """Gives the items with the hooks' headers."""
    with _nested(hook.around_send(send) for hook in [*_of_process, *of_app]):
        # The cluster refuses a repeat that differs from the first request, as one with another trace id would.
        added = send.headers if send.follow_up or request_id is None else {}
        yield [_with_headers(item, added) for item in send.items]


def follow_up_event(of_app: Sequence[Hook], endpoints: Sequence[str], topic: str, item: NewItem) -> NewItem:
    send = Send(task="", queue="", topic=topic, items=[item], follow_up=True, endpoints=endpoints)
    with around_send(of_app, send) as [whole]:
        return whole


def has_hooks(of_app: Sequence[Hook]) -> bool:
    return bool(_of_process or of_app)


def around_job(of_app: Sequence[Hook], job: Job) -> AbstractContextManager[None]:
    return _nested(hook.around_job(job) for hook in [*_of_process, *of_app])


def _with_headers(item: NewItem, added: Mapping[str, str]) -> NewItem:
    """The item with those of the hooks' headers that fit. A long trace context must not make a send fail."""
    headers = item.headers
    for name, value in added.items():
        if has_room(item, more := {name: value, **headers}):
            headers = more
        else:
            log.warning("the header %r of a hook is left out: the item has no room for it", name)
    return item if headers is item.headers else dataclasses.replace(item, headers=headers)


@contextlib.contextmanager
def _nested(managers: Iterable[AbstractContextManager[object]]) -> Iterator[None]:
    with contextlib.ExitStack() as stack:
        for manager in managers:
            stack.enter_context(_never_suppressing(manager))
        yield


@contextlib.contextmanager
def _never_suppressing(manager: AbstractContextManager[object]) -> Iterator[None]:
    raised: BaseException | None = None
    with manager:
        try:
            yield
        except BaseException as error:
            raised = error
            raise
    if raised is not None:
        cure = "catch it inside the task, or raise ftqueue.Reject from the hook to end the job"
        log.warning("a hook cannot suppress the %s, so it is raised again: %s", type(raised).__name__, cure)
        raise raised
