"""What `Job` needs of a task and of a flow, which both need `Job`."""

import contextlib
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Generic, ParamSpec, Protocol, TypeVar

from .._plain.steps import Steps
from ..values import NewItem, Progress, Seconds
from .values import Joined, SpawnOptions

R_co = TypeVar("R_co", covariant=True)
P = ParamSpec("P")
T = TypeVar("T")


class Spawnable(Protocol):
    """A `Task`."""

    name: str
    queue: str

    def _item(
        self, args: tuple[Any, ...], kwargs: Mapping[str, Any], *, checked: bool = True, follow_up: bool = False
    ) -> NewItem: ...

    def _named(self, args: tuple[Any, ...], kwargs: Mapping[str, Any]) -> dict[str, Any]: ...


class Sendable(Spawnable, Protocol[P]):
    """A `Task` with its parameters."""

    def item(self, /, *args: P.args, **kwargs: P.kwargs) -> NewItem: ...

    def _follow_up(self, item: NewItem) -> NewItem: ...


@dataclass(frozen=True, slots=True)
class NewChild(Generic[R_co]):
    """A task with its arguments. `Task.child` makes one. Type checkers know its result."""

    _task: Spawnable
    _args: tuple[Any, ...]
    _kwargs: Mapping[str, Any]
    # If there is a refusal, the call that takes the child raises it, and the item is unchecked or missing.
    _item: NewItem | None = field(default=None, init=False, repr=False, compare=False)
    _refusal: Exception | None = field(default=None, init=False, repr=False, compare=False)

    def __post_init__(self) -> None:
        # At once, because a loop can change one dict or list for the next child.
        try:
            object.__setattr__(self, "_item", self._task._item(self._args, self._kwargs))
        except (TypeError, ValueError) as error:
            object.__setattr__(self, "_refusal", error)
            with contextlib.suppress(TypeError, ValueError):
                object.__setattr__(self, "_item", self._task._item(self._args, self._kwargs, checked=False))


@dataclass(frozen=True, slots=True)
class Spawned(Generic[R_co]):
    """What `Job.spawn` returns. Give it to `Job.join`, so that type checkers know the results."""

    name: str


NewChildren = Iterable[NewChild[R_co]] | Callable[[int], Iterable[NewChild[R_co]]]


class FlowCalls(Protocol):
    """A `Parent`. Without a task, the inputs are `NewChildren`."""

    def progress(self, progress: Progress) -> None: ...

    def step(self, name: str, function: Callable[..., object], call: Callable[[], object]) -> Any: ...

    async def step_async(self, name: str, function: Callable[..., object], call: Callable[[], object]) -> Any: ...

    async def awaited(self, call: Awaitable[T]) -> T: ...

    def added(self, name: str) -> bool: ...

    def wait(
        self, call: str, signals: Sequence[tuple[str, Any]], timeout: Seconds | None
    ) -> Steps[tuple[str, Any]]: ...

    def sleep(self, time: Seconds) -> Steps[None]: ...

    def sleep_until(self, time: datetime) -> Steps[None]: ...

    def send(self, name: str, job: NewChild[Any]) -> Steps[None]: ...

    def spawn(self, name: str, task: Spawnable | None, inputs: Any, options: SpawnOptions) -> Steps[None]: ...

    def join(self, allow_failures: bool, spawns: Sequence[Spawned[Any]] = ()) -> Steps[Joined]: ...

    def fold(
        self,
        name: str,
        task: Spawnable | None,
        inputs: Any,
        initial: Any,
        function: Callable[[Any, Any], Any],
        allow_failures: bool,
        options: SpawnOptions,
    ) -> Steps[Any]: ...
