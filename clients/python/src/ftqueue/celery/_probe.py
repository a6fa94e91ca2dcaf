"""Whether some replica listens. It uses no threads, because a worker's main process forks at any time."""

import contextlib
import os
import selectors
import socket
import time

from ._broker import Unreachable

# How many seconds an address has before the next one is tried in parallel. Airflow gives a whole send only 1 s.
_HEAD_START = 0.02


def check_listening(endpoints: list[str], timeout: float) -> None:
    """Raises `Unreachable` if no address accepts a connection within `timeout` seconds."""
    failures: dict[str, object] = dict.fromkeys(endpoints, "timed out")
    with contextlib.ExitStack() as sockets, selectors.DefaultSelector() as connecting:

        def one_accepts(seconds: float) -> bool:
            deadline = time.monotonic() + seconds
            while connecting.get_map() and (ended := connecting.select(max(deadline - time.monotonic(), 0))):
                endpoint, attempt = connecting.unregister(ended[0][0].fileobj).data
                if not (code := attempt.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)):
                    return True
                failures[endpoint] = os.strerror(code)
            return False

        for endpoint in endpoints:
            host, _, port = endpoint.rpartition(":")
            try:
                addresses = socket.getaddrinfo(host.strip("[]"), int(port), type=socket.SOCK_STREAM)
            except OSError as error:
                failures[endpoint], addresses = error, []
            for family, kind, protocol, _, address in addresses:
                try:
                    attempt = sockets.enter_context(socket.socket(family, kind, protocol))
                    attempt.setblocking(False)
                    with contextlib.suppress(BlockingIOError):
                        attempt.connect(address)
                    connecting.register(attempt, selectors.EVENT_WRITE, (endpoint, attempt))
                except OSError as error:
                    failures[endpoint] = error
                if one_accepts(_HEAD_START):
                    return
        if not one_accepts(timeout):
            raise Unreachable("no replica listens: " + "; ".join(f"{at}: {why}" for at, why in failures.items()))
