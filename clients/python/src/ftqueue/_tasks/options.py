"""What the options of tasks and of sends take. Otherwise a wrong type would fail later, in words that name no option."""

from collections.abc import Callable, Iterable, Mapping
from datetime import datetime
from numbers import Number
from typing import Any, SupportsIndex

from .._plain import convert


def _is_time(value: Any) -> bool:
    try:
        convert.seconds(value)
    except (TypeError, ValueError):
        return False
    return True


def _are_headers(value: Any) -> bool:
    return hasattr(value, "items") and all(isinstance(it, str | bytes) for pair in value.items() for it in pair)


def _is(kind: type) -> Callable[[Any], bool]:
    return lambda value: isinstance(value, kind)


_TAKES: dict[str, tuple[Callable[[Any], bool], str]] = {
    **dict.fromkeys(("time_limit", "keep_result", "delay", "ttl", "max_age"), (_is_time, "seconds or a timedelta")),
    **dict.fromkeys(("queue", "key", "group", "cron"), (_is(str), "a str")),
    **dict.fromkeys(("topics", "batch_queues"), (_is(Iterable), "a str, or a list of them")),
    "max_attempts": (_is(Number), "an int"),
    "priority": (_is(SupportsIndex), "an int"),
    "replace": (_is(SupportsIndex), "True or False"),
    "due_time": (_is(datetime), "a datetime with a time zone"),
    "headers": (_are_headers, "a mapping of str to str"),
    "on_failure": (callable, "a function"),
}


def check_names(options: Mapping[str, object], known: type) -> None:
    if unknown := options.keys() - known.__annotations__.keys():
        raise TypeError(f"a task has no option {min(unknown)!r}, only {', '.join(known.__annotations__)}")


def check_types(options: Mapping[str, object]) -> None:
    for name, value in options.items():
        if value and (takes := _TAKES.get(name)) and not takes[0](value):
            # Headers can hold secrets.
            shown = "" if name == "headers" else f", not {value!r}"
            # A text is a fit type for a time, as "30" is.
            kind = ValueError if takes[0] is _is_time and isinstance(value, str) else TypeError
            raise kind(f"{name} takes {takes[1]}{shown}")
