"""Which queues get a message that is sent to an exchange.

The replicas keep only the bindings of fanout exchanges, remote control and events. And Celery declares only one queue
before it publishes. So a task is also routed by the `task_queues` of the app that sends it.
"""

import sys
from typing import Any, NamedTuple, Self

from kombu.exceptions import OperationalError

from ._callers import variables_of


class SentTask(NamedTuple):
    name: str
    app: Any
    # The queue that the sender has named. It need not be among `task_queues`.
    queue: Any = None

    @classmethod
    def of(cls, message: dict[str, Any]) -> Self | None:
        """None for other messages, such as events and results."""
        # `current_app` would not do: in another thread, or beside a second app, it is not the sender.
        sending = variables_of("celery.app.base", "send_task")
        # With `task_protocol = 1` no header names the task. The event that can follow a task has no correlation id.
        if sending and "correlation_id" in message["properties"]:
            return cls(sending["name"], sending["self"], sending["options"].get("queue"))
        if "task" in message["headers"]:
            celery = sys.modules.get("celery")
            return cls(message["headers"]["task"], celery and celery.current_app)
        return None


def route(channel: Any, exchange: str, routing_key: str, task: SentTask | None) -> list[str] | None:
    """None for a fanout exchange. Raises `OperationalError` for a message that no queue gets."""
    kind = channel.typeof(exchange)
    # A copy, because apps with the same broker share their connections.
    table = list(channel.state.exchanges.get(exchange, {}).get("table", ()))
    for queue in filter(None, [*task.app.amqp.queues.values(), task.queue] if task and task.app else ()):
        for binding in (queue, *queue.bindings):
            if binding.exchange and binding.exchange.name == exchange:
                kind = channel.exchange_types[binding.exchange.type or "direct"]
                table.append(kind.prepare_bind(queue.name, exchange, binding.routing_key, None))
    if kind.type == "fanout":
        return None
    queues = sorted(kind.lookup(table, exchange, routing_key, None))
    # This gives kombu's `deadletter_queue`, if that option is set.
    queues = queues or list(channel._lookup(exchange, routing_key))
    if task and not queues:
        raise OperationalError(f"no queue of task_queues is bound to {exchange!r} with the key {routing_key!r}")
    if not queues:
        # AMQP would drop it. But here its queue may well be bound, in another process.
        raise OperationalError(
            f"this connection has declared no queue that is bound to {exchange!r} with the key {routing_key!r}: "
            "declare the queue before you publish, or name a deadletter_queue in the transport's options"
        )
    return queues
