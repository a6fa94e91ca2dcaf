"""The connections to one replica. Each call in flight needs one."""

import contextvars
import threading
import time
import weakref
from collections import deque
from concurrent.futures import Future

from ...errors import Error
from .. import failure
from ..steps import BlocksLoop, Steps, Wait
from .connection import Connection
from .dialer import Dialer

# For calls that end soon. Further ones wait for their turn. Calls that wait at the replica come on top.
MAX_CONNECTIONS = 32
# Seconds after which idle connections are closed, except the last one.
_SPARE_FOR = 2.0
# Seconds after which that one is replaced before a call. A NAT or a load balancer may have silently dropped it.
_TRUSTED_FOR = 50.0
Taken = Connection | Error
_Line = deque[Future[Taken]]


class Pool:
    def __init__(self, dialer: Dialer) -> None:
        self._dialer = dialer
        self._lock = threading.RLock()
        # Weak, so that a call that is interrupted at any line cannot keep its place for ever.
        self._all: weakref.WeakSet[Connection] = weakref.WeakSet()
        # The one that was used last is at the end.
        self._idle: list[Connection] = []
        # Those that count towards MAX_CONNECTIONS.
        self._busy: weakref.WeakSet[Connection] = weakref.WeakSet()
        # The calls that lack a connection, in the order in which they get one. Only `_short` ones have a limit.
        self._urgent, self._short, self._long = self._lines = _Line(), _Line(), _Line()
        self._opening = 0
        self._is_trimming = False
        self.is_closed = False

    def take(self, deadline: float, *, is_long: bool) -> Steps[Taken]:
        line = self._long if is_long else self._short
        while connection := self._take_idle(line):
            if time.monotonic() < connection.last_used + _TRUSTED_FOR and connection.is_open():
                return connection
            connection.is_reusable = False
            self.give(connection)
        # The tasks of a blocked event loop can hold all connections, and would never give one back.
        if (yield BlocksLoop()):
            line = self._urgent
        turn: Future[Taken] = Future()
        try:
            with self._lock:
                if self.is_closed:
                    return failure.closed()
                line.append(turn)
                self._serve()
            yield Wait(deadline - time.monotonic(), turn)
        except BaseException:
            if isinstance(taken := self._end_turn(line, turn), Connection):
                self.give(taken)
            raise
        return self._end_turn(line, turn)

    def add(self, connection: Connection) -> None:
        with self._lock:
            self._all.add(connection)
            self.give(connection)

    def give(self, connection: Connection) -> None:
        """Takes back what `take` handed out, in any state."""
        with self._lock:
            self._busy.discard(connection)
            if self.is_closed or not connection.is_reusable:
                self._discard(connection)
            else:
                self._idle.append(connection)
            if any(self._lines):
                self._serve()

    def fail_waiting(self, why: Error) -> None:
        with self._lock:
            for line in self._lines:
                while line:
                    line.popleft().set_result(why)

    def close(self) -> None:
        with self._lock:
            self.is_closed = True
            self.fail_waiting(failure.closed())
            while self._idle:
                self._discard(self._idle.pop())
            for connection in self._all:
                connection.interrupt()

    def _take_idle(self, line: _Line) -> Connection | None:
        with self._lock:
            if not self._idle or (line is self._short and len(self._busy) >= MAX_CONNECTIONS):
                return None
            connection = self._idle.pop()
            if line is self._short:
                self._busy.add(connection)
            return connection

    def _end_turn(self, line: _Line, turn: Future[Taken]) -> Taken:
        with self._lock:
            if turn.done():
                return turn.result()
            if turn in line:
                line.remove(turn)
        return failure.not_sent()

    def _serve(self) -> None:
        """Hands out the idle connections, and opens those that are still missing."""
        for line in self._lines:
            while line and (connection := self._take_idle(line)):
                line.popleft().set_result(connection)
        wanted = min(len(self._short), MAX_CONNECTIONS - len(self._busy)) + len(self._long)
        # Each needs a thread while it opens.
        while self._opening < min(wanted, MAX_CONNECTIONS) + len(self._urgent):
            # In a job's context, the supervisor would take the thread for work that the job has left running.
            contextvars.Context().run(threading.Thread(target=self._open, name="ftqueue-pool", daemon=True).start)
            self._opening += 1

    def _discard(self, connection: Connection) -> None:
        self._all.discard(connection)
        connection.close()

    def _open(self) -> None:
        if self._admit(self._dial()):
            while self._trim():
                time.sleep(_SPARE_FOR)

    def _dial(self) -> Taken:
        # The replica may have moved, and its address may now belong to another cluster.
        if not self._all and (moved := self._dialer.refresh()):
            return moved
        return dialed if isinstance(dialed := self._dialer.dial(), Error) else dialed[0]

    def _admit(self, dialed: Taken) -> bool:
        """Returns whether this thread must stay to trim the pool."""
        with self._lock:
            self._opening -= 1
            if isinstance(dialed, Connection):
                self.add(dialed)
            else:
                self.fail_waiting(dialed)
            was_trimming, self._is_trimming = self._is_trimming, True
            return not was_trimming

    def _trim(self) -> bool:
        """Closes spare connections. Returns whether there can be more of them later."""
        with self._lock:
            while len(self._all) > 1 and self._idle and time.monotonic() >= self._idle[0].last_used + _SPARE_FOR:
                self._discard(self._idle.pop(0))
            self._is_trimming = len(self._all) > 1
            return self._is_trimming
