"""One connection of gRPC. Importing this module loads gRPC, so only a link that needs it does."""

from collections.abc import Callable
from concurrent.futures import Future
from typing import Any

import grpc

from ...errors import Error
from .. import failure, fork, green
from ..settings import Settings
from .credentials import authorization, pem

# A name can stand for several replicas. Each new link tries them in another order.
_SERVICE_CONFIG = '{"loadBalancingConfig": [{"pick_first": {"shuffleAddressList": true}}]}'


class Channel:
    """A gRPC channel that never retries. It closes with its last reference, so calls in flight can still end.

    Raises:
        OSError, ValueError: A file of the settings cannot be used.
    """

    def __init__(self, endpoint: str, settings: Settings) -> None:
        # It must come before the first channel.
        green.cooperate()
        self.endpoint = endpoint
        self._methods: dict[str, grpc.UnaryUnaryMultiCallable[bytes, bytes]] = {}
        self._metadata = (("authorization", bearer),) if (bearer := authorization(settings)) else ()

        silence = round(settings.failover_after * 1000)
        options: list[tuple[str, int | str]] = [
            # The kernel of a paused replica keeps its connections open. Only pings tell it from a long wait.
            ("grpc.keepalive_time_ms", silence // 4),
            ("grpc.keepalive_timeout_ms", silence * 3 // 4),
            ("grpc.http2.ping_timeout_ms", silence * 3 // 4),
            ("grpc.http2.max_pings_without_data", 0),
            # In spite of its name, this is how long connecting may take.
            ("grpc.min_reconnect_backoff_ms", silence),
            ("grpc.enable_retries", 0),
            ("grpc.enable_http_proxy", 0),
            # Otherwise a new link would inherit the connection or the backoff of the one that failed.
            ("grpc.use_local_subchannel_pool", 1),
            ("grpc.service_config", _SERVICE_CONFIG),
            ("grpc.service_config_disable_resolution", 1),
        ]
        if settings.tls_name:
            options.append(("grpc.ssl_target_name_override", settings.tls_name))
        target = "dns:///" + endpoint.replace("%", "%25")
        if settings.tls_ca:
            files = (settings.tls_ca, settings.tls_key, settings.tls_cert)
            credentials = grpc.ssl_channel_credentials(*(pem(file) if file else None for file in files))
            self._channel = grpc.secure_channel(target, credentials, options)
        else:
            self._channel = grpc.insecure_channel(target, options)

    def call(self, path: str, request: bytes, timeout: float) -> bytes | Error:
        if green.cooperate():
            # So all calls share one real thread, and a greenlet that is killed cancels its call.
            result: Future[bytes | Error] = Future()
            cancel = self.start(path, request, timeout, result.set_result)
            try:
                return result.result()
            finally:
                cancel()
        end_call = fork.begin_call(is_long=path.endswith("/Receive"))
        try:
            return self._method(path)(request, timeout=timeout, metadata=self._metadata)
        except grpc.RpcError as status:
            return self._error(status)
        except ValueError:
            return failure.closed()
        finally:
            end_call()

    def start(
        self, path: str, request: bytes, timeout: float, ended: Callable[[bytes | Error], object]
    ) -> Callable[[], object]:
        """Like `call`, but `ended` gets the result, on any thread. Returns a function that cancels the call."""
        end_call = fork.begin_call(is_long=path.endswith("/Receive"))

        def report(call: "grpc.Future[bytes]") -> None:
            end_call()
            if call.cancelled():
                return
            status = call.exception()
            ended(self._error(status) if isinstance(status, grpc.RpcError) else call.result())

        try:
            call = self._method(path).future(request, timeout=timeout, metadata=self._metadata)
        except ValueError:
            end_call()
            ended(failure.closed())
            return lambda: None
        call.add_done_callback(report)
        return call.cancel

    def close(self) -> None:
        self._channel.close()

    def _method(self, path: str) -> "grpc.UnaryUnaryMultiCallable[bytes, bytes]":
        if path not in self._methods:
            self._methods[path] = self._channel.unary_unary(path)
        return self._methods[path]

    def _error(self, status: grpc.RpcError) -> Error:
        trailers: Any = status.trailing_metadata() or ()
        reason, metadata = failure.error_info(dict(trailers).get("grpc-status-details-bin", b""))
        return failure.of_grpc(self.endpoint, status.code().name, status.details() or "", reason, metadata)
