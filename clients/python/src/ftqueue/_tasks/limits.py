"""The cluster's limits, checked before a call."""

import hashlib
from collections.abc import Mapping

from .._plain import clock, convert
from ..values import NewItem

# The longest Commit.
MAX_REQUEST = convert.MAX_BYTES + (8 << 10)
_MAX_NAME = 100
_MAX_HEADERS = 16
# The bytes of headers that fit beside any body.
_SHORT_HEADERS = 4096
# The most bytes of a body and its headers together.
_MAX_PAYLOAD = convert.MAX_BYTES + _SHORT_HEADERS
_MAX_AHEAD = 366 * 86_400
_MAX_SIGNAL = 16 << 10


def fits(item: NewItem, headers: Mapping[str, str]) -> bool:
    """Whether the cluster takes the item with these headers in the place of its own."""
    return len(headers) <= _MAX_HEADERS and len(convert.new_item(item).body) + header_bytes(headers) <= _MAX_PAYLOAD


def has_room(item: NewItem, headers: Mapping[str, str]) -> bool:
    """`fits` for headers that a job can do without. Short ones stay short, because 100 children share a request."""
    return fits(item, headers) and not header_bytes(item.headers) <= _SHORT_HEADERS < header_bytes(headers)


def header_bytes(headers: Mapping[str, str]) -> int:
    return sum(len(name.encode()) + len(value.encode()) for name, value in headers.items())


def shortened(name: str) -> str:
    """The name if it has up to 100 bytes. Otherwise its first 35 bytes, `#`, and its SHA-256 in hex."""
    data = name.encode(errors="surrogatepass")
    if len(data) <= _MAX_NAME:
        return name
    return f"{data[:35].decode(errors='ignore')}#{hashlib.sha256(data).hexdigest()}"


def check_name(what: str, name: str) -> None:
    if not 1 <= len(name.encode()) <= _MAX_NAME:
        raise ValueError(f"the name of a {what} must have 1 to {_MAX_NAME} bytes: {name!r}")


def check_signal(name: str, body: bytes) -> None:
    check_name("signal", name)
    if len(body) > _MAX_SIGNAL:
        raise ValueError(f"the value of the signal {name!r} has {len(body):,} bytes, but can have up to 16 KiB")


def ahead(item: NewItem) -> float:
    """In how many seconds it is due."""
    return item.due_time.timestamp() - clock.now().timestamp() if item.due_time else convert.seconds(item.delay or 0)


def check_item(item: NewItem) -> int:
    """Returns the item's bytes in a request. Raises `ValueError` or `TypeError` if the cluster would refuse it."""
    message = convert.new_item(item)
    if len(message.body) > convert.MAX_BYTES:
        raise ValueError(
            f"its arguments have {len(message.body):,} bytes, but can have up to 1 MiB: {convert.SEND_A_NAME}"
        )
    if len(item.headers) > _MAX_HEADERS:
        raise ValueError(f"it can have {_MAX_HEADERS} headers, including the header `task`")
    if (size := len(message.body) + header_bytes(item.headers)) > _MAX_PAYLOAD:
        raise ValueError(f"its arguments and headers have {size:,} bytes, but can have up to 1 MiB and 4 KiB")
    if not -9 <= item.priority <= 9:
        raise ValueError(f"its priority must be -9 to 9, not {item.priority}")
    if item.delay is not None and item.due_time is not None:
        raise ValueError("it cannot have both delay and due_time")
    if ahead(item) > _MAX_AHEAD:
        raise ValueError("it cannot be due in more than 366 days")
    if item.ttl is not None and not 0 < convert.seconds(item.ttl) <= _MAX_AHEAD:
        raise ValueError("its ttl must be 1 ms to 366 days")
    if item.max_age is not None and (item.ttl is not None or not 1 <= convert.seconds(item.max_age) <= _MAX_AHEAD):
        raise ValueError("its max_age must be 1 s to 366 days, and it cannot have a ttl too")
    if any(convert.seconds(time or 0) > _MAX_AHEAD for time in (item.keep_key, item.key_window)):
        raise ValueError("its keep_keys and key_window can be up to 366 days")
    if len(item.key_scope.encode()) > _MAX_NAME:
        raise ValueError(f"its key_scope can have {_MAX_NAME} bytes")
    if item.replace and not item.key:
        raise ValueError("replace needs a key")
    if item.max_delay is not None and not (item.replace and 0.001 <= convert.seconds(item.max_delay) <= _MAX_AHEAD):
        raise ValueError("its max_delay needs replace, and must be 1 ms to 366 days")
    return message.ByteSize()
