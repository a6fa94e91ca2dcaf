"""Code that runs around each send and each job, such as tracing and error reports."""

import contextlib
import dataclasses
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager
from typing import TypeVar

from .._logger import log
from .._plain.steps import Steps
from ..errors import InvalidRequest
from ..values import NewItem
from .job import Job
from .limits import fits, has_room
from .options import Mistake

T = TypeVar("T")
# The headers of W3C, Zipkin, Jaeger, OpenTracing, X-Ray, Google, Datadog and Sentry.
_OF_TRACE = re.compile(r"trace|baggage|^b3$|^x-b3-|^uberctx-|^x-datadog-", re.IGNORECASE)


@dataclasses.dataclass(kw_only=True)
class Send:
    """One call of `send`, `send_many`, `Job.then` or `publish`, as a hook sees it.

    Attributes:
        task: The task's name; empty for an event.
        queue: The queue that gets the items; empty for an event.
        topic: The topic of an event; otherwise empty.
        items: The items, without what hooks add. Do not change them.
        follow_up: True for `Job.then`, `Job.publish`, siblings and children. They are stored after the hook has ended.
        headers: A hook adds headers for all items here, before it yields. An item's own headers win. The send
            raises `ValueError` if an item has no room for them. The repeat of a `request_id` needs the same headers.
            Those of traces are left out in both cases, such as all with `trace` or `baggage` in their names.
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
    _request_id: str | None = dataclasses.field(default=None, repr=False)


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
def around_send(of_app: Sequence[Hook], send: Send) -> Iterator[list[NewItem]]:
    """Gives the items with the hooks' headers."""
    with _nested(hook.around_send(send) for hook in [*_of_process, *of_app]):
        needed = {name: value for name, value in send.headers.items() if not _OF_TRACE.search(name)}
        # The cluster refuses a repeat that differs from the first request, as one with another trace id would.
        traces = {} if send._request_id else {name: it for name, it in send.headers.items() if name not in needed}
        yield [_with_headers(item, needed, traces) for item in send.items]


def store_once(send: Send, whole: list[NewItem], store: Callable[[list[NewItem]], Steps[T]]) -> Steps[T]:
    """Stores `whole`, which `around_send` has given. The first try of a `request_id` can have lacked those headers."""
    try:
        return (yield from store(whole))
    except InvalidRequest as error:
        if error.reason != "REQUEST_REUSED" or whole == send.items:
            raise
    try:
        return (yield from store(list(send.items)))
    except InvalidRequest as error:
        if error.reason == "REQUEST_REUSED":
            error.message += f". A repeat needs the same job, and the same headers from hooks: {sorted(send.headers)}"
        raise


def follow_up_event(of_app: Sequence[Hook], endpoints: Sequence[str], topic: str, item: NewItem) -> NewItem:
    send = Send(task="", queue="", topic=topic, items=[item], follow_up=True, endpoints=endpoints)
    with around_send(of_app, send) as [whole]:
        return whole


def has_hooks(of_app: Sequence[Hook]) -> bool:
    return bool(_of_process or of_app)


def around_job(of_app: Sequence[Hook], job: Job) -> AbstractContextManager[None]:
    return _nested(hook.around_job(job) for hook in [*_of_process, *of_app])


def _with_headers(item: NewItem, needed: Mapping[str, str], traces: Mapping[str, str]) -> NewItem:
    """A job can depend on a header, but a long trace context must not make a send fail."""
    headers = {**needed, **item.headers} if needed else item.headers
    if len(headers) > len(item.headers) and not fits(item, headers):
        cure = "a job can have 16 headers, with 1 MiB and 4 KiB for those and its arguments"
        raise Mistake(f"the job has no room for the headers {sorted(needed)} of hooks: {cure}")
    for name, value in traces.items():
        if has_room(item, more := {name: value, **headers}):
            headers = more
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
