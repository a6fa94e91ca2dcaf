"""An application: its tasks, queues and schedules."""

import asyncio
import contextlib
import signal
from collections.abc import Callable, Coroutine, Iterator, Mapping
from typing import Any, ClassVar, Concatenate, ParamSpec, TypeVar, Unpack, overload

from .. import _log_queue, _pipes
from .._flows.values import ON_FAILURE
from .._logger import log
from .._plain import pb, topics
from .._plain.settings import ClientOptions, Endpoints
from .._plain.steps import Steps, run, run_async
from ..client import AsyncClient, Client
from ..values import ItemOptions, NewItem, Published, QueueSettings, Seconds
from . import transaction
from .declared import Declared
from .declarer import declare
from .events import new_event
from .exits import run_past_exits
from .fit import checked_event
from .hooks import Hook, Send, around_send, store_once
from .job import Job
from .lifespan import Lifespan
from .offshoots import current_lease
from .options import check_external, retry_delays
from .result_task import ResultDecorator, ResultTask
from .signals import handle_signals
from .task import Task, TaskDecorator, TaskOptions, TypedTask
from .worker import Worker, WorkOptions

_LONGEST_HANDLED = 100 - len(ON_FAILURE)
P = ParamSpec("P")
R = TypeVar("R")
H = TypeVar("H", bound=Callable[[], object])


class App:
    """Declares tasks, sends them and works on them. It connects at the first call.

    Args:
        endpoints: As for `Client`, like the other options.
        queue: The queue of tasks that name none.
        name: Lets workers undo the schedules and settings that other releases with this name have declared. No other app
            of the cluster may have it. Schedules and subscriptions need a name. Without one, settings are never undone.

    Attributes:
        tasks: By name.
    """

    _redirected: ClassVar[tuple[Client, AsyncClient] | None] = None
    # In the child of a supervisor, it can take over a call of `work`. So a subclass can still wrap that, or `run`.
    _as_child: ClassVar[Callable[["App", WorkOptions], Coroutine[Any, Any, bool]] | None] = None

    def __init__(
        self,
        endpoints: Endpoints = None,
        *,
        queue: str = "default",
        name: str | None = None,
        **options: Unpack[ClientOptions],
    ):
        self.default_queue = queue
        self.tasks: dict[str, Task[Any]] = {}
        self._declared = Declared(name or "")
        self._hooks: list[Hook] = []
        self._lifespan = Lifespan()
        self._clients = _both(Client(endpoints, **options))

    @property
    def client(self) -> Client:
        """The plain client that the app uses."""
        return (App._redirected or self._clients)[0]

    @property
    def async_client(self) -> AsyncClient:
        """The same for asyncio."""
        return (App._redirected or self._clients)[1]

    @overload
    def task(
        self, function: Callable[Concatenate[Job, P], Coroutine[Any, Any, R]], /, **options: Unpack[TaskOptions]
    ) -> TypedTask[P, R]: ...

    @overload
    def task(
        self, function: Callable[Concatenate[Job, P], R], /, **options: Unpack[TaskOptions]
    ) -> TypedTask[P, R]: ...

    @overload
    def task(self, /, **options: Unpack[TaskOptions]) -> TaskDecorator: ...

    @overload
    def task(
        self,
        function: Callable[Concatenate[Job, P], Coroutine[Any, Any, R]],
        /,
        *,
        keep_result: Seconds,
        **options: Unpack[TaskOptions],
    ) -> ResultTask[P, R]: ...

    @overload
    def task(
        self, function: Callable[Concatenate[Job, P], R], /, *, keep_result: Seconds, **options: Unpack[TaskOptions]
    ) -> ResultTask[P, R]: ...

    @overload
    def task(self, /, *, keep_result: Seconds, **options: Unpack[TaskOptions]) -> ResultDecorator: ...

    @overload
    def task(self, name: str, /, **options: Unpack[TaskOptions]) -> TypedTask[..., Any]: ...

    @overload
    def task(self, name: str, /, *, keep_result: Seconds, **options: Unpack[TaskOptions]) -> ResultTask[..., Any]: ...

    def task(
        self,
        function: Callable[..., object] | str | None = None,
        /,
        *,
        keep_result: Seconds | None = None,
        **options: Unpack[TaskOptions],
    ) -> object:
        """A decorator that makes a function a task. The function gets the `Job`, and then the arguments of `send`.

        `async def` runs on the worker's event loop, and `def` on a thread. If it returns, the item is done. If it
        raises, the item gets another attempt.

        With a name in place of the function, it declares a task that another program runs. Its sends take any keyword
        arguments. To give such a task types, use the option `external`.

        Args:
            keep_result: Keep what it returns for this long, 1 s to 366 days. `ResultTask.result` waits for it.

        Raises:
            TypeError: The function's first parameter is not the job, or an option has a wrong type.
            ValueError: An option is out of its range, or cannot hold for the events of `topics`.
        """

        def add(function: Callable[..., object]) -> Task[Any]:
            task: Task[Any] = (
                TypedTask(self, function, options)
                if keep_result is None
                else ResultTask(self, function, options, keep_result)
            )
            if task.name in self.tasks:
                raise ValueError(f"the app has a task {task.name} already: give this one another name")
            if task.external:
                check_external(options, task.name)
                self._declared.external.add(task.name)
            if delays := retry_delays(options):
                self._declared.retry_delays[task.name] = delays
            on_failure = options.get("on_failure")
            handler = None if on_failure is None else self._handler(task, on_failure)
            if (cron := options.get("cron")) is not None:
                task.schedule(cron, time_zone=options.get("time_zone", ""))
            self._declared.add_subscriptions(task.queue, task.topics, options.get("lossy", False))
            self.tasks |= {each.name: each for each in (task, handler) if each}
            return task

        if isinstance(function, str):
            options |= {"name": function, "external": True}
            return add(lambda job, /, **arguments: None)
        return add(function) if function else add

    def publish(
        self,
        topic: str,
        arguments: Mapping[str, Any] | None = None,
        *,
        request_id: str | None = None,
        **options: Unpack[ItemOptions],
    ) -> Published:
        """Publishes an event. Each task that handles the topic gets those of the arguments that it takes.

        The options are those of `Task.using`. Inside a transaction of Django, it counts 0, and sends after the commit.

        Raises:
            TypeError: An argument is neither JSON nor of a class that a task's argument can have. Or, outside
                a job: a task of this app handles the topic, and cannot read the event.
            ValueError: The key or the group looks like a template, or the event would be removed before it is due.
            ftqueue.Error: The call failed, and no queue has the event unless the outcome is unknown.
        """
        send = self._event(topic, arguments, request_id, options)
        return self._publish_at_commit(send) if transaction.is_open() else self._publish_now(send)

    async def publish_async(
        self,
        topic: str,
        arguments: Mapping[str, Any] | None = None,
        *,
        request_id: str | None = None,
        **options: Unpack[ItemOptions],
    ) -> Published:
        """`publish` for asyncio."""
        send = self._event(topic, arguments, request_id, options)
        if transaction.is_open():
            return self._publish_at_commit(send)
        with around_send(self._hooks, send) as whole:
            return await run_async(self._publish(send, whole))

    def add_hook(self, hook: Hook) -> None:
        """Adds a hook around the sends and jobs of this app. Adding it again changes nothing."""
        if hook not in self._hooks:
            self._hooks.append(hook)

    def on_start(self, hook: H) -> H:
        """A decorator for a function without arguments, which each process of a worker calls before its first job.

        Start shared helpers here, such as a browser or a pool of connections. They belong to no job, so no stopped job
        waits for them. `async def` runs on the jobs' event loop, and `def` on a thread. Jobs share that thread only
        with a concurrency of 1. If it raises, the process does not start, and no stop hook runs.
        """
        self._lifespan.starts.append(hook)
        return hook

    def on_stop(self, hook: H) -> H:
        """The same after a process's last job. The hook that was added last runs first. An exception is only logged.

        Under the supervisor, all have 30 s together, or 5 s beside a job that does not stop. They do not run if the
        process crashes, or is killed while other jobs run.
        """
        self._lifespan.stops.append(hook)
        return hook

    def queue(self, name: str, *, work: bool | None = None, **settings: Unpack[QueueSettings]) -> None:
        """Declares settings of a queue. `declare` stores them.

        Args:
            work: Whether workers without the option `queues` run its jobs, as they do by default. But they
                leave a dead-letter queue alone unless a task names it, and one whose tasks are all external.
        """
        self._declared.add_queue(name, settings)
        if work is not None:
            self._declared.works[name] = work

    def declare(self, *, prune: bool = False) -> None:
        """Stores the declared settings, schedules, subscriptions, failure handlers and max attempts. Workers do that by themselves.

        Only this call turns off a failure handler, or a task's max attempts, that the code no longer has.
        It also warns for the last time of a task that seems renamed, or has moved.

        Args:
            prune: Also delete, in the app's queues, declared schedules that neither it nor another app's workers have.

        Raises:
            ftqueue.Error: A declaration is invalid, such as a cron, or the cluster refuses it.
        """
        self._declare(pb.DeclareRequest.MODE_PRUNE if prune else pb.DeclareRequest.MODE_STORE)

    async def work(self, *, stop: asyncio.Event | None = None, **options: Unpack[WorkOptions]) -> None:
        """Runs jobs until it is told to stop, and then waits for those that run.

        Args:
            stop: Tells it to stop. Without one, SIGTERM and Ctrl-C do, and a second signal stops the jobs too. So does
                cancelling this call.

        Raises:
            ftqueue.Error: The cluster refuses the worker. If the cluster is merely down, the worker keeps trying.
                With the reason `JOBS_HANG`, too many jobs do not stop, so the program must end.
        """
        _pipes.outlive_readers()
        _log_queue.start()
        if App._as_child and await App._as_child(self, options):
            return
        worker = self._worker(options)
        if not stop and callable(signal.getsignal(signal.SIGTERM)):
            cure = "inside a server, call app.work(stop=event), and set that event at its shutdown"
            log.warning("this program handles SIGTERM, and so does the worker, but only one of them gets it: %s", cure)
        async with self._lifespan.running(worker.threads_for_hooks()):
            with contextlib.nullcontext() if stop else handle_signals(worker):
                await worker.run(stop)
        _log_queue.flush()

    def run(self, **options: Unpack[WorkOptions]) -> None:
        """`work` for a program without an event loop."""
        run_past_exits(self.work(**options))

    def _handler(self, task: Task[Any], function: Callable[..., object]) -> Task[Any]:
        if len(task.name.encode()) > _LONGEST_HANDLED:
            raise ValueError(f"with on_failure, the name of the task {task.name} can have up to 89 bytes")
        handler: Task[Any] = Task(self, function, {"name": task.name + ON_FAILURE, "queue": task.queue})
        if len(handler._signature.parameters) < 2:
            raise TypeError(f"the on_failure of the task {task.name} must take (job, failure, arguments)")
        handler._handles, handler.time_limit = task, task.time_limit
        return handler

    def _event(
        self, topic: str, arguments: Mapping[str, Any] | None, request_id: str | None, options: ItemOptions
    ) -> Send:
        item = checked_event(self, topic, new_event(topic, arguments, options), in_job=current_lease() is not None)
        return Send(
            task="", queue="", topic=topic, items=[item], endpoints=self.client._endpoints, _request_id=request_id
        )

    def _publish_now(self, send: Send) -> Published:
        with around_send(self._hooks, send) as whole:
            return run(self._publish(send, whole))

    def _publish_at_commit(self, send: Send) -> Published:
        transaction.check_event(send.topic, send.items[0], send._request_id)
        transaction.at_commit(lambda: self._publish_now(send))
        return Published(stored=0, dropped=0)

    def _publish(self, send: Send, whole: list[NewItem]) -> Steps[Published]:
        session = self.client._session
        return store_once(
            send, whole, lambda items: topics.publish_item(session, send.topic, items[0], send._request_id)
        )

    def _differences(self) -> list[pb.Difference]:
        return list(self._declare(pb.DeclareRequest.MODE_CHECK).differences)

    def _declare(self, mode: pb.DeclareRequest.Mode) -> pb.DeclareResponse:
        return run(declare(self.client._session, self._declared.request(self.tasks, self._queues()), mode))

    def _worker(self, options: WorkOptions) -> Worker:
        return Worker((self.client, self.async_client), self.tasks, self._queues(), self._declared, options)

    def _queues(self) -> list[str]:
        """Those that a worker serves by default."""
        declared, of_tasks = self._declared, {task.queue for task in self.tasks.values()}
        own = {task.queue for task in self.tasks.values() if not task.external}
        spared = {*declared.only_for_dead_letters(of_tasks), *(of_tasks - own)}
        return [queue for queue in self._all_queues() if declared.works.get(queue, queue not in spared)]

    def _all_queues(self) -> list[str]:
        return list(dict.fromkeys([*(task.queue for task in self.tasks.values()), *self._declared.queue_names()]))


@contextlib.contextmanager
def redirect_apps(client: Client) -> Iterator[None]:
    """Makes all apps of this process use this client, whatever endpoints they were given."""
    before, App._redirected = App._redirected, _both(client)
    try:
        yield
    finally:
        App._redirected = before


def _both(client: Client) -> tuple[Client, AsyncClient]:
    """Adds an asynchronous view, with the same connection."""
    view = AsyncClient.__new__(AsyncClient)
    view._session = client._session
    return client, view
