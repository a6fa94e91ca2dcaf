"""The queues, schedules and subscriptions that an app declares."""

import dataclasses
from collections.abc import Collection, Mapping

from .._flows.values import ON_FAILURE
from .._plain import convert, pb
from ..values import NewItem, QueueSettings
from . import events, limits, outcome
from .host import TaskFacts
from .job import Job


@dataclasses.dataclass
class Declared:
    """The declarations of the app with the name `app`, which can be empty.

    Attributes:
        settings: Those of its queues.
        works: Whether workers serve a queue, where the app says so.
        schedules: The cron, the time zone and the job of each, by queue and name.
        subscriptions: Whether each is lossy, by queue and pattern.
        external: The tasks that another program runs.
        retry_delays: By task, its options `retry_delay` and `max_retry_delay`, if it has one.
    """

    app: str
    settings: dict[str, QueueSettings] = dataclasses.field(default_factory=dict)
    works: dict[str, bool] = dataclasses.field(default_factory=dict)
    schedules: dict[tuple[str, str], tuple[str, str, NewItem]] = dataclasses.field(default_factory=dict)
    subscriptions: dict[tuple[str, str], bool] = dataclasses.field(default_factory=dict)
    external: set[str] = dataclasses.field(default_factory=set)
    retry_delays: dict[str, QueueSettings] = dataclasses.field(default_factory=dict)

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

    def delayed(self, job: Job, back: outcome.GiveBack, *, can_jitter: bool = True) -> outcome.GiveBack:
        """Applies the retry delays of the job's task. What it lacks comes from `App.queue`, or is a new queue's."""
        if not (own := self.retry_delays.get(job.task)):
            return back
        settings = self.settings.get(job.item.queue, QueueSettings()) | own
        first, longest = settings.get("retry_delay") or 1, settings.get("max_retry_delay") or 600
        has_jitter = can_jitter and settings.get("retry_jitter", False)
        return outcome.with_retry_delay(
            job, back, convert.seconds(first), convert.seconds(longest), has_jitter=has_jitter
        )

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
                    only_sent=name in self.external,
                    undoes=task.undoes,
                )
        return request

    def _require_name(self, what: str) -> None:
        if not self.app:
            cure = 'give the app a name, as in App(name="shop"), so that deploys remove old ones'
            raise ValueError(f"{what} would outlive its code: {cure}")
