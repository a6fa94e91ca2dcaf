"""What the options in proto/ say about one call. calls.py has the generated table."""

from typing import Any, NamedTuple

from google.protobuf.message import Message


class Call(NamedTuple):
    since: str
    repeat: str
    # A field, its value or None for any, and the `repeat` that holds then.
    overrides: list[tuple[str, int | None, str]]
    # The fields that an older replica silently ignores. Each has its first release, or the same for its message.
    ignorable: dict[str, Any]

    def is_repeatable(self, request: Any) -> bool:
        """Whether it is safe to try again after a try of unknown outcome."""
        repeat = self.repeat
        for field, value, instead in self.overrides:
            if any(each.name == field and value in (None, given) for each, given in request.ListFields()):
                repeat = instead
                break
        return repeat == "REPEAT_SAFE" or (repeat == "REPEAT_WITH_NAME" and request.HasField("request"))

    def new_field(self, request: Any) -> "NewField | None":
        """The newest field of the request that an older replica would silently ignore."""
        found = _all_set(request, self.ignorable) if self.ignorable else []
        return max(found, key=lambda it: [*map(int, it.since.split("."))]) if found else None


class NewField(NamedTuple):
    name: str
    since: str


def _all_set(message: Message, fields: dict[str, Any]) -> list[NewField]:
    found = []
    for field, value in message.ListFields():
        if (within := fields.get(field.name)) is None:
            continue
        if isinstance(within, str):
            found.append(NewField(field.name, within))
        else:
            for each in [value] if isinstance(value, Message) else value:
                found += _all_set(each, within)
    return found
