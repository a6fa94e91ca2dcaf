"""What the relay commands of Django and SQLAlchemy share."""

import contextlib
import signal
import threading
from argparse import ArgumentParser
from collections.abc import Iterator, Mapping
from typing import Any

from .._logger import enable_again
from ..errors import Error
from .relay import QUERY_TIMEOUT, RelayOptions
from .table import QueryFailed

HELP = "Send the jobs of the outbox to the cluster."
# A command shows these without a traceback.
ERRORS = (Error, QueryFailed, ValueError)


def add_flags(parser: ArgumentParser) -> None:
    add = parser.add_argument
    add("--poll", type=float, default=0.2, metavar="SECONDS", help="how often an idle relay reads the table (0.2)")
    add("--until-empty", action="store_true", help="exit once no row can be sent; with 1 if a failed call leaves rows")
    limit = f"how long it waits for PostgreSQL before it connects again ({QUERY_TIMEOUT})"
    add("--query-timeout", type=float, default=QUERY_TIMEOUT, metavar="SECONDS", help=limit)
    add("--health", metavar="HOST:PORT", help="answer /livez and /readyz over HTTP")


@contextlib.contextmanager
def until_signal(flags: Mapping[str, Any]) -> Iterator[RelayOptions]:
    """The options of a relay that ends after its batch at SIGTERM or Ctrl-C, and at once at a second one."""
    enable_again()
    stop = threading.Event()
    numbers = (signal.SIGTERM, signal.SIGINT) if threading.current_thread() is threading.main_thread() else ()

    def handle(*_: object) -> None:
        for number in numbers:
            signal.signal(number, signal.SIG_DFL)
        stop.set()

    with contextlib.ExitStack() as undo:
        for number in numbers:
            undo.callback(signal.signal, number, signal.signal(number, handle))
        yield RelayOptions(
            poll=flags["poll"],
            until_empty=flags["until_empty"],
            query_timeout=flags["query_timeout"],
            health=flags["health"],
            stop=stop,
        )
