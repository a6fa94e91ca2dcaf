"""The cluster's limits, checked before a call."""

from collections.abc import Mapping

_MAX_HEADERS = 16
_MAX_HEADER_BYTES = 4096


def headers_fit(headers: Mapping[str, str]) -> bool:
    size = sum(len(name.encode()) + len(value.encode()) for name, value in headers.items())
    return len(headers) <= _MAX_HEADERS and size <= _MAX_HEADER_BYTES
