"""How arguments, results and the fields of events become a body and a header, and come back.

Unless the task is strict, an argument that is JSON already is neither converted nor checked: programs that send a UUID
as text expect text. So the header names the arguments that were converted. It has three forms:

| header | a worker of 0.4.0 |
| --- | --- |
| `["pet"]` | gets the same values as a newer one |
| `["pet", {"notes": {"pet": …}}]` | ignores the notes, so it reads unset fields as set |
| `{"names": ["pet"], "notes": {"pet": …}}` | would get other values. It cannot read this form, so it leaves the job |

An array can begin with `{"defaults": ["pet/Dog.toy"]}`, which workers up to 0.5.0 ignore: see `note_defaults`.
Beside the notes of an event stands `"event": true`. docs/reference/python-arguments.md has the rules for users.
"""

import contextlib
import dataclasses
import functools
import json
import logging
import math
from collections.abc import Callable, Mapping
from typing import Any, Literal

from .._flows.values import BATCH, LABEL
from .._json.defaults import at_default
from .._json.hints import ATOMS, choices, exceeds_json, names_of_function, resolve, signature_of, split, without_unknown
from .._json.load import MISFITS, expect, load_argument
from .._json.notes import parse, to_text
from .._json.read import Reader
from .._json.trial import Written, write_by_class, write_checked
from .._plain.convert import MAX_BYTES
from ..values import NewItem
from .limits import has_room

log = logging.getLogger("ftqueue")
# The header that names an item's task.
HEADER = "task"
TYPED = "ftqueue-typed"
# A return value travels like one argument with this name.
RETURNED = "value"
# Stands for all the names that `**kwargs` takes.
_OTHERS = "**"
_DEFAULTS = '[{"defaults":'
_AS_JSON = "arrives as plain JSON, not as its annotation says; set strict=True on the task or the app to convert it"


class Codec:
    """Converts the arguments of one function. It reads an annotation at its first use, when its classes exist."""

    _is_result = False

    def __init__(self, function: Callable[..., object], task: str = "", *, strict: bool = False) -> None:
        self._function, self._task, self._strict = function, task, strict
        self._hints: dict[str, Any] = {}
        # By parameter: whether plain JSON can go against its annotation, and no warning has said so.
        self._watched: dict[str, bool] = {}
        self._warned: set[str] = set()

    def encode(self, arguments: Mapping[str, Any]) -> tuple[bytes, dict[str, str]]:
        """The body and the headers for these arguments, which are given by name and without the job.

        Raises:
            TypeError: An argument is neither JSON nor what its annotation says, or would arrive as something else.
        """
        return _encode(arguments, self._write, {}, shared=self._is_result)

    def decode(self, arguments: Mapping[str, Any], headers: Mapping[str, str]) -> dict[str, Any]:
        """The keyword arguments for the function, from a parsed body. Missing and unknown names are left to the call.

        It can run the constructors and validators of the arguments' classes.

        Raises:
            ValueError: The header is malformed, or a value does not fit its annotation. The message names which.
        """
        try:
            return self._decode(arguments, headers)
        except ValueError:
            if not (paths := _split_defaults(headers.get(TYPED, ""))[0]):
                raise
        known = {name: without_unknown(plain, self._hint(name), paths, name) for name, plain in arguments.items()}
        return self._decode(known, headers)

    def _decode(self, arguments: Mapping[str, Any], headers: Mapping[str, str]) -> dict[str, Any]:
        names, notes, event = _parse(headers[TYPED]) if TYPED in headers else (set(), {}, False)
        converted = dict(arguments)
        for name, plain in arguments.items():
            try:
                if name in notes:
                    converted[name] = _read(Reader(event, follow=self._strict), plain, self._hint(name), notes[name])
                elif name in names:
                    converted[name] = load_argument(plain, self._hint(name))
                elif self._strict:
                    converted[name] = _read(Reader(follow=True), plain, self._hint(name), None)
                elif self._is_watched(name) and not _fits(plain, self._hint(name)):
                    self._warn(name, _AS_JSON)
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
                # With this form of the header, a value can be of a subclass, whose own fields the annotation lacks.
                if headers.get(TYPED, "").startswith("{"):
                    raise
                converted |= self.decode({name: without_unknown(plain, self._hint(name))}, headers)
        return converted

    def _cure(self, name: str, plain: Any, *, is_typed: bool) -> str:
        with contextlib.suppress(*MISFITS):
            if without_unknown(plain, self._hint(name)) != plain:
                return ". If a deploy has removed or renamed a field, keep the old one too until its jobs are done"
        return "" if is_typed else ". To take it as plain JSON, give the task strict=False"

    def _write(self, name: str, value: Any, is_json: bool) -> Written | None:
        if is_json and not self._strict:
            if type(value) not in ATOMS and self._is_watched(name) and not _is_plain(value):
                self._warn(name, _AS_JSON)
            return None
        if (hint := self._hint(name)) is Any:
            return None
        if is_json and _is_plain(value):
            Reader(exact=True).read(value, [hint], None)
            return None
        written = write_checked(value, hint, strict=self._strict, shared=self._is_result)
        if written.coerced:
            self._warn(name, "does not fit its annotation, so it arrives changed; with strict=True the send raises")
        return written

    def _warn(self, name: str, what: str) -> None:
        parameter = self._parameter(name)
        self._watched[parameter] = False
        if parameter not in self._warned:
            self._warned.add(parameter)
            log.warning(
                "the %s of the task %s %s", "result" if self._is_result else f"argument {name!r}", self._task, what
            )

    def _is_watched(self, name: str) -> bool:
        if (parameter := self._parameter(name)) not in self._watched:
            # Not `_hint`: a schedule is encoded on import, and an annotation that fails then must not be kept.
            self._watched[parameter] = exceeds_json(self._resolve(parameter))
        return self._watched[parameter]

    def _hint(self, name: str) -> Any:
        if (parameter := self._parameter(name)) not in self._hints:
            self._hints[parameter] = self._resolve(parameter)
        return self._hints[parameter]

    def _resolve(self, parameter: str) -> Any:
        return resolve(self._annotations.get(parameter, Any), names_of_function(self._function))

    def _parameter(self, name: str) -> str:
        return name if name in self._annotations else _OTHERS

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


def passed_on(headers: Mapping[str, str]) -> dict[str, str]:
    """A job can send the headers of its own item. This leaves out those that are about that item alone."""
    return {name: value for name, value in headers.items() if name not in (TYPED, LABEL, BATCH)}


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


def _fits(plain: Any, hint: Any) -> bool:
    try:
        _read(Reader(exact=True), plain, hint, None)
    except MISFITS:
        return False
    return True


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
