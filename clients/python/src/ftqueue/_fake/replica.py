"""Answers the calls of senders, of `App.declare` and of results."""

import copy
import threading
from collections.abc import Callable, Iterable
from datetime import UTC
from typing import Any

from .._plain import convert, pb
from .._tasks import events, limits
from ..errors import InvalidRequest, NotFound
from ..values import NewItem
from . import flows
from .store import Entry, Store, unsupported

# `ResultTask.result` looks this often within about a second.
_MOST_LOOKS = 22


class Replica:
    def __init__(self) -> None:
        self.store = Store()
        self.lock = threading.RLock()
        # Each event, with the queues that have got it.
        self.events: dict[Entry, set[str]] = {}
        self._subscriptions: dict[tuple[str, str], None] = {}
        self._answers: dict[tuple[str, int], tuple[Any, Any]] = {}
        self._looks: tuple[object, int] = (None, 0)
        self._calls: dict[str, Callable[[Any], Any]] = {
            "Push": lambda it: {"ids": self.push([pb.Batch(queue=it.queue, items=it.items)])["ids"]},
            "Publish": lambda it: {"stored": self.push([pb.Batch(topic=it.topic, items=it.items)])["stored"]},
            "Commit": self._commit,
            "Save": lambda it: flows.save(self.store, it, self.push),
            "ListResults": lambda it: flows.list_results(self.store, it),
            "GetItem": self._get_item,
            "GetQueue": self._get_queue,
            "SetQueue": self._set_queue,
            "ListQueues": self._list_queues,
            "Subscribe": self._subscribe,
            "SetSchedule": lambda it: {"schedule": it.schedule},
            # The client asks this before it sends `replace`.
            "CheckLeases": lambda _: {},
        }

    def answer(self, method: str, data: bytes) -> bytes:
        if method not in self._calls:
            raise unsupported(f"answer {method}")
        request = getattr(pb, f"{method}Request").FromString(data)
        with self.lock:
            fields = self._once(method, request) if hasattr(request, "request") else self._calls[method](request)
            return bytes(pb.METHODS[method][1](**fields).SerializeToString())

    def show(self, entry: Entry) -> pb.Item:
        state = convert.state(self.store.state(entry))  # type: ignore[arg-type]
        item = pb.Item(state=state)
        item.MergeFrom(entry.item)
        if entry.children:
            item.saved.children.CopyFrom(self.store.children(entry))
        return item

    def _once(self, method: str, request: Any) -> Any:
        name = (request.request.client, request.request.number)
        if name not in self._answers:
            self._answers[name] = (request, self._calls[method](request))
        if self._answers[name][0] != request:
            message = "this request_id was used for another request"
            raise InvalidRequest(message, code="INVALID_ARGUMENT", reason="REQUEST_REUSED", outcome="executed")
        return self._answers[name][1]

    def _commit(self, request: pb.CommitRequest) -> dict[str, Any]:
        if request.acks:
            raise unsupported("ack a lease")
        return self.push(request.pushes)

    def push(self, batches: Iterable[pb.Batch], parent: Entry | None = None) -> dict[str, Any]:
        checked = [(batch, _checked(batch, new)) for batch in batches for new in batch.items]
        ids, stored = [], 0
        for batch, new in checked:
            entry = self.store.new_entry(new, batch.topic)
            if parent:
                entry.parent, entry.item.child = parent, True
                parent.children.append(entry)
            if batch.topic:
                self.events[entry] = set()
                stored += self._deliver(entry)
            else:
                ids.append(self.store.add(batch.queue, entry))
        return {"ids": ids, "stored": stored}

    def _deliver(self, event: Entry) -> int:
        stored = 0
        for queue, pattern in self._subscriptions:
            if queue not in self.events[event] and events.matches(pattern, event.item.topic):
                self.events[event].add(queue)
                stored += bool(self.store.add(queue, copy.deepcopy(event)))
        return stored

    def _subscribe(self, request: pb.SubscribeRequest) -> dict[str, Any]:
        which = (request.subscription.queue, request.subscription.pattern)
        is_new, self._subscriptions[which] = which not in self._subscriptions, None
        # In production the workers have subscribed long ago, but a test publishes first and runs them afterwards.
        for event in self.events:
            self._deliver(event)
        return {"created": is_new}

    def _get_item(self, request: pb.GetItemRequest) -> dict[str, Any]:
        for entry in reversed(self.store.of_queue(request.queue)):
            if entry.item.key == request.key if request.key else entry.item.id == request.id:
                self._count_look(entry)
                return {"item": self.show(entry)}
        self._looks = (None, 0)
        raise NotFound("there is no such item", code="NOT_FOUND", reason="ITEM_NOT_FOUND", outcome="executed")

    def _count_look(self, entry: Entry) -> None:
        """Otherwise a test that has forgotten to run its jobs would hang."""
        is_idle = entry.status == "waiting" and all(each.status != "leased" for each in self.store.entries)
        seen = (entry, max(each.item.lease for each in self.store.entries))
        self._looks = (seen, self._looks[1] + 1 if is_idle and self._looks[0] == seen else 0)
        if self._looks[1] > _MOST_LOOKS:
            raise RuntimeError("the fake cluster runs no job by itself: call its run() before you wait for a result")

    def _get_queue(self, request: pb.GetQueueRequest) -> dict[str, Any]:
        if request.queue not in self.store.queues:
            raise NotFound("there is no such queue", code="NOT_FOUND", reason="QUEUE_NOT_FOUND", outcome="executed")
        return {"queue": self._counted(self.store.queues[request.queue])}

    def _set_queue(self, request: pb.SetQueueRequest) -> dict[str, Any]:
        queue = self.store.queue(request.queue)
        for field, value in request.ListFields():
            if field.name not in ("queue", "paused", "max_attempts", "lease_duration", "policy"):
                raise unsupported(f"set a queue with {field.name}")
            if field.name in ("paused", "max_attempts"):
                setattr(queue, field.name, value)
        policy = {field.name: value for each in (queue, request) for field, value in each.policy.ListFields()}
        queue.policy.CopyFrom(pb.Policy(**policy))
        queue.lease_duration.MergeFrom(request.lease_duration)
        return {"queue": self._counted(queue)}

    def _list_queues(self, request: pb.ListQueuesRequest) -> dict[str, Any]:
        names = sorted(name for name in self.store.queues if name.startswith(request.prefix))
        return {"queues": [self._counted(self.store.queues[name]) for name in names]}

    def _counted(self, queue: pb.Queue) -> pb.Queue:
        states = [self.store.state(entry) for entry in self.store.of_queue(queue.name)]
        queue.ready, queue.leased, queue.delayed, queue.dead = map(states.count, ("ready", "leased", "delayed", "dead"))
        return queue


def _checked(batch: pb.Batch, new: pb.NewItem) -> pb.NewItem:
    options: dict[str, Any] = {field.name: value for field, value in new.ListFields() if field.name != "body"}
    options |= {name: options[name].ToTimedelta() for name in ("delay", "ttl") if name in options}
    options |= {"due_time": new.due_time.ToDatetime(UTC)} if "due_time" in options else {}
    try:
        events.check_topic(batch.topic) if batch.topic else limits.check_name("queue", batch.queue)
        for name in options.keys() & {"key", "group"}:
            limits.check_name(name, options[name])
        limits.check_item(NewItem(new.body, **options))
    except ValueError as error:
        raise InvalidRequest(
            f"a job is refused: {error}", code="INVALID_ARGUMENT", reason="FIELD_OUT_OF_RANGE", outcome="not_executed"
        ) from None
    return new
