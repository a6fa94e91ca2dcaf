"""The types and tables of clients/typescript. Its src/client/codec.ts reads the tables."""

import json
from collections.abc import Iterable
from typing import Any

import api

# By a field's kind: its type in a response, and in a request.
_TYPES = {
    "bigint": ("bigint", "bigint | number"),
    "bytes": ("Uint8Array", "Uint8Array"),
    "Duration": ("number", "Duration"),
    "Timestamp": ("Date", "Date"),
}


def files(all_calls: list[Any], header: str) -> dict[str, str]:
    calls = [call for call in all_calls if call.containing_service.name == "Queues" or call.name == "Status"]
    inputs, outputs = _within(call.input_type for call in calls), _within(call.output_type for call in calls)
    types = 'import type { Duration } from "../time.js";\n\nexport interface Calls {\n'
    types += "".join(f"  {it.name}: [{it.input_type.name}, {it.output_type.name}];\n" for it in calls) + "}\n"
    types += "".join(_interface(message, is_input=True) for message in inputs.values())
    types += "".join(_interface(message, is_input=False) for message in outputs.values())
    tables = 'import type { Call, Field } from "../schema.js";\nimport type { Calls } from "./api.js";\n'
    tables += _table("CALLS: Record<keyof Calls, Call>", {call.name: _call(call) for call in calls})
    messages = {name: {it.json_name: _field(it) for it in of.fields} for name, of in (inputs | outputs).items()}
    tables += _table("MESSAGES: Record<string, Record<string, Field>>", messages)
    folder = "clients/typescript/src/generated"
    return {f"{folder}/api.ts": f"// {header}{types}", f"{folder}/tables.ts": f"// {header}{tables}"}


def _within(messages: Iterable[Any]) -> dict[str, Any]:
    return {message.name: message for message in api.within(messages)}


def _table(declaration: str, rows: dict[str, Any]) -> str:
    lines = "".join(f"  {name}: {json.dumps(row)},\n" for name, row in rows.items())
    return f"\nexport const {declaration} = {{\n{lines}}};\n"


def _call(call: Any) -> dict[str, Any]:
    fields = call.input_type.fields_by_name
    return {
        "path": f"/{call.containing_service.full_name}/{call.name}",
        "input": call.input_type.name,
        "output": call.output_type.name,
        "named": "request" in fields,
        "repeat": api.option(call, "repeat"),
        "overrides": [
            [fields[name].json_name, value and fields[name].enum_type.values_by_number[value].name, repeat]
            for name, value, repeat in api.overrides(call)
        ],
    }


def _field(field: Any) -> list[str]:
    if field.message_type and field.message_type.GetOptions().map_entry:
        return ["map", "plain"]
    is_optional = field.has_presence or field.enum_type
    return [api.kind(field), "list" if field.is_repeated else "optional" if is_optional else "plain"]


def _name(message: Any, is_input: bool) -> str:
    return f"{message.name}Input" if is_input and not message.name.endswith("Request") else str(message.name)


def _interface(message: Any, *, is_input: bool) -> str:
    members = ""
    for field in message.fields:
        kind, form = _field(field)
        text = _TYPES[kind][is_input] if kind in _TYPES else kind
        if field.enum_type:
            text = " | ".join(json.dumps(value.name) for value in field.enum_type.values if value.number)
        elif kind == "map":
            text = f"Record<string, {api.kind(field.message_type.fields_by_name['value'])}>"
        elif api.inner(field):
            text = _name(field.message_type, is_input)
        if form == "list":
            text = f"({text})[]" if "|" in text else f"{text}[]"
        is_optional = is_input or (form == "optional" and not api.option(field, "always_set"))
        members += f"  {field.json_name}{'?' if is_optional else ''}: {text};\n"
    return f"\nexport interface {_name(message, is_input)} {{\n{members}}}\n"
