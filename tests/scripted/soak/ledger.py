"""Accounts for each order: it must get exactly one receipt, with the right value."""

import asyncio
import itertools
from collections import defaultdict


class Ledger:
    def __init__(self) -> None:
        self.wrong: list[str] = []
        # The times for which each schedule has fired.
        self.ticks: dict[str, list[int]] = defaultdict(list)
        self._open: dict[str, asyncio.Future[int]] = {}
        # The job that was each order's receipt. A job is delivered at least once, so the same one can come again.
        self._receipts: dict[str, int] = {}

    def expect(self, order: str) -> None:
        self._open[order] = asyncio.get_running_loop().create_future()

    def note(self, job: int, order: str, value: int) -> None:
        is_tick = order.startswith("tick ")
        name = f"{order} at {value}" if is_tick else order
        if name in self._receipts:
            if self._receipts[name] != job:
                self.wrong.append(f"{name} has two receipts")
            return
        self._receipts[name] = job
        if is_tick:
            self.ticks[order].append(value)
        elif order in self._open:
            self._open[order].set_result(value)
        else:
            self.wrong.append(f"{order} has a receipt, but is not open")

    async def settle(self, order: str, value: int, patience: float) -> None:
        receipt = self._open[order]
        await asyncio.wait([receipt], timeout=patience)
        del self._open[order]
        if not receipt.done():
            self.wrong.append(f"{order} has no receipt after {patience} s")
        elif receipt.result() != value:
            self.wrong.append(f"{order} has the value {receipt.result()}, not {value}")

    def longest_gap(self, schedule: str, start: float, end: float) -> float:
        times = sorted([start, *self.ticks[schedule], end])
        return max(later - earlier for earlier, later in itertools.pairwise(times))
