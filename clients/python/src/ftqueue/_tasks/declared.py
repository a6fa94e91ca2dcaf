"""The queues, schedules and subscriptions that an app declares."""

import dataclasses
import logging
from collections.abc import Collection, Mapping

from .._flows.values import ON_FAILURE
from .._plain import convert, pb
from ..values import NewItem, QueueSettings
from . import events, limits
from .host import TaskFacts

log = logging.getLogger("ftqueue")


@dataclasses.dataclass
class Declared:
    """The declarations of the app with the name `app`, which can be empty.

    Attributes:
        settings: Those of its queues.
        works: Whether workers serve a queue, where the app says so.
        schedules: The cron, the time zone and the job of each, by queue and name.
        subscriptions: Whether each is lossy, by queue and pattern.
        stubs: The tasks whose jobs its workers give back, because they stand for functions of another program.
        no_op_queues: Those that its workers serve by default, although their tasks only have the body `pass`.
    """

    app: str
    settings: dict[str, QueueSettings] = dataclasses.field(default_factory=dict)
    works: dict[str, bool] = dataclasses.field(default_factory=dict)
    schedules: dict[tuple[str, str], tuple[str, str, NewItem]] = dataclasses.field(default_factory=dict)
    subscriptions: dict[tuple[str, str], bool] = dataclasses.field(default_factory=dict)
    stubs: set[str] = dataclasses.field(default_factory=set)
    no_op_queues: list[str] = dataclasses.field(default_factory=list, compare=False)

    def add_queue(self, name: str, settings: QueueSettings) -> None:
        # Validate now, so that the traceback of a mistake points at the declaration.
        limits.check_name("queue", name)
        convert.set_queue(name, settings)
        self.settings[name] = self.settings.get(name, QueueSettings()) | settings

    def add_schedule(self, queue: str, name: str, cron: str, time_zone: str, item: NewItem) -> None:
        self._require_name(f"the schedule {name!r}")
        if (queue, name) in self.schedules:
            raise ValueError(f"queue {queue!r} has a schedule {name!r} already: give this one another name")
        self.schedules[queue, name] = (cron, time_zone, dataclasses.replace(item, delay=None, due_time=None))

    def add_subscriptions(self, queue: str, patterns: list[str], lossy: bool) -> None:
        """Those of one task."""
        for pattern in patterns:
            self._require_name(f"the subscription {pattern!r}")
            events.check_pattern(pattern)
            # A queue gets an event once, and each handler needs its own attempts.
            if taken := [other for of, other in self.subscriptions if of == queue and events.overlap(pattern, other)]:
                message = f"another task of queue {queue!r} handles {taken[0]!r}, which overlaps {pattern!r}"
                raise ValueError(f"{message}: give this one another queue")
        self.subscriptions |= {(queue, pattern): lossy for pattern in patterns}

    def queue_names(self) -> list[str]:
        return list(dict.fromkeys([*self.settings, *(queue for queue, _ in [*self.schedules, *self.subscriptions])]))

    def only_for_dead_letters(self, of_tasks: set[str]) -> list[str]:
        """The declared dead-letter queues for which nothing says that workers must serve them."""
        targets = {settings.get("dead_queue") for settings in self.settings.values()}
        others = {*of_tasks, *self.works, *(queue for queue, _ in self.schedules)}
        return [queue for queue in self.settings if queue in targets - others]

    def warn_of_no_ops(self) -> None:
        for queue in self.no_op_queues:
            cure = "if another program runs them, write `...` for `pass`. Else give app.queue work=True"
            log.warning("this worker acks the jobs of queue %r without any work: %s", queue, cure)

    def subscribers(self, topic: str) -> list[str]:
        return [queue for queue, pattern in self.subscriptions if events.matches(pattern, topic)]

    def request(self, tasks: Mapping[str, TaskFacts], serves: Collection[str]) -> pb.DeclareRequest:
        """It has no mode yet."""
        request = pb.DeclareRequest(app=self.app, language="py", serves=serves)
        request.queues.extend(convert.set_queue(*each) for each in self.settings.items())
        for (queue, name), (cron, time_zone, item) in self.schedules.items():
            job = convert.scheduled_item(item)
            request.schedules.add(queue=queue, name=name, cron=cron, time_zone=time_zone, item=job)
        for (queue, pattern), lossy in self.subscriptions.items():
            request.subscriptions.add(queue=queue, pattern=pattern, lossy=lossy)
        for name, task in tasks.items():
            if not name.endswith(ON_FAILURE):
                request.tasks.add(
                    name=name,
                    queue=task.queue,
                    on_failure=name + ON_FAILURE in tasks,
                    max_attempts=min(task.max_attempts, 2**32 - 1),
                    handles_events=bool(task.topics),
                    only_sent=name in self.stubs,
                    undoes=task.undoes,
                )
        return request

    def _require_name(self, what: str) -> None:
        if not self.app:
            cure = 'give the app a name, as in App(name="shop"), so that deploys remove old ones'
            raise ValueError(f"{what} would outlive its code: {cure}")
