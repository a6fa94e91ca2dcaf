"""The values that settings had before an app declared them, so that they can return when it no longer does."""

import contextlib
import dataclasses
import logging
from collections.abc import Iterable

from .._plain import queues
from .._plain.session import Session
from .._plain.steps import Steps
from ..errors import Denied, InvalidRequest, NotFound
from ..values import QueueSettings
from .declared import Declared
from .register import Note, Register, new_note

log = logging.getLogger("ftqueue")


def names_of(settings: QueueSettings) -> set[str]:
    # These two are one setting.
    return {"rate" if name == "max_per_hour" else name for name, value in settings.items() if value is not None}


def remember(session: Session, register: Register, queue: str, names: Iterable[str]) -> Steps[None]:
    """Notes the present values of these settings. An earlier note of a setting stays."""
    if names := list(names):
        values = dataclasses.asdict((yield from queues.set_queue(session, queue)))
        values |= values["policy"] or {}
        values["rate"] = values.get("rate") or (values.get("max_per_hour", 0), 3_600)
        values["rate_per_group"] = values.get("rate_per_group") or (0, 3_600)
        yield from register.write(
            new_note("setting", f"{name}/{queue}", {"queue": queue, "setting": name, "value": values.get(name)})
            for name in names
        )


def remember_all(session: Session, declared: Declared) -> Steps[None]:
    """For a deploy step that stores settings before its workers start. Does nothing unless workers keep a register."""
    register = Register(session, declared.app)
    with contextlib.suppress(NotFound, Denied):
        yield from queues.get_queue(session, register.queue)
        for queue, settings in declared.settings.items():
            yield from remember(session, register, queue, names_of(settings))


def restore(session: Session, note: Note) -> Steps[None]:
    queue, name, value = note.fields["queue"], note.fields["setting"], note.fields["value"]
    # A queue that was deleted stays so, and a note that makes no sense changes nothing.
    with contextlib.suppress(NotFound, InvalidRequest, TypeError, ValueError, OverflowError):
        yield from queues.get_queue(session, queue)
        yield from queues.set_queue(session, queue, **{name: value})
        log.info("%s of queue %r is %r again: the app no longer declares it", name, queue, value)
