"""The plain client, for threads and for asyncio."""

import copy
import dataclasses
import functools
from collections.abc import Callable, Coroutine
from typing import TYPE_CHECKING, Any, Concatenate, Generic, ParamSpec, Self, TypeVar, Unpack, overload

from ._plain import convert, find, flows, integers, items, merge, queues, topics
from ._plain.session import Session, Shared
from ._plain.settings import ClientOptions, Endpoints, Settings
from ._plain.status import get_job
from ._plain.steps import Steps, run, run_async
from .values import Seconds

P = ParamSpec("P")
T = TypeVar("T")


class _Call(Generic[P, T]):
    """One call, as a method of both clients. `for_asyncio` replaces its steps in `AsyncClient`."""

    def __init__(
        self,
        call: Callable[Concatenate[Session, P], Steps[T]],
        for_asyncio: Callable[Concatenate[Session, P], Coroutine[Any, Any, T]] | None = None,
    ) -> None:
        @functools.wraps(call)
        def blocking(client: "BaseClient", /, *args: P.args, **kwargs: P.kwargs) -> T:
            return run(call(client._session, *args, **kwargs))

        @functools.wraps(for_asyncio or call)
        async def awaited(client: "BaseClient", /, *args: P.args, **kwargs: P.kwargs) -> T:
            if for_asyncio:
                return await for_asyncio(client._session, *args, **kwargs)
            return await run_async(call(client._session, *args, **kwargs))

        self.blocking, self.awaited = blocking, awaited

    if TYPE_CHECKING:

        @overload
        def __get__(self, client: "Client", _: object) -> Callable[P, T]: ...
        @overload
        def __get__(self, client: "AsyncClient", _: object) -> Callable[P, Coroutine[Any, Any, T]]: ...
        def __get__(self, client: object, _: object) -> Any: ...


class BaseClient:
    """What `Client` and `AsyncClient` have in common."""

    send = _Call(items.send, merge.send)
    push = _Call(items.push, merge.push)
    commit = _Call(items.commit)
    receive = _Call(items.receive)
    ack = _Call(items.ack)
    renew = _Call(items.renew)
    check_leases = _Call(items.check_leases)
    release = _Call(items.release)
    add_tracebacks = _Call(items.add_tracebacks)

    set_queue = _Call(queues.set_queue)
    get_queue = _Call(queues.get_queue)
    get_annotations = _Call(queues.get_annotations)
    delete_queue = _Call(queues.delete_queue)
    list_queues = _Call(queues.list_queues)
    list_items = _Call(queues.list_items)
    get_item = _Call(queues.get_item)
    get_job = _Call(get_job)
    remove_items = _Call(find.remove_items)
    retry_items = _Call(find.retry_items)
    move_items = _Call(find.move_items)
    set_schedule = _Call(queues.set_schedule)
    delete_schedule = _Call(queues.delete_schedule)
    list_schedules = _Call(queues.list_schedules)
    status = _Call(queues.status)

    publish = _Call(topics.publish)
    subscribe = _Call(topics.subscribe)
    unsubscribe = _Call(topics.unsubscribe)
    list_subscriptions = _Call(topics.list_subscriptions)

    find_items = _Call(find.find_items)
    change_items = _Call(find.change_items)
    move_items_by_id = _Call(find.move_items_by_id)
    get_key = _Call(find.get_key)
    free_key = _Call(find.free_key)
    free_all_keys = _Call(find.free_all_keys)

    save = _Call(flows.save)
    read_archive = _Call(flows.read_archive)
    list_results = _Call(flows.list_results)
    find_children = _Call(flows.find_children)
    send_signal = _Call(flows.send_signal)
    cancel_flow = _Call(flows.cancel_flow)
    retry_flow = _Call(flows.retry_flow)

    qcreate = _Call(integers.qcreate)
    qdestroy = _Call(integers.qdestroy)
    qid = _Call(integers.qid)
    qpush = _Call(integers.qpush)
    qpop = _Call(integers.qpop)
    qtop = _Call(integers.qtop)
    qsize = _Call(integers.qsize)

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


class Client(BaseClient):
    """Calls a cluster, and goes to another replica when one fails. A request that it repeats counts once.

    Threads can share it, and it works after `fork`. Every call can raise `ftqueue.Error`.
    """


class AsyncClient(BaseClient):
    """`Client` for asyncio. It is not tied to an event loop. A call that is cancelled may still be executed."""

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()


# Both get plain functions, so that `help` and `unittest.mock` see methods.
for _name, _call in vars(BaseClient).items():
    if isinstance(_call, _Call):
        setattr(Client, _name, _call.blocking)
        setattr(AsyncClient, _name, _call.awaited)
