"""A replica ignores fields that it does not know. This keeps callers from being misled."""

from ..errors import Error, InvalidRequest, Unsupported
from . import failure, pb
from .call import NewField
from .steps import Steps
from .transport.link import Link

_CHECK_LEASES = ("CheckLeases", pb.CheckLeasesRequest(leases=[1]).SerializeToString())
# By a field's release: a call that no earlier replica knows, and a request that writes nothing.
PROBES = {"0.3.0": _CHECK_LEASES, "0.4.0": _CHECK_LEASES, "0.5.0": ("MoveItemsById", b"")}


def lacks_topics(request: object, error: Error) -> bool:
    """Whether the replica took a batch for a topic for one whose queue has no name."""
    if not (isinstance(request, pb.CommitRequest) and isinstance(error, InvalidRequest)):
        return False
    return any(batch.topic and f"pushes[{at}].queue" in error.message for at, batch in enumerate(request.pushes))


def check(link: Link, field: NewField, timeout: float) -> Steps[Error | None]:
    """Returns an error unless the replica knows the field.

    The answer is not remembered: a link can connect to another replica without notice.
    """
    method, request = PROBES[field.since]
    answer = yield from link.call(pb.METHODS[method][0], request, timeout)
    if isinstance(answer, Unsupported):
        return failure.too_old(link.endpoint, f"the option {field.name}")
    if isinstance(answer, Error) and not isinstance(answer, InvalidRequest):
        answer.outcome = "not_executed"
        return answer
    return None
