"""Ends the helpers that jobs share, such as a cached browser, when their process exits."""

import gc
import signal
import subprocess
import time

from .._plain import family

# Seconds between SIGTERM and SIGKILL.
_PATIENCE = 2.0


def end_processes() -> None:
    """Ends the subprocesses to which the application still refers, and their descendants.

    One that a job has started and forgotten is that job's work, and can finish.
    """
    gc.collect()
    forgotten = getattr(subprocess, "_active", None) or ()
    # `isinstance` would wake lazy objects.
    handles = [it for it in gc.get_objects() if issubclass(type(it), subprocess.Popen) and it not in forgotten]
    if not (handles := [it for it in handles if getattr(it, "pid", None) and it.poll() is None]):
        return
    known = family.Known({it.pid for it in handles})

    def living() -> set[int]:
        return {it.pid for it in handles if it.poll() is None} | known.living()

    family.send_signal(living(), signal.SIGTERM)
    deadline = time.monotonic() + _PATIENCE
    while (left := living()) and time.monotonic() < deadline:
        time.sleep(0.05)
    family.send_signal(left, signal.SIGKILL)
