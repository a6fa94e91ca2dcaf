"""Ports on loopback."""

import contextlib
import random
import socket

_given: set[int] = set()


def takes_connections(endpoint: str) -> bool:
    host, port = endpoint.split(":")
    try:
        socket.create_connection((host, int(port)), timeout=2).close()
    except OSError:
        return False
    return True


def free_base_port() -> int:
    """A base port whose cluster's ports are all free now, below those that the system hands out by itself."""
    for _ in range(100):
        base = random.randrange(20_000, 32_000)
        ports = {base + offset for offset in (1, 2, 3, 101, 102, 103)}
        if _given.isdisjoint(ports) and all(map(is_free, ports)):
            _given.update(ports)
            return base
    raise RuntimeError("no free ports")


def is_free(port: int) -> bool:
    for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM):
        with socket.socket(socket.AF_INET, kind) as candidate:
            try:
                candidate.bind(("127.0.0.1", port))
            except OSError:
                return False
    return True


def reserve_port(cleanup: contextlib.ExitStack) -> str:
    """An address that the system gives to nobody else, also while its server is down."""
    reserved = cleanup.enter_context(socket.socket())
    reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    reserved.bind(("127.0.0.1", 0))
    return f"127.0.0.1:{reserved.getsockname()[1]}"
