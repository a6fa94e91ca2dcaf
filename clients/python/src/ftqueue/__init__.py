"""Tasks, workers and a client for FTQueue, a replicated job queue.

`App` declares tasks and runs workers. `Client` and `AsyncClient` have every call of the service.
"""

import sys
import types
import typing

from . import _generated
from ._flows.protocols import NewChild as NewChild
from ._flows.protocols import Spawned as Spawned
from ._flows.signals import TypedSignal as TypedSignal
from ._flows.values import Joined as Joined
from ._flows.values import SpawnOptions as SpawnOptions
from ._flows.values import Waiting as Waiting
from ._plain.settings import ClientOptions as ClientOptions
from ._plain.status import FoundJob as FoundJob
from ._plain.status import JobStatus as JobStatus
from ._tasks.app import App as App
from ._tasks.hooks import Hook as Hook
from ._tasks.hooks import Send as Send
from ._tasks.hooks import add_hook as add_hook
from ._tasks.hooks import remove_hook as remove_hook
from ._tasks.job import FlowError as FlowError
from ._tasks.job import Job as Job
from ._tasks.job import JobStopped as JobStopped
from ._tasks.job import Reject as Reject
from ._tasks.job import Retry as Retry
from ._tasks.job import Snooze as Snooze
from ._tasks.job import WaitTimeout as WaitTimeout
from ._tasks.result_task import ResultTask as ResultTask
from ._tasks.results import JobFailed as JobFailed
from ._tasks.results import NoResult as NoResult
from ._tasks.task import Task as Task
from ._tasks.task import TaskOptions as TaskOptions
from ._tasks.task import TypedTask as TypedTask
from ._tasks.worker import WorkOptions as WorkOptions
from .client import AsyncClient as AsyncClient
from .client import Client as Client
from .errors import Denied as Denied
from .errors import Error as Error
from .errors import Full as Full
from .errors import InvalidRequest as InvalidRequest
from .errors import LeaseLost as LeaseLost
from .errors import NotFound as NotFound
from .errors import Outcome as Outcome
from .errors import Unavailable as Unavailable
from .errors import Unsupported as Unsupported
from .leases import LeaseKeeper as LeaseKeeper
from .values import Change as Change
from .values import Children as Children
from .values import ChildResult as ChildResult
from .values import Failure as Failure
from .values import Filter as Filter
from .values import Item as Item
from .values import ItemOptions as ItemOptions
from .values import JobId as JobId
from .values import Key as Key
from .values import Moved as Moved
from .values import NewItem as NewItem
from .values import Overrides as Overrides
from .values import Page as Page
from .values import Policy as Policy
from .values import Progress as Progress
from .values import Published as Published
from .values import Queue as Queue
from .values import QueueSettings as QueueSettings
from .values import Rate as Rate
from .values import Received as Received
from .values import ResultPage as ResultPage
from .values import Saved as Saved
from .values import Schedule as Schedule
from .values import Signal as Signal
from .values import SignalWait as SignalWait
from .values import Source as Source
from .values import State as State
from .values import Subscription as Subscription

sys.meta_path.append(_generated.Finder())

# For `import *` and `help`. Type checkers go by the `as` above, and cannot read a computed list.
if not typing.TYPE_CHECKING:
    __all__ = [name for name, it in globals().items() if name[0] != "_" and not isinstance(it, types.ModuleType)]
