"""Gets many jobs into a queue that is too small to take a whole request."""

import time
from collections.abc import Sequence

from .._plain import convert, items
from .._plain.session import Session
from .._plain.steps import Steps, Wait
from ..errors import Error, Full
from ..values import NewItem

# In seconds.
_FIRST_PAUSE, _LONGEST_PAUSE = 0.02, 1.0


def never_fits(error: Full, rest: Sequence[NewItem]) -> bool:
    """Whether the refused request, which is the first of `rest`, is too large even for the empty queue."""
    if error.reason != "QUEUE_AT_LIMIT" or "quota" in error.metadata:
        return False
    request = next(convert.batches(convert.new_items(rest[: convert.MAX_ITEMS])))
    size = sum(map(convert.stored_size, request))
    most, most_bytes = (
        int(text) if (text := error.metadata.get(it, "")).isdecimal() else 0 for it in ("limit", "limit_bytes")
    )
    return len(request) > 1 and (0 < most < len(request) or 0 < most_bytes < size)


def push(
    session: Session, queue: str, all: Sequence[NewItem], ids: list[int | None], patience: float
) -> Steps[list[int | None]]:
    """Goes on after the jobs that have `ids`. It raises `Full` once no job has fit for `patience` seconds."""
    size, pause, deadline = convert.MAX_ITEMS // 2, _FIRST_PAUSE, time.monotonic() + patience
    while part := all[len(ids) : len(ids) + size]:
        try:
            ids += yield from items.push(session, queue, part)
            size, pause, deadline = min(2 * size, convert.MAX_ITEMS), _FIRST_PAUSE, time.monotonic() + patience
        except Error as error:
            error.ids = ids = ids + error.ids
            size = max(len(part) // 2, 1)
            if error.reason != "QUEUE_AT_LIMIT" or error.outcome == "unknown":
                raise
            if len(part) == 1:
                if time.monotonic() >= deadline:
                    error.message += f". The first {len(ids)} jobs were sent: send the rest when workers have made room"
                    raise
                yield Wait(pause)
                pause = min(2 * pause, _LONGEST_PAUSE)
    return ids
