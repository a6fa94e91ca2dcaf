"""Notices a task that was renamed. Its keys and its jobs go by its name, so they would silently stop counting.

The register has a note of each queue's tasks. A rename is a task that goes while a new one comes. A task that returns, as
in a rollback, counts as new only if the queue keeps keys. It only warns, because the two can be unrelated.
"""

import contextlib
import json
import logging
import time
from collections.abc import Iterable, Mapping
from typing import NamedTuple

from .._flows.values import ON_FAILURE
from .._plain import pb, queues
from .._plain.session import Session
from .._plain.steps import Steps
from ..errors import Error, NotFound
from . import moves
from .declared import Declared
from .host import TaskFacts
from .register import Register, key_of, new_note

log = logging.getLogger("ftqueue")
# For how many seconds a task is remembered after its warning. Old workers would store its rules again.
_MEMORY = 86_400


class _Survey(NamedTuple):
    queue: pb.Queue
    tasks: set[str]
    # The tasks that have gone at some time, and the Unix time at which the warning of each ends.
    gone: dict[str, int]
    renamed: list[str]


class Renames:
    """For the queues of these tasks, and those in `served`."""

    def __init__(
        self, session: Session, declared: Declared, tasks: Mapping[str, TaskFacts], served: Iterable[str]
    ) -> None:
        self._session, self._declared, self._tasks = session, declared, tasks
        self._register = Register(session, declared.app)
        # Only a name tells the app's earlier tasks from those of another app.
        self._queues = sorted({*served, *(task.queue for task in tasks.values())}) if declared.app else []

    def find(self) -> Steps[list[tuple[str, str]]]:
        """The queue and the warning of each. It only reads."""
        found = (yield from self._moves(int(time.time()))).warnings if self._queues else []
        for queue in self._queues:
            found += [(queue, _warning(task)) for task in (yield from self._survey(queue, int(time.time()))).renamed]
        return found

    def note(self, *, accept: bool = False) -> Steps[None]:
        """Warns, and notes the tasks. With `accept`, these warnings are the last. It raises no `Error`."""
        for queue, settings in self._declared.settings.items():
            keeps_keys = settings.get("keep_keys") or settings.get("key_window")
            if keeps_keys and not self._declared.app:
                cure = 'give the app a name, as in App(name="shop")'
                log.warning("queue %r keeps keys, and a renamed task would lose them unnoticed: %s", queue, cure)
        # Jobs must run, and a deploy step needs no permission on the register.
        with contextlib.suppress(Error):
            if self._queues:
                yield from moves.note(self._register, (yield from self._moves(int(time.time()))), accept)
            for queue in self._queues:
                yield from self._note(queue, accept)

    def _moves(self, now: int) -> Steps[moves.Survey]:
        return moves.survey(self._session, self._register, self._tasks.values(), now)

    def _note(self, name: str, accept: bool) -> Steps[None]:
        now = int(time.time())
        queue, tasks, gone, renamed = yield from self._survey(name, now)
        for task in renamed:
            log.warning("queue %r: %s", name, _warning(task))
        for task, end in list(gone.items()):
            if end + _MEMORY < now and (task in self._tasks or (yield from self._drop_rules(queue, task))):
                del gone[task]
            elif accept:
                gone[task] = min(end, now)
        yield from self._register.write([new_note("tasks", name, {"tasks": sorted(tasks), "gone": gone}, replace=True)])

    def _survey(self, name: str, now: int) -> Steps[_Survey]:
        queue, before, gone = pb.Queue(), set[str](), dict[str, int]()
        with contextlib.suppress(NotFound):
            queue = (yield from self._session.call("GetQueue", pb.GetQueueRequest(queue=name))).queue
        # A note that makes no sense counts as none.
        with contextlib.suppress(NotFound, ValueError, TypeError, KeyError, AttributeError, OverflowError):
            note = json.loads(
                (yield from queues.get_item(self._session, self._register.queue, key=key_of("tasks", name))).body
            )
            before, gone = set(map(str, note["tasks"])), {task: int(end) for task, end in note["gone"].items()}
        # Events go by their topic, and a failure handler goes with its task.
        own = {
            it.name
            for it in self._tasks.values()
            if it.queue == name and not (it.topics or it.name.endswith(ON_FAILURE))
        }
        lost, has_new = before - self._tasks.keys(), bool(own - before - gone.keys())
        kept = max(queue.policy.keep_keys.seconds, queue.policy.key_window.seconds) if own - before else 0
        gone |= {task: max(gone.get(task, 0), now + kept) for task in lost}
        renamed = [it for it in sorted(gone.keys() - self._tasks.keys()) if gone[it] > now or (has_new and it in lost)]
        # A queue can also have rules for the tasks of other queues.
        return _Survey(
            queue, own | (self._tasks.keys() & {*before, *queue.on_failure, *queue.task_attempts}), gone, renamed
        )

    def _drop_rules(self, queue: pb.Queue, task: str) -> Steps[bool]:
        """Returns whether none is left. They stay while the task has jobs, because another app can have taken it over."""
        if task not in queue.on_failure and task not in queue.task_attempts:
            return True
        with contextlib.suppress(Error):
            search = pb.FindItemsRequest(queue=queue.name, filter=pb.ItemFilter(task=task), page_size=1)
            page = yield from self._session.call("FindItems", search)
            if not page.items and not page.next_page_token:
                request = pb.SetQueueRequest(queue=queue.name, on_failure={task: False}, task_attempts={task: 0})
                yield from self._session.call("SetQueue", request)
                return True
        return False


def _warning(task: str) -> str:
    return (
        f"the app has lost the task {task!r}, and has gained another. If that is a rename or its rollback, "
        f"its keys no longer count and its jobs find no worker: keep its name with @app.task(name={task!r}). "
        "To accept the change, run --declare once"
    )
