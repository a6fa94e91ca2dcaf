"""One request as a series of tries."""

import os
import random
import threading
import time
from dataclasses import dataclass
from typing import Any

from ..errors import Denied, Error, Unavailable, Unsupported
from . import convert, failure, pb
from .calls import CALLS, RELEASE
from .names import Name, Names
from .replicas import Replicas
from .settings import Settings
from .steps import Steps, Wait
from .transport.link import Link
from .transport.waits import Waits
from .unanswered import Unanswered

# In seconds. A shorter try would usually fail, and only add load.
_SHORTEST_TRY = 0.25
_FIRST_PAUSE = 0.05
_LONGEST_PAUSE = 1.0
# How many calls can wait for the ends of jobs at a time.
_JOB_WAITS = 8
# The caller gets the least vague error of all tries. A replica's answer says more than a failure to reach it.
_VAGUENESS = {"NOT_SENT": 3, "NOT_CONNECTED": 2, "CONNECTION_LOST": 1, "NO_ANSWER": 1}
# It grows at each fork, because a process can get the id of an ancestor that has ended.
_forks: list[None] = []
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=lambda: _forks.append(None))


class Connections:
    """What a process must not share with its parent: sockets, locks and request names."""

    def __init__(self, settings: Settings) -> None:
        self.replicas = Replicas(settings)
        self.names = Names()
        self.unanswered = Unanswered()
        self.waits = Waits()
        self.job_waits = threading.Semaphore(_JOB_WAITS)


class Shared:
    """What a client shares with its views."""

    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        # Whether the cluster has finished its upgrade to this library's release. That is never undone.
        self.is_checked = False
        # Entries inherited through a fork stay: closing them here could disturb the parent's connections.
        self._by_process: dict[tuple[int, int], Connections] = {}

    def connections(self) -> Connections:
        process = os.getpid(), len(_forks)
        if process not in self._by_process:
            self._by_process.setdefault(process, Connections(self.settings))
        return self._by_process[process]


@dataclass(frozen=True)
class Session:
    shared: Shared
    timeout: float
    # Whether the caller chose the timeout for these calls. Then a wait behind other sends never extends it.
    is_strict: bool = False

    def call_once(self, method: str, request: Any, request_id: str | None = None, part: int = 0) -> Steps[Any]:
        """Names the request, so that it is executed once."""
        if request_id is not None:
            if not request_id:
                raise ValueError("request_id cannot be empty")
            request.request.client, request.request.number = Name.chosen(request_id, part)
            return (yield from self.call(method, request))

        deadline = time.monotonic() + self.timeout
        name = yield from self.shared.connections().names.take(deadline)
        return (yield from self.call_as(name, method, request, deadline))

    def call_as(self, name: Name, method: str, request: Any, deadline: float) -> Steps[Any]:
        """Makes the request under a name that was taken from the pool, and gives one back."""
        names, is_executed = self.shared.connections().names, False
        try:
            while True:
                request.request.client, request.request.number = name
                try:
                    answer = yield from self.call(method, request, deadline=deadline)
                except Error as error:
                    if error.reason == "REQUEST_FORGOTTEN" and error.outcome == "not_executed" and name.number > 1:
                        name = Name.random()
                        continue
                    is_executed = error.outcome == "executed"
                    raise
                is_executed = True
                return answer
        finally:
            # Unless the request was executed, the replicas may not know the name.
            names.give(Name(name.client, name.number + 1) if is_executed else Name.random())

    def call(
        self,
        method: str,
        request: Any,
        *,
        deadline: float | None = None,
        wait: float = 0,
        repeatable: bool = False,
    ) -> Steps[Any]:
        """Tries the replicas in turn until one answers, an error is final, or the deadline passes.

        Args:
            wait: How many seconds a Receive or a GetJob asks the replica to wait.
            repeatable: Try again after a try of unknown outcome, even if the call's options say that this is unsafe.
        """
        connections = self.shared.connections()
        replicas, waits = connections.replicas, connections.waits
        unanswered = connections.unanswered if method == "Receive" else None
        path, answer_class = pb.METHODS[method]
        repeatable = repeatable or CALLS[method].is_repeatable(request)
        wait_ends = time.monotonic() + wait
        deadline = deadline or wait_ends + self.timeout
        if not self.shared.is_checked and method != "CheckRelease":
            yield from self._check_release(min(deadline, time.monotonic() + self.timeout))
        error: Error | None = None
        maybe_executed = False
        failures = refusals = 0
        denying: set[str] = set()
        pause = _FIRST_PAUSE
        result: Link | bytes | Error

        while time.monotonic() < deadline:
            link = result = yield from replicas.link(min(deadline, time.monotonic() + self.timeout))
            if not isinstance(link, Error):
                now = time.monotonic()
                # After a failure a call does not wait, because only the client's timeout is left.
                rest = 0 if failures else max(wait_ends - now, 0)
                if wait:
                    request.wait.FromNanoseconds(int(rest * 1e9))
                share = _share(deadline - now - rest, replicas)
                try_timeout = min(rest + share, deadline - now) if repeatable else deadline - now
                if unanswered:
                    unanswered.begin(request)
                call = link.call(path, request.SerializeToString(), try_timeout, waits if rest else None)
                result = yield from replicas.waiting_for(link, call, rest)
                if unanswered:
                    unanswered.end(request, result)
                if isinstance(result, bytes):
                    if (answer := failure.decode(answer_class, result)) is not None:
                        return answer
                    result = failure.undecodable(link.endpoint)
            assert isinstance(result, Error)

            if result.reason == "REQUEST_FORGOTTEN":
                # This try was not executed. Only `maybe_executed` knows about the earlier ones.
                result.outcome = "not_executed"
            maybe_executed |= result.outcome == "unknown"
            # Another replica may be newer or have another callers file, and a new link reads the credentials again.
            is_refusal = isinstance(result, Unsupported | Denied)
            refusals += is_refusal
            if isinstance(result, Denied) and not isinstance(link, Error):
                denying.add(link.endpoint)
                result._is_partial = 2 * len(denying) <= len(replicas)
            is_final = result.outcome == "executed" or not (isinstance(result, Unavailable) or is_refusal)
            if failure.lacks_place(result) == "connections":
                waits.make_room()
            stays = not isinstance(link, Error) and bool(failure.lacks_place(result)) and replicas.stays(link)
            if not is_final and not stays and not isinstance(link, Error):
                replicas.leave(link, result)
            if stays and failure.lacks_place(result) == "waits":
                # The pause replaces the wait. The next try does not wait, so it needs no place.
                replicas.warn_of_polling(result)
                yield Wait(max(min(random.uniform(0.5, 1) * _LONGEST_PAUSE, wait_ends - time.monotonic()), 0))
            is_forbidden = result.code == "PERMISSION_DENIED" and len(denying) >= len(replicas)
            if is_final or is_forbidden or refusals > len(replicas) or (maybe_executed and not repeatable):
                error = result
                break
            if error is None or _vagueness(result) <= _vagueness(error):
                error = result

            failures += 1
            deadline = min(deadline, time.monotonic() + self.timeout)
            if isinstance(link, Error) or stays or failures % len(replicas) == 0:
                # With full jitter, so that callers that failed together do not return together.
                left = deadline - time.monotonic()
                yield Wait(max(min(random.uniform(0, pause), left), 0))
                pause = min(2 * pause, _LONGEST_PAUSE)

        error = error or failure.not_sent()
        # An invalid request is invalid at every try, so none of them was executed. But proxies can differ in limits.
        is_invalid = error.code == "INVALID_ARGUMENT" and error.reason != "REQUEST_TOO_LARGE"
        if maybe_executed and error.outcome == "not_executed" and not is_invalid:
            error.outcome = "unknown"
        if is_invalid and method in ("Push", "Commit", "Publish") and request.ByteSize() > convert.MAX_BYTES:
            error.message += f". A job can have 1 MiB: {convert.SEND_A_NAME}"
        if "outcome" in error.metadata:
            error.metadata["outcome"] = error.outcome
        raise error

    def _check_release(self, deadline: float) -> Steps[None]:
        """An older replica would silently ignore what it does not know of a request."""
        try:
            yield from self.call("CheckRelease", pb.CheckReleaseRequest(release=RELEASE), deadline=deadline)
        except Error as error:
            raise failure.of_check(error, RELEASE) from None
        self.shared.is_checked = True


def _vagueness(error: Error) -> int:
    """A proxy's response counts as an answer."""
    return 0 if "http_status" in error.metadata else _VAGUENESS.get(error.reason, 0)


def _share(seconds: float, replicas: Replicas) -> float:
    """Splits the time among the replicas, with one share spare, so that a stalled one cannot use it all."""
    return max(seconds / (min(len(replicas), 3) + 1), _SHORTEST_TRY)
