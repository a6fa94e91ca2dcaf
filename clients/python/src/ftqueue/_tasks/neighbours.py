"""Subscriptions that an app's code does not show. The registers say which app has stored each."""

import contextlib
import logging
from collections.abc import Collection
from typing import NamedTuple

from .._plain import queues, topics
from .._plain.session import Session
from .._plain.steps import Steps
from ..errors import Denied, Error, NotFound
from .declared import Declared
from .events import overlap
from .register import PREFIX, Register

log = logging.getLogger("ftqueue")
_SHARED = (
    "the app %r handles %r here too, so each app gets only some of the events: "
    "give the subscriber a queue of its own. If that app is retired, delete the queue %r"
)


class Neighbour(NamedTuple):
    app: str
    queue: str
    pattern: str


def of_other_apps(session: Session, app: str) -> Steps[list[Neighbour]]:
    """The subscriptions of their running releases, or else of their last. Only those that the caller may read."""
    found: set[Neighbour] = set()
    with contextlib.suppress(Denied):
        names = {it.name for it in (yield from queues.list_queues(session, PREFIX))} - {Register(session, app).queue}
        for other in (name.removeprefix(PREFIX) for name in names):
            with contextlib.suppress(Denied, NotFound):
                notes = yield from Register(session, other).read()
                present = {it.fields["release"] for it in notes["worker"] or notes["stored"][-1:]}
                for note in (it.fields for it in notes["stored"] if it.fields["release"] in present):
                    found.update(Neighbour(other, note["queue"], it) for it in note.get("patterns", ()))
    return sorted(found)


def shared(session: Session, declared: Declared, served: Collection[str]) -> Steps[list[tuple[str, str]]]:
    """The queue and a message for each subscription whose events also go to the workers of another app."""
    own = {queue: patterns for queue in served if (patterns := declared.patterns(queue))}
    return [
        (queue, _SHARED % (app, pattern, PREFIX + app))
        for app, queue, pattern in ((yield from of_other_apps(session, declared.app)) if own and declared.app else ())
        if any(overlap(pattern, it) for it in own.get(queue, ()))
    ]


def tell(session: Session, declared: Declared, served: Collection[str]) -> Steps[None]:
    """Logs what `shared` finds. It raises no `Error`, because jobs must run."""
    with contextlib.suppress(Error):
        for queue, message in (yield from shared(session, declared, served)):
            log.error("queue %r: %s", queue, message)


def left_behind(session: Session, declared: Declared, own: Collection[str]) -> Steps[list[tuple[str, str, bool]]]:
    """The queue and pattern of each subscription that a subscriber can have moved from, and whether its workers are gone."""
    patterns = [it for queue in own for it in declared.patterns(queue)]
    found = []
    with contextlib.suppress(Denied, NotFound):
        notes = yield from Register(session, declared.app).read()
        running = {it.fields["release"] for it in notes["worker"]}
        served = {queue for it in notes["release"] if it.fields["release"] in running for queue in it.fields["queues"]}
        noted = {(it.fields["queue"], pattern) for it in notes["stored"] for pattern in it.fields.get("patterns", ())}
        former = {it for it in noted if it[0] not in own and any(overlap(it[1], pattern) for pattern in patterns)}
        if former:
            former -= {(it.queue, it.pattern) for it in (yield from of_other_apps(session, declared.app))}
        for queue, pattern in sorted(former):
            with contextlib.suppress(Denied, NotFound):
                if any(it.pattern == pattern for it in (yield from topics.list_subscriptions(session, queue))):
                    found.append((queue, pattern, queue not in served))
    return found
