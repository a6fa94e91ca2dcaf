"""The saved steps of a dead job, for its failure handler.

The handler never meets a step's function, whose annotation says how to read the value. So a task with a handler also
saves the value's note, which names its classes.
"""

import sys
from collections.abc import Iterator
from typing import Any

from .._json.hints import is_converted
from .._json.notes import parse, to_text
from .._json.read import Reader
from .._json.write import write
from .._logger import log
from .._tasks.job import Job
from . import checkpoint
from .checkpoint import NOTE, Entry
from .log import Log


def add_note(entry: Entry, value: object) -> None:
    """For a value that `checkpoint.keep` has stored."""
    if "typed" in entry and (note := write(value)[1]):
        entry[NOTE] = note


def saved_steps(job: Job, archive: bytes) -> dict[str, Any]:
    return {entry["name"]: _value(job, entry) for entry in Log(job.item.failure_checkpoint, archive).steps()}


def _value(job: Job, entry: Entry) -> Any:
    try:
        if note := entry.get(NOTE):
            return Reader(follow=True).read(entry["value"], [Any, *_classes(note)], parse(to_text(note)))
        return checkpoint.unpack(None, entry, checkpoint.title(entry), is_checked=True)
    except Exception as error:  # noqa: BLE001 - a constructor can raise anything, and the handler must still run
        log.warning("%r gets the value of %s as plain JSON: %r", job, checkpoint.title(entry), str(error))
        return entry["value"]


def _classes(note: object) -> Iterator[type]:
    """Only kinds of class that an annotation can convert to. Only workers write checkpoints, and nothing is imported."""
    if isinstance(note, dict) and isinstance(name := note.get("class"), str):
        module, _, name = name.partition(":")
        kind = getattr(sys.modules.get(module), "__dict__", {}).get(name)
        if isinstance(kind, type) and (is_converted(kind) or issubclass(kind, tuple)):
            yield kind
    for inner in note.values() if isinstance(note, dict) else note if isinstance(note, list) else ():
        yield from _classes(inner)
