"""Request names, by which the replicas execute a request once, however often it is tried.

The replicas remember only the last 32 numbers of a client, and accept only number 1 from an unknown client. Here each
client name has one request in flight, which meets both rules. Concurrent requests use several names.
"""

import hashlib
import secrets
import threading
import time
from collections import deque
from concurrent.futures import Future
from typing import NamedTuple, Self

from . import failure
from .steps import Steps, Wait

# Further requests wait. Without a bound, a burst would make the replicas forget the names of other clients.
MAX_NAMES = 128


class Name(NamedTuple):
    client: str
    number: int = 1

    @classmethod
    def random(cls) -> Self:
        return cls(secrets.token_hex(16))

    @classmethod
    def chosen(cls, request_id: str, part: int) -> Self:
        """The same in every process. `part` counts the requests of one long push."""
        return cls(hashlib.sha256(f"{part}:{request_id}".encode()).hexdigest()[:32])


class Names:
    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._idle: list[Name] = []
        self._unmade = MAX_NAMES
        self._waiting: deque[Future[Name]] = deque()

    def has_free(self) -> bool:
        """Whether `take` would return at once, unless another thread comes first."""
        return bool(self._idle or self._unmade)

    def take(self, deadline: float) -> Steps[Name]:
        with self._lock:
            if self._idle:
                return self._idle.pop()
            if self._unmade:
                self._unmade -= 1
                return Name.random()
            turn: Future[Name] = Future()
            self._waiting.append(turn)
        try:
            yield Wait(deadline - time.monotonic(), turn)
        except BaseException:
            if not turn.cancel():
                self.give(turn.result())
            raise
        if turn.cancel():
            raise failure.not_sent()
        return turn.result()

    def give(self, name: Name) -> None:
        """Adds a name to the pool, to replace one that `take` handed out."""
        with self._lock:
            while self._waiting:
                turn = self._waiting.popleft()
                if turn.set_running_or_notify_cancel():
                    turn.set_result(name)
                    return
            self._idle.append(name)
