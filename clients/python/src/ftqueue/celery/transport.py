"""The transport for kombu. It takes exchanges and bindings from kombu's virtual transport, and moves messages itself."""

import functools
import importlib.util
import itertools
import logging
import re
import selectors
import socket
import time
from collections.abc import Callable
from typing import Any, NamedTuple

from amqp.protocol import queue_declare_ok_t
from kombu.exceptions import OperationalError
from kombu.transport import virtual
from kombu.utils.uuid import uuid

from . import _envelope
from ._agent import Agent
from ._broker import Broker, Fate, Unreachable
from ._callers import variables_of
from ._leases import Cancelled
from ._options import QUEUE_ORDERS, Options
from ._routing import SentTask, route

# A program can use kombu alone.
if _HAS_CELERY := importlib.util.find_spec("celery") is not None:
    from . import _terminate

log = logging.getLogger("ftqueue")
# By Options.key. All connections of a process share a client, so only one of them has to find out that a replica hangs.
_brokers: dict[object, Broker] = {}
_agents: dict[object, Agent] = {}
# A delivery mode of AMQP.
_TRANSIENT = 1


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
        self.agent: Agent | None = None
        self._prefetch = 0
        self._numbers = itertools.count()
        self._subscriptions: dict[int, _Subscription] = {}
        self._unannounced: list[int] = []
        self._auto_delete: set[str] = set()
        self._unbound_exchanges: set[str] = set()
        # Leases that are not settled yet: those from the agent, and those of basic_get.
        self._delivered: set[int] = set()
        self._fetched: set[int] = set()

    def basic_publish(self, message: dict[str, Any], exchange: str, routing_key: str, **_: Any) -> None:
        task = SentTask.of(message)
        queues = route(self, exchange, routing_key, task) if exchange else [routing_key]
        if not queues:
            self._dropped(message, exchange, routing_key)
            return
        message["properties"]["delivery_info"].update(exchange=exchange, routing_key=routing_key)
        item = _envelope.pack(message, f"the task {task.name}" if task else f"the message to {', '.join(queues)}")
        for stored, queue in enumerate(queues):
            try:
                self._call("push", self._name(queue), item)
            except Unreachable as error:
                if not stored:
                    raise
                # kombu must not retry: it would send the message to all queues again.
                raise OperationalError(
                    f"the message is stored only in {', '.join(queues[:stored])}: {error}"
                ) from error

    def _dropped(self, message: dict[str, Any], exchange: str, routing_key: str) -> None:
        """AMQP drops such a message too. But here its queue may be bound in another process, so this warns once."""
        # Celery's events are transient, and all of them end here.
        if message["properties"].get("delivery_mode") != _TRANSIENT and exchange not in self._unbound_exchanges:
            self._unbound_exchanges.add(exchange)
            log.warning(
                "a message is dropped: this connection has declared no queue that is bound to %r with the key %r",
                exchange,
                routing_key,
            )

    def queue_declare(self, queue: str | None = None, passive: bool = False, **kwargs: Any) -> Any:
        """The first push creates a queue, so this calls the replicas only for the count."""
        queue = queue or f"amq.gen-{uuid()}"
        if kwargs.get("auto_delete"):
            self._auto_delete.add(self._name(queue))
        # `Queue.declare` discards the count. It runs before sends, and in a worker's main process before the agent.
        declaring = variables_of("kombu.entity", "_create_queue")
        is_unused = declaring and not declaring["self"].on_declared
        return queue_declare_ok_t(queue, 0 if is_unused else self._size(queue), 0)

    def _size(self, queue: str) -> Any:
        return self._call("size", self._name(queue))

    def queue_purge(self, queue: str, **_: Any) -> Any:
        return self._call("purge", self._name(queue))

    def queue_delete(self, queue: str, if_unused: bool = False, if_empty: bool = False, **_: Any) -> None:
        if if_unused or if_empty:
            raise NotImplementedError("FTQueue cannot delete a queue on a condition")
        self._call("delete", self._name(queue))

    def basic_qos(self, prefetch_size: int = 0, prefetch_count: int = 0, apply_global: bool = False) -> None:
        self._prefetch = prefetch_count
        if self.agent:
            self.agent.command("prefetch", prefetch_count)

    def basic_consume(
        self, queue: str, no_ack: bool, callback: Callable[[Any], object], consumer_tag: str, **_: Any
    ) -> None:
        if not self.agent:
            if self._options.queue_order not in QUEUE_ORDERS:
                log.warning("queues take turns, because queue_order_strategy is none of %s", ", ".join(QUEUE_ORDERS))
            self.agent = Agent(self._options)
            self.agent.command("prefetch", self._prefetch)
            if hub := self.connection.hub:
                self._hub = hub
                hub.add_reader(self.agent.stream, self.deliver)
        if not no_ack:
            _agents[self._key] = self.agent
        number = next(self._numbers)
        self._subscriptions[number] = _Subscription(consumer_tag, self._name(queue), no_ack, callback)
        # Announce it later, so that all queues of a worker share one Receive.
        self._unannounced.append(number)
        if self._hub:
            self._hub.call_soon(self.announce)

    def announce(self) -> None:
        """Tells the agent of new subscriptions."""
        numbers, self._unannounced = self._unannounced, []
        new = {number: self._subscriptions[number] for number in numbers if number in self._subscriptions}
        if new and self.agent:
            # Only queues of the result backend rpc:// are deleted. A queue of tasks may have other workers.
            temporary = {one.queue for one in new.values() if one.no_ack} & self._auto_delete
            self.agent.command("subscribe", {one.queue: number for number, one in new.items()}, temporary)

    def basic_cancel(self, consumer_tag: str) -> None:
        for number, subscription in list(self._subscriptions.items()):
            if subscription.tag == consumer_tag and self.agent:
                del self._subscriptions[number]
                self.agent.command("cancel", subscription.queue, self._delivered.copy())

    def deliver(self) -> bool:
        """Takes one message from the agent, so that the event loop can do other work between two tasks."""
        assert self.agent
        delivery = self.agent.next()
        if isinstance(delivery, Cancelled):
            log.warning("item %d of queue %r was cancelled", delivery.id, delivery.queue)
            if _HAS_CELERY:
                _terminate.cancelled(self, delivery)
            return False
        # The agent has given back the items of a cancelled subscription.
        if not delivery or not (subscription := self._subscriptions.get(delivery.subscription)):
            return False
        self._delivered.add(delivery.lease)
        message = self._open(subscription.queue, delivery.body, delivery.lease, delivery.attempts, subscription.no_ack)
        if message:
            subscription.callback(message)
        return message is not None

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
        if no_ack:
            self._settle(lease, "done")
        return message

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
        for lease in self._delivered | self._fetched:
            self._settle(lease, "untried")

    def _settle(self, lease: int, fate: Fate, why: str = "") -> None:
        if lease in self._fetched:
            self._fetched.remove(lease)
            self._call("settle", [lease], fate, why)
        elif lease in self._delivered and self.agent:
            self._delivered.remove(lease)
            self.agent.command("settle", [lease], fate, why)
        elif self.closed:
            raise Unreachable("the channel is closed, and has given the task back")

    def close(self) -> None:
        agent, self.agent = self.agent, None
        if agent:
            if _agents.get(self._key) is agent:
                del _agents[self._key]
            # A forked child has closed the socket, and shares the poller with its parent.
            if self._hub and agent.stream.fileno() in self._hub.readers:
                self._hub.remove(agent.stream)
            agent.close()
        super().close()

    def _name(self, queue: str) -> str:
        return self._options.prefix + queue

    def _call(self, method: str, *arguments: object) -> Any:
        """Calls a method of `Broker`. A worker's main process leaves that to its agent, so that it can fork safely."""
        if (agent := _agents.get(self._key)) and agent.takes_calls:
            return agent.call(method, *arguments)
        broker = _brokers.get(self._key) or _brokers.setdefault(self._key, Broker(self._options))
        return getattr(broker, method)(*arguments)


class Transport(virtual.Transport):
    Channel = Channel
    driver_type = driver_name = "ftqueue"
    can_parse_url = True
    connection_errors = recoverable_connection_errors = (Unreachable,)
    # Asynchronous, so that Celery uses its event loop. Its other loop can sleep for 2 s while tasks wait.
    implements = virtual.Transport.implements.extend(asynchronous=True, exchange_type=frozenset(["direct", "topic"]))
    hub: Any = None

    @functools.cached_property
    def options(self) -> Options:
        # kombu splits an address at semicolons, and keeps all parts in `alt`.
        urls = self.client.alt or [self.client.hostname]
        return Options.of(urls, self.client.transport_options, bool(self.client.ssl))

    def as_uri(self, uri: str, include_password: bool = False, mask: str = "**") -> str:
        """An address with secrets is refused, but Celery prints it before that."""
        return uri if include_password else re.sub(r"(?<=//).*(?=@)|(?<=\?).*", lambda _: mask, uri)

    def establish_connection(self) -> Any:
        """Only checks that some replica listens, which needs no gRPC. The first call makes the real connection."""
        failures = []
        for endpoint in self.options.client.endpoints:
            host, _, port = endpoint.rpartition(":")
            try:
                socket.create_connection((host.strip("[]"), int(port)), self.options.client.failover_after).close()
            except OSError as error:
                failures.append(f"{endpoint}: {error}")
            else:
                return super().establish_connection()
        raise Unreachable(f"no replica listens: {'; '.join(failures)}")

    def register_with_event_loop(self, connection: object, loop: Any) -> None:
        self.hub = loop

    def drain_events(self, connection: object, timeout: float | None = None) -> None:
        """Delivers one message. Raises `TimeoutError` if none comes in time."""
        start = time.monotonic()
        with selectors.DefaultSelector() as selector:
            for channel in self.channels:
                if channel.agent:
                    channel.announce()
                    selector.register(channel.agent.stream, selectors.EVENT_READ, channel)
            while ready := selector.select(None if timeout is None else max(start + timeout - time.monotonic(), 0)):
                if any(key.data.deliver() for key, _ in ready):
                    return
        raise TimeoutError
