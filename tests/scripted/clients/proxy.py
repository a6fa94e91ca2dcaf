"""TCP proxies between a program and the replicas. They show which replica it calls, and can lose answers or all packets."""

import contextlib
import ctypes
import socket
import struct
import threading
import time
import weakref

_SO_ATTACH_FILTER = 26
# A socket filter of one instruction, `ret #0`. Unlike a firewall, it needs no root.
_DROP_ALL = ctypes.create_string_buffer(struct.pack("HBBI", 6, 0, 0, 0))


class Proxy:
    def __init__(self, replica):
        host, port = replica.split(":")
        self._replica = (host, int(port))
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.endpoint = f"127.0.0.1:{self._listener.getsockname()[1]}"
        self.requests_at = []
        self.hang_ups_at = []
        self.loses_answers = False
        self._is_cut = False
        self._is_silent = False
        self._callers, self._to_replica = weakref.WeakSet(), weakref.WeakSet()
        threading.Thread(target=self._accept, daemon=True).start()

    def close(self):
        self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()

    @contextlib.contextmanager
    def cut(self):
        """Ends its connections, and each new one at once."""
        self._is_cut = True
        for caller in list(self._callers):
            with contextlib.suppress(OSError):
                caller.shutdown(socket.SHUT_RDWR)
        try:
            yield
        finally:
            self._is_cut = False

    def silence(self):
        """From now on the kernel drops all packets to this proxy, as if its machine had lost power."""
        self.loses_answers = self._is_silent = True
        for each in [self._listener, *self._callers]:
            # A caller may have gone.
            with contextlib.suppress(OSError):
                each.setsockopt(socket.SOL_SOCKET, _SO_ATTACH_FILTER, struct.pack("HP", 1, ctypes.addressof(_DROP_ALL)))
        # Otherwise the receives that wait there would go on taking jobs.
        for each in list(self._to_replica):
            with contextlib.suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self._serve, args=(self._listener.accept()[0],), daemon=True).start()

    def _serve(self, caller):
        self._callers.add(caller)
        if self._is_cut:
            caller.close()
            return
        with caller, contextlib.suppress(OSError), socket.create_connection(self._replica) as replica:
            self._to_replica.add(replica)
            answers = threading.Thread(target=self._copy, args=(replica, caller, False), daemon=True)
            answers.start()
            self._copy(caller, replica, True)
            self.hang_ups_at.append(time.monotonic())
            answers.join()

    def _copy(self, source, target, requests):
        with contextlib.suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(65536):
                if requests:
                    self.requests_at.append(time.monotonic())
                if requests or not self.loses_answers:
                    target.sendall(data)
        with contextlib.suppress(OSError):
            if not self._is_silent:
                target.shutdown(socket.SHUT_RDWR)


class Proxies(list):
    """One for each replica."""

    def __init__(self, replicas):
        super().__init__(map(Proxy, replicas))
        self.endpoints = ",".join(proxy.endpoint for proxy in self)

    def close(self):
        for proxy in self:
            proxy.close()

    def busiest(self, since):
        return max(range(len(self)), key=lambda replica: sum(at > since for at in self[replica].requests_at))
