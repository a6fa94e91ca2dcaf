"""The queues, schedules and subscriptions that an app declares."""

import contextlib
import dataclasses
import hashlib
import logging
from collections.abc import Callable, Iterable
from functools import partial

from .._plain import convert, queues, topics
from .._plain.session import Session
from .._plain.steps import Steps
from ..errors import Denied, NotFound
from ..values import NewItem, QueueSettings
from . import events, limits
from .arguments import ZONE
from .cron import check_cron, lacks_summer_time
from .missing import Declaration
from .orphans import Orphans
from .schedules import MARK, NewSchedule

log = logging.getLogger("ftqueue")


class Declared:
    """The declarations of the app with the name `app`, which can be empty.

    Attributes:
        settings: Those of its queues.
        tasks: The names of its tasks.
        stubs: Those whose jobs its workers give back, because they stand for functions of another program.
        no_op_queues: Those that its workers serve by default, although their tasks only have the body `pass`.
    """

    def __init__(self, app: str) -> None:
        self.app = app
        self.tasks: set[str] = set()
        self.stubs: set[str] = set()
        self.no_op_queues: list[str] = []
        self.settings: dict[str, QueueSettings] = {}
        # Whether workers serve a queue, where the app says so.
        self.works: dict[str, bool] = {}
        self._schedules: dict[tuple[str, str], NewSchedule] = {}
        # Whether each is lossy, by queue and pattern.
        self._subscriptions: dict[tuple[str, str], bool] = {}

    def add_queue(self, name: str, settings: QueueSettings) -> None:
        # Validate now, so that the traceback of a mistake points at the declaration.
        limits.check_name("queue", name)
        convert.set_queue(name, settings)
        self.settings[name] = self.settings.get(name, QueueSettings()) | settings

    def add_schedule(self, queue: str, name: str, cron: str, time_zone: str, item: NewItem) -> None:
        self._require_name(f"the schedule {name!r}")
        if (queue, name) in self._schedules:
            raise ValueError(f"queue {queue!r} has a schedule {name!r} already: give this one another name")
        limits.check_name("schedule", name)
        table = check_cron(cron, time_zone)
        added = {MARK: "1"} | ({} if table.zone.upper() == "UTC" else {ZONE: table.zone})
        marked = dataclasses.replace(item, headers={**item.headers, **added}, delay=None, due_time=None)
        limits.check_item(marked)
        if len(marked.body) + limits.header_bytes(marked.headers) > limits.MAX_SCHEDULED:
            raise ValueError(f"the arguments and headers of the schedule {name!r} exceed 32 KiB")
        if lacks_summer_time(table.zone) and not table.every:
            message = (
                "the time zone %r of the schedule %r has no daylight saving time: name a city, such as Europe/London"
            )
            log.warning(message, table.zone, name)
        for other in self._schedules.values() if item.key else ():
            if other.queue == queue and queues.skip_each_other(other.item, item):
                log.warning(queues.SHARED_KEY, other.name, name, item.key)
                break
        self._schedules[queue, name] = NewSchedule(queue, name, cron, time_zone, marked)

    def add_subscriptions(self, queue: str, patterns: list[str], lossy: bool) -> None:
        """Those of one task."""
        for pattern in patterns:
            self._require_name(f"the subscription {pattern!r}")
            events.check_pattern(pattern)
            # A queue gets an event once, and each handler needs its own attempts.
            if taken := [other for other in self.patterns(queue) if events.overlap(pattern, other)]:
                message = f"another task of queue {queue!r} handles {taken[0]!r}, which overlaps {pattern!r}"
                raise ValueError(f"{message}: give this one another queue")
        self._subscriptions |= {(queue, pattern): lossy for pattern in patterns}

    def queue_names(self) -> list[str]:
        return list(dict.fromkeys([*self.settings, *(queue for queue, _ in [*self._schedules, *self._subscriptions])]))

    def only_for_dead_letters(self, of_tasks: set[str]) -> list[str]:
        """The declared dead-letter queues for which nothing says that workers must serve them."""
        targets = {settings.get("dead_queue") for settings in self.settings.values()}
        others = {*of_tasks, *self.works, *(queue for queue, _ in self._schedules)}
        return [queue for queue in self.settings if queue in targets - others]

    def warn_of_no_ops(self) -> None:
        for queue in self.no_op_queues:
            cure = "if another program runs them, write `...` for `pass`. Else give app.queue work=True"
            log.warning("this worker acks the jobs of queue %r without any work: %s", queue, cure)

    def implied_dead_queue(self, queue: str) -> str:
        """Its dead-letter queue, if the app creates that without having declared it."""
        target = self.settings.get(queue, {}).get("dead_queue", "")
        return target if target not in self.settings else ""

    def subscriptions(self, queue: str) -> dict[str, bool]:
        """Whether each pattern is lossy."""
        return {pattern: lossy for (of_queue, pattern), lossy in self._subscriptions.items() if of_queue == queue}

    def patterns(self, queue: str) -> list[str]:
        return list(self.subscriptions(queue))

    def subscribers(self, topic: str) -> list[str]:
        return [queue for queue, pattern in self._subscriptions if events.matches(pattern, topic)]

    def schedules(self, queue: str) -> dict[str, NewSchedule]:
        return {each.name: each for each in self._schedules.values() if each.queue == queue}

    def digest(self, more: Iterable[str]) -> str:
        """The same in every process that declares the same and gives the same texts."""
        parts = [text.encode() for text in more]
        parts += [convert.set_queue(*each).SerializeToString(deterministic=True) for each in self.settings.items()]
        parts += [repr(each).encode() for each in self._subscriptions.items()]
        for place, (*_, cron, time_zone, item) in self._schedules.items():
            message = convert.new_item(item).SerializeToString(deterministic=True)
            parts.append(repr((place, cron, time_zone, message)).encode())
        return hashlib.sha256(repr(sorted(parts)).encode()).hexdigest()[:16]

    def all(self, session: Session) -> list[Declaration]:
        return [each for queue in self.queue_names() for each in self.of_queue(session, queue)]

    def of_queue(
        self, session: Session, queue: str, before_settings: Callable[[], Steps[None]] | None = None
    ) -> list[Declaration]:
        """Its settings, subscriptions and schedules, in that order."""

        def set_queue() -> Steps[None]:
            if before_settings:
                yield from before_settings()
            stored = yield from queues.set_queue(session, queue, **self.settings[queue])
            for name in sorted(names_of(self.settings[queue])) if stored.overrides else ():
                if stored.overrides and name in stored.overrides.settings:
                    log.info("%s of queue %r is overridden: the app's value returns when that is cleared", name, queue)

        def create(target: str) -> Steps[None]:
            # A worker that has never needed a permission there must still start.
            with contextlib.suppress(Denied):
                yield from queues.set_queue(session, target)

        found = []
        if queue in self.settings:
            found.append(Declaration(queue, "the settings", set_queue, _has_limit(self.settings[queue])))
        if target := self.implied_dead_queue(queue):
            found.append(Declaration(queue, f"the dead-letter queue {target!r}", partial(create, target)))
        for pattern, lossy in self.subscriptions(queue).items():
            subscribe = partial(topics.subscribe, session, queue, pattern, lossy=lossy)
            found.append(Declaration(queue, f"the subscription {pattern!r}", subscribe, pattern=pattern))
        for name, schedule in self.schedules(queue).items():
            found.append(Declaration(queue, f"the schedule {name!r}", partial(schedule.store, session, self.tasks)))
        return found

    def prune(self, session: Session, queue: str) -> Steps[None]:
        """Deletes the schedules of a queue that any code once declared, and this app does not."""
        try:
            stored = yield from queues.list_schedules(session, queue)
        except NotFound:
            return
        outdated = [it.name for it in stored if MARK in it.item.headers and (queue, it.name) not in self._schedules]
        if outdated and self.app:
            yield from Orphans(session, self.app, self.tasks).note(queue, outdated, self.schedules(queue))
        for name in outdated:
            yield from queues.delete_schedule(session, queue, name)
        for each in self.keyed_schedules(session, queue) if outdated else ():
            yield from each.store()

    def keyed_schedules(self, session: Session, queue: str) -> list[Declaration]:
        """Store these again after others were deleted, which can have had their keys."""
        return [
            Declaration(queue, f"the schedule {name!r}", partial(schedule.store, session, self.tasks))
            for name, schedule in self.schedules(queue).items()
            if schedule.item.key
        ]

    def _require_name(self, what: str) -> None:
        if not self.app:
            cure = 'give the app a name, as in App(name="shop"), so that deploys remove old ones'
            raise ValueError(f"{what} would outlive its code: {cure}")


def names_of(settings: QueueSettings) -> set[str]:
    # These two are one setting.
    return {"rate" if name == "max_per_hour" else name for name, value in settings.items() if value is not None}


def _has_limit(settings: QueueSettings) -> bool:
    """Whether jobs could run too fast or too often without these settings."""
    rates = [rate[0] for rate in (settings.get("rate"), settings.get("rate_per_group")) if rate]
    others = [settings.get(name) for name in ("max_per_hour", "max_leased", "paused")]
    return any([*rates, *others]) or settings.get("max_attempts") == 1
