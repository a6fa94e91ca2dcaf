"""Warnings of keys that skip more jobs than their author means. Stored keys keep their meaning, so nothing is refused."""

import functools
import logging
import string

from ..values import Scoped

log = logging.getLogger("ftqueue")
_CURE = 'give the app defaults="0.6", or wrap the key in ftqueue.Scoped'


class TaskKeys:
    """The keys of an app's tasks."""

    def __init__(self) -> None:
        # The names of tasks, by queue and the form of their keys.
        self._forms: dict[tuple[str, str], str] = {}

    def add(self, task: str, queue: str, template: str) -> None:
        if template and not isinstance(template, Scoped):
            first = self._forms.setdefault((queue, _form(template)), task)
            if first != task:
                message = "the tasks %s and %s of queue %r skip each other's jobs: %s"
                log.warning(message, first, task, queue, _CURE)


def _form(template: str) -> str:
    """The same for `{user}` and `{order}`, because both can give the key `7`."""
    try:
        return "".join(text + ("" if field is None else "{}") for text, field, *_ in string.Formatter().parse(template))
    except ValueError:
        return template


def note_event(topic: str, key: str) -> None:
    """Warns if this process has lately published the same key to another topic."""
    if key and (first := _memory_of(key).setdefault("topic", topic)) != topic:
        _warn_once(first, topic)


@functools.lru_cache(1000)
def _memory_of(key: str) -> dict[str, str]:
    return {}


@functools.lru_cache(1000)
def _warn_once(first: str, second: str) -> None:
    message = "events of %r and %r have the same key, so a queue that gets both can skip one: %s"
    log.warning(message, first, second, _CURE)
