"""Finds out whether gRPC would pass, without the cost of importing it."""

import socket
import ssl

HEALTH = "/grpc.health.v1.Health/Check"
_DATA, _HEADERS, _RESET, _SETTINGS = 0, 1, 3, 4
_END_STREAM, _END_HEADERS = 1, 4
_PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
# In bytes: HTTP/2's default limit for a frame.
_LONGEST_FRAME = 16 << 10
_MOST_FRAMES = 20


def speaks_http_2(connected: socket.socket) -> bool:
    """A server of HTTP/2 begins with its settings. It blocks, and raises `OSError`."""
    settings = _frame(_SETTINGS, 0, 0, b"")
    connected.sendall(_PREFACE + settings)
    with connected.makefile("rb") as reader:
        return reader.read(9)[3:] == settings[3:]


def passes_grpc(connected: socket.socket, authority: str) -> bool:
    """Whether a health check gets a message of gRPC. It blocks, and raises `OSError`."""
    scheme = "https" if isinstance(connected, ssl.SSLSocket) else "http"
    headers = {":method": "POST", ":scheme": scheme, ":authority": authority, ":path": HEALTH}
    headers |= {"content-type": "application/grpc", "te": "trailers"}
    block = b"".join(b"\0" + _literal(name) + _literal(value) for name, value in headers.items())
    call = _frame(_HEADERS, _END_HEADERS, 1, block) + _frame(_DATA, _END_STREAM, 1, bytes(5))
    connected.sendall(_PREFACE + _frame(_SETTINGS, 0, 0, b"") + call)
    with connected.makefile("rb") as reader:
        for _ in range(_MOST_FRAMES):
            if len(head := reader.read(9)) < 9 or (length := int.from_bytes(head[:3])) > _LONGEST_FRAME:
                break
            kind, flags, payload = head[3], head[4], reader.read(length)
            if kind == _DATA:
                # The response's headers would need HPACK. But no error page begins with a zero, as a message does.
                return payload.startswith(b"\0")
            if kind == _RESET or (kind == _HEADERS and flags & _END_STREAM):
                break
    return False


def _frame(kind: int, flags: int, stream: int, payload: bytes) -> bytes:
    return len(payload).to_bytes(3) + bytes([kind, flags]) + stream.to_bytes(4) + payload


def _literal(text: str) -> bytes:
    """A string of HPACK (RFC 7541). Its length takes one byte below 127, and then seven bits of each further byte."""
    data = text.encode()
    if (rest := len(data) - 127) < 0:
        return bytes([len(data)]) + data
    return bytes([127, rest & 127 | 128, rest >> 7]) + data
