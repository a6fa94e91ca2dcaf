"""Events: items that are published to a topic. Their sender does not know the tasks that handle them."""

from collections.abc import Mapping
from typing import Any

from ..values import ItemOptions, NewItem
from . import limits
from .arguments import encode_by_class, passed_on
from .options import Mistake, WrongType, check_due, check_plain, check_types


def new_event(topic: str, arguments: Mapping[str, Any] | None, options: ItemOptions) -> NewItem:
    """Raises `TypeError` for arguments that it cannot convert, and `ValueError` for options that would lose it."""
    try:
        body, typed = encode_by_class(arguments or {})
    except (TypeError, ValueError) as error:
        raise WrongType(f"cannot publish to {topic!r}: {error}") from None
    check_types(options)
    headers = passed_on(options.get("headers", {}))
    key, group = (limits.shortened(text) for text in (options.get("key", ""), options.get("group", "")))
    if key:
        options = ItemOptions(key_scope=topic) | options
    item = NewItem(body, **(options | ItemOptions(headers=headers | typed, key=key, group=group)))
    try:
        check_plain(options, arguments or {})
        check_due(item)
    except Mistake as error:
        raise Mistake(f"cannot publish to {topic!r}: {error}") from None
    return item


def check_topic(topic: str) -> None:
    limits.check_name("topic", topic)
    if "*" in topic:
        raise ValueError(f"a topic cannot have *: {topic!r}")


def is_pattern(text: str) -> bool:
    """One with a wildcard of another broker would get no event."""
    return "*" not in text[:-1] and {"#", ">", "+"}.isdisjoint(text.split("."))


def check_pattern(pattern: str) -> None:
    limits.check_name("topic", pattern)
    if not is_pattern(pattern):
        raise ValueError(f"a pattern can have no wildcard but * at its end, as in 'order.*': {pattern!r}")


def matches(pattern: str, topic: str) -> bool:
    return topic.startswith(pattern[:-1]) if pattern.endswith("*") else topic == pattern


def overlap(first: str, second: str) -> bool:
    """Whether a topic can match both patterns."""
    return matches(first, second.removesuffix("*")) or matches(second, first.removesuffix("*"))
