"""Single calls, with errors as kombu expects them."""

import contextlib
import dataclasses
from collections.abc import Iterator
from typing import Literal

from kombu.exceptions import OperationalError

from ..client import Client
from ..errors import Error, NotFound, Unavailable
from ..values import Item, NewItem
from ._options import Options

# What becomes of an item: it is acked, or released in one of three ways.
Fate = Literal["done", "untried", "failed", "dead"]


class Unreachable(ConnectionError):
    """Nothing was executed, so kombu can connect and try again."""


class Broker:
    """Takes the full names of queues. Threads can share it."""

    def __init__(self, options: Options) -> None:
        self.client = Client(**dataclasses.asdict(options.client))
        self.lease = options.lease

    def push(self, queue: str, item: NewItem) -> None:
        with _for_kombu():
            self.client.push(queue, [item])

    def get(self, queue: str) -> Item | None:
        with _for_kombu():
            return next(iter(self.client.receive(queue, wait=0, lease=self.lease)), None)

    def settle(self, leases: list[int], fate: Fate, why: str) -> None:
        with _for_kombu():
            if fate == "done":
                self.client.ack(leases)
            else:
                self.client.release(leases, error=why, untried=fate == "untried", dead=fate == "dead")

    def size(self, queue: str) -> int:
        with _for_kombu(), contextlib.suppress(NotFound):
            return self.client.get_queue(queue).ready
        return 0

    def purge(self, queue: str) -> int:
        with _for_kombu(), contextlib.suppress(NotFound):
            # In this order, because a delayed item can become ready meanwhile.
            return self.client.remove_items(queue, state="delayed") + self.client.remove_items(queue, state="ready")
        return 0

    def delete(self, queue: str) -> None:
        with _for_kombu(), contextlib.suppress(NotFound):
            self.client.delete_queue(queue)


@contextlib.contextmanager
def _for_kombu() -> Iterator[None]:
    try:
        yield
    except Error as error:
        # kombu's retry is a new request. After an unknown outcome it could send a task twice, so it must not happen.
        can_retry = isinstance(error, Unavailable) and error.outcome != "unknown"
        raise (Unreachable if can_retry else OperationalError)(str(error)) from error
