"""gRPC survives a fork only if no call is in flight. Otherwise the child's calls hang, or it crashes.

So a fork first waits for the calls that end soon. If others remain, the child refuses to use gRPC, and says why.
Calls by Connect need none of this.
"""

import os
import threading
from collections.abc import Callable

from ..errors import ForkError
from . import green

# How many seconds a fork waits at most.
_TIMEOUT = 1.0
_ADVICE = 'Start it with multiprocessing.get_context("spawn"), or fork before the first call'


class _Calls:
    """The calls in flight in this process."""

    def __init__(self, generation: int = 0, problem: str = "") -> None:
        self.generation = generation
        self.problem = problem
        self.changed = threading.Condition()
        self.short = self.long = self.forks = 0
        self.is_used = False


_calls = _Calls()


def process() -> tuple[int, int]:
    """Identifies this process. The result differs from that of every ancestor, even if a process id is reused."""
    return os.getpid(), _calls.generation


def check() -> None:
    if _calls.problem:
        message = f"gRPC cannot work in this process: {_calls.problem}. {_ADVICE}"
        raise ForkError(message, code="FAILED_PRECONDITION", reason="FORKED", outcome="not_executed")


def begin_call(*, is_long: bool) -> Callable[[], None]:
    """Waits while a fork is in progress. Call the result when the call has ended."""
    calls = _calls

    def count(change: int) -> None:
        with calls.changed:
            if change > 0:
                calls.changed.wait_for(lambda: not calls.forks)
            calls.long += change * is_long
            calls.short += change * (not is_long)
            calls.is_used = True
            calls.changed.notify_all()

    count(1)
    return lambda: count(-1)


def _before() -> None:
    with _calls.changed:
        _calls.forks += 1
        _calls.changed.wait_for(lambda: _calls.long or not _calls.short, _TIMEOUT)
    green.before_fork()


def _in_parent() -> None:
    with _calls.changed:
        _calls.forks -= 1
        _calls.changed.notify_all()


def _in_child() -> None:
    global _calls
    problem = _calls.problem
    if _calls.long or _calls.short:
        problem = "it was forked during a call, such as the receive of a worker"
    elif _calls.is_used and os.environ.get("GRPC_ENABLE_FORK_SUPPORT", "").lower() in ("0", "false", "no"):
        problem = "it was forked after a call, and GRPC_ENABLE_FORK_SUPPORT is off"
    _calls = _Calls(_calls.generation + 1, problem)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_before, after_in_parent=_in_parent, after_in_child=_in_child)
