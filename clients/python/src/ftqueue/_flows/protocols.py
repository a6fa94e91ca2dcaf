"""What `Job` needs of a task and of a flow, which both need `Job`."""

from collections.abc import Callable, Mapping
from typing import Any, Protocol

from .._plain.steps import Steps
from .._tasks.arguments import ReturnCodec
from ..values import NewItem, Progress
from .values import Inputs, Joined, SpawnOptions


class Spawnable(Protocol):
    """A `Task`."""

    name: str
    queue: str
    _return_codec: ReturnCodec

    def _item(self, args: tuple[Any, ...], kwargs: Mapping[str, Any]) -> NewItem: ...


class FlowCalls(Protocol):
    """A `Parent`."""

    def progress(self, progress: Progress) -> None: ...

    def step(self, name: str, function: Callable[..., object], call: Callable[[], object]) -> Any: ...

    async def step_async(self, name: str, function: Callable[..., object], call: Callable[[], object]) -> Any: ...

    def spawn(self, name: str, task: Spawnable, inputs: Inputs, options: SpawnOptions) -> Steps[None]: ...

    def join(self, allow_failures: bool) -> Steps[Joined]: ...

    def fold(
        self,
        name: str,
        task: Spawnable,
        inputs: Inputs,
        initial: Any,
        function: Callable[[Any, Any], Any],
        allow_failures: bool,
        options: SpawnOptions,
    ) -> Steps[Any]: ...
