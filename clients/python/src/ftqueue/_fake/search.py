"""The fake's answers to the calls that find jobs, and that retry, cancel or remove them."""

import math
from collections.abc import Callable, Collection, Iterable
from typing import Any

from .._plain import pb
from .store import CAUSES, Entry, Store, unsupported

# By field of a filter: whether a job matches its value.
_TESTS: dict[str, Callable[[Entry, pb.Item, Any], bool]] = {
    "states": lambda _, item, states: item.state in states,
    "group": lambda _, item, group: item.group == group,
    "key": lambda _, item, key: item.key == key,
    "task": lambda _, item, task: item.task == task,
    "error": lambda _, item, text: text in item.last_error,
    "body": lambda _, item, text: text.encode() in item.body,
    "headers": lambda _, item, headers: dict(headers).items() <= dict(item.headers).items(),
    "since_time": lambda _, item, time: item.push_time.ToMilliseconds() >= time.ToMilliseconds(),
    "before_time": lambda _, item, time: item.push_time.ToMilliseconds() < time.ToMilliseconds(),
    "cause": lambda entry, _, cause: entry.cause == CAUSES[cause],
    "source_queue": lambda _, item, queue: item.HasField("source") and queue in ("", item.source.queue),
    "source_ids": lambda _, item, ids: item.source.id in ids,
    "parent": lambda _, item, parent: item.parent == parent,
    "has_children": lambda entry, *_: bool(entry.children),
}


def select(store: Store, queue: str, wanted: pb.ItemFilter) -> list[Entry]:
    store.existing(queue)
    fields = {field.name: value for field, value in wanted.ListFields()}
    if unknown := fields.keys() - _TESTS.keys():
        raise unsupported(f"find jobs by {min(unknown)}")
    shown = ((entry, store.show(entry)) for entry in store.of_queue(queue))
    return [entry for entry, item in shown if all(_TESTS[name](entry, item, it) for name, it in fields.items())]


def in_state(state: Any, key: str = "") -> pb.ItemFilter:
    """Without a state, it matches any."""
    return pb.ItemFilter(states=[state] if state else [], key=key)


def page(store: Store, request: pb.ListItemsRequest | pb.FindItemsRequest, wanted: pb.ItemFilter) -> dict[str, Any]:
    found = [it for it in select(store, request.queue, wanted) if it.item.id > int(request.page_token or 0)]
    size = min(request.page_size or 100, 1000)
    token = str(found[size - 1].item.id) if len(found) > size else ""
    return {"items": map(store.show, found[:size]), "next_page_token": token}


def find(store: Store, request: pb.FindItemsRequest) -> dict[str, Any]:
    if request.ids_only:
        fields = {"ids": [it.item.id for it in select(store, request.queue, request.filter)]}
    else:
        fields = page(store, request, request.filter)
    return {**fields, "next_lease": store.last_lease + 1}


def is_duplicate(store: Store, entry: Entry, chosen: Collection[Entry] = ()) -> bool:
    """Whether a dead job stays, because its key or that of an ancestor was used since. Of the `chosen`, the newest comes back."""
    if entry.parent and is_duplicate(store, entry.parent):
        return True
    item, queue = entry.item, store.queues.get(entry.item.queue)
    if entry.status != "dead" or not item.key or not queue:
        return False
    if not queue.policy.keep_keys.seconds or queue.policy.key_window.seconds:
        return False
    same = store.with_key(item.queue, item.key, item.key_scope)
    last = [it for it in same if it.status == "dead"][-1]
    return (
        queue.is_kept(item, store.now)
        or (not item.replace and (entry.is_superseded or last.is_superseded))
        or any(it.status != "dead" and not (item.replace and it.item.replace) for it in same)
        or (not item.replace and last is not entry and (last.first_cause == "failed" or last in chosen))
    )


def change(
    store: Store, queue: str, action: str, ids: Iterable[int], wanted: pb.ItemFilter, before_lease: int = 0
) -> tuple[int, int]:
    """Returns how many jobs it has changed, and skipped. Without ids, it takes the first 1,000 that match."""
    chosen, changed = set(ids), 0
    found = [it for it in select(store, queue, wanted) if not chosen or it.item.id in chosen]
    found = [it for it in found[:1000] if it.item.lease < (before_lease or math.inf)]
    dead = [it for it in found if it.status == "dead" and action.startswith("retry")]
    skipped = {it for it in dead if is_duplicate(store, it, dead)}
    for entry in (it for it in found if it not in skipped):
        if action == "remove":
            store.remove(entry)
        elif action == "cancel" and entry.status != "dead":
            if entry.status == "leased":
                store.cancelled.add(entry.item.lease)
            entry.item.last_error = "cancelled"
            store.kill(entry, "cancelled")
            if entry.is_outdated:
                store.remove(entry, is_replaced=True)
        elif action == "cancel" and entry.cause == "failed":
            entry.cause, last = "cancelled", entry.item.last_error
            entry.item.last_error = f"cancelled; last error: {last}" if last else "cancelled"
        elif action != "cancel" and entry.status == "dead" and not entry.is_outdated_handler:
            entry.item.attempts, entry.expiry, entry.cause = 0, math.inf, ""
            entry.item.ClearField("expire_time")
            store.make_ready(entry)
            entry.awaited = entry.handlers_of_flow
        elif action == "retry_now" and entry.waits_for_signal and not entry.item.saved.wait_for.name:
            entry.item.saved.wait_for.state = pb.SignalWait.STATE_TIMED_OUT
        elif action == "retry_now" and entry.status == "waiting" and entry.due > store.now:
            entry.due, entry.place = store.now, min(entry.place, (store.now, entry.place[1]))
        else:
            continue
        changed += 1
    return changed, len(skipped)


def get_key(store: Store, request: pb.GetKeyRequest) -> dict[str, Any]:
    queue = store.existing(request.queue)
    until, holder = queue.kept(request.key, request.key_scope)
    left = {"seconds": int(until - store.now)} if until > store.now else None
    if not (left and queue.policy.key_window.seconds):
        live = [it for it in store.with_key(request.queue, request.key, request.key_scope) if it.status != "dead"]
        waiting = [it for it in live if it.status == "waiting" and (it.waits_for_signal or not it.has_begun_flow)]
        holders = [] if queue.policy.key_window.seconds else waiting or (live if queue.policy.keep_keys.seconds else [])
        holder = holders[-1].item.id if holders else 0
    return {"taken": bool(holder or left), "holder": holder, "kept_for": left}
