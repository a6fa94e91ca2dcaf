"""All that a job or a send does besides: it counts, and prints a line where the measurement begins and ends."""

import itertools
import os

WARM_UP = 200
TOTAL = WARM_UP + int(os.environ["BENCH_JOBS"])
_counter = itertools.count(1)


def count() -> None:
    if next(_counter) in (WARM_UP, TOTAL):
        print("mark", flush=True)
