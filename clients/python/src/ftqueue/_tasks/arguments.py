"""How arguments, results and the fields of events become a body and a header, and come back.

A sender checks each argument against its annotation, and a worker converts it by its own. The header names the
arguments that are not plain JSON. It has three forms:

| header | a reader that ignores notes |
| --- | --- |
| `["pet"]` | gets the same values as any other |
| `["pet", {"notes": {"pet": …}}]` | reads unset fields as set |
| `{"names": ["pet"], "notes": {"pet": …}}` | would get other values, so this form shuts it out |

An array can begin with `{"defaults": ["pet/Dog.toy"]}`: see `note_defaults`.
Beside the notes of an event stands `"event": true`. docs/reference/python-arguments.md has the rules for users.
"""

import contextlib
import dataclasses
import functools
import json
import math
from collections.abc import Callable, Generator, Mapping
from typing import Any, Literal

from .._flows.values import BATCH, LABEL
from .._json.defaults import at_default
from .._json.hints import ATOMS, choices, names_of_function, resolve, signature_of, split, without_unknown
from .._json.load import MISFITS, expect, load_argument
from .._json.notes import parse, to_text
from .._json.read import Reader
from .._json.trial import Written, write_by_class, write_checked
from .._logger import log
from .._plain.convert import MAX_BYTES
from ..values import NewItem
from .limits import has_room

# The header that names an item's task.
HEADER = "task"
TYPED = "ftqueue-typed"
# The time zone of the schedule that has sent an item.
ZONE = "ftqueue-time-zone"
# A return value travels like one argument with this name.
RETURNED = "value"
# Stands for all the names that `**kwargs` takes.
_OTHERS = "**"
_DEFAULTS = '[{"defaults":'


class Codec:
    """Converts the arguments of one function. It reads an annotation at its first use, when its classes exist."""

    _is_result = False

    def __init__(self, function: Callable[..., object]) -> None:
        self._function = function
        self._hints: dict[str, Any] = {}

    def encode(self, arguments: Mapping[str, Any], *, checked: bool = True) -> tuple[bytes, dict[str, str]]:
        """The body and the headers for these arguments, which are given by name and without the job.

        Args:
            checked: False takes JSON as it is, whatever its annotation says. See `_flows.unchecked`.

        Raises:
            TypeError: An argument does not fit its annotation, or would arrive as something else.
        """
        return _encode(arguments, functools.partial(self._write, checked), {}, shared=self._is_result)

    def decode(self, arguments: Mapping[str, Any], headers: Mapping[str, str]) -> dict[str, Any]:
        """The keyword arguments for the function, from a parsed body. Missing and unknown names are left to the call.

        It can run the constructors and validators of the arguments' classes.

        Raises:
            ValueError: The header is malformed, or a value does not fit its annotation. The message names which.
        """
        try:
            return self._decode(arguments, headers)
        except ValueError:
            # With this form of the header, a value can be of a subclass, whose own fields the annotation lacks.
            if headers.get(TYPED, "").startswith("{"):
                raise
        paths, known = _split_defaults(headers.get(TYPED, ""))[0], dict(arguments)
        with contextlib.suppress(RecursionError):
            known = {name: without_unknown(plain, self._hint(name), paths, name) for name, plain in arguments.items()}
        return self._decode(known, headers)

    def _decode(self, arguments: Mapping[str, Any], headers: Mapping[str, str]) -> dict[str, Any]:
        names, notes, event = _parse(headers[TYPED]) if TYPED in headers else (set(), {}, False)
        converted = dict(arguments)
        for name, plain in arguments.items():
            try:
                if name in notes:
                    converted[name] = _read(Reader(event, follow=True), plain, self._hint(name), notes[name])
                elif name in names:
                    converted[name] = load_argument(plain, self._hint(name))
                else:
                    converted[name] = _read(Reader(follow=True), plain, self._hint(name), None)
            except MISFITS as error:
                cure = self._cure(name, plain, is_typed=name in notes or name in names)
                raise ValueError(f"argument {name!r}: {error}{cure}") from error
        return converted

    def decode_known(self, arguments: Mapping[str, Any], headers: Mapping[str, str]) -> dict[str, Any]:
        """For a reader that must not wait for other code: it leaves out the fields that its own dataclasses lack."""
        converted: dict[str, Any] = {}
        for name, plain in arguments.items():
            try:
                converted |= self.decode({name: plain}, headers)
            except ValueError:
                if headers.get(TYPED, "").startswith("{"):
                    raise
                converted |= self.decode({name: without_unknown(plain, self._hint(name))}, headers)
        return converted

    def _cure(self, name: str, plain: Any, *, is_typed: bool) -> str:
        with contextlib.suppress(*MISFITS):
            if without_unknown(plain, self._hint(name)) != plain:
                return ". If a deploy has removed or renamed a field, keep the old one too until its jobs are done"
        return "" if is_typed else f". To take it as it is, add {type(plain).__name__} to its annotation"

    def _write(self, checked: bool, name: str, value: Any, is_json: bool) -> Written | None:
        if (is_json and not checked) or (hint := self._hint(name)) is Any:
            return None
        if is_json and _is_plain(value):
            Reader(exact=True).read(value, [hint], None)
            return None
        return write_checked(value, hint, strict=checked, shared=self._is_result)

    def _hint(self, name: str) -> Any:
        parameter = name if name in self._annotations else _OTHERS
        if parameter not in self._hints:
            hint = resolve(self._annotations.get(parameter, Any), names_of_function(self._function))
            # A wrapper that runs a generator keeps its annotation, as the methods of `Client` do.
            self._hints[parameter] = (
                (Any, *split(hint)[1])[-1] if self._is_result and split(hint)[0] is Generator else hint
            )
        return self._hints[parameter]

    @functools.cached_property
    def _annotations(self) -> dict[str, Any]:
        try:
            signature = signature_of(self._function)
        except ValueError:
            # A step can be a built-in function.
            return {}
        if self._is_result:
            return {RETURNED: signature.return_annotation}
        named = [each for each in signature.parameters.values() if each.kind is not each.POSITIONAL_ONLY]
        return {_OTHERS if each.kind is each.VAR_KEYWORD else each.name: each.annotation for each in named}


class ReturnCodec(Codec):
    """Converts the return value of one function, under the name `RETURNED`."""

    _is_result = True

    @functools.cached_property
    def admits_none(self) -> bool:
        """Also true without an annotation."""
        kinds = map(split, choices([self._hint(RETURNED)]))
        return any(kind in (Any, type(None)) or (kind is Literal and None in parts) for kind, parts in kinds)


def is_typed(name: str, headers: Mapping[str, str]) -> bool:
    """Whether the sender has converted this argument. Raises `ValueError` if the header is malformed."""
    return TYPED in headers and name in _parse(headers[TYPED])[0]


def passed_on(headers: Mapping[str, str]) -> dict[str, str]:
    """A job can send the headers of its own item. This leaves out those that are about that item alone."""
    return {name: value for name, value in headers.items() if name not in (TYPED, LABEL, BATCH, ZONE)}


def note_defaults(item: NewItem, arguments: Mapping[str, Any]) -> NewItem:
    """Names the fields that have their default, so that a worker whose classes lack them can still run the job."""
    header = item.headers.get(TYPED, "")
    if (noted := with_defaults(header, arguments)) == header:
        return item
    headers = {**item.headers, TYPED: noted}
    return dataclasses.replace(item, headers=headers) if has_room(item, headers) else item


def with_defaults(header: str, arguments: Mapping[str, Any]) -> str:
    """`note_defaults` for the text of the header."""
    # With the other form of the header, a value can be of a subclass, whose own fields the annotation lacks.
    if not header.startswith("["):
        return header
    paths = [path for name, value in arguments.items() for path in at_default([value], name)]
    return f"{_DEFAULTS}{to_text(paths)}}},{header[1:]}" if paths else header


def without_defaults(headers: Mapping[str, str]) -> Mapping[str, str]:
    """The headers as they were before `note_defaults`."""
    return {**headers, TYPED: _split_defaults(headers[TYPED])[1]} if TYPED in headers else headers


def _split_defaults(header: str) -> tuple[set[str], str]:
    with contextlib.suppress(*MISFITS):
        if header.startswith(_DEFAULTS):
            paths, end = json.JSONDecoder().raw_decode(header, len(_DEFAULTS))
            return set(paths), "[" + header[end:].removeprefix("},")
    return set(), header


def encode_by_class(arguments: Mapping[str, Any]) -> tuple[bytes, dict[str, str]]:
    """`Codec.encode` for an event, whose sender has no function."""
    return _encode(
        dict(arguments),
        lambda _, value, is_json: None if is_json else write_by_class(value),
        {"event": True},
        shared=True,
    )


def _encode(
    arguments: Mapping[str, Any],
    write: Callable[[str, Any, bool], Written | None],
    more: dict[str, Any],
    *,
    shared: bool,
) -> tuple[bytes, dict[str, str]]:
    text, written = _text_if_json(arguments), {}
    for name, value in arguments.items():
        try:
            if each := write(name, value, bool(text or _text_if_json(value))):
                written[name] = each
        except Exception as error:
            raise TypeError(f"argument {name!r}: {error}") from error
    if written or not text:
        try:
            text = to_text({**arguments, **{name: each.plain for name, each in written.items()}})
        except ValueError as error:
            raise TypeError(str(error)) from None
    # A lone surrogate, as in a file name that is not UTF-8, becomes JSON's escape for it.
    body = text.encode(errors="backslashreplace")
    # An argument keeps its notes, even if the job is then refused as too long.
    room = MAX_BYTES + 1024 - len(body) if shared else math.inf
    return body, {TYPED: _header(written, more, room)} if written else {}


def _header(written: dict[str, Written], more: dict[str, Any], room: float) -> str:
    names = sorted(written)
    if notes := {name: written[name].note for name in names if written[name].has_note}:
        if any(each.needs_note for each in written.values()):
            return json.dumps({"names": names, "notes": notes, **more}, separators=(",", ":"))
        if len(header := json.dumps([*names, {"notes": notes, **more}], separators=(",", ":"))) <= room:
            return header
        log.warning("no room to note the classes and unset fields of %s: the annotations alone decide", names)
    return json.dumps(names)


def _parse(header: str) -> tuple[set[str], dict[str, Any], bool]:
    try:
        found = parse(header)
        if isinstance(found, list):
            found = (found[-1] if found and isinstance(found[-1], dict) else {}) | {"names": found}
        names = {name for name in expect(found["names"], list, list) if isinstance(name, str)}
        return names, expect(found.get("notes", {}), dict, dict), "event" in found
    except (*MISFITS, KeyError):
        raise ValueError(f"the header {TYPED} is neither a JSON array nor an object with names") from None


def _read(reader: Reader, plain: Any, hint: Any, note: Any) -> Any:
    try:
        return plain if hint is Any else reader.read(plain, [hint], note)
    except (LookupError, AttributeError) as error:
        raise ValueError(f"it does not fit its annotation or the header {TYPED}: {error!r}") from error


def _text_if_json(value: object) -> str:
    try:
        return to_text(value)
    except TypeError:
        return ""
    except ValueError as error:
        raise TypeError(str(error)) from None


def _is_plain(value: Any) -> bool:
    """Whether JSON gives the value back as it is."""
    if type(value) is dict:
        return all(type(key) is str and _is_plain(each) for key, each in value.items())
    return all(map(_is_plain, value)) if type(value) is list else type(value) in ATOMS
