"""On a backlog, the acks of finished jobs go with the Receive that refills their slots. That halves the calls."""

import asyncio
import itertools

from .._plain.convert import MAX_ITEMS


class Piggyback:
    """The acks that wait for the next Receive. The worker closes it before any wait that the end of a job cannot end."""

    def __init__(self) -> None:
        self._is_open = False
        self._waiting: dict[int, asyncio.Future[list[int] | None]] = {}

    def __len__(self) -> int:
        return len(self._waiting)

    async def ack(self, lease: int) -> list[int] | None:
        """The leases that the Receive has found lost. None if the caller must send the ack itself."""
        if not self._is_open:
            return None
        self._waiting[lease] = answer = asyncio.Future[list[int] | None]()
        return await answer

    def leases(self) -> list[int]:
        return list(itertools.islice(self._waiting, MAX_ITEMS))

    def answer(self, leases: list[int], lost: list[int] | None) -> None:
        for lease in leases:
            if not (answer := self._waiting.pop(lease)).done():
                answer.set_result(lost)

    def open(self) -> None:
        self._is_open = True

    def close(self) -> None:
        self._is_open = False
        self.answer(list(self._waiting), None)
