"""A real client whose requests go to a fake replica, as bytes."""

from concurrent.futures import Future
from typing import Any, NoReturn, Self, cast

from .._plain.names import Names
from .._plain.session import Session
from .._plain.steps import Steps, T, Wait
from .._plain.transport.waits import Waits
from .._plain.unanswered import Unanswered
from ..client import Client
from ..errors import Error
from .replica import Replica
from .store import unsupported

_DONE: Future[None] = Future()
_DONE.set_result(None)


class FakeClient(Client):
    def __init__(self, replica: Replica) -> None:
        self._session = Session(cast(Any, _Wire(replica)), timeout=60)
        self._replica = replica

    @property
    def _endpoints(self) -> tuple[str, ...]:
        return ()

    @property
    def _wait_for_room(self) -> float:
        """No worker runs meanwhile."""
        return 0

    def __repr__(self) -> str:
        return "<client of a fake cluster>"


class _Wire:
    """Takes the place of all that is below a `Session`: `Shared`, `Connections`, `Replicas` and `Link`."""

    def __init__(self, replica: Replica) -> None:
        self._replica = replica
        self.names = Names()
        self.unanswered = Unanswered()
        self.waits = Waits()
        self.replicas = self
        self.is_checked = False

    @property
    def settings(self) -> NoReturn:
        """A worker needs them to renew its leases from another process."""
        raise unsupported("serve a worker, except by its own run()")

    def __len__(self) -> int:
        return 1

    def connections(self) -> Self:
        return self

    def link(self, deadline: float) -> Steps[Self]:
        yield from ()
        return self

    def waiting_for(self, link: Self, call: Steps[T], wait: float = 0) -> Steps[T]:
        return call

    def close(self) -> None:
        pass

    def call(self, path: str, request: bytes, timeout: float, waits: Waits | None) -> Steps[bytes | Error]:
        result: bytes | Error
        try:
            result = self._replica.answer(path.rpartition("/")[2], request)
        except Error as error:
            result = error
        # As during a real call, other tasks get their turn.
        yield Wait(0, _DONE)
        return result
