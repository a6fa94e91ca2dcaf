"""The declarations for which the cluster has no room, or whose queue was deleted. A worker stores them again."""

import asyncio
import contextlib
import logging
import random
from collections.abc import Callable
from dataclasses import dataclass

from .._plain import queues
from .._plain.session import Session
from .._plain.steps import Steps, run_async
from ..errors import Error, Full, NotFound

log = logging.getLogger("ftqueue")
# In seconds.
_FIRST_PAUSE, _LONGEST_PAUSE = 1.0, 10.0
_MOST_NAMED = 10
# How many queues one round looks at. An app can declare thousands.
_MOST_LOOKS = 10


@dataclass(frozen=True)
class Declaration:
    """`what` names it within its queue. Without one that `is_limit`, jobs could run too fast or too often."""

    queue: str
    what: str
    store: Callable[[], Steps[object]]
    is_limit: bool = False
    # That of a subscription.
    pattern: str = ""

    def __str__(self) -> str:
        return f"{self.what} of queue {self.queue!r}"


class Missing:
    def __init__(self, session: Session) -> None:
        self._session = session
        # By queue: its id when its declarations were stored, or 0 if that is not known; and those.
        self._declared: dict[str, tuple[int, list[Declaration]]] = {}
        self._refused: dict[str, tuple[Declaration, Full]] = {}
        # Those that the log has named.
        self._told: set[str] = set()
        # The queues whose jobs must wait.
        self.held: set[str] = set()

    def declare(self, all_of_their_queues: list[Declaration]) -> Steps[None]:
        """As `store`. `renew` stores them again if their queue is deleted."""
        yield from self.store(*all_of_their_queues)
        by_queue: dict[str, list[Declaration]] = {}
        for each in all_of_their_queues:
            by_queue.setdefault(each.queue, []).append(each)
        for queue, declarations in by_queue.items():
            self._declared[queue] = (0, declarations)
            with contextlib.suppress(Error):
                self._declared[queue] = ((yield from self._id_of(queue)), declarations)

    def store(self, *declarations: Declaration) -> Steps[None]:
        """Raises any error but `Full`."""
        for each in declarations:
            try:
                yield from each.store()
            except Full as error:
                self._refused[str(each)] = (each, error)
                if each.is_limit:
                    self.held.add(each.queue)
            else:
                if str(each) in self._told:
                    log.info("now in force: %s", each)
                self._drop(each)
                if each.is_limit:
                    self.held.discard(each.queue)

    def patterns(self) -> set[str]:
        """Those of the refused subscriptions."""
        return {each.pattern for each, _ in self._refused.values() if each.pattern}

    def tell(self) -> None:
        """Warns of new refusals, once for each reason."""
        new: dict[str, list[Declaration]] = {}
        for name, (each, error) in self._refused.items():
            if name not in self._told:
                new.setdefault(str(error), []).append(each)
                self._told.add(name)
        for why, all_of in new.items():
            names = ", ".join(map(str, all_of[:_MOST_NAMED]))
            more = f" and {len(all_of) - _MOST_NAMED} more" if len(all_of) > _MOST_NAMED else ""
            held = ", ".join(repr(each.queue) for each in all_of if each.is_limit)
            plan = f"takes no jobs of {held} without their limits" if held else "works"
            log.warning("not in force: %s%s: %s; the worker %s, and tries again", names, more, why, plan)

    def retry(self) -> Steps[None]:
        # One refusal stands for the rest of its kind, so that a thousand schedules do not cost a thousand calls.
        still: set[tuple[str, str]] = set()
        for name, (each, error) in list(self._refused.items()):
            if (each.queue, error.reason) not in still:
                with contextlib.suppress(Error):
                    yield from self.store(each)
                if name in self._refused:
                    still.add((each.queue, error.reason))

    def renew(self) -> Steps[None]:
        """One round. The next send or receive creates a deleted queue again, but without its limits and schedules."""
        for queue in random.sample(list(self._declared), min(len(self._declared), _MOST_LOOKS)):
            with contextlib.suppress(Error):
                (known, declarations), present = self._declared[queue], (yield from self._id_of(queue))
                if known in (0, present):
                    self._declared[queue] = (present, declarations)
                else:
                    yield from self.declare(declarations)
                    log.warning("queue %r was deleted: the worker has declared it again", queue)
        self.tell()
        yield from self.retry()

    async def keep(self) -> None:
        pause = _FIRST_PAUSE if self._refused else _LONGEST_PAUSE
        while self._refused or self._declared:
            await asyncio.sleep(pause)
            await run_async(self.renew())
            pause = min(2 * pause, _LONGEST_PAUSE)

    def forget(self, queue: str) -> None:
        """A newer release declares this queue. It can be refused too, so a queue that is held stays with its workers."""
        self._declared.pop(queue, None)
        for each in [each for each, _ in self._refused.values() if each.queue == queue]:
            self._drop(each)

    def _id_of(self, queue: str) -> Steps[int]:
        try:
            return (yield from queues.get_queue(self._session, queue)).queue_id
        except NotFound:
            return 0

    def _drop(self, declaration: Declaration) -> None:
        self._refused.pop(str(declaration), None)
        self._told.discard(str(declaration))
