"""Stands between a worker and its replica, to see its requests and to hold back its tracebacks."""

import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Self

import grpc
from ftqueue._plain import pb


class Proxy(grpc.GenericRpcHandler):
    def __init__(self, replica: str) -> None:
        # While it is clear, no AddTracebacks reaches the replica.
        self.passes = threading.Event()
        self.passes.set()
        # Whether AddTracebacks is refused, as by an older replica.
        self.is_old = False
        self._seen: list[tuple[str, float, bytes]] = []
        self._channel = grpc.insecure_channel(replica)
        self._server = grpc.server(ThreadPoolExecutor(64), handlers=[self])
        self.endpoint = f"127.0.0.1:{self._server.add_insecure_port('127.0.0.1:0')}"

    def __enter__(self) -> Self:
        self._server.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.passes.set()
        self._server.stop(None).wait()
        self._channel.close()

    def requests(self, call: str) -> list[Any]:
        kind = getattr(pb, f"{call}Request")
        return [kind.FromString(data) for name, _, data in list(self._seen) if name == call]

    def times(self, call: str) -> list[float]:
        return [when for name, when, _ in list(self._seen) if name == call]

    def service(self, details: grpc.HandlerCallDetails) -> grpc.RpcMethodHandler:
        name = details.method.rpartition("/")[2]

        def forward(data: bytes, context: grpc.ServicerContext) -> Iterator[bytes]:
            self._seen.append((name, time.monotonic(), data))
            if name == "AddTracebacks":
                if self.is_old:
                    context.abort(grpc.StatusCode.UNIMPLEMENTED, "")
                self.passes.wait()
            call = self._channel.unary_stream(details.method)(data, metadata=context.invocation_metadata())
            context.add_callback(call.cancel)
            try:
                context.send_initial_metadata(call.initial_metadata() or ())
                yield from call
            except grpc.RpcError:
                context.set_trailing_metadata(call.trailing_metadata() or ())
                context.abort(call.code(), call.details())

        return grpc.unary_stream_rpc_method_handler(forward)
