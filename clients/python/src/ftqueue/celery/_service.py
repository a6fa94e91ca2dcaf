"""What the agent does for one line."""

import contextlib
import functools
import socket
import threading
import time
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor

from kombu.exceptions import OperationalError

from ..values import NewItem
from ._broker import Broker, Fate, Unreachable
from ._declarations import Declaration, Keeper
from ._frames import frame, is_readable, read
from ._leases import PAUSE, Leases
from ._options import Options
from ._outbox import Outbox

# Seconds that closing waits for what can be lost, such as the last events.
_FLUSH = 3
# Seconds for which no line does so after such a wait has run out. Celery closes its channels one after another.
_AFTER_FAILURE = 10


class Service:
    """The methods after `start` are the line's commands. None of them waits for the replicas.

    Each line has a client of its own, because only closing the client ends a Receive that waits.
    """

    _impatient_until = 0.0

    def __init__(self, options: Options, worker: str, stream: socket.socket, calls: socket.socket) -> None:
        self._options, self._worker, self._stream, self._calls = options, worker, stream, calls
        stream.setblocking(True)
        calls.setblocking(True)
        self._broker = Broker(options)
        self._writing = threading.Lock()
        # A consumer that is busy reads nothing, and renewals must not wait for it.
        self._teller = ThreadPoolExecutor(1)
        # By whether they are no-ack. Those have no part in the prefetch count.
        self._leases: dict[bool, Leases] = {}
        self._temporary: set[str] = set()

    def start(self) -> threading.Thread:
        """The thread ends once the line is closed, or its other end has died, and all is given back."""
        threading.Thread(target=self._answer_calls, daemon=True).start()
        thread = threading.Thread(target=self._obey, daemon=True)
        thread.start()
        return thread

    def prefetch(self, count: int) -> None:
        self._leases_for(False).prefetch(count)

    def subscribe(self, no_ack: bool, subscriptions: dict[str, int], temporary: set[str], pause: float) -> None:
        """`temporary` names the queues that are deleted at the end."""
        self._temporary |= temporary
        self._leases_for(no_ack).subscribe(subscriptions, pause)

    def cancel(self, no_ack: bool, queue: str, kept: set[int]) -> None:
        self._leases_for(no_ack).cancel(queue, kept)

    def settle(self, no_ack: bool, lease: int, fate: Fate, why: str) -> None:
        self._leases_for(no_ack).settle([lease], fate, why)

    def keep(self, queues: dict[str, tuple[Declaration, bool]]) -> None:
        self._keeper.keep(queues)

    def post(self, topic: str, item: NewItem) -> None:
        self._outbox.post(topic, item)

    def _leases_for(self, no_ack: bool) -> Leases:
        if no_ack not in self._leases:
            order = self._options.queue_order
            self._leases[no_ack] = Leases(self._broker, self._worker, order, no_ack, self._write, self._tell)
        return self._leases[no_ack]

    @functools.cached_property
    def _keeper(self) -> Keeper:
        return Keeper(self._broker, self._tell)

    @functools.cached_property
    def _outbox(self) -> Outbox:
        return Outbox(self._broker, self._tell)

    def _obey(self) -> None:
        try:
            while (command := read(self._stream))[0] != "close":
                getattr(self, command[0])(*command[1])
        except (OSError, EOFError):
            # This counts as an attempt, because one of the tasks may have killed the worker.
            self._close("failed", f"the worker {self._worker} died")
        else:
            self._close("untried", "")
        self._teller.shutdown()
        with self._writing:
            self._stream.close()

    def _close(self, fate: Fate, why: str) -> None:
        if "_outbox" in vars(self):
            self._wait_briefly(self._outbox.close)
        if "_keeper" in vars(self):
            self._keeper.close()
        for leases in self._leases.values():
            leases.stop()
        # First, or a Receive that waits would get the items that are given back.
        self._broker.client.close()
        last = Broker(self._options)
        with last.client:
            if tasks := self._leases.get(False):
                # After `close`, the stream is readable only once the other end waits no longer.
                tasks.close(last, fate, why, lambda: is_readable(self._stream, PAUSE))
            self._wait_briefly(lambda: self._tidy(last, fate, why))

    def _tidy(self, broker: Broker, fate: Fate, why: str) -> None:
        if no_ack := self._leases.get(True):
            no_ack.close(broker, fate, why)
        for queue in self._temporary:
            broker.discard(queue)

    @classmethod
    def _wait_briefly(cls, work: Callable[[], None]) -> None:
        thread = threading.Thread(target=work, daemon=True)
        thread.start()
        if time.monotonic() >= cls._impatient_until:
            thread.join(_FLUSH)
            if thread.is_alive():
                cls._impatient_until = time.monotonic() + _AFTER_FAILURE

    def _answer_calls(self) -> None:
        with self._calls, contextlib.suppress(OSError, EOFError):
            while True:
                method, arguments = read(self._calls)
                try:
                    result = getattr(self._broker, method)(*arguments)
                except (OperationalError, Unreachable, ValueError, TypeError) as error:
                    result = error
                self._calls.sendall(frame(result))

    def _write(self, messages: Iterable[object]) -> None:
        with self._writing, contextlib.suppress(OSError):
            self._stream.sendall(b"".join(map(frame, messages)))

    def _tell(self, message: object) -> None:
        # It is raised once the line is closed.
        with contextlib.suppress(RuntimeError):
            self._teller.submit(self._write, [message])
