"""The values that settings had before an app declared them, so that they can return when it no longer does."""

import contextlib
import logging
from collections.abc import Iterable
from typing import Any, cast

from .._plain import convert, queues
from .._plain.session import Session
from .._plain.steps import Steps
from ..errors import Denied, InvalidRequest, NotFound
from ..values import Policy, Queue, QueueSettings, Rate
from .declared import Declared, names_of
from .register import Note, Register, new_note
from .rules import DEFAULT_ATTEMPTS

log = logging.getLogger("ftqueue")
RATES = ("rate", "rate_per_group")
KEEP_KEYS = ("keep_keys", "key_window")


def values_of(queue: Queue, *, in_force: bool = False) -> dict[str, Any]:
    """Its settings, as notes have them. Without `in_force`, these are the values beneath any overrides."""
    source = queue if in_force else queue.overrides or queue
    values = {name: getattr(source, name) for name in ("paused", "lease", "max_attempts")}
    values |= {name: getattr(source.policy, name, None) for name in Policy.__annotations__}
    values["rate"] = values["rate"] or (values["max_per_hour"] or 0, 3_600)
    return values | {name: rate_value(values[name]) for name in RATES}


def rate_value(rate: tuple[int, Any] | None) -> list[float]:
    """The count and the period, and then the burst unless that is 0."""
    count, period, burst = convert.rate_parts(rate) if rate and rate[0] else (0, 3_600, 0)
    return [count, period, burst] if burst else [count, period]


def remember(session: Session, register: Register, queue: str, names: Iterable[str]) -> Steps[None]:
    """Notes the present values of these settings. An earlier note of a setting stays."""
    if names := list(names):
        values = values_of((yield from queues.set_queue(session, queue)))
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
        present = values_of((yield from queues.get_queue(session, queue)))
        value = Rate(*value) if name in RATES else value
        request = convert.set_queue(queue, cast(QueueSettings, {name: value}))
        # Otherwise it would cap the max attempts of tasks for good.
        request.default_attempts = name == "max_attempts" and value == DEFAULT_ATTEMPTS
        yield from session.call("SetQueue", request)
        log.info("%s of queue %r is %r again: the app no longer declares it", name, queue, value)
        if name in KEEP_KEYS and value < present[name]:
            log.warning("queue %r has a shorter %s again: kept keys are freed, so jobs can run twice", queue, name)
