"""The calls and fields of proto/ with their options, for the generators of all languages."""

from collections.abc import Iterable, Iterator
from typing import Any

from google.protobuf import descriptor_pb2, descriptor_pool, message_factory


def calls(descriptors: bytes) -> list[Any]:
    """The methods of all services. Exits if an option is missing."""
    pool: Any = descriptor_pool.DescriptorPool()
    protos = descriptor_pb2.FileDescriptorSet.FromString(descriptors).file
    files = [pool.AddSerializedFile(proto.SerializeToString()) for proto in protos]
    found = [call for file in files for service in file.services_by_name.values() for call in service.methods]
    for call in found:
        if not option(call, "repeat"):
            raise SystemExit(f"proto/: the call {call.name} needs the option repeat")
    return found


def option(of: Any, name: str) -> Any:
    """An option of a call, a field or an enum's value; None if it is not set. An enum gives its value's name."""
    parent = getattr(of, "containing_service", None) or getattr(of, "containing_type", None) or of.type
    extension = parent.file.pool.FindExtensionByName(f"ftqueue.v1.{name}")
    options: Any = message_factory.GetMessageClass(extension.containing_type)
    value = options.FromString(of.GetOptions().SerializeToString()).Extensions[extension] or None
    return extension.enum_type.values_by_number[value].name if value and extension.enum_type else value


def inner(field: Any) -> Any:
    """The field's message, if it is one of ours."""
    of = field.message_type
    return of if of and of.file.package == "ftqueue.v1" and not of.GetOptions().map_entry else None


def within(messages: Iterable[Any]) -> Iterator[Any]:
    """Each message, followed by ours that it has at any depth. One can come several times."""
    for message in filter(None, messages):
        yield message
        yield from within(map(inner, message.fields))


def kind(field: Any) -> str:
    """The name of its message, or its type in TypeScript, where `bytes` stands for an array of them."""
    if field.message_type:
        return str(field.message_type.name)
    if field.cpp_type in (field.CPPTYPE_INT64, field.CPPTYPE_UINT64):
        return "bigint"
    if field.cpp_type in (field.CPPTYPE_STRING, field.CPPTYPE_ENUM):
        return "bytes" if field.type == field.TYPE_BYTES else "string"
    return "boolean" if field.cpp_type == field.CPPTYPE_BOOL else "number"


def overrides(call: Any) -> Iterator[tuple[str, int | None, str]]:
    """What replaces the call's `repeat`: a field, its value or None for any, and the `repeat` that holds then."""
    for field in call.input_type.fields:
        if repeat := option(field, "repeat_if_set"):
            yield field.name, None, repeat
        for value in field.enum_type.values if field.enum_type else ():
            if repeat := option(value, "repeat_if_chosen"):
                yield field.name, value.number, repeat
