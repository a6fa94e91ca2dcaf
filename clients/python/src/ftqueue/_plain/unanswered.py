"""The tries of Receive that may have got jobs, but no response. The next try has those jobs given back."""

import secrets
import threading

from ..errors import Error
from . import pb

_MOST = 16


class Unanswered:
    def __init__(self) -> None:
        self._ids: list[int] = []
        self._lock = threading.Lock()

    def begin(self, request: pb.ReceiveRequest) -> None:
        # Not `random`: an app can seed that, and two workers would then give back each other's jobs.
        request.try_id, request.unanswered[:] = secrets.randbits(64), self._ids

    def end(self, request: pb.ReceiveRequest, result: bytes | Error) -> None:
        with self._lock:
            if not isinstance(result, Error):
                self._ids = [each for each in self._ids if each not in request.unanswered]
            elif result.outcome != "not_executed":
                # In an outage, the first tries are those that a replica can have executed.
                self._ids = [*self._ids, request.try_id][:_MOST]
