"""The plain client, for threads and for asyncio."""

import copy
import dataclasses
import functools
from collections.abc import Callable, Coroutine
from typing import Any, Concatenate, ParamSpec, Self, TypeVar, Unpack

from ._plain import convert, find, flows, integers, items, merge, queues, topics
from ._plain.session import Session, Shared
from ._plain.settings import ClientOptions, Endpoints, Settings
from ._plain.status import get_job
from ._plain.steps import Steps, run, run_async
from .values import Seconds

P = ParamSpec("P")
T = TypeVar("T")


class BaseClient:
    """What `Client` and `AsyncClient` have in common."""

    def __init__(self, endpoints: Endpoints = None, **options: Unpack[ClientOptions]) -> None:
        """Connects at the first call.

        Args:
            endpoints: `HOST:PORT` of all replicas, as a list or separated by commas. Calls go to the first until it
                fails. By default those in FTQUEUE_ENDPOINTS, or else those of `ftqueue cluster`.

        Raises:
            ValueError: An endpoint or an option is malformed.
        """
        settings = Settings.of(endpoints, options)
        self._session = Session(Shared(settings), settings.timeout)

    @property
    def _endpoints(self) -> tuple[str, ...]:
        return tuple(self._session.shared.settings.endpoints)

    @property
    def _wait_for_room(self) -> float:
        """Seconds for which `Task.send_many` waits until workers make room for its next job."""
        return self._session.timeout

    def with_timeout(self, timeout: Seconds) -> Self:
        """A view of this client with another timeout. Both share their connection."""
        if not convert.seconds(timeout) > 0:
            raise ValueError("timeout must be positive")
        view = copy.copy(self)
        view._session = dataclasses.replace(self._session, timeout=convert.seconds(timeout), is_strict=True)
        return view

    def close(self) -> None:
        """Closes the connection. Calls in progress and later calls fail with the reason `CLOSED`."""
        self._session.shared.connections().replicas.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __repr__(self) -> str:
        return f"{type(self).__name__}({','.join(self._endpoints)!r})"


def _blocking(call: Callable[Concatenate[Session, P], Steps[T]]) -> Callable[Concatenate[BaseClient, P], T]:
    @functools.wraps(call)
    def method(self: BaseClient, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return run(call(self._session, *args, **kwargs))

    return method


def _awaited(
    call: Callable[Concatenate[Session, P], Steps[T]],
) -> Callable[Concatenate[BaseClient, P], Coroutine[Any, Any, T]]:
    @functools.wraps(call)
    async def method(self: BaseClient, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return await run_async(call(self._session, *args, **kwargs))

    return method


def _with_session(
    call: Callable[Concatenate[Session, P], Coroutine[Any, Any, T]],
) -> Callable[Concatenate[BaseClient, P], Coroutine[Any, Any, T]]:
    @functools.wraps(call)
    async def method(self: BaseClient, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return await call(self._session, *args, **kwargs)

    return method


class Client(BaseClient):
    """Calls a cluster, and goes to another replica when one fails. A request that it repeats counts once.

    Threads can share it, and it works after `fork`. Every call can raise `ftqueue.Error`.
    """

    send = _blocking(items.send)
    push = _blocking(items.push)
    commit = _blocking(items.commit)
    receive = _blocking(items.receive)
    ack = _blocking(items.ack)
    renew = _blocking(items.renew)
    check_leases = _blocking(items.check_leases)
    release = _blocking(items.release)
    add_tracebacks = _blocking(items.add_tracebacks)

    set_queue = _blocking(queues.set_queue)
    get_queue = _blocking(queues.get_queue)
    get_annotations = _blocking(queues.get_annotations)
    delete_queue = _blocking(queues.delete_queue)
    list_queues = _blocking(queues.list_queues)
    list_items = _blocking(queues.list_items)
    get_item = _blocking(queues.get_item)
    get_job = _blocking(get_job)
    remove_items = _blocking(find.remove_items)
    retry_items = _blocking(find.retry_items)
    move_items = _blocking(queues.move_items)
    set_schedule = _blocking(queues.set_schedule)
    delete_schedule = _blocking(queues.delete_schedule)
    list_schedules = _blocking(queues.list_schedules)
    status = _blocking(queues.status)

    publish = _blocking(topics.publish)
    subscribe = _blocking(topics.subscribe)
    unsubscribe = _blocking(topics.unsubscribe)
    list_subscriptions = _blocking(topics.list_subscriptions)

    find_items = _blocking(find.find_items)
    change_items = _blocking(find.change_items)
    move_items_by_id = _blocking(find.move_items_by_id)
    get_key = _blocking(find.get_key)
    free_key = _blocking(find.free_key)
    free_all_keys = _blocking(find.free_all_keys)

    save = _blocking(flows.save)
    read_archive = _blocking(flows.read_archive)
    list_results = _blocking(flows.list_results)
    find_children = _blocking(flows.find_children)
    send_signal = _blocking(flows.send_signal)
    cancel_flow = _blocking(flows.cancel_flow)
    retry_flow = _blocking(flows.retry_flow)

    qcreate = _blocking(integers.qcreate)
    qdestroy = _blocking(integers.qdestroy)
    qid = _blocking(integers.qid)
    qpush = _blocking(integers.qpush)
    qpop = _blocking(integers.qpop)
    qtop = _blocking(integers.qtop)
    qsize = _blocking(integers.qsize)


class AsyncClient(BaseClient):
    """`Client` for asyncio. It is not tied to an event loop. A call that is cancelled may still be executed."""

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()

    send = _with_session(merge.send)
    push = _with_session(merge.push)
    commit = _awaited(items.commit)
    receive = _awaited(items.receive)
    ack = _awaited(items.ack)
    renew = _awaited(items.renew)
    check_leases = _awaited(items.check_leases)
    release = _awaited(items.release)
    add_tracebacks = _awaited(items.add_tracebacks)

    set_queue = _awaited(queues.set_queue)
    get_queue = _awaited(queues.get_queue)
    get_annotations = _awaited(queues.get_annotations)
    delete_queue = _awaited(queues.delete_queue)
    list_queues = _awaited(queues.list_queues)
    list_items = _awaited(queues.list_items)
    get_item = _awaited(queues.get_item)
    get_job = _awaited(get_job)
    remove_items = _awaited(find.remove_items)
    retry_items = _awaited(find.retry_items)
    move_items = _awaited(queues.move_items)
    set_schedule = _awaited(queues.set_schedule)
    delete_schedule = _awaited(queues.delete_schedule)
    list_schedules = _awaited(queues.list_schedules)
    status = _awaited(queues.status)

    publish = _awaited(topics.publish)
    subscribe = _awaited(topics.subscribe)
    unsubscribe = _awaited(topics.unsubscribe)
    list_subscriptions = _awaited(topics.list_subscriptions)

    find_items = _awaited(find.find_items)
    change_items = _awaited(find.change_items)
    move_items_by_id = _awaited(find.move_items_by_id)
    get_key = _awaited(find.get_key)
    free_key = _awaited(find.free_key)
    free_all_keys = _awaited(find.free_all_keys)

    save = _awaited(flows.save)
    read_archive = _awaited(flows.read_archive)
    list_results = _awaited(flows.list_results)
    find_children = _awaited(flows.find_children)
    send_signal = _awaited(flows.send_signal)
    cancel_flow = _awaited(flows.cancel_flow)
    retry_flow = _awaited(flows.retry_flow)

    qcreate = _awaited(integers.qcreate)
    qdestroy = _awaited(integers.qdestroy)
    qid = _awaited(integers.qid)
    qpush = _awaited(integers.qpush)
    qpop = _awaited(integers.qpop)
    qtop = _awaited(integers.qtop)
    qsize = _awaited(integers.qsize)
