"""The transport for kombu. It takes exchanges and bindings from kombu's virtual transport, and moves messages itself."""

import contextlib
import functools
import importlib.util
import itertools
import random
import re
import selectors
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from amqp.protocol import queue_declare_ok_t
from kombu.exceptions import OperationalError
from kombu.transport import virtual
from kombu.transport.base import to_rabbitmq_queue_arguments
from kombu.utils.uuid import uuid

from .._logger import log
from . import _celery, _envelope, _names
from ._agent import Agent, Line
from ._broker import Broker, Fate, Refused, Unreachable
from ._callers import variables_of
from ._declarations import Accepted, Declaration
from ._frames import is_readable
from ._leases import PAUSE, Cancelled, Lost, Overdue
from ._options import QUEUE_ORDERS, Options
from ._probe import check_listening
from ._routing import SentTask, route
from ._warnings import warn

# A program can use kombu alone.
if _HAS_CELERY := importlib.util.find_spec("celery") is not None:
    from . import _late_acks, _terminate

# By Options.key. All connections of a process share a client, so only one of them has to find out that a replica hangs.
_brokers: dict[object, Broker] = {}
# Seconds for which events gather between two calls of Receive. With gossip, each worker gets the heartbeats of all.
_EVENT_PAUSE = 0.2


class _Subscription(NamedTuple):
    tag: str
    queue: str
    no_ack: bool
    callback: Callable[[Any], object]


class Channel(virtual.Channel):
    """A delivery tag is a lease."""

    def __init__(self, connection: "Transport", **kwargs: Any) -> None:
        super().__init__(connection, **kwargs)
        self._options = connection.options
        self._key = self._options.key
        self._hub: Any = None
        self.line: Line | None = None
        self._prefetch = 0
        self._numbers = itertools.count()
        self._subscriptions: dict[int, _Subscription] = {}
        self._unannounced: list[int] = []
        # The subscriptions that wait until the cluster accepts their queues.
        self._refused: set[int] = set()
        self._has_kept = False
        self._declared: dict[str, Declaration] = connection.declared
        # Leases that are not settled yet: those from the agent, with whether they are no-ack, and those of basic_get.
        self._delivered: dict[int, bool] = {}
        self._fetched: set[int] = set()
        # Celery's requests for the former. They tell at the end which tasks have not begun.
        self._requests: dict[int, Any] = {}
        # The delivered leases that the log has called overdue.
        self._warned: set[int] = set()

    def basic_publish(self, message: dict[str, Any], exchange: str, routing_key: str, **_: Any) -> None:
        message["properties"]["delivery_info"].update(exchange=exchange, routing_key=routing_key)
        if self._is_internal(exchange):
            self._publish_internal(message, exchange, routing_key)
            return
        task = SentTask.of(message)
        queues = route(self, exchange, routing_key, task) if exchange else [routing_key]
        what = f"the task {task.name}" if task else f"the message to {', '.join(queues or [exchange])}"
        item = _envelope.pack(message, what)
        if queues is None:
            self._send("publish", _names.topic(self._options.prefix, exchange, "fanout", ""), item)
        elif not task and _names.is_for_results(routing_key) and (expires := _celery.result_expires()):
            self._call("push_result", self._name(routing_key), item, expires)
        else:
            self._push(queues, item)

    def _push(self, queues: list[str], item: object) -> None:
        for stored, queue in enumerate(queues):
            try:
                self._send("push", self._name(queue), item)
            except Unreachable as error:
                if not stored:
                    raise
                # kombu must not retry: it would send the message to all queues again.
                raise OperationalError(
                    f"the message is stored only in {', '.join(queues[:stored])}: {error}"
                ) from error

    def _send(self, method: str, name: str, item: object) -> None:
        """What follows a worker's task waits through an outage. After an error, Celery would drop it for good."""
        if not (task := _celery.continuing_task()):
            self._call(method, name, item)
            return
        request_id = uuid()
        for failures in itertools.count():
            try:
                self._call(method, name, item, request_id)
                return
            except Unreachable as error:
                if not failures:
                    log.warning("the task %s waits for the cluster, to send its retry or next step: %s", task, error)
                time.sleep(PAUSE)

    def _is_internal(self, exchange: str) -> bool:
        """Whether it is for remote control or events. These are topics in the cluster, as fanout exchanges are."""
        return _names.is_mailbox(exchange) or exchange in self.connection.event_exchanges

    def _publish_internal(self, message: dict[str, Any], exchange: str, routing_key: str) -> None:
        topic = _names.topic(self._options.prefix, exchange, self.typeof(exchange).type, routing_key)
        what = f"the message to {exchange}"
        if _names.is_mailbox(exchange) and not _names.is_for_replies(exchange) and not _celery.is_mingling():
            self._call("publish", topic, _envelope.pack(message, what))
            return
        # The rest must not hold up a worker or fail a task. And Celery would keep each event that raises an error.
        try:
            item = _envelope.pack(message, what)
            if (agent := self._agent).serves_worker:
                agent.worker_line().command("post", topic, item)
            elif failure := self._call("notify", topic, [item]):
                warn(failure)
        except (OperationalError, Unreachable) as error:
            warn(error)

    def exchange_declare(self, exchange: str | None = None, type: str = "direct", *args: Any, **kwargs: Any) -> None:
        super().exchange_declare(exchange, type, *args, **kwargs)
        if exchange and type == "topic" and _celery.is_for_events(exchange):
            self.connection.event_exchanges.add(exchange)

    def prepare_queue_arguments(self, arguments: dict[str, Any], **options: Any) -> Any:
        return to_rabbitmq_queue_arguments(arguments, **options)

    def queue_declare(self, queue: str | None = None, passive: bool = False, **kwargs: Any) -> Any:
        """The first push or binding creates a queue, so this calls the replicas only for the count."""
        queue = queue or f"amq.gen-{uuid()}"
        if not passive:
            declaration = self._declared.setdefault(self._name(queue), Declaration())
            declaration.auto_delete = bool(kwargs.get("auto_delete") or kwargs.get("exclusive"))
            declaration.arguments = kwargs.get("arguments") or {}
        # `Queue.declare` discards the count, and runs before sends. Remote control looks only at the consumers.
        declaring = variables_of("kombu.entity", "_create_queue")
        is_unused = declaring and (not declaring["self"].on_declared or _names.is_mailbox(queue))
        return queue_declare_ok_t(queue, 0 if is_unused else self._size(queue), 0)

    def queue_bind(self, queue: str, exchange: str = "", routing_key: str = "", *args: Any, **kwargs: Any) -> None:
        kind, is_internal = self.typeof(exchange).type, bool(exchange) and self._is_internal(exchange)
        if kind != "fanout" and not is_internal:
            super().queue_bind(queue, exchange, routing_key, *args, **kwargs)
            return
        declaration = self._declared.setdefault(name := self._name(queue), Declaration())
        declaration.patterns[exchange, routing_key] = _names.pattern(self._options.prefix, exchange, kind, routing_key)
        declaration.is_internal |= is_internal
        if _names.is_for_replies(exchange):
            # The line must be connected before the command is sent: a caller waits only a second for the replies.
            self._open_line()
        try:
            self._call("declare", *declaration.of(name))
        except OperationalError as error:
            # A worker must start anyway, because its tasks need no topics. Its agent tries again.
            if not (isinstance(error, Refused) or self._agent.serves_worker):
                raise
            declaration.is_refused = True
            warn(error)
        else:
            declaration.is_refused = False
        self._keep()

    def queue_unbind(self, queue: str, exchange: str = "", routing_key: str = "", *args: Any, **kwargs: Any) -> None:
        kind = self.typeof(exchange).type
        if kind != "fanout" and not (exchange and self._is_internal(exchange)):
            super().queue_unbind(queue, exchange, routing_key, *args, **kwargs)
            return
        patterns = self._declared.get(name := self._name(queue), Declaration()).patterns
        patterns.pop((exchange, routing_key), None)
        self._keep()
        if (pattern := _names.pattern(self._options.prefix, exchange, kind, routing_key)) not in patterns.values():
            self._call("unsubscribe", name, pattern)

    def _size(self, queue: str) -> Any:
        return self._call("size", self._name(queue))

    def queue_purge(self, queue: str, **_: Any) -> Any:
        return self._call("purge", self._name(queue))

    def queue_delete(self, queue: str, if_unused: bool = False, if_empty: bool = False, **_: Any) -> None:
        if if_unused or if_empty:
            raise NotImplementedError("FTQueue cannot delete a queue on a condition")
        self._declared.pop(self._name(queue), None)
        self._keep()
        self._call("delete", self._name(queue))

    def after_reply_message_received(self, queue: str) -> None:
        declaration = self._declared.pop(self._name(queue), None)
        if not (declaration and declaration.is_refused):
            self._call("discard", self._name(queue))

    def basic_qos(self, prefetch_size: int = 0, prefetch_count: int = 0, apply_global: bool = False) -> None:
        self._prefetch = prefetch_count
        if self.line and self._subscriptions:
            self.line.command("prefetch", prefetch_count)

    def basic_consume(
        self, queue: str, no_ack: bool, callback: Callable[[Any], object], consumer_tag: str, **_: Any
    ) -> None:
        if not no_ack and not self._subscriptions and self._options.queue_order not in QUEUE_ORDERS:
            log.warning("queues take turns, because queue_order_strategy is none of %s", ", ".join(QUEUE_ORDERS))
        if not no_ack and (ignored := self._declared.get(self._name(queue), Declaration()).ignored):
            log.warning("queue %r ignores RabbitMQ's %s: use `ftqueue set` instead", queue, ", ".join(ignored))
        line = self._open_line()
        if not no_ack:
            line.command("prefetch", self._prefetch)
        number = next(self._numbers)
        self._subscriptions[number] = _Subscription(consumer_tag, self._name(queue), no_ack, callback)
        # Announce it later, so that all queues of a worker share one Receive.
        self._unannounced.append(number)
        if self._hub:
            self._hub.call_soon(self.announce)

    def _open_line(self) -> Line:
        # A connection can wait in a pool while its agent dies, or while its process forks.
        if self.line and not (self._hub or self._subscriptions or self._delivered or self.line.works()):
            self._close_line()
        if not self.line:
            self.line = Line(self._agent)
            if hub := self.connection.hub:
                self._hub = hub
                hub.add_reader(self.line.stream, self.deliver)
        return self.line

    def announce(self) -> None:
        """Tells the agent of new subscriptions."""
        numbers, self._unannounced = self._unannounced, []
        if not (numbers and self.line):
            return
        self._keep()
        # By whether they are no-ack, and their pause.
        groups: dict[tuple[bool, float], dict[str, int]] = {}
        temporary = set()
        for number in numbers:
            if not (one := self._subscriptions.get(number)):
                continue
            declaration = self._declared.get(one.queue, Declaration())
            if declaration.is_refused and declaration.is_internal:
                self._refused.add(number)
                continue
            exchanges = {exchange for exchange, _ in declaration.patterns}
            pause = _EVENT_PAUSE if one.no_ack and exchanges & self.connection.event_exchanges else 0
            groups.setdefault((one.no_ack, pause), {})[one.queue] = number
            # A queue of tasks may have other workers. One of replies is deleted after each command.
            if one.no_ack and declaration.auto_delete and not any(map(_names.is_for_replies, exchanges)):
                temporary.add(one.queue)
        for (no_ack, pause), subscriptions in groups.items():
            self.line.command("subscribe", no_ack, subscriptions, temporary, pause)

    def _keep(self) -> None:
        """Tells the agent which queues it must declare again if they get lost."""
        consumed = [(one, self._declared.get(one.queue)) for one in self._subscriptions.values()]
        kept = {one.queue: (declared, one.no_ack) for one, declared in consumed if declared and declared.patterns}
        if self.line and (kept or self._has_kept):
            self.line.command("keep", kept)
        self._has_kept = bool(kept)

    def basic_cancel(self, consumer_tag: str) -> None:
        for number, subscription in list(self._subscriptions.items()):
            if subscription.tag == consumer_tag and self.line:
                del self._subscriptions[number]
                self._refused.discard(number)
                self.line.command("cancel", subscription.no_ack, subscription.queue, set(self._delivered))
                self._keep()

    def deliver(self) -> bool:
        """Takes one message from the agent, so that the event loop can do other work between two tasks."""
        assert self.line
        delivery = self.line.next()
        if isinstance(delivery, Accepted):
            self._accepted(delivery.queue)
            return False
        if isinstance(delivery, Cancelled):
            log.warning("job %d of queue %r was cancelled", delivery.id, delivery.queue)
            if _HAS_CELERY:
                _terminate.cancelled(self, delivery)
            return False
        if isinstance(delivery, Lost):
            self._lost(delivery)
            return False
        if isinstance(delivery, Overdue):
            self._overdue(delivery)
            return False
        # The agent has given back the items of a cancelled subscription.
        if not delivery or not (subscription := self._subscriptions.get(delivery.subscription)):
            return False
        self._delivered[delivery.lease] = subscription.no_ack
        message = self._open(subscription.queue, delivery.body, delivery.lease, delivery.attempts, subscription.no_ack)
        if message:
            subscription.callback(message)
        return message is not None

    @contextlib.contextmanager
    def draining(self, gives_back: bool) -> Iterator[None]:
        """While a warm shutdown waits for the pool. Celery's loop has ended, so a thread reads what the agent says."""
        if self._subscriptions or not (line := self.line):
            yield
            return
        ended = threading.Event()

        def listen() -> None:
            with contextlib.suppress(Unreachable):
                while not ended.is_set():
                    if is_readable(line.stream, 0.1):
                        self.deliver()

        with contextlib.suppress(Unreachable):
            for lease, request in list(self._requests.items()):
                # The ack of a revoked task can still wait in the loop.
                if gives_back and not request.acknowledged and _terminate.forget(request):
                    self._settle(lease, "not_begun")
        listener = threading.Thread(target=listen, daemon=True)
        listener.start()
        try:
            yield
        finally:
            ended.set()
            listener.join()

    def _lost(self, item: Lost) -> None:
        request, consequence = self._requests.get(item.lease), "its task can run twice"
        if request and _terminate.forget(request):
            self._settle(item.lease, "not_begun")
            consequence = "its task does not start here; if that was its last attempt, it is dead until you retry it"
        log.warning("the lease of job %d of %s is lost: %s", item.id, item.queue, consequence)

    def _overdue(self, overdue: Overdue) -> None:
        for lease, (queue, id) in overdue.leases.items():
            is_prefetched = (request := self._requests.get(lease)) and not request.time_start
            if lease in self._delivered and not is_prefetched and lease not in self._warned:
                self._warned.add(lease)
                log.warning("job %d of %s goes on without a renewed lease: another worker may run it too", id, queue)

    def _accepted(self, queue: str) -> None:
        log.info("the cluster now accepts the subscriptions of %r", queue)
        self._declared.get(queue, Declaration()).is_refused = False
        self._unannounced += sorted(self._refused)
        self._refused.clear()
        self.announce()

    def basic_get(self, queue: str, no_ack: bool = False, **_: Any) -> Any:
        """Gets one message, whose lease is not renewed."""
        while item := self._call("get", self._name(queue)):
            self._fetched.add(item.lease)
            if message := self._open(item.queue, item.body, item.lease, item.attempts, no_ack):
                return message
        return None

    def _open(self, queue: str, body: bytes, lease: int, attempts: int, no_ack: bool) -> Any:
        try:
            message = _envelope.unpack(body, lease, attempts, self)
        except ValueError as error:
            log.error("an item of %s is now dead: %s", queue, error)
            self._settle(lease, "dead", str(error))
            return None
        is_bound = self._is_bound(queue, message.delivery_info)
        if no_ack or not is_bound:
            self._settle(lease, "done")
        return message if is_bound else None

    def _is_bound(self, queue: str, delivery: dict[str, Any]) -> bool:
        """False for a message that matches the queue's subscription, but not its binding."""
        exchange, declaration = delivery.get("exchange"), self._declared.get(queue)
        if not (keys := declaration and [key for name, key in declaration.patterns if name == exchange]):
            # The pattern of the events of `celeryev` also matches those of `celeryev.staging`.
            return not (exchange and declaration and declaration.is_internal)
        kind = self.typeof(exchange)
        table = [kind.prepare_bind(queue, exchange, key, None) for key in keys]
        return bool(kind.lookup(table, exchange, str(delivery.get("routing_key")), None))

    def note_request(self, request: Any) -> None:
        if request.message.delivery_tag in self._delivered:
            self._requests[request.message.delivery_tag] = request

    def message_to_python(self, raw_message: Any) -> Any:
        return raw_message

    def basic_ack(self, delivery_tag: int, multiple: bool = False) -> None:
        if multiple:
            raise NotImplementedError("FTQueue acks messages one by one")
        self._settle(delivery_tag, "done")

    def basic_reject(self, delivery_tag: int, requeue: bool = False) -> None:
        if requeue and delivery_tag in self._fetched:
            # The result backend rpc:// looks at a task's state like this, any number of times.
            self._settle(delivery_tag, "untried")
        else:
            self._settle(delivery_tag, "failed" if requeue else "dead", "rejected by the worker: see its log")

    def basic_recover(self, requeue: bool = False) -> None:
        for lease in self._delivered.keys() | self._fetched:
            self._settle(lease, "untried")

    def _settle(self, lease: int, fate: Fate, why: str = "") -> None:
        self._requests.pop(lease, None)
        self._warned.discard(lease)
        if lease in self._fetched:
            self._fetched.remove(lease)
            self._call("settle", [lease], fate, why)
        elif lease in self._delivered and self.line:
            self.line.command("settle", self._delivered.pop(lease), lease, fate, why)
        elif self.closed:
            raise Unreachable("the channel is closed, and has given the task back")

    def close(self) -> None:
        self._close_line()
        super().close()

    def _close_line(self) -> None:
        line, self.line = self.line, None
        if line:
            # A forked child has closed the socket, and shares the poller with its parent.
            if self._hub and line.stream.fileno() in self._hub.readers:
                self._hub.remove(line.stream)
            requests, self._requests = self._requests, {}
            line.close(
                [lease for lease, it in requests.items() if not it.time_start and self._delivered.get(lease) is False]
            )

    def _name(self, queue: str) -> str:
        return _names.queue(self._options.prefix, queue)

    @property
    def _agent(self) -> Agent:
        return Agent.of(self._options, self._key)

    def _call(self, method: str, *arguments: object) -> Any:
        """Calls a method of `Broker`: in the agent, if this channel has a line or this is a worker's main process."""
        if self.line and self.line.takes_calls:
            return self.line.call(method, *arguments)
        if (agent := self._agent).serves_worker:
            return agent.worker_line().call(method, *arguments)
        broker = _brokers.get(self._key) or _brokers.setdefault(self._key, Broker(self._options))
        return getattr(broker, method)(*arguments)


class Transport(virtual.Transport):
    Channel = Channel
    driver_type = driver_name = "ftqueue"
    can_parse_url = True
    connection_errors = recoverable_connection_errors = (Unreachable,)
    # Asynchronous, so that Celery uses its event loop. Its other loop can sleep for 2 s while tasks wait.
    implements = virtual.Transport.implements.extend(
        asynchronous=True, exchange_type=frozenset(["direct", "topic", "fanout"])
    )
    hub: Any = None

    def __init__(self, client: object, **kwargs: Any) -> None:
        super().__init__(client, **kwargs)
        # By the queue's name in the cluster.
        self.declared: dict[str, Declaration] = {}
        self.event_exchanges: set[str] = set()
        _celery.allow_mingle_and_gossip(self.driver_type)
        # A worker forks its pool before it connects. This reads the token file, so the pool inherits a good token.
        with contextlib.suppress(TypeError, ValueError):
            self._read_options()

    @functools.cached_property
    def options(self) -> Options:
        return self._read_options()

    def _read_options(self) -> Options:
        # kombu splits an address at semicolons, and keeps all parts in `alt`.
        urls = self.client.alt or [self.client.hostname]
        return Options.of(urls, self.client.transport_options, bool(self.client.ssl))

    def as_uri(self, uri: str, include_password: bool = False, mask: str = "**") -> str:
        """An address with secrets is refused, but Celery prints it before that."""
        return uri if include_password else re.sub(r"(?<=//).*(?=@)|(?<=\?).*", lambda _: mask, uri)

    def establish_connection(self) -> Any:
        """Only checks that some replica listens. The first call makes the real connection."""
        if worker := _celery.connecting_worker():
            Agent.of(self.options, self.options.key).serves_worker = True
            # It may only write here, and take its tasks from another broker.
            if isinstance(worker.conninfo.transport, Transport):
                _late_acks.make_default(worker.app)
        # Such a send must get as far as `Channel._send`, which waits.
        if not _celery.continuing_task():
            check_listening(self.options.client.endpoints, self.options.client.failover_after)
        return super().establish_connection()

    def register_with_event_loop(self, connection: object, loop: Any) -> None:
        self.hub = loop

    def drain_events(self, connection: object, timeout: float | None = None) -> None:
        """Delivers one message. Raises `TimeoutError` if none comes in time."""
        start = time.monotonic()
        with selectors.DefaultSelector() as selector:
            for channel in self.channels:
                if channel.line:
                    channel.announce()
                    selector.register(channel.line.stream, selectors.EVENT_READ, channel)
            while ready := selector.select(None if timeout is None else max(start + timeout - time.monotonic(), 0)):
                # At random, so that a busy channel starves no other.
                if random.choice(ready)[0].data.deliver():
                    return
        raise TimeoutError
