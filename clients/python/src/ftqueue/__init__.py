"""Tasks, workers and a client for FTQueue, a replicated job queue.

`App` declares tasks and runs workers. `Client` and `AsyncClient` have every call of the service.
"""

import sys

from . import _generated
from ._flows.protocols import NewChild, Spawned
from ._flows.signals import TypedSignal
from ._flows.values import Joined, SpawnOptions, Waiting
from ._plain.settings import ClientOptions
from ._plain.status import FoundJob, JobStatus
from ._tasks.app import App
from ._tasks.hooks import Hook, Send, add_hook, remove_hook
from ._tasks.job import FlowError, Job, JobStopped, Reject, Retry, Snooze, WaitTimeout
from ._tasks.result_task import ResultTask
from ._tasks.results import JobFailed, NoResult
from ._tasks.task import Task, TaskOptions, TypedTask
from ._tasks.worker import WorkOptions
from .client import AsyncClient, Client
from .errors import (
    Denied,
    Error,
    Full,
    InvalidRequest,
    LeaseLost,
    NotFound,
    Outcome,
    Unavailable,
    Unsupported,
)
from .leases import LeaseKeeper
from .values import (
    Change,
    Children,
    ChildResult,
    Failure,
    Filter,
    Item,
    ItemOptions,
    JobId,
    Key,
    Moved,
    NewItem,
    Overrides,
    Page,
    Policy,
    Progress,
    Published,
    Queue,
    QueueSettings,
    Rate,
    Received,
    ResultPage,
    Saved,
    Schedule,
    Signal,
    SignalWait,
    Source,
    State,
    Subscription,
)

sys.meta_path.append(_generated.Finder())

__all__ = [
    "App",
    "AsyncClient",
    "Change",
    "ChildResult",
    "Children",
    "Client",
    "ClientOptions",
    "Denied",
    "Error",
    "Failure",
    "Filter",
    "FlowError",
    "FoundJob",
    "Full",
    "Hook",
    "InvalidRequest",
    "Item",
    "ItemOptions",
    "Job",
    "JobFailed",
    "JobId",
    "JobStatus",
    "JobStopped",
    "Joined",
    "Key",
    "LeaseKeeper",
    "LeaseLost",
    "Moved",
    "NewChild",
    "NewItem",
    "NoResult",
    "NotFound",
    "Outcome",
    "Overrides",
    "Page",
    "Policy",
    "Progress",
    "Published",
    "Queue",
    "QueueSettings",
    "Rate",
    "Received",
    "Reject",
    "ResultPage",
    "ResultTask",
    "Retry",
    "Saved",
    "Schedule",
    "Send",
    "Signal",
    "SignalWait",
    "Snooze",
    "Source",
    "SpawnOptions",
    "Spawned",
    "State",
    "Subscription",
    "Task",
    "TaskOptions",
    "TypedSignal",
    "TypedTask",
    "Unavailable",
    "Unsupported",
    "WaitTimeout",
    "Waiting",
    "WorkOptions",
    "add_hook",
    "remove_hook",
]
