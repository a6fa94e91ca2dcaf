"""What the supervisor knows of the application. Each child imports the code that is on disk when it starts."""

import weakref
from collections.abc import Callable

from .._logger import log
from .._tasks.declared import Declared
from .messages import Ready, TaskSummary
from .process import Process


class Code:
    """The newest child speaks for the application, as after a restart of the worker.

    Attributes:
        tasks: Always the same dictionary, because the worker keeps it.
        on_change: Gets the queues and declarations of changed code.
    """

    def __init__(self) -> None:
        self.newest: Ready | None = None
        self.tasks: dict[str, TaskSummary] = {}
        self.on_change: Callable[[list[str], Declared], None] = lambda *_: None
        self._seen = weakref.WeakSet[Process]()
        self._started = 0.0
        self._has_just_changed = False

    def follow(self, children: list[Process]) -> None:
        """Takes in the children that have become ready. Those with other tasks than the newest one leave."""
        for child in children:
            if child.ready and child not in self._seen:
                self._seen.add(child)
                if child.started > self._started:
                    self._started = child.started
                    self._adopt(child.ready, child.pid)
                outdated = [it for it in children if it.ready and it.ready.tasks != self.tasks and not it.is_leaving]
                # An application that differs at each import must not have its children replaced for ever.
                for other in outdated:
                    other.is_leaving = other is child or not self._has_just_changed
                self._has_just_changed = bool(outdated)

    def _adopt(self, ready: Ready, pid: int) -> None:
        before, self.newest = self.newest, ready
        self.tasks.clear()
        self.tasks.update(ready.tasks)
        if before and _essence(before) != _essence(ready):
            log.info("process %d has loaded other tasks or declarations: the worker follows it", pid)
            self.on_change(ready.queues, ready.declared)


def _essence(ready: Ready) -> object:
    return ready.tasks, ready.declared, sorted(ready.queues)
