"""The queue in which the workers of an app note their releases. Each note is a delayed item with a key.

| key | one for each | fields |
| --- | --- | --- |
| `release/…` | release; the item's id is its rank | `release`; `queues`, which it claims; `code`, a digest of its declarations |
| `worker/…` | running worker, up to 64 of a release; `push_time` is its last sign of life | `release`; `queues`, which it serves |
| `stored/…` | release that has stored a queue | `queue`, `release`; `schedules`, by name; `patterns` of its subscriptions |
| `setting/…` | declared setting | `queue`, `setting`; `value`, which it had before |
| `deleted/…` | deleted schedule, until `orphans` has settled its jobs | `queue`, `task`, `group`, `job_key`; `fired`, in ms; `successor` |
| `tasks/…` | queue; `read` leaves these to `renames` | `tasks`; `gone`, with a time for each name |
| `moves/tasks` | app; `read` leaves it to `moves` | for each task, its queues, each with a time |
"""

import contextlib
import json
from collections.abc import Iterable, Mapping
from datetime import datetime, timedelta
from typing import Any, NamedTuple

from .._plain import items, queues
from .._plain.session import Session
from .._plain.steps import Steps
from ..errors import Denied, NotFound
from ..values import Item, NewItem
from .limits import shortened

PREFIX = "ftqueue.releases."
# Ready items would set off the alert for items that wait.
_DELAY = timedelta(days=365)
_FIELDS: dict[str, dict[str, type]] = {
    "release": {"release": str, "queues": list},
    "worker": {"release": str},
    "stored": {"queue": str, "release": str, "schedules": list},
    "setting": {"queue": str, "setting": str, "value": object},
    "deleted": {"queue": str, "task": str, "group": str, "job_key": str, "fired": int, "successor": str},
}
_MOST_READ = 20_000


class Note(NamedTuple):
    id: int
    key: str
    time: datetime
    fields: dict[str, Any]


def key_of(kind: str, name: str) -> str:
    return shortened(f"{kind}/{name}")


def new_note(kind: str, name: str, fields: Mapping[str, object], *, replace: bool = False) -> NewItem:
    """Without `replace`, the first note of a name stays."""
    return NewItem(json.dumps(fields), key=key_of(kind, name), replace=replace, delay=_DELAY)


class Register:
    def __init__(self, session: Session, app: str) -> None:
        self._session = session
        self.queue = shortened(PREFIX + app)

    def write(self, notes: Iterable[NewItem]) -> Steps[None]:
        yield from items.push(self._session, self.queue, notes)

    def remove(self, notes: Iterable[Note]) -> Steps[None]:
        """By id, so that a note that was written again meanwhile stays."""
        yield from queues.remove_items(self._session, self.queue, ids=[note.id for note in notes])

    def check_right_to_remove(self) -> Steps[None]:
        """Raises `Denied`, so that a caller writes no note that it could not remove."""
        with contextlib.suppress(NotFound):
            yield from queues.remove_items(self._session, self.queue, key="none")

    def read(self) -> Steps[dict[str, list[Note]]]:
        """The notes by kind, the oldest first. It skips items that it does not understand."""
        listed = yield from queues.list_items(self._session, self.queue, limit=_MOST_READ)
        if any(item.state == "ready" for item in listed):
            # Their year is over. This delays them again, and keeps their ids.
            with contextlib.suppress(Denied):
                due = yield from items.receive(self._session, self.queue, max_items=100, wait=0)
                yield from items.release(self._session, due, untried=True, delay=timedelta(hours=12))
        notes: dict[str, list[Note]] = {kind: [] for kind in _FIELDS}
        for item in listed:
            kind = item.key.partition("/")[0]
            if kind in notes and item.push_time and (fields := _parse(item, _FIELDS[kind])):
                notes[kind].append(Note(item.id, item.key, item.push_time, fields))
        return notes


def _parse(item: Item, types: dict[str, type]) -> dict[str, Any] | None:
    try:
        fields = json.loads(item.body)
        is_valid = all(isinstance(fields[name], kind) for name, kind in types.items())
        names = (
            [name for of in ("queues", "schedules", "patterns") for name in fields.get(of, ())] if is_valid else [None]
        )
        return fields if all(isinstance(name, str) for name in names) else None
    except (ValueError, TypeError, KeyError, RecursionError):
        return None
