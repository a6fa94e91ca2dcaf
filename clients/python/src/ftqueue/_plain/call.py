"""What the options in proto/ say about one call. calls.py has the generated table."""

from typing import Any, NamedTuple


class Call(NamedTuple):
    repeat: str
    # A field, its value or None for any, and the `repeat` that holds then.
    overrides: list[tuple[str, int | None, str]]

    def is_repeatable(self, request: Any) -> bool:
        """Whether it is safe to try again after a try of unknown outcome."""
        repeat = self.repeat
        for field, value, instead in self.overrides:
            if any(each.name == field and value in (None, given) for each, given in request.ListFields()):
                repeat = instead
                break
        return repeat == "REPEAT_SAFE" or (repeat == "REPEAT_WITH_NAME" and request.HasField("request"))
