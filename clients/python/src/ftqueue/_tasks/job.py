"""What a task's function gets, and what it can raise."""

import contextlib
import dataclasses
import sys
from collections.abc import Callable, Mapping, Sequence
from datetime import timedelta
from typing import Any, ParamSpec, Unpack, cast

from .._flows.methods import FlowMethods
from .._flows.protocols import Sendable
from .._flows.values import LABEL, Ending, Kept, sibling_label
from .._plain import convert
from ..values import Item, ItemOptions, NewItem, Progress, Seconds
from . import events, limits

P = ParamSpec("P")
_MAX_QUEUES = 8
_SPAWN = "for more, start them with job.spawn"
_LONGEST_DELAY = 366 * 86_400


class Retry(Exception):
    """Raise it to end this attempt and choose when the next one begins, up to 366 days from now.

    The attempt counts. Without `delay`, the queue's policy decides, as for any other exception. A negative delay is 1 s.
    A number or a timedelta in the place of `why` is the delay.

    Raises:
        ValueError: The delay is too long. Unless the job catches this, it is dead at once.
    """

    # A subclass need not call `__init__`.
    delay: Seconds | None = None

    def __init__(self, why: str = "", *, delay: Seconds | None = None) -> None:
        if delay is None and isinstance(cast(object, why), int | float | timedelta):
            why, delay = "", cast(Seconds, why)
        super().__init__(why)
        self.delay = None if delay is None else _checked(delay)


class Snooze(Retry):
    """Raise it to run the job again after `delay`, up to 366 days from now. Unlike `Retry`, it costs no attempt."""

    def __init__(self, delay: Seconds, why: str = "") -> None:
        super().__init__(why, delay=_checked(delay))

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (self.delay, *self.args), self.__dict__


def _checked(delay: Seconds) -> Seconds:
    try:
        length = convert.seconds(delay)
    except TypeError:
        raise TypeError(f"a delay is a number of seconds or a timedelta, not {delay!r}") from None
    if not length <= _LONGEST_DELAY:
        # An ordinary failure would run the job again after a second, which is the opposite of what it asks.
        raise Refused(f"a job can wait for up to 366 days, not for {delay!r}")
    # A job that waits for a time that has passed, such as that of a stale Retry-After, would otherwise spin.
    return delay if length >= 0 else 1


class Reject(Exception):
    """Raise it if another attempt would not help. The item is dead at once."""


class Refused(ValueError):
    """The cluster would refuse a follow-up or a delay at every attempt. Unless the job catches this, it is dead at once."""


class FlowError(Refused):
    """A child has failed, or a flow's code has a mistake. The job is dead at once, even if it catches this.

    It keeps its checkpoint, so `Client.retry_flow` resumes it.
    """


class WaitTimeout(TimeoutError, Reject):
    """`Job.wait_for` has got no signal in time. Unless the job catches this, it is dead at once."""


class JobStopped(BaseException):
    """Raised in a job's thread at its time limit, if it is cancelled or loses its lease, or if the worker must end."""


class Job(FlowMethods):
    """One attempt at an item.

    Attributes:
        item: The item, with its headers, group, key, times and lease.
        task: The task's name.
        follow_ups: What `then` has noted, by queue.
        events: What `publish` has noted, by topic.
        cancelled: Becomes true when the worker learns that the item was cancelled, just before it stops the job.
        endpoints: `HOST:PORT` of the replicas, as the app lists them.
    """

    # Most jobs are in no flow, and never set these.
    _ending: Ending | None = None
    _progress: Progress | None = None
    _kept: Kept | None = None
    _has_stepped = False
    # Its host sets these: to learn of a finished step, and to tell that the worker is stopping.
    _on_step: Callable[[], None] | None = None
    _must_leave: Callable[[], bool] | None = None
    # Its host sets these too: to pause its time limit, and to learn where that moves.
    _untimed: Callable[[], contextlib.AbstractContextManager[None]] = contextlib.nullcontext
    _on_move: Callable[[float], None] | None = None
    # It has noted a follow-up inside `except`.
    _reacts = False

    def __init__(self, item: Item, *, task: str = "") -> None:
        self.item = item
        self.task = task
        self.follow_ups: dict[str, list[NewItem]] = {}
        self.events: dict[str, list[NewItem]] = {}
        self.cancelled = False
        self.endpoints: Sequence[str] = ()
        # Why the worker stops the job, if it does.
        self._stopped = ""
        self._has_begun = False
        # Whether its function goes on after its attempt.
        self._is_stuck = False
        # The task's own limit; 0 for none.
        self._max_attempts = 0
        self._follow_up_bytes = 0
        self._siblings: dict[str, list[NewItem]] = {}
        # Whether the calling thread has an open transaction. `ftqueue.django` sets it.
        self._in_transaction: Callable[[], bool] = bool
        # What adds the hooks' headers to its events. The worker sets it.
        self._hooked: Callable[[str, NewItem], NewItem] = lambda _, item: item

    @property
    def id(self) -> int:
        """The item's id: unique in its queue, and the same at each attempt."""
        return self.item.id

    @property
    def attempts(self) -> int:
        """1 at the first attempt, and again after each newly finished step."""
        return self.item.attempts

    @property
    def waiting(self) -> bool:
        """For a hook, after the function: the run has ended only to go on later, so the job is not done."""
        return self._ending is not None and not self._ending.is_done

    def then(self, task: Sendable[P], /, *args: P.args, **kwargs: P.kwargs) -> None:
        """Sends a task if this job succeeds, in one step with its ack. So it is neither lost nor sent twice.

        JSON that does not fit the task's annotations is sent as it is. If the job does not catch an error of this call,
        its item is dead at once.

        Raises:
            TypeError: An argument is missing or unknown, or cannot be stored.
            ValueError: An option is out of its range, or the job has too many follow-ups: it can have 100 with 1 MiB in
                all, to 8 queues and topics.
        """
        self._follow(self.follow_ups, task, task._item(args, kwargs, follow_up=True))

    def sibling(self, task: Sendable[P], /, *args: P.args, **kwargs: P.kwargs) -> None:
        """`then`, but the new job is a child of this job's parent, which waits for it too.

        This job is dead unless its parent has spawned with `siblings=True`. It raises as `then`.
        """
        if not self.item.child:
            raise Refused(f"cannot send {task.name} as a sibling: this job is not a child")
        item = task._item(args, kwargs, follow_up=True)
        if self._label:
            item = dataclasses.replace(item, headers={**item.headers, LABEL: sibling_label(self._label)})
        self._follow(self._siblings, task, item)

    def publish(self, topic: str, arguments: Mapping[str, Any] | None = None, **options: Unpack[ItemOptions]) -> None:
        """`App.publish` as a follow-up: it happens if this job succeeds, in one step with its ack. It raises as `then`."""
        item = self._hooked(topic, events.new_event(topic, arguments, options))
        try:
            events.check_topic(topic)
            self._note(self.events, topic, item, len(topic.encode()))
        except (TypeError, ValueError) as error:
            raise Refused(f"cannot publish to {topic!r}: {error}") from None

    @property
    def _label(self) -> str:
        return self.item.headers.get(LABEL, "") if self.item.child else ""

    def _stepped(self) -> None:
        """The cluster has saved a newly finished step, which makes this attempt the first."""
        self.item, self._has_stepped = dataclasses.replace(self.item, attempts=1, suspect=False), True
        if self._on_step:
            self._on_step()

    def _follow(self, among: dict[str, list[NewItem]], task: Sendable[P], item: NewItem) -> None:
        item = task._follow_up(item)
        try:
            limits.check_name("queue", task.queue)
            self._note(among, task.queue, item)
        except (TypeError, ValueError) as error:
            raise Refused(f"cannot send {task.name}: {error}") from None

    def _note(self, among: dict[str, list[NewItem]], target: str, item: NewItem, more_bytes: int = 0) -> None:
        size = self._follow_up_bytes + limits.check_item(item) + more_bytes
        batches = [*self.follow_ups.values(), *self.events.values(), *self._siblings.values()]
        if sum(map(len, batches)) == convert.MAX_ITEMS or size > limits.MAX_REQUEST:
            raise ValueError(f"a job can have at most {convert.MAX_ITEMS} follow-ups, with 1 MiB in all: {_SPAWN}")
        if target not in among and len(batches) == _MAX_QUEUES:
            raise ValueError(f"the follow-ups of a job can go to at most {_MAX_QUEUES} queues and topics: {_SPAWN}")
        self._follow_up_bytes = size
        handled = sys.exception()
        self._reacts |= handled is not None and not isinstance(handled, WaitTimeout)
        among.setdefault(target, []).append(item)

    def __repr__(self) -> str:
        task = f"task {self.task!r}, " if self.task else ""
        return f"{task}job {self.id} of queue {self.item.queue!r}, attempt {self.attempts}"
