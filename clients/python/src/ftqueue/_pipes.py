"""The reader of a worker's output can go, as `head` does, or `tee` at Ctrl-C. That is no reason for a job to fail."""

import io
import os
import sys
import threading
from typing import Any

from . import _log_queue
from ._logger import log


def outlive_readers() -> None:
    """From now on, a standard stream discards its output once its pipe is broken."""
    for stream in (sys.__stdout__, sys.__stderr__):
        buffer = getattr(stream, "buffer", None)
        if isinstance(file := getattr(buffer, "raw", buffer), io.FileIO):
            _discard_once_broken(file)


def _discard_once_broken(file: io.FileIO) -> None:
    # Several threads can find the pipe broken at once.
    first = threading.Lock()

    def write(data: Any) -> int:
        try:
            return io.FileIO.write(file, data)
        except BrokenPipeError:
            # This also serves C code, and later subprocesses.
            with open(os.devnull, "wb") as nowhere:
                os.dup2(nowhere.fileno(), file.fileno())
            if first.acquire(blocking=False):
                message = "%s has no reader any more, so process %d discards that output"
                _log_queue.later(lambda: log.warning(message, file.name, os.getpid()))
            return len(data)

    # Handlers and libraries hold the stream already, so a new `sys.stdout` would miss them.
    vars(file)["write"] = write
