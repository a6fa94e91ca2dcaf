"""A path to PostgreSQL that drops bytes and closes nothing, like a firewall that has forgotten a connection."""

import contextlib
import socket
import threading


class Silence:
    """A connection goes silent once it has passed on the first UPDATE. All do once `is_total` is set."""

    def __init__(self, port: int) -> None:
        self.is_total = False
        self.has_dropped = threading.Event()
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port: int = self._listener.getsockname()[1]
        self._sockets = [self._listener]
        threading.Thread(target=self._accept, args=[port], daemon=True).start()

    def close(self) -> None:
        for each in self._sockets:
            with each, contextlib.suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)

    def _accept(self, port: int) -> None:
        with contextlib.suppress(OSError):
            while True:
                near, far = self._listener.accept()[0], socket.create_connection(("127.0.0.1", port))
                self._sockets += [near, far]
                silent = threading.Event()
                for ends in ((near, far), (far, near)):
                    threading.Thread(target=self._copy, args=[*ends, silent], daemon=True).start()

    def _copy(self, source: socket.socket, sink: socket.socket, silent: threading.Event) -> None:
        with contextlib.suppress(OSError):
            while (data := source.recv(1 << 16)) and not silent.is_set() and not self.is_total:
                if b"UPDATE" in data and not self.has_dropped.is_set():
                    silent.set()
                    self.has_dropped.set()
                sink.sendall(data)
