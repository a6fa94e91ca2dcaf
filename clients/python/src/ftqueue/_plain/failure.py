"""From a response of Connect to an `Error`."""

import contextlib
import json

from google.protobuf.message import DecodeError, Message

from .. import errors
from ..errors import Error, Outcome

_CLASSES = {
    "UNAVAILABLE": errors.Unavailable,
    "DEADLINE_EXCEEDED": errors.Unavailable,
    # The client ignores the status of calls that it cancels, so this comes from a proxy or the replica's timer.
    "CANCELLED": errors.Unavailable,
    "RESOURCE_EXHAUSTED": errors.Full,
    "NOT_FOUND": errors.NotFound,
    "ABORTED": errors.LeaseLost,
    "INVALID_ARGUMENT": errors.InvalidRequest,
    "UNAUTHENTICATED": errors.Denied,
    "PERMISSION_DENIED": errors.Denied,
    "UNIMPLEMENTED": errors.Unsupported,
}
_NEVER_EXECUTED = ("INVALID_ARGUMENT", "UNIMPLEMENTED", "UNAUTHENTICATED", "PERMISSION_DENIED")
# With these statuses, a proxy has not passed the request on.
_HTTP_REFUSALS = (401, 403, 404, 405)
# With these, it takes only gRPC or HTTP/2. The load balancers of AWS have 464 for that.
_ONLY_GRPC = (415, 426, 464, 505)
_PROXIES = "see docs/operations/proxies.md"


def of_response(endpoint: str, status: int, body: bytes) -> Error:
    """For a response over HTTP that has no message."""
    with contextlib.suppress(ValueError, RecursionError):
        match json.loads(body):
            case {"code": str(code), "message": str(message), "reason": str(reason), "metadata": dict(metadata)}:
                code = "CANCELLED" if code == "canceled" else code.upper()
                if reason == "CONNECT_DISABLED":
                    cure = "this library needs the Connect protocol, so start the replica without that flag"
                    message = f"{endpoint}: {message}: {cure}"
                return _of_status(code, message, reason, {key: str(it) for key, it in metadata.items()})
    return _of_proxy(endpoint, status, f"HTTP {status}: {body[:100]!r}")


def _of_proxy(endpoint: str, status: int, said: str) -> Error:
    """A proxy answers for a replica that is away, and can do so with any status. Only a fault of its settings is final."""
    metadata = {"http_status": str(status)}
    if status == 413:
        cure = "raise its limit to 2 MiB, or send less at once"
        message = f"{endpoint}: a proxy refused the request as too large (HTTP 413): {cure}; {_PROXIES}"
        return _of_status("INVALID_ARGUMENT", message, "REQUEST_TOO_LARGE", metadata)
    if status in _ONLY_GRPC:
        return only_grpc(endpoint, f"HTTP {status}")
    message = f"the response is not a replica's ({said}): check that the proxy leads to a ready replica; {_PROXIES}"
    error = (not_connected if status in _HTTP_REFUSALS else connection_lost)(f"{endpoint}: {message}")
    error.metadata = metadata
    return error


def decode(kind: type[Message], response: bytes) -> Message | None:
    try:
        return kind.FromString(response)
    except DecodeError:
        return None


def undecodable(endpoint: str) -> Error:
    return _of_proxy(endpoint, 200, "HTTP 200, with a body that is no message")


def _of_status(code: str, message: str, reason: str, metadata: dict[str, str]) -> Error:
    kind = _CLASSES.get(code, Error)
    outcome: Outcome = "unknown"

    if reason == "REQUEST_FORGOTTEN":
        pass
    elif "sequence" in metadata:
        outcome = "executed"
    elif metadata.get("outcome") == "not_executed" or code in _NEVER_EXECUTED:
        outcome = "not_executed"

    # These concern only one replica, unless the refusal names several replicas with full disks.
    if reason in ("OVERLOADED", "STORAGE_FULL") and "replicas" not in metadata:
        kind = errors.Unavailable
    return kind(message, code=code, reason=reason or code, outcome=outcome, metadata=metadata)


def lacks_place(error: Error) -> str:
    """`waits` or `connections`, if the caller has its share or its quota of those at a replica. Otherwise empty."""
    resource = error.metadata.get("resource", "")
    return resource if error.reason == "OVERLOADED" and resource in ("waits", "connections") else ""


def locks_out(error: Error) -> bool:
    """Whether a worker that has begun takes this refusal for an outage. A wrong file is to blame, and not the job."""
    return isinstance(error, errors.Denied) and (
        error.code == "UNAUTHENTICATED" or error.metadata.get("right") == "work" or error._is_partial
    )


def not_connected(message: str) -> Error:
    return errors.Unavailable(message, code="UNAVAILABLE", reason="NOT_CONNECTED", outcome="not_executed")


def connection_lost(message: str) -> Error:
    return errors.Unavailable(message, code="UNAVAILABLE", reason="CONNECTION_LOST")


def no_answer(endpoint: str) -> Error:
    return errors.Unavailable(f"{endpoint}: no answer came in time", code="DEADLINE_EXCEEDED", reason="NO_ANSWER")


def only_grpc(endpoint: str, sign: str) -> Error:
    cure = "this library needs HTTP/1.1 up to the proxy, so let it take that too, or let it pass TCP"
    message = f"{endpoint} takes only gRPC or HTTP/2 ({sign}): {cure}; {_PROXIES}"
    return errors.Unsupported(message, code="UNIMPLEMENTED", reason="CONNECT_DISABLED", outcome="not_executed")


def of_check(error: Error, release: str) -> Error:
    """For a call that was never sent, because the check of the cluster's release has failed with this error."""
    is_too_old = error.code == "UNIMPLEMENTED" and error.reason != "CONNECT_DISABLED"
    if is_too_old or error.reason == "UPGRADE_UNDER_WAY":
        need = f"this library needs a cluster that has finished its upgrade to {release}, so upgrade the replicas first"
        # A replica that lacks the call only says that it knows no such path.
        message = need if "'/ftqueue.v1.Queues/CheckRelease'" in error.message else f"{need}: {error.message}"
        error = errors.Unsupported(message, code="UNIMPLEMENTED", reason="REPLICA_TOO_OLD", metadata=error.metadata)
    error.outcome = "not_executed"
    if "outcome" in error.metadata:
        error.metadata["outcome"] = error.outcome
    return error


def not_sent() -> Error:
    message = "the timeout passed before the request could be sent"
    return errors.Unavailable(message, code="DEADLINE_EXCEEDED", reason="NOT_SENT", outcome="not_executed")


def closed() -> Error:
    return Error("the client is closed", code="CANCELLED", reason="CLOSED", outcome="not_executed")
