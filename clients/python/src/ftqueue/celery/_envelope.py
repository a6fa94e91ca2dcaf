"""A message of kombu as an item.

The whole message is the item's body, as JSON, because Celery's headers can exceed the limits of an item's headers.
A message that is too long for an item is compressed in kombu's own way, so that kombu alone can read it.
"""

from datetime import UTC, datetime, timedelta
from typing import Any

from kombu.compression import compress
from kombu.exceptions import OperationalError
from kombu.message import Message
from kombu.utils import json

from ..values import NewItem

# A day less than the replicas accept, in case clocks differ. A worker holds the task for the rest.
_LONGEST_DELAY = timedelta(days=365)
_MAX_BODY = 2**20
_LONGEST_TASK = 1_000


def pack(message: dict[str, Any], what: str) -> NewItem:
    """Raises `OperationalError` if the message is too long. `what` names it there."""
    try:
        body = whole = _dump(message)
    except TypeError:
        # Each unknown option of a send becomes a property. RabbitMQ ignores those, so they can be any object.
        properties = {name: value for name, value in message["properties"].items() if _is_json(value)}
        message = message | {"properties": properties}
        body = whole = _dump(message)
    # Only then, so that operators can read and search all other tasks.
    if len(body) > _MAX_BODY and not message["headers"].get("compression"):
        data, method = compress(message["body"], "zlib")
        body = _dump(message | {"headers": message["headers"] | {"compression": method}, "body": data, "shrunk": True})
    if len(body) > _MAX_BODY:
        sizes = f"{len(body):,} bytes" + ("" if body is whole else f" when compressed, and {len(whole):,} before")
        raise OperationalError(
            f"{what} has {sizes}, but the limit is {_MAX_BODY:,}: "
            "store large data elsewhere, and pass a reference to it (outcome not_executed)"
        )
    priority = min(max(int(message["properties"].get("priority") or 0), 0), 9)
    eta = message["headers"].get("eta")
    headers = _task_header(message, body)
    return NewItem(body, headers=headers, priority=priority, due_time=_due_time(eta) if eta else None)


def unpack(body: bytes, lease: int, attempts: int, channel: object) -> Any:
    """Raises `ValueError` if the item is not a message."""
    try:
        message = json.loads(body)
        properties = message["properties"]
        opened = Message(
            body=message["body"],
            channel=channel,
            delivery_tag=lease,
            content_type=message["content-type"],
            content_encoding=message["content-encoding"],
            headers=message["headers"],
            properties=properties,
            delivery_info=properties["delivery_info"] | {"redelivered": attempts > 1},
            postencode="utf-8",
        )
        if message.get("shrunk"):
            # The sender did not set this header. A receiver could pass it on with a body that is not compressed.
            del opened.headers["compression"]
        return opened
    except Exception as error:
        raise ValueError(f"not a message of Celery: {error!r:.200}") from error


def _dump(message: dict[str, Any]) -> str:
    """The result is ASCII, so its length is its size. Headers come first, so that replicas find the task."""
    return str(json.dumps({"headers": message["headers"]} | message, separators=(",", ":")))


def _task_header(message: dict[str, Any], body: str) -> dict[str, str]:
    """Replicas read the task from the usual beginning of a message. Only other messages need the header."""
    task = message["headers"].get("task")
    if not isinstance(task, str) or body.startswith(f'{{"headers":{{"lang":"py","task":"{task}"'):
        return {}
    return {"task": task} if task.isprintable() and len(task.encode()) <= _LONGEST_TASK else {}


def _is_json(value: object) -> bool:
    try:
        json.dumps(value)
    except TypeError:
        return False
    return True


def _due_time(eta: object) -> datetime | None:
    try:
        time = datetime.fromisoformat(str(eta))
    except ValueError:
        return None
    # Celery's workers also take a time without a zone for UTC.
    time, now = time.replace(tzinfo=time.tzinfo or UTC), datetime.now(UTC)
    return min(time, now + _LONGEST_DELAY) if time > now else None
