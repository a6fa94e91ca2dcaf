"""The words in which `fake_cases.py` is written. Requests and responses are protobuf's JSON, with the fields' own names.

`Q` and `OTHER` stand for queues of the case, and `TOPIC` for its topic. A lease is given as the number of its delivery.
"""

from dataclasses import dataclass, field
from typing import Any

Q, OTHER, TOPIC = "<queue>", "<other>", "<topic>"
HOUR, YEAR = 3600, 366 * 86_400


@dataclass
class Refused:
    """The call fails for this reason, and its message names the field."""

    reason: str
    field: str = ""


@dataclass
class Near:
    """A time that is left, in seconds. A cluster has used up some of it."""

    least: float
    most: float


@dataclass
class In:
    """The time of day in so many seconds."""

    seconds: float


@dataclass
class Call:
    """`expected` has some fields of the response. A list in it must have the same length, and None means not set."""

    method: str
    request: dict[str, Any]
    expected: dict[str, Any] | Refused = field(default_factory=dict)


@dataclass
class After:
    """A fake's clock moves by so many seconds, and the call must then succeed. On a cluster, it is repeated until it does."""

    seconds: float
    call: Call


Step = Call | After


def invalid(field: str) -> Refused:
    return Refused("FIELD_OUT_OF_RANGE", field)


def expect(call: Call, expected: dict[str, Any] | Refused) -> Call:
    return Call(call.method, call.request, expected)


def settings(queue: str = Q, **fields: Any) -> Call:
    return Call("SetQueue", {"queue": queue, **fields})


def policy(queue: str = Q, **fields: Any) -> Call:
    """The response must show these values."""
    return expect(settings(queue, policy=fields), {"queue": {"policy": fields}})


def push(*items: dict[str, Any], ids: list[int] | None = None, queue: str = Q) -> Call:
    return Call("Push", {"queue": queue, "items": list(items)}, {} if ids is None else {"ids": ids})


def receive(*wanted: int | dict[str, Any], most: int = 100, queue: str = Q) -> Call:
    """It gets exactly these jobs, each an id or some fields."""
    items = [{"id": it} if isinstance(it, int) else it for it in wanted]
    return Call("Receive", {"queues": [queue], "max_items": most, "wait": "0s"}, {"items": items})


def ack(delivery: int) -> Call:
    return Call("Ack", {"leases": [delivery]}, {"lost": []})


def fail(delivery: int, **fields: Any) -> Call:
    return Call("Release", {"leases": [delivery], "error": "no", **fields}, {"lost": []})


def job(id: int, queue: str = Q, /, **fields: Any) -> Call:
    return Call("GetItem", {"queue": queue, "id": id}, {"item": fields})


def by_key(which: dict[str, str], queue: str = Q, /, **fields: Any) -> Call:
    return Call("GetItem", {"queue": queue, **which}, {"item": fields})


def gone(id: int) -> Call:
    return expect(job(id), Refused("ITEM_NOT_FOUND"))


def shows(queue: str = Q, /, **fields: Any) -> Call:
    return Call("GetQueue", {"queue": queue}, {"queue": fields})


def change(action: str, *ids: int, changed: int, **fields: Any) -> Call:
    return Call("ChangeItems", {"queue": Q, "action": f"ACTION_{action}", "ids": list(ids), **fields}, {"changed": changed})


def find(*ids: int, queue: str = Q, **wanted: Any) -> Call:
    return Call("FindItems", {"queue": queue, "filter": wanted, "ids_only": True}, {"ids": list(ids)})


def save(delivery: int, version: int, **fields: Any) -> Call:
    return Call("Save", {"lease": delivery, "version": version, **fields})


def signal(name: str, ends: bool = False, **fields: Any) -> Call:
    """For job 1, unless a key or another id is given."""
    which = {} if "key" in fields else {"id": 1}
    return Call("SendSignal", {"queue": Q, "name": name, **which, **fields}, {"ended_wait": ends})


def change_flow(action: str, jobs: int, descendants: int, **which: Any) -> Call:
    request = {"queue": Q, "action": f"ACTION_{action}", **(which or {"id": 1})}
    return Call("ChangeFlow", request, {"jobs": jobs, "descendants": descendants, "next_page_token": ""})


def schedule(cron: str = "@yearly", **fields: Any) -> Call:
    return Call("SetSchedule", {"schedule": {"queue": Q, "name": "s", "cron": cron, **fields}})


def subscribe(queue: str = Q, pattern: str = TOPIC, **fields: Any) -> Call:
    return Call("Subscribe", {"subscription": {"queue": queue, "pattern": pattern, **fields}})


def publish(*items: dict[str, Any], topic: str = TOPIC, **expected: int) -> Call:
    return Call("Publish", {"topic": topic, "items": list(items)}, expected)


def bad_options(field: str, *values: Any) -> list[Call]:
    return [expect(push({field: value}), invalid(field)) for value in values]


def bad_settings(field: str, *values: Any) -> list[Call]:
    return [expect(settings(**{field: value}), invalid(field)) for value in values]


def bad_policies(field: str, *values: Any) -> list[Call]:
    return [expect(policy(**{field: value}), invalid(field)) for value in values]
