"""From a status of gRPC or Connect to an `Error`."""

import contextlib
import json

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
# For a response that is not a replica's, as gRPC reads it. Any other counts as a lost connection.
_HTTP_CODES = {401: "UNAUTHENTICATED", 403: "PERMISSION_DENIED", 404: "UNIMPLEMENTED"}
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
    return of_status(endpoint, _HTTP_CODES.get(status, "UNAVAILABLE"), f"HTTP {status}: {body[:200]!r}")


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
