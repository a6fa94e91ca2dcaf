"""Handles SIGTERM and SIGINT in a worker, but not in the processes that its jobs fork.

A fork that inherits a handler can miss a signal, because Python forgets those that came while it forked.
`multiprocessing.Pool` ends its processes by SIGTERM, and would then wait for ever.
"""

import functools
import os
import signal
import threading
import weakref
from collections.abc import Callable
from typing import Any

Handler = Callable[[int, object], None]

_NUMBERS = (signal.SIGTERM, signal.SIGINT)
_own: weakref.WeakSet[Handler] = weakref.WeakSet()
_forking = threading.local()


def install(handler: Handler) -> dict[signal.Signals, Any]:
    """Returns the earlier handler of each signal. Call it in the main thread."""
    _watch_forks()
    _own.add(handler)
    return {number: signal.signal(number, handler) for number in _NUMBERS}


@functools.cache
def _watch_forks() -> None:
    if hasattr(os, "register_at_fork"):
        os.register_at_fork(before=_block, after_in_parent=_unblock, after_in_child=_restore_defaults)


def _block() -> None:
    _forking.mask = signal.pthread_sigmask(signal.SIG_BLOCK, _NUMBERS)


def _unblock() -> None:
    # A fork can have begun before these hooks were registered.
    if (mask := vars(_forking).pop("mask", None)) is not None:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)


def _restore_defaults() -> None:
    try:
        for number in _NUMBERS:
            if any(signal.getsignal(number) is handler for handler in _own):
                signal.signal(number, signal.SIG_DFL)
    finally:
        _unblock()
