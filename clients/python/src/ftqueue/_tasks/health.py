"""A worker's health probe, over HTTP."""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Callable, Mapping

from .._logger import log

_MAX_CONNECTIONS = 16
_MAX_REQUEST = 8 << 10
_TIMEOUT = 5


@contextlib.asynccontextmanager
async def serve_health(
    address: str, checks: Mapping[str, Callable[[], str]], details: Callable[[], list[str]] = list
) -> AsyncIterator[None]:
    """Answers on the worker's event loop, so that a blocked loop fails the probe.

    Args:
        address: `HOST:PORT`.
        checks: By path, a function that says what is wrong, or returns an empty text.
        details: Further lines for each body.

    Raises:
        ValueError: The address is malformed, or cannot be listened on.
    """
    connections: set[asyncio.StreamWriter] = set()

    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        connections.add(writer)
        try:
            if len(connections) <= _MAX_CONNECTIONS:
                async with asyncio.timeout(_TIMEOUT):
                    writer.write(_response(await reader.readuntil(b"\r\n\r\n"), checks, details()))
        except (OSError, EOFError, asyncio.LimitOverrunError):
            pass
        finally:
            connections.discard(writer)
            writer.close()

    host, _, port = address.rpartition(":")
    if not host or not port.isdecimal() or int(port) > 65_535:
        raise ValueError(f"health must be HOST:PORT, such as 127.0.0.1:8081, not {address!r}")
    try:
        server = await asyncio.start_server(answer, host.strip("[]"), int(port), limit=_MAX_REQUEST)
    except OSError as error:
        raise ValueError(f"cannot serve the health probe at {address}: {error}") from None
    log.info("health probe at http://%s:%d", host, server.sockets[0].getsockname()[1])
    try:
        yield
    finally:
        server.close()
        for writer in connections:
            writer.close()


def _response(request: bytes, checks: Mapping[str, Callable[[], str]], details: list[str]) -> bytes:
    method, _, rest = request.decode("latin-1").partition(" ")
    if check := checks.get(rest.partition(" ")[0].partition("?")[0]):
        problem = check()
        status, text = ("503 Service Unavailable", problem) if problem else ("200 OK", "ok")
        text = "\n".join([text, *details])
    else:
        status, text = "404 Not Found", "use " + " or ".join(checks)
    body = f"{text}\n".encode()
    head = f"HTTP/1.1 {status}\r\nContent-Type: text/plain\r\nContent-Length: {len(body)}\r\nConnection: close\r\n\r\n"
    return head.encode() + (b"" if method == "HEAD" else body)
