"""Warnings of keys that skip more jobs than their author means. Stored keys keep their meaning, so nothing is refused."""

import functools
import logging
import string
from collections.abc import Mapping

from ..values import QueueSettings, Scoped

log = logging.getLogger("ftqueue")


class TaskKeys:
    """The keys of an app's tasks."""

    def __init__(self) -> None:
        # The names of tasks: by queue and the form of their keys; and by queue, one that has `replace`.
        self._forms: dict[tuple[str, str], str] = {}
        self._debounced: dict[str, str] = {}

    def add(self, task: str, queue: str, template: str, *, replace: bool) -> None:
        if replace:
            self._debounced[queue] = task
        if template and not isinstance(template, Scoped):
            first = self._forms.setdefault((queue, _form(template)), task)
            if first != task:
                message = "the tasks %s and %s of queue %r skip each other's jobs: use key=ftqueue.Scoped(%r)"
                log.warning(message, first, task, queue, template)

    def check_debounce(self, queue: str, settings: Mapping[str, QueueSettings]) -> None:
        its = settings.get(queue, QueueSettings())
        if (its.get("keep_keys") or its.get("key_window")) and (task := self._debounced.pop(queue, None)):
            message = "the task %s has replace, but queue %r keeps keys: newer data is skipped once a job has begun"
            log.warning(message, task, queue)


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
    message = "events of %r and %r have the same key, so a queue that gets both can skip one: use ftqueue.Scoped"
    log.warning(message, first, second)
