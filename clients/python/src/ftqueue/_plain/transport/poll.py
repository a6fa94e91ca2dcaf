"""Ends a Receive that waits, without the loss of its response.

A proxy can keep a request open after its caller has gone, as HAProxy does by default. A cancelled Receive then takes
jobs that nobody gets. So the caller closes only its own half of the connection, and reads on. A replica, or a proxy
that has ended the request, closes the other half at once. Any other proxy still delivers the response.
"""

import contextlib
from collections.abc import Iterator
from contextvars import ContextVar

from .connection import Connection


class Poll:
    """For one task of an event loop."""

    def __init__(self) -> None:
        self.connection: Connection | None = None
        self.has_hung_up = False

    @contextlib.contextmanager
    def watching(self) -> Iterator[None]:
        """`hang_up` applies to the calls within."""
        token = current.set(self)
        try:
            yield
        finally:
            current.reset(token)

    def hang_up(self) -> bool:
        """Returns whether a call is in flight. Unless that still gets a response, it fails with the reason CLOSED."""
        if self.connection:
            self.has_hung_up = True
            self.connection.hang_up()
        return self.has_hung_up


current: ContextVar[Poll | None] = ContextVar("ftqueue_poll", default=None)
