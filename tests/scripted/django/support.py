import contextlib
import os
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import TypeVar

import ftqueue
from django.core.management import call_command

T = TypeVar("T")
HERE = Path(__file__).resolve().parent
TIMEOUT = 60


def until(condition: Callable[[], T]) -> T:
    deadline = time.monotonic() + TIMEOUT
    while not (result := condition()):
        assert time.monotonic() < deadline, "it did not happen in time"
        time.sleep(0.05)
    return result


def waiting(client: ftqueue.Client, queue: str = "default") -> list[ftqueue.Item]:
    """The queue's items in all states."""
    try:
        return list(client.find_items(queue, ftqueue.Filter()))
    except ftqueue.NotFound:
        return []


def work(*flags: str) -> None:
    """Runs the ready jobs in this process."""
    call_command("ftqueue_worker", "--until-empty", "--no-declare", *flags)


@contextlib.contextmanager
def manage(*arguments: str, **variables: str) -> Iterator[subprocess.Popen[bytes]]:
    """A management command of the shop, in the background."""
    with subprocess.Popen(
        [sys.executable, "-m", "django", *arguments], cwd=HERE, env=os.environ | variables
    ) as process:
        try:
            yield process
        finally:
            process.kill()


def stop(worker: subprocess.Popen[bytes]) -> None:
    worker.terminate()
    assert worker.wait(TIMEOUT) == 0
