"""The input of a spawn: where a run resumes in it, and whether it is still the same."""

import itertools
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence, Sized
from typing import Any, NamedTuple

from .._plain import convert
from .._tasks import limits
from .._tasks.job import FlowError
from ..values import NewItem
from .checkpoint import Entry, Mismatch, title
from .fields import Fields, defaulted
from .protocols import NewChild

_LEAST_CHECKED = 1000
# The rest of a request is for the checkpoint and the headers of hooks.
_MAX_BYTES = convert.MAX_BYTES // 2


class Child(NamedTuple):
    queue: str
    task: str
    item: NewItem
    # None for a child of a batch, whose body never changes.
    given: NewChild[Any] | None = None

    @classmethod
    def of(cls, new: NewChild[Any], checked: bool = True) -> "Child":
        """Raises as `Task.send` does. Without `checked`, only if the child cannot be stored."""
        if new._refusal and (checked or not new._item):
            raise new._refusal
        assert new._item
        return cls(new._task.queue, new._task.name, new._item, new)


class Input:
    """Checks what `entry` has sent, and then gives the rest. `make` turns an element of `given` into a child.

    Attributes:
        next: The first child that is not sent; None at the end.
    """

    def __init__(
        self,
        entry: Entry,
        given: Iterable[Any] | Callable[[int], Iterable[Any]],
        make: Callable[[Any], Child],
        window: int,
    ) -> None:
        if isinstance(given, Mapping | str):
            raise FlowError(f"{title(entry)} needs a mapping of arguments for each child, as in [{{'page': 1}}]")
        self._entry, self._given, self._make = entry, given, make
        self.next: Child | None = None
        if entry.get("ended") and not isinstance(given, Sequence):
            # A function or an iterator can read rows that have changed since.
            return
        self._rest = iter(given if isinstance(given, Iterable) else given(0))
        if "sent" not in entry:
            # A worker of 0.6.0 needs `head`, and can get the job during the upgrade.
            entry.update(sent=0, checked=max(window, _LEAST_CHECKED), head="", ended=False, fields=[0, "", ""])
        self._check()
        self.next = self._read()
        if isinstance(given, Sized) and entry.setdefault("total", len(given)) != len(given):
            raise self._differs(f"it has {len(given)} elements, but had {entry['total']}")
        if self.next and entry["ended"]:
            raise self._differs(f"it had only {entry['sent']} elements")

    def take(self, most: int) -> list[Child]:
        """The children of one save, all of one task and queue. The entry counts them as sent."""
        size = 0
        taken: list[Child] = []
        while (child := self.next) and len(taken) < min(most, convert.MAX_ITEMS):
            size += len(child.item.body) + limits.header_bytes(child.item.headers)
            if taken and (size > _MAX_BYTES or (child.queue, child.task) != (taken[0].queue, taken[0].task)):
                break
            taken.append(child)
            self.next = self._read()
        self._entry.update(counted(self._entry, taken), ended=not self.next)
        return taken

    def _check(self) -> None:
        sent, head, last = self._entry["sent"], Fields(), Fields()
        match self._entry.get("fields"):
            # A stored entry can lack them, or have outdated ones. Then only the count is checked.
            case [count, *texts] if count == sent and len(texts) == 2:
                earlier = [Fields(text) for text in texts]
            case _:
                earlier = [Fields(), Fields()]
        checked = min(sent, self._entry["checked"])
        for _ in range(checked):
            _add(head, self._read_sent())
        if path := head.difference(earlier[0]):
            raise self._differs(f"one of its first {checked} elements has changed, in {path:.200}")
        if sent > checked:
            self._rest = self._from(sent - 1, at=checked)
            _add(last, self._read_sent())
            if path := last.difference(earlier[1]):
                raise self._differs(f"its element {sent - 1} has changed, in {path:.200}")
        # Further children continue these, which can have new fields.
        self._entry["fields"] = [sent, str(head), str(last)]

    def _from(self, start: int, at: int) -> Iterator[Any]:
        given = self._given
        if isinstance(given, Sequence):
            return map(given.__getitem__, range(start, len(given)))
        return itertools.islice(self._rest, start - at, None) if isinstance(given, Iterable) else iter(given(start))

    def _read(self) -> Child | None:
        return next(map(self._make, self._rest), None)

    def _read_sent(self) -> Child:
        if not (child := self._read()):
            raise self._differs(f"it had at least {self._entry['sent']} elements")
        return child

    def _differs(self, how: str) -> FlowError:
        advice = "Build it from the job's arguments and the values of steps, in a fixed order"
        return Mismatch(f"{title(self._entry)}: the input differs from that of an earlier run: {how}. {advice}")


def counted(entry: Entry, children: list[Child]) -> Entry:
    """The entry once these children are sent too."""
    if not children:
        return entry
    sent = entry["sent"] + len(children)
    fields, last = Fields(entry["fields"][1]), Fields()
    for child in children[: max(entry["checked"] - entry["sent"], 0)]:
        _add(fields, child)
    if sent > entry["checked"]:
        _add(last, children[-1])
    return entry | {"sent": sent, "fields": [sent, str(fields), str(last)]}


def _add(fields: Fields, child: Child) -> None:
    # Not the options: a due time or a trace id differs in each run.
    new = child.given
    fields.add(child.task, child.item.body, set(defaulted(new._task._named(new._args, new._kwargs))) if new else ())
