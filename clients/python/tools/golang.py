"""The Go package `api`: a struct for each message, and a method for each call. The output is as gofmt leaves it."""

import re
from typing import Any

import api
from google.protobuf import descriptor_pb2

_Field = descriptor_pb2.FieldDescriptorProto
_SCALARS = {
    _Field.TYPE_BOOL: "bool",
    _Field.TYPE_BYTES: "[]byte",
    _Field.TYPE_STRING: "string",
    _Field.TYPE_INT32: "int32",
    _Field.TYPE_SINT32: "int32",
    _Field.TYPE_INT64: "int64",
    _Field.TYPE_SINT64: "int64",
    _Field.TYPE_UINT32: "uint32",
    _Field.TYPE_UINT64: "uint64",
}
_KNOWN = {"Duration": "*time.Duration", "Timestamp": "time.Time"}
# Go has one scope for all messages, and the plain names of these enums are taken.
_ENUM_PREFIXES = {
    "ftqueue.v1.SignalWait.State": "Wait",
    "ftqueue.v1.ChangeFlowRequest.Action": "Flow",
    "ftqueue.v1.GetJobResponse.State": "Job",
}
# Released programs can compare these fields' structs with ==, which a slice would forbid.
_BEHIND_POINTERS = {
    "ftqueue.v1.ChangeFlowResponse.ids",
    "ftqueue.v1.ChangeFlowResponse.left_dead",
    "ftqueue.v1.ChangeItemsResponse.left_dead",
    "ftqueue.v1.Failure.checkpoint",
    "ftqueue.v1.MoveItemsByIdResponse.left_dead",
    "ftqueue.v1.MoveItemsResponse.left_dead",
    "ftqueue.v1.RetryItemsResponse.left_dead",
    "ftqueue.v1.Usage.resources",
}


def package(calls: list[Any], commented: bytes) -> str:
    """`commented` has the descriptors with their source information."""
    notes = _comments(commented)
    calls = [call for call in calls if call.containing_service.name == "Queues" or call.name == "Status"]
    roots = (root for call in calls for root in (call.input_type, call.output_type))
    messages = {message.full_name: message for message in api.within(roots)}
    parts = ['package api\n\nimport (\n\t"context"\n\t"log/slog"\n\t"time"\n)\n']
    parts += [_method(call, notes) for call in calls]
    for message in messages.values():
        parts += [_struct(message, notes), *(_enum(enum, notes) for enum in message.enum_types)]
    used = (field.enum_type for message in messages.values() for field in message.fields)
    shared = {enum.full_name: enum for enum in used if enum and not enum.containing_type}
    parts += [_enum(enum, notes) for enum in shared.values()]
    return "// Code generated from proto/ by clients/python/tools/generate.py. DO NOT EDIT.\n\n" + "\n".join(parts)


def _comments(commented: bytes) -> dict[str, str]:
    found = {}
    for file in descriptor_pb2.FileDescriptorSet.FromString(commented).file:
        for place in file.source_code_info.location:
            if file.package == "ftqueue.v1" and place.leading_comments and len(place.path) % 2 == 0:
                node: Any = file
                name = file.package
                for number, index in zip(place.path[::2], place.path[1::2], strict=True):
                    part = node.DESCRIPTOR.fields_by_number[number].name
                    if part == "options":
                        break
                    node = getattr(node, part)[index]
                    name += f".{node.name}"
                else:
                    found[name] = place.leading_comments
    return found


def _note(text: str, indent: str = "") -> str:
    return "".join(f"{indent}// {line.strip()}".rstrip() + "\n" for line in text.splitlines())


def _name(name: str) -> str:
    camel = "".join(word[0].upper() + word[1:] for word in name.split("_"))
    return re.sub(r"(Id|Json|Ttl|Tls)(?=s?([A-Z]|$))", lambda match: match[0].upper(), camel)


def _method(call: Any, notes: dict[str, str]) -> str:
    request, response = _name(call.input_type.name), _name(call.output_type.name)
    # The client names every request that can have a name.
    repeatable = str(api.option(call, "repeat") != "REPEAT_UNSAFE").lower()
    name = ", Name: &request.Request" if "request" in call.input_type.fields_by_name else ""
    path = f"/{call.containing_service.full_name}/{call.name}"
    body = f'\tcall := Call{{Path: "{path}", Request: &request, Repeatable: {repeatable}{name}}}\n'
    for field, value, repeat in reversed(list(api.overrides(call))):
        given = f"request.{_name(field)}"
        body += f"\tif {f'isSet({given})' if value is None else f'{given} == {value}'} {{\n"
        body += f"\t\tcall.Repeatable = {str(repeat != 'REPEAT_UNSAFE').lower()}\n\t}}\n"
    head = f"func (c Client) {_name(call.name)}(ctx context.Context, request {request}) (*{response}, error)"
    return f"{_note(notes[call.full_name])}{head} {{\n{body}\treturn invoke[{response}](ctx, c, call)\n}}\n"


def _struct(message: Any, notes: dict[str, str]) -> str:
    fields = ""
    for field in message.fields:
        tag = f"{field.number}{',zigzag' if field.type in (field.TYPE_SINT32, field.TYPE_SINT64) else ''}"
        fields += _note(notes[field.full_name], "\t") + f'\t{_name(field.name)} {_type(field)} `wire:"{tag}"`\n'
    return f"{_note(notes[message.full_name])}type {_name(message.name)} struct {{\n{fields}}}\n"


def _enum(enum: Any, notes: dict[str, str]) -> str:
    prefix = _ENUM_PREFIXES.get(enum.full_name, "")
    values = "".join(
        _note(notes[f"{enum.full_name}.{value.name}"], "\t")
        + f"\t{prefix}{_name(value.name.lower())} {prefix}{enum.name} = {value.number}\n"
        for value in enum.values
    )
    kind = prefix + enum.name
    stem = enum.values[0].name.removesuffix("UNSPECIFIED")
    words = ", ".join(f'{value.number}: "{value.name.removeprefix(stem).lower()}"' for value in enum.values)
    return (
        f"{_note(notes[enum.full_name])}type {kind} int32\n\nconst (\n{values})\n\n"
        "// String returns the value as a word, or as a number if it is of a newer release.\n"
        f"func (v {kind}) String() string {{\n\treturn word(v, map[{kind}]string{{{words}}})\n}}\n\n"
        "// LogValue gives a log in JSON the word too.\n"
        f"func (v {kind}) LogValue() slog.Value {{\n\treturn slog.StringValue(v.String())\n}}\n"
    )


def _type(field: Any) -> str:
    message = field.message_type
    if message and message.GetOptions().map_entry:
        return "map[{}]{}".format(*map(_type, message.fields))
    if message and not api.inner(field):
        return _KNOWN[message.name]
    named = message or field.enum_type
    kind = _ENUM_PREFIXES.get(named.full_name, "") + _name(named.name) if named else _SCALARS[field.type]
    if field.is_repeated:
        kind = f"[]{kind}"
    if field.full_name in _BEHIND_POINTERS:
        return f"*{kind}"
    return f"*{kind}" if field.has_presence and not api.option(field, "always_set") else kind
