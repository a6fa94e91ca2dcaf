"""What the options of tasks and of sends take. Otherwise a mistake would lose jobs, or fail later in unclear words."""

import re
from collections.abc import Callable, Container, Iterable, Mapping
from datetime import datetime
from numbers import Number
from typing import Any, SupportsIndex, cast

from .._plain import convert
from ..values import NewItem, QueueSettings, Seconds
from . import limits

_FIELD = re.compile(r"\{(\w+)[}.\[:!]")
_RETRY_DELAYS = ("retry_delay", "max_retry_delay")


class Mistake(ValueError):
    """A send would lose its job. A job that does not catch this is dead at once: a retry would only repeat its work."""


class WrongType(TypeError):
    """The same for a send whose arguments or options do not fit."""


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
    **dict.fromkeys(("keep_keys", "key_window", "max_delay", *_RETRY_DELAYS), (_is_time, "seconds or a timedelta")),
    **dict.fromkeys(("queue", "key", "group", "cron"), (_is(str), "a str")),
    **dict.fromkeys(("topics", "batch_queues"), (_is(Iterable), "a str, or a list of them")),
    "max_attempts": (_is(Number), "an int"),
    "priority": (_is(SupportsIndex), "an int"),
    "replace": (_is(SupportsIndex), "True or False"),
    **dict.fromkeys(("undoes", "external"), (_is(bool), "True or False")),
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
            kind = Mistake if takes[0] is _is_time and isinstance(value, str) else WrongType
            raise kind(f"{name} takes {takes[1]}{shown}")


def check_plain(options: Mapping[str, object], parameters: Container[str]) -> None:
    """Raises `ValueError` for an empty scope, and for a send's own key or group that is written as a template.

    That text is never filled in, because it can come from a user.
    """
    if options.get("key_scope") == "":
        raise Mistake('key_scope cannot be empty: give the tasks that share keys one scope, such as "orders"')
    for name in ("key", "group"):
        if isinstance(text := options.get(name), str) and any(it in parameters for it in _FIELD.findall(text)):
            why = f"all jobs would share the {name} {text!r}, because only @app.task fills in templates"
            raise Mistake(f"{why}: write an f-string, whose result has no such braces")


def check_due(item: NewItem, max_age_of_queue: Seconds | None = None) -> None:
    """Raises `ValueError` if the job could never run."""
    for whose, age in (("its", item.max_age), ("its queue's", max_age_of_queue)):
        if age and (item.delay or item.due_time) and convert.seconds(age) <= limits.ahead(item):
            raise Mistake(f"it would be removed before it is due: shorten its delay, or raise {whose} max_age")


def kept_keys(options: Mapping[str, Any]) -> dict[str, Any]:
    """The fields of `NewItem` for the options of a task, or for the settings of a queue."""
    fields = {"keep_key": options.get("keep_keys"), "key_window": options.get("key_window")}
    return {name: time for name, time in fields.items() if time}


def retry_delays(options: Mapping[str, Any]) -> QueueSettings:
    """Those of a task's options. Raises `ValueError` outside the range of a queue's."""
    given = {name: convert.seconds(options[name]) for name in _RETRY_DELAYS if options.get(name) is not None}
    for name, seconds in given.items():
        if not 1 <= seconds <= 12 * 3600:
            raise ValueError(f"{name} must be 1 s to 12 h, not {options[name]!r}")
    return cast(QueueSettings, given)


def check_external(options: Mapping[str, object], task: str) -> None:
    """Raises `ValueError` for an option that only the task's own program can apply."""
    for name in ("on_failure", "topics"):
        if options.get(name):
            raise ValueError(f"the {name} of the task {task} would never run here: move it to the program that runs it")


def check_for_events(options: Mapping[str, object], task: str) -> None:
    """Raises `ValueError` for an option of a subscriber that its events would go without."""
    for name in ("key", "group", "replace"):
        if options.get(name):
            raise ValueError(f"the {name} of the task {task} cannot hold for events: give it to publish instead")
    for name in ("keep_keys", "key_window"):
        if options.get(name):
            raise ValueError(f"the {name} of the task {task} cannot hold for events: give it to app.queue instead")
    if options.get("on_failure"):
        cure = "let it pass the work by job.then to a task without topics, and give that one the on_failure"
        raise ValueError(f"the on_failure of the task {task} cannot run for events: {cure}")
