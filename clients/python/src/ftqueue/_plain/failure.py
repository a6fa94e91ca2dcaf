"""From a status of gRPC or Connect to an `Error`."""

import contextlib
import json
import re

from google.protobuf import descriptor_pb2, descriptor_pool, message_factory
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
_HTTP_REFUSALS = (401, 403, 404, 405, 415)
_PROXIES = "see docs/operations/proxies.md"
_NOT_CONNECTED = ("failed to connect to all addresses", "errors resolving", "DNS resolution failed")


def _fields_class() -> type[Message]:
    """A message whose first three fields are lists of bytes.

    It reads google.rpc.Status, Any, ErrorInfo and the entries of a map, which saves a dependency that pins protobuf.
    """
    file = descriptor_pb2.FileDescriptorProto(name="fields.proto", syntax="proto3")
    message = file.message_type.add(name="Fields")
    for number, name in enumerate(("first", "second", "third"), 1):
        message.field.add(name=name, number=number, type="TYPE_BYTES", label="LABEL_REPEATED")
    added = descriptor_pool.DescriptorPool().AddSerializedFile(file.SerializeToString())
    return message_factory.GetMessageClass(added.message_types_by_name["Fields"])


_Fields = _fields_class()


def _read(data: bytes) -> tuple[bytes, bytes, list[bytes]]:
    fields = {field.name: values for field, values in _Fields.FromString(data).ListFields()}
    return fields.get("first", [b""])[-1], fields.get("second", [b""])[-1], list(fields.get("third", []))


def error_info(status: bytes) -> tuple[str, dict[str, str]]:
    """The reason and the metadata in a google.rpc.Status. Both are empty if it has none, or is malformed."""
    try:
        for type_url, value, _ in map(_read, _read(status)[2]):
            if type_url.endswith(b"/google.rpc.ErrorInfo"):
                reason, _, entries = _read(value)
                return reason.decode(), {key.decode(): text.decode() for key, text, _ in map(_read, entries)}
    except (DecodeError, UnicodeDecodeError):
        pass
    return "", {}


def of_response(endpoint: str, status: int, body: bytes) -> Error:
    """For a response over HTTP that has no message."""
    with contextlib.suppress(ValueError, RecursionError):
        match json.loads(body):
            case {"code": str(code), "message": str(message), "reason": str(reason), "metadata": dict(metadata)}:
                code = "CANCELLED" if code == "canceled" else code.upper()
                return of_status(endpoint, code, message, reason, {key: str(it) for key, it in metadata.items()})
    return _of_proxy(endpoint, status, f"HTTP {status}: {body[:100]!r}")


def of_grpc(endpoint: str, code: str, message: str, reason: str, metadata: dict[str, str]) -> Error:
    """Every refusal of a replica has a reason. Without one, the status comes from gRPC itself or from a proxy."""
    if reason:
        return of_status(endpoint, code, message, reason, metadata)
    if found := re.search(r"http2 header with status: (\d+)", message):
        if found[1] == "415":
            cure = "name a gRPC port, and let a proxy speak HTTP/2 to the replicas"
            return not_connected(f"{endpoint}: the call arrived as HTTP/1.1, but gRPC needs HTTP/2: {cure}; {_PROXIES}")
        return _of_proxy(endpoint, int(found[1]), f"HTTP {found[1]}")
    # Envoy words its own responses so.
    statuses = {"UNAUTHENTICATED": 401, "PERMISSION_DENIED": 403, "UNIMPLEMENTED": 0 if message else 404}
    if status := 413 if message == "Payload Too Large" else statuses.get(code):
        return _of_proxy(endpoint, status, f"{code} {message[:100]}".rstrip())
    return of_status(endpoint, code, message)


def _of_proxy(endpoint: str, status: int, said: str) -> Error:
    """A proxy answers for a replica that is away, and can do so with any status. Only 413 is final."""
    metadata = {"http_status": str(status)}
    if status == 413:
        cure = "raise its limit to 2 MiB, or send less at once"
        message = f"{endpoint}: a proxy refused the request as too large (HTTP 413): {cure}; {_PROXIES}"
        return of_status(endpoint, "INVALID_ARGUMENT", message, "REQUEST_TOO_LARGE", metadata)
    message = f"the response is not a replica's ({said}): check that the proxy leads to a ready replica; {_PROXIES}"
    is_refusal = status in _HTTP_REFUSALS
    error = not_connected(f"{endpoint}: {message}") if is_refusal else of_status(endpoint, "UNAVAILABLE", message)
    error.metadata = metadata
    return error


def decode(kind: type[Message], response: bytes) -> Message | None:
    try:
        return kind.FromString(response)
    except DecodeError:
        return None


def undecodable(endpoint: str) -> Error:
    return _of_proxy(endpoint, 200, "HTTP 200, with a body that is no message")


def of_status(
    endpoint: str, code: str, message: str, reason: str = "", metadata: dict[str, str] | None = None
) -> Error:
    metadata = metadata or {}
    kind = _CLASSES.get(code, Error)
    outcome: Outcome = "unknown"

    if not reason and (kind is errors.Unavailable or code in ("INTERNAL", "UNKNOWN")):
        kind, reason = errors.Unavailable, "CONNECTION_LOST"
        if code == "DEADLINE_EXCEEDED":
            reason, message = "NO_ANSWER", "no answer came in time"
        elif message.startswith(_NOT_CONNECTED):
            # If gRPC changes these words, the outcome is merely less exact.
            reason, outcome = "NOT_CONNECTED", "not_executed"
            message = message.rpartition("last error: ")[2]
        message = f"{endpoint}: {message}"
    elif reason == "REQUEST_FORGOTTEN":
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


def not_sent() -> Error:
    message = "the timeout passed before the request could be sent"
    return errors.Unavailable(message, code="DEADLINE_EXCEEDED", reason="NOT_SENT", outcome="not_executed")


def closed() -> Error:
    return Error("the client is closed", code="CANCELLED", reason="CLOSED", outcome="not_executed")


def too_old(endpoint: str, what: str) -> Error:
    message = f"the replica at {endpoint} does not know {what}: upgrade all replicas"
    return errors.Unsupported(message, code="UNIMPLEMENTED", reason="REPLICA_TOO_OLD", outcome="not_executed")
