"""Answers the calls of senders, of `App.declare` and of results, and those that lease, find or change jobs."""

import copy
import math
import threading
from collections.abc import Callable, Iterable
from typing import Any

from .._plain import convert, pb
from .._tasks.events import matches
from ..errors import Error, InvalidRequest, NotFound
from . import checks, flows, search
from .calendar import Calendar
from .pushes import Pushes
from .store import Entry, Store, unsupported

# `ResultTask.result` looks this often within about a second.
_MOST_LOOKS = 22
_ACTIONS = ("", "retry", "retry_now", "cancel", "remove")


class Replica:
    def __init__(self) -> None:
        self.store = store = Store()
        self.pushes = Pushes(store)
        self.calendar = Calendar(store, self.pushes)
        self.lock = threading.RLock()
        # These run after each call, because it can have cancelled a running job.
        self.on_cancel: list[Callable[[], None]] = []
        self._answers: dict[tuple[str, int], tuple[Any, Any]] = {}
        self._looks: tuple[object, int] = (None, 0)
        self._calls: dict[str, Callable[[Any], Any]] = {
            "Push": self._push,
            "Publish": self._publish,
            "Commit": self._commit,
            "Receive": self._receive,
            "Ack": lambda it: {"lost": self._each(_leases(it), store.ack)},
            "Renew": lambda it: {"lost": self._each(_leases(it), lambda _: None)},
            "Release": self._release,
            "AddTracebacks": self._add_tracebacks,
            "CheckLeases": lambda it: {
                "cancelled": [lease for lease in it.leases if lease in store.cancelled],
                "lost": [lease for lease in it.leases if lease not in store.cancelled and not store.holder(lease)],
            },
            "CheckRelease": lambda _: {},
            "SendSignal": lambda it: flows.send_signal(store, it),
            "ChangeFlow": lambda it: flows.change_flow(store, it),
            "Save": lambda it: flows.save(store, self.pushes, it),
            "ListResults": lambda it: flows.list_results(store, it),
            "GetItem": self._get_item,
            "GetKey": lambda it: search.get_key(store, it),
            "ListItems": lambda it: search.page(store, it, search.in_state(it.state)),
            "FindItems": lambda it: search.find(store, it),
            "ChangeItems": self._change_items,
            "RetryItems": self._retry_items,
            "RemoveItems": lambda it: {
                "removed": search.change(store, it.queue, "remove", it.ids, search.in_state(it.state, it.key))[0]
            },
            "GetQueue": lambda it: {"queue": self._counted(it.queue)},
            "SetQueue": self._set_queue,
            "ListQueues": lambda it: {
                "queues": [self._counted(name) for name in sorted(store.queues) if name.startswith(it.prefix)]
            },
            "Subscribe": lambda it: {"created": self.pushes.subscribe(it.subscription)},
            "Unsubscribe": self._unsubscribe,
            "ListSubscriptions": self._list_subscriptions,
            "SetSchedule": self._set_schedule,
            "DeleteSchedule": self._delete_schedule,
            "ListSchedules": lambda it: {
                "schedules": [schedule for _, schedule in sorted(store.existing(it.queue).schedules.items())]
            },
        }

    def answer(self, method: str, data: bytes) -> bytes:
        if method not in self._calls:
            raise unsupported(f"answer {method}")
        request = getattr(pb, f"{method}Request").FromString(data)
        with self.lock:
            answer = bytes(pb.METHODS[method][1](**self._once(method, request)).SerializeToString())
            self.store.fire_handlers()
            for check in self.on_cancel:
                check()
            return answer

    def _once(self, method: str, request: Any) -> Any:
        if hasattr(request, "request") and request.HasField("request"):
            name = (request.request.client, request.request.number)
        elif method == "SendSignal" and request.one_time_name:
            name = (str(_essence(request)), 0)
        elif getattr(request, "one_time_name", ""):
            name = (request.one_time_name, 0)
        else:
            return self._calls[method](request)
        if name not in self._answers:
            self._answers[name] = (_essence(request), self._calls[method](request))
        if self._answers[name][0] != _essence(request):
            message = "this request_id was used for another request"
            raise InvalidRequest(message, code="INVALID_ARGUMENT", reason="REQUEST_REUSED", outcome="executed")
        return self._answers[name][1]

    def _push(self, request: pb.PushRequest) -> dict[str, Any]:
        pushes = [pb.Batch(queue=request.queue, items=request.items)]
        return {"ids": self._commit(pb.CommitRequest(pushes=pushes, must_exist=request.must_exist))["ids"]}

    def _publish(self, request: pb.PublishRequest) -> dict[str, Any]:
        checks.name("topic", request.topic)
        fields = self.pushes.push([pb.Batch(topic=request.topic, items=request.items)])
        return {name: fields[name] for name in ("stored", "dropped")}

    def _commit(self, request: pb.CommitRequest) -> dict[str, Any]:
        acks = {lease: self.store.leased(lease) for lease in request.acks}
        parent = next((entry.parent for entry in acks.values()), None)
        for batch in request.pushes:
            if request.must_exist and batch.queue:
                self.store.existing(batch.queue)
            if batch.siblings and not (parent and parent.allows_siblings):
                message = "the job has no parent that allows siblings"
                raise Error(message, code="FAILED_PRECONDITION", reason="SIBLINGS_NOT_ALLOWED", outcome="executed")
        fields = self.pushes.push(request.pushes, acks=acks.values(), parent=parent)
        for result in request.results:
            if parent := acks[result.lease].parent:
                parent.results.append(result.body)
        return fields

    def _receive(self, request: pb.ReceiveRequest) -> dict[str, Any]:
        if request.runs:
            raise unsupported("deliver runs")
        checks.ranges(request)
        lost, items = self._each(request.acks, self.store.ack), list[pb.Item]()
        for name in request.queues:
            while len(items) < (request.max_items or 1) and (entry := self.store.next_ready([name])):
                items.append(self.store.lease(entry, math.ceil(convert._length(request.lease_duration))))
        return {"items": items, "lost": lost, "acks_done": True}

    def _release(self, request: pb.ReleaseRequest) -> dict[str, Any]:
        checks.ranges(request)
        return {"lost": self._each(_leases(request), lambda entry: self.store.release(entry, request))}

    def _add_tracebacks(self, request: pb.AddTracebacksRequest) -> dict[str, Any]:
        """The fake has no job history."""
        checks.tracebacks(request)
        self.store.existing(request.queue)
        return {"sequence": 1}

    def _each(self, leases: Iterable[int], visit: Callable[[Entry], None]) -> list[int]:
        """Returns the leases that no longer count."""
        lost = []
        for lease in leases:
            if entry := self.store.holder(lease):
                visit(entry)
            else:
                lost.append(lease)
        return lost

    def _change_items(self, request: pb.ChangeItemsRequest) -> dict[str, Any]:
        checks.require(request.action, "action", "must be an action, such as ACTION_RETRY")
        checks.require(1 <= len(request.ids) <= 1000, "ids", "must have 1 to 1,000 numbers")
        wanted, action = pb.ItemFilter(states=request.states), _ACTIONS[request.action]
        changed, skipped = search.change(self.store, request.queue, action, request.ids, wanted, request.before_lease)
        return {"changed": changed, "skipped": skipped}

    def _retry_items(self, request: pb.RetryItemsRequest) -> dict[str, Any]:
        retried, skipped = search.change(self.store, request.queue, "retry", request.ids, search.in_state("STATE_DEAD"))
        return {"retried": retried, "skipped": skipped}

    def _get_item(self, request: pb.GetItemRequest) -> dict[str, Any]:
        try:
            entry = self.store.named(request.queue, request.id, request.key, request.key_scope)[-1]
        except NotFound:
            self._looks = (None, 0)
            raise
        self._count_look(entry)
        return {"item": self.store.show(entry)}

    def _count_look(self, entry: Entry) -> None:
        """Otherwise a test that has forgotten to run its jobs would hang."""
        is_idle = entry.status == "waiting" and all(each.status != "leased" for each in self.store.entries)
        seen = (entry, self.store.last_lease)
        self._looks = (seen, self._looks[1] + 1 if is_idle and self._looks[0] == seen else 0)
        if self._looks[1] > _MOST_LOOKS:
            raise RuntimeError("the fake cluster runs no job by itself: call its run() before you wait for a result")

    def _set_queue(self, request: pb.SetQueueRequest) -> dict[str, Any]:
        checks.settings(request)
        if request.must_exist:
            self.store.existing(request.queue)
        if request.must_be_new and request.queue in self.store.queues:
            raise Error("the queue exists", code="ALREADY_EXISTS", reason="QUEUE_EXISTS", outcome="executed")
        self.store.queue(request.queue).change(request, self.store.now)
        self.store.advance(self.store.now)
        return {"queue": self._counted(request.queue)}

    def _unsubscribe(self, request: pb.UnsubscribeRequest) -> dict[str, Any]:
        queue = self.store.queues.get(request.queue)
        return {"removed": bool(queue and queue.subscriptions.pop(request.pattern, None) is not None)}

    def _list_subscriptions(self, request: pb.ListSubscriptionsRequest) -> dict[str, Any]:
        found = [
            pb.Subscription(queue=name, pattern=pattern, lossy=lossy)
            for name in ([request.queue] if request.queue else sorted(self.store.queues))
            for pattern, lossy in sorted(self.store.existing(name).subscriptions.items())
        ]
        return {"subscriptions": [it for it in found if not request.topic or matches(it.pattern, request.topic)]}

    def _set_schedule(self, request: pb.SetScheduleRequest) -> dict[str, Any]:
        self.calendar.set(request.schedule)
        # A declaration looks at the holder of a schedule's key, and waits for nothing.
        self._looks = (None, 0)
        return {"schedule": request.schedule}

    def _delete_schedule(self, request: pb.DeleteScheduleRequest) -> dict[str, Any]:
        if queue := self.store.queues.get(request.queue):
            queue.schedules.pop(request.name, None)
        return {}

    def _counted(self, name: str) -> pb.Queue:
        queue, entries = self.store.existing(name).settings, self.store.of_queue(name)
        states = [self.store.state(entry) for entry in entries]
        queue.ready, queue.leased, queue.delayed, queue.dead = map(states.count, ("ready", "leased", "delayed", "dead"))
        queue.bytes = sum(entry.size for entry in entries)
        queue.children = sum(entry.item.child for entry in entries)
        queue.waiting_parents = sum(it.status == "waiting" and self.store.waits_for_children(it) for it in entries)
        queue.waiting_for_signals = sum(entry.waits_for_signal for entry in entries)
        return queue


def _essence(request: Any) -> Any:
    """What the repeat of a request must have too. A sender of another release can differ in the rest."""
    same = copy.deepcopy(request)
    if isinstance(same, pb.SendSignalRequest):
        same.body, same.text = b"", ""
    for batch in getattr(same, "pushes", [same]):
        for item in getattr(batch, "items", ()):
            item.ClearField("key_scope")
            item.ClearField("max_age")
    return same


def _leases(request: pb.AckRequest | pb.RenewRequest | pb.ReleaseRequest) -> Iterable[int]:
    if request.ids:
        raise unsupported("report on a job by its id")
    return request.leases
