"""Events: items that are published to a topic. Their sender does not know the tasks that handle them."""

from collections.abc import Mapping
from typing import Any

from ..values import ItemOptions, NewItem, Scoped, key_within
from . import keys, limits
from .arguments import encode_by_class, passed_on
from .options import check_types


def new_event(
    topic: str, arguments: Mapping[str, Any] | None, options: ItemOptions, *, scoped: bool = False
) -> NewItem:
    """With `scoped`, its key holds only within its topic. Raises `TypeError` for arguments that it cannot convert."""
    try:
        body, typed = encode_by_class(arguments or {})
    except (TypeError, ValueError) as error:
        raise TypeError(f"cannot publish to {topic!r}: {error}") from None
    check_types(options)
    headers = passed_on(options.get("headers", {}))
    key, group = map(limits.shortened, (key_within(topic, options.get("key", "")), options.get("group", "")))
    if "key_scope" not in options and not scoped:
        keys.note_event(topic, key)
    elif key and not isinstance(options["key"], Scoped):
        options = ItemOptions(key_scope=topic) | options
    return NewItem(body, **(options | ItemOptions(headers=headers | typed, key=key, group=group)))


def check_topic(topic: str) -> None:
    limits.check_name("topic", topic)
    if "*" in topic:
        raise ValueError(f"a topic cannot have *: {topic!r}")


def check_pattern(pattern: str) -> None:
    limits.check_name("topic", pattern)
    if "*" in pattern[:-1]:
        raise ValueError(f"a pattern can have * only at its end: {pattern!r}")


def matches(pattern: str, topic: str) -> bool:
    return topic.startswith(pattern[:-1]) if pattern.endswith("*") else topic == pattern


def overlap(first: str, second: str) -> bool:
    """Whether a topic can match both patterns."""
    return matches(first, second.removesuffix("*")) or matches(second, first.removesuffix("*"))
