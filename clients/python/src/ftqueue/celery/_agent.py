"""The agent: a child process that makes the calls of one consumer.

A thread would not do. Celery's main process forks at any time, which gRPC does not survive while calls are open. Under
gevent, a waiting call would block all tasks. And a task that holds the GIL would stop the renewal of leases.

Two sockets connect the processes. On one, commands go to `Leases` and deliveries come back. The other carries calls of
`Broker` and their answers. Messages are pickled: only these two processes have the sockets, and bodies stay bytes.
"""

import contextlib
import logging
import os
import pickle
import socket
import subprocess
import threading
import traceback
import weakref
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from kombu.exceptions import OperationalError

from .._plain import child
from ._broker import Broker, Unreachable
from ._leases import Cancelled, Delivery, Leases
from ._options import Options

log = logging.getLogger("ftqueue")
_sockets: weakref.WeakSet[socket.socket] = weakref.WeakSet()


class Agent:
    """The consumer's end. `stream` is readable while `next` has something."""

    def __init__(self, options: Options) -> None:
        self._timeout = options.client.timeout
        self._parent = os.getpid()
        # Celery cancels consumers in signal handlers.
        self._sending = threading.RLock()
        self._calling = threading.Lock()
        (self.stream, stream), (self._calls, calls) = socket.socketpair(), socket.socketpair()
        for ours in (self.stream, self._calls):
            # Override any default socket timeout that the program has set.
            ours.setblocking(True)
            _sockets.add(ours)
        with stream, calls:
            self._process = child.start(__name__, stream.fileno(), calls.fileno(), stdin=subprocess.DEVNULL)
        self.command("start", options, f"{socket.gethostname()[:80]}:{self._parent}")

    @property
    def takes_calls(self) -> bool:
        return self._calls.fileno() >= 0

    def command(self, method: str, *arguments: object) -> None:
        """Calls a method of `Leases`, without waiting for it."""
        try:
            with self._sending:
                self.stream.sendall(_frame((method, arguments)))
        except OSError as error:
            raise Unreachable("the process that receives tasks has ended") from error

    def next(self) -> Delivery | Cancelled | None:
        """Reads one message. A warning is logged."""
        try:
            message: Delivery | Cancelled | str = _read(self.stream)
        except (OSError, EOFError) as error:
            raise Unreachable("the process that receives tasks has ended") from error
        if isinstance(message, str):
            log.warning("%s", message)
            return None
        return message

    def call(self, method: str, *arguments: object) -> Any:
        """Calls a method of `Broker`."""
        with self._calling:
            if not self.takes_calls:
                raise Unreachable("the process that receives tasks takes no more calls")
            try:
                self._calls.sendall(_frame((method, arguments)))
                result = _read(self._calls)
            except BaseException as error:
                # The next call would get the answer to this one.
                self._calls.close()
                if isinstance(error, OSError | EOFError):
                    raise OperationalError("the process that makes calls has ended (outcome unknown)") from error
                raise
        if isinstance(result, Exception):
            raise result
        return result

    def close(self) -> None:
        """Waits until the last acks are stored, and the other items are given back."""
        if os.getpid() != self._parent:
            return
        with self.stream, self._calls, contextlib.suppress(Unreachable):
            self.command("close")
            self.stream.settimeout(3 * self._timeout)
            while True:
                self.next()
        self._process.kill()
        self._process.wait()


def _close_in_child() -> None:
    """Closes inherited sockets after a fork. Otherwise the agent would not notice the death of the consumer."""
    for inherited in _sockets:
        inherited.close()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_close_in_child)


def main(stream_fd: int, calls_fd: int) -> None:
    """The agent's end."""
    threading.excepthook = _crash
    stream, calls = socket.socket(fileno=stream_fd), socket.socket(fileno=calls_fd)
    stream.setblocking(True)
    calls.setblocking(True)
    _, (options, worker) = _read(stream)
    broker = Broker(options)
    threading.Thread(target=_answer_calls, args=(broker, calls), daemon=True).start()
    writing = threading.Lock()

    def write(messages: Iterable[Delivery | Cancelled | str]) -> None:
        with writing, contextlib.suppress(OSError):
            stream.sendall(b"".join(map(_frame, messages)))

    # A consumer that is busy reads nothing, and renewals must not wait for it.
    warnings = ThreadPoolExecutor(1)
    leases = Leases(broker, worker, options.queue_order, write, lambda message: warnings.submit(write, [message]))
    try:
        while (command := _read(stream))[0] != "close":
            getattr(leases, command[0])(*command[1])
    except (OSError, EOFError):
        # This counts as an attempt, because one of the tasks may have killed the worker.
        leases.close("failed", f"the worker {worker} died")
    else:
        leases.close("untried", "")
    warnings.submit(write, []).result()
    # Exit without joining threads: a Receive may still be waiting.
    os._exit(0)


def _answer_calls(broker: Broker, calls: socket.socket) -> None:
    with contextlib.suppress(OSError, EOFError):
        while True:
            method, arguments = _read(calls)
            try:
                result = getattr(broker, method)(*arguments)
            except (OperationalError, Unreachable, ValueError, TypeError) as error:
                result = error
            calls.sendall(_frame(result))


def _crash(failure: threading.ExceptHookArgs) -> None:
    """Exits if a thread fails, so that Celery reconnects. Without that thread, the agent would only seem to work."""
    traceback.print_exception(failure.exc_value)
    os._exit(1)


def _frame(message: object) -> bytes:
    data = pickle.dumps(message)
    return len(data).to_bytes(4) + data


def _read(source: socket.socket) -> Any:
    """Reads no further than the message's end, so that the socket stays readable if another one follows."""
    return pickle.loads(_read_bytes(source, int.from_bytes(_read_bytes(source, 4))))


def _read_bytes(source: socket.socket, count: int) -> bytearray:
    data = bytearray()
    while len(data) < count:
        if not (more := source.recv(count - len(data))):
            raise EOFError
        data += more
    return data
