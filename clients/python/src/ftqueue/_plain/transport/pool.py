"""The connections to one replica. Each call in flight needs one."""

import contextvars
import copy
import threading
import time
import weakref
from collections import deque
from concurrent.futures import Future

from ...errors import Error
from .. import failure
from ..steps import BlocksLoop, Steps, Wait
from .connection import Connection
from .dialer import Dialer, NeedsGrpc

# Further calls wait for their turn.
MAX_CONNECTIONS = 32
# Seconds after which idle connections are closed, except the last one.
_SPARE_FOR = 2.0
# Seconds after which that one is replaced before a call. A NAT or a load balancer may have silently dropped it.
_TRUSTED_FOR = 50.0
Taken = Connection | Error | NeedsGrpc


class Pool:
    def __init__(self, dialer: Dialer) -> None:
        self._dialer = dialer
        self._lock = threading.RLock()
        # Weak, so that a call that is interrupted at any line cannot keep its place for ever.
        self._all: weakref.WeakSet[Connection] = weakref.WeakSet()
        # The one that was used last is at the end.
        self._idle: list[Connection] = []
        self._waiting: deque[Future[Taken]] = deque()
        self._opening = 0
        # Where gRPC cannot take over, the link raises it for receives that wait.
        self.limit = MAX_CONNECTIONS
        self._is_trimming = False
        # Once this is set, all calls get it in place of a connection.
        self.end: Error | NeedsGrpc | None = None

    def take(self, deadline: float) -> Steps[Taken]:
        while connection := self._take_idle():
            if time.monotonic() < connection.last_used + _TRUSTED_FOR and connection.is_open():
                return connection
            connection.is_reusable = False
            self.give(connection)
        # The tasks of a blocked event loop can hold all connections, and would never give one back.
        is_urgent = yield BlocksLoop()
        turn: Future[Taken] = Future()
        try:
            with self._lock:
                if taken := copy.copy(self.end) or self._take_idle():
                    return taken
                self._waiting.insert(0 if is_urgent else len(self._waiting), turn)
                self._grow(past_limit=is_urgent)
            yield Wait(deadline - time.monotonic(), turn)
        except BaseException:
            if isinstance(taken := self._end_turn(turn), Connection):
                self.give(taken)
            raise
        return self._end_turn(turn)

    def add(self, connection: Connection) -> None:
        with self._lock:
            self._all.add(connection)
            self._offer(connection)

    def give(self, connection: Connection) -> None:
        """Takes back what `take` handed out, in any state."""
        with self._lock:
            connection.is_reusable &= len(self._all) <= self.limit
            self._offer(connection)

    def fail_waiting(self, why: Error | NeedsGrpc) -> None:
        with self._lock:
            while self._waiting:
                self._waiting.popleft().set_result(copy.copy(why))

    def retire(self, why: Error | NeedsGrpc) -> None:
        """Hands out no more connections. Calls in flight go on."""
        with self._lock:
            self.end = self.end or why
            self.fail_waiting(why)
            while self._idle:
                self._discard(self._idle.pop())

    def close(self) -> None:
        with self._lock:
            self.retire(failure.closed())
            for connection in self._all:
                connection.interrupt()

    def _take_idle(self) -> Connection | None:
        with self._lock:
            return self._idle.pop() if self._idle else None

    def _end_turn(self, turn: Future[Taken]) -> Taken:
        with self._lock:
            if turn.done():
                return turn.result()
            if turn in self._waiting:
                self._waiting.remove(turn)
        return failure.not_sent()

    def _offer(self, connection: Connection) -> None:
        if self.end or not connection.is_reusable:
            self._discard(connection)
            self._grow()
        elif self._waiting:
            self._waiting.popleft().set_result(connection)
        else:
            self._idle.append(connection)

    def _discard(self, connection: Connection) -> None:
        self._all.discard(connection)
        connection.close()

    def _grow(self, *, past_limit: bool = False) -> None:
        if past_limit or self._opening < min(len(self._waiting), self.limit - len(self._all)):
            # In a job's context, the supervisor would take the thread for work that the job has left running.
            contextvars.Context().run(threading.Thread(target=self._open, name="ftqueue-pool", daemon=True).start)
            self._opening += 1

    def _open(self) -> None:
        if self._admit(self._dial()):
            while self._trim():
                time.sleep(_SPARE_FOR)

    def _dial(self) -> Taken:
        try:
            if not self._all:
                # The replica may have moved, and its address may now belong to another cluster.
                self._dialer.refresh()
            return self._dialer.dial()[0]
        except NeedsGrpc as why:
            return copy.copy(why)
        except OSError as error:
            return failure.not_connected(f"{self._dialer.endpoint}: {error}")

    def _admit(self, dialed: Taken) -> bool:
        """Returns whether this thread must stay to trim the pool."""
        with self._lock:
            self._opening -= 1
            if isinstance(dialed, Connection):
                self.add(dialed)
            elif isinstance(dialed, NeedsGrpc):
                self.retire(dialed)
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
