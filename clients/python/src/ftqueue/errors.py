"""What a call raises. Decide by the class or by `reason`: messages are for people and may change."""

from collections.abc import Mapping
from typing import Literal

Outcome = Literal["executed", "not_executed", "unknown"]


class Error(Exception):
    """A call failed.

    Attributes:
        code: The name of the gRPC code, such as `NOT_FOUND`.
        reason: The replica's reason, such as `QUEUE_NOT_FOUND`. The client's own reasons are `NOT_CONNECTED`,
            `CONNECTION_LOST`, `NO_ANSWER`, `NOT_SENT`, `CLOSED`, `REPLICA_TOO_OLD` and `CONNECT_DISABLED`.
            `Task.retry` adds `KEY_USED` and `LEFT_DEAD`.
        outcome: What became of the request, over all its tries. `executed` means that this error is its answer, and
            it changed nothing. Only `unknown` means that it may have changed something.
        metadata: The replica's details, such as `limit`.
        ids: For a `push` of several requests, the ids of the items that were stored before this request.
    """

    def __init__(
        self,
        message: str,
        *,
        code: str = "UNKNOWN",
        reason: str = "UNKNOWN",
        outcome: Outcome = "unknown",
        metadata: Mapping[str, str] | None = None,
    ) -> None:
        super().__init__(message)
        self.message = message
        self.code = code
        self.reason = reason
        self.outcome: Outcome = outcome
        self.metadata = dict(metadata or {})
        self.ids: list[int | None] = []

    @property
    def temporary(self) -> bool:
        """Whether the same call can succeed later, without a change to the program or its rights."""
        return isinstance(self, Unavailable | Full)

    def __str__(self) -> str:
        # In a log, "executed" would read as if the refused call had worked.
        outcome = "" if self.outcome == "executed" else f", outcome {self.outcome}"
        return f"{self.message} (reason {self.reason}{outcome})"


class Unavailable(Error):
    """No replica could answer before the timeout."""


class Full(Error):
    """A queue or the cluster is at a limit."""


class NotFound(Error):
    """There is no such queue or item."""


class LeaseLost(Error):
    """A lease of a `commit` or a `save` no longer counts."""


class InvalidRequest(Error):
    """A field is out of its range, or a `request_id` was used for another request."""


class Denied(Error):
    """The replica does not know the caller, or the caller lacks a right."""

    # Whether at most half of the replicas have refused. The others may have another callers file.
    _is_partial = False


class Unsupported(Error):
    """The cluster has not finished its upgrade to this library's release, or a replica or a proxy takes only gRPC."""
