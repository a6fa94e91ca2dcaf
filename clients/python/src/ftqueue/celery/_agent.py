"""The agent: a child process that makes the calls of a process's consumers.

A thread would not do. Celery's main process forks at any time, and a child would inherit the thread's locks. And in the
pools that run tasks in that process, a task that holds the GIL would stop the renewal of leases.

Each channel that consumes has a line to the agent, and a worker has one more for its other calls. A line has two
sockets. On one, commands go to a `Service` and deliveries come back. The other carries calls of `Broker` and their
answers. The agent runs while it has lines.
"""

import atexit
import contextlib
import os
import socket
import subprocess
import threading
import time
import traceback
import weakref
from collections.abc import Iterable
from typing import Any

from kombu.exceptions import OperationalError

from .._logger import log
from .._plain import child
from . import _celery
from ._broker import Refused, Unreachable
from ._declarations import Accepted
from ._frames import frame, is_readable, read
from ._leases import Cancelled, Delivery, Lost, Overdue
from ._options import Options
from ._service import Service
from ._warnings import warn

_ENDED = "the process that receives tasks has ended"
# Seconds that a warm shutdown waits for its last acks, and that are left of those once a cold shutdown begins.
_PATIENCE = 300
_LAST_CALL = 2
_sockets: weakref.WeakSet[socket.socket] = weakref.WeakSet()
# By Options.key.
_agents: dict[object, "Agent"] = {}


class Agent:
    """The parent's end. Threads can share it."""

    def __init__(self, options: Options) -> None:
        self.options = options
        # A worker's main process leaves all calls to its agent, so that it can fork safely.
        self.serves_worker = False
        self._lock = threading.RLock()
        self._running: tuple[subprocess.Popen[bytes], socket.socket] | None = None
        self._lines = 0
        self._worker_line: Line | None = None

    @staticmethod
    def of(options: Options, key: object) -> "Agent":
        """That of this process. `key` is `options.key`, which is slow."""
        return _agents.get(key) or _agents.setdefault(key, Agent(options))

    def worker_line(self) -> "Line":
        """It stays open until the process ends, because a worker also sends between two connections."""
        with self._lock:
            if not (self._worker_line and self._worker_line.works()):
                self.close_worker_line()
                self._worker_line = Line(self)
            return self._worker_line

    def close_worker_line(self) -> None:
        line, self._worker_line = self._worker_line, None
        if line:
            line.close()

    def attach(self, ends: list[socket.socket]) -> None:
        """Gives the agent its ends of a line. Returns once it runs, so that its start counts towards no timeout."""
        with self._lock:
            if not self._hand_over(ends):
                self._stop()
                self._start()
                if not self._hand_over(ends):
                    self._stop()
                    raise Unreachable(_ENDED)
            self._lines += 1

    def detach(self) -> None:
        with self._lock:
            self._lines -= 1
            if not self._lines:
                self._stop()

    def _hand_over(self, ends: list[socket.socket]) -> bool:
        if self._running:
            _, door = self._running
            with contextlib.suppress(OSError):
                socket.send_fds(door, [b"+"], [end.fileno() for end in ends])
                return bool(door.recv(1))
        return False

    def _start(self) -> None:
        door, theirs = _pair()
        with theirs:
            self._running = child.start(__name__, theirs.fileno(), stdin=subprocess.DEVNULL), door
        with contextlib.suppress(OSError):
            door.sendall(frame((self.options, f"{socket.gethostname()[:80]}:{os.getpid()}")))

    def _stop(self) -> None:
        if self._running:
            (process, door), self._running = self._running, None
            door.close()
            process.kill()
            process.wait()


class Line:
    """The parent's end. `stream` is readable while `next` has something."""

    def __init__(self, agent: Agent) -> None:
        self._agent = agent
        self._parent = os.getpid()
        # Celery cancels consumers in signal handlers.
        self._sending = threading.RLock()
        self._calling = threading.Lock()
        (self.stream, stream), (self._calls, calls) = _pair(), _pair()
        with stream, calls:
            agent.attach([stream, calls])

    @property
    def takes_calls(self) -> bool:
        return self._calls.fileno() >= 0

    def works(self) -> bool:
        """Only for a line without consumers. It logs the warnings that wait, which nothing else would read."""
        if not self.takes_calls:
            return False
        try:
            while is_readable(self.stream, 0):
                self.next()
        except Unreachable:
            return False
        return True

    def command(self, method: str, *arguments: object) -> None:
        """Calls a method of `Service`, without waiting for it."""
        try:
            with self._sending:
                self.stream.sendall(frame((method, arguments)))
        except OSError as error:
            raise Unreachable(_ENDED) from error

    def next(self) -> Delivery | Cancelled | Lost | Overdue | Accepted | None:
        """Reads one message. A warning is logged."""
        try:
            message: Delivery | Cancelled | Lost | Overdue | Accepted | Refused | str = read(self.stream)
        except (OSError, EOFError) as error:
            raise Unreachable(_ENDED) from error
        if isinstance(message, str):
            log.warning("%s", message)
        elif isinstance(message, Exception):
            warn(message)
        else:
            return message
        return None

    def call(self, method: str, *arguments: object) -> Any:
        """Calls a method of `Broker`."""
        with self._calling:
            if not self.takes_calls:
                raise Unreachable("the process that receives tasks takes no more calls")
            is_sent = False
            try:
                self._calls.sendall(frame((method, arguments)))
                is_sent = True
                result = read(self._calls)
            except BaseException as error:
                # The next call would get the answer to this one.
                self._calls.close()
                if isinstance(error, OSError) and not is_sent:
                    raise Unreachable(_ENDED) from error
                if isinstance(error, OSError | EOFError):
                    raise OperationalError("the process that makes calls has ended (outcome unknown)") from error
                raise
        if isinstance(result, Exception):
            raise result
        return result

    def close(self, not_begun: Iterable[int] = ()) -> None:
        """Waits until the last acks are stored, and the other items are given back."""
        if os.getpid() != self._parent:
            return
        with self.stream, self._calls, contextlib.suppress(Unreachable):
            for lease in not_begun:
                self.command("settle", False, lease, "not_begun", "")
            self.command("close")
            seconds = 3 * self._agent.options.client.timeout
            self.stream.settimeout(seconds)
            if not (is_patient := _celery.is_in_warm_shutdown()):
                # The agent repeats its acks only while this direction is open.
                with contextlib.suppress(OSError):
                    self.stream.shutdown(socket.SHUT_WR)
            deadline = time.monotonic() + max(seconds, _PATIENCE if is_patient else 0)
            while time.monotonic() < deadline:
                if is_readable(self.stream, 0.1):
                    self.next()
                if is_patient and not _celery.is_in_warm_shutdown():
                    deadline = min(deadline, time.monotonic() + _LAST_CALL)
            log.warning("the last tasks are not reported in time, so they can run again")
        self._agent.detach()


def _pair() -> tuple[socket.socket, socket.socket]:
    """The parent's end, and the agent's."""
    ours, theirs = socket.socketpair()
    # Override any default socket timeout that the program has set.
    ours.setblocking(True)
    _sockets.add(ours)
    return ours, theirs


def _forget_in_child() -> None:
    """Closes inherited sockets after a fork. Otherwise the agent would not notice the death of its parent."""
    _agents.clear()
    for inherited in _sockets:
        inherited.close()


@atexit.register
def _send_last_events() -> None:
    """The agent would send them anyway, but a container ends with its first process."""
    for agent in list(_agents.values()):
        agent.close_worker_line()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_forget_in_child)


def main(door_fd: int) -> None:
    """The agent's end."""
    threading.excepthook = _crash
    door = socket.socket(fileno=door_fd)
    door.setblocking(True)
    lines: list[threading.Thread] = []
    with contextlib.suppress(OSError, EOFError):
        options, worker = read(door)
        while ends := [socket.socket(fileno=end) for end in socket.recv_fds(door, 1, 2)[1]]:
            lines = [*filter(threading.Thread.is_alive, lines), Service(options, worker, *ends).start()]
            door.sendall(b"+")
    for line in lines:
        line.join()
    # Exit without joining the other threads: one may still be connecting.
    os._exit(0)


def _crash(failure: threading.ExceptHookArgs) -> None:
    """Exits if a thread fails, so that Celery reconnects. Without that thread, the agent would only seem to work."""
    if failure.exc_type is not SystemExit:
        traceback.print_exception(failure.exc_value)
        os._exit(1)
