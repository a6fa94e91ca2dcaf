"""Warnings about messages that can be lost without harm to any task."""

import math
import time

from .._logger import log
from ._broker import Refused

# In seconds.
_EVERY = 10
# By whether the error is a refusal.
_silent_until = {False: 0.0, True: 0.0}


def warn(error: Exception) -> None:
    """A refusal is logged once in a process: it lasts, and a deployment can be content without those messages."""
    is_refusal = isinstance(error, Refused)
    if time.monotonic() < _silent_until[is_refusal]:
        return
    _silent_until[is_refusal] = math.inf if is_refusal else time.monotonic() + _EVERY
    if is_refusal:
        log.warning("%s. They are off meanwhile. Other queues work as before", error)
    else:
        log.warning("events or replies to remote control are lost: %s", error)
