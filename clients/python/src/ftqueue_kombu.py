"""Teaches kombu the scheme `ftqueue://`.

kombu has no entry point for transports, but it loads those for serializers at its start. So this module is listed as a
serializer that encodes and decodes nothing. It lies outside the package, so that kombu's start stays quick.
"""

import contextlib
import importlib
import signal
from collections.abc import Iterator

from kombu.transport import TRANSPORT_ALIASES


def _load() -> object:
    """kombu calls this during the first send, which Airflow and others limit by an alarm.

    An exception in the middle of importing protobuf or asyncio would make all later sends fail, or crash the process.
    """
    with _alarm_postponed():
        return importlib.import_module("ftqueue.celery.transport").Transport


@contextlib.contextmanager
def _alarm_postponed() -> Iterator[None]:
    # A signal mask would not do: another thread would get the signal, and Python would still run its handler here.
    rung: list[int] = []
    handler = None
    if hasattr(signal, "SIGALRM") and callable(signal.getsignal(signal.SIGALRM)):
        # Only the main thread can set handlers, and only it runs them.
        with contextlib.suppress(ValueError):
            handler = signal.signal(signal.SIGALRM, lambda number, _: rung.append(number))
    try:
        yield
    finally:
        if handler is not None:
            signal.signal(signal.SIGALRM, handler)
        if rung:
            signal.raise_signal(signal.SIGALRM)


TRANSPORT_ALIASES.setdefault("ftqueue", _load)

NO_SERIALIZER = (None, None, "application/x-ftqueue-none")
