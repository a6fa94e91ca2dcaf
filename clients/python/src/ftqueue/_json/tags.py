"""Common values that no annotation describes, such as that of `uuid.uuid4`: their JSON, and tags for their classes.

A tag is None for plain JSON, the name of a class, or a container's name and the tags of its members.
"""

from pathlib import Path
from typing import Any

from .hints import ATOMS, SCALARS

_SCALARS: dict[type, Any] = {**SCALARS, Path: (str, Path), bytes: (bytes.hex, bytes.fromhex)}
_READERS = {kind.__name__: read for kind, (_, read, *_) in _SCALARS.items()}
_CONTAINERS = {kind.__name__: kind for kind in (list, tuple, set, frozenset, dict)}


def tagged(value: Any) -> tuple[Any, Any]:
    """Raises `TypeError` for any other class."""
    kind: type = Path if isinstance(value, Path) else dict if isinstance(value, dict) else type(value)
    if kind in ATOMS:
        return value, None
    if kind in _SCALARS:
        return _SCALARS[kind][0](value), kind.__name__
    if kind not in _CONTAINERS.values():
        raise TypeError(f"a {kind.__name__} cannot be written as JSON")
    pairs = [tagged(each) for each in (map(list, value.items()) if kind is dict else value)]
    tags = [tag for _, tag in pairs]
    if kind in (list, dict) and not any(tags) and (kind is list or all(type(key) is str for key in value)):
        return value, None
    return [plain for plain, _ in pairs], [kind.__name__, *tags]


def untagged(plain: Any, tag: Any) -> Any:
    """Raises `LookupError` or one of `MISFITS` if they do not belong together."""
    if not tag:
        return plain
    if isinstance(tag, str):
        return _READERS[tag](plain)
    return _CONTAINERS[tag[0]](untagged(*pair) for pair in zip(plain, tag[1:], strict=True))
