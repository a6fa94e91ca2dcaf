"""TypeScript types for the JSON that the web console reads.

It calls `Queues` in protobuf's JSON mapping, which leaves defaults out. It reads `Monitor` by GET. There, fields keep
their names and their defaults, and all integers are numbers.
"""

from typing import Any

import api


def types(calls: list[Any]) -> str:
    return "".join(
        _namespace(service, [call for call in calls if call.containing_service.name == service])
        for service in ("Queues", "Monitor")
    )


def _namespace(service: str, calls: list[Any]) -> str:
    bodies = {"Responses": [f"{call.name}: {call.output_type.name}" for call in calls]}
    for message in api.within(call.output_type for call in calls):
        bodies[message.name] = [_member(field, service == "Monitor") for field in message.fields]
    interfaces = "".join(f"  interface {name} {{ {'; '.join(members)} }}\n" for name, members in bodies.items())
    return f"\ndeclare namespace {service} {{\n{interfaces}}}\n"


def _member(field: Any, by_get: bool) -> str:
    is_always_set, kind = api.option(field, "always_set"), _type(field, by_get)
    if field.message_type and field.message_type.GetOptions().map_entry:
        kind = f"Record<string, {_type(field.message_type.fields_by_name['value'], by_get)}>"
    elif field.is_repeated:
        kind = f"[{kind}, ...{kind}[]]" if is_always_set else f"{kind}[]"
    is_there = is_always_set or (by_get and not field.has_presence)
    return f"{field.name if by_get else field.json_name}{'' if is_there else '?'}: {kind}"


def _type(field: Any, by_get: bool) -> str:
    texts = dict.fromkeys(("bytes", "Duration", "Timestamp"), "string")
    return (texts | {"bigint": "number" if by_get else "string"}).get(kind := api.kind(field), kind)
