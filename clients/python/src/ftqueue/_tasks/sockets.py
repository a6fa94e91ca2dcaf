"""Wakes a stopped job that waits for a connection of its own. Its thread sees `JobStopped` only once that call returns."""

import contextlib
import os
import socket
import sys
import threading
import time
import traceback
from collections.abc import Callable, Mapping
from types import FrameType

from . import waits
from .helpers import package_of


class Sockets:
    """Only a connection that the attempt itself has opened is ended. The application keeps any other for later jobs."""

    def __init__(self) -> None:
        # For each thread of the last round: its socket, and since when it waits for that.
        self._before: dict[threading.Thread, tuple[int, float]] = {}
        self._now: dict[threading.Thread, tuple[int, float]] = {}

    def next_round(self) -> None:
        self._before, self._now = self._now, {}

    def wake(
        self, thread: threading.Thread, own: Mapping[int, int | None], patience: float, prepare: Callable[[str], bool]
    ) -> None:
        """Shuts down the thread's connection once it has waited for that in all rounds of `patience` seconds.

        `own` has the attempt's connections. `prepare` first gets the peer's address, and can refuse.
        """
        files = waits.files_of(thread.native_id or 0)
        # A thread that waits for several files is an event loop, which can serve others.
        if len(files) != 1 or not (inode := waits.socket_at(file := files.pop())) or inode != own.get(file):
            return
        last, since = self._before.get(thread, (None, 0))
        self._now[thread] = (inode, since := since if last == inode else time.monotonic())
        if time.monotonic() < since + patience or _is_shared(inode, thread):
            return
        # With this type, a default timeout does not make the original non-blocking.
        kind = socket.SOCK_STREAM | getattr(socket, "SOCK_NONBLOCK", 0)
        with contextlib.suppress(OSError), socket.socket(type=kind, fileno=os.dup(file)) as copy:
            if waits.socket_at(copy.fileno()) == inode and (peer := _peer(copy)) and prepare(peer):
                del self._now[thread]
                copy.shutdown(socket.SHUT_RDWR)


def locked_threads() -> dict[int, FrameType]:
    """Those that wait for a lock, by the system's id, each with its innermost frame."""
    frames = sys._current_frames()
    tops = {it.native_id: frames[it.ident] for it in threading.enumerate() if it.native_id and it.ident in frames}
    return {id: top for id, top in tops.items() if waits.waits_for_lock(id, package_of(top))}


def _is_shared(inode: int, thread: threading.Thread) -> bool:
    """Whether another thread waits for this socket, or for a lock in the same driver, as on a connection of HTTP/2."""
    others = waits.threads() - {thread.native_id, threading.get_native_id()}
    if any(waits.socket_at(file) == inode for other in others for file in waits.files_of(other)):
        return True
    top = sys._current_frames().get(thread.ident or 0)
    return not top or _driver(top) in map(_driver, locked_threads().values())


def _driver(top: FrameType) -> str:
    packages = (package_of(frame) for frame, _ in traceback.walk_stack(top))
    return next((it for it in packages if it not in sys.stdlib_module_names), "")


def _peer(copy: socket.socket) -> str:
    """Empty for datagrams."""
    if copy.getsockopt(socket.SOL_SOCKET, socket.SO_TYPE) != socket.SOCK_STREAM:
        return ""
    try:
        peer = copy.getpeername()
    except OSError:
        return "a host that does not accept it"
    return f"{peer[0]} port {peer[1]}" if isinstance(peer, tuple) else repr(peer)
