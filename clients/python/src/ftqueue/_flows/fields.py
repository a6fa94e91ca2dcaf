"""A canonical form of a spawn's input: one short hash for each path of fields, such as `order.lines[].price`.

The order of keys and of the members of arrays does not count: JSON cannot tell which arrays were sets. A path that only
one of two runs has is a new or a removed field, and does not count either. Nor does a field that was left
to its default, which can be a new UUID in each run.
"""

import base64
import contextlib
import dataclasses
import hashlib
import json
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from .._json.hints import ATOMS, is_model
from .._json.unset import fields_of

# Further paths are not checked.
_MOST = 24
_BYTES = 3
# In place of a hash. It holds for all children, because another release can leave the default to other ones.
_IGNORED = bytes(_BYTES)


class Fields:
    """Continues the hashes in a text that `str` has given."""

    def __init__(self, text: str = "") -> None:
        data = b""
        with contextlib.suppress(ValueError, TypeError):
            data = base64.b64decode(text)
        parts = [data[at : at + _BYTES] for at in range(0, len(data), _BYTES)]
        self._hashes = dict(zip(parts[::2], parts[1::2], strict=False))
        self._paths: dict[bytes, str] = {}

    def add(self, task: str, body: bytes | str, ignored: Iterable[str] = ()) -> None:
        """The next child, with the paths that `defaulted` has given."""
        starts = tuple(f"the field {path[1:]}{end}" for path in ignored for end in ".[")
        for path, leaves in (("its task", [task]), *_leaves(json.loads(body))):
            key = _hash(ascii(path).encode())
            if key in self._hashes or len(self._hashes) < _MOST:
                self._paths[key] = path
                before = self._hashes.get(key, b"")
                if before == _IGNORED or f"{path}.".startswith(starts):
                    self._hashes[key] = _IGNORED
                else:
                    self._hashes[key] = _hash(before + ascii(sorted(map(ascii, leaves))).encode())

    def difference(self, earlier: "Fields") -> str | None:
        """The first path that both have, with other values."""
        for key, path in self._paths.items():
            if len({self._hashes[key], earlier._hashes.get(key, _IGNORED)} - {_IGNORED}) > 1:
                return path
        return None

    def __str__(self) -> str:
        return base64.b64encode(b"".join(key + each for key, each in self._hashes.items())).decode()


def defaulted(value: Any, path: str = "") -> Iterator[str]:
    """The paths of the fields whose values their classes have chosen."""
    kind: Any = type(value)
    if kind in ATOMS:
        return
    if isinstance(value, list | tuple | set | frozenset):
        for each in value:
            yield from defaulted(each, f"{path}[]")
        return
    for name, each in (value if isinstance(value, Mapping) else fields_of(value)).items():
        if is_model(kind) and (field := kind.model_fields.get(name)):
            is_default, name = name not in value.model_fields_set, field.serialization_alias or name
        elif dataclasses.is_dataclass(kind):
            # It does not record which fields were given, so this takes each that may have been made.
            factory = kind.__dataclass_fields__[name].default_factory
            is_default = factory not in (dataclasses.MISSING, list, dict, set)
        else:
            is_default = False
        yield from [f"{path}.{name}"] if is_default else defaulted(each, f"{path}.{name}")


def _leaves(arguments: Any) -> Iterator[tuple[str, list[Any]]]:
    """By path, the shortest first: the plain values, and the lengths of the arrays."""
    level: dict[str, list[Any]] = {"": [arguments]}
    while level:
        below = defaultdict[str, list[Any]](list)
        for path, values in sorted(level.items()):
            leaves = []
            for value in values:
                if type(value) is dict:
                    for name, each in value.items():
                        below[f"{path}.{name}"].append(each)
                elif type(value) is list:
                    below[f"{path}[]"] += value
                    leaves.append([len(value)])
                else:
                    leaves.append(value)
            if leaves:
                yield f"the field {path[1:]}", leaves
        level = below


def _hash(data: bytes) -> bytes:
    return hashlib.blake2b(data, digest_size=_BYTES).digest()
