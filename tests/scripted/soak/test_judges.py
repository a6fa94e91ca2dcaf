"""The soak's checks must fail for what they are meant to find, and for nothing else."""

import asyncio
import random
import sys
from collections.abc import Callable
from pathlib import Path

import growth
import pytest
from ledger import Ledger
from processes import Program, wait_for

# For each line of its input, it leaks one thing. A child does that, as in a supervised worker.
LEAKY = """
import os, sys, tempfile, threading
if os.fork():
    os.wait()
kept = []
for number, line in enumerate(sys.stdin):
    kept.append(eval(line))
    print("leaked", number, flush=True)
"""
LEAKS = {
    "memory KiB": "os.urandom(1 << 20)",
    "threads": "threading.Thread(target=threading.Event().wait).start()",
    "descriptors": "os.dup(0)",
    "files": "[tempfile.NamedTemporaryFile(delete=False).close() for _ in range(2)]",
    "disk KiB": "open(os.environ['TMPDIR'] + '/log', 'ab').write(bytes(1 << 19))",
    None: "len(os.urandom(1 << 20))",
}


@pytest.mark.parametrize("leak", LEAKS)
def test_a_planted_leak_is_found_and_nothing_else(leak: str | None, tmp_path: Path) -> None:
    rows = []
    with Program([sys.executable, "-c", LEAKY], TMPDIR=str(tmp_path)) as program:
        for number in range(16):
            print(LEAKS[leak], file=program.process.stdin, flush=True)
            wait_for("the leak", lambda number=number: str(number) in program.said("leaked"))
            rows.append(growth.of_process(program.process.pid) | growth.of_folder(tmp_path))
    found = [what for what in rows[0] if growth.grows([row[what] for row in rows], growth.PLAY[what])]
    assert found == ([leak] if leak else [])


SHAPES: dict[str, tuple[Callable[[int], float], bool]] = {
    "a warm-up": (lambda t: 1000 * (1 - 0.97**t), False),
    "snapshots that free the log": (lambda t: 10 * (t % 23), False),
    "more and more peaks": (lambda t: 1000 * (t % 12 < t / 60), False),
    "one late step": (lambda t: 1000 * (t > 250), False),
    "a slow leak": (lambda t: t, True),
    "a leak at each fault": (lambda t: 40 * (t // 48), True),
    "a leak below snapshots": (lambda t: t + 10 * (t % 23), True),
}


@pytest.mark.parametrize("shape", SHAPES)
def test_only_a_lasting_rise_is_growth(shape: str) -> None:
    figure, is_leak = SHAPES[shape]
    noise = random.Random(shape)
    assert growth.grows([int(figure(t)) + noise.randrange(30) for t in range(360)], play=100) == is_leak


@pytest.mark.parametrize(
    ("receipts", "wrong"),
    [
        ([(1, "a", 7), (1, "a", 7), (2, "tick go", 5), (3, "tick go", 10)], []),
        ([], ["a has no receipt after 0 s"]),
        ([(1, "a", 8)], ["a has the value 8, not 7"]),
        ([(1, "a", 7), (2, "a", 7)], ["a has two receipts"]),
        ([(1, "a", 7), (2, "b", 7)], ["b has a receipt, but is not open"]),
        ([(1, "a", 7), (2, "tick go", 5), (3, "tick go", 5)], ["tick go at 5 has two receipts"]),
    ],
)
def test_each_order_needs_exactly_one_right_receipt(receipts: list[tuple[int, str, int]], wrong: list[str]) -> None:
    async def account() -> list[str]:
        ledger = Ledger()
        ledger.expect("a")
        for receipt in receipts:
            ledger.note(*receipt)
        await ledger.settle("a", 7, patience=0)
        return ledger.wrong

    assert asyncio.run(account()) == wrong
