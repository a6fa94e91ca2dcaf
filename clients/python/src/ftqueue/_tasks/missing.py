"""The declarations for which the cluster has no room. A worker works without them, and tries them again."""

import asyncio
import contextlib
import logging
from collections.abc import Callable
from dataclasses import dataclass

from .._plain.steps import Steps, run_async
from ..errors import Error, Full

log = logging.getLogger("ftqueue")
# In seconds.
_FIRST_PAUSE, _LONGEST_PAUSE = 1.0, 30.0
_MOST_NAMED = 10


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
    def __init__(self) -> None:
        self._refused: dict[str, tuple[Declaration, Full]] = {}
        # Those that the log has named.
        self._told: set[str] = set()
        # The queues whose jobs must wait.
        self.held: set[str] = set()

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

    async def keep(self) -> None:
        pause = _FIRST_PAUSE
        while self._refused:
            await asyncio.sleep(pause)
            await run_async(self.retry())
            pause = min(2 * pause, _LONGEST_PAUSE)

    def forget(self, queue: str) -> None:
        """A newer release declares this queue. It can be refused too, so a queue that is held stays with its workers."""
        for each in [each for each, _ in self._refused.values() if each.queue == queue]:
            self._drop(each)

    def _drop(self, declaration: Declaration) -> None:
        self._refused.pop(str(declaration), None)
        self._told.discard(str(declaration))
