"""A message of kombu as an item.

The whole message is the item's body, as JSON, because Celery's headers can exceed the limits of an item's headers.
"""

from datetime import UTC, datetime, timedelta
from typing import Any

from kombu.message import Message
from kombu.utils import json

from ..values import NewItem

# A day less than the replicas accept, in case clocks differ. A worker holds the task for the rest.
_LONGEST_DELAY = timedelta(days=365)


def pack(message: dict[str, Any]) -> NewItem:
    # Headers first, so that `ftqueue peek` shows the task's name.
    body = json.dumps({"headers": message["headers"]} | message, separators=(",", ":"))
    priority = min(max(int(message["properties"].get("priority") or 0), 0), 9)
    eta = message["headers"].get("eta")
    return NewItem(body, priority=priority, due_time=_due_time(eta) if eta else None)


def unpack(body: bytes, lease: int, attempts: int, channel: object) -> Any:
    """Raises `ValueError` if the item is not a message."""
    try:
        message = json.loads(body)
        properties = message["properties"]
        return Message(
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
    except Exception as error:
        raise ValueError(f"not a message of Celery: {error!r:.200}") from error


def _due_time(eta: object) -> datetime | None:
    try:
        time = datetime.fromisoformat(str(eta))
    except ValueError:
        return None
    # Celery's workers also take a time without a zone for UTC.
    time, now = time.replace(tzinfo=time.tzinfo or UTC), datetime.now(UTC)
    return min(time, now + _LONGEST_DELAY) if time > now else None
