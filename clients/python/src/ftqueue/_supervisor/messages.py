"""What a supervisor and a child tell each other. Both read the same monotonic clock."""

import operator
import signal
from dataclasses import dataclass
from typing import Any

from .._flows.values import Ending, Kept
from .._plain import convert
from .._plain.settings import Settings
from .._tasks.declared import Declared
from .._tasks.outcome import GiveBack
from .._tasks.worker import WorkOptions
from ..values import Item, NewItem

# A process with this variable is a child. It has the file descriptor of its channel.
CHANNEL = "_FTQUEUE_CHANNEL"
# The file descriptor of its board, or nothing.
BOARD = "_FTQUEUE_BOARD"

# An item travels as a tuple, which pickle writes and reads several times as fast.
packed = operator.attrgetter(*convert.ITEM_FIELDS)


def unpacked(values: tuple[Any, ...]) -> Item:
    return convert.frozen(convert.ItemDraft(*values))


def dump_signal() -> int:
    """Makes a child print the stacks of its threads, even while one holds the GIL."""
    return signal.SIGVTALRM


@dataclass
class Run:
    """From the parent: for each job its packed item, its task, its deadline and its place on the board.

    A job must not begin after its deadline, because the parent then gives it back.
    """

    jobs: list[tuple[tuple[Any, ...], str, float, int | None]]


@dataclass
class Stop:
    """From the parent."""

    lease: int
    why: str


@dataclass
class Log:
    """From the parent: the attributes of a log record, for the application's handlers. The answer is `Logged`."""

    record: dict[str, Any]


class Drain:
    """From the parent: the worker is stopping, so jobs leave before their next step."""


class Exit:
    """From the parent, to a child that has no jobs, or only stuck ones."""


class Closed:
    """The child has run its stop hooks. It cannot exit, because of its stuck jobs."""


@dataclass
class TaskSummary:
    name: str
    queue: str
    topics: list[str]
    max_attempts: int
    undoes: bool | None
    time_limit: float | None


@dataclass
class Ready:
    """The child has loaded the application. With `takes_hangup`, that handles or ignores SIGHUP."""

    settings: Settings
    tasks: dict[str, TaskSummary]
    queues: list[str]
    declared: Declared
    options: WorkOptions
    takes_hangup: bool


@dataclass
class Began:
    """It is sent before any of the job's code runs, unless the job has a place on the board."""

    lease: int
    time_limit: float | None


@dataclass
class Stepped:
    """The job has finished a step, so its attempt counts as the first."""

    lease: int


@dataclass
class Due:
    """The job's time limit has moved. It is far off while the job waits for the cluster."""

    lease: int
    when: float


@dataclass
class Ended:
    """`back` is None for a job that succeeded. `memory` is the child's peak so far, in bytes."""

    lease: int
    back: GiveBack | None
    follow_ups: dict[str, list[NewItem]]
    events: dict[str, list[NewItem]]
    siblings: dict[str, list[NewItem]]
    ending: Ending | None
    kept: Kept | None
    memory: int


@dataclass
class Returned:
    """The job has succeeded, and the board cannot say all of it. `Done` follows, unless a job blocks the event loop."""

    ended: Ended


@dataclass
class Done:
    """In place of `Ended`, for the jobs of one turn of the event loop that need only an ack."""

    leases: list[int]
    memory: int


@dataclass
class Stuck:
    """In place of `Ended`: the attempt is over, but its work goes on. Each `Beat` lists it until that ends."""

    lease: int
    back: GiveBack


@dataclass
class Blocker:
    """The answer to the dump signal: this job's code runs on the event loop."""

    lease: int


@dataclass
class Beat:
    """The child's event loop runs.

    Attributes:
        stuck: For the lease of each stuck job, whether it can still do work.
        locked: The leases of the jobs that wait for a lock, if any job is stuck.
    """

    stuck: dict[int, bool]
    locked: list[int]


class Logged:
    """The answer to `Log`."""


class Leave:
    """The child asks to be replaced: a signal has told it to end, or a stop has left it unfit for later jobs."""
