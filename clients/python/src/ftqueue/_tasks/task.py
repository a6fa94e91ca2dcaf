"""A function that workers run, and how its arguments become an item."""

import contextlib
import copy
import inspect
import re
import string
from collections.abc import Callable, Coroutine, Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import (
    TYPE_CHECKING,
    Any,
    Concatenate,
    Generic,
    Literal,
    ParamSpec,
    Protocol,
    Self,
    TypeVar,
    Unpack,
    overload,
)

from .._flows import batch, signals
from .._flows.inputs import Child
from .._flows.protocols import NewChild
from .._flows.signals import TypedSignal
from .._flows.values import BATCH, Joined
from .._json.hints import signature_of
from .._logger import log
from .._plain import convert, flows, pb, queues
from .._plain.items import push
from .._plain.status import JobStatus, look_up, status_of
from .._plain.steps import Steps, run, run_async
from ..client import AsyncClient, Client
from ..errors import Error, Full, NotFound
from ..values import Failure, ItemOptions, NewItem, Seconds
from . import limits, parts, templates, transaction
from .arguments import HEADER, Codec, ReturnCodec, note_defaults, passed_on
from .declared import Declared
from .hooks import Hook, Send, around_send, has_hooks, store_once
from .job import Job
from .options import Mistake, WrongType, check_due, check_for_events, check_names, check_plain, check_types, kept_keys
from .signature import Binder, check_ran, signature_without_job

P = ParamSpec("P")
Q = ParamSpec("Q")
R = TypeVar("R")
R_co = TypeVar("R_co", covariant=True)
F_co = TypeVar("F_co", covariant=True)


class TaskOptions(ItemOptions, total=False):
    """The options of `App.task`. Those of `NewItem` are defaults for each send.

    Here `key` and `group` are templates of `str.format` for the arguments, such as `"invoice-{number}"`. One of
    more than 100 bytes is shortened with a hash. `key_scope` is the task's name, unless tasks that share keys name one.

    A send raises `TypeError` for a value whose text does not identify it: a set, a dict, a time outside UTC, or an
    object whose `repr` hides a field or shows an address. So it does for None, if that is the whole key and not the
    default. `{name!s}` or a format, as in `{at:%F}`, accepts the text as it is.

    A task with `topics` cannot have `key`, `group`, `replace`, `keep_keys`, `key_window` or `on_failure`, because its
    events would go without them.
    """

    name: str
    """How items name the task; by default the function's name."""
    queue: str
    """By default the app's."""
    time_limit: Seconds | None
    """A job is stopped after this time, and the attempt has failed. By default there is no limit."""
    max_attempts: int | None
    """The item is dead after this many attempts. A limit that was set for the queue holds too."""
    retry_delay: Seconds | None
    """As the queue's setting, but for this task: the delay after the first failed attempt, 1 s to 12 h."""
    max_retry_delay: Seconds | None
    """Likewise where the doubling stops."""
    external: bool
    """Another program runs it. The function only gives its types, and no worker of this app calls it."""
    cron: str | None
    """The cluster sends the task at these times, without arguments. See `Task.schedule`."""
    time_zone: str
    topics: str | Sequence[str]
    """The task handles the events of these topics. Each is a name, or a prefix followed by `*`."""
    lossy: bool
    """Its queue loses events that do not fit into it. Otherwise their publisher is refused."""
    batch_queues: str | Sequence[str]
    """Queues in which its batches can start any job, with the worker's permissions. See `Task.after`."""
    on_failure: Callable[[Job, Failure, dict[str, Any]], object] | None
    """Runs as a job of its own after each death of a job of this task. It gets that job's arguments by name."""
    undoes: bool | None
    """Whether `on_failure` undoes the job's steps and children. After it, a retry starts again with True, and resumes with
    False. Without this option, such a job stays dead until a retry chooses."""
    keep_keys: Seconds | None
    """As the queue's setting, but for this task. It holds only in a queue that has neither that nor `key_window`."""
    key_window: Seconds | None
    """Likewise. Give only one of the two."""


class _HasFunction(Protocol[F_co]):
    """Lets type checkers take the parameter `results` out of a task's."""

    @property
    def function(self) -> F_co: ...


class Owner(Protocol):
    """What a task needs of its `App`. It looks the clients up at each send, because tests can redirect them."""

    default_queue: str
    tasks: "dict[str, Task[Any]]"
    _declared: Declared
    _hooks: list[Hook]

    @property
    def client(self) -> Client: ...

    @property
    def async_client(self) -> AsyncClient: ...


class Task(Generic[P]):
    """A function that workers run. `App.task` makes one.

    Attributes:
        function: The function itself.
        topics: The patterns of the topics that it handles.
        external: Whether another program runs it.
        keep_result: For how many seconds its results are kept; 0 if they are not.
    """

    def __init__(self, app: Owner, function: Callable[Concatenate[Job, P], object], options: TaskOptions) -> None:
        check_names(options, TaskOptions)
        check_types({key: it for key, it in options.items() if key not in _ITEM_OPTIONS or key in ("key", "group")})
        self.function = function
        self.name = options.get("name") or function.__name__
        self.queue = options.get("queue") or app.default_queue
        limit = options.get("time_limit")
        self.time_limit = None if limit is None else convert.seconds(limit)
        if self.time_limit is not None and not self.time_limit > 0:
            raise ValueError("time_limit must be positive, or None")
        self.max_attempts = options.get("max_attempts") or 0
        if self.max_attempts < 0:
            raise ValueError("max_attempts must be positive, or None")
        topics = options.get("topics", ())
        self.topics = [topics] if isinstance(topics, str) else list(topics)
        if self.topics:
            check_for_events(options, self.name)
        self.external = options.get("external", False)
        self.keep_result = 0.0
        self.undoes = options.get("undoes")
        self._has_handler = options.get("on_failure") is not None
        self._kept_keys = kept_keys(options)
        if len(self._kept_keys) > 1:
            raise ValueError(f"the task {self.name} cannot have both keep_keys and key_window")
        self.__doc__ = function.__doc__
        self._app = app
        self._binder = Binder(signature_without_job(function, self.name))
        self._codec = Codec(function)
        # A publish on import can find an annotation unresolved, and the worker's codec must not keep that.
        self._checking_codec = Codec(function)
        self._return_codec = ReturnCodec(function)
        self._batch: batch.Batch | None = None
        queues = options.get("batch_queues", ())
        self._batch_queues = {queues} if isinstance(queues, str) else set(queues)
        self._options: dict[str, Any] = {key: value for key, value in options.items() if key in _ITEM_OPTIONS}
        self._templates: dict[str, str] = {key: self._options.pop(key) for key in ("key", "group") if key in options}
        self._check_templates()
        self._check_defaults()
        self._request_id: str | None = None
        # What the log has said. Copies share it.
        self._warnings: set[str] = set()
        # For a failure handler, the task that it is for.
        self._handles: Task[Any] | None = None

    def using(self, *, queue: str | None = None, request_id: str | None = None, **options: Unpack[ItemOptions]) -> Self:
        """The same task with other options, as in `remind.using(delay=60).send(user=7)`.

        `NewItem` explains the options, and `Client.push` explains `request_id`. Here `key` and `group` are plain text.
        The send raises `ValueError` if one is written as a template.
        """
        check_names(options, ItemOptions)
        other = copy.copy(self)
        replaced = ("delay", "due_time") if "delay" in options or "due_time" in options else ()
        other._options = {key: value for key, value in self._options.items() if key not in replaced} | options
        other.queue = queue or self.queue
        other._request_id = self._request_id if request_id is None else request_id
        return other

    def child(self, /, *args: P.args, **kwargs: P.kwargs) -> NewChild[Any]:
        """This task with these arguments, for `Job.spawn`, `Job.fold` and `after`. It sends nothing."""
        return NewChild(self, args, kwargs)

    @overload
    def after(
        self, task: "Task[Any]", arguments: Iterable[Mapping[str, Any]], *, allow_failures: bool = False
    ) -> "Task[...]": ...

    @overload
    def after(
        self: _HasFunction[Callable[Concatenate[Job, Joined[R], Q], object]],
        children: Iterable[NewChild[R]],
        /,
        *,
        allow_failures: Literal[False] = False,
    ) -> "Task[Q]": ...

    @overload
    def after(
        self: _HasFunction[Callable[Concatenate[Job, Joined[R | None], Q], object]],
        children: Iterable[NewChild[R]],
        /,
        *,
        allow_failures: bool,
    ) -> "Task[Q]": ...

    def after(self: Any, task: Any, arguments: Any = None, *, allow_failures: bool = False) -> Any:
        """This task as the end of a batch, as in `report.after([render.child(page=1)]).send(book="atlas")`.

        The send stores one job. That runs the children, and then this function, whose parameter `results` gets what
        `Job.join` returns. Type checkers expect it first. The send raises `ValueError` if all arguments together have
        over 1 MiB. Instead of children, give a task and a mapping of keyword arguments for each.

        The worker starts only jobs in the batch's queue, its app's tasks in their queues, and jobs in `batch_queues`.

        Raises:
            TypeError: This function has no parameter `results`, or the arguments do not fit `task`.
        """
        parameters = self._signature.parameters
        if not self._batch and batch.RESULTS not in parameters:
            raise TypeError(f"the task {self.name} needs a parameter {batch.RESULTS!r} to end a batch")
        before = self._batch or batch.Batch([], allow_failures=False)
        children = list(map(Child.of, task if arguments is None else (NewChild(task, (), it) for it in arguments)))
        other = copy.copy(self)
        other._binder = Binder(inspect.Signature([it for name, it in parameters.items() if name != batch.RESULTS]))
        other._batch = batch.Batch(before.children + children, before.allow_failures or allow_failures)
        return other

    def status(self, id: int | None = None, *, key: str | None = None) -> JobStatus:
        """The state and the progress of the job with this id, or of the newest with this key.

        It does not wait, and needs the permission `read`.
        """
        return run(self._status(id, key))

    async def status_async(self, id: int | None = None, *, key: str | None = None) -> JobStatus:
        """`status` for asyncio."""
        return await run_async(self._status(id, key))

    @overload
    def signal(
        self, job: int | str | None, name: TypedSignal[R], value: R, *, request_id: str | None = None
    ) -> bool: ...

    @overload
    def signal(
        self, job: int | str | None, name: str, value: object = None, *, request_id: str | None = None
    ) -> bool: ...

    def signal(self, job: int | str | None, name: Any, value: object = None, *, request_id: str | None = None) -> bool:
        """Sends a value of up to 16 KiB to `Job.wait_for`. Returns whether that has ended a wait.

        `Client.send_signal` explains `request_id` and the errors. It needs the permission `signal`.
        Inside a transaction of Django, it returns False, and sends after the commit.

        Args:
            job: Its id, or its key. A job that has failed keeps the signal for its retry.
            name: With a `TypedSignal`, a value that does not fit its type raises `TypeError`.
        """
        return run(self._signal(job, name, value, request_id))

    @overload
    async def signal_async(
        self, job: int | str | None, name: TypedSignal[R], value: R, *, request_id: str | None = None
    ) -> bool: ...

    @overload
    async def signal_async(
        self, job: int | str | None, name: str, value: object = None, *, request_id: str | None = None
    ) -> bool: ...

    async def signal_async(
        self, job: int | str | None, name: Any, value: object = None, *, request_id: str | None = None
    ) -> bool:
        """`signal` for asyncio."""
        return await run_async(self._signal(job, name, value, request_id))

    def cancel(self, id: int | None = None, *, key: str | None = None, with_children: bool = True) -> int:
        """Cancels the job with this id, or all with this key, and their descendants. Returns how many jobs that were.

        That is 0 if this task has no such job. A job that has failed becomes cancelled too, also as a dead letter.

        Args:
            with_children: False is refused, because children always end with their parent.
        """
        return run(self._cancel(id, key, with_children))

    async def cancel_async(self, id: int | None = None, *, key: str | None = None, with_children: bool = True) -> int:
        """`cancel` for asyncio."""
        return await run_async(self._cancel(id, key, with_children))

    def retry(
        self, id: int | None = None, *, key: str | None = None, from_start: bool = False, resume: bool = False
    ) -> int:
        """`Client.retry_flow` for a job of this task.

        Raises:
            ftqueue.Error: A job stays dead, and the message says why. The reason is `KEY_USED` if another job has used
                its key since, and otherwise `LEFT_DEAD`.
        """
        return run(self._retry(id, key, from_start, resume))

    async def retry_async(
        self, id: int | None = None, *, key: str | None = None, from_start: bool = False, resume: bool = False
    ) -> int:
        """`retry` for asyncio."""
        return await run_async(self._retry(id, key, from_start, resume))

    def send(self, /, *args: P.args, **kwargs: P.kwargs) -> int | None:
        """Stores an item for a worker. Returns its id, or None if it was skipped because of its key.

        Inside a transaction of Django, it returns None, and sends after the commit. So do the other sends.

        Raises:
            TypeError: The arguments do not fit the function, or are neither JSON nor what its annotations say.
            ValueError: An option would lose the job, such as a delay beyond its `max_age` or its queue's.
            ftqueue.Error: The call failed.
        """
        return self._send([self.item(*args, **kwargs)])[0]

    async def send_async(self, /, *args: P.args, **kwargs: P.kwargs) -> int | None:
        """`send` for asyncio."""
        return (await self._send_async([self.item(*args, **kwargs)]))[0]

    def send_many(self, arguments: Iterable[Mapping[str, Any]]) -> list[int | None]:
        """Sends an item for each mapping of keyword arguments, 100 in a request. Far quicker than a loop of `send`.

        A request is stored whole or not at all. One that even the empty queue could not take goes
        in smaller parts, each of which waits for room up to the client's timeout. After an error, its `ids` has
        those of the jobs that were sent.
        """
        return self._send([self._item((), each) for each in arguments])

    async def send_many_async(self, arguments: Iterable[Mapping[str, Any]]) -> list[int | None]:
        """`send_many` for asyncio."""
        return await self._send_async([self._item((), each) for each in arguments])

    def item(self, /, *args: P.args, **kwargs: P.kwargs) -> NewItem:
        """The item that `send` would push, without the headers of hooks."""
        return self._item(args, kwargs)

    def schedule(
        self, cron: str, *, time_zone: str = "", name: str | None = None, arguments: Mapping[str, Any] | None = None
    ) -> None:
        """Declares that the cluster sends this task at fixed times. `App.declare` stores the schedule.

        Args:
            cron: Minute, hour, day of month, month and day of week, such as `30 2 * * MON-FRI`; or an interval, such as
                `@every 10s`.
            time_zone: A name of the IANA database, such as `Europe/Berlin`; UTC by default.
            name: The schedule's name in the queue; by default the task's.

        Raises:
            ValueError: The name is taken, or the app has no name.
        """
        self._app._declared.add_schedule(
            self.queue, name or self.name, cron, time_zone, self._item((), arguments or {})
        )

    if not TYPE_CHECKING:

        @property
        def result(self) -> object:
            raise AttributeError(f"to read results, give the task {self.name} keep_result, also where it is only sent")

        result_async = result

    @property
    def _signature(self) -> inspect.Signature:
        return self._binder.signature

    @property
    def _scope(self) -> str:
        """That of the keys of its sends."""
        return str(self._options.get("key_scope") or limits.shortened(self.name))

    def _which(self, id: int | None, key: str | None) -> dict[str, Any]:
        return flows.which(id, self._stored(key), self._scope, self.name) | {"topics": self.topics}

    def _wanted(self, id: int | None, key: str | None) -> pb.GetJobRequest:
        return pb.GetJobRequest(
            queue=self.queue, id=id, key=self._stored(key), key_scope=self._scope, task=self.name, topics=self.topics
        )

    def _warn(self, message: str, *values: object) -> None:
        if message not in self._warnings:
            self._warnings.add(message)
            log.warning(message, *values)

    def _stored(self, key: str | None) -> str | None:
        return key and limits.shortened(key)

    def _status(self, id: int | None, key: str | None) -> Steps[JobStatus]:
        flows.which(id or None, key)
        return status_of((yield from look_up(self._app.client._session, self._wanted(id, key))))

    def _retry(self, id: int | None, key: str | None, from_start: bool, resume: bool) -> Steps[int]:
        session = self._app.client._session
        retried, left = yield from flows.retry(session, self.queue, self._which(id, key), from_start, resume)
        if left:
            for_key = any(it.reason in (it.REASON_KEY_USED, it.REASON_OUTDATED) for it in left)
            raise Error(
                "; ".join(queues.why_dead(self.queue, left)),
                code="FAILED_PRECONDITION",
                reason="KEY_USED" if for_key else "LEFT_DEAD",
                outcome="unknown" if retried else "executed",
            )
        return retried

    def _signal(self, job: int | str | None, signal: Any, value: object, request_id: str | None) -> Steps[bool]:
        which = self._which(None, job) if isinstance(job, str) else self._which(job, None)
        name, body = signals.encoded(signal, value)
        deliver = partial(flows.signal, self._app.client._session, self.queue, which, name, body, request_id)
        if not transaction.is_open():
            return (yield from deliver())
        transaction.check_signal(name, body, request_id)
        transaction.at_commit(lambda: run(deliver()))
        return False

    def _cancel(self, id: int | None, key: str | None, with_children: bool) -> Steps[int]:
        if not with_children:
            raise ValueError("children end with their parent: send work that must outlast a job by job.send")
        try:
            return (yield from flows.cancel(self._app.client._session, self.queue, self._which(id, key)))
        except NotFound:
            return 0

    def _send(self, items: list[NewItem]) -> list[int | None]:
        return self._push_at_commit(items) if transaction.is_open() else self._push(items)

    async def _send_async(self, items: list[NewItem]) -> list[int | None]:
        return self._push_at_commit(items) if transaction.is_open() else await self._push_async(items)

    def _push_at_commit(self, items: list[NewItem]) -> list[int | None]:
        transaction.check_jobs(self.name, self.queue, items, self._request_id)
        transaction.at_commit(lambda: self._push(items))
        return [None] * len(items)

    def _push(self, items: list[NewItem]) -> list[int | None]:
        if not has_hooks(self._app._hooks):
            return self._store(items)
        with self._sending(items) as (send, whole):
            send.ids = ids = run(self._store_once(send, whole)) if self._request_id else self._store(whole)
        return ids

    async def _push_async(self, items: list[NewItem]) -> list[int | None]:
        if not has_hooks(self._app._hooks):
            return await self._store_async(items)
        with self._sending(items) as (send, whole):
            storing = run_async(self._store_once(send, whole)) if self._request_id else self._store_async(whole)
            send.ids = ids = await storing
        return ids

    def _store_once(self, send: Send, whole: list[NewItem]) -> Steps[list[int | None]]:
        store = partial(push, self._app.client._session, self.queue, request_id=self._request_id)
        return self._checked(whole, (yield from store_once(send, whole, store)))

    def _store(self, items: list[NewItem]) -> list[int | None]:
        try:
            return self._checked(items, self._app.client.push(self.queue, items, request_id=self._request_id))
        except Full as error:
            if not (rest := self._in_parts(items, error)):
                raise
        return run(rest)

    async def _store_async(self, items: list[NewItem]) -> list[int | None]:
        try:
            ids = await self._app.async_client.push(self.queue, items, request_id=self._request_id)
            return self._checked(items, ids)
        except Full as error:
            if not (rest := self._in_parts(items, error)):
                raise
        return await run_async(rest)

    def _checked(self, items: list[NewItem], ids: list[int | None]) -> list[int | None]:
        if ids == [None] and items[0].replace:
            message = "a job of %s with replace was skipped, because one without it has the key %r: give both replace"
            self._warn(message, self.name, items[0].key)
        return ids

    def _in_parts(self, items: list[NewItem], error: Full) -> Steps[list[int | None]] | None:
        """The rest of the send, if it must go on in parts. The repeat of a request_id could not have the same ones."""
        if not parts.never_fits(error, items[len(error.ids) :]):
            return None
        if self._request_id is None:
            client = self._app.client
            return parts.push(client._session, self.queue, items, error.ids, client._wait_for_room)
        error.message += ". The queue can never take a whole request: send fewer jobs at a time"
        return None

    def _follow_up(self, item: NewItem) -> NewItem:
        with self._sending([item], follow_up=True) as (_, items):
            return items[0]

    @contextlib.contextmanager
    def _sending(self, items: list[NewItem], *, follow_up: bool = False) -> Iterator[tuple[Send, list[NewItem]]]:
        endpoints = self._app.client._endpoints
        send = Send(task=self.name, queue=self.queue, items=items, follow_up=follow_up, endpoints=endpoints)
        send._request_id = None if follow_up else self._request_id
        with around_send(self._app._hooks, send) as whole:
            yield send, whole

    def _returned(self, job: Job, value: object) -> None:
        """Gets what the function has returned. Only a `ResultTask` keeps it."""
        check_ran(value, self.name)

    def _read_event(self, codec: Codec, plain: dict[str, Any], headers: Mapping[str, str]) -> dict[str, Any]:
        """An event can get a new field without a change to its handlers, which can be another team's."""
        return codec.decode_known(self._taken(plain), headers)

    def _taken(self, arguments: dict[str, Any]) -> dict[str, Any]:
        """The arguments that the function takes."""
        if not self._takes_any():
            return {name: value for name, value in arguments.items() if name in self._signature.parameters}
        job = next(iter(signature_of(self.function).parameters.values()))
        return {name: value for name, value in arguments.items() if name != job.name or job.kind is job.POSITIONAL_ONLY}

    def _without_empty_unknown(self, arguments: dict[str, Any]) -> dict[str, Any]:
        """A newer sender, or one in another language, writes a new field even if it does not use it."""
        if all(value or name in self._signature.parameters for name, value in arguments.items()):
            return arguments
        # A decorator can take further ones.
        _, *outer = signature_of(self.function, follow_wrapped=False).parameters
        taken = self._taken(arguments)
        return {name: value for name, value in arguments.items() if value or name in taken or name in outer}

    def _takes_any(self) -> bool:
        return any(parameter.kind is parameter.VAR_KEYWORD for parameter in self._signature.parameters.values())

    def _named(self, args: tuple[Any, ...], kwargs: Mapping[str, Any]) -> dict[str, Any]:
        return dict(zip(self._signature.parameters, args, strict=False)) | dict(kwargs)

    def _item(
        self, args: tuple[Any, ...], kwargs: Mapping[str, Any], *, checked: bool = True, follow_up: bool = False
    ) -> NewItem:
        """Without `checked`, it refuses only what cannot be stored. See `_flows.unchecked`."""
        try:
            arguments = self._binder.by_name(args, kwargs)
            try:
                body, typed = self._codec.encode(arguments, checked=checked)
            except TypeError as error:
                if not follow_up:
                    raise
                # Its sender has done its work, and a refusal would throw that away.
                body, typed = self._codec.encode(arguments, checked=False)
                self._warn("a follow-up does not fit the task %s, and is sent as it is: %r", self.name, str(error))
        except (TypeError, ValueError) as error:
            raise WrongType(f"cannot send {self.name}: {error}") from None
        check_types(self._options)
        options = (self._filled_templates(arguments, checked) if self._templates else {}) | self._options
        if key := options.get("key"):
            options["key"], options["key_scope"] = limits.shortened(key), self._scope
            options |= self._kept_keys or kept_keys(self._app._declared.settings.get(self.queue, {}))
        if group := options.get("group"):
            options["group"] = limits.shortened(group)
        # The cluster refuses a repeat that differs from the first request, and a deploy can change a default.
        notes_defaults = self._request_id is None
        if self._batch:
            body, typed = batch.write(self._batch, body, notes_defaults=notes_defaults), typed | {BATCH: "1"}
        given = passed_on(options["headers"]) if "headers" in options else {}
        options["headers"] = {**given, **typed, HEADER: self.name}
        item = NewItem(body, on_failure=self._has_handler, **options)
        if checked and self._options:
            self._check_options(item, arguments)
        return note_defaults(item, arguments) if typed and notes_defaults else item

    def _filled_templates(self, arguments: dict[str, Any], checked: bool) -> dict[str, Any]:
        values = self._binder.defaults | arguments
        filled = {option: text.format_map(values) for option, text in self._templates.items()}
        for option, text in self._templates.items():
            for flaw in templates.flaws(text, values) if checked and option not in self._options else ():
                self._tell_flaw(option, *flaw)
        return filled

    def _tell_flaw(self, option: str, field: str, value: object, why: str) -> None:
        cure = f"Use an id, as in {{order.id}}, or using({option}=...). If this text is meant, write {{{field}!s}}"
        is_whole_key = option == "key" and self._templates[option] == f"{{{field}}}"
        can_be_meant = value is None and (not is_whole_key or self._binder.defaults.get(field, ...) is None)
        if not can_be_meant:
            raise WrongType(f"cannot send {self.name}: its {option} has {{{field}}}, which {why}. {cure}")
        self._warn(
            f"the {option} of the task %s has {{{field.replace('%', '%%')}}}, which %s. %s", self.name, why, cure
        )

    def _check_options(self, item: NewItem, arguments: Mapping[str, Any]) -> None:
        try:
            check_plain(self._options, self._binder.defaults.keys() | arguments.keys())
            check_due(item, self._app._declared.settings.get(self.queue, {}).get("max_age"))
        except Mistake as error:
            raise Mistake(f"cannot send {self.name}: {error}") from None

    def _check_defaults(self) -> None:
        # The key may be a template, or come with `using`.
        options: dict[str, Any] = {**self._options, "key": "any"}
        check_types(options)
        options["headers"] = {**options.get("headers", {}), HEADER: self.name}
        try:
            limits.check_name("queue", self.queue)
            limits.check_item(item := NewItem(b"", **options, **self._kept_keys))
            check_plain(options, ())
            check_due(item)
        except ValueError as error:
            raise ValueError(f"the task {self.name} cannot be sent with its own options: {error}") from None

    def _check_templates(self) -> None:
        parameters = self._signature.parameters
        if self._takes_any():
            return
        for option, template in self._templates.items():
            for _, field, _, _ in string.Formatter().parse(template):
                if field is not None and re.split(r"[.\[]", field)[0] not in parameters:
                    raise ValueError(f"the {option} of {self.name} has {{{field}}}, which is none of its arguments")

    def __repr__(self) -> str:
        return f"<task {self.name} of queue {self.queue!r}>"


class TypedTask(Task[P], Generic[P, R_co]):
    """What `App.task` makes: a task whose result type checkers know."""

    def child(self, /, *args: P.args, **kwargs: P.kwargs) -> NewChild[R_co]:
        return NewChild(self, args, kwargs)


class TaskDecorator(Protocol):
    """For type checkers: the result of an `async def` is what it returns when it is awaited."""

    @overload
    def __call__(self, function: Callable[Concatenate[Job, P], Coroutine[Any, Any, R]], /) -> TypedTask[P, R]: ...

    @overload
    def __call__(self, function: Callable[Concatenate[Job, P], R], /) -> TypedTask[P, R]: ...


_ITEM_OPTIONS = ItemOptions.__annotations__.keys()
