"""Stands between a worker and its replica, to see its requests, hold some back, lose its responses and cut it off.

Rust speaks gRPC. The others send plain protobuf or JSON, Python over HTTP/1.1.
"""

import contextlib
import http.client
import socket
import threading
import time
from collections.abc import Callable, Iterator
from functools import partial
from io import BufferedReader
from typing import Any, NamedTuple, Self

import hpack
from ftqueue._plain import pb
from google.protobuf import json_format

PREFACE = 24
DATA, HEADERS = 0, 1
END_STREAM, END_HEADERS = 1, 4

Send = Callable[[bytes], None]


class Frame(NamedTuple):
    kind: int
    flags: int
    stream: bytes
    payload: bytes

    def encode(self) -> bytes:
        return len(self.payload).to_bytes(3) + bytes([self.kind, self.flags]) + self.stream + self.payload


class Call(NamedTuple):
    name: str
    time: float
    content_type: str
    body: bytes

    def request(self) -> Any:
        kind, body = getattr(pb, f"{self.name}Request"), self.body
        if "json" in self.content_type:
            return json_format.Parse(body, kind())
        return kind.FromString(body[5:] if "grpc" in self.content_type else body)


def spawn(function: Callable[..., object], *arguments: object) -> None:
    def run() -> None:
        # Either side can close its connection at any time.
        with contextlib.suppress(OSError):
            function(*arguments)

    threading.Thread(target=run, daemon=True).start()


def close(sockets: list[socket.socket]) -> None:
    for each in sockets:
        with contextlib.suppress(OSError), each:
            each.shutdown(socket.SHUT_RDWR)


class Proxy:
    def __init__(self, replica: str) -> None:
        # While it is clear, no AddTracebacks reaches the replica.
        self.passes = threading.Event()
        self.passes.set()
        # Whether AddTracebacks gets a name that the replica does not know.
        self.refuses_tracebacks = False
        # The next response with these bytes is lost, together with its connection.
        self.loses: list[bytes] = []
        # These calls take so many seconds to reach the replica.
        self.delays: dict[str, float] = {}
        self._is_cut = False
        self._calls: list[Call] = []
        host, port = replica.split(":")
        self._replica = (host, int(port))
        self._listener = socket.create_server(("127.0.0.1", 0))
        self._sockets = [self._listener]
        self.endpoint = f"127.0.0.1:{self._listener.getsockname()[1]}"

    def __enter__(self) -> Self:
        spawn(self._accept)
        return self

    def __exit__(self, *_: object) -> None:
        self.passes.set()
        close(self._sockets)

    @contextlib.contextmanager
    def cut(self) -> Iterator[None]:
        self._is_cut = True
        close(self._sockets[1:])
        yield
        self._is_cut = False

    def requests(self, name: str) -> list[Any]:
        return [call.request() for call in self._calls if call.name == name]

    def times(self, name: str) -> list[float]:
        return [call.time for call in self._calls if call.name == name]

    def _accept(self) -> None:
        while True:
            ends = self._listener.accept()[0], socket.create_connection(self._replica)
            for end in ends:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self._sockets += ends
            if self._is_cut:
                close(list(ends))
                continue
            spawn(self._pass_requests, *ends)
            spawn(self._pass_responses, *ends)

    def _pass_responses(self, worker: socket.socket, replica: socket.socket) -> None:
        while data := replica.recv(1 << 16):
            if any(part in data for part in self.loses):
                self.loses = []
                break
            worker.sendall(data)
        worker.shutdown(socket.SHUT_RDWR)

    def _pass_requests(self, worker: socket.socket, replica: socket.socket) -> None:
        lock = threading.Lock()

        def send(data: bytes) -> None:
            with lock:
                replica.sendall(data)

        with worker.makefile("rb") as source:
            is_http_2 = source.peek(3).startswith(b"PRI")
            (self._pass_http_2 if is_http_2 else self._pass_http_1)(source, send)
        replica.shutdown(socket.SHUT_WR)

    def _pass_http_1(self, source: BufferedReader, send: Send) -> None:
        while line := source.readline():
            method, path, version = line.decode().split()
            headers = http.client.parse_headers(source)
            body = source.read(int(headers.get("content-length", 0)))
            head = [f"{method} {self._renamed(path)} {version}", *map(": ".join, headers.items()), "", ""]
            self._pass(path, headers.get("content-type", ""), body, partial(send, "\r\n".join(head).encode() + body))

    def _pass_http_2(self, source: BufferedReader, send: Send) -> None:
        decoder, encoder = hpack.Decoder(), hpack.Encoder()
        streams: dict[bytes, tuple[dict[str, str], list[Frame]]] = {}
        send(source.read(PREFACE))
        while len(head := source.read(9)) == 9:
            frame = Frame(head[3], head[4], head[5:], source.read(int.from_bytes(head[:3])))
            if frame.kind == HEADERS:
                assert frame.flags & ~END_STREAM == END_HEADERS, "no worker pads or splits its headers"
                headers = dict(decoder.decode(frame.payload))
                streams[frame.stream] = (headers, [])
                frame = frame._replace(payload=encoder.encode(headers | {":path": self._renamed(headers[":path"])}))
            if frame.kind != DATA:
                send(frame.encode())
                continue
            headers, parts = streams[frame.stream]
            parts.append(frame)
            if frame.flags & END_STREAM:
                body, data = b"".join(it.payload for it in parts), b"".join(it.encode() for it in parts)
                self._pass(headers[":path"], headers["content-type"], body, partial(send, data))

    def _renamed(self, path: str) -> str:
        return path.replace("AddTracebacks", "Unknown") if self.refuses_tracebacks else path

    def _pass(self, path: str, content_type: str, body: bytes, send: Callable[[], None]) -> None:
        name = path.rpartition("/")[2]
        self._calls.append(Call(name, time.monotonic(), content_type, body))
        if name == "AddTracebacks":
            spawn(lambda: self.passes.wait() and send())
        elif delay := self.delays.get(name):
            spawn(lambda: time.sleep(delay) or send())
        else:
            send()
